/**
 * What a failover can prove about acknowledged commits, from the last lease that this standby was granted.
 * Pure.
 *
 * Must never certify outside the lease, across an epoch or a seal, or for log that the failover discards
 * (P1).
 */
import type { RoleEpoch, Scn, WallMicros } from '../../base/scalars.ts';
import type { LocalObservation } from '../ports.ts';
import type { RoleRow } from '../row.ts';
import type { LeaseGrant } from './primary-core.ts';
import { isSynchronous, type ProtectionMode, protectionOf } from './record.ts';

/** A lease as its holder knows it. It is kept in memory only. */
export interface HeldLease extends LeaseGrant {
  readonly mode: ProtectionMode;
  readonly epoch: RoleEpoch;
  /** The age counts from the request, which preceded the grant. */
  readonly ageMs: number;
}

export interface ProtectionVerdict {
  readonly mode: ProtectionMode;
  /** Covers commits acknowledged before `asOf`. With `conditional`, none is lost unless `why` happened. */
  readonly verdict: 'certified' | 'conditional' | 'uncertified';
  readonly why: string;
  readonly asOf: WallMicros;
  /** The verdict holds if the failover keeps the log up to this SCN. */
  readonly keptScn: Scn;
}

/** The holder counts only this share of a lease, in case its clock is slower than the primary's. */
export const leaseShare = 0.9;
const discarded = 'the failover discards log that was received but not applied';
const whileAway =
  "an operator changed the protection or switched over at the primary while this standby was away, or put an older copy of this site's data back";

/** Undefined for a tenant in an asynchronous mode. Pulling must be stopped. */
export function judgeProtection(
  row: RoleRow,
  local: Pick<LocalObservation, 'lease' | 'end' | 'appliedLsn' | 'replayableScn'>,
  now: WallMicros,
): ProtectionVerdict | undefined {
  if (row.order?.isDecided === true) return row.order.protection;
  const lease = local.lease ?? null;
  const mode = lease?.mode ?? protectionOf(row).mode;
  if (!isSynchronous(mode)) return undefined;
  const judged = (verdict: ProtectionVerdict['verdict'], why: string): ProtectionVerdict => ({
    mode,
    verdict,
    why,
    asOf: now,
    keptScn: local.replayableScn,
  });
  // A restart or a leader change ends the lease. The primary keeps waiting unless an operator intervenes.
  if (lease === null && protectionOf(row).synchronizedIn === row.epoch)
    return local.appliedLsn < local.end.lsn
      ? judged('uncertified', discarded)
      : judged('conditional', whileAway);
  if (lease === null && mode === 'maximum-availability' && protectionOf(row).promise !== undefined)
    return judged('uncertified', 'the primary has degraded, or could still do so when the failover began');
  if (lease === null || lease.epoch !== row.epoch)
    return judged(
      'uncertified',
      'this standby was away or was not the synchronous one when the primary was lost',
    );
  if (local.end.lsn < lease.floorLsn) return judged('uncertified', 'this standby was still resynchronizing');
  if (local.appliedLsn < local.end.lsn) return judged('uncertified', discarded);
  if (lease.ageMs < lease.ms * leaseShare)
    return judged('certified', 'the primary was still bound to wait for this standby');
  const silence = `the ${Math.ceil(lease.ageMs / 1_000)} s since it last reached this standby`;
  return mode === 'maximum-protection'
    ? judged(
        'conditional',
        `an operator changed the protection or switched over at the primary in ${silence}`,
      )
    : judged('uncertified', `the primary may have degraded in ${silence}`);
}

/** Returns the verdict after the log has been truncated at `cutScn`. */
export const verdictAtCut = (judged: ProtectionVerdict, cutScn: Scn): ProtectionVerdict =>
  cutScn >= judged.keptScn ? judged : { ...judged, verdict: 'uncertified', why: discarded };
