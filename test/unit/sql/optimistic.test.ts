/**
 * Optimistic transactions: when they take the writer, and when they conflict. Real engine, real log, real
 * clients.
 */
import type { Connection } from 'mysql2/promise';
import { beforeEach, expect, test } from 'vitest';
import { requestIdClause } from '../../../src/api/client-protocol.ts';
import { optimisticStatementsMax, optimisticWritesMax } from '../../../src/tenant/limits.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect, site } = useSqlClients();
const conflict = { errno: 1213, sqlState: '40001' };
const levels = ['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'];
/** This connection uses autocommit. Its writes fail if a transaction holds the writer. */
let other: Connection;

async function at(level: string, ...statements: string[]): Promise<Connection> {
  const client = await connect({ multipleStatements: true });
  await client.query(`SET ob_optimistic_transactions = ON; SET SESSION TRANSACTION ISOLATION LEVEL ${level}`);
  for (const sql of statements) await client.query(sql);
  return client;
}

const add = (id: number, amount = 1) => `UPDATE account SET balance = balance + ${amount} WHERE id = ${id}`;
const read = (id: number) => `SELECT balance FROM account WHERE id = ${id}`;
const balances = async () => (await rowsOf(other, 'SELECT balance FROM account ORDER BY id')).flat();
const isHeld = (): boolean => site().engine.writers.held;

beforeEach(async () => {
  other = await connect({ multipleStatements: true });
  await other.query('SET innodb_lock_wait_timeout = 10');
  await other.query(`DROP TABLE IF EXISTS child, account, note, tag;
    CREATE TABLE account (id INT PRIMARY KEY, balance INT); INSERT INTO account VALUES (1, 100), (2, 100);
    CREATE TABLE note (id INT AUTO_INCREMENT PRIMARY KEY, text TEXT); CREATE TABLE tag (name VARCHAR(9) PRIMARY KEY)`);
});

test.each(levels)(
  'at %s, transactions write side by side, and each reads only its own writes',
  async level => {
    const first = await at(
      level,
      'BEGIN',
      add(1),
      "INSERT INTO tag VALUES ('a')",
      'INSERT INTO note VALUES (7, 0)',
    );
    const second = await at(level, 'SET autocommit = 0', add(1, 10), add(2), "INSERT INTO tag VALUES ('b')");
    expect(await rowsOf(first, 'SELECT name FROM tag')).toEqual([['a']]);
    expect(await rowsOf(second, read(2))).toEqual([[101]]);
    expect(await balances()).toEqual([100, 100]);
    await first.query('COMMIT');
    await second.query('COMMIT');
    expect(await balances()).toEqual([111, 101]);
  },
);

test.each([
  ['a row that it read back', [add(1), read(1)], add(1, 10)],
  ['a row count', ['UPDATE account SET balance = 0 WHERE balance = 100'], add(1, 10)],
  ['a row that it missed', [add(1), 'DELETE FROM account WHERE id = 3'], 'INSERT INTO account VALUES (3, 0)'],
  ['a key that it took', [add(1), "INSERT INTO tag VALUES ('a')"], "INSERT INTO tag VALUES ('a')"],
  ['what it read under a savepoint', [add(1), 'SAVEPOINT a', read(2), 'ROLLBACK TO a'], add(2)],
  ['the schema', [add(1)], 'CREATE TABLE child (id INT)'],
])('a change of %s is a conflict at whatever comes next', async (_, statements, change) => {
  const nexts = ['COMMIT', add(2), `${read(2)} FOR UPDATE`];
  const clients = await Promise.all(nexts.map(() => at('READ COMMITTED', 'BEGIN', ...statements)));
  await other.query(change);
  const before = await balances();
  for (const [index, client] of clients.entries()) {
    await expect(client.query(nexts[index])).rejects.toMatchObject(conflict);
    await client.query('COMMIT');
  }
  expect(await balances()).toEqual(before);
});

test.each(levels.slice(1))('%s refuses write skew, and shows no rows that contradict a read', async level => {
  const sum = 'SELECT sum(balance) FROM account';
  const clients = [];
  for (const id of [1, 2, 2, 2]) clients.push(await at(level, 'BEGIN', sum, add(id, -150)));
  await clients[0].query('COMMIT');
  for (const [index, next] of ['COMMIT', read(1), 'INSERT INTO account VALUES (1, 0)'].entries())
    await expect(clients[index + 1].query(next)).rejects.toMatchObject(conflict);
  expect(await balances()).toEqual([-50, 100]);
});

test('an earlier member of the same batch is a conflict too', async () => {
  const clients = [];
  for (const id of [1, 2]) clients.push(await at('SERIALIZABLE', 'BEGIN', read(3 - id), add(id)));
  await other.query('BEGIN');
  const outcomes = Promise.allSettled(clients.map(client => client.query('COMMIT')));
  await expect.poll(() => site().engine.writers.length).toBeGreaterThanOrEqual(2);
  await other.query('ROLLBACK');
  expect((await outcomes).map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
  expect((await balances()).sort((a, b) => Number(a) - Number(b))).toEqual([100, 101]);
});

test('READ COMMITTED does not compare the reads before the first write', async () => {
  const client = await at('READ COMMITTED', 'BEGIN', read(1), add(2));
  await other.query(add(1));
  await client.query('COMMIT');
  expect(await balances()).toEqual([101, 101]);
});

test.each([
  ['a locking read', [`${read(2)} FOR UPDATE`]],
  [
    'a write to several tables',
    ['UPDATE account, note SET balance = 0, text = 0 WHERE account.id = note.id'],
  ],
  ['a generated key', ["INSERT INTO note (text) VALUES ('a')"]],
  ['the time', ['INSERT INTO note VALUES (1, NOW(6))']],
  ['the date', ['INSERT INTO note VALUES (1, CURRENT_DATE)']],
  ['chance', ['INSERT INTO note VALUES (1, RAND())']],
  ['a UUID', ['INSERT INTO note VALUES (1, UUID())']],
  ['a ninth write', Array.from({ length: optimisticWritesMax }, () => add(2, 0))],
  ['many reads', Array.from({ length: optimisticStatementsMax }, () => read(2))],
  ['a large statement', [`INSERT INTO note VALUES (1, '${'x'.repeat(65_500)}')`]],
  ['a streamed result', ["SELECT REPEAT('x', 1500000) FROM account"]],
  ['a schema change', ["SET ob_sql_dialect = 'sqlite'", 'CREATE TABLE child (id)']],
])('%s takes the writer, and keeps the earlier writes', async (_, statements) => {
  const client = await at('SERIALIZABLE', 'BEGIN', read(2), add(1));
  await other.query(add(1, 10));
  for (const sql of statements) await client.query(sql);
  expect(isHeld()).toBe(true);
  await client.query('COMMIT');
  expect(await balances()).toEqual([111, 100]);
});

test.each(
  [
    ['BEGIN IMMEDIATE'],
    ['BEGIN', 'SELECT * FROM account WHERE balance < NOW()'],
    ["SET ob_sql_dialect = 'sqlite'", 'CREATE TABLE child (id DEFAULT (random()))', 'BEGIN', add(1), read(1)],
    ["SET ob_sql_dialect = 'sqlite'", 'BEGIN', 'PRAGMA defer_foreign_keys = 1', add(1)],
    [
      "SET ob_sql_dialect = 'sqlite'",
      'CREATE TABLE child (id REFERENCES account DEFERRABLE INITIALLY DEFERRED)',
      'BEGIN',
      add(1),
    ],
  ].map(statements => [statements]),
)('the writer is held after %j', async statements => {
  await at('SERIALIZABLE', ...statements);
  expect(isHeld()).toBe(true);
});

test('a PRAGMA that it has read is compared too', async () => {
  const sqlite = "SET ob_sql_dialect = 'sqlite'";
  const client = await at('SERIALIZABLE', sqlite, 'BEGIN', 'PRAGMA user_version');
  await other.query(`${sqlite}; PRAGMA user_version = 1`);
  await expect(client.query('PRAGMA user_version = 1')).rejects.toMatchObject(conflict);
});

test('a read that failed on the snapshot makes any commit a conflict', async () => {
  const client = await at('SERIALIZABLE', 'BEGIN');
  await expect(client.query('SELECT (SELECT id FROM account)')).rejects.toMatchObject({ errno: 1242 });
  await other.query('DELETE FROM account WHERE id = 2');
  await client.query(add(1));
  await expect(client.query('COMMIT')).rejects.toMatchObject(conflict);
});

test("the client library's request id commits with the transaction", async () => {
  const [[slot]] = await rowsOf(other, 'CALL obstandby.allocate_request_slot()');
  const resolve = async (id: string) =>
    (await other.execute('CALL obstandby.resolve_request(?)', [id]))[0][0][0];
  const client = await at('SERIALIZABLE', 'BEGIN', add(1));
  await client.execute(`COMMIT${requestIdClause}`, [`${slot}.1`]);
  expect(await resolve(`${slot}.1`)).toBe('committed');
  await client.query(`BEGIN; ${add(2)}`);
  expect(await resolve(`${slot}.2`)).toBe('not committed');
  await expect(client.execute(`COMMIT${requestIdClause}`, [`${slot}.2`])).rejects.toThrow(/request/);
  expect(await balances()).toEqual([101, 100]);
});

test('a statement that fails has its usual error, and the transaction goes on', async () => {
  const client = await at('READ COMMITTED', 'BEGIN', add(1));
  const duplicate = { errno: 1062, message: expect.stringContaining("Duplicate entry '2'") };
  await expect(client.query('INSERT INTO account VALUES (3, 0), (2, 0)')).rejects.toMatchObject(duplicate);
  await client.query('COMMIT');
  expect(await balances()).toEqual([101, 100]);
});

test('the retry after a conflict takes the writer, and the transaction after it does not', async () => {
  const client = await at('SERIALIZABLE', 'BEGIN', read(1), add(2));
  await other.query(add(1));
  await expect(client.query('COMMIT')).rejects.toMatchObject(conflict);
  await client.query('ROLLBACK; BEGIN');
  expect(isHeld()).toBe(true);
  await client.query(`COMMIT; BEGIN; ${add(2)}`);
  await other.query(add(1));
});

test('a lock wait fails a statement alone, but ends the transaction at its COMMIT', async () => {
  const client = await at('READ COMMITTED', 'SET innodb_lock_wait_timeout = 1', 'BEGIN', add(1));
  await other.query('BEGIN');
  await expect(client.query(add(2))).rejects.toMatchObject({ errno: 1205 });
  await expect(client.query('COMMIT')).rejects.toMatchObject(conflict);
  await other.query('ROLLBACK');
  await client.query('BEGIN; COMMIT');
  expect(await balances()).toEqual([100, 100]);
});

test('a savepoint outlasts a lock wait of the first write', async () => {
  const client = await at('READ COMMITTED', 'SET innodb_lock_wait_timeout = 1', 'BEGIN', 'SAVEPOINT a');
  await other.query('BEGIN');
  await expect(client.query(add(1))).rejects.toMatchObject({ errno: 1205 });
  await other.query('ROLLBACK');
  await client.query(`${add(1)}; ROLLBACK TO a; ${add(2)}; COMMIT`);
  expect(await balances()).toEqual([100, 101]);
});

test('a drain does not wait for it, and ends it at its next statement', async () => {
  const clients = [await at('SERIALIZABLE', 'BEGIN', add(1)), await at('SERIALIZABLE', 'BEGIN', add(1))];
  await site().engine.drainWrites('a switchover', 600_000);
  const ended = { errno: 4012, sqlState: '25000' };
  await expect(clients[0].query(add(2))).rejects.toMatchObject(ended);
  await expect(clients[1].query('COMMIT')).rejects.toMatchObject(ended);
  site().engine.resumeWrites();
  await expect(clients[0].query('COMMIT')).rejects.toMatchObject(ended);
  await clients[1].query('COMMIT');
  expect(await balances()).toEqual([100, 100]);
});

test("the tenant's default applies to new and reset connections", async () => {
  const setting = 'SELECT @@ob_optimistic_transactions, @@global.ob_optimistic_transactions';
  expect(await rowsOf(other, setting)).toEqual([[0, 0]]);
  await expect(other.query('SET GLOBAL ob_optimistic_transactions = 2')).rejects.toMatchObject({
    errno: 1231,
  });
  expect((await other.query('SET GLOBAL ob_optimistic_transactions = ON'))[0]).toMatchObject({
    warningStatus: 0,
  });
  expect(await rowsOf(other, setting)).toEqual([[0, 1]]);
  const client = await connect();
  await client.query('SET ob_optimistic_transactions = OFF');
  await client.reset();
  await client.query('BEGIN');
  await client.query(add(1));
  await other.query('SET GLOBAL ob_optimistic_transactions = DEFAULT');
  expect(await rowsOf(await connect(), setting)).toEqual([[0, 0]]);
});
