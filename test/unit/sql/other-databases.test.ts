/**
 * A tenant is one database, and the name of another never reaches its tables. Through the MySQL protocol,
 * over a real engine.
 */
import { type Connection, createConnection } from 'mysql2/promise';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { rootPassword } from '../../support/front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let app: Connection;
const opened: Connection[] = [];

async function connect(database?: string, user = 'root'): Promise<Connection> {
  const connection = await createConnection({
    host: '127.0.0.1',
    port: server.port,
    user: `${user}@acme`,
    password: rootPassword,
    rowsAsArray: true,
    ...(database === undefined ? {} : { database }),
  });
  opened.push(connection);
  return connection;
}

const rows = async (client: Connection, sql: string) => (await client.query(sql))[0];
const errno = (running: Promise<unknown>) =>
  running.then(
    () => 0,
    error => error.errno,
  );

/** Runs the statements like `mysql --force`, and returns the error number of each; 0 is success. */
async function script(client: Connection, text: string): Promise<number[]> {
  const numbers: number[] = [];
  for (const statement of text.split(';')) numbers.push(await errno(client.query(statement.trim())));
  return numbers;
}

const nameDatabase = async (name: string) =>
  (await connect()).query('SET GLOBAL ob_database_name = ?', [name]);

beforeAll(async () => {
  server = await startWholeFrontEnd();
});
beforeEach(async () => {
  await nameDatabase('app');
  app = await connect('app');
});
afterEach(async () => {
  await script(
    await connect(),
    'DROP VIEW IF EXISTS v; DROP TABLE IF EXISTS made, users; DROP DATABASE app; DROP DATABASE x',
  );
  for (const connection of opened.splice(0)) connection.destroy();
});
afterAll(() => server.stop());

describe('a tenant with tables', () => {
  const state = async () => [await rows(app, 'SHOW TABLES'), await rows(app, 'SELECT * FROM app.users')];
  const untouched = [[['users']], [[1, 1]]];
  beforeEach(async () => {
    await script(
      app,
      'CREATE TABLE users (id INT PRIMARY KEY, n INT, KEY k (n)); INSERT INTO users VALUES (1, 1)',
    );
  });

  test("answers to SQLite's name for it", async () => {
    expect(await rows(app, 'SELECT * FROM main.users')).toEqual([[1, 1]]);
  });

  test.each([
    ['SELECT * FROM DB.users', 1146],
    ['SELECT * FROM `DB` /* */ . `users`', 1146],
    ['SELECT * FROM users a, DB.users b', 1146],
    ['SELECT * FROM users a USE INDEX FOR ORDER BY (k), DB.users b', 1146],
    ['SELECT * FROM users a LEFT JOIN (DB.users) ON 1', 1146],
    ['SELECT * FROM users a STRAIGHT_JOIN DB.users b', 1146],
    ['SELECT * FROM (SELECT 1) a, DB.users', 1146],
    ['SELECT 1 UNION SELECT coalesce((SELECT n FROM DB.users), 0)', 1146],
    ['WITH c AS (SELECT * FROM DB.users) SELECT * FROM c', 1146],
    ['SELECT DB.users.n FROM users', 1054],
    ['INSERT IGNORE DB.users VALUES (2, 2)', 1146],
    ['INSERT OR REPLACE INTO DB.users VALUES (2, 2)', 1146],
    ['REPLACE INTO DB.users SET id = 1, n = 2', 1146],
    ['INSERT INTO users SELECT id + 1, n FROM DB.users', 1146],
    ['UPDATE LOW_PRIORITY IGNORE DB.users SET n = 9', 1146],
    ['UPDATE users SET DB.users.n = 9', 1054],
    ['WITH c AS (SELECT 1) UPDATE DB.users SET n = 9', 1146],
    ['DELETE QUICK FROM DB.users WHERE id = 1', 1146],
    ['DELETE FROM users WHERE id IN (SELECT id FROM (SELECT id FROM DB.users) AS u)', 1146],
    ['TRUNCATE DB.users', 1146],
    ['DROP TABLE DB.users', 1051],
    ['DROP INDEX k ON DB.users', 1146],
    ['CREATE UNIQUE INDEX u ON DB.users (n)', 1146],
    ['CREATE TABLE IF NOT EXISTS DB.made (id INT)', 1049],
    ['CREATE VIRTUAL TABLE DB.made USING fts5(body)', 1049],
    ['CREATE TABLE made AS SELECT * FROM DB.users', 1146],
    ['CREATE TABLE made (id INT, FOREIGN KEY (id) REFERENCES DB.users (id) ON DELETE CASCADE)', 1146],
    ['CREATE OR REPLACE VIEW DB.v AS SELECT 1', 1049],
    ['CREATE VIEW v AS SELECT * FROM DB.users', 1146],
    ['ALTER TABLE DB.users ADD m INT', 1146],
    ['ALTER TABLE users RENAME TO DB.made', 1049],
    ['RENAME TABLE DB.users TO made', 1146],
    ['RENAME TABLE users TO v, v TO DB.made', 1049],
    ['LOCK TABLES users WRITE, DB.users AS b WRITE', 1146],
    ['ANALYZE TABLE DB.users', 1146],
    ['DESCRIBE DB.users', 1146],
    ['EXPLAIN SELECT * FROM DB.users', 1146],
    ['SHOW CREATE TABLE DB.users', 1146],
    ['SHOW FULL COLUMNS FROM users FROM DB', 1146],
    ['SHOW INDEX IN DB.users', 1146],
    ['SHOW TABLES FROM DB', 1049],
    ["SHOW TABLE STATUS IN DB LIKE 'u%'", 1049],
    ['SHOW CREATE DATABASE DB', 1049],
    ['USE DB', 1049],
  ])('%s fails with %i unless the tenant has that name', async (template, number) => {
    const text = template.replaceAll(/\bDB\b/g, 'other');
    expect(await errno(app.query(text))).toBe(number);
    expect(await errno(app.execute(text))).toBe(number);
    expect(await state()).toEqual(untouched);
    await nameDatabase('other');
    const other = await connect('Other');
    expect(await errno(other.query(text))).toBe(0);
    await other.query('UNLOCK TABLES');
    await nameDatabase('app');
    // The translation may now be cached.
    expect(await errno(app.query(text))).toBe(number);
  });

  test.each([
    "SELECT EXTRACT(YEAR FROM u.n), TRIM(LEADING '0' FROM u.n), REPLACE(u.n, '1', '2') FROM users u",
    'SELECT STRAIGHT_JOIN u.n, w.n FROM users u JOIN users w ON u.id = w.id AND u.n IN (w.n, w.id) ORDER BY u.n, w.n',
    'SELECT u.n FROM users u WHERE u.n IS DISTINCT FROM u.id GROUP BY u.n, u.id FOR UPDATE',
    'INSERT INTO users SELECT u.id, u.n FROM users u WHERE 1 ON DUPLICATE KEY UPDATE users.n = 1, users.id = 1',
    'UPDATE acme.users SET acme.users.n = 1, users.id = 1',
    'SELECT information_schema.tables.table_name FROM information_schema.tables',
  ])('%s names no other database', async text => {
    await expect(app.query(text)).resolves.toBeDefined();
  });

  test('DROP … IF EXISTS skips the tables of other databases, and a DROP without it drops nothing', async () => {
    const text =
      'CREATE TABLE made (id INT); DROP TABLE users, other.users; DROP TABLE IF EXISTS other.users, made; DROP VIEW IF EXISTS other.users';
    expect(await script(app, text)).toEqual([0, 1051, 0, 0]);
    expect(await state()).toEqual(untouched);
  });

  test.each([undefined, 'app'])(
    'a script for a scratch database that ignores errors does no harm (login: %s)',
    async login => {
      const client = await connect(login);
      const harmful =
        'DROP TABLE IF EXISTS users; DELETE FROM users WHERE id = 1; TRUNCATE users; CREATE TABLE made (id INT); SHOW TABLES';
      await app.query('UPDATE users SET n = n');
      for (const create of ['CREATE DATABASE scratch', 'CREATE SCHEMA IF NOT EXISTS scratch'])
        expect(
          await script(
            client,
            `DROP DATABASE IF EXISTS scratch; ${create}; USE scratch; UPDATE users SET n = n; ${harmful}`,
          ),
        ).toEqual([0, 1006, 1049, 1046, 0, 1046, 1046, 1046, 1046]);
      expect(await state()).toEqual(untouched);
      expect(await script(client, 'SELECT DATABASE() FROM DUAL; USE acme; SELECT * FROM users')).toEqual([
        0, 0, 0,
      ]);
    },
  );

  test.each([
    [undefined, 'CREATE DATABASE one; CREATE DATABASE two'],
    ['app', 'CREATE DATABASE one; CREATE DATABASE two'],
    [undefined, 'CREATE OR REPLACE DATABASE one'],
    ['app', 'CREATE OR REPLACE DATABASE one'],
  ])('no refused database can be selected (login: %s; %s)', async (login, create) => {
    const numbers = await script(await connect(login), `${create}; USE one; DROP TABLE users`);
    expect(numbers.slice(-3)).toEqual([1006, 1049, 1046]);
    expect(await state()).toEqual(untouched);
  });

  test('DROP TEMPORARY TABLE drops no permanent table', async () => {
    const text =
      'DROP TEMPORARY TABLE IF EXISTS users; DROP TEMPORARY TABLE users; DROP TEMPORARY TABLES IF EXISTS other.users, users';
    expect(await script(app, text)).toEqual([0, 1051, 0]);
    expect(await state()).toEqual(untouched);
  });

  test('a database may be named like a keyword', async () => {
    expect(await script(app, 'DELETE FROM dual.users; DELETE FROM window.users')).toEqual([1146, 1146]);
  });

  test.each(['oceanbase', 'information_schema'])('%s has none of its tables', async system => {
    const text = `DROP TABLE ${system}.users; DELETE FROM ${system}.users; DESC ${system}.users; USE ${system}; DROP TABLE users; DELETE FROM users WHERE id = 1; SELECT * FROM users; SELECT * FROM app.users`;
    expect(await script(app, text)).toEqual([1044, 1044, 1146, 0, 1044, 1044, 1146, 0]);
    expect(await rows(app, 'SHOW TABLE STATUS')).toEqual([]);
    await app.query('USE app');
    expect(await state()).toEqual(untouched);
  });

  test('information_schema is read by unqualified names once it is selected', async () => {
    await app.query('USE information_schema');
    expect(await rows(app, 'WITH c AS (SELECT table_name FROM tables) SELECT * FROM c')).toEqual([['users']]);
    expect(await rows(app, "SHOW TABLES LIKE 'VIEWS'")).toEqual([['VIEWS']]);
  });

  test('a client that connected without a database selects only a name of the tenant', async () => {
    const text = 'USE other; USE app; SELECT * FROM app.users; USE other; SELECT * FROM users; USE acme';
    expect(await script(await connect(), text)).toEqual([1049, 0, 0, 1049, 0, 0]);
  });

  test('its database is neither created again nor dropped', async () => {
    const text =
      'CREATE DATABASE app; DROP DATABASE app; DROP DATABASE IF EXISTS acme; DROP DATABASE other; DROP DATABASE oceanbase';
    expect(await script(app, text)).toEqual([1007, 1235, 1235, 1008, 1044]);
    expect(await state()).toEqual(untouched);
  });

  test('CREATE DATABASE IF NOT EXISTS keeps the stored name', async () => {
    await app.query('CREATE DATABASE IF NOT EXISTS app');
    expect(
      await script(await connect(), 'CREATE DATABASE IF NOT EXISTS app; USE app; SELECT * FROM users'),
    ).toEqual([0, 0, 0]);
  });
});

describe('a tenant without tables', () => {
  test('takes the name from the head of a dump, and keeps it for other connections', async () => {
    const earlier = await connect();
    const dump =
      'DROP DATABASE IF EXISTS x; CREATE DATABASE x CHARACTER SET utf8mb4; USE x; CREATE TABLE x.users (id INT)';
    expect(await script(app, dump)).toEqual([0, 0, 0, 0]);
    expect(await rows(app, 'SHOW TABLES')).toEqual([['users']]);
    expect(await script(earlier, 'SELECT * FROM x.users')).toEqual([0]);
    expect(
      await script(await connect(), 'CREATE DATABASE IF NOT EXISTS x; USE x; SELECT * FROM users'),
    ).toEqual([0, 0, 0]);
    expect(await script(await connect(), 'USE y; DROP TABLE users')).toEqual([1049, 1046]);
    expect(await errno(connect('y'))).toBe(1049);
  });

  test('refuses a script that creates two databases', async () => {
    expect(
      await script(app, 'CREATE DATABASE x; CREATE DATABASE y; USE y; CREATE TABLE made (id INT)'),
    ).toEqual([0, 1006, 1049, 1046]);
  });

  test('is named only by a user who may change the schema', async () => {
    await app.query(`CREATE USER reader IDENTIFIED BY '${rootPassword}'`);
    expect(await script(await connect('app', 'reader'), 'CREATE DATABASE x')).toEqual([1227]);
  });
});
