/**
 * Runs writes that are ready at the same time in one SQLite transaction. Each write is atomic, and a failed
 * one does not affect the others. A member may also be a short transaction, which runs under a savepoint.
 *
 * SQLite's statement journal undoes a failed statement. If the failure has a wider effect (the statement
 * rolls back the whole transaction, or COMMIT fails), the batch is undone and its statements are rerun one by
 * one, so that each gets its own outcome. Deferred foreign keys are checked at COMMIT, where another write of
 * the batch could satisfy or violate them, so writes to a schema that has any are never batched.
 */
import { assert, must } from '../../base/assert.ts';
import { autoVacuumSql } from '../auto-vacuum.ts';
import { bindable } from './cells.ts';
import { exactMark, type OutcomeId, type RequestId, type StatementResult } from '../engine.ts';
import { beginStatement, showRequest } from '../isolation/interrupt-check.ts';
import { runOnce } from '../request-slots.ts';
import { runAndStore } from '../stored-outcomes.ts';
import { noteLostCounters, readCounters } from './id-counters.ts';
import { withViolatedKey } from './key-violations.ts';
import type { SqlConnection } from './sql-connection.ts';
import { isSqliteError, statementError } from '../sqlite-errors.ts';
import type { PreparedStatement } from './statement-cache.ts';
import type { StatementKind } from '../statement-guard.ts';
import type { Statement } from '../worker-messages.ts';
import { deferForeignKeysBit } from '../write-pragmas.ts';

type Outcome =
  | { readonly kind: 'done'; readonly result: StatementResult }
  | { readonly kind: 'committed'; readonly results: readonly StatementResult[] }
  | { readonly kind: 'failed'; readonly error: unknown };

export interface BatchOutcome {
  readonly outcomes: readonly Outcome[];
  /** The number of statements that changed something, which the redo record counts as transactions. */
  readonly transactions: number;
}

export interface GuardedStatement {
  readonly statement: Statement;
  readonly kind: StatementKind;
  /** The request's id, if the statement may be interrupted. */
  readonly id?: number | undefined;
}

interface BatchedTransaction {
  readonly kind: 'transaction';
  /** Runs the statements in the writer's transaction, or throws. It may be called again after a rollback. */
  readonly run: () => readonly StatementResult[];
}

export type BatchMember = GuardedStatement | BatchedTransaction;

/** Runs a batch on the writer, which must be outside a transaction. Never throws for a failed statement. */
export function runBatch(writer: SqlConnection, batch: readonly BatchMember[]): BatchOutcome {
  assert(!writer.inTransaction, 'a batch starts outside transactions');
  const shared = batch.length > 1 && batch.every(({ kind }) => kind !== 'alone');
  const outcomes = (shared ? runShared(writer, batch) : undefined) ?? batch.map(one => runAlone(writer, one));
  assert(!writer.inTransaction, 'a batch ends outside transactions');
  return { outcomes, transactions: countTransactions(batch, outcomes) };
}

/** Runs the statements one by one, each in a transaction of its own. */
export function runOneByOne(writer: SqlConnection, batch: readonly BatchMember[]): BatchOutcome {
  const outcomes = batch.map(one => runAlone(writer, one));
  return { outcomes, transactions: countTransactions(batch, outcomes) };
}

/** Returns undefined, with everything rolled back, if the statements cannot share a transaction. */
function runShared(writer: SqlConnection, batch: readonly BatchMember[]): Outcome[] | undefined {
  const outcomes: Outcome[] = [];
  try {
    writer.beginWrite();
    for (const one of batch) {
      const outcome = runStatement(writer, one, 'shared');
      outcomes.push(outcome);
      // A failed statement may roll back the whole transaction.
      if (outcome.kind === 'failed' && !writer.inTransaction) break;
    }
    if (writer.inTransaction) {
      writer.commit();
      return outcomes;
    }
  } catch (error) {
    if (!isSqliteError(error)) throw error;
    // The statement that caused the error gets it again when it runs alone.
    if (writer.inTransaction) writer.exec('ROLLBACK');
  }
  writer.forget();
  return undefined;
}

function runAlone(writer: SqlConnection, one: BatchMember): Outcome {
  const outcome = runStatement(writer, one, 'alone');
  // A row write cannot begin a transaction, and the check would add up to 5% to its cost.
  if (one.kind !== 'write') assert(!writer.inTransaction, 'a statement by itself leaves no transaction');
  return outcome;
}

function runTransaction(writer: SqlConnection, one: BatchedTransaction, place: 'shared' | 'alone'): Outcome {
  beginStatement(undefined, false);
  try {
    if (place === 'alone') writer.beginWrite();
    else writer.exec('SAVEPOINT __obs_transaction');
    const results = one.run();
    if (place === 'alone') writer.commit();
    else writer.exec('RELEASE __obs_transaction');
    return { kind: 'committed', results };
  } catch (error) {
    if (writer.inTransaction)
      writer.exec(
        place === 'alone' ? 'ROLLBACK' : 'ROLLBACK TO __obs_transaction; RELEASE __obs_transaction',
      );
    writer.commitFailed();
    return { kind: 'failed', error: statementError(error, 'COMMIT') };
  }
}

function runStatement(writer: SqlConnection, one: BatchMember, place: 'shared' | 'alone'): Outcome {
  if (one.kind === 'transaction') return runTransaction(writer, one, place);
  const { statement, kind } = one;
  showRequest(one.id ?? 0);
  beginStatement(one.id, false);
  try {
    writer.sizeLimit.enforce(statement);
    // A deferred check would run at the COMMIT that the whole batch shares.
    writer.usePragmas((statement.pragmas ?? 0) & ~deferForeignKeysBit);
    const prepared = writer.statement(statement.sql, kind, statement.plannedFor);
    const result =
      place === 'alone'
        ? runInOwnTransaction(writer, prepared, statement)
        : runUndoable(writer, prepared, statement);
    return { kind: 'done', result };
  } catch (error) {
    const explained = explainedError(error, writer, one);
    writer.commitFailed();
    return { kind: 'failed', error: statementError(explained, statement.sql) };
  } finally {
    if (kind === 'schema' || kind === 'alone') writer.schemaMayHaveChanged();
  }
}

/**
 * The server's own statements are skipped, since their values may be secrets. An exact statement keeps
 * SQLite's error.
 */
export function explainedError(
  error: unknown,
  writer: SqlConnection,
  { statement, kind }: GuardedStatement,
): unknown {
  const isKept = statement.internal || statement.sql.startsWith(exactMark);
  if (isKept || !isSqliteError(error, 'SQLITE_CONSTRAINT')) return error;
  const bound = bindable(statement.parameters);
  const mayRepeat = (): boolean => !writer.statement(statement.sql, kind).mayRunLong(bound);
  return withViolatedKey(error, writer.connection, statement.sql, bound, mayRepeat);
}

/**
 * Runs a statement atomically inside the open transaction. One that returns rows may exceed the result limit
 * after it has written, and one on a virtual table may fail at any point.
 */
export function runUndoable(
  writer: SqlConnection,
  prepared: PreparedStatement,
  statement: Statement,
): StatementResult {
  const { requestId } = statement;
  if (requestId === undefined) return runWhole(writer, prepared, statement);
  return runIdentified(writer, requestId, () => runWhole(writer, prepared, statement));
}

const runIdentified = (
  writer: SqlConnection,
  id: RequestId | OutcomeId,
  write: () => StatementResult,
): StatementResult => ('nonce' in id ? runOnce(writer, id, write) : runAndStore(writer, id, write));

function runWhole(writer: SqlConnection, prepared: PreparedStatement, statement: Statement): StatementResult {
  const bound = bindable(statement.parameters);
  if (!prepared.mayFailHalfDone) {
    return prepared.run(bound, statement.rowsMax, statement.bytesMax);
  }
  writer.exec('SAVEPOINT __obs_statement');
  try {
    const result = runNotingCounters(writer, prepared, statement, bound);
    writer.exec('RELEASE __obs_statement');
    return result;
  } catch (error) {
    if (writer.inTransaction) writer.exec('ROLLBACK TO __obs_statement; RELEASE __obs_statement');
    throw error;
  }
}

/** The caller undoes the statement if this throws. */
function runNotingCounters(
  writer: SqlConnection,
  prepared: PreparedStatement,
  statement: Statement,
  bound: readonly unknown[],
): StatementResult {
  if (!prepared.mayLoseCounters || statement.internal) return prepared.run(bound, statement.rowsMax);
  const before = readCounters(writer.connection);
  const result = prepared.run(bound, statement.rowsMax);
  // A full tenant must be able to drop a table.
  writer.sizeLimit.enforce({ ...statement, internal: true });
  noteLostCounters(writer.connection, before);
  return result;
}

function runInOwnTransaction(
  writer: SqlConnection,
  prepared: PreparedStatement,
  statement: Statement,
): StatementResult {
  const bound = bindable(statement.parameters);
  if (prepared.kind === 'alone') return runVacuum(writer, prepared);
  // SQLite's implicit transaction has the same effect and saves two calls.
  const { requestId } = statement;
  const isPlain = !prepared.returnsRows && !prepared.mayLoseCounters;
  if (isPlain && requestId === undefined) return prepared.run(bound, statement.rowsMax);
  writer.beginWrite();
  try {
    const run = () => runNotingCounters(writer, prepared, statement, bound);
    let result: StatementResult;
    try {
      result = requestId === undefined ? run() : runIdentified(writer, requestId, run);
    } catch (error) {
      // A proxy's id must not change what a statement does, and INSERT OR FAIL keeps its earlier rows.
      const keepsRows = isPlain && requestId !== undefined && !('nonce' in requestId);
      if (keepsRows && writer.inTransaction && isSqliteError(error, 'SQLITE_CONSTRAINT')) writer.commit();
      throw error;
    }
    writer.commit();
    return result;
  } catch (error) {
    if (writer.inTransaction) writer.exec('ROLLBACK');
    throw error;
  }
}

/**
 * VACUUM rewrites the whole database. It therefore runs only if the disk has room for that, and is
 * skipped if nothing was written since the last one: MySQL's tools request it once for each table.
 */
function runVacuum(writer: SqlConnection, prepared: PreparedStatement): StatementResult {
  // The PRAGMA alone only records the setting in this connection.
  if (prepared.sql === autoVacuumSql) {
    writer.exec(`${autoVacuumSql}; VACUUM`);
    return { kind: 'done', changes: 0, lastInsertRowid: 0 };
  }
  if (writer.isVacuumed) return { kind: 'done', changes: 0, lastInsertRowid: 0 };
  const limit = writer.sizeLimit.transactionLimit;
  if (limit !== undefined && writer.usedBytes > limit.growthBytes) throw limit.error();
  const result = prepared.run([], 0);
  writer.vacuumed();
  return result;
}

function countTransactions(batch: readonly BatchMember[], outcomes: readonly Outcome[]): number {
  let count = 0;
  for (let index = 0; index < outcomes.length; index++) {
    const outcome = must(outcomes[index], 'an outcome');
    if (outcome.kind === 'failed') continue;
    const { kind } = must(batch[index], 'the statement of an outcome');
    const isIdle =
      outcome.kind === 'committed'
        ? outcome.results.every(changesNothing)
        : kind === 'write' && changesNothing(outcome.result);
    if (!isIdle) count += 1;
  }
  return count;
}

const changesNothing = (result: StatementResult): boolean => result.kind === 'done' && result.changes === 0;
