/** The scheduler's rows in the sys tenant. Every method resolves when its change is committed. */
import { type JobHistoryFilter, type JobRun, jobKinds } from '../../api/cluster/job-types.ts';
import type { SysSession } from '../../sys/sys-session.ts';
import { historySweepMs, routineRunKeepMs } from './limits.ts';
import type { Changes, JobRow } from './schedule-core.ts';

export class JobStore {
  readonly #session: SysSession;
  /** The number of runs in the history. After a failed write, `load` counts them again. */
  #runs = 0;
  #sweptAt = 0;

  constructor(session: SysSession) {
    this.#session = session;
  }

  /** Leaves out the kinds of job that only a later release knows. */
  async load(): Promise<{ readonly rows: JobRow[]; readonly lastRunId: number }> {
    const rows: JobRow[] = [];
    // The rows of all kinds together may be more than one query returns.
    for (const kind of jobKinds)
      for (const { row } of await this.#session.query('SELECT row FROM __obs_schedule WHERE kind = ?', kind))
        rows.push(JSON.parse(String(row)) as JobRow);
    const [last] = await this.#session.query(
      'SELECT max(id) AS id, count(*) AS runs FROM __obs_schedule_run',
    );
    this.#runs = Number(last?.['runs'] ?? 0);
    return { rows, lastRunId: Number(last?.['id'] ?? 0) };
  }

  /** The history keeps the newest `runsMax` runs. */
  async save(changes: Changes, runsMax: number): Promise<void> {
    const { rows, finished, unscheduled, repeated, droppedTenants } = changes;
    if (rows.length + finished.length + unscheduled.length + droppedTenants.length === 0) return;
    const added = [...finished.filter(({ id }) => !repeated.includes(id)), ...unscheduled];
    const excess = Math.max(0, this.#runs + added.length - runsMax);
    await this.#session.change(({ write }) => {
      for (const row of rows)
        write(
          'INSERT OR REPLACE INTO __obs_schedule VALUES (?, ?, ?)',
          row.tenantId,
          row.kind,
          JSON.stringify(row),
        );
      for (const id of droppedTenants) write('DELETE FROM __obs_schedule WHERE tenant_id = ?', id);
      for (const each of added) {
        const { id, tenant, kind } = each;
        write(
          'INSERT OR REPLACE INTO __obs_schedule_run VALUES (?, ?, ?, ?)',
          id,
          tenant,
          kind,
          JSON.stringify(each),
        );
      }
      if (excess > 0)
        write(
          'DELETE FROM __obs_schedule_run WHERE id IN (SELECT id FROM __obs_schedule_run ORDER BY id LIMIT ?)',
          excess,
        );
    });
    this.#runs += added.length - excess;
    const now = added.at(-1)?.endTime ?? this.#sweptAt;
    if (Math.abs(now - this.#sweptAt) >= historySweepMs * 1_000) await this.#sweep(now);
  }

  /**
   * Deletes the old scheduled runs that did not fail. The limit `runsMax` alone is not enough: a small site
   * would take years to reach it, and its sys tenant would grow all that time.
   */
  async #sweep(now: number): Promise<void> {
    this.#sweptAt = now;
    const old = `FROM __obs_schedule_run
      WHERE run ->> 'endTime' < ? AND run ->> 'trigger' = 'schedule' AND run ->> 'state' <> 'failed'`;
    const before = now - routineRunKeepMs * 1_000;
    const [found] = await this.#session.query(`SELECT count(*) AS runs ${old}`, before);
    const runs = Number(found?.['runs'] ?? 0);
    if (runs > 0) await this.#session.run(`DELETE ${old}`, before);
    this.#runs -= runs;
  }

  /** Finished runs, newest first. */
  async history({ tenant, kind, before, limit }: JobHistoryFilter): Promise<JobRun[]> {
    const rows = await this.#session.query(
      `SELECT run FROM __obs_schedule_run WHERE tenant = coalesce(?, tenant) AND kind = coalesce(?, kind) AND id < ?
       ORDER BY id DESC LIMIT ?`,
      tenant,
      kind,
      before ?? Number.MAX_SAFE_INTEGER,
      limit,
    );
    return rows.map(({ run }) => JSON.parse(String(run)) as JobRun);
  }

  /** The ids of the tenants that have an archive destination. */
  async archivedTenants(): Promise<ReadonlySet<number>> {
    const [row] = await this.#session.query(
      'SELECT json_group_array(tenant_id) AS ids FROM __obs_archive_dest',
    );
    return new Set(JSON.parse(String(row?.['ids'])) as number[]);
  }

  close(): Promise<void> {
    return this.#session.close();
  }
}
