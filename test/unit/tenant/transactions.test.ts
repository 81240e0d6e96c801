/**
 * Pipelined and upgradable transactions, when the log is slow, the role changes or the WAL reaches its limit.
 */
import { MessagePort } from 'node:worker_threads';
import Database from 'better-sqlite3';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { databasePath } from '../../../src/tenant/database-path.ts';
import type { EngineSession } from '../../../src/tenant/engine.ts';
import { FrameReader } from '../../../src/tenant/frames.ts';
import { readsGatheredMax } from '../../../src/tenant/limits.ts';
import { outcomeOf, rows, run, TenantSite } from '../../support/tenant-site.ts';
import { until } from '../../support/wait.ts';

const walBytesMax = 262_144;
let site: TenantSite;
let one: EngineSession;
let two: EngineSession;

beforeEach(async () => {
  site = await TenantSite.open({ engine: { limits: { walBytesMax, checkpointSpacingMs: 0 } } });
  one = site.engine.openSession();
  two = site.engine.openSession();
  await run(one, 'CREATE TABLE t(id INTEGER PRIMARY KEY, a)');
  await run(one, 'INSERT INTO t VALUES (1, 1), (2, 2)');
});
afterEach(async () => {
  vi.restoreAllMocks();
  site.log.regain();
  await site.close();
  expect(site.fatal).toEqual([]);
});

/** Leaves a write of `one` without its quorum. */
async function heldInsert() {
  site.log.hold();
  const before = site.log.appended.length;
  const held = outcomeOf(run(one, 'INSERT INTO t VALUES (3, 3)'));
  await until(() => site.log.appended.slice(before).some(({ kind }) => kind === 'redo'));
  return { held };
}

/** The same, with a pipelined transaction of `two` after it. */
async function behindHeldCommit() {
  const { held } = await heldInsert();
  await two.begin('write', { pipelined: true });
  expect(await run(two, 'UPDATE t SET a = 9 WHERE id = 1')).toMatchObject({ changes: 1 });
  return { held };
}

test.each([
  ['rows', () => run(two, 'SELECT * FROM t')],
  ['no matching row', () => run(two, 'UPDATE t SET a = 0 WHERE id = 4')],
  ['an error', () => run(two, 'INSERT INTO t VALUES (3, 0)')],
  ['COMMIT', () => two.commit()],
])('a pipelined transaction writes ahead of the quorum, but waits for it with %s', async (_, call) => {
  const { held } = await behindHeldCommit();
  const answered = vi.fn<() => void>();
  const calling = call().then(answered, answered);
  await new Promise(resolve => setImmediate(resolve));
  // The worker has answered `call` when it answers this.
  await expect(site.engine.checkPages({ bytesPerSecond: 1e9 })).resolves.toBeDefined();
  expect(answered).not.toHaveBeenCalled();
  await site.log.release();
  await Promise.all([held, calling]);
});

test('a COMMIT reaches the worker in the same turn, with the first statement of the next transaction', async () => {
  await one.begin('write', { pipelined: true });
  await run(one, 'UPDATE t SET a = 7 WHERE id = 1');
  const sql = 'UPDATE t SET a = a + 1 WHERE id = 1';
  const next = two.begin('write', { pipelined: true }).then(() => run(two, sql));
  const posted = [];
  const { postMessage } = MessagePort.prototype;
  vi.spyOn(MessagePort.prototype, 'postMessage').mockImplementationOnce(function (frame, transferred) {
    posted.push(...new FrameReader().read(Buffer.from(frame.slice(0))));
    postMessage.call(this, frame, transferred);
  });
  const inThisTurn = new Promise(resolve => setImmediate(() => resolve(posted[0])));
  const committing = one.commit();
  expect(await inThisTurn).toEqual(
    expect.arrayContaining([expect.objectContaining({ kind: 'commit' }), sql]),
  );
  await Promise.all([committing, next]);
  await two.commit();
  expect(await rows(one, 'SELECT a FROM t WHERE id = 1')).toEqual([[8]]);
});

test('many reads reach the worker in the same turn, but wait for more if a write is among them', async () => {
  const readers = Array.from({ length: readsGatheredMax }, () => site.engine.openSession());
  const post = vi.spyOn(MessagePort.prototype, 'postMessage');
  const messagesInThisTurn = async (send: () => Promise<unknown>[]) => {
    post.mockClear();
    const counted = new Promise(resolve => setImmediate(() => resolve(post.mock.calls.length)));
    await Promise.all(send());
    return counted;
  };
  const readAll = () => readers.map(reader => run(reader, 'SELECT * FROM t'));
  expect(await messagesInThisTurn(readAll)).toBe(1);
  expect(await messagesInThisTurn(() => [run(one, 'DELETE FROM t'), ...readAll()])).toBe(0);
});

test('it cannot commit if the commit before it is undone', async () => {
  const { held } = await behindHeldCommit();
  site.log.lose();
  expect(await held).toBe('OBS_TENANT_OUTCOME_UNKNOWN');
  expect(await outcomeOf(two.commit())).toBe('OBS_TENANT_TRANSACTION_ENDED');
  site.log.regain();
  expect(await rows(one, 'SELECT a FROM t')).toEqual([[1], [2]]);
});

test('if its BEGIN fails, its next statement does not run, and says that it is over', async () => {
  await site.engine.checkpoint();
  const foreign = new Database(databasePath(site.directory));
  foreign.exec('BEGIN IMMEDIATE');
  await two.begin('write', { pipelined: true });
  expect(await outcomeOf(run(two, 'DELETE FROM t'))).toBe('OBS_TENANT_TRANSACTION_ENDED');
  foreign.exec('ROLLBACK');
  expect(two.inTransaction || two.owesNotice).toBe(false);
  expect(await run(one, 'DELETE FROM t')).toMatchObject({ changes: 2 });
  await site.engine.close();
  foreign.close();
});

test.each(['before', 'inside'])(
  'a COMMIT that a deferred key from %s the transaction refuses keeps the writer',
  async when => {
    const create = 'CREATE TABLE child (id REFERENCES t (id) DEFERRABLE INITIALLY DEFERRED)';
    if (when === 'before') await run(two, create);
    await two.begin('write', { pipelined: true });
    if (when === 'inside') await run(two, create);
    await run(two, 'INSERT INTO child VALUES (7)');
    const waiting = run(one, 'INSERT INTO t SELECT 8, count(*) FROM t');
    expect(await outcomeOf(two.commit())).not.toBe('done');
    await run(two, 'INSERT INTO t VALUES (7, 7)');
    await two.commit();
    await waiting;
    expect(await rows(one, 'SELECT a FROM t WHERE id = 8')).toEqual([[3]]);
  },
);

test('a snapshot from before a change of leaders is compared, although this engine has committed nothing', async () => {
  await two.begin('read', { upgradable: true });
  expect(await rows(two, 'SELECT count(*) FROM t')).toEqual([[2]]);
  const { held } = await heldInsert();
  site.log.lose();
  await held;
  await site.engine.demote();
  site.log.regain();
  await site.stream.committed(site.stream.state().maxLsn);
  await site.engine.promote();
  expect(await rows(one, 'SELECT count(*) FROM t')).toEqual([[3]]);
  expect(await outcomeOf(two.begin('write'))).toBe('OBS_TENANT_SERIALIZATION');
  expect(two.inTransaction).toBe(false);
});

test('at the limit of the WAL, a snapshot whose reads still hold moves on, and another ends', async () => {
  const outdated = site.engine.openSession();
  for (const session of [two, outdated]) await session.begin('read', { upgradable: true });
  await rows(two, 'SELECT a FROM t WHERE id = 1');
  await rows(outdated, 'SELECT a FROM t WHERE id = 2');
  const before = site.checkpoints.length;
  await run(one, 'UPDATE t SET a = zeroblob(?) WHERE id = 2', walBytesMax);
  await until(() => site.checkpoints.length > before);
  await run(one, 'UPDATE t SET a = 5 WHERE id = 1');
  expect(site.engine.state().walBytes).toBeLessThan(walBytesMax);
  expect(await rows(two, 'SELECT a FROM t WHERE id = 1')).toEqual([[1]]);
  expect(await outcomeOf(two.begin('write'))).toBe('OBS_TENANT_SERIALIZATION');
  expect(await outcomeOf(rows(outdated, 'SELECT a FROM t'))).toBe('OBS_TENANT_SERIALIZATION');
  expect(outdated.inTransaction).toBe(false);
});
