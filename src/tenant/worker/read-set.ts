/**
 * The reads of a REPEATABLE READ transaction, in the worker. SQLite cannot write on an old snapshot, and knows only that
 * something has changed since. If every read gives the same rows now, the transaction could as well have begun now, so it may
 * move to the current state. CockroachDB calls this a read refresh.
 *
 * Must never report a match that it has not seen: any doubt or limit counts as a change.
 */
import { isDeepStrictEqual } from 'node:util';
import { isObError } from '../../base/errors.ts';
import { bindable, rowBytes } from './cells.ts';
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

export class ReadSet {
  /** Undefined once the reads are too many to repeat. */
  #reads: GuardedStatement[] | undefined = [];
  #bytes = 0;
  #ms = 0;

  /** Runs a read of the transaction. */
  record<Result>(statement: Statement, kind: StatementKind, run: () => Result): Result {
    if (this.#reads === undefined || !mayNameTable(statement.sql)) return run();
    const before = process.threadCpuUsage();
    const result = run();
    const { user, system } = process.threadCpuUsage(before);
    this.#reads.push({ statement, kind });
    this.#bytes += statement.sql.length + rowBytes(statement.parameters);
    this.#ms += (user + system) / 1_000;
    if (this.#reads.length > readSetStatementsMax || this.#bytes > readSetBytesMax || this.#ms > readSetMsMax)
      this.giveUp();
    return result;
  }

  giveUp(): void {
    this.#reads = undefined;
  }

  /** Both sides run now, so that a condition on the current time does not count as a change. */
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

function isSame(
  { statement, kind }: GuardedStatement,
  snapshot: SqlConnection,
  current: SqlConnection,
): boolean {
  const bound = bindable(statement.parameters);
  const prepared = [snapshot, current].map(connection => connection.statement(statement.sql, kind));
  const [before, now] = prepared.map(each => each.run(bound, statement.rowsMax, streamFromBytes));
  return before?.kind === 'rows' && now?.kind === 'rows' && isDeepStrictEqual(before.rows, now.rows);
}
