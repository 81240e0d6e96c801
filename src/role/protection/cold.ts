/**
 * The protection of a tenant that is cold at both sites, as changes of its role rows. Pure. The logs are
 * equal, so the standby has every commit, and a waking leader honours the stored lease and promise as it does
 * after any takeover.
 *
 * Must never weaken or drop a promise: that needs a waiver, which only a leader obtains (X2).
 */
import type { LogPosition } from '../../base/log-access.ts';
import type { WallMicros } from '../../base/scalars.ts';
import type { PromiseTerms } from '../observer/lease-share.ts';
import type { RoleRow } from '../row.ts';
import {
  copyOfReply,
  type FailoverPromise,
  isDegraded,
  isPrimaryAtRest,
  isSameStandby,
  isSynchronous,
  type ProtectionRecord,
  type ProtectionSetting,
  protectionOf,
  restsOnPromise,
  type StandbyId,
  settingOf,
  wantedOf,
  wantsStandby,
  withChange,
} from './record.ts';
import type { HeldLease } from './verdict.ts';

/** What a cold primary's site tells the standby's site. */
export interface ColdProtection extends ProtectionSetting, Pick<ProtectionRecord, 'lease'> {
  readonly promise?: FailoverPromise | undefined;
}

/** No transition is in progress, and commits wait for no site but `peer`. */
export function isSettledWith(record: ProtectionRecord, peer: string | null): boolean {
  const { mode, standby, lease, promise } = record;
  const holders = [lease, promise].flatMap(each => each?.standby ?? []);
  if (mode === 'maximum-performance' && holders.length === 0) return true;
  if (isDegraded(record) || promise?.isEnding === true || standby?.site !== peer) return false;
  return holders.every(each => isSameStandby(each, standby));
}

/** Raises a primary's pending mode and stores the required lease and promise. Null if it already has them. */
export function armedWhileCold(row: RoleRow, standby: StandbyId, terms: PromiseTerms): RoleRow | null {
  const record = protectionOf(row);
  if (!isPrimaryAtRest(row) || !wantsStandby(record)) return null;
  if (!isSameStandby(record.standby, standby) || !isSettledWith(record, standby.site)) return null;
  const goal = wantedOf(record);
  const stamp = { epoch: row.epoch, version: record.version + 1 };
  const wantsLease = isSynchronous(goal.mode) && !restsOnPromise({ ...record, ...goal }, false, terms);
  const lease = record.lease ?? (wantsLease ? { standby, ms: record.timeoutMs } : null);
  const maxLagMs = Math.min(goal.maxLagMs ?? 0, record.promise?.maxLagMs ?? Number.POSITIVE_INFINITY);
  const enrolment = terms !== 'unknown' && terms?.peer === standby.site ? terms.enrolment : null;
  const promises =
    enrolment !== null && (record.promise?.enrolment !== enrolment || record.promise.maxLagMs !== maxLagMs);
  if (goal.mode === record.mode && lease === record.lease && !promises) return null;
  const promised = promises && { promise: { enrolment, standby, maxLagMs, ...stamp } };
  return { ...row, protection: { ...record, ...goal, ...stamp, pending: undefined, lease, ...promised } };
}

/**
 * The lease that a site poll renews. The primary cannot wake before the poll, and honours the lease from
 * that poll on (P1).
 */
export function leaseWhileCold(
  row: RoleRow,
  { mode, lease }: ColdProtection,
  end: LogPosition,
): Omit<HeldLease, 'ageMs'> | null {
  const isHeld = lease !== null && isSynchronous(mode) && isSameStandby(lease.standby, row);
  return isHeld ? { mode, epoch: row.epoch, ms: lease.ms, floorLsn: end.lsn } : null;
}

/** A standby's row with its primary's setting and promise. Null if it has them, or has begun to take over. */
export function copiedWhileCold(
  row: RoleRow,
  primary: StandbyId,
  told: ColdProtection,
  end: LogPosition,
  now: WallMicros,
): RoleRow | null {
  if (row.role !== 'STANDBY' || (row.order ?? row.handover) !== undefined) return null;
  const setting = settingOf({ ...told, standby: primary });
  const offered = told.promise && { ...told.promise, floorLsn: end.lsn };
  const change = copyOfReply(row, setting, leaseWhileCold(row, told, end), end.lsn, offered);
  return change && withChange(row, change, now);
}
