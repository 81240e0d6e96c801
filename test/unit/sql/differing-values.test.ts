/** The values that would differ from MySQL's and are refused, and the differences that the manual lists. */
import mysql from 'mysql2';
import type { Connection } from 'mysql2/promise';
import { beforeAll, beforeEach, expect, test } from 'vitest';
import { DialectSession } from '../../support/dialect-session.ts';
import { answeringClient } from '../../support/mysql-answers/steps.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();
const { LONGLONG, NEWDECIMAL } = mysql.TypedParameter;
let client: Connection;

beforeAll(async () => {
  const admin = await connect({ multipleStatements: true });
  await admin.query(`CREATE TABLE t (id INT PRIMARY KEY, i INT, b BIGINT, s VARCHAR(30), k VARCHAR(30), p DECIMAL(9, 2),
      f FLOAT, g FLOAT(7, 2), d DATE, e ENUM('a'), KEY (k));
    INSERT INTO t VALUES (1, 5, 9007199254740993, '9007199254740992', '9007199254740992', 2.5, 1.23456789, 0.1, '2024-01-31', 'a');
    CREATE TABLE bare (s VARCHAR(9)) NO_COLLATION; INSERT INTO bare VALUES ('A');
    SET ob_sql_dialect = 'sqlite'`);
  await admin.query('CREATE TABLE native (n INTEGER, v TEXT, f FLOAT)');
  await admin.query("INSERT INTO native VALUES (0, '012', 0.333984375)");
});

beforeEach(async () => {
  client = await connect();
  await client.query('BEGIN');
});

const executed = async (sql: string, ...values: unknown[]) => (await client.execute(sql, values))[0];

test.each<[string, string, ...unknown[]]>([
  ['SELECT id FROM t WHERE s = b', '2^53'],
  ['SELECT id FROM t WHERE k = 9007199254740993', '2^53'],
  ['DELETE FROM t WHERE k IN (?, 1)', '2^53', LONGLONG(9007199254740993n)],
  ['SELECT id FROM t WHERE i > ANY (SELECT s FROM t)', 'ALL and ANY'],
  ['SELECT id FROM t WHERE (s, i) IN ((1, 2), (3, 4))', 'in a row'],
  ['SELECT id FROM t WHERE g * 3 <=> 0.3', 'FLOAT(M,D)'],
  ['SELECT id FROM t WHERE p = 2.5000000000000000001', '15 significant digits'],
  ['SELECT id FROM t WHERE p = ?', '15 significant digits', '2.5000000000000000001'],
  ['DELETE FROM t WHERE i < ?', '15 significant digits', NEWDECIMAL('5.0000000000000000001')],
  ['SELECT 0.12345678901234567891', '15 significant digits'],
  ["SELECT id FROM t WHERE s COLLATE utf8mb4_0900_as_cs < 'B'", 'sorts as bytes'],
  ['SELECT id FROM t ORDER BY s COLLATE utf8mb4_0900_as_cs', 'sorts as bytes'],
  ["DELETE FROM bare WHERE s LIKE 'a%'", 'without a collation'],
  ["SET GLOBAL sql_mode = ''", 'other sessions'],
])('%s is refused over %s, or warns if the session accepts that', async (sql, difference, ...values) => {
  await expect(executed(sql, ...values)).rejects.toMatchObject({
    errno: 1235,
    message: expect.stringContaining(difference) as string,
  });
  await client.query('SET ob_refuse_differences = OFF');
  await executed(sql, ...values);
  expect((await rowsOf(client, 'SHOW WARNINGS')).join()).toMatch(/Unlike in MySQL|no effect/);
});

test('a FLOAT(M,D) equals a parameter only as a column in a condition, as in MySQL', async () => {
  const sql = 'SELECT MAX(g) = ?, MAX(g) > ? FROM t WHERE g = ?';
  expect(await executed(sql, 0.1, 0.1, 0.1)).toEqual([[0, 1]]);
  expect(await executed(sql, '0.1', '0.1', '0.1')).toEqual([[0, 1]]);
});

test.each(['i', 'p'])('a write fails over a blank parameter beside %s, as in MySQL', async column => {
  await expect(executed(`DELETE FROM t WHERE ${column} > ?`, '')).rejects.toMatchObject({ errno: 1292 });
  expect(await executed(`DELETE FROM t WHERE ${column} > ?`, ' 1')).toMatchObject({ affectedRows: 1 });
});

test('a parameter that a text column cannot hold is refused without a row', async () => {
  await client.query('CREATE TABLE narrow (s VARCHAR(9) CHARSET ascii, w TEXT)');
  await expect(executed('DELETE FROM narrow WHERE s <= ?', 'Я')).rejects.toThrow('ascii lacks');
  await expect(executed('SELECT 1 FROM narrow WHERE w = ?', Buffer.of(255))).rejects.toThrow('invalid UTF-8');
  await client.query("INSERT INTO narrow VALUES ('a', 'é')");
  expect(await executed('SELECT s FROM narrow WHERE s = ? AND w = ?', 'a', Buffer.from('é'))).toEqual([
    ['a'],
  ]);
});

test("a language's collation of the connection is refused only where it would compare", async () => {
  await client.query('SET NAMES utf8mb4 COLLATE utf8mb4_czech_ci');
  expect(await rowsOf(client, "SELECT id, 'a' FROM t WHERE s <> 'a'")).toEqual([[1, 'a']]);
  await expect(client.query("SELECT 'ch' < 'd'")).rejects.toThrow('utf8mb4_czech_ci');
});

test.each<[string, number, ...unknown[]]>([
  ["SELECT id FROM t WHERE d BETWEEN '2024-01-01' AND '2024-02-31'", 1525],
  ['SELECT id FROM t WHERE d > ?', 1525, '2024-01'],
  ["INSERT IGNORE INTO t (id, e) VALUES (2, 'unknown')", 1265],
  ["SELECT '&' REGEXP '[a&&b]'", 1411],
  ["SELECT 'a' REGEXP ''", 1411],
  [String.raw`SELECT 'b' REGEXP '(a)?\\1b'`, 1411],
  ["SELECT REGEXP_REPLACE('abc', '(b)', '$2')", 1411],
])('%s fails with %i', async (sql, errno, ...values) => {
  await expect(executed(sql, ...values)).rejects.toMatchObject({ errno });
});

test.each<[string, unknown, ...unknown[]]>([
  ['k = 9007199254740992 AND s > b - 5000 AND s <> id', 1],
  ["s COLLATE utf8mb4_0900_as_cs = 'a'", 0],
  ['p > 0.33333333333333333333 AND p < ?', 1, '3.33333333333333333333'],
  ['CONCAT(s, NULL) = b - b', null],
  ['d = ?', 0, ''],
  ['ROUND(p * ?, 1)', 1.2, 0.5],
  ['ROUND(i / ?)', 12, 0.4],
  ['ROUND(i / ?)', 3, 2],
  ['ROUND(COALESCE(?, 0))', 2, 2.5],
])('%s is %j, as in MySQL', async (expression, value, ...values) => {
  expect(await executed(`SELECT ${expression} FROM t`, ...values)).toEqual([[value]]);
});

test.each([
  ['a FLOAT is written with all digits of its precision', 'SELECT f FROM t', '1.2345679'],
  ['a FLOAT(M,D) is written without trailing zeros', 'SELECT g FROM t', '0.1'],
  ['a DECIMAL has the scale of its type', 'SELECT CASE WHEN id THEN 1 ELSE p END FROM t', '1.00'],
  ['a document has no type DECIMAL', 'SELECT JSON_TYPE(CAST(p AS JSON)) FROM t', 'DOUBLE'],
  ['a subquery is searched exactly', 'SELECT COUNT(*) FROM t WHERE b IN (SELECT s FROM t)', '0'],
  [
    'a column without a collation ignores case only in patterns',
    "SELECT s = 'a', s = 'A ', s LIKE 'a' FROM bare",
    '0,0,1',
  ],
  ["an undeclared column has SQLite's values", "SELECT v = 12, n = '', f FROM native", '0,0,0.333984375'],
])('%s', async (_, sql, answer) => {
  expect((await rowsOf(await connect(answeringClient), sql)).join()).toBe(answer);
});

test('a write on a table without a collation runs if case decides nothing', async () => {
  expect(await executed('DELETE FROM bare WHERE s LIKE ?', 'A%')).toMatchObject({ affectedRows: 1 });
});

test('a write examines only the rows that its index finds', async () => {
  await client.query("INSERT INTO t (id, k) VALUES (2, 'abc'), (3, '7')");
  expect(await executed('DELETE FROM t WHERE k = 7')).toMatchObject({ affectedRows: 1 });
});

test.each([
  'SELECT * FROM t WHERE f > 1 ORDER BY id',
  'UPDATE t SET f = 1 WHERE id = ?',
  'DELETE FROM t WHERE id = 1',
])('%s takes the fast path while differences are refused', async sql => {
  const session = new DialectSession({ refusesDifferences: true });
  await session.run('CREATE TABLE t (id INT PRIMARY KEY, f FLOAT)');
  expect(await session.plans(sql)).toMatchObject([{ sql, stable: true }]);
});
