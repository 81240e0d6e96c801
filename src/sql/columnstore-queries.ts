/** Runs one session's queries on the columnstore, one at a time. */
import type { Cell } from '../base/cell.ts';
import { ObError } from '../base/errors.ts';
import type { ColumnstorePlan, RowsAnswer } from './plan.ts';
import { mustHold } from './privileges.ts';
import type { SessionHost } from './session-host.ts';
import type { SessionState } from './session-state.ts';

export class ColumnstoreQueries {
  #running: AbortController | undefined;

  /** Notes the result's SCN in a session variable, which moves with the session. */
  async run(
    { sql }: ColumnstorePlan,
    parameters: readonly Cell[],
    { owner, settings, tenant, inTransaction }: SessionState,
    { limits }: SessionHost,
  ): Promise<RowsAnswer> {
    mustHold(owner.privileges, 'SELECT');
    // Each query has its own snapshot, and would not see the transaction's writes.
    if (inTransaction) throw new ObError('OBS_COLUMNSTORE_REFUSED', { what: 'a query in a transaction' });
    if (owner.tenant.queryColumnstore === undefined) throw new ObError('OBS_COLUMNSTORE_NONE', { tenant });
    this.#running = new AbortController();
    try {
      const { columns, rows, scn } = await owner.tenant.queryColumnstore(
        { sql, parameters: [...parameters], rowsMax: limits.resultRowsMax },
        { timeoutMs: settings.queryTimeoutMs, signal: this.#running.signal },
      );
      settings.assign({ scope: 'session', name: 'ob_columnstore_scn', value: scn });
      return { kind: 'rows', columns, rows };
    } finally {
      this.#running = undefined;
    }
  }

  /** False if no query is running. */
  interrupt(): boolean {
    this.#running?.abort(new ObError('OBS_SQL_INTERRUPTED'));
    return this.#running !== undefined;
  }
}
