/** Tenants on a pool of real worker processes, whose clock a test moves. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { WorkerPool } from '../../src/tenant/main/worker-pool.ts';
import { workerLockPath } from '../../src/tenant/worker-lock.ts';
import { ManualClock } from './manual-clock.ts';
import { outcomeOf, rows, run, runOnce, TenantSite } from './tenant-site.ts';
import { until } from './wait.ts';

export const stuckMs = 60_000;
/** One function call, which takes minutes. */
export const search = "hex(zeroblob(2000000)) LIKE '%' || hex(zeroblob(20000)) || 'secret%'";
export const shown = 'hex(zeroblob(?)) LIKE ? || hex(zeroblob(?)) || ?';

export async function server(...names: string[]) {
  const directory = mkdtempSync(join(tmpdir(), 'obs-workers-'));
  const [clock, losses, fatal] = [new ManualClock(), [], []];
  const pool = new WorkerPool({
    workers: 1,
    stuckMs,
    clock,
    lockPath: workerLockPath(directory),
    onLost: loss => losses.push(loss),
    onFatal: error => fatal.push(error),
  });
  const sites = await Promise.all(names.map(tenant => TenantSite.open({ pool, engine: { tenant } })));
  onTestFinished(async () => {
    for (const site of sites) await site.close();
    await pool.close();
    rmSync(directory, { recursive: true });
    expect([...fatal, ...sites.flatMap(site => site.fatal)]).toEqual([]);
  });
  for (const site of sites) await runOnce(site, 'CREATE TABLE t AS SELECT 1 AS n');
  return { directory, clock, losses, fatal, pool, sites };
}

export async function start(site: TenantSite, sql: string, session = site.engine.openSession()) {
  const outcome = outcomeOf(run(session, sql));
  await until(() => site.engine.running?.sql === sql);
  return { outcome };
}

export const numbers = async (site: TenantSite) =>
  (await rows(site.engine.openSession(), 'SELECT n FROM t')).flat();
