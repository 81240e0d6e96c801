/**
 * The messages between the main thread and a worker. Both ends run in one process and have the same version. Messages are
 * plain data for structured clone, sent as one array per event-loop turn (`flat-messages.ts`).
 *
 * A *sequence* numbers a tenant's captured commits in its worker, starting at 1, and is never reused. Each reply carries the
 * sequence whose effects its session may have seen, and leaves the process only when that sequence is committed (K4).
 */
import type { MessagePort } from 'node:worker_threads';
import type { ErrorCode } from '../base/catalogue.ts';
import type { Cell, Column } from '../base/cell.ts';
import type { ErrorDetails, ObError } from '../base/errors.ts';
import type { LogChunk, LogPosition } from '../base/log-access.ts';
import type { Lsn, Scn } from '../base/scalars.ts';
import type { RequestId, RowBatch, RowStream, StatementDescription, StatementResult } from './engine.ts';
import type { WorkerLoad } from './isolation/load-meter.ts';

/** A tenant inside the pool; a closed engine's handle is not used again. */
export type TenantHandle = number;
/** A session inside its tenant. */
export type SessionHandle = number;

export interface Statement {
  readonly sql: string;
  readonly parameters: readonly Cell[];
  readonly rowsMax: number;
  readonly internal: boolean;
  /** of the result of a statement that only reads; absent: `engineResultBytesMax` */
  readonly bytesMax?: number | undefined;
  readonly requestId?: RequestId | undefined;
  /** bits of `write-pragmas.ts` */
  readonly pragmas?: number | undefined;
}

/** How a tenant's database starts: nothing, or a durable checkpoint. */
export interface RecoveryStart {
  /** undefined: no database yet */
  readonly checkpoint: LogPosition | undefined;
  /** the database has a usable checksum file */
  readonly hasChecksums: boolean;
  /** the database is a copy that was installed with its first checkpoint record, and has never had a checksum file */
  readonly isNewCopy: boolean;
  /** another program may have copied any part of the log into the file: `lookAhead` must see all of it */
  readonly mayBeAhead: boolean;
}

export interface StorageState {
  readonly pageBytes: number;
  readonly databasePages: number;
  readonly walBytes: number;
}

export interface AppliedState {
  /** behind the last group applied */
  readonly position: LogPosition;
  /** where reading must start again after a stop: before a body that is not complete */
  readonly resume: LogPosition;
  readonly storage: StorageState;
}

/** Where a leader's log is when nothing is in flight. */
export interface LeaderEnd {
  /** a group boundary to start redo from */
  readonly position: LogPosition;
  /** everything in the database is committed up to here; not before `position` */
  readonly committedLsn: Lsn;
}

export interface CopiedState {
  /** `held-back`: a reader still needs older pages, or another program has just written; nothing is recorded, try again later */
  readonly kind: 'complete' | 'held-back';
  /** what the file has now */
  readonly position: LogPosition;
  readonly storage: StorageState;
}

export interface TransactionStart {
  /** a deferred foreign key may be violated at COMMIT */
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
  /** log must be redone at least up to here */
  readonly minimumLsn: Lsn;
  readonly fileBytes: number;
}

/** Each operation with what it answers. */
export interface WorkerOperations {
  /** Takes the database over: refuses other processes, drops side files. Redo will reach at least `redoTo`. */
  recover: {
    request: { directory: string; tenantName: string; incarnation: string; redoTo: Lsn };
    answer: RecoveryStart;
  };
  /** Drops the checksums that this log may have outdated, from the checkpoint on. Null after the last chunk. */
  lookAhead: { request: { chunk: LogChunk | null }; answer: null };
  /** Redo with nobody reading, from the checkpoint on. */
  redo: { request: { chunk: LogChunk }; answer: null };
  /** Ends recovery; opens connections. */
  start: {
    request: { mode: 'leader' | 'follower'; pageBytes: number };
    answer: AppliedState;
  };
  /**
   * One statement outside transactions that may only read; `needs-writer` if it turns out to write. With `mayLeave` one that may take
   * for ever is not run: `runs-long`.
   */
  read: {
    request: { statement: Statement; mayLeave: boolean };
    answer: StatementResult | { readonly kind: 'needs-writer' } | { readonly kind: 'runs-long' };
  };
  /** One statement outside transactions that may write; shares its commit with its neighbours in the message. */
  write: { request: { statement: Statement; foreignKeys: boolean }; answer: StatementResult };
  describe: { request: { sql: string; internal: boolean }; answer: StatementDescription };
  /** `upgrade` turns an `upgradable` read transaction into a write transaction, or ends it. */
  begin: {
    request: {
      session: SessionHandle;
      access: 'read' | 'upgradable' | 'write' | 'upgrade';
      foreignKeys: boolean;
    };
    answer: TransactionStart;
  };
  /** A statement of the session's transaction. */
  step: {
    request: { session: SessionHandle; statement: Statement };
    answer: StatementResult;
  };
  /** Starts a query that is read in batches. Outside transactions it gets a snapshot of its own. */
  openCursor: {
    request: { session: SessionHandle; statement: Statement; inTransaction: boolean };
    answer: RowBatch & Pick<RowStream, 'samples'> & { readonly columns: readonly Column[] };
  };
  fetch: { request: { session: SessionHandle }; answer: RowBatch };
  closeCursor: { request: { session: SessionHandle }; answer: null };
  /** `isFinal`: the writer has been passed on, so a COMMIT that is refused rolls back. */
  commit: { request: { session: SessionHandle; isFinal: boolean }; answer: null };
  rollback: { request: { session: SessionHandle }; answer: null };
  /** Follower: shows committed groups to readers. */
  apply: { request: { chunk: LogChunk }; answer: AppliedState };
  promote: { request: Record<never, never>; answer: StorageState };
  /**
   * Leader to follower, after `undo`; entries that end at or before `appliedLsn` are in the database already. Null: another
   * program has just written, ask again behind a `catchUp`.
   */
  demote: { request: { position: LogPosition; appliedLsn: Lsn }; answer: AppliedState | null };
  /** Takes back every commit after `sequence`; ends write transactions, and reads that have seen more. */
  undo: { request: { sequence: number }; answer: null };
  /** Before `copy`, with the same `end`: makes the checksums of the WAL durable. Answers with their LSN. */
  prepareCopy: { request: { end: LeaderEnd | null; verifiesWal: boolean }; answer: Lsn };
  /**
   * Copies everything committed into the database file. Leader: with the writer held and nothing in flight, `end`
   * says where the log is. Follower: null, it knows itself. `readersWaitMs` above 0 blocks the thread for readers to end.
   */
  copy: { request: { end: LeaderEnd | null; readersWaitMs: number }; answer: CopiedState };
  /** Makes the last complete copy durable and records it; in the thread pool, other requests go on. */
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
  /** Verifies one slice of the pages from `first` on. */
  verifyPages: { request: { first: number }; answer: VerifiedPages };
  /** Answers when everything sent before has run. */
  barrier: { request: Record<never, never>; answer: null };
  /**
   * The same for a leader whose writer is held: captures what other programs have committed to the file, as the next write
   * would, and answers with the number of these commits.
   */
  catchUp: { request: Record<never, never>; answer: number };
  /** An idle moment: gives memory back. */
  rest: { request: Record<never, never>; answer: null };
  /** Closes an idle database so that `reopen` can continue, in any worker. Nothing may be sent until it has answered. */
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
  /** where a follower's next apply starts, as for `demote`; null for a leader */
  readonly follows: WorkerOperations['demote']['request'] | null;
  readonly lastSequence: number;
  readonly visibleSequence: number;
  /** of the last record in the checksum file */
  readonly checksumsLsn: Lsn;
  readonly fileVersion: string;
  /** false if it is known to have no column families */
  readonly mayHaveFamilies: boolean;
  readonly storage: StorageState;
}

/** `unsaved`: it needs a checkpoint first. */
export type SuspendRefusal = 'in-use' | 'unsaved';

export type OperationName = keyof WorkerOperations;

/** Writes that follow each other and differ in their parameters alone. */
export interface WriteRun {
  readonly kind: 'writes';
  readonly tenant: TenantHandle;
  /** of texts and parameters */
  bytes: number;
  readonly sql: string;
  readonly rowsMax: number;
  readonly internal: boolean;
  readonly foreignKeys: boolean;
  readonly pragmas?: number | undefined;
  /** of the requests, in order */
  readonly ids: number[];
  /** of all of them, one request after the other, the same number for each */
  readonly parameters: Cell[];
  /** one for each request, or none at all */
  readonly requestIds?: RequestId[] | undefined;
}

export type WorkerRequest =
  | WriteRun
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

/** What a worker is started with. */
export interface WorkerStart {
  readonly port: MessagePort;
  /** the memory of its `WorkerSignals` */
  readonly signals: SharedArrayBuffer;
}

/** What a worker reports about itself. */
export type WorkerNotice =
  | { readonly kind: 'started' }
  /** This request has been running for a while, and can be interrupted. */
  | { readonly kind: 'long'; readonly id: number; readonly tenant: TenantHandle }
  /** Requests are left over for the next message, which must come even if it is empty. */
  | { readonly kind: 'backlog' }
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
      /** the statement took its whole transaction with it */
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

/** What a worker sends. */
export interface WorkerMessage {
  /** the last message of requests has been served: the next one may come */
  readonly finished: boolean;
  readonly replies: readonly WorkerReply[];
}

export const errorMessage = (error: ObError): ErrorMessage => ({
  code: error.code,
  message: error.message,
  details: error.details,
});

/** Readable SCN and applied LSN of an applied position. */
export const appliedEnd = (state: AppliedState): { appliedLsn: Lsn; readableScn: Scn } => ({
  appliedLsn: state.position.lsn,
  readableScn: state.position.scn,
});
