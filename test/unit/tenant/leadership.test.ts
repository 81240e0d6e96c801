/** An engine whose log is led elsewhere, or nowhere, or here again: what it appends, undoes, and lets out. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import type { EngineSession } from '../../../src/tenant/engine.ts';
import { outcomeOf, rows, run, TenantSite } from '../../support/tenant-site.ts';
import { until } from '../../support/wait.ts';

let site: TenantSite;
let one: EngineSession;
let two: EngineSession;

beforeEach(async () => {
  site = await TenantSite.open();
  one = site.engine.openSession();
  two = site.engine.openSession();
  await run(one, 'CREATE TABLE t(id INTEGER PRIMARY KEY, a)');
  await run(one, 'INSERT INTO t VALUES (1, 1)');
});
afterEach(async () => {
  site.log.regain();
  site.log.leased = true;
  await site.close();
  expect(site.fatal).toEqual([]);
});

const appended = async (count: number) => {
  await until(() => site.log.appended.length >= count);
};

const weak = (session: EngineSession, sql: string) =>
  session.execute({ sql, parameters: [], rowsMax: 100, weak: true });

/** Follows to the end of what the log has taken, as a replica does after it led. */
const follow = async () => {
  await site.stream.committed(site.stream.state().maxLsn);
  await site.engine.demote();
  for (;;) {
    const chunk = await site.log.read(site.engine.state().appliedLsn, 1_000_000);
    if (chunk.bytes.length === 0) return;
    await site.engine.apply(chunk);
  }
};

test('a log that is led here again takes nothing of the term that ended, though nothing was in flight', async () => {
  const before = site.log.appended.length;
  site.engine.leadershipEnded();
  expect(await outcomeOf(run(one, 'INSERT INTO t VALUES (2, 2)'))).toBe('OBS_TENANT_NOT_LEADER');
  expect(await outcomeOf(two.begin('write'))).toBe('OBS_TENANT_NOT_LEADER');
  expect(site.log.appended.length).toBe(before);
  await follow();
  await site.engine.promote();
  await run(one, 'INSERT INTO t VALUES (2, 2)');
  expect(await rows(two, 'SELECT id FROM t')).toEqual([[1], [2]]);
});

test('a transaction that is open when leadership ends commits nothing, and that is told', async () => {
  await one.begin('write');
  await run(one, 'INSERT INTO t VALUES (2, 2)');
  const before = site.log.appended.length;
  site.engine.leadershipEnded();
  expect(await outcomeOf(one.commit())).toBe('OBS_TENANT_NOT_LEADER');
  expect(site.log.appended.length).toBe(before);
  await follow();
  expect(await rows(two, 'SELECT id FROM t')).toEqual([[1]]);
});

test('a COMMIT that the log refuses is told once: the next statement of its client runs', async () => {
  await one.begin('write');
  await run(one, 'INSERT INTO t VALUES (2, 2)');
  site.log.refuseAppends(() => new ObError('OBS_LOG_LEASE_LOST', { stream: 1001 }));
  expect(await outcomeOf(one.commit())).toBe('OBS_LOG_LEASE_LOST');
  expect(one.owesNotice).toBe(false);
  site.log.regain();
  expect(await outcomeOf(run(one, 'INSERT INTO t VALUES (3, 3)'))).toBe('done');
  expect(await rows(two, 'SELECT id FROM t')).toEqual([[1], [3]]);
});

/** Keeps the worker busy for as long as counting takes: what is sent after it waits for it. */
const occupyWorker = (session: EngineSession) =>
  rows(
    session,
    'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000000) SELECT count(*) FROM n',
  );

test('a BEGIN that is on its way when leadership ends opens nothing, and the engine can follow', async () => {
  const counting = outcomeOf(occupyWorker(two));
  const begun = outcomeOf(one.begin('write'));
  await new Promise(resolve => setImmediate(resolve));
  site.engine.leadershipEnded();
  await follow();
  expect(await begun).toBe('OBS_TENANT_TRANSACTION_ENDED');
  await counting;
  expect(await outcomeOf(run(one, 'INSERT INTO t VALUES (2, 2)'))).toBe('OBS_TENANT_READ_ONLY');
  await site.engine.promote();
  await run(one, 'INSERT INTO t VALUES (2, 2)');
});

test('a BEGIN that is on its way when writes are drained opens nothing', async () => {
  const counting = outcomeOf(occupyWorker(two));
  const begun = outcomeOf(one.begin('write'));
  await new Promise(resolve => setImmediate(resolve));
  await site.engine.drainWrites('a switchover', 0);
  expect(await begun).toBe('OBS_TENANT_TRANSACTION_ENDED');
  await counting;
  const before = site.log.appended.length;
  expect(await outcomeOf(run(one, 'INSERT INTO t VALUES (2, 2)'))).toBe('OBS_TENANT_WRITES_REFUSED');
  expect(await outcomeOf(one.commit())).toBe('OBS_TENANT_TRANSACTION_STATE');
  expect(site.log.appended.length).toBe(before);
  site.engine.resumeWrites();
  await run(one, 'INSERT INTO t VALUES (2, 2)');
});

test('a COMMIT that is refused while writes are drained leaves no transaction open behind the drain', async () => {
  await run(one, 'CREATE TABLE child(t REFERENCES t(id) DEFERRABLE INITIALLY DEFERRED)');
  await one.begin('write');
  await run(one, 'INSERT INTO child VALUES (7)');
  const counting = outcomeOf(occupyWorker(two));
  const commit = outcomeOf(one.commit());
  await site.engine.drainWrites('a switchover', 0);
  expect(await commit).toBe('OBS_SQL_FOREIGN_KEY');
  await counting;
  const before = site.log.appended.length;
  expect(await outcomeOf(run(one, 'INSERT INTO t VALUES (7, 7)'))).toBe('OBS_TENANT_TRANSACTION_ENDED');
  expect(await outcomeOf(one.commit())).toBe('OBS_TENANT_TRANSACTION_STATE');
  expect(site.log.appended.length).toBe(before);
});

test('commits that wait behind a full window have failed, those the log took are unknown', async () => {
  site.log.hold();
  const before = site.log.appended.length;
  const taken = outcomeOf(run(one, 'INSERT INTO t VALUES (2, 2)'));
  await appended(before + 1);
  let asked = 0;
  site.log.refuseAppends(() => {
    asked += 1;
    return new ObError('OBS_LOG_WINDOW_FULL', { stream: 1001, bytes: 1 });
  });
  const waiting = outcomeOf(run(two, 'INSERT INTO t VALUES (3, 3)'));
  await until(() => asked > 0);
  site.engine.leadershipEnded();
  site.log.lose();
  expect(await taken).toBe('OBS_TENANT_OUTCOME_UNKNOWN');
  expect(await waiting).toBe('OBS_TENANT_UNDONE');
  site.log.regain();
  await follow();
  expect(await rows(one, 'SELECT id FROM t')).toEqual([[1], [2]]);
});

test('leadership that ends while the engine is being promoted has ended for it', async () => {
  await site.engine.demote();
  const promoting = site.engine.promote();
  site.engine.leadershipEnded();
  await promoting;
  const before = site.log.appended.length;
  expect(await outcomeOf(run(one, 'INSERT INTO t VALUES (2, 2)'))).toBe('OBS_TENANT_NOT_LEADER');
  expect(site.log.appended.length).toBe(before);
  await follow();
  await site.engine.promote();
  await run(one, 'INSERT INTO t VALUES (2, 2)');
});

test('an engine that is closed while it is promoted does not lead', async () => {
  await site.engine.demote();
  const read = site.log.read.bind(site.log);
  const closed = Promise.withResolvers<void>();
  site.log.read = async (from, bytesMax) => {
    const chunk = await read(from, bytesMax);
    // The worker has been asked by then, and has not answered.
    if (chunk.bytes.length === 0) setImmediate(() => closed.resolve(site.engine.close()));
    return chunk;
  };
  expect(await outcomeOf(site.engine.promote())).toBe('OBS_TENANT_NOT_OPEN');
  await closed.promise;
  expect(site.engine.state().mode).toBe('closed');
});

test('ending twice, demoting twice and ending as a follower change nothing more', async () => {
  site.engine.leadershipEnded();
  site.engine.leadershipEnded();
  await site.engine.demote();
  site.engine.leadershipEnded();
  await site.engine.demote();
  await site.engine.promote();
  await run(one, 'INSERT INTO t VALUES (2, 2)');
  expect(await rows(two, 'SELECT id FROM t')).toEqual([[1], [2]]);
});

test('without the lease a leader lets no read out, nor a write that changed nothing; what it committed it tells', async () => {
  site.log.leased = false;
  expect(await outcomeOf(rows(one, 'SELECT id FROM t'))).toBe('OBS_TENANT_NOT_LEADER');
  expect(await outcomeOf(run(one, 'UPDATE t SET a = 2 WHERE id = 7'))).toBe('OBS_TENANT_NOT_LEADER');
  expect(await outcomeOf(run(one, 'INSERT INTO t VALUES (1, 1)'))).toBe('OBS_TENANT_NOT_LEADER');
  expect(await outcomeOf(run(one, 'INSERT INTO t VALUES (2, 2)'))).toBe('done');
  await two.begin('read');
  expect(await outcomeOf(rows(two, 'SELECT id FROM t'))).toBe('OBS_TENANT_NOT_LEADER');
  await two.rollback();
  expect(await weak(one, 'SELECT id FROM t')).toMatchObject({ rows: [[1], [2]] });
  site.log.leased = true;
  expect(await rows(one, 'SELECT id FROM t')).toEqual([[1], [2]]);
});

test('a change in a transaction that is not told for want of the lease ends the transaction: none is made twice', async () => {
  await one.begin('write');
  await run(one, 'UPDATE t SET a = a + 1');
  site.log.leased = false;
  expect(await outcomeOf(run(one, 'UPDATE t SET a = a + 1'))).toBe('OBS_TENANT_TRANSACTION_ENDED');
  site.log.leased = true;
  expect(one.inTransaction).toBe(false);
  await run(two, 'UPDATE t SET a = a + 10');
  expect(await rows(one, 'SELECT a FROM t')).toEqual([[11]]);
  // The server's own work learns who leads, and rolls back by itself.
  const own = site.engine.openSession({ internal: true });
  await own.begin('write');
  site.log.leased = false;
  expect(await outcomeOf(run(own, 'UPDATE t SET a = a + 1'))).toBe('OBS_TENANT_NOT_LEADER');
  await own.rollback();
});

test('a read that ran while this engine led is not let out as if a follower had been asked', async () => {
  site.log.hold();
  const before = site.log.appended.length;
  const write = outcomeOf(run(one, 'INSERT INTO t VALUES (2, 2)'));
  await appended(before + 1);
  const strong = outcomeOf(rows(two, 'SELECT id FROM t'));
  const session = site.engine.openSession({ weak: true });
  const old = rows(session, 'SELECT id FROM t');
  await site.drained();
  site.engine.leadershipEnded();
  site.log.lose();
  const demoting = site.engine.demote();
  expect(await write).toBe('OBS_TENANT_OUTCOME_UNKNOWN');
  expect(await strong).toBe('OBS_TENANT_NOT_LEADER');
  await demoting;
  expect(await old).toEqual([[1]]);
});
