/** Group commit in the sys tenant, on a real engine and log. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { tenantId } from '../../../src/base/scalars.ts';
import { wholeChangesBytesMax } from '../../../src/sys/limits.ts';
import { SysSession } from '../../../src/sys/sys-session.ts';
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
  const work = async ({ write }, ids) => {
    await resumed.promise;
    return [write('INSERT INTO t VALUES (?)', ids[0])];
  };
  const change = session.batched(work, 7, tenantId(7));
  const rows = session.rowsOf('t', tenantId(7));
  expect(await session.rowsOf('t', tenantId(8))).toEqual([]);
  resumed.resolve();
  expect(await rows).toEqual([{ tenant_id: 7 }]);
  await change;
});

/** Inserts the number after the largest one, and returns it. */
const insertNext = async ({ query, write }) => {
  const [{ next }] = await query('SELECT coalesce(max(tenant_id), 0) + 1 AS next FROM t');
  write('INSERT INTO t VALUES (?)', next);
  return next;
};

/** Returns a function that lists the kinds of the requests to the worker since this call. */
function watchRequests() {
  const send = vi.spyOn(site.engine.channel, 'send');
  return () => send.mock.calls.map(([kind]) => kind);
}

test('plans and statements that wait together take one read each, and one request to commit', async () => {
  const requests = watchRequests();
  const changes = [session.change(insertNext), insert(5), session.run('DELETE FROM t WHERE tenant_id = 9')];
  expect(await Promise.all(changes)).toEqual([1, 1, 0]);
  expect(requests()).toEqual(['read', 'transaction']);
  expect(await stored()).toEqual([1, 5]);
});

test('a plan sees the earlier plans of its group', async () => {
  expect(await Promise.all([1, 2, 3].map(() => session.change(insertNext)))).toEqual([1, 2, 3]);
  expect(commits()).toHaveLength(1);
});

test('a plan decides again if another session changes what it has read', async () => {
  const other = new SysSession(site.engine);
  const decisions = [];
  const value = await session.change(async draft => {
    decisions.push(await insertNext(draft));
    if (decisions.length === 1) await other.run('INSERT INTO t VALUES (7)');
    return decisions.at(-1);
  });
  await other.close();
  expect([value, decisions, await stored()]).toEqual([8, [1, 8], [7, 8]]);
});

test('a plan that throws, or whose write fails, is undone alone', async () => {
  const refuse = ({ write }) => {
    write('INSERT INTO t VALUES (5)');
    throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: 'shop' });
  };
  const collide = ({ write }) => [6, 6].map(id => write('INSERT INTO t VALUES (?)', id));
  for (const plan of [refuse, collide]) {
    const outcomes = await Promise.all([plan, insertNext].map(each => outcomeOf(session.change(each))));
    expect(outcomes).toEqual([expect.stringMatching(/^OBS_/), 'done']);
  }
  expect(await stored()).toEqual([1, 2]);
});

test('a plan with nested scans of a large database is sent whole, and one of many bytes is not', async () => {
  await session.run('CREATE TABLE large AS SELECT zeroblob(2000000) AS bytes');
  const requests = watchRequests();
  const product = 'INSERT INTO t SELECT a.value * b.value FROM json_each(?) a, json_each(?) b';
  await session.change(({ write }) => write(product, '[1, 2]', '[3]'));
  expect(requests()).toEqual(['transaction']);
  const text = 'x'.repeat(wholeChangesBytesMax);
  await session.change(({ write }) => write('INSERT INTO t VALUES (length(?))', text));
  expect(requests()).toContain('commit');
  expect(await stored()).toEqual([3, 6, wholeChangesBytesMax]);
});

test('a plan has an unknown outcome if the leadership ends during its commit', async () => {
  site.log.hold();
  const error = session.change(insertNext).catch((failure: unknown) => failure);
  await until(() => expect(commits()).toHaveLength(1));
  site.log.lose();
  site.engine.leadershipEnded();
  expect(await error).toMatchObject({ kind: 'unknown' });
});

test('a query creates no error when its session closes', async () => {
  // The error names the tenant.
  const named = vi.spyOn(site.engine, 'tenant', 'get');
  await stored();
  expect(named).not.toHaveBeenCalled();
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

test.for([
  ['a statement', () => session.runFor(tenantId(1), 'INSERT INTO t VALUES (1)')],
  ['a plan', () => session.changeFor([tenantId(1)], ({ write }) => write('INSERT INTO t VALUES (1)'))],
])('%s for one tenant holds up the reads of that tenant alone', async ([, change]) => {
  const release = Promise.withResolvers<void>();
  const earlier = session.changeFor([], () => release.promise);
  const changed = change();
  const own = session.rowsOf('t', tenantId(1));
  expect(await session.rowsOf('t', tenantId(2))).toEqual([]);
  release.resolve();
  expect(await own).toEqual([{ tenant_id: 1 }]);
  await Promise.all([earlier, changed]);
});

test('of a schema, only the definitions of existing objects are left out', async () => {
  const needed = [
    'CREATE TABLE IF NOT EXISTS t2 (a)',
    'CREATE INDEX IF NOT EXISTS i ON t (tenant_id)',
    'INSERT INTO t VALUES (1)',
  ];
  expect(await session.withoutExisting(['CREATE TABLE IF NOT EXISTS t (a)', ...needed])).toEqual(needed);
});
