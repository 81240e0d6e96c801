/**
 * Answers the queries that every server repeats at a short interval. While the sys tenant's log has not
 * grown, the last result is still current, so no worker is asked.
 *
 * Must never reuse a result outside the lease, because its callers take a response for proof of that (Z5).
 */
import type { Clock } from '../platform/clock.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import type { SysRow, SysSession } from './sys-session.ts';

/** A query still runs this often, which keeps the database open and shows a worker that has failed. */
export const reuseMsMax = 2_000;
const resultsMax = 64;

export interface PolledQueriesOptions {
  readonly session: Pick<SysSession, 'query'>;
  readonly engine: Pick<TenantEngine, 'state' | 'leads' | 'modeChanges' | 'damage'>;
  readonly clock: Clock;
  /** False once the leadership that the session belongs to has ended. */
  readonly holdsLease: () => boolean;
}

interface Result {
  /** The state of the log before the query began. */
  readonly version: string;
  readonly at: number;
  readonly rows: SysRow[];
}

export class PolledQueries {
  readonly #options: PolledQueriesOptions;
  readonly #results = new Map<string, Result>();

  constructor(options: PolledQueriesOptions) {
    this.#options = options;
  }

  /** As `SysSession.query`. The caller must not change the rows. */
  async query(sql: string, ...parameters: number[]): Promise<SysRow[]> {
    const { session, engine, clock, holdsLease } = this.#options;
    const key = `${parameters.join()} ${sql}`;
    const [version, at] = [`${engine.modeChanges} ${engine.state().appliedLsn}`, clock.now()];
    const known = this.#results.get(key);
    const isCurrent = known?.version === version && at - known.at < reuseMsMax;
    if (isCurrent && engine.leads && engine.damage === null && holdsLease()) return known.rows;
    const rows = await session.query(sql, ...parameters);
    if (this.#results.size >= resultsMax) this.#results.clear();
    this.#results.set(key, { version, at, rows });
    return rows;
  }
}
