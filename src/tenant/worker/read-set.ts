/**
 * The reads of a REPEATABLE READ transaction, in the worker. SQLite cannot write on an old snapshot, and
 * knows only that something has changed since. If every read gives the same rows now, the transaction could
 * as well have begun now, so it may move to the current state. CockroachDB calls this a read refresh.
 *
 * Must never report a match that it has not seen: any doubt or limit counts as a change.
 */
import { isDeepStrictEqual } from 'node:util';
import { isObError } from '../../base/errors.ts';
import { bindable, resultBytes, rowBytes } from './cells.ts';
import type { StatementResult } from '../engine.ts';
import { withDeadline } from '../isolation/interrupt-check.ts';
import {
  readSetCompareMsMax,
  readSetBytesMax,
  readSetMsMax,
  readSetStatementsMax,
  streamFromBytes,
} from '../limits.ts';
import type { SqlConnection } from './sql-connection.ts';
import { isSqliteError } from '../sqlite-errors.ts';
import { mayNameTable, type StatementKind } from '../statement-guard.ts';
import type { GuardedStatement } from './write-batch.ts';
import type { Statement } from '../worker-messages.ts';

interface Read extends GuardedStatement {
  readonly shown: StatementResult | undefined;
}

export class ReadSet {
  readonly #keepsResults: boolean;
  /** Undefined once the reads are too many to repeat. */
  #reads: Read[] | undefined = [];
  #bytes = 0;
  #ms = 0;

  /** With `keepsResults`, reads are compared with what the client saw. A failed read cannot be compared. */
  constructor(keepsResults: boolean) {
    this.#keepsResults = keepsResults;
  }

  /** Runs a read of the transaction. */
  record(statement: Statement, kind: StatementKind, run: () => StatementResult): StatementResult {
    const reads = this.#reads;
    if (reads === undefined || !mayNameTable(statement.sql)) return run();
    // Until the read has succeeded.
    if (this.#keepsResults) this.giveUp();
    const before = process.threadCpuUsage();
    const result = run();
    const { user, system } = process.threadCpuUsage(before);
    this.#reads = reads;
    reads.push({ statement, kind, shown: this.#keepsResults ? result : undefined });
    if (this.#keepsResults) this.#bytes += resultBytes(result);
    this.#bytes += statement.sql.length + rowBytes(statement.parameters);
    this.#ms += (user + system) / 1_000;
    if (reads.length > readSetStatementsMax || this.#bytes > readSetBytesMax || this.#ms > readSetMsMax)
      this.giveUp();
    return result;
  }

  giveUp(): void {
    this.#reads = undefined;
  }

  /** Without kept results both sides run now, so a condition on the current time is not seen as a change. */
  isSameOn(snapshot: SqlConnection, current: SqlConnection): boolean {
    try {
      // The tables may have grown since the reads were timed.
      return withDeadline(
        readSetCompareMsMax,
        () => this.#reads?.every(read => isSame(read, snapshot, current)) ?? false,
      );
    } catch (error) {
      if (isSqliteError(error) || isObError(error)) return false;
      throw error;
    }
  }
}

function isSame({ statement, kind, shown }: Read, snapshot: SqlConnection, current: SqlConnection): boolean {
  const bound = bindable(statement.parameters);
  const runOn = (connection: SqlConnection): StatementResult =>
    connection.statement(statement.sql, kind).run(bound, statement.rowsMax, streamFromBytes);
  const [before, now] = [shown ?? runOn(snapshot), runOn(current)];
  return before.kind === 'rows' && now.kind === 'rows' && isDeepStrictEqual(before.rows, now.rows);
}
