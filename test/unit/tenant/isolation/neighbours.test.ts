/**
 * Two tenants that start on one worker: a runaway statement of one does not stop the other, and moves lose
 * nothing.
 */
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { Placement } from '../../../../src/tenant/isolation/placement.ts';
import { StatementLimit } from '../../../../src/tenant/isolation/statement-limit.ts';
import { startWorkerThread } from '../../../../src/tenant/main/worker-link.ts';
import { WorkerPool } from '../../../../src/tenant/main/worker-pool.ts';
import { outcomeOf, rows, run, runOnce, TenantSite } from '../../../support/tenant-site.ts';
import { until } from '../../../support/wait.ts';

const endless =
  'INSERT INTO t WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n FROM c WHERE n < 0';

async function twoTenants(secondMode = 'leader') {
  // Load depends on the machine, so here only statements cause moves.
  vi.spyOn(Placement.prototype, 'loaded').mockReturnValue();
  const fatal: Error[] = [];
  const pool = new WorkerPool({
    workers: 1,
    extraWorkers: 1,
    startWorker: startWorkerThread,
    onFatal: error => fatal.push(error),
  });
  const [one, other] = [await TenantSite.open({ pool }), await TenantSite.open({ pool, mode: secondMode })];
  onTestFinished(async () => {
    await one.close();
    await other.close();
    await pool.close();
    expect([...fatal, ...one.fatal, ...other.fatal]).toEqual([]);
  });
  await runOnce(one, 'CREATE TABLE t (n)');
  return [one, other];
}

/**
 * Starts the endless write, and resolves when it has settled on a worker. Each worker that runs it reports it
 * once.
 */
async function startEndless(session, reports: number) {
  const runsLong = vi.spyOn(StatementLimit.prototype, 'runsLong');
  const outcome = outcomeOf(run(session, endless));
  await until(() => expect(runsLong.mock.calls.length).toBeGreaterThanOrEqual(reports));
  runsLong.mockRestore();
  return { outcome };
}

test.each([false, true])(
  'the neighbour commits beside an endless write (in a transaction: %s)',
  async begins => {
    const [runaway, neighbour] = await twoTenants();
    await runOnce(neighbour, 'CREATE TABLE t (n)');
    const session = runaway.engine.openSession();
    if (begins) await session.begin('write');
    await run(session, 'INSERT INTO t VALUES (1)');
    const { outcome } = await startEndless(session, 2);

    await runOnce(neighbour, 'INSERT INTO t VALUES (2)');
    expect(await rows(neighbour.engine.openSession(), 'SELECT n FROM t')).toEqual([[2]]);

    session.interrupt(new ObError('OBS_SQL_INTERRUPTED'));
    expect(await outcome).toBe('OBS_SQL_INTERRUPTED');
    if (begins) await session.commit();
    expect(await rows(session, 'SELECT n FROM t')).toEqual([[1]]);
  },
);

/** Starts a chain with `middle` between two short writes. */
async function startChain(middle: { sql: string; parameters?: number[] }, timeoutMs?: number) {
  const [site] = await twoTenants();
  const session = site.engine.openSession();
  await session.begin('write');
  const writes = [{ sql: 'INSERT INTO t VALUES (1)' }, middle, { sql: 'INSERT INTO t VALUES (3)' }];
  const requests = writes.map(write => ({ parameters: [], rowsMax: 1, timeoutMs, ...write }));
  return { site, session, outcome: session.executeChain(requests, 1_024) };
}

test('a long statement ends its chain, and has its effect once although it runs again', async () => {
  const sql = `INSERT INTO t WITH RECURSIVE c(n) AS (SELECT 2 UNION ALL SELECT n + 1 FROM c WHERE ?)
    SELECT n FROM c WHERE n = 2`;
  const parameters = [1];
  // It is endless until it has left the shared worker.
  const isolate = vi.spyOn(WorkerPool.prototype, 'isolate').mockImplementationOnce(function (...args) {
    parameters[0] = 0;
    isolate.mockRestore();
    return this.isolate(...args);
  });
  const { session, outcome } = await startChain({ sql, parameters });
  expect(await outcome).toEqual({ results: [expect.anything(), expect.objectContaining({ changes: 1 })] });
  await session.commit();
  expect(await rows(session, 'SELECT n FROM t')).toEqual([[1], [2]]);
});

test.each([
  { code: 'OBS_SQL_INTERRUPTED', kept: [[1]] },
  { code: 'OBS_SQL_TIMEOUT', kept: [[1]] },
  { code: 'OBS_TENANT_TRANSACTION_ENDED', kept: [] },
])('nothing of a chain runs after a long statement that ends with $code', async ({ code, kept }) => {
  const runsLong = vi.spyOn(StatementLimit.prototype, 'runsLong');
  const { site, session, outcome } = await startChain(
    { sql: endless },
    code === 'OBS_SQL_TIMEOUT' ? 1 : undefined,
  );
  await until(() => expect(runsLong).toHaveBeenCalled());
  runsLong.mockRestore();
  if (code === 'OBS_SQL_INTERRUPTED') session.interrupt(new ObError(code));
  if (code === 'OBS_TENANT_TRANSACTION_ENDED') await site.engine.drainWrites('a switchover', 0);
  expect(await outcome).toMatchObject({ results: [{ changes: 1 }], failure: { code } });
  if (session.inTransaction) await session.commit();
  expect(await rows(site.engine.openSession(), 'SELECT n FROM t')).toEqual(kept);
});

test('a neighbour that could not leave still commits its transaction', async () => {
  const [runaway, neighbour] = await twoTenants();
  const [session, stranded] = [runaway.engine.openSession(), neighbour.engine.openSession()];
  await Promise.all([session.begin('write'), stranded.begin('write')]);
  const { outcome } = await startEndless(session, 2);

  await run(stranded, 'CREATE TABLE t (n)');
  await stranded.commit();

  await session.close();
  expect(await outcome).toBe('OBS_TENANT_SESSION_CLOSED');
});

test('the other writes of a batch commit once, and a drain ends the endless one', async () => {
  const site = await TenantSite.open();
  onTestFinished(() => site.close());
  await runOnce(site, 'CREATE TABLE t (n)');
  const before = runOnce(site, 'INSERT INTO t VALUES (1)');
  const starting = startEndless(site.engine.openSession(), 1);
  const after = runOnce(site, 'INSERT INTO t VALUES (2)');
  const { outcome } = await starting;
  await site.engine.drainWrites('a switchover', 0);
  expect(await outcome).toBe('OBS_TENANT_WRITES_REFUSED');
  await Promise.all([before, after]);
  expect(await rows(site.engine.openSession(), 'SELECT n FROM t')).toEqual([[1], [2]]);
});

test('a leader and its follower move while they work, and keep every commit', async () => {
  const [leader, follower] = await twoTenants('follower');
  const write = async (first: number) => {
    for (let n = first; n < first + 20; n++) await runOnce(leader, 'INSERT INTO t VALUES (?)', n);
  };
  for (let round = 0; round < 3; round++) {
    const working = Promise.all([write(round * 40), write(round * 40 + 20), follower.follow(leader)]);
    // An attempt gives up if the commits in flight are slow.
    await expect.poll(() => leader.engine.move()).toBe(true);
    await follower.engine.move();
    await working;
  }
  await follower.follow(leader);
  for (const { engine } of [leader, follower])
    expect(await rows(engine.openSession(), 'SELECT count(*), count(DISTINCT n) FROM t')).toEqual([
      [120, 120],
    ]);
  await follower.engine.checkPages({ bytesPerSecond: 1e9 });
});

test('reads go on during a long write, and see the commits before it', async () => {
  const [site] = await twoTenants();
  await runOnce(site, 'INSERT INTO t VALUES (1), (2)');
  const [writer, reader] = [site.engine.openSession(), site.engine.openSession()];
  await writer.begin('write');
  await run(writer, 'INSERT INTO t VALUES (3)');
  const { outcome } = await startEndless(writer, 1);
  const join = { sql: 'SELECT count(*) FROM t a JOIN t b', parameters: [], rowsMax: 1, limitMs: 60_000 };
  expect(await reader.execute(join)).toMatchObject({ rows: [[4]] });
  expect(await reader.describe('DELETE FROM t WHERE n = ?')).toEqual({
    parameterCount: 1,
    columns: [],
    readOnly: false,
  });
  expect(await outcomeOf(reader.execute({ ...join, sql: 'SELECT * FROM t JOIN absent' }))).toBe(
    'OBS_SQL_NO_SUCH_TABLE',
  );
  writer.interrupt(new ObError('OBS_SQL_INTERRUPTED'));
  expect(await outcome).toBe('OBS_SQL_INTERRUPTED');
});

test('a read beside a long write waits until the log has committed what it saw', async () => {
  const [site] = await twoTenants();
  const [first, writer, reader] = [1, 2, 3].map(() => site.engine.openSession());
  site.log.hold();
  const inserting = run(first, 'INSERT INTO t VALUES (1)');
  await writer.begin('write', { pipelined: true });
  const { outcome } = await startEndless(writer, 1);
  const sequenceOf = vi.spyOn(site.engine, 'sequenceOf');
  let isAnswered = false;
  const join = { sql: 'SELECT count(*) FROM t a JOIN t b', parameters: [], rowsMax: 1, limitMs: 60_000 };
  const reading = reader.execute(join).finally(() => (isAnswered = true));
  await until(() => sequenceOf.mock.calls.length > 0);
  await setImmediate();
  expect(isAnswered).toBe(false);
  await site.log.release();
  expect(await reading).toMatchObject({ rows: [[1]] });
  writer.interrupt(new ObError('OBS_SQL_INTERRUPTED'));
  await Promise.all([inserting, outcome]);
});
