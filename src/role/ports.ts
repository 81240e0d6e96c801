/**
 * The interfaces through which the role manager uses the rest of a site. The composition root implements them
 * over the sys tenant, the tenant's engine and log, the peer transport and the archive; the simulator
 * implements them over a model.
 *
 * Every method may reject with an `ObError`, and an implementation must not retry past its own deadline.
 * Methods are idempotent as documented on each, because an interrupted step is rerun from its start.
 */

import type { ObError } from '../base/errors.ts';
import type { AccessMode, LogPosition } from '../base/log-access.ts';
import type { Lsn, RoleEpoch, Scn, WallMicros } from '../base/scalars.ts';
import type { RoleEntry } from '../codec/role-entry.ts';
import type { ControlReply, ControlRequest } from './protocol/control-ops.ts';
import type { GroupMember } from './group/membership.ts';
import type { PeerLease, RevokeRequest } from './observer/protocol.ts';
import type { Revocation } from './observer/site-core.ts';
import type { HeldPromise } from './observer/kept-promise.ts';
import type { HeldLease } from './protection/verdict.ts';
import type { EpochStart, LogSuffix, RoleRow, SealRecord, SourceContact } from './row.ts';
import type { Evidence } from './failover/signs-of-life.ts';
import type { JournalEntry } from './steps.ts';

export interface RoleStore {
  load(): Promise<RoleRow>;
  /**
   * Stores `next` and the journal entries in one transaction if the stored row still has `expected`'s
   * revision, role, status, epoch and step. Resolves once that is committed. With `stored: false`, `row` is
   * the stored row.
   */
  compareAndSet(
    expected: RoleRow,
    next: RoleRow,
    journal: readonly JournalEntry[],
  ): Promise<{ readonly stored: boolean; readonly row: RoleRow }>;
  /** Writes journal entries without changing the row, as for a failed step. */
  writeJournal(entries: readonly JournalEntry[]): Promise<void>;
  /** The steps of one operation on this site, in the order they were first begun. */
  readJournal(operationId: string): Promise<readonly JournalEntry[]>;
}

export interface LocalObservation {
  readonly end: LogPosition;
  readonly accessMode: AccessMode;
  readonly modeVersion: number;
  /** The log up to this LSN is in the database and visible. */
  readonly appliedLsn: Lsn;
  /** The end of the last whole transaction, after which a failover truncates the log. */
  readonly replayableScn: Scn;
  /** The closed SCN of the applied log. No commit up to it is missing. */
  readonly currentScn?: Scn;
  /** The closed SCN of the received log. */
  readonly closedScn?: Scn;
  /** Why received log cannot be applied, or null if it can. */
  readonly applyProblem: string | null;
  /** Why this standby gets no log from its source, or null if it does. */
  readonly pullProblem: string | null;
  readonly hasSource?: boolean;
  readonly writable: boolean;
  readonly contact: SourceContact;
  /** An apply delay holds received log back. */
  readonly isDelayed?: boolean;
  /** The last lease that a synchronous primary granted this standby. */
  readonly lease?: HeldLease | null;
  /** The refusal of a switchover to a site whose disks are full. Present only after `measuresRoom`. */
  readonly noRoom?: ObError | null;
}

export interface LocalTenant {
  /** Reads the current state synchronously, before it awaits anything, unless it first `measuresRoom`. */
  observe(measuresRoom?: boolean): Promise<LocalObservation>;
  /** Refuses writes from this moment on, in memory only; nothing is awaited before it takes effect. */
  refuseWrites(why: string): Promise<void>;
  /** Refuses new writes, gives running ones `drainMs` and rolls back the rest. A no-op unless writable. */
  drainWrites(why: string, drainMs: number): Promise<void>;
  /** Appends a role entry and resolves with the committed end after it. A retry appends a duplicate. */
  appendRoleEntry(entry: RoleEntry): Promise<LogPosition>;
  /** No effect when the log is in that mode already. */
  changeMode(to: AccessMode, referenceScn: Scn): Promise<void>;
  /**
   * Truncates the log after the last group whose SCN is at most `to`, or after the applied log if a
   * checkpoint forbids that. Requires FLASHBACK mode.
   */
  flashback(to: Scn): Promise<LogPosition>;
  /** Opens the engine for writes. No effect when it is open. */
  promote(): Promise<void>;
  /** Closes the engine for writes; unshipped local commits are undone. No effect when it is closed. */
  demote(): Promise<void>;
  /** Resolves when no more log will be taken from the source. */
  stopPulling(): Promise<void>;
  /** Pulls from the restore source, if any. Throws OBS_ROLE_NOT_STANDBY while the engine is writable. */
  startPulling(): Promise<void>;
  /** Durably makes that site the restore source, with its last handshake's credential. */
  setSource(address: string): Promise<void>;
  /** Durably makes that archive, which this site has configured, the LOCATION of the restore source. */
  setArchiveSource(name: string): Promise<void>;
  /** Like `setSource`, and starts pulling. */
  follow(address: string): Promise<void>;
  /** Applies the received log up to `scn`, regardless of the apply delay and the other group members. */
  applyUntil(scn: Scn): Promise<void>;
  /**
   * Resolves when log up to `end` is here, and applied as far as the tenant's group allows. Rejects with
   * OBS_ROLE_NOT_SYNCED after `waitMs`.
   */
  caughtUpTo(end: Lsn, waitMs: number): Promise<void>;
  /** True if the log contains the position, checksum included. False if that part is no longer readable. */
  holds(position: LogPosition): Promise<boolean>;
  /** The seal, if it is the last entry of the log apart from keep-alives. */
  finalSeal(): Promise<RoleEntry | null>;
  /** Counts the transactions in the log after `cut`. */
  countSuffix(cut: LogPosition): Promise<LogSuffix>;
}

export interface Follower {
  readonly site: string;
  readonly address: string;
}

export interface Peers {
  /** The restore source's addresses, each standing for its whole site. Empty for an archive or no source. */
  sourceAddresses(): Promise<readonly string[]>;
  /** Every site that pulls from this tenant, or ever did and was not forgotten. */
  followers(): Promise<readonly Follower[]>;
  /** Durably adds the restore source to `followers`, before it has pulled. The call is idempotent. */
  expectFollower(follower: Follower): Promise<void>;
  /** Sends one authenticated request. It may have run even after an error of kind `unavailable`. */
  control(address: string, request: ControlRequest): Promise<ControlReply>;
  /** Requests a description without registering as a standby, which that site's restart check would await. */
  probe(address: string): Promise<ControlReply>;
  /** Whether the tenant is primary at that site, and belongs to no group there. */
  isPrimaryAlone(address: string): Promise<boolean>;
}

/** The other members of the tenant's group at this site. */
export interface Members {
  /** The stored rows of those that exist. */
  rows(): Promise<readonly RoleRow[]>;
  /** Whether the member is in its restart check, or null if it does not respond. Never rejects. */
  isChecking(member: GroupMember): Promise<boolean | null>;
  /** Makes the member compare its role with the others', if it responds. */
  review(member: GroupMember): Promise<void>;
}

/** The owner of an epoch in an archive's manifest chain. */
export interface EpochClaim {
  readonly epoch: RoleEpoch;
  readonly site: string;
  /** Null for an epoch that began with the chain itself. */
  readonly operationId: string | null;
}

export type ClaimAnswer = { readonly kind: 'claimed' } | { readonly kind: 'lost'; readonly to: EpochClaim };

/** The current state of an archive's manifest chain. */
export interface ChainHead extends EpochClaim {
  /** The start of each epoch, as far as the chain records it. */
  readonly openings: readonly EpochStart[];
  /** The newest range of log that can be read without a gap, or null if there is none. */
  readonly log: { readonly begin: Lsn; readonly end: LogPosition } | null;
  /** The closed SCN of the log's end, if the primary was idle after it. */
  readonly closedScn?: Scn;
  /** The primary's latest sign of life. It is later than the closed SCN while the primary holds log back. */
  readonly aliveScn?: Scn;
  /** The tenant became cold at two sites, which may have handed it over since without a claim. */
  readonly isColdPair?: boolean;
}

/**
 * The chain where this site can claim an epoch: its restore source's LOCATION, or else its own archive.
 * A call with `isOptional` gives up a silent archive soon, because a client waits and the caller can do
 * without it. It waits for a slow one.
 */
export interface ArchiveFence {
  /** Returns the chain's name without secrets, or null if there is none. Does not access the storage. */
  configured(): Promise<string | null>;
  /**
   * Reads the newest claim and the chain's state. Rejects with kind `unavailable` if the storage does not
   * respond. It needs no write, except with `precedesClaim`. That tests whether the storage accepts a claim,
   * and reuses a head that was read a moment ago.
   */
  head(precedesClaim?: boolean, isOptional?: boolean): Promise<ChainHead>;
  /**
   * Claims an epoch if it is above the head's. `lost` names the head that was there. Claiming again what is
   * the head is `claimed`. After a rejection the claim may or may not be there: claim again. Unless
   * `mayStartChain`, an empty location is rejected with OBS_ARCHIVE_NO_TENANT: a claim in an empty mount
   * point would fence nothing.
   */
  claim(claim: EpochClaim, mayStartChain?: boolean, isOptional?: boolean): Promise<ClaimAnswer>;
  /**
   * Rejects if the chain could not accept a seal from this site now: it refuses writes, or the current log.
   * Also archives the backlog, so that little is left for `seal`. Takes a few seconds at most.
   */
  mustTakeSeal(): Promise<void>;
  /**
   * Flushes the archiver to the sealed end and writes the seal into the chain. A seal of that operation that
   * is there already is enough, even when the next epoch has been claimed since.
   */
  seal(record: SealRecord): Promise<void>;
  /** Archives the log up to `to`, and writes no seal. */
  flushTo(to: Lsn, withinMs: number): Promise<void>;
  /** The newest seal in the chain, if no newer epoch has been opened after it. */
  sealed(): Promise<SealRecord | null>;
}

export interface KnownArchive {
  /** The archive's location, without credentials. */
  readonly name: string;
  /** It is this site's restore source or destination. */
  readonly isConfigured: boolean;
  /** A primary is known to have written there, so an empty location means that the storage is missing. */
  readonly isExpected: boolean;
  /** A paired site has reported it, so a failover fences it if it can. */
  readonly isPaired?: boolean;
  /** This site has promised the tenant's primary that a failover claims its epoch there. */
  readonly isPromised?: boolean;
}

/** The log after `forkLsn` that a site wrote up to `ownEpoch`, and that the primary of `epoch` lacks. */
export interface CountedLoss {
  readonly ownEpoch: RoleEpoch;
  readonly epoch: RoleEpoch;
  readonly forkLsn: Lsn;
  readonly suffix: LogSuffix;
}

/** Every archive that may hold this tenant's log, addressed by name. */
export interface KnownArchives {
  /**
   * Lists the restore source's LOCATION, this site's destination, those that its primaries reported, and the
   * one that it has promised. Does not access the storage.
   */
  list(): Promise<readonly KnownArchive[]>;
  /** The sites that have promised to claim their failovers in this tenant's destination. */
  promisedBy(): Promise<readonly string[]>;
  /** Whether the destination has a notice that a failover has taken this cold tenant past `epoch`. */
  hasFailoverNotice(epoch: RoleEpoch): Promise<boolean>;
  /** False if the destination lacks the latest stamp of this site or of one that has promised. */
  hasLatestStamps(): Promise<boolean>;
  /** Rejects if the promised archive refuses writes now, or lacks the latest stamp of either site. */
  mustAcceptClaim(name: string): Promise<void>;
  /**
   * Needs only read access. Rejects with OBS_ARCHIVE_NO_TENANT or OBS_ARCHIVE_FOREIGN if the archive has no
   * chain for the tenant.
   */
  inspect(name: string, needsClosedScn?: boolean, isOptional?: boolean): Promise<ChainHead>;
  /** Stores this site's count of the log that a failover has lost, where the new primary finds it. */
  reportLoss(name: string, loss: CountedLoss): Promise<void>;
  /** Appends and applies archived log that continues the local log up to `until`. Pulling must be stopped. */
  copyLog(name: string, until: Scn): Promise<void>;
  /**
   * Claims an epoch that began at `cut`, unless the archive has that epoch or a later one. Either way, it
   * fails unless the notices to idle primaries of earlier epochs are stored. With `precedesWrites`, the epoch
   * has written no log yet.
   */
  claim(name: string, claim: EpochClaim, cut: LogPosition, precedesWrites?: boolean): Promise<ClaimAnswer>;
}

/** How far a primary has written its archive. Times are monotonic. */
export interface ArchiveProgress {
  /** The start of the read. */
  readonly at: number;
  /** The SCN up to which the archive is complete. An idle primary advances it too. */
  readonly scn: Scn;
  /** Since this time, no tenant of the primary's site was seen to reach a later SCN there. */
  readonly unchangedSince: number;
  /** A live primary advances the SCN at least this often. */
  readonly periodMs: number;
}

/** The evidence, other than a probe, that the primary at `site` is alive. */
export interface LifeSigns {
  /** Returns the monotonic time, and the address that the site gave at its last login here. */
  begin(site: string | null): Promise<{ readonly since: number; readonly announced: string | null }>;
  /** Without a site, the subscription is the only channel. */
  evidence(site: string | null): Promise<Evidence>;
  /** Null if the archive cannot be read. */
  archiveProgress(name: string): Promise<ArchiveProgress | null>;
}

/** The site's part in automatic failover. It is called only at a site that is enrolled. */
export interface SiteLeasePort {
  /**
   * Resolves once the other site can no longer promote this tenant automatically from `epoch`. With
   * `isUnopened`, it waives only the promise that this site has made for that epoch before opening it.
   */
  waiveEpoch(epoch: RoleEpoch, isUnopened?: boolean): Promise<void>;
  /** Whether promotions under this revocation may still begin. */
  confirm(revocation: Revocation): Promise<boolean>;
  /** For each promise, whether the other site's lease is revoked and has left no waiver of it. */
  areKept(promises: readonly HeldPromise[]): Promise<readonly boolean[]>;
  /** Reports a manual failover that the row records, or plans one. Resolves with the lease to wait for. */
  revoke(request: RevokeRequest): Promise<PeerLease | null>;
}

interface Timer {
  /** Resolves after `ms`, or when the manager closes. */
  sleep(ms: number): Promise<void>;
}

export interface RolePorts {
  readonly store: RoleStore;
  readonly local: LocalTenant;
  readonly peers: Peers;
  readonly members: Members;
  readonly archive: ArchiveFence;
  readonly archives: KnownArchives;
  readonly life: LifeSigns;
  readonly lease: SiteLeasePort;
  readonly timer: Timer;
}

export interface RoleClock {
  wall(): WallMicros;
}
