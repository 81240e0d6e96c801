/** GET_LOCK and its family. */
import { expect, test } from 'vitest';
import { nodeClock } from '../../../src/platform/clock.ts';
import { NamedLocks } from '../../../src/sql/named-locks.ts';
import { SessionLocks } from '../../../src/sql/session-locks.ts';
import type { SessionOwner } from '../../../src/sql/session-state.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect, site } = useSqlClients();

test('a lock excludes other sessions until it is released as often as it was taken', async () => {
  const [one, other] = [await connect(), await connect()];
  expect(await rowsOf(one, "SELECT GET_LOCK(CONCAT('a', 'b'), 0) AS got")).toEqual([[1]]);
  expect((await one.execute('SELECT GET_LOCK(?, ?)', ['AB', 0]))[0]).toEqual([[1]]);
  expect(await rowsOf(other, "SELECT GET_LOCK('ab', 0.01)")).toEqual([[0]]);
  expect(await rowsOf(other, "SELECT RELEASE_LOCK('ab')")).toEqual([[0]]);
  await one.query("DO RELEASE_LOCK('ab')");
  expect(await rowsOf(other, "SELECT IS_USED_LOCK('ab')")).toEqual([[one.threadId]]);
  expect(await rowsOf(one, 'SELECT RELEASE_ALL_LOCKS()')).toEqual([[1]]);
  expect(await rowsOf(other, "SELECT IS_FREE_LOCK('ab')")).toEqual([[1]]);
});

test('a call may begin an expression, and a statement may have several', async () => {
  const client = await connect();
  const [rows, columns] = await client.execute(
    "SELECT IF(GET_LOCK(?, 0), 'got', NULL) AS one, GET_LOCK(?, 0) = 1",
    ['x', 'y'],
  );
  expect([rows, columns.map(({ name }) => name)]).toEqual([[['got', 1]], ['one', 'GET_LOCK(?, 0) = 1']]);
  await expect(client.query("SELECT IF(0, RELEASE_LOCK('x'), 0)")).rejects.toMatchObject({ errno: 1235 });
  expect(await rowsOf(client, "SELECT RELEASE_LOCK('x'), RELEASE_LOCK('y'), RELEASE_LOCK('y')")).toEqual([
    [1, 1, null],
  ]);
});

test('a waiter gets the lock of a client that disconnects', async () => {
  const [one, other] = [await connect(), await connect()];
  await one.query("SELECT GET_LOCK('left', 0)");
  const waiting = rowsOf(other, "SELECT GET_LOCK('left', -1)");
  one.destroy();
  expect(await waiting).toEqual([[1]]);
});

const newLocks = () => new NamedLocks({ tenant: { engine: site().engine } } as SessionOwner, nodeClock);

test('a wait that would deadlock is refused', async () => {
  const [one, other] = [newLocks(), newLocks()];
  await one.call('get_lock', ['x', 0]);
  await other.call('get_lock', ['y', 0]);
  const waiting = one.call('get_lock', ['y', -1]);
  await expect(other.call('get_lock', ['x', -1])).rejects.toThrow('Deadlock');
  other.releaseAll();
  expect(await waiting).toBe(1);
});

test('a session that a proxy moved is told that its locks are gone', () => {
  const locks = new SessionLocks({ tenant: { engine: site().engine } } as SessionOwner, nodeClock);
  locks.restore(true);
  expect(locks.loss()).toMatchObject({ code: 'OBS_SQL_LOCKS_LOST' });
  locks.releaseAll();
  expect(locks.loss()).toBeUndefined();
});

test('a role change loses the locks, and fails the next statement of their holder', async () => {
  const client = await connect();
  await client.query("SELECT GET_LOCK('role', 0)");
  await site().engine.drainWrites('a switchover', 1);
  await site().engine.demote();
  // A driver may send the first by itself, and drop its error.
  for (const sql of ['SELECT 1', "SELECT GET_LOCK('role', 0)"])
    await expect(client.query(sql)).rejects.toThrow('OBS_SQL_LOCKS_LOST');
  await expect(client.query("SELECT GET_LOCK('role', 0)")).rejects.toThrow('OBS_TENANT_READ_ONLY');
});
