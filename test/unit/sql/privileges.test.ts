/** What users without every privilege may do, by MySQL's protocol, over a real engine. */
import { type Connection, createConnection } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { rootPassword } from '../../support/front-end.ts';
import { rowOf } from '../../support/test-proxy.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let root: Connection;
const connections: Connection[] = [];

beforeAll(async () => {
  server = await startWholeFrontEnd();
  root = await connect('root', rootPassword);
  await root.query('CREATE TABLE customer (id INTEGER PRIMARY KEY, secret TEXT)');
  await root.query("INSERT INTO customer VALUES (1, 'hidden')");
});

afterEach(() => {
  for (const connection of connections.splice(0)) connection.destroy();
});

afterAll(async () => {
  root.destroy();
  await server.stop();
});

const connect = (user: string, password: string): Promise<Connection> =>
  createConnection({ host: '127.0.0.1', port: server.port, user: `${user}@acme`, password });

/** A connection of a new user with these privileges. */
async function userWith(name: string, privileges: string): Promise<Connection> {
  await root.query(`CREATE USER ${name} IDENTIFIED BY 'pw'`);
  if (privileges !== '') await root.query(`GRANT ${privileges} ON *.* TO ${name}`);
  const connection = await connect(name, 'pw');
  connections.push(connection);
  return connection;
}

const denied = { errno: 1227 };

test('rights taken from a user who is connected cannot be taken back by him', async () => {
  const bob = await userWith('bob', 'ALL, GRANT OPTION');
  await root.query('REVOKE ALL ON *.* FROM bob');
  await expect(bob.query('GRANT ALL ON *.* TO bob')).rejects.toMatchObject(denied);
  await root.query('GRANT ALL ON *.* TO bob');
  await root.query('ALTER USER bob ACCOUNT LOCK');
  await expect(bob.query('ALTER USER bob ACCOUNT UNLOCK')).rejects.toMatchObject(denied);
  await root.query('DROP USER bob');
  await expect(bob.query("CREATE USER eve IDENTIFIED BY 'pw'")).rejects.toMatchObject(denied);
  await expect(bob.query('SHOW GRANTS FOR root')).rejects.toMatchObject(denied);
});

test('who may read nothing sees the schema, and no table by way of a condition on it', async () => {
  const guest = await userWith('guest', '');
  for (const text of [
    "SHOW TABLES WHERE 'hidden' IN (SELECT secret FROM customer)",
    "SHOW TABLES WHERE (1, 'hidden') IN customer",
    "SHOW COLUMNS FROM customer WHERE (1, 'hidden') NOT IN `customer`",
    'SHOW INDEX FROM customer WHERE EXISTS (SELECT 1 FROM customer)',
    'EXPLAIN SELECT secret FROM customer',
  ])
    await expect(guest.query(text), text).rejects.toMatchObject(denied);
  for (const text of [
    'SHOW TABLES WHERE 0 UNION SELECT secret FROM customer',
    'SHOW TABLE STATUS WHERE 0 UNION ALL SELECT secret, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18 FROM customer',
    "SHOW VARIABLES WHERE 0 UNION SELECT secret, '' FROM customer",
  ])
    await expect(guest.query(text), text).rejects.toMatchObject({ errno: 1064 });
  for (const text of [
    "SHOW TABLES WHERE Tables_in_acme IN ('customer', 'select')",
    "SHOW TABLES IN acme LIKE 'cust%'",
    "SHOW COLUMNS FROM customer WHERE Field = 'secret'",
    "SHOW VARIABLES WHERE Variable_name = 'autocommit'",
    "DESCRIBE customer 'secret'",
  ])
    expect((await guest.query(text))[0], text).toHaveLength(1);
});

const mayNot = async (user: Connection, texts: readonly string[]): Promise<void> => {
  for (const text of texts) await expect(user.query(text), text).rejects.toMatchObject(denied);
};

test('INSERT alone neither overwrites, deletes nor reads', async () => {
  const writer = await userWith('writer', 'INSERT');
  await mayNot(writer, [
    "REPLACE INTO customer VALUES (1, 'x')",
    "INSERT OR REPLACE INTO customer VALUES (1, 'x')",
    "INSERT INTO customer VALUES (1, 'x') ON DUPLICATE KEY UPDATE secret = 'x'",
    "INSERT INTO customer VALUES (1, 'x') ON CONFLICT DO UPDATE SET secret = 'x'",
    "INSERT INTO customer VALUES (9, '') RETURNING (SELECT secret FROM customer LIMIT 1)",
    "INSERT INTO customer VALUES (9, '') RETURNING id",
    'INSERT INTO customer SELECT id + 10, secret FROM customer',
    "INSERT INTO customer VALUES ((1, 'hidden') IN customer, '')",
    'WITH `replace` AS (SELECT 1) DELETE FROM customer',
    'WITH replace AS (SELECT 1) DELETE FROM customer',
    'WITH a (x) AS (SELECT 1), insert AS (SELECT 2) UPDATE customer SET secret = 1',
    "WITH a AS (SELECT 1) REPLACE INTO customer VALUES (1, 'x')",
  ]);
  await writer.query("INSERT INTO customer VALUES (2, 'new')");
  await writer.query("INSERT IGNORE INTO customer VALUES (2, 'other')");
  expect((await root.query('SELECT * FROM customer'))[0]).toEqual([
    { id: 1, secret: 'hidden' },
    { id: 2, secret: 'new' },
  ]);
});

test('who may change rows but not read them names no column of theirs', async () => {
  await root.query('CREATE TABLE counter (id INTEGER PRIMARY KEY, n INTEGER)');
  const blind = await userWith('blind', 'INSERT, UPDATE, DELETE, DDL');
  await mayNot(blind, [
    'UPDATE counter SET n = 1 WHERE id = 1',
    'UPDATE counter SET n = n + 1',
    'UPDATE counter SET n = 1, id = (SELECT 1)',
    'UPDATE counter SET n = 1 ORDER BY id LIMIT 1',
    'DELETE FROM counter WHERE n = 1',
    'DELETE FROM counter RETURNING n',
    'INSERT INTO counter VALUES (1, 1) ON DUPLICATE KEY UPDATE n = n + VALUES(n)',
    'INSERT INTO counter VALUES (1, 1) ON DUPLICATE KEY UPDATE n = counter.n + 1',
    'INSERT INTO counter VALUES (1, 1) ON DUPLICATE KEY UPDATE counter.n = counter.n + 1',
    'INSERT INTO counter VALUES (1, 1) ON DUPLICATE KEY UPDATE n = (VALUES(n + 0))',
    'CREATE TABLE copy AS SELECT * FROM customer',
    'CREATE VIEW shown AS SELECT * FROM customer',
  ]);
  await blind.query('INSERT INTO counter VALUES (1, 1)');
  await blind.query('INSERT INTO counter VALUES (1, 2) ON DUPLICATE KEY UPDATE n = VALUES(n), id = 1');
  await blind.query('INSERT INTO counter VALUES (1, 3) AS new ON DUPLICATE KEY UPDATE n = abs(new.n)');
  await blind.query('REPLACE INTO counter VALUES (2, 2)');
  expect((await root.query('SELECT n FROM counter'))[0]).toEqual([{ n: 3 }, { n: 2 }]);
  await blind.query('UPDATE counter SET n = 4');
  await blind.query('DELETE FROM counter');
  expect((await root.query('SELECT n FROM counter'))[0]).toEqual([]);
});

const schemaChanges = [
  ['CREATE', 'CREATE TABLE made (id INT)'],
  ['INDEX', 'CREATE UNIQUE INDEX by_id ON made (id)'],
  ['ALTER', 'ALTER TABLE made ADD note TEXT'],
  ['ALTER', 'ALTER TABLE made RENAME COLUMN note TO remark'],
  ['CREATE, REFERENCES', 'CREATE TABLE child (id INT, FOREIGN KEY (id) REFERENCES customer (id))'],
  ['CREATE VIEW', 'CREATE VIEW seen AS SELECT id FROM made'],
  ['DROP', 'DROP VIEW seen'],
  ['TRIGGER', 'CREATE TRIGGER noted AFTER INSERT ON made FOR EACH ROW BEGIN DELETE FROM child; END'],
  ['TRIGGER', 'DROP TRIGGER noted'],
  ['ALTER, DROP, CREATE', 'ALTER TABLE made RENAME TO moved'],
  ['DROP', 'DROP TABLE moved'],
  ['DROP', 'DROP TABLE child'],
] as const;

test.each(['mysql', 'sqlite'])('each change of the schema needs its own privileges: %s', async dialect => {
  const rows = 'SELECT, INSERT, UPDATE, DELETE';
  const run = async (name: string, text: string): Promise<void> => {
    const user = await connect(name, 'pw');
    connections.push(user);
    await user.query(`SET ob_sql_dialect = '${dialect}'`);
    await user.query(text);
  };
  await userWith(dialect, '');
  const grant = async (list: string): Promise<void> => {
    await root.query(`REVOKE ALL ON *.* FROM ${dialect}`);
    await root.query(`GRANT ${rows}, ${list} ON acme.* TO ${dialect}`);
  };
  for (const [needed, text] of schemaChanges) {
    for (const missing of needed.split(', ')) {
      await grant('DDL');
      await root.query(`REVOKE ${missing} ON acme.* FROM ${dialect}`);
      await expect(run(dialect, text), `${text} without ${missing}`).rejects.toMatchObject(denied);
    }
    await grant(needed);
    await run(dialect, text);
  }
});

test("MySQL's other ways to empty or replace something need DROP", async () => {
  await root.query('CREATE VIEW old AS SELECT 1 AS n');
  const user = await userWith('keeper', 'SELECT, INSERT, UPDATE, CREATE, ALTER, INDEX, CREATE VIEW');
  await mayNot(user, [
    'TRUNCATE customer',
    'RENAME TABLE customer TO gone',
    'CREATE OR REPLACE VIEW old AS SELECT 2 AS n',
    '/*!50001 DROP TABLE customer */',
  ]);
});

test.each([
  ['SELECT ON performance_schema.*', 1049],
  ['SELECT ON information_schema.*', 1049],
  ['ALL ON globex.*', 1049],
  ['SELECT ON *', 1046],
  ['SUPER ON acme.*', 1221],
  ['FILE ON *.*', 1064],
])('GRANT %s is refused', async (grant, errno) => {
  await root.query("CREATE USER IF NOT EXISTS refused IDENTIFIED BY 'pw'");
  await expect(root.query(`GRANT ${grant} TO refused`)).rejects.toMatchObject({ errno });
});

const grantsOf = async (name: string): Promise<unknown> =>
  (await rowOf(root, `SHOW GRANTS FOR ${name}`))?.[0];

test("a monitor's privileges give no rows and no log, and cannot be revoked", async () => {
  const monitor = await userWith('monitor', 'SHOW DATABASES, SHOW VIEW, PROCESS, REPLICATION CLIENT');
  await mayNot(monitor, ['SELECT * FROM customer']);
  expect(await grantsOf('monitor')).toBe('GRANT USAGE ON *.* TO `monitor`@`%`');
  await expect(root.query('REVOKE SHOW VIEW ON *.* FROM monitor')).rejects.toMatchObject({ errno: 1235 });
});

test('ALL on the database gives its rows and its schema, under either of its names', async () => {
  await root.query("SET GLOBAL ob_database_name = 'my_wiki'");
  await root.query("CREATE USER wiki@localhost IDENTIFIED BY 'pw'");
  await root.query('GRANT ALL PRIVILEGES ON `my\\_wiki`.* TO wiki@localhost');
  expect(await grantsOf('wiki@localhost')).toBe(
    'GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, DROP, REFERENCES, INDEX, ALTER, CREATE VIEW, TRIGGER ON *.* TO `wiki`@`localhost`',
  );
  const [wiki, second] = [await connect('wiki', 'pw'), await connect('wiki', 'pw')];
  connections.push(wiki, second);
  await mayNot(wiki, ['CREATE USER x', 'GRANT SELECT ON *.* TO wiki@localhost', `KILL ${root.threadId}`]);
  // Drivers cancel a query in this way.
  await wiki.query(`KILL QUERY ${second.threadId}`);
});

test('GRANT OPTION passes on what its holder has, and resets no password', async () => {
  await userWith('giver', '');
  await userWith('taker', '');
  await root.query('GRANT SELECT ON acme.* TO giver WITH GRANT OPTION');
  const giver = await connect('giver', 'pw');
  connections.push(giver);
  await giver.query('GRANT SELECT ON acme.* TO taker');
  await mayNot(giver, [
    'GRANT INSERT ON acme.* TO taker',
    "ALTER USER taker IDENTIFIED BY 'x'",
    'DROP USER taker',
  ]);
  expect(await grantsOf('giver')).toBe('GRANT SELECT ON *.* TO `giver`@`%` WITH GRANT OPTION');
  await mayNot(await userWith('admin', 'ALL'), [
    'GRANT SELECT ON *.* TO taker',
    "ALTER USER root IDENTIFIED BY 'x'",
  ]);
  expect(await grantsOf('admin')).toBe('GRANT ALL PRIVILEGES ON *.* TO `admin`@`%`');
});

test('encryption is refused wherever it is asked for, since nothing would enforce it', async () => {
  await root.query("CREATE TABLE plain (encryption INT) ENCRYPTION = 'N'");
  for (const sql of [
    "CREATE TABLE secret (a INT) ENCRYPTION = 'Y'",
    "CREATE TABLE secret ENCRYPTION 'y' AS SELECT 1 AS a",
    "ALTER TABLE plain ENGINE = InnoDB ENCRYPTION = 'Y'",
    "CREATE DATABASE IF NOT EXISTS acme DEFAULT ENCRYPTION = 'Y'",
  ])
    await expect(root.query(sql), sql).rejects.toMatchObject({ errno: 1235 });
  await root.query('ALTER TABLE plain MODIFY encryption BIGINT');
});
