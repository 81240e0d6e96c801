/** Declared types and rebuilds as a client sees them, on the real engine. */
import { type Connection, createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { columnAttribute } from '../../../src/base/cell.ts';
import { columnFlag, type } from '../../../src/mysql/wire-constants.ts';
import { rootPassword } from '../../support/front-end.ts';
import { startWholeFrontEnd, type WholeFrontEnd } from '../../support/whole-front-end.ts';

let server: WholeFrontEnd;
let client: Connection;
const connect = () =>
  createConnection({ host: '127.0.0.1', port: server.port, user: 'root@acme', password: rootPassword });
const rows = async (sql: string) => (await client.query({ sql, rowsAsArray: true }))[0] as unknown[][];

beforeAll(async () => {
  server = await startWholeFrontEnd();
  client = await connect();
});

afterAll(async () => {
  await client.end();
  await server.stop();
});

test('result columns have their declared types', async () => {
  await client.query(
    "CREATE TABLE kinds (id BIGINT UNSIGNED PRIMARY KEY, e ENUM('a'), b VARBINARY(16), v VARCHAR(5))",
  );
  await client.query("INSERT INTO kinds VALUES (1, 'a', x'00ff', 'v')");
  const [, columns] = await client.query('SELECT * FROM kinds');
  expect(columns).toMatchObject([
    {
      columnType: type.longlong,
      flags: columnFlag.binary | columnFlag.unsigned | columnAttribute.notNull | columnAttribute.primaryKey,
    },
    { columnType: type.string, flags: columnFlag.enum },
    { columnType: type.varString, columnLength: 16 },
    { columnType: type.varString, columnLength: 20 },
  ]);
});

test('a failed rebuild is rolled back, and foreign keys are still checked afterwards', async () => {
  await client.query('CREATE TABLE p (id INT PRIMARY KEY, n INT)');
  await client.query('CREATE TABLE c (p_id INT, FOREIGN KEY (p_id) REFERENCES p (id) ON DELETE CASCADE)');
  await client.query('INSERT INTO p VALUES (1, 300)');
  await client.query('INSERT INTO c VALUES (1)');
  await expect(client.query('ALTER TABLE p ADD x INT, MODIFY n TINYINT')).rejects.toMatchObject({
    errno: 1264,
  });
  await client.query('ALTER TABLE p MODIFY n SMALLINT');
  expect(await rows('SELECT * FROM p, c')).toEqual([[1, 300, 1]]);
  await expect(client.query('INSERT INTO c VALUES (2)')).rejects.toMatchObject({ errno: 1452 });
});

test('concurrent rebuilds keep each other’s columns', async () => {
  await client.query('CREATE TABLE t (id INT)');
  const other = await connect();
  await Promise.all([
    client.query('ALTER TABLE t ADD a INT FIRST'),
    other.query('ALTER TABLE t ADD b INT FIRST'),
  ]);
  await other.end();
  expect(new Set((await rows('DESCRIBE t')).map(([name]) => name))).toEqual(new Set(['a', 'b', 'id']));
});

test('a unique key on a prefix rejects equal prefixes until it is dropped', async () => {
  await client.query('CREATE TABLE names (name VARCHAR(99) COLLATE utf8mb4_general_ci)');
  await client.query('ALTER TABLE names ADD UNIQUE k (name(2)), RENAME INDEX k TO short, ADD n INT FIRST');
  const insert = "INSERT INTO names (name) VALUES ('abc'), ('ABd')";
  await expect(client.query(insert)).rejects.toMatchObject({ errno: 1062 });
  expect((await rows('SHOW INDEX FROM names')).map(row => [row[2], row[7]])).toEqual([['short', 2]]);
  await client.query('DROP INDEX short ON names');
  await client.query(insert);
});

test.each([
  ['SELECT n FROM gone', 1146],
  ['SELECT missing FROM kept', 1054],
  ['SELECT missing(n) FROM kept', 1305],
  ['SELECT n FROM kept, kept AS other', 1052],
  ['SELECT COUNT(COUNT(n)) FROM kept', 1105],
])('a view of %s cannot run, but can be shown and dropped', async (query, errno) => {
  await rows('CREATE TABLE IF NOT EXISTS kept (n INT)');
  for (const drop of ['DROP VIEW broken', 'DROP VIEW IF EXISTS broken']) {
    await rows('CREATE TABLE gone (n INT)');
    await rows('SET ob_refuse_differences = OFF');
    await rows(`CREATE VIEW broken AS ${query}`);
    await rows('SET ob_refuse_differences = ON');
    await rows('DROP TABLE gone');
    await expect(rows('SELECT * FROM broken')).rejects.toMatchObject({ errno });
    expect(String(await rows('SHOW CREATE VIEW broken'))).toContain(query);
    await rows(drop);
    expect(await rows("SHOW TABLES LIKE 'broken'")).toEqual([]);
  }
});
