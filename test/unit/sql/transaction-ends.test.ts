/** What a client sees of a transaction that the server has rolled back, and of its locks. */
import { type Connection, createConnection } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { status } from '../../../src/mysql/wire-constants.ts';
import { runScript } from '../../../src/sql/scripts/run-script.ts';
import { upgradableTransactionsMax } from '../../../src/tenant/limits.ts';
import { rootPassword } from '../../support/front-end.ts';
import { rowsOf } from '../../support/sql-clients.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let client: Connection;
let other: Connection;

const connect = async (): Promise<Connection> => {
  const login = { host: '127.0.0.1', port: server.port, user: 'root@acme', password: rootPassword };
  const connection = await createConnection({ ...login, rowsAsArray: true, multipleStatements: true });
  return connection.on('error', () => undefined);
};
const balance = async (connection = other) => (await rowsOf(connection, 'SELECT n FROM account'))[0][0];
const isOpen = async (): Promise<boolean> =>
  ((await client.query('DO 1'))[0].serverStatus & status.inTransaction) !== 0;
const untilWaiting = () => expect.poll(() => server.site.engine.writers.length).toBe(1);

async function drain(): Promise<void> {
  await server.site.engine.drainWrites('maintenance', 1);
  server.site.engine.resumeWrites();
}

beforeAll(async () => {
  server = await startWholeFrontEnd({}, { sizeBytesMax: 1_048_576 });
});
beforeEach(async () => {
  [client, other] = [await connect(), await connect()];
  await client.query(`DROP TABLE IF EXISTS account; CREATE TABLE account (n INT UNIQUE, pad LONGBLOB);
    INSERT INTO account (n) VALUES (100)`);
});
afterEach(() => {
  for (const connection of [client, other]) connection.destroy();
});
afterAll(() => server.stop());

describe.each([
  ['the size limit', 'INSERT INTO account (pad) VALUES (zeroblob(2000000))', 1114, /size limit/],
  ['OR ROLLBACK', 'INSERT OR ROLLBACK INTO account (n) VALUES (101)', 1062, /Duplicate entry/],
])('a transaction that %s has ended', (_, failing, errno, cause) => {
  beforeEach(async () => {
    await client.query("SET ob_sql_dialect = 'sqlite'; BEGIN; UPDATE account SET n = 101");
    await expect(client.query(failing)).rejects.toMatchObject({ errno });
  });
  const refusal = { errno: 6002, message: expect.stringMatching(cause) };

  test('stays open, and refuses statements and COMMIT with that cause', async () => {
    expect(await rowsOf(client, 'SELECT 1')).toEqual([[1]]);
    await expect(client.query('UPDATE account SET n = 102')).rejects.toMatchObject(refusal);
    await expect(balance(client)).rejects.toMatchObject(refusal);
    expect(await isOpen()).toBe(true);
    await expect(client.query('COMMIT')).rejects.toMatchObject(refusal);
    expect([await isOpen(), await balance(client)]).toEqual([false, 100]);
  });

  test('ends at ROLLBACK', async () => {
    await client.query('ROLLBACK; UPDATE account SET n = n + 5');
    expect(await balance()).toBe(105);
  });

  test('fails a BEGIN, which would commit it', async () => {
    await expect(client.query('BEGIN')).rejects.toMatchObject(refusal);
    await expect(client.query('UPDATE account SET n = 102')).rejects.toMatchObject(refusal);
    await client.query('BEGIN; UPDATE account SET n = n + 5; COMMIT');
    expect(await balance()).toBe(105);
  });
});

test('a ping, a prepare or SELECT 1 does not use up the error of a lost transaction', async () => {
  await client.query('BEGIN; UPDATE account SET n = 101');
  await drain();
  await client.ping();
  await client.prepare('SELECT n FROM account');
  await client.query('SELECT 1');
  expect(await isOpen()).toBe(true);
  await expect(client.query('COMMIT')).rejects.toMatchObject({ errno: 4012 });
});

test('the ROLLBACK of a lost transaction succeeds', async () => {
  await client.query('BEGIN; UPDATE account SET n = 101');
  await drain();
  await client.query('ROLLBACK');
  expect([await isOpen(), await balance()]).toEqual([false, 100]);
});

test('without autocommit, SERIALIZABLE blocks no writer at a read, and loses no update', async () => {
  await client.query('SET autocommit = 0');
  expect(await balance(client)).toBe(100);
  await other.query('UPDATE account SET n = 150');
  expect(await balance(client)).toBe(100);
  await expect(client.query('UPDATE account SET n = 90')).rejects.toMatchObject({ errno: 1213 });
  expect([await isOpen(), await balance()]).toEqual([false, 150]);
});

test('the third attempt of such a transaction takes the writer, so that it cannot lose for ever', async () => {
  await client.query('SET autocommit = 0');
  for (let attempt = 0; attempt < 2; attempt++) {
    await balance(client);
    await other.query('UPDATE account SET n = n + 1');
    await expect(client.query('UPDATE account SET n = 0')).rejects.toMatchObject({ errno: 1213 });
  }
  await balance(client);
  expect(server.site.engine.writers.held).toBe(true);
  await client.query('COMMIT; SELECT n FROM account');
  expect(server.site.engine.writers.held).toBe(false);
});

test('any number of such readers block no writer, and the oldest gives way', async () => {
  await client.query('SET autocommit = 0; SELECT n FROM account');
  for (let count = 0; count < upgradableTransactionsMax; count++) {
    const reader = await connect();
    onTestFinished(() => reader.destroy());
    await reader.query('SET autocommit = 0; SELECT n FROM account');
  }
  expect(server.site.engine.writers.held).toBe(false);
  await expect(balance(client)).rejects.toMatchObject({ errno: 1213 });
  expect(await balance(client)).toBe(100);
});

test('SET TRANSACTION is refused inside a transaction', async () => {
  await client.query('SET autocommit = 0; SELECT n FROM account');
  await expect(client.query('SET TRANSACTION READ ONLY')).rejects.toMatchObject({ errno: 1568 });
});

test('a schema change after a savepoint is part of the transaction', async () => {
  await client.query("SET ob_sql_dialect = 'sqlite'; SET autocommit = 0; SELECT n FROM account; SAVEPOINT s");
  await client.query('ALTER TABLE account ADD COLUMN note TEXT; ROLLBACK TO s; COMMIT');
  await expect(other.query('SELECT note FROM account')).rejects.toMatchObject({ errno: 1054 });
});

test('a schema change after such a read commits by itself', async () => {
  await client.query("SET ob_sql_dialect = 'sqlite'; SET autocommit = 0; SELECT n FROM account");
  await client.query('ALTER TABLE account ADD COLUMN note TEXT');
  expect([await isOpen(), await rowsOf(other, 'SELECT note FROM account')]).toEqual([false, [[null]]]);
});

test('a transaction keeps the writer while it turns foreign keys off', async () => {
  await client.query('BEGIN; SELECT n FROM account');
  const deposit = other.query('UPDATE account SET n = n + 50');
  await untilWaiting();
  await client.query('SET foreign_key_checks = 0; UPDATE account SET n = 90; COMMIT');
  await deposit;
  expect(await balance()).toBe(140);
});

describe('LOCK TABLES … WRITE', () => {
  const timedOut = { errno: 1205 };
  beforeEach(async () => {
    await other.query("SET ob_sql_dialect = 'sqlite'");
    await other.query('PRAGMA busy_timeout = 200');
    await other.query("SET ob_sql_dialect = 'mysql'");
  });

  test.each([
    'UPDATE account SET n = 0',
    'SELECT n FROM account',
    'BEGIN',
    'LOCK TABLES account READ LOCAL',
    'LOCK TABLES account WRITE',
    'BEGIN; DELETE FROM account; COMMIT',
  ])('makes %s wait', async statement => {
    await client.query('LOCK TABLES account WRITE; COMMIT');
    await expect(other.query(statement)).rejects.toMatchObject(timedOut);
    await other.query('SELECT 1');
    await client.query('UNLOCK TABLES');
    await other.query(statement);
  });

  test('is refused to a user who may only read', async () => {
    await client.query("CREATE USER reader IDENTIFIED BY 'secret'; GRANT SELECT ON *.* TO reader");
    await other.changeUser({ user: 'reader@acme', password: 'secret' });
    await expect(other.query('LOCK TABLES account WRITE')).rejects.toMatchObject({ errno: 1227 });
  });

  test('waits for an open transaction', async () => {
    await client.query('BEGIN');
    await expect(other.query('LOCK TABLES account WRITE')).rejects.toMatchObject(timedOut);
    await client.query('UPDATE account SET n = 1; COMMIT; UPDATE account SET n = 2');
  });

  test('lets its holder commit and change tables, while a migration waits', async () => {
    await client.query('LOCK TABLES account WRITE');
    const script = { sql: 'UPDATE account SET n = n * 2', migration: 'double' };
    const migrated = runScript(server.frontEnd, server.tenant, script);
    await client.query('UPDATE account SET n = 101; ALTER TABLE account MODIFY n BIGINT');
    client.destroy();
    await migrated;
    expect(await balance()).toBe(202);
  });

  test('is lost in a role change, and its holder is told', async () => {
    await client.query('LOCK TABLES account WRITE');
    await server.site.engine.demote();
    await server.site.engine.promote();
    await other.query('UPDATE account SET n = 150');
    await client.query('ROLLBACK');
    await expect(client.query('UPDATE account SET n = 101')).rejects.toThrow('OBS_SQL_LOCKS_LOST');
    expect(await balance()).toBe(150);
  });
});

test('a locking read is refused in a read-only transaction, where it would lock nothing', async () => {
  await client.query('START TRANSACTION READ ONLY');
  await expect(client.query('SELECT n FROM account FOR UPDATE')).rejects.toMatchObject({ errno: 1792 });
  expect(await rowsOf(client, 'SELECT n FROM account LOCK IN SHARE MODE')).toEqual([[100]]);
});

test('a read lock keeps its snapshot through a COMMIT', async () => {
  await client.query('SET autocommit = 0; LOCK TABLES account READ LOCAL; COMMIT; SET autocommit = 1');
  await other.query('UPDATE account SET n = 150');
  expect(await balance(client)).toBe(100);
  await client.query('UNLOCK TABLES');
  expect(await balance(client)).toBe(150);
});
