/**
 * The interfaces through which upper layers access a log stream. `logstream` implements them. `tenant`,
 * `archive` and `standby` each use the narrowest one they need, so none of them depends on how the log is
 * replicated.
 *
 * Invariants: only committed bytes are ever read (H1, D1); positions never decrease except by flashback (L5).
 */
import type { LogStreamId, Lsn, NodeId, ProposalId, Scn } from './scalars.ts';

/**
 * The access modes of PALF, which control who may append. In PREPARE_FLASHBACK, replicas may still catch up
 * but nothing new is accepted. In FLASHBACK, nothing is accepted and the log may be truncated. A
 * failover enters FLASHBACK directly, but a stored log can be in either mode.
 */
export type AccessMode = 'APPEND' | 'RAW_WRITE' | 'PREPARE_FLASHBACK' | 'FLASHBACK';

/** A committed group boundary: its offset, the SCN of all log before it and the chained checksum up to it. */
export interface LogPosition {
  readonly lsn: Lsn;
  readonly scn: Scn;
  /** The CRC-32 chained over all payload bytes from LSN 0. A mismatch at the same LSN means a fork. */
  readonly checksum: number;
}

/** From `startLsn` on, the log was written under the primary's `proposalId`. RAW_WRITE preserves it. */
export interface ProposalEra {
  readonly proposalId: ProposalId;
  readonly startLsn: Lsn;
}

/** Orders the configurations of a log stream: by proposal id, then by sequence. */
export interface ConfigVersion {
  readonly proposalId: ProposalId;
  readonly sequence: number;
}

export interface LogMembership {
  /** Every change names the version that it is based on. */
  readonly version: ConfigVersion;
  /** The F replicas. Their flushed log counts for commit, and they vote and may lead. */
  readonly members: readonly NodeId[];
  /** The R replicas. They receive the log, but are in no quorum. */
  readonly learners: readonly NodeId[];
  /** The F replicas whose log does not count now. They neither vote nor lead, but a locality counts them. */
  readonly degraded: readonly NodeId[];
  /** The voter without a log, never a candidate. The F replicas cannot be changed while there is one. */
  readonly arbiter: NodeId | null;
}

export interface LogState {
  readonly stream: LogStreamId;
  /** A `leader` has recovered the complete log, and accepts entries while `holdsLease`. */
  readonly role: 'leader' | 'follower';
  readonly leader: NodeId | null;
  /** This replica leads, and its lease is valid now. */
  readonly isActive: boolean;
  /** This replica is damaged or being rebuilt. It receives log, but neither votes nor leads. */
  readonly isImpaired: boolean;
  /** A disk write has been pending for a whole lease, so this replica neither acknowledges log nor leads. */
  readonly isStuck: boolean;
  /** Explains why the disk has no space for writes, and what retains log there. Null while there is space. */
  readonly noRoom: string | null;
  readonly config: LogMembership;
  readonly proposalId: ProposalId;
  readonly accessMode: AccessMode;
  /** Counts access mode changes. `changeMode` compares and sets it. */
  readonly modeVersion: number;
  /** The database holds everything below this LSN, so that log may be recycled. */
  readonly baseLsn: Lsn;
  /** The oldest byte still on disk. */
  readonly beginLsn: Lsn;
  readonly end: LogPosition;
  /** The appended end, which is at least `end.lsn`. */
  readonly maxLsn: Lsn;
  readonly maxScn: Scn;
  /** The latest eras, oldest first. The last is the current one. */
  readonly proposalHistory: readonly ProposalEra[];
}

/** Whole committed groups, headers included, starting at a group boundary. */
export interface LogChunk {
  readonly start: LogPosition;
  readonly end: LogPosition;
  readonly bytes: Uint8Array;
}

/** Prevents log from being recycled until released. It is named so that a disk-full error can list it. */
export interface LogHold {
  advance(lsn: Lsn): void;
  release(): void;
}

export interface LogTailReader {
  /**
   * Like `read`, but synchronous and only from memory. Inside a commit listener it sees the newly committed
   * log, so a standby's socket gets it in the same turn. Returns undefined if `from` is no longer in memory,
   * and an empty chunk at the committed end.
   */
  readRecent(from: Lsn, bytesMax: number): LogChunk | undefined;
}

export interface LogReader {
  state(): LogState;
  /**
   * Reads committed groups, the one that holds byte `from` first; at least one group if there is one, else no
   * bytes. At a group boundary `chunk.start.lsn` is `from`. Inside a group (an entry's end) it is the group's
   * start: give `from` to the `EntryAssembler` too, which passes over what ends before it. The bytes are
   * shared: do not change them. Throws OBS_LOG_RECYCLED below `beginLsn`, OBS_LOG_POSITION_INVALID beyond the
   * end, OBS_LOG_CORRUPT for a block that fails its checksum.
   * @param into has room for `bytesMax` and one more group. The read may overwrite all of it, and
   * return its start.
   */
  read(from: Lsn, bytesMax: number, into?: Uint8Array): Promise<LogChunk>;
  /** Called after each advance of the committed end, never re-entrantly. Returns the unsubscribe function. */
  onCommitted(listener: (end: LogPosition) => void): () => void;
  /**
   * Called when the role, the leader, the lease (`isActive`), the proposal, the access mode, the membership
   * or the impairment has changed: in a microtask, once for all changes of a turn. An expired lease is
   * reported within a renewal interval, so this does not replace `holdsLease`. Returns the unsubscribe
   * function.
   */
  onStateChanged(listener: () => void): () => void;
  /**
   * No entry beyond the committed end has, or will get, an SCN at or below this; it is at least `end.scn`. On
   * a leader in APPEND that holds its lease and has nothing uncommitted, it follows the wall clock, less
   * `closedScnMarginMs`. It goes back only with the access mode. Read it in the same turn as the committed
   * end that it is reported with.
   */
  closedScn(): Scn;
  hold(name: string, from: Lsn): LogHold;
}

export interface ReplicatedLog extends LogReader {
  /**
   * Fetches the committed groups after `at` from another replica, for log that is recycled here. Returns
   * undefined if no reachable replica has them, and throws OBS_LOG_BUSY if that cannot be determined now.
   */
  readElsewhere(at: LogPosition): Promise<LogChunk | undefined>;
}

export type EntryKind =
  /** The page changes of one or more transactions (`codec/redo.ts`). */
  | 'redo'
  /** An entry without a body, which advances the SCN while a tenant is idle. */
  | 'keep-alive'
  /** A role change of the tenant (`codec/role-entry.ts`). */
  | 'role';

export interface NewEntry {
  readonly kind: EntryKind;
  /** The fragments are concatenated. A body over the entry limit is split into parts that replay as one. */
  readonly body: readonly Uint8Array[];
}

export interface AppendedEntry {
  /** The entry is committed when the committed end reaches this LSN. */
  readonly endLsn: Lsn;
  readonly scn: Scn;
}

export interface LogAppender {
  state(): LogState;
  /**
   * Orders an entry at once (leader in APPEND, inside its lease). Throws OBS_LOG_NOT_LEADER,
   * OBS_LOG_NOT_APPENDABLE, OBS_LOG_WINDOW_FULL.
   */
  append(entry: NewEntry): AppendedEntry;
  /**
   * Resolves when the committed end has reached `lsn`. Rejects with OBS_LOG_OUTCOME_UNKNOWN if leadership, or
   * the process's right to the log, ends first. Call in the same turn as `append`: after a role change,
   * another leader's entries may be at that LSN.
   */
  committed(lsn: Lsn): Promise<void>;
  /** True if this replica leads and no other can at this instant, so that its responses are current. */
  holdsLease(): boolean;
  /** True if `state()` would show a leader in APPEND. This is cheap enough for every commit. */
  isAppending(): boolean;
  onCommitted(listener: (end: LogPosition) => void): () => void;
}

export interface LogRawWriter {
  state(): LogState;
  /**
   * Appends groups as another site wrote them; `chunk.start` must be the end of this log, checksum included.
   * Resolves when they are durable and committed here. Throws OBS_STANDBY_DIVERGED, OBS_LOG_NOT_APPENDABLE,
   * OBS_LOG_CORRUPT (a group fails its checksum).
   */
  rawWrite(chunk: LogChunk): Promise<LogPosition>;
}

export interface LogAccess extends LogReader, LogTailReader, LogAppender, LogRawWriter {
  /**
   * Compare-and-set of the access mode; resolves with the new mode version once durable (on a majority).
   * Entering APPEND starts a new proposal and raises the SCN base above `referenceScn`.
   */
  changeMode(change: { to: AccessMode; expectedModeVersion: number; referenceScn: Scn }): Promise<number>;
  /**
   * Truncates the log after the last entry group whose SCN is at most `to`, including later padding. Requires
   * FLASHBACK mode, and is idempotent. Throws OBS_LOG_FLASHBACK_REFUSED below the LSN given to `advanceBase`.
   */
  flashback(to: Scn): Promise<LogPosition>;
  /**
   * Call before the database file receives pages up to `lsn`. Resolves when the log will never be truncated
   * below it, even after a restart. Recovery must then redo at least that far.
   */
  forbidCutsBelow(lsn: Lsn): Promise<void>;
  /**
   * Reports that the database is durable up to `lsn`, an entry's end. Log below it and below every hold may
   * be recycled, and the log is never truncated below it. Also call it at every start, before any truncation,
   * because a crash can come between a checkpoint and this call.
   */
  advanceBase(lsn: Lsn): Promise<void>;
}
