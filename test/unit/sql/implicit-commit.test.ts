/**
 * Which statements commit the open transaction by themselves, and what savepoints are told when there is
 * none, by MySQL's protocol, over a real engine.
 */
import { createConnection, type Connection, type RowDataPacket } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { rootPassword } from '../../support/front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let client: Connection;

beforeAll(async () => {
  server = await startWholeFrontEnd();
});
const connect = () =>
  createConnection({ host: '127.0.0.1', port: server.port, user: 'root@acme', password: rootPassword });
beforeEach(async () => {
  client = await connect();
  await client.query('DROP TABLE IF EXISTS t');
  await client.query('CREATE TABLE t (id INT PRIMARY KEY)');
  await client.query('INSERT INTO t VALUES (1)');
});
afterEach(() => client.destroy());
afterAll(() => server.stop());

/** Rows that a ROLLBACK brings back when `statement` came after they were deleted. */
async function broughtBack(statement: string): Promise<number> {
  await client.query('DELETE FROM t');
  await client.query(statement);
  await client.query('ROLLBACK');
  const [rows] = await client.query<RowDataPacket[]>('SELECT id FROM t');
  return rows.length;
}

test.each([
  'SHOW GRANTS',
  'SHOW GRANTS FOR root',
  'SHOW TABLES',
  'SHOW CREATE TABLE t',
  'SHOW WARNINGS',
  'EXPLAIN SELECT id FROM t',
  'SELECT TABLE_NAME FROM information_schema.TABLES',
  'SET autocommit = 1',
  'SET autocommit = 0',
  'SET foreign_key_checks = 1',
  "SET sql_mode = 'ANSI'",
  'SET @a = 1',
  'USE acme',
  'DO 1',
  'DROP TEMPORARY TABLE IF EXISTS t',
])('%s leaves the transaction open', async statement => {
  await client.query('BEGIN');
  expect(await broughtBack(statement)).toBe(1);
});

test.each([
  'CREATE TABLE IF NOT EXISTS t (id INT)',
  'ANALYZE TABLE t',
  'FLUSH TABLES',
  'ALTER TABLE t DISABLE KEYS',
  'DROP VIEW IF EXISTS t',
  "CREATE USER IF NOT EXISTS clerk IDENTIFIED BY 'pw'",
  'GRANT SELECT ON *.* TO root',
  'BEGIN',
])('%s commits it', async statement => {
  await client.query('BEGIN');
  expect(await broughtBack(statement)).toBe(0);
});

test('READ ONLY without a scope is the next transaction’s alone, and none’s that asks to write', async () => {
  const mayWrite = async (begin: string): Promise<boolean> => {
    await client.query(begin);
    const writes = await client.query('DELETE FROM t').then(
      () => true,
      (error: unknown) => {
        expect(error).toMatchObject({ errno: 1792 });
        return false;
      },
    );
    await client.query('ROLLBACK');
    return writes;
  };
  await client.query('SET TRANSACTION READ ONLY');
  expect([await mayWrite('BEGIN'), await mayWrite('BEGIN')]).toEqual([false, true]);
  await client.query('SET TRANSACTION READ ONLY');
  expect([await mayWrite('START TRANSACTION READ WRITE'), await mayWrite('BEGIN')]).toEqual([true, true]);
  await client.query('SET SESSION TRANSACTION READ ONLY');
  expect([await mayWrite('BEGIN'), await mayWrite('START TRANSACTION READ WRITE')]).toEqual([false, true]);
  await client.query('SET TRANSACTION READ WRITE');
  expect([await mayWrite('BEGIN'), await mayWrite('BEGIN')]).toEqual([true, false]);
});

test('COMMIT and ROLLBACK end a transaction that has only read, and what was set for it', async () => {
  await client.query('SET autocommit = 0');
  for (const end of ['COMMIT', 'ROLLBACK']) {
    await client.query('SET TRANSACTION READ ONLY');
    await client.query('SELECT id FROM t');
    await client.query(end);
    await client.query('INSERT INTO t VALUES (2)');
    await client.query('ROLLBACK');
  }
});

test('a restore commits with the locks of its tables, also without autocommit', async () => {
  await client.query('SET autocommit = 0');
  await client.query('INSERT INTO t VALUES (2)');
  await client.query('LOCK TABLES t WRITE');
  await client.query('ROLLBACK');
  await client.query('INSERT INTO t VALUES (3)');
  await client.query('UNLOCK TABLES');
  await client.query('INSERT INTO t VALUES (4)');
  // No table remains locked after UNLOCK TABLES or after BEGIN.
  await client.query('UNLOCK TABLES');
  await client.query('ROLLBACK');
  await client.query('LOCK TABLES t WRITE');
  await client.query('BEGIN');
  await client.query('INSERT INTO t VALUES (5)');
  await client.query('UNLOCK TABLES');
  expect(await rowsLeft('t')).toBe(3);
});

test('tables that are locked to be read show one state until they are unlocked; nobody else waits', async () => {
  const writer = await connect();
  const count = async (): Promise<unknown> => {
    const [[row]] = await client.query<RowDataPacket[]>('SELECT count(*) AS n FROM t');
    return row?.['n'];
  };
  let rows = 1;
  await client.query('LOCK TABLES t READ LOCAL');
  expect(await count()).toBe(rows);
  await writer.query(`INSERT INTO t VALUES (${rows + 1})`);
  expect(await count()).toBe(rows);
  await client.query('UNLOCK TABLES');
  rows++;
  expect(await count()).toBe(rows);
  // A dump may take its snapshot under the lock and keep using it afterwards.
  await client.query('LOCK TABLES t READ LOCAL');
  await client.query('START TRANSACTION WITH CONSISTENT SNAPSHOT');
  expect(await count()).toBe(rows);
  await client.query('UNLOCK TABLES');
  await writer.query('INSERT INTO t VALUES (10)');
  expect(await count()).toBe(rows);
  await client.query('LOCK TABLES t READ LOCAL');
  await client.query('LOCK TABLES t WRITE');
  await client.query('INSERT INTO t VALUES (11)');
  await client.query('UNLOCK TABLES');
  expect(await count()).toBe(rows + 2);
  writer.destroy();
});

test('autocommit commits when it is switched on', async () => {
  await client.query('SET autocommit = 0');
  expect(await broughtBack('SET autocommit = 1')).toBe(0);
});

/** `child` points at a row of `parent`, which is looked at when a transaction commits. */
async function makeFamily(): Promise<void> {
  for (const table of ['child', 'parent']) await client.query(`DROP TABLE IF EXISTS ${table}`);
  await client.query('CREATE TABLE parent (id INT PRIMARY KEY AUTO_INCREMENT)');
  await client.query(
    'CREATE TABLE child (id INT, FOREIGN KEY (id) REFERENCES parent (id) DEFERRABLE INITIALLY DEFERRED)',
  );
  await client.query('INSERT INTO parent VALUES (1)');
  await client.query('INSERT INTO child VALUES (1)');
}

/** What a client finds that comes after this one has gone. */
async function rowsLeft(table: string): Promise<number> {
  client.destroy();
  client = await connect();
  const [rows] = await client.query<RowDataPacket[]>(`SELECT id FROM ${table}`);
  return rows.length;
}

test('foreign keys are switched off before a transaction writes, or not at all', async () => {
  for (const table of ['child', 'parent']) await client.query(`DROP TABLE IF EXISTS ${table}`);
  await client.query('CREATE TABLE parent (id INT PRIMARY KEY)');
  await client.query(
    'CREATE TABLE child (id INT, FOREIGN KEY (id) REFERENCES parent (id) ON DELETE CASCADE)',
  );
  await client.query('INSERT INTO parent VALUES (1)');
  await client.query('INSERT INTO child VALUES (1)');
  const renew = async (): Promise<void> => {
    await client.query('DELETE FROM parent WHERE id = 1');
    await client.query('INSERT INTO parent VALUES (1)');
  };
  const checks = async (): Promise<unknown> =>
    (await client.query<RowDataPacket[]>('SELECT @@foreign_key_checks AS checks'))[0][0]?.['checks'];
  for (const first of ['INSERT INTO parent VALUES (3)', 'SELECT id FROM parent FOR UPDATE', 'SAVEPOINT s']) {
    await client.query('BEGIN');
    await client.query(first);
    await expect(client.query('SET foreign_key_checks = 0')).rejects.toMatchObject({ errno: 1568 });
    expect(await checks()).toBe(1);
    await client.query('ROLLBACK');
  }
  // Clients do this to empty a database or load fixtures.
  for (const end of ['ROLLBACK', 'COMMIT']) {
    await client.query('BEGIN');
    await client.query('SELECT id FROM parent');
    await client.query('SET foreign_key_checks = 0');
    expect(await checks()).toBe(0);
    await renew();
    await client.query('INSERT INTO parent VALUES (4)');
    await client.query('SET foreign_key_checks = 1');
    await client.query(end);
    const [found] = await client.query<RowDataPacket[]>('SELECT id FROM parent WHERE id = 4');
    expect(found.length).toBe(end === 'COMMIT' ? 1 : 0);
  }
  await expect(client.query('INSERT INTO child VALUES (2)')).rejects.toMatchObject({ errno: 1452 });
  await client.query('SET foreign_key_checks = 0');
  await client.query('BEGIN');
  await client.query('SET foreign_key_checks = 0');
  await renew();
  await client.query('SET foreign_key_checks = 1');
  await client.query('COMMIT');
  await expect(client.query('INSERT INTO child VALUES (2)')).rejects.toMatchObject({ errno: 1452 });
  expect(await rowsLeft('child')).toBe(1);
});

test('the connection closes when the commit of switching autocommit on is refused', async () => {
  await makeFamily();
  await client.query('SET autocommit = 0');
  await client.query('DELETE FROM parent');
  await expect(client.query('SET autocommit = 1')).rejects.toThrow(/foreign key/i);
  await expect(client.ping()).rejects.toMatchObject({ fatal: true });
  expect(await rowsLeft('parent')).toBe(1);
});

test.each([0, 1])(
  'with autocommit %i a nested transaction learns that the one around it is gone',
  async autocommit => {
    const { engine } = server.site;
    await client.query(`SET autocommit = ${autocommit}`);
    await client.query('BEGIN');
    await client.query('INSERT INTO t VALUES (2)');
    await client.query('SAVEPOINT s');
    await engine.drainWrites('maintenance', 1);
    engine.resumeWrites();
    await expect(client.query('INSERT INTO t VALUES (3)')).rejects.toMatchObject({ errno: 4012 });
    for (const sql of ['ROLLBACK TO SAVEPOINT s', 'RELEASE SAVEPOINT s', 'INSERT INTO t VALUES (5)'])
      await expect(client.query(sql)).rejects.toMatchObject({ errno: 4012, sqlState: '25000' });
    // The failed statements began no transaction, so other connections can write.
    const other = await connect();
    await other.query('INSERT INTO t VALUES (4)');
    other.destroy();
    expect(await rowsLeft('t')).toBe(2);
  },
);

test('a savepoint outside a transaction is OK, and is not there afterwards', async () => {
  await client.query('SAVEPOINT s');
  await expect(client.query('RELEASE SAVEPOINT s')).rejects.toMatchObject({ errno: 1305 });
});
