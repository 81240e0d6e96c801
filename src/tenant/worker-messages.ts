/**
 * The messages between the server and a worker. Both ends are the same program. Messages are plain data, sent
 * as one array per event-loop turn (`flat-messages.ts`).
 *
 * A *sequence* numbers a tenant's captured commits in its worker, starting at 1, and is never reused. Each
 * reply carries the sequence whose effects its session may have seen, and leaves the process only when that
 * sequence is committed (K4).
 */
import type { ErrorCode } from '../base/catalogue.ts';
import type { ErrorDetails, ObError } from '../base/errors.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import type { Lsn, Scn } from '../base/scalars.ts';
import type { TenantUsage } from '../base/tenant-usage.ts';
import type {
  AppliedLog,
  CommitOutcome,
  OutcomeId,
  PacketBatch,
  PacketFormat,
  Parameter,
  PlannedSchema,
  RequestId,
  RowBatch,
  RowsResult,
  StatementDescription,
  StatementResult,
  WholeStatement,
} from './engine.ts';
import type { RewindRecord } from './rewind-record.ts';
import type { SpaceNeeds } from './space/decisions.ts';
import type { WorkerLoad } from './isolation/load-meter.ts';

/** A tenant inside the pool; a closed engine's handle is not used again. */
export type TenantHandle = number;
/** A session inside its tenant. */
export type SessionHandle = number;

export interface Statement {
  readonly sql: string;
  readonly parameters: readonly Parameter[];
  readonly rowsMax: number;
  readonly internal: boolean;
  /** The result size limit for a read-only statement. Defaults to `engineResultBytesMax`. */
  readonly bytesMax?: number | undefined;
  readonly requestId?: RequestId | OutcomeId | undefined;
  /** The bit mask of `write-pragmas.ts`. */
  readonly pragmas?: number | undefined;
  readonly plannedFor?: PlannedSchema | undefined;
}

export interface RecoveryStart {
  /** Undefined if there is no database yet. */
  readonly checkpoint: LogPosition | undefined;
  /** The database has a usable checksum file. */
  readonly hasChecksums: boolean;
  /** The database is a copy, installed with its first checkpoint record, that never had a checksum file. */
  readonly isNewCopy: boolean;
  /** Another program may have copied any part of the log into the file, so `lookAhead` must see all of it. */
  readonly mayBeAhead: boolean;
}

export interface StorageState {
  readonly pageBytes: number;
  readonly databasePages: number;
  readonly walBytes: number;
  /** Tells one generation of the WAL from the next. */
  readonly walSalt?: number | undefined;
  readonly usage?: TenantUsage | undefined;
  /** Stored outcomes may hold returned rows. Known on a leader, and while the database is suspended. */
  readonly mayHaveOutcomeRows?: boolean | undefined;
}

export interface AppliedState {
  /** The end of the last applied group. */
  readonly position: LogPosition;
  /** `EngineState.wholeScn` */
  readonly wholeScn: Scn;
  readonly storage: StorageState;
  readonly pages?: ReadonlySet<number>;
}

/** Where a leader's log is when nothing is in flight. */
export interface LeaderEnd {
  /** A group boundary at which redo can start. */
  readonly position: LogPosition;
  /** Everything in the database is committed up to this LSN, which is not before `position`. */
  readonly committedLsn: Lsn;
}

export interface CopiedState {
  /** `held-back` means a reader needs older pages or another program just wrote. The caller retries later. */
  readonly kind: 'complete' | 'held-back';
  /** The position that the file has reached. */
  readonly position: LogPosition;
  readonly storage: StorageState;
}

/** The last two are upgradable too. `recorded` keeps its results, and `yielding` gives way to a later one. */
export type ReadAccess = 'read' | 'upgradable' | 'recorded' | 'yielding';

export interface TransactionStart {
  /** A deferred foreign key may be violated at COMMIT. */
  readonly mayRefuseCommit: boolean;
}

export interface VerifiedPages {
  readonly pages: number;
  readonly bytes: number;
  readonly isLast: boolean;
}

export interface SnapshotPiece {
  readonly kind: 'piece';
  readonly position: number;
  readonly bytes: Uint8Array;
}

export interface SnapshotEnd {
  readonly kind: 'end';
  /** The log must be redone at least up to this LSN. */
  readonly minimumLsn: Lsn;
  readonly fileBytes: number;
}

/** The request and reply type of each operation. */
export interface WorkerOperations {
  /** Opens the database exclusively and drops its side files. Redo will reach at least `redoTo`. */
  recover: {
    request: { directory: string; tenantName: string; incarnation: string; redoTo: Lsn };
    answer: RecoveryStart;
  };
  /** Drops checksums that this log, from the checkpoint on, may have outdated. Null marks the end. */
  lookAhead: { request: { chunk: LogChunk | null }; answer: null };
  /** Applies redo from the checkpoint on, while there are no readers. */
  redo: { request: { chunk: LogChunk }; answer: null };
  /** Ends recovery; opens connections. */
  start: {
    request: {
      mode: 'leader' | 'follower';
      pageBytes: number;
      sizeBytesMax: number;
      stagedFromBytes: number;
      /** The last sequence of the tenant's previous worker. */
      lastSequence?: number;
    };
    answer: AppliedState;
  };
  /**
   * Runs a read outside transactions, or replies `needs-writer` if the statement writes. With `mayLeave`, a
   * potentially unbounded read is not run, and the reply is `runs-long`. The pool itself replies `diverted`
   * if the read would wait for a long write.
   */
  read: {
    request: { statement: Statement; mayLeave: boolean };
    answer:
      | StatementResult
      | { readonly kind: 'needs-writer' }
      | { readonly kind: 'runs-long' }
      | { readonly kind: 'diverted' };
  };
  /** One autocommit statement that may write. It shares a commit with its neighbours in the message. */
  write: { request: { statement: Statement; foreignKeys: boolean }; answer: StatementResult };
  describe: {
    /** `mayDivert`: the session has no transaction, so the pool may reply as it does to a `read`. */
    request: { session: SessionHandle; sql: string; internal: boolean; mayDivert?: boolean };
    answer: StatementDescription | { readonly kind: 'diverted' };
  };
  /** `upgrade` turns an upgradable or optimistic transaction into a write transaction, or ends it. */
  begin: {
    request: {
      session: SessionHandle;
      access: ReadAccess | 'write' | 'upgrade';
      foreignKeys: boolean;
    };
    answer: TransactionStart;
  };
  /** `hasSnapshot`: it continues the session's `recorded` transaction. */
  beginOptimistic: {
    request: { session: SessionHandle; foreignKeys: boolean; hasSnapshot: boolean };
    answer: null;
  };
  /**
   * A statement in the session's transaction. An optimistic one needs a free writer, and returns null if it
   * must keep the writer.
   */
  step: {
    request: {
      session: SessionHandle;
      statement: Statement;
      hidesRowid?: boolean | undefined;
      /**
       * The first step of a chain has the room for its results. A `next` one is answered with null if it
       * ended.
       */
      chain?: number | 'next' | undefined;
    };
    answer: StatementResult | null;
  };
  /**
   * Commits a transaction like a `write`, or fails without a change: the `whole` one, whose results are the
   * answer, or else the session's optimistic one, which ends either way.
   */
  transaction: {
    request: {
      session: SessionHandle;
      foreignKeys: boolean;
      /** A whole transaction stores its own results. */
      outcome?: CommitOutcome | undefined;
      whole?: {
        readonly statements: readonly Statement[];
        /** By statement. */
        readonly expectedRows: readonly WholeStatement['expectedRows'][];
        readonly bytesMax: number;
      };
    };
    answer: readonly StatementResult[];
  };
  /** Starts a query that is read in batches. Outside transactions it gets a snapshot of its own. */
  openCursor: {
    request: { session: SessionHandle; statement: Statement; inTransaction: boolean };
    answer: RowsResult;
  };
  /** The next batch of a held result: packets if there is a `format`, and otherwise rows. */
  fetch: { request: { heldAs: string; format?: PacketFormat | undefined }; answer: RowBatch | PacketBatch };
  /** Ends a session's cursor, and releases a held result. */
  closeCursor: { request: { session?: SessionHandle; heldAs?: string | undefined }; answer: null };
  /** `isFinal`: the writer has been passed on, so a COMMIT that is refused rolls back. */
  commit: {
    request: { session: SessionHandle; isFinal: boolean; outcome?: CommitOutcome | undefined };
    answer: null;
  };
  /**
   * Without `usesUpIds`, a proxy may replay the transaction, which must get the same ids. Answers whether
   * only memory has the ids that were used up, until the next write.
   */
  rollback: { request: { session: SessionHandle; usesUpIds?: boolean }; answer: boolean };
  /** Follower: shows committed groups to readers. */
  apply: { request: { chunk: LogChunk; listsPages?: boolean }; answer: AppliedState };
  promote: { request: Record<never, never>; answer: StorageState };
  /**
   * Demotes a leader, after `undo`. Entries that end at or before `appliedLsn` are already in the database.
   * Null means that another program has just written; retry after `catchUp`.
   */
  demote: { request: { position: LogPosition; appliedLsn: Lsn }; answer: AppliedState | null };
  /**
   * Undoes every commit after `sequence`. Ends write transactions, and reads that saw those commits. A staged
   * commit fails with `cause`.
   */
  undo: { request: { sequence: number; cause: ErrorMessage }; answer: null };
  /** Runs one step of the staged commit, if there is one. It writes nothing before it has told its needs. */
  continueStaged: { request: Record<never, never>; answer: SpaceNeeds | null };
  /** Frees the temporary file of the staged commit, whose next step fails with `cause`. */
  discardStaged: { request: { cause: ErrorMessage }; answer: null };
  /** Ends the staged commit. It fails with `cause`, unless it has taken effect. */
  abandonStaged: { request: { cause: ErrorMessage }; answer: null };
  /** Before `copy`, with the same `end`: makes the checksums of the WAL durable. Answers with their LSN. */
  prepareCopy: { request: { end: LeaderEnd | null; verifiesWal: boolean }; answer: Lsn };
  /**
   * Copies everything committed into the database file. Leader: with the writer held and nothing in flight,
   * `end` says where the log is. Follower: null, it knows itself. `readersWaitMs` above 0 blocks the thread
   * for readers to end.
   */
  copy: { request: { end: LeaderEnd | null; readersWaitMs: number }; answer: CopiedState };
  /** Makes the last complete copy durable and records it. Other requests run during the flush. */
  makeDurable: { request: Record<never, never>; answer: LogPosition };
  /** The database must have been checkpointed once. */
  openSnapshot: {
    request: { readonly from: number };
    answer: {
      readonly snapshot: number;
      readonly start: LogPosition;
      readonly startPages: number;
      readonly pageBytes: number;
    };
  };
  readSnapshot: { request: { snapshot: number }; answer: SnapshotPiece | SnapshotEnd };
  closeSnapshot: { request: { snapshot: number }; answer: null };
  /** Verifies the pages from `first` on: one slice, or a run of `runBytes` (`worker/page-runs.ts`). */
  verifyPages: { request: { first: number; runBytes?: number }; answer: VerifiedPages };
  /** Steps that rewind to the file at `path`, on a leader with its writer held (`worker/past-state.ts`). */
  preparePast: {
    request: { path: string; record: RewindRecord };
    answer: { lostCounters: readonly string[] };
  };
  writePast: { request: { path: string }; answer: null };
  /**
   * Answers when everything sent before has run, or waits for a staged commit. `opens`: a database that is
   * closed or lost is opened for it.
   */
  barrier: { request: { opens?: boolean }; answer: null };
  /**
   * Like `barrier`, for a leader whose writer is held. Also captures other programs' commits to the file, as
   * the next write would, and replies with their number.
   */
  catchUp: { request: Record<never, never>; answer: number };
  /** Releases the memory of an idle database. */
  rest: { request: Record<never, never>; answer: null };
  /** Closes an idle database so that `reopen` can resume it in any worker. Send nothing until it responds. */
  suspend: { request: Record<never, never>; answer: SuspendedDatabase | SuspendRefusal };
  /** In place of `recover` and `start`. */
  reopen: { request: { database: SuspendedDatabase }; answer: null };
  close: { request: Record<never, never>; answer: null };
}

/** All that is kept of a closed database whose file has every commit. */
export interface SuspendedDatabase {
  readonly directory: string;
  readonly tenantName: string;
  readonly incarnation: string;
  /** A follower's next apply position, as for `demote`; null for a leader. */
  readonly follows: WorkerOperations['demote']['request'] | null;
  readonly lastSequence: number;
  readonly visibleSequence: number;
  /** The LSN of the last record in the checksum file. */
  readonly checksumsLsn: Lsn;
  readonly fileVersion: string;
  readonly sizeBytesMax: number;
  readonly stagedFromBytes: number;
  /** False if the database is known to have no column families. */
  readonly mayHaveFamilies: boolean;
  readonly storage: StorageState;
}

/** `unsaved`: it needs a checkpoint first. */
export type SuspendRefusal = 'in-use' | 'unsaved';

export type OperationName = keyof WorkerOperations;

/** Writes that follow each other and differ in their parameters alone. */
export interface RepeatedWrite {
  readonly kind: 'writes';
  readonly tenant: TenantHandle;
  /** The total size of the texts and parameters. */
  bytes: number;
  readonly sql: string;
  readonly rowsMax: number;
  readonly internal: boolean;
  readonly foreignKeys: boolean;
  readonly pragmas?: number | undefined;
  readonly plannedFor?: PlannedSchema | undefined;
  /** The request ids, in order. */
  readonly ids: number[];
  /** The parameters of all requests, concatenated. Each request has the same number. */
  readonly parameters: Parameter[];
  /** If present, each request has one. */
  readonly requestIds?: (RequestId | OutcomeId)[] | undefined;
}

export type WorkerRequest =
  | RepeatedWrite
  | {
      [Name in Exclude<OperationName, 'write'>]: WorkerOperations[Name]['request'] & {
        readonly kind: Name;
        readonly id: number;
        readonly tenant: TenantHandle;
      };
    }[Exclude<OperationName, 'write'>];

export interface ErrorMessage {
  readonly code: ErrorCode;
  readonly message: string;
  readonly details: ErrorDetails;
}

export type ReadRequest = Extract<WorkerRequest, { readonly kind: 'read' }>;

/** Sent to a worker that is busy with a long statement of the same tenant. It needs no `finished`. */
export interface OvertakingReads {
  readonly reads: readonly ReadRequest[];
}

/**
 * `rewound`: the frames of a commit were removed before it got a sequence. The other two enclose a staged
 * commit, during which the tenant's writes wait in the worker.
 */
export type CommitEvent = 'rewound' | 'staging' | 'staging-ended';

/** What a worker reports about itself. */
export type WorkerNotice =
  | { readonly kind: 'started' }
  /** This request has been running for a while, and can be interrupted. */
  | { readonly kind: 'long'; readonly id: number; readonly tenant: TenantHandle }
  /** `ids` are the requests that a staged commit answers. */
  | { readonly kind: CommitEvent; readonly tenant: TenantHandle; readonly ids?: readonly number[] }
  /** Requests are left over for the next message, which must come even if it is empty. */
  | { readonly kind: 'backlog' }
  /** A turn of the tenant has taken this long. */
  | { readonly kind: 'busy'; readonly tenant: TenantHandle; readonly ms: number }
  | { readonly kind: 'load'; readonly load: WorkerLoad };

export type WorkerReply =
  | WorkerNotice
  | {
      readonly kind: 'answer';
      readonly id: number;
      readonly tenant: TenantHandle;
      readonly sequence: number;
      readonly value: WorkerOperations[OperationName]['answer'];
    }
  | {
      readonly kind: 'failure';
      readonly id: number;
      readonly tenant: TenantHandle;
      readonly sequence: number;
      readonly error: ErrorMessage;
      /** The failure rolled back the whole transaction. */
      readonly transactionEnded: boolean;
    }
  /** Answers to writes that returned no rows. */
  | {
      readonly kind: 'written';
      readonly tenant: TenantHandle;
      readonly sequence: number;
      readonly ids: number[];
      readonly changes: number[];
      readonly rowids: (number | bigint)[];
    }
  /** Comes before every reply that depends on it. */
  | {
      readonly kind: 'captured';
      readonly tenant: TenantHandle;
      readonly sequence: number;
      readonly body: readonly Uint8Array<ArrayBuffer>[];
      readonly bytes: number;
      readonly storage: StorageState;
    };

export interface WorkerMessage {
  /** The worker has served the last message of requests, and is ready for the next. */
  readonly finished: boolean;
  readonly replies: readonly WorkerReply[];
}

export const errorMessage = (error: ObError): ErrorMessage => ({
  code: error.code,
  message: error.message,
  details: error.details,
});

export const appliedEnd = ({ position, pages }: AppliedState): AppliedLog => ({
  appliedLsn: position.lsn,
  readableScn: position.scn,
  ...(pages && { pages }),
});
