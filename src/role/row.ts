/**
 * The role row: a site's durable record of one tenant's role, and the only state that a role change compares
 * and sets. A change that is not recorded in this row did not happen.
 *
 * Invariants: the epoch never decreases (W5). `revision` grows by one with every change, so a compare-and-set
 * on it covers role, status, epoch and step together.
 */

import type { LogPosition } from '../base/log-access.ts';
import { type RoleEpoch, roleEpoch, type Scn, scnUnlimited, type WallMicros } from '../base/scalars.ts';
import type { FailoverOrder, Handover } from './deferred.ts';
import type { GroupCut, Reach } from './group/cut.ts';
import type { Membership } from './group/membership.ts';
import { roleCancelledMax, roleOpeningsMax } from './limits.ts';
import type { HeldPromise } from './observer/kept-promise.ts';
import type { Revocation } from './observer/site-core.ts';
import type { ProtectionRecord } from './protection/record.ts';
import type { ProtectionVerdict } from './protection/verdict.ts';
import type { OperationKind, StepId } from './steps.ts';

export type TenantRole = 'PRIMARY' | 'STANDBY' | 'RESTORE';

/** OceanBase's switchover statuses, spelled as its views spell them. */
export type SwitchoverStatus =
  | 'NORMAL'
  | 'PREPARE SWITCHING TO STANDBY'
  | 'SWITCHING TO STANDBY'
  | 'PREPARE SWITCHING TO PRIMARY'
  | 'SWITCHING TO PRIMARY'
  | 'PREPARE FLASHBACK'
  | 'FLASHBACK';

/** Another site of the tenant. `address` is where its peer port listens, null when it is not known. */
export interface SiteAddress {
  readonly site: string;
  readonly address: string | null;
}

/** The site that opened under an epoch. */
export interface KnownPrimary extends SiteAddress {
  readonly epoch: RoleEpoch;
}

/** A site that announced a switchover from the primary of `sealEpoch` to itself. */
export interface AnnouncedTarget {
  readonly site: string;
  readonly address: string;
  readonly sealEpoch: RoleEpoch;
  /** The switchover, if its notice may be withdrawn. */
  readonly operationId?: string;
}

/** The arbiter of which site opens after a seal: the sealing site, by one grant, or the archive chain. */
type SealArbiter = 'network' | 'archive';

/** The exact end of a primary's history, and the right to continue it. */
export interface SealRecord {
  readonly operationId: string;
  /** The epoch of the history that ends at this seal. */
  readonly epoch: RoleEpoch;
  /** The site that sealed the log. */
  readonly site: string;
  readonly position: LogPosition;
  readonly arbiter: SealArbiter;
  /** The archive chain that receives the seal, or null if the site does not archive. */
  readonly archiveName: string | null;
  /** The only site that may open (arbiter 'network'), or null before a grant. */
  readonly target: SiteAddress | null;
  /** The enrolment in which the target opens with a promise to this site (`switchover/seal-promise.ts`). */
  readonly promisedIn?: string;
}

/** The last time this site opened the tenant for writes. */
export interface OpeningRecord {
  readonly event: 'opened' | 'reopened';
  readonly epoch: RoleEpoch;
  readonly operationId: string;
  readonly kind: OperationKind;
  /** The position at which the new history starts. */
  readonly cut: LogPosition;
  readonly time: WallMicros;
  /** After a switchover, the previous primary's archive. Null or absent if it had none. */
  readonly archiveBefore?: string | null;
}

/** Records why a former primary no longer serves. */
export interface FencedRecord {
  readonly ownEpoch: RoleEpoch;
  readonly by: { readonly epoch: RoleEpoch; readonly site: string; readonly address: string | null };
  /** The fork point of the newer history, or null until the newer primary reports it. */
  readonly cut: LogPosition | null;
  /** The target of this site's seal, which may have continued its log. */
  readonly heir: SiteAddress | null;
  readonly suffix: LogSuffix | null;
  readonly time: WallMicros;
}

/** True while a fenced site has not counted its lost commits. It must take no log, which would count too. */
export const isUncounted = ({ fenced }: RoleRow): boolean => fenced !== null && fenced.suffix === null;

/** The fence of this site's log, even while a failover that was forced past it is still undecided. */
export const fenceOf = (row: RoleRow): FencedRecord | null =>
  row.fenced ?? (holdsWrites(row) ? null : (row.operation?.fenced ?? null));

/** The epochs of the local log. A fenced site's row also lists those of the history that superseded it. */
export function ownOpenings(row: RoleRow): readonly EpochStart[] {
  const fence = fenceOf(row);
  return fence === null ? row.openings : row.openings.filter(({ epoch }) => epoch <= fence.ownEpoch);
}

/** Returns the site that was granted the right to continue this log, unless that is `asking`. */
export function handedTo({ sealed, fenced }: RoleRow, asking: string): SiteAddress | null {
  const target = fenced === null ? (sealed?.target ?? null) : fenced.heir;
  return target?.site === asking ? null : target;
}

/** A switchover target that a failover bypassed. It may have opened, so the failover needs its response. */
export interface PassedOver extends SiteAddress {
  readonly sealEpoch: RoleEpoch;
}

/** A seal on which any site could open, by a claim in the archive. */
export interface ArchivedSeal extends Pick<SealRecord, 'epoch' | 'archiveName'> {
  /** The address of the site that asked for the seal, if one did. */
  readonly requester: string | null;
}

/** Where the history of an epoch starts: everything before belongs to the epochs before it. */
export interface EpochStart {
  readonly epoch: RoleEpoch;
  /** The site that opened the epoch. Two partitioned sites can open under the same one. */
  readonly site: string;
  readonly cut: LogPosition;
}

/**
 * Where the history left the one that `ownEpoch` wrote: the start of the first epoch after it. Null when the
 * list does not reach back to that epoch, so that an epoch between may be missing from it.
 */
export function forkPoint(openings: readonly EpochStart[], ownEpoch: RoleEpoch): LogPosition | null {
  if (!openings.some(({ epoch }) => epoch <= ownEpoch)) return null;
  return openings.find(({ epoch }) => epoch > ownEpoch)?.cut ?? null;
}

/**
 * Returns where another history forked from the one that this site wrote since it last opened, or null if
 * `theirs` does not reach back that far.
 */
export function forkFromOwn(row: RoleRow, theirs: readonly EpochStart[]): LogPosition | null {
  const { opening } = row;
  if (opening === null) return forkPoint(theirs, row.epoch);
  const fork = forkPoint(theirs, opening.epoch);
  const same = theirs.find(({ epoch }) => epoch === opening.epoch) ?? null;
  if (same?.site === row.site) return fork;
  // Their history never included this site's epoch, so the fork is where the first of the two diverged.
  if (!theirs.some(({ epoch }) => epoch < opening.epoch)) return null;
  const start = same?.cut ?? fork;
  return start !== null && start.lsn < opening.cut.lsn ? start : opening.cut;
}

/** The list with one more start, in order of epochs, bounded. */
export function withOpening(openings: readonly EpochStart[], start: EpochStart): readonly EpochStart[] {
  if (openings.some(({ epoch }) => epoch === start.epoch)) return openings;
  return [...openings, { epoch: start.epoch, site: start.site, cut: start.cut }]
    .sort((a, b) => a.epoch - b.epoch)
    .slice(-roleOpeningsMax);
}

/**
 * Merges a standby's epoch starts with the reported ones when it learns of `epoch`. If neither list has that
 * epoch's start, others may be missing too, so the result is empty.
 */
export function learnedOpenings(
  known: readonly EpochStart[],
  told: readonly EpochStart[],
  epoch: RoleEpoch,
): readonly EpochStart[] {
  const all = told.reduce(withOpening, known);
  return all.some(each => each.epoch === epoch) ? all : [];
}

/** The part of a log after a fork point. */
export interface LogSuffix {
  readonly transactions: number;
  readonly end: LogPosition;
}

/** The exact record of what a failover lost. */
export interface LossCertificate {
  readonly tenant: string;
  readonly incarnation: string;
  readonly oldEpoch: RoleEpoch;
  readonly newEpoch: RoleEpoch;
  /** The failover kept the log up to this position, and nothing after it. */
  readonly cutLsn: LogPosition['lsn'];
  readonly cutScn: Scn;
  /** The last known end of the old primary's log, and the time of the last contact. */
  readonly knownEndLsn: LogPosition['lsn'] | null;
  readonly knownEndScn: Scn | null;
  readonly lastContact: WallMicros | null;
  /** The exact number of transactions after the fork point, set once the old primary's log has been read. */
  readonly lostTransactions: number | null;
  readonly lostLsnEnd: LogPosition['lsn'] | null;
  readonly lostScnEnd: Scn | null;
  /** Present if the tenant was in a synchronous mode. */
  readonly protection?: ProtectionVerdict;
  readonly forced: boolean;
  readonly automatic?: true;
  /** Present if the tenant failed over with its group. */
  readonly groupCut?: GroupCut;
}

/** The site that a failover has to notify. */
interface OldPrimary extends SiteAddress {
  /** The failover overrode this site's own seal, so an earlier primary's loss does not count towards it. */
  readonly isPastOwnSeal?: true;
  /** The certificate says `forced` because of other overrides alone. */
  readonly keptPrimaryGuard?: true;
}

/** An archive in which a forced failover could not claim its epoch. */
export interface UnfencedArchive {
  /** The archive's location, without credentials. */
  readonly archive: string;
  readonly epoch: RoleEpoch;
  readonly operationId: string;
  readonly cut: LogPosition;
  /** The last error. */
  readonly why: string;
  /** Sites that are known to have stopped, so that their claim of this epoch is no danger. */
  readonly stopped?: readonly string[];
}

/**
 * A failover guard that an operator can skip without `--force`. `primary`: that the primary is proved to have
 * stopped. One that is seen to be alive still stops the failover.
 * `archive`: that the archive can be read and fenced. `unapplied`: that all received log could be applied.
 */
export type FailoverOverride = 'primary' | 'archive' | 'unapplied';

/** The role change in progress. `row.step` is its current step. */
export interface RoleOperation extends Pick<SealRecord, 'promisedIn'> {
  readonly id: string;
  readonly kind: OperationKind;
  readonly startTime: WallMicros;
  /** When a command began to roll this promotion back. Absent if the site does so by itself. */
  readonly undoneAt?: WallMicros;
  readonly peer: SiteAddress | null;
  /** The seal that this operation creates, opens on, withdraws or overrides. */
  readonly seal: SealRecord | null;
  /** The position at which a failover truncated the log. */
  readonly cut: LogPosition | null;
  /** A failover's data for the certificate, collected before the fork point is known. */
  readonly contact: SourceContact | null;
  /** What a failover's checks could prove in a synchronous mode. */
  readonly protection?: ProtectionVerdict;
  /** The promise that certifies an operator's failover, if F2 finds it kept. */
  readonly promise?: HeldPromise;
  /** In a group failover, the log this member had received and, once stored, the group's truncation point. */
  readonly reach?: Reach;
  readonly groupCut?: GroupCut;
  readonly forced: boolean;
  /** The guards that an unforced failover skips. */
  readonly overrides?: readonly FailoverOverride[];
  /** What an automatic failover rests on, in place of a probe of the primary. */
  readonly automatic?: Revocation;
  /** When the failover began, no source described itself, other than one that only relays log. */
  readonly beganWithoutSource?: true;
  /** The end of the lease of the primary's site is the proof that the primary has stopped. */
  readonly restsOnLease?: true;
  /** The paired primary's archive, which the checks could read although it is not configured here. */
  readonly pairedArchive?: string;
  /** The archive in which this site has promised its primary to claim a failover, unless that is its own. */
  readonly promisedArchive?: string;
  /** The lowest epoch that is above every handover of the cold tenant between two other sites. */
  readonly leastEpoch?: RoleEpoch;
  /** The fence that a forced failover overrode. A rollback restores it. */
  readonly fenced?: FencedRecord;
  /** The value that a failover's rollback restores. */
  readonly previousRecoveryUntilScn: Scn;
  /** The value that a switchover's rollback restores. The request of an earlier one may still arrive. */
  readonly previousPromisedEpoch?: RoleEpoch | undefined;
  /** In a reopen, the first half was done, so a lost claim leaves a sealed standby with no role change. */
  readonly sealComplete: boolean;
  /** For a reopen: why no other site can open on this seal, or `archive` if the chain must decide. */
  readonly consent: 'unpublished' | 'not-granted' | 'target' | 'archive' | null;
}

/** What a standby knew about its source at their last contact. */
export interface SourceContact {
  readonly end: { readonly lsn: LogPosition['lsn']; readonly scn: Scn } | null;
  readonly time: WallMicros | null;
}

export interface RoleRow {
  readonly tenant: string;
  readonly incarnation: string;
  /** This site's id. */
  readonly site: string;
  readonly revision: number;
  readonly role: TenantRole;
  readonly switchoverStatus: SwitchoverStatus;
  /** The highest role epoch known here. At a primary it is its own. */
  readonly epoch: RoleEpoch;
  readonly operation: RoleOperation | null;
  readonly step: StepId | null;
  readonly sealed: SealRecord | null;
  /** The last seal that another site requested, and that site's address. Older rows lack this field. */
  readonly sealRequest?: { readonly operationId: string; readonly address: string | null };
  readonly opening: OpeningRecord | null;
  /** The latest epochs of this log, oldest first: those opened here and those seen in the followed log. */
  readonly openings: readonly EpochStart[];
  readonly fenced: FencedRecord | null;
  /** The latest operations that may never open or seal here, newest last. */
  readonly cancelled: readonly string[];
  /** The highest epoch reserved for a site that this one let open or reopen. A failover uses a higher one. */
  readonly ceded: RoleEpoch;
  readonly recoveryUntilScn: Scn;
  readonly certificate: LossCertificate | null;
  /** When the failover of `certificate` was decided. A stored row may lack it. */
  readonly failoverTime?: WallMicros;
  /** The operation that a repeated command reports. */
  readonly lastOperation: Pick<RoleOperation, 'id' | 'kind' | 'undoneAt'> | null;
  /** An old primary that does not know yet that it was superseded. */
  readonly unfenced: OldPrimary | null;
  /** That old primary, once it knows. Older rows lack this field. */
  readonly replaced?: SiteAddress | null;
  /** Older rows lack this field. */
  readonly unfencedArchive?: UnfencedArchive | null;
  /** The last primary reported to this standby. It need not be the standby's source. */
  readonly primary: KnownPrimary | null;
  /** The source that switched over, until this standby moves to the new primary. Absent in older rows. */
  readonly leaving?: string | null;
  /** Older rows lack this field. */
  readonly passedOver?: PassedOver | null;
  /** The last such seal that this site gave up for an epoch that a failover may have opened. */
  readonly archivedSeal?: ArchivedSeal;
  /** The latest announced switchover targets. Absent until the first notice. */
  readonly heirs?: readonly AnnouncedTarget[];
  /** The other standbys that the source last named. Absent until the first notice. */
  readonly siblings?: readonly { readonly site: string; readonly address: string }[];
  /** Absent until a protection mode is set. */
  readonly protection?: ProtectionRecord;
  /**
   * The other site may rely on a promise up to this epoch that a switchover has left without a waiver
   * (`switchover/seal-promise.ts`). A later epoch ends that, and so does that site's own promise in this one.
   */
  readonly promisedEpoch?: RoleEpoch | undefined;
  /** Present while the tenant belongs to a group. */
  readonly group?: Membership;
  /** A failover that was stored while this standby was cold. */
  readonly order?: FailoverOrder | undefined;
  /** This standby has asked its cold primary for the tenant, and has not stored the response. */
  readonly handover?: Handover | undefined;
  /** The site from which this primary took the cold tenant, and the uptime period, until its log opens. */
  readonly unopened?: (SiteAddress & Pick<Handover, 'run'>) | undefined;
  /** The address of the site to which this standby gave the cold tenant, until it follows that site. */
  readonly unfollowed?: string | undefined;
  /** The epoch in which a restart check found this primary to be an older copy, until a check passes. */
  readonly olderCopyIn?: RoleEpoch | undefined;
  /** The epoch in which the primary was dropped. The root service sets this from the site's catalogue. */
  readonly droppedIn?: RoleEpoch | null;
}

export const isDropped = ({ droppedIn, epoch }: RoleRow): boolean => (droppedIn ?? 0) >= epoch;

interface TenantIdentity {
  readonly tenant: string;
  readonly incarnation: string;
  readonly site: string;
}

const blank = {
  revision: 1,
  operation: null,
  step: null,
  sealed: null,
  opening: null,
  openings: [],
  fenced: null,
  cancelled: [],
  ceded: roleEpoch(0),
  recoveryUntilScn: scnUnlimited,
  certificate: null,
  unfenced: null,
  primary: null,
  lastOperation: null,
} as const;

/** The row of a tenant that is created as a primary. Its first promotion (epoch 1) is in progress. */
export function newPrimaryRow(identity: TenantIdentity, now: WallMicros): RoleRow {
  const id = `bootstrap-${identity.incarnation}`;
  const empty = { lsn: 0, scn: 0, checksum: 0 } as LogPosition;
  return {
    ...blank,
    ...identity,
    role: 'STANDBY',
    switchoverStatus: 'SWITCHING TO PRIMARY',
    epoch: roleEpoch(1),
    operation: { ...newOperation(id, 'bootstrap', now), cut: empty },
    step: 'B1',
    openings: [{ epoch: roleEpoch(1), site: identity.site, cut: empty }],
    opening: {
      event: 'opened',
      epoch: roleEpoch(1),
      operationId: id,
      kind: 'bootstrap',
      cut: empty,
      time: now,
    },
  };
}

/** The row of a tenant created as a standby in `epoch`, with the `openings` that its source reports. */
export function newStandbyRow(
  identity: TenantIdentity,
  epoch: RoleEpoch,
  openings: readonly EpochStart[],
  role: 'STANDBY' | 'RESTORE' = 'STANDBY',
): RoleRow {
  return { ...blank, ...identity, role, switchoverStatus: 'NORMAL', epoch, openings };
}

export function newOperation(id: string, kind: OperationKind, startTime: WallMicros): RoleOperation {
  return {
    id,
    kind,
    startTime,
    peer: null,
    seal: null,
    cut: null,
    contact: null,
    forced: false,
    previousRecoveryUntilScn: scnUnlimited,
    sealComplete: false,
    consent: null,
  };
}

/** A failover or its rollback is under way. */
export const isFailingOver = ({ operation }: RoleRow): boolean =>
  operation?.kind === 'activate' || operation?.kind === 'undo-activate';

/** The order by which this standby becomes primary without a further probe. A newer epoch voids it. */
export const decidedOrder = ({ order, epoch }: RoleRow): FailoverOrder | undefined =>
  order?.isDecided === true && order.oldEpoch === epoch ? order : undefined;

/** True while a role change has been begun and neither finished nor undone. */
export const isUnfinished = (row: RoleRow): boolean => row.switchoverStatus !== 'NORMAL';

/** True when the site holds, or may at any moment hold, the right to write. */
export const holdsWrites = (row: Pick<RoleRow, 'role' | 'switchoverStatus' | 'fenced'>): boolean =>
  row.fenced === null &&
  (row.role === 'PRIMARY' ||
    row.switchoverStatus === 'SWITCHING TO PRIMARY' ||
    row.switchoverStatus === 'PREPARE SWITCHING TO STANDBY');

export const withCancelled = (row: RoleRow, operationId: string): readonly string[] =>
  row.cancelled.includes(operationId)
    ? row.cancelled
    : [...row.cancelled, operationId].slice(-roleCancelledMax);

/**
 * Returns the highest epoch ceded by consenting to a reopen after a seal of `epoch`: the next epoch, and the
 * one after it in case the next was claimed for the cancelled operation.
 */
export const cededAfter = (row: RoleRow, epoch: RoleEpoch): RoleEpoch =>
  roleEpoch(Math.max(row.ceded, epoch + 2));

/**
 * Whether an epoch opened by another site supersedes ours. Equal epochs of two sites can only come from two
 * forced failovers; the site ids break the tie, so that both sides agree on who stops. A site that merely
 * reports an epoch is no rival: it may have read this site's claim just before this site opened (W23).
 */
export function supersedes(
  theirs: {
    readonly epoch: RoleEpoch;
    readonly site: string;
    readonly isReport?: true;
    readonly winsTie?: true;
  },
  row: RoleRow,
): boolean {
  if (theirs.epoch !== row.epoch || theirs.isReport === true) return theirs.epoch > row.epoch;
  // A primary can still withdraw a seal that it has not granted.
  return (holdsWrites(row) || row.sealed?.target === null) && (theirs.winsTie ?? theirs.site > row.site);
}

/** The id of the other site at which the tenant is primary, as far as this row knows. */
export function primarySiteOf({ site, epoch, primary, fenced }: RoleRow): string | undefined {
  const known = (fenced?.by.epoch ?? 0) > (primary?.epoch ?? 0) ? fenced?.by : primary;
  return known && known.site !== site && known.epoch >= epoch ? known.site : undefined;
}

/** Completes "run the command at". */
export const primarySiteText = (site: string | undefined): string =>
  site === undefined
    ? 'the site of its primary; obstandby status shows which that is'
    : `${site}, the site of its primary`;
