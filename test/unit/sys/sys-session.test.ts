/** Group commit in the sys tenant, on a real engine and log. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { tenantId } from '../../../src/base/scalars.ts';
import { SysSession } from '../../../src/sys/sys-session.ts';
import { WorkerSignals } from '../../../src/tenant/isolation/interrupt-check.ts';
import { WorkerPool } from '../../../src/tenant/main/worker-pool.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { outcomeOf, TenantSite } from '../../support/tenant-site.ts';
import { until } from '../../support/wait.ts';

let site: TenantSite;
let session: SysSession;

beforeEach(async () => {
  site = await TenantSite.open();
  session = new SysSession(site.engine);
  await session.run('CREATE TABLE t (tenant_id INTEGER PRIMARY KEY)');
  site.log.appended.length = 0;
});
afterEach(async () => {
  await session.close();
  await site.close();
  expect(site.fatal).toEqual([]);
});

const commits = () => site.log.appended.filter(({ kind }) => kind === 'redo');
const insert = (id: number) => session.run('INSERT INTO t VALUES (?)', id);
const stored = async () => (await session.query('SELECT * FROM t')).map(row => row['tenant_id']);
const refuseAfterInsert = (id: number) =>
  session.transaction(async ({ run }) => {
    await run('INSERT INTO t VALUES (?)', id);
    throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: 'shop' });
  });

test('200 changes that wait together take four commits', async () => {
  const ids = Array.from({ length: 200 }, (_, index) => index);
  expect(await Promise.all(ids.map(insert))).toEqual(ids.map(() => 1));
  expect(commits()).toHaveLength(4);
  expect(await stored()).toEqual(ids);
});

test('a change that fails is undone alone, and later ones see the earlier ones', async () => {
  const changes = [insert(1), refuseAfterInsert(2), insert(1), refuseAfterInsert(3), insert(4)];
  const seen = session.transaction(({ query }) => query('SELECT * FROM t'));
  expect(await Promise.all(changes.map(outcomeOf))).toEqual([
    'done',
    'OBS_SERVER_TENANT_EXISTS',
    expect.stringMatching(/^OBS_SQL_/),
    'OBS_SERVER_TENANT_EXISTS',
    'done',
  ]);
  expect(await seen).toEqual([{ tenant_id: 1 }, { tenant_id: 4 }]);
  expect(commits()).toHaveLength(1);
  expect(await stored()).toEqual([1, 4]);
});

test('when the leadership ends during the commit, every outcome is unknown, also that of a refusal', async () => {
  site.log.hold();
  const errors = [insert(1), insert(1), insert(2)].map(change => change.catch((error: unknown) => error));
  await until(() => expect(commits()).toHaveLength(1));
  site.log.lose();
  site.engine.leadershipEnded();
  const unknown = expect.objectContaining({ kind: 'unknown' });
  expect(await Promise.all(errors)).toEqual([unknown, unknown, unknown]);
});

test('when a statement ends the transaction, no change of its group is stored', async () => {
  const changes = [insert(1), session.run('INSERT OR ROLLBACK INTO t VALUES (1)'), insert(2)];
  expect(await Promise.all(changes.map(outcomeOf))).not.toContain('done');
  expect(await stored()).toEqual([]);
  expect(await insert(3)).toBe(1);
});

test('a query passes an unfinished change, but the rows of one tenant wait for it', async () => {
  const [started, resumed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const change = session.transaction(async ({ run }) => {
    await run('INSERT INTO t VALUES (7)');
    started.resolve();
    await resumed.promise;
  });
  await started.promise;
  const rows = session.rowsOf('t', tenantId(7));
  expect(await stored()).toEqual([]);
  resumed.resolve();
  expect(await rows).toEqual([{ tenant_id: 7 }]);
  await change;
});

test('the rows of a tenant wait for its own batched change, but not for that of another', async () => {
  const resumed = Promise.withResolvers<void>();
  const work = async ({ run }, ids) => {
    await resumed.promise;
    return [await run('INSERT INTO t VALUES (?)', ids[0])];
  };
  const change = session.batched(work, 7, tenantId(7));
  const rows = session.rowsOf('t', tenantId(7));
  expect(await session.rowsOf('t', tenantId(8))).toEqual([]);
  resumed.resolve();
  expect(await rows).toEqual([{ tenant_id: 7 }]);
  await change;
});

/**
 * Runs 100 statements that each seem to take `statementMs`. Returns the waits of each turn of the event loop.
 */
async function waitsByTurn(statementMs) {
  const clock = new ManualClock();
  const pool = new WorkerPool({ workers: 1, clock, blockMs: () => 10_000, onFatal: expect.unreachable });
  const busy = await TenantSite.open({ pool });
  const writer = new SysSession(busy.engine);
  const waits = vi.spyOn(WorkerSignals.prototype, 'awaitFinish');
  const turns = new Map();
  await writer.transaction(async ({ query }) => {
    for (let n = 0; n < 100; n += 1) {
      const turn = performance.nodeTiming.uvMetricsInfo.loopCount;
      waits.mockClear();
      await query('SELECT length(randomblob(200000))');
      clock.advance(statementMs);
      turns.set(turn, (turns.get(turn) ?? 0) + Math.min(1, waits.mock.calls.length));
    }
  });
  waits.mockRestore();
  await writer.close();
  await busy.close();
  await pool.close();
  return [...turns.values()];
}

test('on a busy server, the statements of a transaction share turns of the event loop', async () => {
  expect((await waitsByTurn(0)).length).toBeLessThanOrEqual(6);
});

test('one turn of the event loop blocks for a limited time in all', async () => {
  // Two waits fit, and a third statement may be waited for in the next turn.
  expect(Math.max(...(await waitsByTurn(5_000)))).toBeLessThanOrEqual(3);
});

test('closing lets earlier changes finish, and sends later work to the next leader', async () => {
  const early = insert(1);
  const closed = session.close();
  expect(await outcomeOf(insert(2))).toBe('OBS_TENANT_NOT_LEADER');
  expect(await outcomeOf(stored())).toBe('OBS_TENANT_NOT_LEADER');
  expect(await early).toBe(1);
  await closed;
  expect(site.engine.state().sessions).toBe(0);
});
