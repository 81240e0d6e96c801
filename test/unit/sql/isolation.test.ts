/** What each isolation level guarantees, and whom it keeps waiting. Real engine, real log, real clients. */
import type { Connection } from 'mysql2/promise';
import { beforeEach, expect, test } from 'vitest';
import { readSetStatementsMax, upgradableTransactionsMax } from '../../../src/tenant/limits.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';
import { until } from '../../support/wait.ts';

const { connect, site } = useSqlClients();
const conflict = { errno: 1213, sqlState: '40001' };
const weakerLevels = ['READ COMMITTED', 'REPEATABLE READ'];
/** This connection is in autocommit mode. */
let other: Connection;

async function at(level: string, ...statements: string[]): Promise<Connection> {
  const client = await connect({ multipleStatements: true });
  await client.query([`SET SESSION TRANSACTION ISOLATION LEVEL ${level}`, ...statements].join(';'));
  return client;
}

const valueOf = async (client: Connection, sql: string) => (await rowsOf(client, sql))[0]?.[0];
const balance = (client: Connection, id: number, lock = '') =>
  valueOf(client, `SELECT balance FROM account WHERE id = ${id} ${lock}`);
const add = (client: Connection, id: number, amount: number) =>
  client.query(`UPDATE account SET balance = balance + ${amount} WHERE id = ${id}`);

beforeEach(async () => {
  other = await connect({ multipleStatements: true });
  await other.query(`DROP TABLE IF EXISTS child, account; CREATE TABLE account (id INT PRIMARY KEY, balance INT);
    INSERT INTO account VALUES (1, 100), (2, 100), (3, 100), (4, 100)`);
});

test.each(['BEGIN', 'SET autocommit = 0'])(
  'after %s, REPEATABLE READ keeps the snapshot of its first read and blocks no writer',
  async begin => {
    const client = await at('REPEATABLE READ', begin, 'SELECT 1');
    await add(other, 1, 1);
    expect(await balance(client, 1)).toBe(101);
    await other.query('UPDATE account SET balance = 0; INSERT INTO account VALUES (5, 0)');
    expect(await rowsOf(client, 'SELECT count(*), sum(balance) FROM account')).toEqual([[4, '401']]);
    await client.query('COMMIT');
    expect(await balance(client, 1)).toBe(0);
  },
);

test.each([
  ['READ COMMITTED', 'BEGIN IMMEDIATE'],
  ['REPEATABLE READ', 'BEGIN EXCLUSIVE TRANSACTION'],
])('at %s, %s takes the writer at once', async (level, begin) => {
  const client = await at(level, begin);
  await other.query('SET innodb_lock_wait_timeout = 1');
  await expect(add(other, 1, 1)).rejects.toMatchObject({ errno: 1205 });
  await client.query('COMMIT');
  await add(other, 1, 1);
});

test('WITH CONSISTENT SNAPSHOT takes it at once, and may write with READ WRITE', async () => {
  const client = await at('REPEATABLE READ', 'START TRANSACTION WITH CONSISTENT SNAPSHOT, READ WRITE');
  await add(other, 1, 1);
  await client.query('SAVEPOINT a');
  expect(await balance(client, 1)).toBe(100);
  await expect(add(client, 2, 1)).rejects.toMatchObject(conflict);
});

test.each([
  [
    'a lost update',
    'SELECT balance FROM account WHERE id = 1',
    'UPDATE account SET balance = 7 WHERE id = 1',
  ],
  ['write skew', 'SELECT sum(balance) FROM account', 'UPDATE account SET balance = 0 WHERE id = 2'],
  ['a phantom', 'SELECT id FROM account WHERE id > 4', 'INSERT INTO account VALUES (5, 0)'],
  ['a dropped column', 'SELECT balance FROM account', 'ALTER TABLE account DROP COLUMN balance'],
])('REPEATABLE READ refuses %s with 1213, and rolls back', async (_, read, change) => {
  for (const write of ['DELETE FROM account WHERE id = 1', 'SELECT id FROM account FOR UPDATE']) {
    await other.query(`DROP TABLE account; CREATE TABLE account (id INT PRIMARY KEY, balance INT);
      INSERT INTO account VALUES (1, 100), (2, 100)`);
    const client = await at('REPEATABLE READ', 'BEGIN', read);
    await other.query(change);
    await expect(client.query(write)).rejects.toMatchObject(conflict);
    await other.query('DELETE FROM account WHERE id = 2');
    expect(await rowsOf(client, 'SELECT id FROM account WHERE id < 3')).toEqual([[1]]);
  }
});

test('REPEATABLE READ writes after commits that changed nothing it has read', async () => {
  const client = await at('REPEATABLE READ', 'BEGIN', 'SELECT RAND()', 'SET foreign_key_checks = 0');
  expect(await balance(client, 1)).toBe(100);
  await add(other, 2, 5);
  await add(client, 1, 1);
  await add(client, 2, 1);
  expect(await balance(other, 1)).toBe(100);
  await client.query('COMMIT');
  expect([await balance(other, 1), await balance(other, 2)]).toEqual([101, 106]);
});

test('switching foreign keys off keeps the snapshot, and applies to the writes', async () => {
  await other.query('CREATE TABLE child (id INT, FOREIGN KEY (id) REFERENCES account (id))');
  const client = await at('REPEATABLE READ', 'BEGIN', 'SELECT * FROM child', 'SET foreign_key_checks = 0');
  await add(other, 1, 1);
  expect(await balance(client, 1)).toBe(100);
  await add(other, 1, -1);
  await client.query('INSERT INTO child VALUES (99); COMMIT');
});

test('with too many reads to compare, any commit is a conflict, and only a commit', async () => {
  const reads = Array.from({ length: readSetStatementsMax + 1 }, () => 'SELECT id FROM account WHERE id = 1');
  const [first, second] = [
    await at('REPEATABLE READ', 'BEGIN', ...reads),
    await at('REPEATABLE READ', 'BEGIN', ...reads),
  ];
  await add(first, 2, 1);
  await first.query('COMMIT');
  await expect(add(second, 3, 1)).rejects.toMatchObject(conflict);
});

test('a read that would never end on the new data counts as changed', async () => {
  const count = `WITH RECURSIVE n (i) AS (SELECT balance FROM account WHERE id = 1
    UNION ALL SELECT i + 1 FROM n WHERE i <> 100) SELECT count(*) FROM n`;
  const client = await at('REPEATABLE READ', 'BEGIN', count);
  await add(other, 1, 1);
  await expect(add(client, 2, 1)).rejects.toMatchObject(conflict);
});

test('a transaction that finds no free reader takes the writer instead, and leaves room for a dump', async () => {
  const readers = Array.from({ length: upgradableTransactionsMax }, () => site().engine.openSession());
  await Promise.all(readers.map(reader => reader.begin('read')));
  const client = await at('REPEATABLE READ', 'BEGIN', 'SELECT * FROM account');
  await other.query('START TRANSACTION READ ONLY');
  await Promise.all(readers.map(reader => reader.close()));
  const waiting = site().engine.openSession();
  await expect(waiting.begin('write', { lockWaitMs: 1 })).rejects.toMatchObject({
    code: 'OBS_TENANT_LOCK_WAIT',
  });
  await client.query('COMMIT');
  await waiting.close();
});

test.each(weakerLevels)('at %s, savepoints take no writer, and hold once it is taken', async level => {
  const client = await at(level, 'BEGIN', 'SAVEPOINT a', 'SAVEPOINT b', 'SAVEPOINT c', 'ROLLBACK TO B');
  await expect(client.query('RELEASE SAVEPOINT c')).rejects.toMatchObject({ errno: 1305 });
  await client.query('SELECT * FROM account WHERE id = 1; RELEASE SAVEPOINT b');
  await add(other, 2, 1);
  await add(client, 1, 1);
  await expect(client.query('ROLLBACK TO b')).rejects.toMatchObject({ errno: 1305 });
  await client.query('ROLLBACK TO a');
  await add(client, 3, 1);
  await client.query('COMMIT AND CHAIN; SAVEPOINT d; COMMIT; BEGIN');
  await expect(client.query('ROLLBACK TO d')).rejects.toMatchObject({ errno: 1305 });
  expect((await rowsOf(other, 'SELECT balance FROM account')).flat()).toEqual([100, 101, 101, 100]);
});

test('AND CHAIN keeps a level that was set for one transaction', async () => {
  const once = 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ';
  const client = await at('READ COMMITTED', once, 'BEGIN', 'COMMIT AND CHAIN', 'SELECT * FROM account');
  await add(other, 1, 1);
  expect(await balance(client, 1)).toBe(100);
  await client.query('COMMIT; BEGIN; SELECT * FROM account');
  await add(other, 1, 1);
  expect(await balance(client, 1)).toBe(102);
});

test("the tenant's default applies to new connections, and again after a reset", async () => {
  const levels = 'SELECT @@transaction_isolation, @@tx_isolation, @@global.transaction_isolation';
  await expect(other.query("SET GLOBAL tx_isolation = 'CHAOS'")).rejects.toMatchObject({ errno: 1231 });
  await other.query('SET GLOBAL TRANSACTION ISOLATION LEVEL READ COMMITTED');
  expect(await rowsOf(other, 'SHOW WARNINGS')).toEqual([]);
  expect(await rowsOf(other, levels)).toEqual([['SERIALIZABLE', 'SERIALIZABLE', 'READ-COMMITTED']]);
  const client = await connect();
  await client.query('BEGIN');
  await add(other, 1, 1);
  for (const reset of [() => client.query('SET transaction_isolation = DEFAULT'), () => client.reset()]) {
    await client.query("SET tx_isolation = 'SERIALIZABLE'");
    await reset();
    expect(await rowsOf(client, levels)).toEqual([['READ-COMMITTED', 'READ-COMMITTED', 'READ-COMMITTED']]);
  }
  expect(await rowsOf(client, 'SHOW TABLES')).toEqual([['account']]);
  await other.query('SET GLOBAL transaction_isolation = DEFAULT');
  expect(await valueOf(await connect(), 'SELECT @@transaction_isolation')).toBe('SERIALIZABLE');
});

test('a drain does not wait for a snapshot, and refuses its write', async () => {
  const client = await at('REPEATABLE READ', 'BEGIN', 'SELECT * FROM account');
  await site().engine.drainWrites('a test', 60_000);
  await expect(add(client, 1, 1)).rejects.toThrow(/a test/);
  expect(await balance(client, 1)).toBe(100);
  site().engine.resumeWrites();
  await add(client, 1, 1);
  await client.query('COMMIT');
  expect(await balance(other, 1)).toBe(101);
});

test('a snapshot is read while later commits wait for their quorum', async () => {
  const client = await at('REPEATABLE READ', 'BEGIN', 'SELECT * FROM account');
  const { log } = site();
  log.hold();
  const before = log.appended.length;
  const adding = add(other, 1, 1);
  await until(() => log.appended.slice(before).some(({ kind }) => kind === 'redo'));
  expect(await balance(client, 1)).toBe(100);
  await client.query('COMMIT');
  await log.release();
  await adding;
});

test.each([
  ['READ COMMITTED', 'FOR UPDATE'],
  ['REPEATABLE READ', 'FOR UPDATE'],
  ['REPEATABLE READ', ''],
  ['SERIALIZABLE', ''],
])('concurrent transfers at %s %s lose no update', async (level, lock) => {
  const expected = [100, 100, 100, 100];
  const transfer = async (client: Connection, from: number, to: number): Promise<void> => {
    await client.query('BEGIN');
    const [source, target] = [await balance(client, from + 1, lock), await balance(client, to + 1, lock)];
    await client.query('UPDATE account SET balance = ? WHERE id = ?', [Number(source) - from - 1, from + 1]);
    await client.query('UPDATE account SET balance = ? WHERE id = ?', [Number(target) + from + 1, to + 1]);
    await client.query('COMMIT');
    expected[from] = Number(expected[from]) - from - 1;
    expected[to] = Number(expected[to]) + from + 1;
  };
  const work = async (first: number): Promise<void> => {
    const client = await at(level);
    for (let done = 0; done < 10;) {
      try {
        await transfer(client, (first + done) % 4, (first + done + 1) % 4);
        done++;
      } catch (error) {
        expect([level, lock, error]).toMatchObject(['REPEATABLE READ', '', conflict]);
      }
    }
  };
  const audit = async (): Promise<void> => {
    const client = await at('REPEATABLE READ');
    for (let round = 0; round < 10; round++) {
      await client.query('BEGIN');
      let sum = 0;
      for (const id of [1, 2, 3, 4]) sum += Number(await balance(client, id));
      expect(sum).toBe(400);
    }
  };
  await Promise.all([audit(), ...[0, 1, 2, 3].map(work)]);
  expect((await rowsOf(other, 'SELECT balance FROM account')).flat()).toEqual(expected);
});
