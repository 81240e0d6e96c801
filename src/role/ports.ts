/**
 * The interfaces through which the role manager uses the rest of a site. The composition root implements them over the sys
 * tenant, the tenant's engine and log, the peer transport and the archive; the simulator implements them over a model.
 *
 * Every method may reject with an `ObError`, and an implementation must not retry past its own deadline. Methods are
 * idempotent as documented on each, because an interrupted step is rerun from its start.
 */

import type { AccessMode, LogPosition } from '../base/log-access.ts';
import type { Lsn, RoleEpoch, Scn, WallMicros } from '../base/scalars.ts';
import type { RoleEntry } from '../codec/role-entry.ts';
import type { ControlReply, ControlRequest } from './control-ops.ts';
import type { HeldLease } from './protection/verdict.ts';
import type { EpochStart, LogSuffix, RoleRow, SealRecord, SourceContact } from './row.ts';
import type { JournalEntry } from './steps.ts';

export interface RoleStore {
  load(): Promise<RoleRow>;
  /**
   * Stores `next` and the journal entries in one transaction if the stored row still has `expected`'s revision, role,
   * status, epoch and step; resolves when durable and committed. `stored: false` comes with the row that is there.
   */
  compareAndSet(
    expected: RoleRow,
    next: RoleRow,
    journal: readonly JournalEntry[],
  ): Promise<{ readonly stored: boolean; readonly row: RoleRow }>;
  /** Journal entries outside a change of the row: a step that failed. */
  writeJournal(entries: readonly JournalEntry[]): Promise<void>;
  /** The steps of one operation on this site, in the order they were first begun. */
  readJournal(operationId: string): Promise<readonly JournalEntry[]>;
}

export interface LocalObservation {
  readonly end: LogPosition;
  readonly accessMode: AccessMode;
  readonly modeVersion: number;
  /** everything up to here is in the database and visible */
  readonly appliedLsn: Lsn;
  /** whole transactions end here: a failover cuts the log after it */
  readonly replayableScn: Scn;
  /** the closed SCN of the applied log: no commit up to it is missing */
  readonly currentScn?: Scn;
  /** why log that is here is not applied, although it should be; null while all is well */
  readonly applyProblem: string | null;
  /** why this standby gets no log from its source; null while it does */
  readonly pullProblem: string | null;
  readonly writable: boolean;
  readonly contact: SourceContact;
  /** the last lease that a synchronous primary granted this standby */
  readonly lease?: HeldLease | null;
}

export interface LocalTenant {
  /** The state of this moment: read before anything is awaited. */
  observe(): Promise<LocalObservation>;
  /** Refuses writes from this moment on, in memory only; nothing is awaited before it takes effect. */
  refuseWrites(why: string): Promise<void>;
  /** Refuses new writes, lets running ones finish within `drainMs`, rolls back the rest. Nothing to do when not writable. */
  drainWrites(why: string, drainMs: number): Promise<void>;
  /** Appends a role entry and resolves with the committed end after it. A repeat appends a second, equal entry. */
  appendRoleEntry(entry: RoleEntry): Promise<LogPosition>;
  /** No effect when the log is in that mode already. */
  changeMode(to: AccessMode, referenceScn: Scn): Promise<void>;
  /** FLASHBACK mode: cuts the log after the last group whose SCN is at most `to`. */
  flashback(to: Scn): Promise<LogPosition>;
  /** Opens the engine for writes. No effect when it is open. */
  promote(): Promise<void>;
  /** Closes the engine for writes; unshipped local commits are undone. No effect when it is closed. */
  demote(): Promise<void>;
  /** Resolves when no more log will be taken from the source. */
  stopPulling(): Promise<void>;
  /** Pulls from the restore source, if one is set. Throws OBS_ROLE_NOT_STANDBY while the engine is open for writes. */
  startPulling(): Promise<void>;
  /** Makes that site the restore source (durably), with the credential of its last handshake, and starts pulling. */
  follow(address: string): Promise<void>;
  /** Resolves when log up to `end` is here and applied, rejects with OBS_ROLE_NOT_SYNCED after `waitMs`. */
  caughtUpTo(end: Lsn, waitMs: number): Promise<void>;
  /** Whether this log passes through that position, checksum included. False where that can not be read any more. */
  holds(position: LogPosition): Promise<boolean>;
  /** The seal, if it is the last entry of the log apart from keep-alives. */
  finalSeal(): Promise<RoleEntry | null>;
  /** Counts what the log holds after `cut`. */
  countSuffix(cut: LogPosition): Promise<LogSuffix>;
}

export interface Follower {
  readonly site: string;
  readonly address: string;
}

export interface Peers {
  /** Addresses of the restore source, each of which stands for its whole site; empty when there is none or it is an archive. */
  sourceAddresses(): Promise<readonly string[]>;
  /** Every site that pulls from this tenant, or ever did and was not forgotten. */
  followers(): Promise<readonly Follower[]>;
  /** Counts the restore source among those from now on, durably, before it has pulled. A repeat changes nothing. */
  expectFollower(follower: Follower): Promise<void>;
  /** One request over an authenticated connection. Rejects with kind `unavailable` when no answer came: it may have been done. */
  control(address: string, request: ControlRequest): Promise<ControlReply>;
}

/** The owner of an epoch in an archive's manifest chain. */
export interface EpochClaim {
  readonly epoch: RoleEpoch;
  readonly site: string;
  /** null for an epoch that began with the chain itself */
  readonly operationId: string | null;
}

/** What a chain says of itself. */
export interface ChainHead extends EpochClaim {
  /** where each epoch of the chain began, as far as it tells */
  readonly openings: readonly EpochStart[];
  /** the newest log that can be read there without a gap; null when there is none */
  readonly log: { readonly begin: Lsn; readonly end: LogPosition } | null;
  /** of the log's end, if the primary was idle after it */
  readonly closedScn?: Scn;
}

/** The chain this site can claim an epoch in: that of its restore source's LOCATION, else of its own archive dest. */
export interface ArchiveFence {
  /** Secret-free name of the chain, or null when there is none. Never asks the media. */
  configured(): Promise<string | null>;
  /** The newest claim, and what lies there. Rejects with kind `unavailable` when the media does not answer. */
  head(): Promise<ChainHead>;
  /**
   * Claims an epoch if it is above the head's. `lost` names the head that was there. Claiming again what is the head is
   * `claimed`. After a rejection the claim may or may not be there: claim again. Unless `mayStartChain`, an empty location is
   * rejected with OBS_ARCHIVE_NO_TENANT: a claim in an empty mount point would fence nothing.
   */
  claim(
    claim: EpochClaim,
    mayStartChain?: boolean,
  ): Promise<{ readonly kind: 'claimed' } | { readonly kind: 'lost'; readonly to: EpochClaim }>;
  /**
   * Rejects when a seal could not be written from here now, although there is a chain: it takes no writes, or not the log of
   * today. Leaves little for `seal` to archive. Takes some seconds at most.
   */
  mustTakeSeal(): Promise<void>;
  /**
   * Flushes the archiver to the sealed end and writes the seal into the chain. A seal of that operation that is there
   * already is enough, even when the next epoch has been claimed since.
   */
  seal(record: SealRecord): Promise<void>;
  /** The newest seal in the chain, if no newer epoch has been opened after it. */
  sealed(): Promise<SealRecord | null>;
}

export interface KnownArchive {
  /** its location, without keys */
  readonly name: string;
  /** It is this site's restore source or destination. The site only reads the others. */
  readonly isConfigured: boolean;
  /** A primary is known to have written there, so an empty location means that the storage is missing. */
  readonly isExpected: boolean;
}

/** Every archive that may hold this tenant's log, addressed by name. */
export interface KnownArchives {
  /** The restore source's LOCATION, this site's destination, and those that its primaries reported. Does no I/O. */
  list(): Promise<readonly KnownArchive[]>;
  /** Needs only read access. Rejects with OBS_ARCHIVE_NO_TENANT or OBS_ARCHIVE_FOREIGN if the tenant has no chain there. */
  inspect(name: string): Promise<ChainHead>;
  /** Appends the archived log that continues the local log, up to `until`, and applies it. Pulling must be stopped. */
  copyLog(name: string, until: Scn): Promise<void>;
  /** Claims an epoch that began at `cut`, unless the archive has that epoch or a later one. */
  claim(name: string, claim: EpochClaim, cut: LogPosition): Promise<void>;
}

interface Timer {
  /** Resolves after `ms`, or when the manager closes. */
  sleep(ms: number): Promise<void>;
}

export interface RolePorts {
  readonly store: RoleStore;
  readonly local: LocalTenant;
  readonly peers: Peers;
  readonly archive: ArchiveFence;
  readonly archives: KnownArchives;
  readonly timer: Timer;
}

export interface RoleClock {
  wall(): WallMicros;
}
