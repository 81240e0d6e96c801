/** Real databases under a budget whose limits the test sets. */
import { expect, onTestFinished, test } from 'vitest';
import { budgetTiming, databaseDescriptors, descriptorReserve } from '../../../src/base/limits.ts';
import { lackForConnection, lackForDatabase } from '../../../src/base/resource-plan.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { ResourceBudget } from '../../../src/platform/resource-budget.ts';
import { startWorkerThread } from '../../../src/tenant/main/worker-link.ts';
import { WorkerPool } from '../../../src/tenant/main/worker-pool.ts';
import { takeDescriptors } from '../../support/descriptors.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { runOnce, TenantSite } from '../../support/tenant-site.ts';
import { until } from '../../support/wait.ts';

const exhausted = { code: 'OBS_SERVER_EXHAUSTED' };

function server(databases: number) {
  const clock = new ManualClock();
  const pool = new WorkerPool({ workers: 1, startWorker: startWorkerThread, onFatal: expect.unreachable });
  const room = { databases, memoryUsed: 0 };
  const gauge = {
    descriptors: () => ({
      used: pool.tenants * databaseDescriptors,
      limit: room.databases * databaseDescriptors + descriptorReserve.min,
    }),
    memory: () => ({ used: room.memoryUsed, limit: 100 }),
    holdSpares() {},
    releaseSpares() {},
  };
  const budget = new ResourceBudget(clock, silentLogger, gauge);
  onTestFinished(() => pool.close());
  const open = async (): Promise<TenantSite> => {
    const site = await TenantSite.open({ mode: 'leader', pool, engine: { budget } });
    onTestFinished(async () => {
      await site.close();
      expect(site.fatal).toEqual([]);
    });
    await runOnce(site, 'CREATE TABLE t AS SELECT 1 AS a');
    return site;
  };
  const passUntil = (holds: () => boolean) =>
    until(() => {
      clock.advance(budgetTiming.reliefMs);
      expect(holds()).toBe(true);
    });
  return { clock, pool, room, budget, open, passUntil };
}

test('a database that has no room waits until another has closed, which loses nothing', async () => {
  const { clock, pool, open, passUntil } = server(1);
  const first = await open();
  const opening = open();
  await runOnce(first, 'INSERT INTO t VALUES (2)');
  expect(pool.tenants).toBe(1);
  await passUntil(() => first.engine.state().isSuspended);
  clock.advance(budgetTiming.reliefMs);
  const second = await opening;
  const reading = runOnce(first, 'SELECT sum(a) FROM t');
  await passUntil(() => second.engine.state().isSuspended);
  clock.advance(budgetTiming.reliefMs);
  expect(await reading).toMatchObject({ rows: [[3]] });
});

test('under a lowered limit, statements are refused after one wait, until it is raised', async () => {
  const { clock, room, budget, open, passUntil } = server(9);
  const site = await open();
  room.databases = 0;
  clock.advance(budgetTiming.checkMs);
  await passUntil(() => site.engine.state().isSuspended);
  const outcomes = Promise.allSettled([
    runOnce(site, 'INSERT INTO t VALUES (2)'),
    runOnce(site, 'SELECT * FROM t'),
  ]);
  await new Promise(resolve => setImmediate(resolve));
  clock.advance(budgetTiming.waitMs + budgetTiming.reliefMs);
  expect(await outcomes).toMatchObject([{ reason: exhausted }, { reason: exhausted }]);
  expect(budget.shortage).toContain('file descriptors');
  room.databases = 9;
  clock.advance(budgetTiming.reportMs);
  expect(await runOnce(site, 'SELECT a FROM t')).toMatchObject({ rows: [[1]] });
  expect(budget.shortage).toBeNull();
});

test('without memory, idle databases close and new tenants are refused, but the old ones serve', async () => {
  const { clock, room, budget, open, passUntil } = server(9);
  const site = await open();
  room.memoryUsed = 96;
  clock.advance(budgetTiming.checkMs);
  expect(() => budget.admitTenant()).toThrow('short of memory (96 B of 100 B in use)');
  expect([budget.refuseConnection(1), budget.refuseConnection(100)]).toMatchObject([null, exhausted]);
  await passUntil(() => site.engine.state().isSuspended);
  expect(await runOnce(site, 'SELECT a FROM t')).toMatchObject({ rows: [[1]] });
});

test('without any descriptor, a checkpoint waits and a reopen is refused, and neither is fatal', async () => {
  const { open } = server(90);
  const [closed, written] = [await open(), await open()];
  await until(async () => expect(await closed.engine.move()).toBe(true));
  const giveBack = takeDescriptors();
  const checkpoint = written.engine.checkpoint();
  try {
    for (let turn = 0; turn < 5; turn++)
      await expect(runOnce(closed, 'SELECT a FROM t')).rejects.toMatchObject(exhausted);
  } finally {
    giveBack();
  }
  expect(await checkpoint).toBeGreaterThan(0);
  expect(await runOnce(closed, 'SELECT a FROM t')).toMatchObject({ rows: [[1]] });
});

test('connections may displace open databases, but always leave room for some', () => {
  const resources = { descriptors: { used: 800, limit: 1_024 }, memory: { used: 0, limit: 1 } };
  expect(lackForConnection(resources, 70, 50)).toBeNull();
  expect(lackForConnection(resources, 1, 750)).toBe('file descriptors (800 of 1024 in use)');
  expect(lackForDatabase(resources, 1)).toBeNull();
});
