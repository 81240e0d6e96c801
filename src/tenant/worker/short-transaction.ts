/**
 * A transaction that holds the writer only inside one request, in the worker: one that arrived whole, or an
 * optimistic one. It takes only quick statements with small results that succeed. Anything else is left to an
 * ordinary write transaction.
 *
 * An optimistic transaction is rolled back after each statement, and repeated before the next. Its last
 * repetition is the one that commits. Must never let a repetition pass whose results differ from those that
 * the client was shown.
 */
import { isDeepStrictEqual } from 'node:util';
import { ObError } from '../../base/errors.ts';
import type { StatementResult } from '../engine.ts';
import { readSetCompareMsMax, shortTransactionMsMax } from '../limits.ts';
import type { StatementKind } from '../statement-guard.ts';
import type { Statement, WorkerOperations } from '../worker-messages.ts';
import { deferForeignKeysBit } from '../write-pragmas.ts';
import { unlessFailing } from './attempts.ts';
import { bindable, resultBytes, rowBytes } from './cells.ts';
import type { SqlConnection } from './sql-connection.ts';
import type { PreparedStatement } from './statement-cache.ts';
import { runUndoable } from './write-batch.ts';

interface Step {
  readonly statement: Statement;
  readonly prepared: PreparedStatement;
  readonly result: StatementResult;
  readonly hidesRowid: boolean;
}

const takenKinds: ReadonlySet<StatementKind> = new Set(['read', 'with', 'write', 'savepoint']);

export const conflict = (why = 'data that it used has changed'): ObError =>
  new ObError('OBS_TENANT_SERIALIZATION', { why });

/** Runs a transaction that arrived whole. Throws if it needs an ordinary one, or finds unexpected rows. */
export function runWhole(
  writer: SqlConnection,
  { statements, expectedRows, bytesMax }: NonNullable<WorkerOperations['transaction']['request']['whole']>,
  kindOf: (statement: Statement) => StatementKind,
): StatementResult[] {
  // The server's own statements would take no less time in an ordinary transaction.
  const isTimed = statements.some(({ internal }) => !internal);
  const steps = new ShortTransaction(writer, bytesMax, isTimed);
  return statements.map((statement, index) => {
    const result = steps.add(statement, kindOf(statement));
    if (result === null) throw new ObError('OBS_TENANT_TRANSACTION_STATE', { wanted: 'the writer' });
    const expected = expectedRows[index];
    if (expected === undefined || (result.kind === 'rows' && isDeepStrictEqual(result.rows, expected)))
      return result;
    throw conflict();
  });
}

/** The writer must be in a transaction during every call, and the caller rolls back after a failure. */
export class ShortTransaction {
  readonly #writer: SqlConnection;
  readonly #steps: Step[] = [];
  /** The room that is left for texts, parameters and results. */
  #bytes: number;
  readonly #isTimed: boolean;
  #ms = 0;
  #schemaVersion: number | undefined;

  /** Unless `isTimed`, it also takes slow statements. */
  constructor(writer: SqlConnection, bytesMax: number, isTimed = true) {
    this.#writer = writer;
    this.#bytes = bytesMax;
    this.#isTimed = isTimed;
  }

  get length(): number {
    return this.#steps.length;
  }

  get writes(): number {
    return this.#steps.filter(({ prepared }) => !prepared.readOnly && prepared.kind !== 'savepoint').length;
  }

  /** Runs a further statement. Null, with nothing recorded, if it fails or needs an ordinary transaction. */
  add(given: Statement, kind: StatementKind, hidesRowid = false): StatementResult | null {
    const room = this.#bytes - given.sql.length - rowBytes(given.parameters);
    if (room < 0 || !takenKinds.has(kind) || ((given.pragmas ?? 0) & deferForeignKeysBit) !== 0) return null;
    const statement = { ...given, bytesMax: room };
    const before = process.threadCpuUsage();
    const msMax = this.#isTimed ? shortTransactionMsMax : Number.POSITIVE_INFINITY;
    const step = unlessFailing(msMax, () => {
      const prepared = this.#writer.statement(statement.sql, kind, statement.plannedFor);
      if (this.#isTimed && prepared.mayRunLong(bindable(statement.parameters))) return undefined;
      return { statement, prepared, result: this.#run(prepared, statement), hidesRowid };
    });
    if (step === undefined) return null;
    const { user, system } = process.threadCpuUsage(before);
    const [ms, bytes] = [this.#ms + (user + system) / 1_000, room - resultBytes(step.result)];
    if (ms > msMax || bytes < 0) return null;
    [this.#ms, this.#bytes] = [ms, bytes];
    this.#schemaVersion ??= this.#writer.schemaVersion;
    this.#steps.push(step);
    return step.result;
  }

  /** Runs its statements again, and returns their results. Throws OBS_TENANT_SERIALIZATION. */
  repeat(): StatementResult[] {
    // The statements were translated for the old schema.
    if (this.#steps.length > 0 && this.#schemaVersion !== this.#writer.schemaVersion)
      throw conflict('the schema has changed');
    const isSame = ({ statement, prepared, result, hidesRowid }: Step): boolean =>
      isDeepStrictEqual(shown(result, hidesRowid), shown(this.#run(prepared, statement), hidesRowid));
    if (unlessFailing(readSetCompareMsMax, () => this.#steps.every(isSame)) !== true) throw conflict();
    return this.#steps.map(({ result }) => result);
  }

  #run(prepared: PreparedStatement, statement: Statement): StatementResult {
    this.#writer.sizeLimit.enforce(statement);
    this.#writer.usePragmas(statement.pragmas);
    try {
      return runUndoable(this.#writer, prepared, statement);
    } finally {
      if (prepared.kind === 'savepoint') this.#writer.rolledBack();
    }
  }
}

const shown = (result: StatementResult, hidesRowid: boolean): StatementResult =>
  hidesRowid && result.kind === 'done' && !result.remembered ? { ...result, lastInsertRowid: 0 } : result;
