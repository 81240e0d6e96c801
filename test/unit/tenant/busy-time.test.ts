/** A tenant's busy time counts its own work, while that runs and wherever it runs. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { BusyTime } from '../../../src/tenant/busy-time.ts';
import { databasePath } from '../../../src/tenant/database-path.ts';
import { StatementLimit } from '../../../src/tenant/isolation/statement-limit.ts';
import { longReadProcessesPerTenantMax } from '../../../src/tenant/limits.ts';
import { LongReads } from '../../../src/tenant/main/long-reads.ts';
import { startWorkerThread } from '../../../src/tenant/main/worker-link.ts';
import { WorkerPool } from '../../../src/tenant/main/worker-pool.ts';
import { outcomeOf, run, runOnce, TenantSite } from '../../support/tenant-site.ts';
import { until } from '../../support/wait.ts';

const endless = 'WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n FROM c WHERE n < 0';
const interrupted = new ObError('OBS_SQL_INTERRUPTED');

async function openSite(options = {}) {
  const site = await TenantSite.open(options);
  onTestFinished(() => site.close());
  await runOnce(site, 'CREATE TABLE t (n)');
  return site;
}

async function grows({ engine }: TenantSite) {
  const before = engine.busyMs;
  await until(() => engine.busyMs > before + 50);
}

test('turns and overlapping long reads add up, and the total never decreases', () => {
  let now = 100;
  const busy = new BusyTime(() => now);
  now = 130;
  expect(busy.total(30)).toBe(30);
  // The turn had ended before its report arrived.
  busy.addTurn(25);
  expect(busy.total()).toBe(30);
  const ends = [busy.beginLongRead(), busy.beginLongRead()];
  now = 140;
  expect(busy.total()).toBe(45);
  for (const end of ends) end();
  now = 500;
  expect(busy.total()).toBe(45);
});

test('a running statement counts for its tenant, and not for one that waits behind it', async () => {
  const pool = new WorkerPool({ workers: 1, startWorker: startWorkerThread, onFatal: expect.unreachable });
  onTestFinished(() => pool.close());
  const [runaway, neighbour] = [await openSite({ pool }), await openSite({ pool })];
  const runsLong = vi.spyOn(StatementLimit.prototype, 'runsLong');
  const session = runaway.engine.openSession();
  const outcome = outcomeOf(run(session, `INSERT INTO t ${endless}`));
  await until(() => runsLong.mock.calls.length > 0);
  const before = neighbour.engine.busyMs;
  const waiting = runOnce(neighbour, 'SELECT n FROM t');
  await grows(runaway);
  expect(neighbour.engine.busyMs).toBe(before);
  session.interrupt(interrupted);
  await Promise.all([outcome, waiting]);
  await until(() => neighbour.engine.busyMs > before);
});

test('the count continues after the database has moved to another worker', async () => {
  const site = await openSite();
  await until(() => site.engine.move());
  const before = site.engine.busyMs;
  await runOnce(site, 'SELECT n FROM t');
  await until(() => site.engine.busyMs > before);
});

test('a read counts while it runs in a separate process', async () => {
  const site = await openSite();
  const session = site.engine.openSession();
  const started = vi.spyOn(LongReads.prototype, 'start');
  const outcome = outcomeOf(session.execute({ sql: endless, parameters: [], rowsMax: 1, limitMs: 60_000 }));
  await until(() => started.mock.calls.length > 0);
  await grows(site);
  session.interrupt(interrupted);
  await outcome;
});

test('a read does not count while it waits for a process, or after it was cancelled', async () => {
  const site = await openSite();
  let now = 0;
  const busy = new BusyTime(() => now);
  const reads = new LongReads();
  onTestFinished(() => reads.close());
  const order = { path: databasePath(site.directory), sql: endless, parameters: [], rowsMax: 1 };
  const outcomes = Array.from({ length: longReadProcessesPerTenantMax + 1 }, () =>
    outcomeOf(reads.start('acme', order, 60_000, busy).answer),
  );
  now = 10;
  await Promise.all([reads.end(order.path, interrupted), ...outcomes]);
  now = 20;
  expect(busy.total()).toBe(10 * longReadProcessesPerTenantMax);
});
