/**
 * The interface of a tenant's SQLite engine: sessions that run SQL, redo apply on followers, checkpoints and
 * snapshots. It is independent of any client dialect. The implementation runs SQLite in worker threads; this
 * file is the contract between the owner of those threads and the front ends.
 *
 * Invariants: a reply, or a read that saw a page, is sent only when the LSN it depends on is committed (K4,
 * promise 1). A leader answers a read only while it holds the lease of its log. Only committed changes reach
 * the database file. A standby shows only complete prefixes of the log (D2).
 */
import type { Cell, Column } from '../base/cell.ts';
import type { ErrorDetails, ObError } from '../base/errors.ts';
import type { LogChunk } from '../base/log-access.ts';
import type { Lsn, Scn } from '../base/scalars.ts';
import type { TenantUsage } from '../base/tenant-usage.ts';
import type { ResultFrame } from '../mysql/result-set.ts';

/** Identifies a write, so that it commits at most once (`request-slots.ts`). */
export interface RequestId {
  readonly slot: number;
  readonly nonce: number;
  readonly sequence: number;
  /** The number of trailing rows that get a generated id; undefined if the table generates none. */
  readonly generatedIds?: number | undefined;
  /** Rows that the request has changed in other tables before this statement. */
  readonly earlierChanges?: number | undefined;
}

/** Identifies a proxy's write, whose results are stored with it (`stored-outcomes.ts`). */
export interface OutcomeId {
  readonly slot: number;
  readonly sequence: number;
}

/** What a transaction stores at its commit, if it has written. */
export interface CommitOutcome {
  readonly id: OutcomeId;
  readonly results: readonly StatementResult[];
}

/** A whole number is bound as an INTEGER, unless it is wrapped. */
export type Parameter = Cell | { readonly real: number };

/** A statement with this prefix returns SQLite's types (`Column.isExact`). */
export const exactMark = '/*exact*/';

/** A query of the schema, with the rows that it returned. */
export interface SchemaRead {
  readonly sql: string;
  readonly parameters: readonly Cell[];
  readonly rows: readonly (readonly Cell[])[];
}

/**
 * The schema that a statement was translated for. SQLite's schema version costs nothing to compare, but
 * changes with any table. The reads have to be repeated, but change only with the statement's own tables.
 */
export type PlannedSchema = number | readonly SchemaRead[];

export interface StatementRequest {
  /** One statement in SQLite's dialect. */
  readonly sql: string;
  readonly parameters: readonly Parameter[];
  /** A larger result fails with OBS_SQL_RESULT_TOO_LARGE; it is never truncated. */
  readonly rowsMax: number;
  /** On any other schema it fails with OBS_TENANT_SCHEMA_CHANGED, and has no effect. */
  readonly plannedFor?: PlannedSchema | undefined;
  /** The server's own statement in a client's transaction. Defaults to the session's setting. */
  readonly internal?: boolean;
  /** A weak read may be stale and needs no lease. Defaults to the session's setting. */
  readonly weak?: boolean;
  /** If set, a possibly unbounded read outside a transaction runs in a separate process with this timeout. */
  readonly limitMs?: number;
  /**
   * The timeout for a long statement in the tenant's worker. By default it expires shortly before the worker
   * counts as stuck.
   */
  readonly timeoutMs?: number | undefined;
  /** If set, the caller can read a large result in batches, up to this many rows in total. */
  readonly streamedRowsMax?: number;
  /** How long a write outside a transaction waits for the writer. Defaults to the engine's limit. */
  readonly lockWaitMs?: number | undefined;
  /** The id is ignored unless the statement runs on the writer. */
  readonly requestId?: RequestId | OutcomeId | undefined;
  /** Outside transactions, it is refused with OBS_TENANT_READ_TRANSACTION if it turns out to write. */
  readonly readOnly?: boolean;
  /** An optimistic transaction takes the writer before this statement. */
  readonly needsWriter?: boolean;
  /** The client does not see this write's row id, so an optimistic transaction may commit with another. */
  readonly hidesRowid?: boolean;
}

export interface WholeStatement extends StatementRequest {
  /** The transaction commits only if this query returns exactly these rows. */
  readonly expectedRows?: readonly (readonly Cell[])[];
}

/** The statements between a BEGIN and a COMMIT, sent together. */
export interface WholeTransaction {
  readonly statements: readonly WholeStatement[];
  /** The limit for all texts, parameters and results. */
  readonly bytesMax: number;
  /** How long it waits for the writer. */
  readonly waitMs: number;
  readonly outcomeId?: OutcomeId;
}

export interface RowBatch {
  readonly rows: readonly (readonly Cell[])[];
  readonly isLast: boolean;
  readonly warnings: readonly StatementWarning[];
}

/** How the MySQL port sends a result. It crosses to the worker, so it has names in place of conversions. */
export interface PacketFormat {
  readonly columns: readonly Column[];
  readonly protocol: 'text' | 'binary';
  readonly frame: Omit<ResultFrame, 'characterSet' | 'localTime'>;
  readonly characterSetName: string | undefined;
  readonly timeZone: string | undefined;
  /** The number of the batch's first packet. */
  readonly sequence: number;
}

/** The packets of `count` rows. The first batch begins with the columns, and the last has no terminator. */
export interface PacketBatch extends Omit<RowBatch, 'rows'> {
  readonly bytes: Uint8Array;
  readonly count: number;
  /** The number of the next packet. */
  readonly sequence: number;
}

/** The rows of a large result, from one snapshot, in either form. The session is busy until `close`. */
export interface RowStream {
  next(): Promise<RowBatch>;
  nextPackets(format: PacketFormat): Promise<PacketBatch>;
  close(): void;
}

/** A catalogued error that a SQL function raised as a warning. */
interface StatementWarning {
  readonly code: string;
  readonly message: string;
  readonly details: ErrorDetails;
}

export interface DoneResult {
  readonly kind: 'done';
  readonly changes: number;
  readonly lastInsertRowid: number | bigint;
  /** Set if `lastInsertRowid` comes from LAST_INSERT_ID(value) instead of from a row. */
  readonly remembered?: true;
  /**
   * Set if `lastInsertRowid` is not known to be the statement's: its table has no row ids, or it is an upsert
   * that may only have updated. `found` is the id of a row that an upsert updated, which the client is told
   * but LAST_INSERT_ID() is not.
   */
  readonly rowid?: 'none' | 'doubtful' | 'found';
  readonly warnings?: readonly StatementWarning[];
}

export interface RowsResult {
  readonly kind: 'rows';
  readonly columns: readonly Column[];
  readonly rows: readonly (readonly Cell[])[];
  /** The columns with no declared type that hold a whole REAL, which looks like an INTEGER in `rows`. */
  readonly realColumns?: readonly number[];
  /** The changes made by a statement with RETURNING. */
  readonly written?: DoneResult;
  /** With this, `rows` is empty. */
  readonly rest?: RowStream;
  readonly warnings?: readonly StatementWarning[];
  /** Only inside a worker: the result must be streamed. */
  readonly isLarge?: true;
  /** Only between a worker and its session: the id of the rows (`worker/held-results.ts`). */
  readonly heldAs?: string;
}

export type StatementResult = RowsResult | DoneResult;

/** The result shows only that rows changed. LAST_INSERT_ID(value) and warnings may reveal stored values. */
export const isProvisional = (result: StatementResult): boolean =>
  result.kind === 'done' && result.changes > 0 && !result.remembered && result.warnings === undefined;

/** A statement's metadata, obtained by preparing it without running it. */
export interface StatementDescription {
  readonly parameterCount: number;
  /** Empty if the statement returns no rows. */
  readonly columns: readonly Column[];
  readonly readOnly: boolean;
}

export interface ChainedRequest extends StatementRequest {
  /** Called when the statement before it has its result. */
  readonly onTurn?: () => void;
}

export interface ChainOutcome {
  readonly results: readonly StatementResult[];
  /** The error of the statement after those. */
  readonly failure?: unknown;
}

/**
 * One client's session. Calls run in order. Writes outside a transaction may share a SQLite commit with those
 * of other sessions, but each stays atomic. A write transaction holds the tenant's writer from `begin` on.
 */
export interface EngineSession {
  readonly inTransaction: boolean;
  /** The engine ended the transaction but has not notified the client. The next call throws the reason. */
  readonly owesNotice: boolean;
  /** Returns that reason, which no call then throws. */
  takeNotice(): ObError | undefined;
  execute(request: StatementRequest): Promise<StatementResult>;
  /**
   * Commits a transaction as one member of a write batch. Resolves with undefined, and nothing has changed,
   * if it must run statement by statement; every error of a statement leads to that. Rejects only if its
   * commit cannot be acknowledged.
   */
  executeWhole(transaction: WholeTransaction): Promise<readonly StatementResult[] | undefined>;
  /**
   * Runs short writes in a transaction that holds the writer, with one crossing to the worker. The chain ends
   * at a failure, and at the latest with the result that takes all beyond `bytesMax`. The remaining
   * statements have then had no effect.
   */
  executeChain?(requests: readonly ChainedRequest[], bytesMax: number): Promise<ChainOutcome>;
  describe(sql: string): Promise<StatementDescription>;
  /**
   * `read` takes a snapshot without the writer. `write` waits for the writer, and may continue an upgradable
   * transaction.
   */
  begin(kind: 'read' | 'write', options?: BeginOptions): Promise<void>;
  commit(outcome?: CommitOutcome): Promise<void>;
  rollback(): Promise<void>;
  /**
   * Sets foreign key enforcement for this session's next write transaction. With `restarts`, the open one
   * begins again without giving up the writer, and loses what it has written.
   */
  setForeignKeys(on: boolean, restarts?: boolean): Promise<void>;
  /** Aborts a long statement or streamed read with `reason`, leaving no changes. Others run to completion. */
  interrupt(reason: Error): void;
  /** Rolls back any open transaction and frees all resources. Never rejects. */
  close(): Promise<void>;
}

export interface BeginOptions {
  /** How long `begin` waits for the writer before it fails with error 1205. */
  readonly lockWaitMs?: number;
  /**
   * The transaction is read-only only because the tenant accepts no writes. A write in it fails with that
   * reason, or with OBS_TENANT_TRANSACTION_ENDED if the reason no longer applies.
   */
  readonly mayWantWriter?: boolean;
  /**
   * `begin('write')` may continue this read transaction. It ends with OBS_TENANT_SERIALIZATION if the data it
   * read has changed by then, or by the time the WAL reaches its limit.
   */
  readonly upgradable?: boolean;
  /** This upgradable transaction also ends that way if a later one needs its reader. */
  readonly yields?: boolean;
  /** This read transaction begins with a strong read, so its weak reads see a snapshot that was current. */
  readonly current?: boolean;
  /**
   * A pipelined write transaction does not hold the writer while earlier commits replicate. `begin` resolves
   * when the writer is granted; if it fails later, the next call ends the transaction. Row counts are
   * provisional until COMMIT.
   */
  readonly pipelined?: boolean;
  /**
   * An optimistic write transaction takes the writer only when a statement needs that. It ends with
   * OBS_TENANT_SERIALIZATION unless all its results are the same when it commits. Set this also for the
   * upgradable transaction that it continues.
   */
  readonly optimistic?: boolean;
}

export interface SessionOptions {
  /** An internal session (users, grants) may access the tables that are hidden from clients. */
  readonly internal?: boolean;
  /** A write transaction that is idle for longer is rolled back, and the session's next call fails. */
  readonly idleInTransactionMs?: number;
  /** No proxy replays the session's transactions, so their ids are used up however they end. */
  readonly usesUpIds?: boolean;
  /** The default for `StatementRequest.weak`. */
  readonly weak?: boolean;
  /** Returns the current bit mask of `write-pragmas.ts`. Called for each statement. */
  readonly pragmas?: () => number;
}

export type EngineMode =
  /** The engine accepts writes. */
  | 'leader'
  /** The engine applies redo and serves reads at the readable SCN. */
  | 'follower'
  | 'closed';

/** A tenant's work that has ended a worker process. */
export interface EndedWork {
  readonly why: string;
  /** The statement without its values. Null for the server's own work. */
  readonly statement: string | null;
  /** How many processes the tenant has ended, each within a day of the one before. */
  readonly times: number;
  readonly agoMs: number;
}

/** What a tenant's worker is doing for it. */
export interface RunningWork {
  readonly ms: number;
  /** The part of that time that the tenant's current turn has taken. */
  readonly turnMs: number;
  /** It has outlasted the time after which a statement is interrupted. */
  readonly isStuck: boolean;
  /** Undefined unless it is a single statement of a client. */
  readonly sql: string | undefined;
}

export interface EngineState {
  readonly mode: EngineMode;
  readonly pageBytes: number;
  readonly databasePages: number;
  /** Readers see the log up to this LSN, where a follower's next `apply` starts. */
  readonly appliedLsn: Lsn;
  readonly readableScn: Scn;
  /** The SCN of the last applied group that completed an entry. A follower may have parts of the next one. */
  readonly wholeScn: Scn;
  /** The database file is durable up to this LSN. */
  readonly checkpointLsn: Lsn;
  readonly walBytes: number;
  readonly sessions: number;
  /** The database is idle, and its connections and files are closed until the next request. */
  readonly isSuspended: boolean;
  /** False only if the database is suspended and known to have no column families. */
  readonly mayHaveFamilies: boolean;
  /** Known while the database is suspended, and on a leader that a limit or an expiry concerns. */
  readonly usage?: TenantUsage | undefined;
}

export interface Rewound {
  /** An SCN of the state that was replaced. */
  readonly undoScn: Scn;
  /** The tables that may generate an id again, because their last one is unknown. */
  readonly lostCounters: readonly string[];
}

/** A hot snapshot: a fuzzy file copy, made consistent by the log from `startLsn` to at least `minimumLsn`. */
export interface EngineSnapshot {
  readonly startLsn: Lsn;
  readonly startScn: Scn;
  /** The chained log checksum at `startLsn`, which lets the copy verify the log that it continues with. */
  readonly startChecksum: number;
  /** The size of the database at `startLsn`. */
  readonly startPages: number;
  readonly pageBytes: number;
  /** Returns the next chunk of the file, or undefined at its end. */
  next(): Promise<{ readonly position: number; readonly bytes: Uint8Array } | undefined>;
  /**
   * Throws if the end of the file has not been reached. `minimumLsn` is below `startLsn` if the entries
   * between them change no page.
   */
  finish(): { readonly minimumLsn: Lsn; readonly fileBytes: number };
  close(): Promise<void>;
}

export interface AppliedLog {
  readonly appliedLsn: Lsn;
  readonly readableScn: Scn;
  /** The pages that have changed, if the caller asked for them. */
  readonly pages?: ReadonlySet<number>;
}

export interface PageCheckOptions {
  readonly bytesPerSecond: number;
  readonly signal?: AbortSignal;
}

export interface TenantEngine {
  /** How long a read would have waited for the worker thread by now. Absent in an engine without one. */
  readonly stalledMs?: number;
  /** The time that its work has occupied threads and processes since it opened (`busy-time.ts`). */
  readonly busyMs: number;
  readonly running?: RunningWork | undefined;
  readonly endedWork?: EndedWork | undefined;
  state(): EngineState;
  /** True while the engine believes that it leads, so that its strong reads are current. */
  readonly leads: boolean;
  /** Counts promotions, demotions and rewinds. Anything cached about the data may be stale after one. */
  readonly modeChanges: number;
  /** The first damaged page found since opening. Once set, writes, client reads and snapshots are refused. */
  readonly damage: ObError | null;
  openSession(options?: SessionOptions): EngineSession;
  /**
   * Follower: applies committed groups that start where the last ones ended; resolves when readers see them.
   * Several calls may be pipelined; they apply in order.
   */
  apply(chunk: LogChunk, listsPages?: boolean): Promise<AppliedLog>;
  /**
   * Follower to leader, after the last apply: takes writes from here on. `isJustVerified`: the caller has
   * waited for `whenVerified`, so the pages need no second check.
   */
  promote(isJustVerified?: boolean): Promise<void>;
  /**
   * Rejects new writes with `why`, gives running ones `drainMs` to finish and rolls back the rest. Resolves
   * when the leader will append nothing more. `resumeWrites` reverses it.
   */
  drainWrites(why: string, drainMs: number): Promise<void>;
  resumeWrites(): void;
  /**
   * Reports that this replica lost leadership. The engine appends nothing more and undoes every commit that
   * is not known to be committed in the log; those clients get `unknown`. A follower only records the event.
   * `demote` changes the mode.
   */
  leadershipEnded(): void;
  /** Becomes a follower. Local commits the log never accepted are undone; their clients get `unknown`. */
  demote(): Promise<void>;
  /** While this engine leads, keep-alive entries advance the SCN until the returned function is called. */
  keepAwake(): () => void;
  /**
   * Leader: commits the state of `untilScn` from the database file at `path`, which it modifies. Writes wait
   * meanwhile.
   */
  rewindTo(path: string, untilScn: Scn): Promise<Rewound>;
  /** Copies committed pages into the database file and makes it durable. Returns the new checkpoint LSN. */
  checkpoint(): Promise<Lsn>;
  /** Until the returned function is called, only a request or a WAL at its limit starts a checkpoint. */
  deferCheckpoints(): () => void;
  /** `from`: the file offset of the first chunk, a page boundary; default 0. */
  snapshot(from?: number): Promise<EngineSnapshot>;
  /** Waits for the page check of a database that has just opened. `damage` is known only after it. */
  whenVerified?(): Promise<void> | undefined;
  /** Gives up that check: work that waits for it fails with OBS_TENANT_NOT_OPEN. `close` must follow. */
  beginClose?(): void;
  /** Verifies every page against its checksum while the tenant runs. Throws OBS_TENANT_PAGE_DAMAGED. */
  checkPages(options: PageCheckOptions): Promise<{ readonly pages: number }>;
  close(): Promise<void>;
}
