/** A statement ends only its worker process. It alone fails, and its tenant then runs apart. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { WorkerPool } from '../../../../src/tenant/main/worker-pool.ts';
import { awaitOldWorkers, workerLockPath } from '../../../../src/tenant/worker-lock.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { outcomeOf, rows, run, runOnce, TenantSite } from '../../../support/tenant-site.ts';
import { until } from '../../../support/wait.ts';

const stuckMs = 60_000;
/** One function call, which takes minutes. */
const search = "hex(zeroblob(2000000)) LIKE '%' || hex(zeroblob(20000)) || 'secret%'";
const shown = 'hex(zeroblob(?)) LIKE ? || hex(zeroblob(?)) || ?';

async function server(...names: string[]) {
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
  return { directory, clock, losses, pool, sites };
}

async function start(site: TenantSite, sql: string, session = site.engine.openSession()) {
  const outcome = outcomeOf(run(session, sql));
  await until(() => site.engine.running?.sql === sql);
  return { outcome };
}

const numbers = async (site: TenantSite) => (await rows(site.engine.openSession(), 'SELECT n FROM t')).flat();

test('a crash fails its statement, the neighbour continues, and the next crash concerns nobody else', async () => {
  const { clock, losses, pool, sites } = await server('culprit', 'neighbour');
  const [culprit, neighbour] = sites;
  const first = await start(culprit, `INSERT INTO t SELECT ${search}`);
  const waiting = runOnce(neighbour, 'INSERT INTO t VALUES (2)');
  process.kill(pool.processes[0].pid, 'SIGSEGV');
  expect(await first.outcome).toBe('OBS_SQL_ENGINE_ENDED');
  await waiting;
  const statement = `INSERT INTO t SELECT ${shown}`;
  expect(losses).toMatchObject([{ cause: 'crash', tenants: 2, culprit: 'culprit', statement }]);
  expect([await numbers(culprit), await numbers(neighbour)]).toEqual([[1], [1, 2]]);

  const [open, doomed] = [neighbour.engine.openSession(), culprit.engine.openSession()];
  for (const session of [open, doomed]) {
    await session.begin('write');
    await run(session, 'INSERT INTO t VALUES (3)');
  }
  const second = await start(culprit, `SELECT ${search}`, doomed);
  expect(pool.processes.map(({ owner }) => owner ?? 'shared').toSorted()).toEqual(['culprit', 'shared']);
  clock.advance(1.2 * stuckMs);
  expect(await second.outcome).toBe('OBS_SQL_ENGINE_ENDED');
  await open.commit();
  expect([doomed.inTransaction, doomed.owesNotice]).toEqual([false, false]);
  expect([await numbers(culprit), await numbers(neighbour)]).toEqual([[1], [1, 2, 3]]);
  expect(losses[1]).toMatchObject({ cause: 'stuck', tenants: 1, culprit: 'culprit' });
  expect(culprit.engine.endedWork).toMatchObject({ times: 2, statement: `SELECT ${shown}` });
  expect(neighbour.engine.endedWork).toBeUndefined();
});

test('maintenance is left to finish while it has a process to itself, but an operator can end it', async () => {
  const { clock, losses, pool, sites } = await server('acme');
  const { outcome } = await start(sites[0], `CREATE TABLE u AS SELECT ${search}`);
  clock.advance(3 * stuckMs);
  await until(() => sites[0].engine.running.turnMs >= 2_000);
  expect(sites[0].engine.running.isStuck).toBe(true);
  process.kill(pool.processes[0].pid, 'SIGKILL');
  expect(await outcome).toBe('OBS_SQL_ENGINE_ENDED');
  expect(losses).toMatchObject([{ cause: 'killed', culprit: 'acme' }]);
});

test("a worker has no secret, outlives the server's signals, holds up a start, and is not sys's", async () => {
  vi.stubEnv('OBSTANDBY_PASSWORD', 'secret');
  const { directory, losses, pool, sites } = await server('sys', 'acme');
  const [{ pid, tenants }, ...others] = pool.processes;
  expect([tenants, others]).toEqual([1, []]);
  expect(readFileSync(`/proc/${pid}/environ`, 'utf8')).not.toContain('OBSTANDBY_PASSWORD');
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.kill(pid, signal);
  expect(await numbers(sites[1])).toEqual([1]);

  const clock = new ManualClock();
  const starting = outcomeOf(awaitOldWorkers(directory, clock));
  clock.advance(10_000);
  expect(await starting).toBe('OBS_SERVER_WORKERS_REMAIN');

  process.kill(pid, 'SIGKILL');
  await until(() => losses.length > 0);
  expect(losses).toMatchObject([{ cause: 'killed', culprit: null }]);
  await awaitOldWorkers(directory, clock);
  expect(await numbers(sites[1])).toEqual([1]);
});
