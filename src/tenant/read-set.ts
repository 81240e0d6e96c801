/**
 * The reads of a REPEATABLE READ transaction, in the worker. SQLite cannot write on an old snapshot, and knows only that
 * something has changed since. If every read gives the same rows now, the transaction could as well have begun now, so it may
 * move to the current state. CockroachDB calls this a read refresh.
 *
 * Must never report a match that it has not seen: any doubt or limit counts as a change.
 */
import { isDeepStrictEqual } from 'node:util';
import { isObError } from '../base/errors.ts';
import { bindable, rowBytes } from './cells.ts';
import { readSetBytesMax, readSetMsMax, readSetStatementsMax, streamFromBytes } from './limits.ts';
import type { SqlConnection } from './sql-connection.ts';
import { isSqliteError } from './sqlite-errors.ts';
import { mayNameTable, type StatementKind } from './statement-guard.ts';
import type { GuardedStatement } from './write-batch.ts';
import type { Statement } from './worker-messages.ts';

export class ReadSet {
  /** undefined: there was too much to read again */
  #reads: GuardedStatement[] | undefined = [];
  #bytes = 0;
  #ms = 0;

  /** `ms`: how long the statement ran. */
  add(statement: Statement, kind: StatementKind, ms: number): void {
    if (this.#reads === undefined || !mayNameTable(statement.sql)) return;
    this.#reads.push({ statement, kind });
    this.#bytes += statement.sql.length + rowBytes(statement.parameters);
    this.#ms += ms;
    if (this.#reads.length > readSetStatementsMax || this.#bytes > readSetBytesMax || this.#ms > readSetMsMax)
      this.giveUp();
  }

  giveUp(): void {
    this.#reads = undefined;
  }

  /** Both sides run now, so that a condition on the current time does not count as a change. */
  isSameOn(snapshot: SqlConnection, current: SqlConnection): boolean {
    try {
      return (
        this.#reads?.every(read => isDeepStrictEqual(rowsOf(snapshot, read), rowsOf(current, read))) ?? false
      );
    } catch (error) {
      if (isSqliteError(error) || isObError(error)) return false;
      throw error;
    }
  }
}

function rowsOf(connection: SqlConnection, { statement, kind }: GuardedStatement): unknown {
  const { sql, parameters, rowsMax } = statement;
  const result = connection.statement(sql, kind).run(bindable(parameters), rowsMax, streamFromBytes);
  return result.kind === 'rows' ? result.rows : undefined;
}
