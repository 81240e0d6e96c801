/**
 * The interface of a tenant's SQLite engine: sessions that run SQL, redo apply on followers, checkpoints and snapshots. It is
 * independent of any client dialect. The implementation runs SQLite in worker threads; this file is the contract between the
 * owner of those threads and the front ends.
 *
 * Invariants: a reply, or a read that saw a page, is sent only when the LSN it depends on is committed (K4, promise 1). A
 * leader answers a read only while it holds the lease of its log. Only committed changes reach the database file. A standby
 * shows only complete prefixes of the log (S2).
 */
import type { Cell, Column } from '../base/cell.ts';
import type { ErrorDetails, ObError } from '../base/errors.ts';
import type { LogChunk } from '../base/log-access.ts';
import type { Lsn, Scn } from '../base/scalars.ts';

/** Identifies a write, so that it commits at most once (`request-slots.ts`). */
export interface RequestId {
  readonly slot: number;
  readonly nonce: number;
  readonly sequence: number;
  /** how many of its last rows get a generated id; undefined: its table generates none */
  readonly generatedIds?: number | undefined;
}

export interface StatementRequest {
  /** one statement in SQLite's dialect */
  readonly sql: string;
  readonly parameters: readonly Cell[];
  /** a result with more rows is an error (OBS_SQL_RESULT_TOO_LARGE), never cut silently */
  readonly rowsMax: number;
  /** what it reads may be old: its answer needs no lease. Absent: as the session */
  readonly weak?: boolean;
  /**
   * Outside transactions, a read that may take for ever runs in a process of its own, and is ended after this. Absent: it runs
   * in the tenant's worker.
   */
  readonly limitMs?: number;
  /** A long statement that runs in the tenant's worker is ended after this. Absent: shortly before the worker counts as stuck. */
  readonly timeoutMs?: number | undefined;
  /** The caller can read a large result in batches, up to this many rows. Absent: every result comes whole. */
  readonly streamedRowsMax?: number;
  /** how long a write outside transactions waits for the writer; absent: the engine's limit */
  readonly lockWaitMs?: number | undefined;
  /** ignored unless the statement runs on the writer */
  readonly requestId?: RequestId | undefined;
  /** Outside transactions, it is refused with OBS_TENANT_READ_TRANSACTION if it turns out to write. */
  readonly readOnly?: boolean;
}

export interface RowBatch {
  readonly rows: readonly (readonly Cell[])[];
  readonly isLast: boolean;
  readonly warnings: readonly StatementWarning[];
}

/** The remaining rows of a large result, from the snapshot of its first rows. The session runs nothing else until `close`. */
export interface RowStream {
  /** Made-up rows with the extreme values of the result's numeric columns, for choosing their types. */
  readonly samples: readonly (readonly Cell[])[];
  next(): Promise<RowBatch>;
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
  /** `lastInsertRowid` is what the statement gave to LAST_INSERT_ID(value), and no row's */
  readonly remembered?: true;
  readonly warnings?: readonly StatementWarning[];
}

export type StatementResult =
  | {
      readonly kind: 'rows';
      readonly columns: readonly Column[];
      readonly rows: readonly (readonly Cell[])[];
      readonly rest?: RowStream;
      readonly warnings?: readonly StatementWarning[];
    }
  | DoneResult;

/** What a statement is, learned by preparing it without running it. */
export interface StatementDescription {
  readonly parameterCount: number;
  /** empty for statements without a result */
  readonly columns: readonly Column[];
  readonly readOnly: boolean;
}

/**
 * One client's conversation. Calls run in order. Writes outside a transaction may share a SQLite commit with other
 * sessions' (each stays atomic by itself). A write transaction holds the tenant's writer from `begin` on.
 */
export interface EngineSession {
  readonly inTransaction: boolean;
  /** Its transaction was ended from outside, and the client was not told yet: the next call throws that. */
  readonly owesNotice: boolean;
  execute(request: StatementRequest): Promise<StatementResult>;
  describe(sql: string): Promise<StatementDescription>;
  /** `read`: a snapshot without the writer. `write`: waits for the writer; it may continue an upgradable transaction. */
  begin(kind: 'read' | 'write', options?: BeginOptions): Promise<void>;
  commit(): Promise<void>;
  rollback(): Promise<void>;
  /** SQLite's foreign key enforcement for this session; only outside transactions, or in one that is still upgradable. */
  setForeignKeys(on: boolean): Promise<void>;
  /** Ends a long statement or a streamed read. Its caller gets `reason`, and nothing has changed. Others run to their end. */
  interrupt(reason: Error): void;
  /** Rolls back what is open and frees everything. Never rejects. */
  close(): Promise<void>;
}

export interface BeginOptions {
  /** how long the writer is waited for (error 1205 after that) */
  readonly lockWaitMs?: number;
  /**
   * Of a read transaction: its client did not ask for one, the tenant takes no writes. A write in it is told why; if that reason is
   * gone by then, it ends with OBS_TENANT_TRANSACTION_ENDED.
   */
  readonly mayWantWriter?: boolean;
  /**
   * Of a read transaction: `begin('write')` may continue it. It ends with OBS_TENANT_SERIALIZATION if what it has read has changed
   * by then, or by the time that the WAL can grow no further.
   */
  readonly upgradable?: boolean;
  /**
   * Of a write transaction: the writer is not held while earlier commits are replicated. `begin` resolves when the writer is
   * granted, and its failure ends the transaction at the next call. The count of a write that changed rows is provisional until COMMIT.
   */
  readonly pipelined?: boolean;
}

export interface SessionOptions {
  /** internal work (users, grants): may touch tables hidden from clients, skips the statement guard's table filter */
  readonly internal?: boolean;
  /** a write transaction idle for longer is rolled back and the session told so at its next call */
  readonly idleInTransactionMs?: number;
  /** what its statements read may be old, unless they say otherwise */
  readonly weak?: boolean;
  /** the current bits of `write-pragmas.ts`; read for each statement */
  readonly pragmas?: () => number;
}

export type EngineMode =
  /** primary: takes writes */
  | 'leader'
  /** standby: applies redo, serves reads at the readable SCN */
  | 'follower'
  | 'closed';

export interface EngineState {
  readonly mode: EngineMode;
  readonly pageBytes: number;
  readonly databasePages: number;
  /** everything up to here is visible to readers; a follower's next `apply` starts here */
  readonly appliedLsn: Lsn;
  readonly readableScn: Scn;
  /** the database file is durable up to here */
  readonly checkpointLsn: Lsn;
  readonly walBytes: number;
  readonly sessions: number;
  /** idle: its connections and files are closed until the next request */
  readonly isSuspended: boolean;
  /** false if it is suspended, and known to have no column families */
  readonly mayHaveFamilies: boolean;
}

/** A hot snapshot: file bytes (fuzzy) that become consistent with the log from `startLsn` to at least `minimumLsn`. */
export interface EngineSnapshot {
  readonly startLsn: Lsn;
  readonly startScn: Scn;
  /** chained log checksum at `startLsn`, so that the copy can check what it continues from */
  readonly startChecksum: number;
  /** size of the database at `startLsn` */
  readonly startPages: number;
  readonly pageBytes: number;
  /** next piece of the file, or undefined at its end; then `minimumLsn` is known */
  next(): Promise<{ readonly position: number; readonly bytes: Uint8Array } | undefined>;
  /** throws before the end was reached */
  finish(): { readonly minimumLsn: Lsn; readonly fileBytes: number };
  close(): Promise<void>;
}

export interface PageCheckOptions {
  readonly bytesPerSecond: number;
  readonly signal?: AbortSignal;
}

export interface TenantEngine {
  state(): EngineState;
  /** the leader's, as far as it knows: its strong answers are current */
  readonly leads: boolean;
  /** how often it began to lead or to follow: what was known of the data before may be wrong since */
  readonly modeChanges: number;
  /** The first damaged page found since it opened. From then on it refuses writes, client reads and snapshots. */
  readonly damage: ObError | null;
  openSession(options?: SessionOptions): EngineSession;
  /**
   * Follower: applies committed groups that start where the last ones ended; resolves when readers see them.
   * Several calls may be pipelined; they apply in order.
   */
  apply(chunk: LogChunk): Promise<{ readonly appliedLsn: Lsn; readonly readableScn: Scn }>;
  /** Follower to leader, after the last apply: takes writes from here on. */
  promote(): Promise<void>;
  /**
   * Leader: refuses new writes at once (with `why`), lets running ones finish within `drainMs`, rolls back the rest.
   * Resolves when nothing more will be appended; `resumeWrites` undoes it.
   */
  drainWrites(why: string, drainMs: number): Promise<void>;
  resumeWrites(): void;
  /**
   * The log is not led here any more, whatever it does next: from this call on nothing is appended, and what is not known
   * to be kept is taken back, its clients told `unknown`. Nothing more than a note for an engine that does not lead;
   * `demote` makes it follow.
   */
  leadershipEnded(): void;
  /** Leader to follower. Local commits the log never took are undone physically; their clients get `unknown`. */
  demote(): Promise<void>;
  /** While this engine leads, keep-alive entries advance the SCN until the returned function is called. */
  keepAwake(): () => void;
  /** Copies committed pages into the database file and makes it durable. Returns the new checkpoint LSN. */
  checkpoint(): Promise<Lsn>;
  /** `from`: the file offset of the first piece, a page boundary; default 0. */
  snapshot(from?: number): Promise<EngineSnapshot>;
  /** Verifies every page against its checksum while the tenant runs. Throws OBS_TENANT_PAGE_DAMAGED. */
  checkPages(options: PageCheckOptions): Promise<{ readonly pages: number }>;
  close(): Promise<void>;
}
