/** A statement ends only its worker process. It alone fails, and its tenant then runs apart. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { databasePath } from '../../../../src/tenant/database-path.ts';
import { awaitOldWorkers } from '../../../../src/tenant/worker-lock.ts';
import { workerDescriptors } from '../../../../src/tenant/worker-start.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { outcomeOf, run, runOnce } from '../../../support/tenant-site.ts';
import { until } from '../../../support/wait.ts';
import { numbers, search, server, shown, start, stuckMs } from '../../../support/worker-processes.ts';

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
  const { outcome } = await start(sites[0], `CREATE INDEX u ON t (${search})`);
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

test('a table made by a query is no maintenance, and maintenance ends if it is asked to', async () => {
  const { clock, losses, sites } = await server('acme');
  const creating = await start(sites[0], `CREATE TABLE u AS SELECT ${search}`);
  clock.advance(1.2 * stuckMs);
  expect(await creating.outcome).toBe('OBS_SQL_ENGINE_ENDED');

  const session = sites[0].engine.openSession();
  const indexing = await start(sites[0], `CREATE INDEX u ON t (${search})`, session);
  session.interrupt(new ObError('OBS_SQL_INTERRUPTED'));
  clock.advance(1.2 * stuckMs);
  expect(await indexing.outcome).toBe('OBS_SQL_ENGINE_ENDED');
  expect(losses.map(({ cause }) => cause)).toEqual(['stuck', 'stuck']);
});

test('a worker that loses its server copies no WAL into a database file', async () => {
  let child;
  const noteChild = message => (child = message.process);
  subscribe('child_process', noteChild);
  const { sites } = await server('a', 'b', 'c', 'd', 'e', 'f');
  unsubscribe('child_process', noteChild);
  const files = () =>
    sites.flatMap(({ directory }) => ['', '-wal'].map(end => readFileSync(databasePath(directory) + end)));
  const before = files();
  child.stdio[workerDescriptors.requests].destroy();
  await once(child, 'exit');
  expect(files()).toEqual(before);
  expect(await Promise.all(sites.map(numbers))).toEqual(sites.map(() => [1]));
});
