/** Every kind of write against every way to be read-only, in both dialects. */
import type { Connection } from 'mysql2/promise';
import { beforeAll, expect, test } from 'vitest';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect, site } = useSqlClients();

beforeAll(async () => {
  const client = await connect({ multipleStatements: true });
  await client.query(`CREATE TABLE t (n INT); INSERT INTO t VALUES (1); CREATE TABLE u (n INT);
    CREATE USER viewer IDENTIFIED BY 'secret'; GRANT SELECT ON *.* TO viewer`);
});

const inBoth = [
  'INSERT INTO t VALUES (2)',
  'REPLACE INTO t VALUES (2)',
  'UPDATE t SET n = 2',
  'DELETE FROM t',
  'WITH x AS (SELECT 1) DELETE FROM t',
  'CREATE TABLE c (n INT)',
  'CREATE TABLE c AS SELECT n FROM t',
  'CREATE INDEX i ON t (n)',
  'CREATE VIEW v AS SELECT n FROM t',
  'ALTER TABLE t ADD COLUMN m INT',
  'DROP TABLE u',
  'TRUNCATE TABLE t',
  'VACUUM',
  'OPTIMIZE TABLE t',
  'ALTER DATABASE COLLATE utf8mb4_general_ci',
  "CREATE USER other IDENTIFIED BY 'x'",
  'GRANT INSERT ON *.* TO viewer',
  "SET GLOBAL ob_sql_dialect = 'sqlite'",
  'SET GLOBAL TRANSACTION ISOLATION LEVEL READ COMMITTED',
  'ALTER SYSTEM ARCHIVELOG',
];
const writes = {
  mysql: [
    ...inBoth,
    'ANALYZE TABLE t',
    'DROP TABLE t, u',
    'RENAME TABLE u TO w',
    'CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 1',
  ],
  sqlite: [
    ...inBoth,
    'ANALYZE',
    'REINDEX',
    'DELETE FROM t RETURNING n',
    'PRAGMA user_version = 3',
    'PRAGMA main."application_id"(3)',
    'PRAGMA incremental_vacuum',
    'PRAGMA optimize',
  ],
};

const ways = [
  'SET SESSION TRANSACTION READ ONLY',
  'SET TRANSACTION READ ONLY',
  'SET transaction_read_only = ON',
  'SET @@session.tx_read_only = 1',
  'SET autocommit = 0, transaction_read_only = 1',
  'START TRANSACTION READ ONLY',
  'START TRANSACTION READ ONLY; COMMIT AND CHAIN',
  'SET TRANSACTION READ ONLY; BEGIN',
  "SET ob_sql_dialect = 'sqlite'; PRAGMA query_only = ON",
  "SET ob_sql_dialect = 'sqlite'; BEGIN; PRAGMA query_only = ON",
];

const errorOf = (running: Promise<unknown>) =>
  running.then(
    () => 0,
    (error: { errno: number }) => error.errno,
  );

async function expectRefused(client: Connection, errno: number): Promise<void> {
  for (const [dialect, statements] of Object.entries(writes)) {
    await client.query(`SET ob_sql_dialect = '${dialect}'`);
    for (const sql of statements) {
      expect(await errorOf(client.query(sql)), sql).toBe(errno);
      expect(await errorOf(client.execute(sql)), sql).toBe(errno);
      expect(await errorOf(client.query(`SELECT 1; ${sql}`)), sql).toBe(errno);
    }
  }
  expect(await rowsOf(client, 'SELECT n FROM t')).toEqual([[1]]);
}

test.each(ways)('after %s, every write is refused', async way => {
  const client = await connect({ multipleStatements: true });
  await client.query(way);
  const family = client.execute('CALL obstandby.define_family(?, ?, ?, ?)', ['t', 'f', '1', '0']);
  expect(await errorOf(family)).toBe(1792);
  await expectRefused(client, 1792);
});

test.each([
  'SET GLOBAL read_only = ON',
  'SET @@global.super_read_only = 1',
  'SET read_only = 1',
  'SET GLOBAL TRANSACTION READ ONLY',
])('%s is refused, because it would stop no write', async sql => {
  const client = await connect();
  expect(await errorOf(client.query(sql))).toBe(1235);
  expect(await errorOf(client.query('SET GLOBAL read_only = OFF'))).toBe(0);
});

test('a user who may only SELECT writes nothing', async () => {
  const client = await connect({ multipleStatements: true, user: 'viewer@acme', password: 'secret' });
  await expectRefused(client, 1227);
});

test('READ WRITE overrides the session for one transaction, but not for what commits it first', async () => {
  const client = await connect({ multipleStatements: true });
  await client.query('SET tx_read_only = 1; START TRANSACTION READ WRITE; INSERT INTO u VALUES (1)');
  expect(await errorOf(client.query('DROP TABLE u'))).toBe(1792);
  await client.query('COMMIT; SET TRANSACTION READ WRITE; DELETE FROM u');
  expect(await errorOf(client.query('DELETE FROM u'))).toBe(1792);
  expect(await rowsOf(client, 'SELECT @@transaction_read_only')).toEqual([[1]]);
});

test('a read with autocommit uses up SET TRANSACTION READ ONLY', async () => {
  const client = await connect({ multipleStatements: true });
  expect(await errorOf(client.query('SET TRANSACTION READ ONLY; SELECT n FROM u; DELETE FROM u'))).toBe(0);
});

test('the engine refuses a write that was sent as a read', async () => {
  const session = site().engine.openSession();
  for (const sql of ['DELETE FROM t', 'WITH x AS (SELECT 1) DELETE FROM t']) {
    const running = session.execute({ sql, parameters: [], rowsMax: 0, readOnly: true });
    await expect(running).rejects.toMatchObject({ code: 'OBS_TENANT_READ_TRANSACTION' });
  }
  await session.close();
});
