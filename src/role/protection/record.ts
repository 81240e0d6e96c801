/**
 * A tenant's protection mode as its role row stores it, and the changes of that record. A primary's record is
 * the setting itself; a standby's is a copy, which takes effect if a switchover makes it the primary.
 *
 * Must never store a lease at a site that is not a primary at rest, or a record over one that its writer has
 * not seen (P1).
 */
import { ObError } from '../../base/errors.ts';
import type { RoleEpoch, WallMicros } from '../../base/scalars.ts';
import { leaseEndPollMs, leaseEndSlackMs, protectionTimeoutDefaultMs } from '../limits.ts';
import type { PromiseTerms } from '../observer/lease-share.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { holdsWrites, isFailingOver, isUnfinished, type RoleRow } from '../row.ts';
import { change, rowChanged } from '../transition.ts';

/** The weakest first. */
export const modesByStrength = [
  'maximum-performance',
  'bounded-rpo',
  'maximum-availability',
  'maximum-protection',
] as const;
export type ProtectionMode = (typeof modesByStrength)[number];

/** The level in force, which is a mode or a transition. */
export type ProtectionLevel = ProtectionMode | 'resynchronization' | 'pre-maximum-performance';

/** A standby tenant: its site, and its name there. */
export interface StandbyId {
  readonly site: string;
  readonly tenant: string;
}

export interface ProtectionGoal {
  readonly mode: ProtectionMode;
  /** Set for `bounded-rpo` only. */
  readonly maxLagMs: number | null;
}

export interface ProtectionSetting extends ProtectionGoal {
  /** The length of the standby's lease, and how long maximum availability waits before it degrades. */
  readonly timeoutMs: number;
  /** The standby that commits wait for. */
  readonly standby: StandbyId | null;
  /** A stronger mode, which the primary's leader raises by itself once the standby has caught up. */
  readonly pending?: ProtectionGoal | undefined;
  /** `tenant` makes the setting an exception to the pairing's policy. A stored record may lack this. */
  readonly origin?: 'tenant' | 'policy' | undefined;
  /** Reads of a transaction that holds the writer do not wait for the standby. */
  readonly provisionalReads?: boolean | undefined;
}

export interface DegradedInterval {
  readonly from: WallMicros;
  /** Null while the interval lasts. */
  readonly to: WallMicros | null;
}

/**
 * What a primary has promised the standby that would replace it automatically. It binds the primary, whatever
 * its mode, until the observer or that standby's site has stored a waiver.
 */
export interface FailoverPromise {
  readonly enrolment: string;
  readonly standby: StandbyId;
  /** The most that an acknowledged commit is ahead of the standby: 0 in a synchronous mode. */
  readonly maxLagMs: number;
  readonly epoch: RoleEpoch;
  /** The version of the primary's record that made it. */
  readonly version: number;
  /** Stored before requesting the waiver, or the next leader would keep a promise no failover relies on. */
  readonly isEnding?: true;
}

/** `floorLsn`: the commits acknowledged before the promise end there. Null if the leader cannot tell. */
export interface OfferedPromise extends FailoverPromise {
  readonly floorLsn: number | null;
  /** What this standby has confirmed to the leader. A stored record may lack this. */
  readonly confirmedLsn?: number | undefined;
}

export interface ProtectionRecord extends ProtectionSetting {
  /** Every change increments the version. */
  readonly version: number;
  /** The row's epoch when the setting was last set or copied. */
  readonly epoch?: RoleEpoch;
  /** Stored before a lease is granted and cleared after it has ended, so that the next leader honours it. */
  readonly lease: { readonly standby: StandbyId; readonly ms: number } | null;
  /** The latest intervals in which maximum availability did not wait for the standby, oldest first. */
  readonly degraded: readonly DegradedInterval[];
  /** The last epoch in which this standby had every commit of a primary awaiting it in maximum protection. */
  readonly synchronizedIn?: RoleEpoch | null;
  /** At a standby: the primary's promise, once the log has reached its floor. */
  readonly promise?: FailoverPromise;
}

export const initialProtection: ProtectionRecord = {
  version: 0,
  mode: 'maximum-performance',
  maxLagMs: null,
  timeoutMs: protectionTimeoutDefaultMs,
  standby: null,
  lease: null,
  degraded: [],
};

/** A failover ends the mode, even one that has left the stored record as it was. */
export function protectionOf({ protection = initialProtection, opening }: RoleRow): ProtectionRecord {
  const { mode, epoch = Number.POSITIVE_INFINITY } = protection;
  if (mode === 'maximum-performance' || opening?.kind !== 'activate' || opening.epoch <= epoch)
    return protection;
  const degraded = endDegrade(protection, opening.time);
  return { ...protection, mode: 'maximum-performance', maxLagMs: null, degraded };
}

export const strengthOf = ({ mode }: Pick<ProtectionGoal, 'mode'>): number => modesByStrength.indexOf(mode);

/** A stored record may have the raised mode and still `pending`. */
export const pendingOf = (setting: ProtectionSetting): ProtectionGoal | undefined =>
  setting.pending && strengthOf(setting.pending) > strengthOf(setting) ? setting.pending : undefined;

export const wantedOf = (setting: ProtectionSetting): ProtectionGoal =>
  pendingOf(setting) ?? { mode: setting.mode, maxLagMs: setting.maxLagMs };

/** Commits wait for a standby, or will once it has caught up. */
export const wantsStandby = (setting: ProtectionSetting): boolean =>
  setting.mode !== 'maximum-performance' || setting.pending !== undefined;

/** A mode that is stored without an origin was set by an operator. */
export const originOf = (setting: ProtectionSetting): 'tenant' | 'policy' =>
  setting.origin ?? (wantsStandby(setting) ? 'tenant' : 'policy');

export const settingOf = (setting: ProtectionSetting): ProtectionSetting => ({
  mode: setting.mode,
  maxLagMs: setting.maxLagMs,
  timeoutMs: setting.timeoutMs,
  standby: setting.standby,
  pending: pendingOf(setting),
  origin: originOf(setting),
  provisionalReads: setting.provisionalReads === true,
});

export function isSameSetting(a: ProtectionSetting, b: ProtectionSetting): boolean {
  const text = (each: ProtectionSetting): string => JSON.stringify(settingOf({ ...each, standby: null }));
  return text(a) === text(b) && (!wantsStandby(a) || isSameStandby(a.standby, b.standby));
}

export const isSynchronous = (mode: ProtectionLevel): boolean =>
  mode === 'maximum-protection' || mode === 'maximum-availability';

/**
 * With automatic failover, maximum availability grants no lease, so that it can degrade as soon as a waiver
 * is stored. The cut of a group is computed from its members' leases, so they keep theirs.
 */
export function restsOnPromise(
  { mode, standby, lease }: ProtectionRecord,
  isMember: boolean,
  terms: PromiseTerms,
): boolean {
  if (mode !== 'maximum-availability' || isMember || terms === null) return false;
  return terms === 'unknown'
    ? lease === null
    : terms.failoverMs !== undefined && terms.peer === standby?.site;
}

export const isDegraded = ({ degraded }: ProtectionRecord): boolean => degraded.at(-1)?.to === null;

export const isSameStandby = (a: StandbyId | null, b: StandbyId | null): boolean =>
  a !== null && b !== null && a.site === b.site && a.tenant === b.tenant;

export const isPrimaryAtRest = (row: RoleRow): boolean =>
  row.role === 'PRIMARY' && row.fenced === null && !isUnfinished(row);

export const endDegrade = (record: ProtectionRecord, now: WallMicros): readonly DegradedInterval[] =>
  record.degraded.map(({ from, to }) => ({ from, to: to ?? now }));

export function withoutPromise(record: ProtectionRecord): ProtectionRecord {
  const { promise, ...rest } = record;
  return promise === undefined ? record : rest;
}

const isSamePromise = (a?: FailoverPromise, b?: FailoverPromise): boolean =>
  a?.enrolment === b?.enrolment && a?.epoch === b?.epoch && a?.version === b?.version;

/** The lease stays: only the primary's core knows when it has ended. */
function withSetting(
  record: ProtectionRecord,
  setting: ProtectionSetting,
  now: WallMicros,
): ProtectionRecord {
  const staysDegraded = setting.mode === 'maximum-availability';
  const degraded = staysDegraded ? record.degraded : endDegrade(record, now);
  return { ...record, ...settingOf(setting), degraded, version: record.version + 1 };
}

/** After a failover there is no standby to wait for, so the mode is pending until the old primary follows. */
export const lowered = (setting: ProtectionSetting): ProtectionSetting =>
  settingOf({
    ...settingOf(setting),
    mode: 'maximum-performance',
    maxLagMs: null,
    pending: wantedOf(setting),
  });

/** `row` must not have the failover's opening yet. */
export const afterFailover = (row: RoleRow, now: WallMicros): Pick<RoleRow, 'protection'> =>
  row.protection === undefined
    ? {}
    : { protection: withSetting(withoutPromise(row.protection), lowered(protectionOf(row)), now) };

/** A failover may truncate log that this standby has confirmed, and then be rolled back. */
export const beforeFailover = ({ protection }: RoleRow): Pick<RoleRow, 'protection'> =>
  protection === undefined ? {} : { protection: { ...withoutPromise(protection), synchronizedIn: null } };

export type ProtectionChange =
  /** An operator changes the setting at the primary. */
  | { readonly kind: 'set'; readonly setting: ProtectionSetting }
  /** The policy changes the setting at the primary, unless the record has changed since `version`. */
  | { readonly kind: 'inherit'; readonly setting: ProtectionSetting; readonly version: number }
  /** A standby copies its source's setting. */
  | {
      readonly kind: 'copy';
      readonly setting: ProtectionSetting;
      readonly synchronizedIn?: RoleEpoch | null;
      readonly promise?: FailoverPromise;
    }
  /** The primary's core decided on a transition from the previous record. */
  | { readonly kind: 'transition'; readonly record: ProtectionRecord };

/** What a standby must store before it confirms its source's reply; null if the row has that already. */
export function copyOfReply(
  row: RoleRow,
  setting: ProtectionSetting,
  lease: { readonly epoch: RoleEpoch; readonly floorLsn: number } | null,
  endLsn: number,
  offered?: OfferedPromise,
): ProtectionChange | null {
  const hasAll = lease !== null && setting.mode === 'maximum-protection' && endLsn >= lease.floorLsn;
  const synchronizedIn = hasAll && !isUnfinished(row) ? lease.epoch : null;
  const stored = protectionOf(row);
  const promise = offered === undefined ? undefined : accepted(row, offered, endLsn);
  const isCurrent =
    (stored.synchronizedIn ?? null) === synchronizedIn &&
    isSamePromise(stored.promise, promise) &&
    !endsPromisedEpoch(row, promise);
  return isSameSetting(stored, setting) && stored.lease === null && isCurrent
    ? null
    : { kind: 'copy', setting, synchronizedIn, ...(promise && { promise }) };
}

const endsPromisedEpoch = ({ promisedEpoch }: RoleRow, offered?: FailoverPromise): boolean =>
  offered !== undefined && promisedEpoch !== undefined && offered.epoch >= promisedEpoch;

function accepted(
  row: RoleRow,
  { floorLsn, confirmedLsn = 0, ...promise }: OfferedPromise,
  endLsn: number,
): FailoverPromise | undefined {
  // A disk that has returned to a snapshot has the stored promise, but not the log that was confirmed since.
  if (endLsn < confirmedLsn) return undefined;
  const hasAll =
    isSamePromise(protectionOf(row).promise, promise) || (floorLsn !== null && endLsn >= floorLsn);
  return hasAll && !isFailingOver(row) ? promise : undefined;
}

export function* changeProtection(context: RoleContext, asked: ProtectionChange): Procedure<RoleRow> {
  const guard = (row: RoleRow): void => {
    if (asked.kind === 'transition') {
      const { version, lease, promise } = asked.record;
      if (version !== protectionOf(row).version + 1) throw rowChanged(row);
      if (lease !== null && !isPrimaryAtRest(row)) throw rowChanged(row);
      // A new epoch drops the promise without a new version.
      if (promise !== undefined && promise.epoch !== row.epoch) throw rowChanged(row);
    } else if (asked.kind === 'copy') {
      if (holdsWrites(row)) throw rowChanged(row);
    } else if (!holdsWrites(row)) {
      throw new ObError('OBS_PROTECTION_NOT_PRIMARY', { tenant: row.tenant });
    } else if (asked.kind === 'inherit' && asked.version !== protectionOf(row).version) throw rowChanged(row);
  };
  return yield* change(context, guard, row => withChange(row, asked, context.now()));
}

export function withChange(row: RoleRow, asked: ProtectionChange, now: WallMicros): RoleRow {
  if (asked.kind === 'transition') return { ...row, protection: asked.record };
  const before = protectionOf(row);
  const record = { ...withSetting(before, asked.setting, now), epoch: row.epoch };
  if (asked.kind !== 'copy') return { ...row, protection: record };
  const synchronizedIn = isUnfinished(row) ? null : (asked.synchronizedIn ?? null);
  // A failover may truncate the log, so a standby holds no promise during one.
  const promise = isFailingOver(row) ? undefined : asked.promise;
  const copy = {
    lease: null,
    degraded: endDegrade(before, now),
    synchronizedIn,
    ...(promise && { promise }),
  };
  return {
    ...row,
    protection: { ...withoutPromise(record), ...copy },
    ...(endsPromisedEpoch(row, promise) && { promisedEpoch: undefined }),
  };
}

/**
 * Waits for the lease to end before a seal, since the next primary would not honour it. A reachable standby
 * returns it at once.
 */
export function* awaitLeaseEnd(context: RoleContext): Procedure<void> {
  for (let waitedMs = 0; ; waitedMs += leaseEndPollMs) {
    const row = context.row();
    const { lease } = protectionOf(row);
    if (lease === null) return;
    if (waitedMs > lease.ms + leaseEndSlackMs)
      throw new ObError('OBS_PROTECTION_LEASE_HELD', { tenant: row.tenant, site: lease.standby.site });
    yield* call('timer', 'sleep', leaseEndPollMs);
  }
}
