/**
 * The savepoints of a transaction that has not written. There is nothing to roll back yet, so they are only
 * remembered, and set when the transaction takes the writer. Frameworks set one for each nested block, also
 * around reads.
 */
import { ObError } from '../base/errors.ts';
import { ownCopy } from '../base/own-copy.ts';
import { quoteName } from './dialect/print/fragment.ts';
import { pendingSavepointsMax, pendingSavepointTextMax } from './limits.ts';
import type { EnginePlan } from './plan.ts';
import { tableKey } from './table-shapes.ts';

export class PendingSavepoints {
  /** The SAVEPOINT statements, oldest first. */
  #statements: string[] = [];

  get isEmpty(): boolean {
    return this.#statements.length === 0;
  }

  /**
   * Runs a savepoint statement. Returns false if the list is full, so that the engine must run it. Throws
   * OBS_SQL_NO_SUCH_SAVEPOINT.
   */
  run({ sql, savepointWanted: name }: EnginePlan): boolean {
    if (name === undefined) {
      const fits = this.#statements.length < pendingSavepointsMax && sql.length <= pendingSavepointTextMax;
      if (fits) this.#statements.push(ownCopy(sql));
      return fits;
    }
    // SQLite compares the names of savepoints as it does those of tables.
    const wanted = tableKey(`SAVEPOINT ${quoteName(name)}`);
    const index = this.#statements.findLastIndex(statement => tableKey(statement) === wanted);
    if (index < 0) throw new ObError('OBS_SQL_NO_SUCH_SAVEPOINT', { name });
    this.#statements.length = sql.startsWith('RELEASE') ? index : index + 1;
    return true;
  }

  take(): readonly string[] {
    const statements = this.#statements;
    this.#statements = [];
    return statements;
  }
}
