/**
 * Runs client statements on a tenant's connections in its worker: reads, write batches and explicit
 * transactions. One explicit write transaction runs at a time, on the writer. Each read transaction has its
 * own reader, and an upgradable one also a read set (`read-set.ts`). An optimistic transaction
 * (`short-transaction.ts`) may have such a snapshot too.
 *
 * It does not know about the log: `tenant-core.ts` captures redo after each call that may have committed.
 */
import { assert } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { attemptRead } from './attempts.ts';
import { bindable } from './cells.ts';
import {
  type CommitOutcome,
  isProvisional,
  type RowBatch,
  type StatementDescription,
  type StatementResult,
} from '../engine.ts';
import { beginStatement } from '../isolation/interrupt-check.ts';
import {
  optimisticBytesMax,
  optimisticStatementsMax,
  optimisticWritesMax,
  readTransactionsMax,
  streamBatchBytes,
  streamFromBytes,
  upgradableTransactionsMax,
} from '../limits.ts';
import { resultRoom } from './held-results.ts';
import { keepingIds, RolledBackIds } from './id-counters.ts';
import { ReadSet } from './read-set.ts';
import { type FirstRows, type RowCursor, sampleValues } from './row-cursor.ts';
import { translated, undoneTransaction, unknownStatement } from './runner-errors.ts';
import { SchemaTraits } from './schema-traits.ts';
import { conflict, runWhole, ShortTransaction } from './short-transaction.ts';
import type { SqlConnection } from './sql-connection.ts';
import { isSqliteError } from '../sqlite-errors.ts';
import { storeOutcome } from '../stored-outcomes.ts';
import { cachingGuard } from './statement-cache.ts';
import { firstWord, mayNameTable, type StatementKind } from '../statement-guard.ts';
import type { ReadAccess, SessionHandle, Statement, WorkerOperations } from '../worker-messages.ts';
import {
  type BatchMember,
  type BatchOutcome,
  explainedError,
  runBatch,
  runOneByOne,
  runUndoable,
} from './write-batch.ts';

interface ReadTransaction {
  readonly reader: SqlConnection;
  /** The newest commit in the transaction's snapshot. */
  sequence: number;
  /** The value of `#generation` when the snapshot was taken. */
  generation: number;
  /** Only an upgradable transaction has a read set. */
  readonly readSet: ReadSet | undefined;
  readonly access: ReadAccess;
}

interface Optimistic {
  readonly steps: ShortTransaction;
  readonly foreignKeys: boolean;
  /** It has read on a snapshot before its first write. */
  readonly hasSnapshot: boolean;
}

interface OpenCursor {
  readonly connection: SqlConnection;
  readonly cursor: RowCursor;
  /** The read transaction was begun for this cursor, and ends with it. */
  readonly ownsTransaction: boolean;
}

export class StatementRunner {
  readonly #tenant: string;
  readonly #writer: SqlConnection;
  readonly #traits: SchemaTraits;
  readonly #openReader: () => SqlConnection;
  readonly #kindOf = cachingGuard();
  readonly #reads = new Map<SessionHandle, ReadTransaction>();
  readonly #optimistic = new Map<SessionHandle, Optimistic>();
  readonly #cursors = new Map<SessionHandle, OpenCursor>();
  readonly #freeReaders: SqlConnection[] = [];
  readonly #rolledBackIds = new RolledBackIds();
  #writing: SessionHandle | undefined;
  #foreignKeys: boolean | undefined;
  /** False on a follower, where the writer belongs to the injector. */
  #writerServes: boolean;
  /** The open write transaction has changed the schema. */
  #schemaTouched = false;
  /** The open write transaction has run a statement that may write. */
  #hasWritten = false;
  /** Counts the changes that have no sequence: replay, undo and role changes. */
  #generation = 0;

  constructor(options: {
    readonly tenant: string;
    readonly writer: SqlConnection;
    readonly openReader: () => SqlConnection;
    readonly writerServes: boolean;
  }) {
    this.#tenant = options.tenant;
    this.#writer = options.writer;
    this.#traits = new SchemaTraits(options.writer.connection);
    this.#openReader = options.openReader;
    this.#writerServes = options.writerServes;
  }

  get inWriteTransaction(): boolean {
    return this.#writing !== undefined;
  }

  get idle(): boolean {
    return this.#writing === undefined && this.#reads.size === 0 && this.#optimistic.size === 0;
  }

  /** A statement outside transactions. `isNested`: another statement is running, possibly on the writer. */
  read(statement: Statement, mayLeave: boolean, isNested = false): WorkerOperations['read']['answer'] {
    const kind = this.#kindOf(statement.sql, statement.internal);
    if (kind === 'savepoint') throw this.#noTransaction();
    if (kind !== 'read' && kind !== 'with' && kind !== 'unknown') return { kind: 'needs-writer' };
    return this.#outside(
      connection =>
        translated(statement.sql, () => {
          const prepared = connection.statement(statement.sql, kind, statement.plannedFor);
          if (kind === 'unknown') throw unknownStatement();
          if (!prepared.readOnly) return { kind: 'needs-writer' };
          const bound = bindable(statement.parameters);
          if (mayLeave && prepared.mayRunLong(bound))
            return (isNested ? undefined : attemptRead(prepared, bound, statement)) ?? { kind: 'runs-long' };
          return prepared.run(bound, statement.rowsMax, resultRoom(statement));
        }),
      isNested,
    );
  }

  /** Classifies a statement for `write`. Throws the guard's errors. */
  guard(sql: string, internal: boolean): StatementKind {
    const kind = this.#kindOf(sql, internal);
    if (kind === 'savepoint') throw this.#noTransaction();
    if (kind === 'unknown') {
      translated(sql, () => this.#writer.statement(sql, kind));
      throw unknownStatement();
    }
    return kind;
  }

  /** Writes that are ready together, of sessions with the same foreign key setting. */
  write(batch: readonly BatchMember[], foreignKeys: boolean): BatchOutcome {
    assert(this.#writerServes && this.#writing === undefined, 'the writer is free');
    this.#setForeignKeys(foreignKeys);
    if (!batch.every(({ kind }) => changesSchema(kind))) this.#writer.checkTriggers();
    this.#rolledBackIds.restore(this.#writer);
    const together = batch.length > 1 && !(foreignKeys && this.#traits.defersForeignKeys);
    const outcome = together ? runBatch(this.#writer, batch) : runOneByOne(this.#writer, batch);
    this.#writer.usePragmas(0);
    for (const { kind } of batch) {
      if (!changesSchema(kind)) continue;
      this.#schemaChanged();
      break;
    }
    return outcome;
  }

  /** Uses the schema that the session's transaction sees. */
  describe({ session, sql, internal }: WorkerOperations['describe']['request']): StatementDescription {
    const kind = this.#kindOf(sql, internal);
    const describeOn = (connection: SqlConnection): StatementDescription =>
      translated(sql, () => {
        const prepared = connection.statement(sql, kind);
        if (kind === 'unknown') throw unknownStatement();
        return {
          parameterCount: prepared.parameterCount(),
          columns: prepared.columns(),
          readOnly: prepared.readOnly,
        };
      });
    const own = this.#writing === session ? this.#writer : this.#reads.get(session)?.reader;
    return own === undefined ? this.#outside(describeOn) : describeOn(own);
  }

  beginWrite(session: SessionHandle, foreignKeys: boolean): void {
    assert(this.#writerServes && this.#writing === undefined, 'the writer is free');
    this.#setForeignKeys(foreignKeys);
    this.#writer.checkTriggers();
    translated('BEGIN', () => this.#writer.beginWrite());
    this.#writing = session;
    this.#rolledBackIds.restore(this.#writer);
  }

  /**
   * Continues an upgradable or optimistic transaction on the writer. Ends it with OBS_TENANT_SERIALIZATION
   * unless its results hold at `sequence`, the newest commit.
   */
  upgrade(session: SessionHandle, foreignKeys: boolean, sequence: number): void {
    const optimistic = this.#optimistic.get(session);
    try {
      if (optimistic?.hasSnapshot !== false) this.#mustHoldReads(session, sequence);
    } finally {
      this.#endRead(session);
      this.#optimistic.delete(session);
    }
    this.beginWrite(session, foreignKeys);
    try {
      optimistic?.steps.repeat();
      this.#hasWritten = (optimistic?.steps.writes ?? 0) > 0;
    } catch (error) {
      this.rollback(session);
      throw error;
    }
  }

  /** `sequence`: undefined inside a batch, whose earlier members may have written. */
  #mustHoldReads(session: SessionHandle, sequence: number | undefined): void {
    const reading = this.#reads.get(session);
    if (reading === undefined) throw conflict('its snapshot was too old to keep');
    if (!this.#holdsNow(reading, sequence)) throw conflict('data that it read may have changed');
  }

  beginOptimistic({
    session,
    foreignKeys,
    hasSnapshot,
  }: WorkerOperations['beginOptimistic']['request']): void {
    const steps = new ShortTransaction(this.#writer, optimisticBytesMax);
    this.#optimistic.set(session, { steps, foreignKeys, hasSnapshot });
  }

  /** Replays the transaction, runs the statement and rolls all back. Null if it needs to keep the writer. */
  #stepOptimistic(
    { session, statement, hidesRowid }: WorkerOperations['step']['request'],
    { steps, foreignKeys, hasSnapshot }: Optimistic,
    kind: StatementKind,
    sequence: number | undefined,
  ): StatementResult | null {
    const isFull = kind !== 'read' && kind !== 'savepoint' && steps.writes >= optimisticWritesMax;
    if (isFull || steps.length >= optimisticStatementsMax) return null;
    // A value that the schema computes again in each repetition would always be a conflict.
    const mayShowRows = kind === 'write' ? /\breturning\b/i.test(statement.sql) : mayNameTable(statement.sql);
    if (mayShowRows && this.#traits.mayVary) return null;
    beginStatement(undefined, true);
    let result: StatementResult | null;
    try {
      this.beginWrite(session, foreignKeys);
      try {
        steps.repeat();
        result = this.mayRefuseCommit ? null : steps.add(statement, kind, hidesRowid);
      } finally {
        this.#rollbackWriter();
      }
      // A row count is checked at the commit, but rows must agree with all that the client has read.
      if (hasSnapshot && result !== null && !isProvisional(result)) this.#mustHoldReads(session, sequence);
      return result;
    } catch (error) {
      this.rollback(session);
      throw error;
    }
  }

  /** `sequence`: the newest commit, if the transaction is the first member of its batch. */
  runInBatch(
    { session, whole, outcome }: WorkerOperations['transaction']['request'],
    sequence: number | undefined,
  ): readonly StatementResult[] {
    if (whole === undefined) {
      const optimistic = this.#optimistic.get(session);
      if (optimistic === undefined) throw undoneTransaction();
      if (optimistic.hasSnapshot) this.#mustHoldReads(session, sequence);
      const results = optimistic.steps.repeat();
      if (outcome !== undefined && optimistic.steps.writes > 0)
        storeOutcome(this.#writer, outcome.id, outcome.results);
      return results;
    }
    const results = runWhole(this.#writer, whole, ({ sql, internal }) => this.guard(sql, internal));
    if (outcome !== undefined) storeOutcome(this.#writer, outcome.id, results);
    return results;
  }

  /**
   * Runs `work` while no snapshot is open, if all of them are upgradable. Those whose reads still hold
   * continue at `sequence`, the newest commit, and the others end. Overlapping snapshots would otherwise keep
   * the WAL from ever restarting.
   */
  withoutSnapshots<Result>(sequence: number, work: () => Result): Result {
    const isPinned = [...this.#reads.values()].some(({ readSet }) => readSet === undefined);
    if (isPinned || this.#cursors.size > 0) return work();
    for (const [session, reading] of this.#reads) {
      if (this.#holdsNow(reading, sequence)) reading.reader.commit();
      else this.#endRead(session);
    }
    try {
      return work();
    } finally {
      for (const [session, reading] of this.#reads) this.#resume(session, reading, sequence);
    }
  }

  #resume(session: SessionHandle, reading: ReadTransaction, sequence: number): void {
    try {
      reading.reader.beginRead();
      reading.sequence = sequence;
      reading.generation = this.#generation;
    } catch (error) {
      if (!isSqliteError(error)) throw error;
      this.#endRead(session);
    }
  }

  #holdsNow(reading: ReadTransaction, sequence: number | undefined): boolean {
    if (reading.sequence === sequence && reading.generation === this.#generation) return true;
    return this.#outside(current => reading.readSet?.isSameOn(reading.reader, current) ?? false);
  }

  /** The newest commit that the session's snapshot has; undefined if its statements run on no snapshot. */
  snapshotSequence(session: SessionHandle): number | undefined {
    return this.#optimistic.has(session) ? undefined : this.#reads.get(session)?.sequence;
  }

  /** The open write transaction checks deferred foreign keys at its COMMIT. */
  get mayRefuseCommit(): boolean {
    return this.#foreignKeys === true && this.#traits.defersForeignKeys;
  }

  beginRead(session: SessionHandle, sequence: number, access: ReadAccess = 'read'): void {
    const upgradable = access !== 'read';
    assert(!this.#reads.has(session), 'a session has one transaction');
    const count = upgradable ? upgradableTransactionsMax : readTransactionsMax;
    for (const [other, reading] of this.#reads) {
      if (this.#reads.size < count) break;
      if (reading.access === 'yielding' && !this.#cursors.has(other)) this.#endRead(other);
    }
    if (this.#reads.size >= count)
      throw new ObError('OBS_TENANT_OVERLOADED', { tenant: this.#tenant, count, what: 'read transactions' });
    const reader = this.#freeReaders.pop() ?? this.#openReader();
    reader.beginRead();
    const readSet = upgradable ? new ReadSet(access === 'recorded') : undefined;
    this.#reads.set(session, { reader, sequence, generation: this.#generation, readSet, access });
  }

  /** A statement of a session's transaction. `sequence`: the newest commit. */
  step(
    session: SessionHandle,
    statement: Statement,
    sequence?: number,
    hidesRowid?: boolean,
  ): StatementResult | null {
    const kind = this.#kindOf(statement.sql, statement.internal);
    return translated(statement.sql, () => {
      const optimistic = this.#optimistic.get(session);
      if (optimistic !== undefined)
        return this.#stepOptimistic({ session, statement, hidesRowid }, optimistic, kind, sequence);
      const reading = this.#reads.get(session);
      if (reading !== undefined) return this.#stepReading(session, reading, kind, statement);
      const writer = this.#writerOf(session);
      try {
        writer.sizeLimit.enforce(statement);
        writer.usePragmas(statement.pragmas);
        const prepared = writer.statement(statement.sql, kind, statement.plannedFor);
        if (kind === 'unknown') throw unknownStatement();
        this.#hasWritten ||= !prepared.readOnly && kind !== 'savepoint';
        const run = (): ReturnType<typeof runUndoable> => runUndoable(writer, prepared, statement);
        return kind === 'savepoint' && firstWord(statement.sql) === 'ROLLBACK'
          ? keepingIds(writer, run)
          : run();
      } catch (error) {
        const explained = explainedError(error, writer, { statement, kind });
        writer.rolledBack();
        throw explained;
      } finally {
        if (kind === 'savepoint') writer.rolledBack();
        if (changesSchema(kind)) this.#schemaTouched = true;
        // ROLLBACK TO may have undone a schema change.
        if (this.#schemaTouched && (kind === 'savepoint' || changesSchema(kind))) writer.forget();
        if (!writer.inTransaction) this.#ended();
      }
    });
  }

  /** Starts a query in the session's transaction, and returns its first batch. */
  openCursor(
    session: SessionHandle,
    { sql, parameters, rowsMax, internal, plannedFor }: Statement,
    ownsTransaction: boolean,
  ): FirstRows {
    const connection = this.#reads.get(session)?.reader ?? this.#writerOf(session);
    this.#reads.get(session)?.readSet?.giveUp();
    try {
      return translated(sql, () => {
        const columns = connection.statement(sql, this.#kindOf(sql, internal), plannedFor).columns();
        const bound = bindable(parameters);
        const cursor = connection.openCursor(sql, bound, rowsMax);
        this.#cursors.set(session, { connection, cursor, ownsTransaction });
        const first = cursor.next(streamFromBytes);
        const samples = first.isLast
          ? []
          : sampleValues(connection.connection, cursor.sql, bound, first.rows);
        return { columns, samples, ...first };
      });
    } catch (error) {
      this.closeCursor(session);
      if (ownsTransaction) this.#endRead(session);
      throw error;
    }
  }

  fetch(session: SessionHandle): RowBatch {
    const open = this.#cursors.get(session);
    if (open === undefined) throw undoneTransaction();
    return translated('', () => open.cursor.next(streamBatchBytes));
  }

  closeCursor(session: SessionHandle): void {
    const open = this.#cursors.get(session);
    if (open === undefined) return;
    this.#cursors.delete(session);
    open.connection.closeCursor();
    // An I/O error rolls back the transaction.
    if (open.ownsTransaction || !open.connection.inTransaction) this.#endRead(session);
    if (this.#writing === session && !open.connection.inTransaction) this.#ended();
  }

  isOptimistic(session: SessionHandle): boolean {
    return this.#optimistic.has(session);
  }

  /** True while the session has a transaction open: a statement may have ended it. */
  has(session: SessionHandle): boolean {
    return this.#writing === session || this.#reads.has(session) || this.#optimistic.has(session);
  }

  /**
   * Returns true for a write transaction, which may have committed changes. A refused COMMIT leaves it open,
   * unless `isFinal`. SQLite rolls it back after a full disk or an I/O error.
   */
  commit(session: SessionHandle, isFinal = false, outcome?: CommitOutcome): boolean {
    if (this.#endRead(session)) return false;
    const writer = this.#writerOf(session);
    try {
      translated('COMMIT', () => {
        if (outcome !== undefined && this.#hasWritten && storeOutcome(writer, outcome.id, outcome.results))
          this.#schemaTouched = true;
        writer.commit();
      });
    } finally {
      if (!writer.inTransaction) this.#ended();
      else if (isFinal) this.rollback(session);
    }
    return true;
  }

  rollback(session: SessionHandle, usesUpIds: boolean = false): boolean {
    this.#optimistic.delete(session);
    this.#endRead(session);
    if (this.#writing !== session) return false;
    if (usesUpIds && this.#hasWritten) this.#rolledBackIds.note(this.#writer);
    this.#rollbackWriter();
    return usesUpIds && this.#rolledBackIds.areUnstored(this.#writer);
  }

  #rollbackWriter(): void {
    if (this.#writer.inTransaction) this.#writer.exec('ROLLBACK');
    this.#writer.rolledBack();
    this.#ended();
  }

  /** Before an undo: ends the write transactions, and reads that have seen more than `sequence`. */
  dropAfter(sequence: number): void {
    for (const session of this.#optimistic.keys()) this.rollback(session);
    if (this.#writing !== undefined) this.rollback(this.#writing);
    for (const [session, { sequence: seen }] of this.#reads) {
      if (seen > sequence) this.#endRead(session);
    }
  }

  /** After an undo, or when the database was changed below the connections. */
  forget(): void {
    for (const session of this.#optimistic.keys()) this.rollback(session);
    this.forgetUnseen();
  }

  /** Like `forget`, if only a commit that no session has seen was changed. Their transactions continue. */
  forgetUnseen(): void {
    this.#generation += 1;
    this.#writer.forgetCommitted();
    this.#traits.forget();
    for (const reader of this.#freeReaders) reader.forgetCommitted();
  }

  /** Call after the injector has changed the database, so that readers check the schema again. */
  applied(): void {
    this.#generation += 1;
    for (const reader of this.#freeReaders) reader.schemaMayHaveChanged();
  }

  /** Leader: the writer serves reads too (its page cache stays warm). Follower: it is the injector's. */
  serveFromWriter(serves: boolean): void {
    this.#writerServes = serves;
    this.#rolledBackIds.forget();
    this.forget();
  }

  /** Releases memory. The next statement opens and prepares what it needs. */
  rest(): void {
    for (const reader of this.#freeReaders.splice(0)) reader.close();
    if (this.#writing === undefined) this.#writer.shrink();
  }

  close(): void {
    for (const { reader } of this.#reads.values()) reader.close();
    this.#reads.clear();
    for (const reader of this.#freeReaders.splice(0)) reader.close();
    if (this.#writing !== undefined) this.rollback(this.#writing);
  }

  /** Runs `work` on a connection that is in no transaction. */
  #outside<Result>(work: (connection: SqlConnection) => Result, onReader = false): Result {
    if (!onReader && this.#writerServes && this.#writing === undefined) return work(this.#writer);
    const reader = this.#freeReaders.pop() ?? this.#openReader();
    try {
      return work(reader);
    } finally {
      this.#freeReaders.push(reader);
    }
  }

  #stepReading(
    session: SessionHandle,
    { reader, readSet }: ReadTransaction,
    kind: StatementKind,
    statement: Statement,
  ): StatementResult {
    try {
      const prepared = reader.statement(statement.sql, kind, statement.plannedFor);
      if (kind === 'unknown') throw unknownStatement();
      // A savepoint changes nothing. Dumps set one for each table, and frameworks for a nested transaction.
      if (!prepared.readOnly && kind !== 'savepoint') throw new ObError('OBS_TENANT_READ_TRANSACTION');
      const run = () =>
        prepared.run(bindable(statement.parameters), statement.rowsMax, resultRoom(statement));
      return readSet === undefined ? run() : readSet.record(statement, kind, run);
    } finally {
      // An I/O error has ended the snapshot.
      if (!reader.inTransaction) this.#endRead(session);
    }
  }

  /** Closes the session's cursor and read transaction at every transaction end. Returns false for a write. */
  #endRead(session: SessionHandle): boolean {
    this.#cursors.get(session)?.connection.closeCursor();
    this.#cursors.delete(session);
    const reading = this.#reads.get(session);
    if (reading === undefined) return false;
    if (reading.reader.inTransaction) reading.reader.commit();
    reading.reader.schemaMayHaveChanged();
    this.#reads.delete(session);
    this.#freeReaders.push(reading.reader);
    return true;
  }

  #writerOf(session: SessionHandle): SqlConnection {
    if (this.#writing !== session) throw undoneTransaction();
    return this.#writer;
  }

  #noTransaction(): ObError {
    return new ObError('OBS_TENANT_TRANSACTION_STATE', { wanted: 'an open transaction' });
  }

  #setForeignKeys(on: boolean): void {
    if (this.#foreignKeys === on) return;
    assert(!this.#writer.inTransaction, 'foreign keys are switched outside transactions');
    this.#writer.useForeignKeys(on);
    this.#foreignKeys = on;
  }

  /** Cleans up after a write transaction has committed or rolled back. */
  #ended(): void {
    this.#writing = undefined;
    this.#hasWritten = false;
    this.#writer.usePragmas(0);
    if (!this.#schemaTouched) return;
    this.#schemaTouched = false;
    this.#writer.forget();
    this.#schemaChanged();
  }

  #schemaChanged(): void {
    this.#rolledBackIds.forget();
    this.#writer.schemaMayHaveChanged();
    this.#traits.forget();
    for (const reader of this.#freeReaders) reader.schemaMayHaveChanged();
  }
}

const changesSchema = (kind: BatchMember['kind']): boolean => kind === 'schema' || kind === 'alone';
