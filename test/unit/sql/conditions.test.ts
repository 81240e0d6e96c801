/**
 * Which rows a condition or a setting chooses, over a real engine and the real wire. The rows are those of
 * MySQL 8.4.
 */
import mysql from 'mysql2';
import type { Connection } from 'mysql2/promise';
import { beforeAll, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { TenantSession } from '../../../src/tenant/main/engine-session.ts';
import { DialectSession } from '../../support/dialect-session.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();
const { LONGLONG, NEWDECIMAL } = mysql.TypedParameter;
let client: Connection;

beforeAll(async () => {
  const admin = await connect();
  await admin.query('ALTER DATABASE COLLATE utf8mb4_0900_ai_ci');
  await admin.query(`CREATE TABLE t (id INT PRIMARY KEY, i INT, n INT UNSIGNED, b BIGINT, s VARCHAR(30) COLLATE utf8mb4_0900_bin,
    ci VARCHAR(20), e ENUM('lo', 'mid'), st SET('a', 'b', 'c'), dt DATETIME, y YEAR, j JSON, KEY (s))`);
  await admin.query(String.raw`INSERT INTO t VALUES
    (1, 0, 1, 9223372036854775807, '12abc', 'Émile', 'lo', 'a,c', '2024-01-31', 2024, '{"k": null}'),
    (2, 12, 20, 1, '012', '12', 'mid', 'b', '2024-01-31 10:00', 1999, '{"k": "null"}'),
    (3, 1, 3, 2, 'abc', 'ABC', 'lo', '', NULL, NULL, '{"k": 10}'),
    (4, 2, 30, 3, 'a\0bc', 'x', 'lo', 'c', NULL, NULL, '{"k": true}'),
    (5, 3, 30, 3, '9', '9', 'lo', 'c', NULL, NULL, '{"k": "9"}')`);
});

beforeEach(async () => {
  client = await connect();
});

const idsWhere = async (condition: string, ...values: unknown[]): Promise<unknown[]> =>
  (
    (await client.execute(`SELECT id FROM t WHERE ${condition} ORDER BY id`, values))[0] as unknown[][]
  ).flat();

test.each([
  ['s = 12', [1, 2]],
  ['s NOT BETWEEN 5 AND 50', [3, 4]],
  ["s IN ('abc', 12)", [1, 2, 3]],
  ["CASE s WHEN 'abc' THEN 1 WHEN 12 THEN 1 END", [1, 2, 3]],
  ["st IN (5, 'b')", [1, 2]],
  ["ci = x'656d696c65'", [1]],
  ['y = 24', [1]],
  ["CASE j->'$.k' WHEN 'null' THEN 1 END", [1]],
  ["CASE j->'$.k' WHEN 'null' THEN NULL WHEN TRUE THEN TRUE ELSE FALSE END", [4]],
  ["j->'$.k' IN ('null', '9')", [2, 5]],
  ["j->'$.k' BETWEEN 5 AND 50", [3, 5]],
  ["j->'$.k' + 0 = 0", [1, 2]],
  ["s LIKE 'a'", []],
  ["s LIKE 'a_bc' AND CHAR_LENGTH(s) = 4 AND RIGHT(s, 2) = SUBSTRING(s, 3) AND LOCATE('c', s, 2) = 4", [4]],
  ["FIND_IN_SET('emile', ci) AND FIND_IN_SET('c', st) = 3", [1]],
  [String.raw`ci REGEXP '^\\w{5}$' AND ci NOT REGEXP '\\bmile'`, [1]],
  ['id IN (SELECT id FROM t JOIN (SELECT i AS s FROM t WHERE id = 2) AS o USING (s))', [1, 2]],
  ["id IN (SELECT COUNT(*) FROM t GROUP BY IF(id > 2, 'a', 'A'))", [5]],
])('%s', async (condition, ids) => {
  expect(await idsWhere(condition)).toEqual(ids);
});

test.each([
  ['i = ?', '', [1]],
  ['i = ?', '1abc', [3]],
  ['i = ?', Buffer.from('12'), [2]],
  ['e = ?', 2, [2]],
  ['st = ?', 5, [1]],
  ['dt = ?', 'abc', []],
  ["COALESCE(dt, ?) = '2024-01-31'", '2024-1-31', [1, 3, 4, 5]],
  ["COALESCE(?, i) > '9'", '10', [1, 2, 3, 4, 5]],
  ["dt + INTERVAL ? SECOND = '2024-1-31'", 0, [1]],
  ['ROUND(?, 2) > id', '1.005', [1]],
])('%s with %j', async (condition, value, ids) => {
  expect(await idsWhere(condition, value)).toEqual(ids);
});

test.each([0, 20_000])(
  'a prepared statement of %i more characters follows the type of each value',
  async length => {
    const found = [];
    for (const value of ['12', 12, '012', LONGLONG(12), NEWDECIMAL('12.0'), Buffer.from('abc')])
      found.push(await idsWhere(`s = ?${' '.repeat(length)}`, value));
    expect(found).toEqual([[], [1, 2], [2], [1, 2], [1, 2], [3]]);
  },
);

test.each([
  ['s = 0', 1292],
  ['s', 1292],
  ["i = 'abc'", 1292],
  ["id IN ('1,2', '3')", 1292],
  ['id IN (SELECT id FROM (SELECT id FROM t WHERE s = 0) AS o)', 1292],
  ["dt < 'abc'", 1292],
  ['1 / i IS NULL', 1365],
  ['n - 10 < 0', 1690],
  ['b + 1 > 0', 1690],
])('a write WHERE %s fails with %i', async (condition, errno) => {
  await client.query('BEGIN');
  for (const write of ['DELETE FROM t', 'UPDATE t SET y = 2000'])
    await expect(client.query(`${write} WHERE ${condition}`)).rejects.toMatchObject({ errno });
});

test('if differences are accepted, an invalid value in a row that is not written is only a warning', async () => {
  await client.query('SET ob_refuse_differences = OFF');
  await client.query('BEGIN');
  const [result] = await client.query('UPDATE t SET i = i + 1 WHERE ci = 9');
  expect(result).toMatchObject({ affectedRows: 1, warningStatus: 3 });
});

test.each([
  ['IFNULL(s, 0) > 5', [], 3],
  ['dt > ?', ['2024-01-31 05:00:00 UTC'], 1],
  ["dt > '1-01-01'", [], 2],
])('a write WHERE %s succeeds', async (condition, values, affectedRows) => {
  await client.query('BEGIN');
  expect((await client.execute(`DELETE FROM t WHERE ${condition}`, values))[0]).toMatchObject({
    affectedRows,
  });
});

test('a checked condition may have more than half of the parameters that SQLite allows', async () => {
  const values = Array.from({ length: 17_000 }, (_, at) => at + 1);
  await client.query('BEGIN');
  await client.query('DELETE FROM t WHERE id IN (1, 3, 4)');
  const [result] = await client.execute(
    `DELETE FROM t WHERE ci IN (${values.map(() => '?').join()})`,
    values,
  );
  expect(result).toMatchObject({ affectedRows: 2 });
});

test('IGNORE and a sql_mode that is not strict write such rows', async () => {
  await client.query('BEGIN');
  expect((await client.query('DELETE IGNORE FROM t WHERE s = 0'))[0]).toMatchObject({ affectedRows: 2 });
  await client.query("SET sql_mode = ''");
  expect((await client.query('DELETE FROM t WHERE s = 12'))[0]).toMatchObject({ affectedRows: 2 });
});

test.each(['utf8mb4_bin', 'utf8mb4_0900_ai_ci'])(
  'the index of a text in %s finds each spelling of a number',
  async collation => {
    const session = new DialectSession();
    await session.run(
      `CREATE TABLE codes (id INT AUTO_INCREMENT PRIMARY KEY, code VARCHAR(30), v INT, KEY (code)) COLLATE ${collation}`,
    );
    const spellings = [
      '1230',
      ' 1230',
      '+1230',
      '01230',
      '1230.0',
      '1230é',
      '123E1',
      '12.3e2',
      '12300e-1',
      '.123e4',
    ];
    for (const code of [
      ...spellings,
      '123',
      '12301',
      '-1230',
      'x',
      '1234567890123456789',
      '1234567890123456788',
    ])
      await session.run('INSERT INTO codes (code) VALUES (?)', [code]);
    for (const [value, count] of [
      [1230, spellings.length],
      [-1230, 1],
      [0, 1],
      [1234567890123456789n, 1],
    ] as const) {
      expect((await session.run(`SELECT v FROM codes WHERE code = ${value}`)).rows).toHaveLength(count);
      expect((await session.run('SELECT v FROM codes WHERE code IN (?, 5)', [value])).rows).toHaveLength(
        count,
      );
    }
    for (const sql of [
      'SELECT v FROM codes WHERE code = 1230',
      'SELECT v FROM codes WHERE code = ? ORDER BY id LIMIT 1',
      'UPDATE codes SET v = 1 WHERE code = ?',
    ]) {
      const [plan] = await session.plans(sql, [1230]);
      const steps = session.database.prepare(`EXPLAIN QUERY PLAN ${plan.sql.replaceAll('?', '1230')}`).all();
      expect(JSON.stringify(steps), sql).not.toContain('SCAN');
    }
  },
);

test.each(['SELECT 1', 'START TRANSACTION WITH CONSISTENT SNAPSHOT'])(
  'after %s, a point select is one request to the engine',
  async first => {
    await client.query('CREATE TABLE spare (id INT)');
    await client.query('DROP TABLE spare');
    await client.query(first);
    await client.query('SELECT s FROM t WHERE id = 1');
    const execute = vi.spyOn(TenantSession.prototype, 'execute');
    onTestFinished(() => execute.mockRestore());
    await client.query('SELECT s FROM t WHERE id = 2');
    expect(execute.mock.calls.map(([{ sql }]) => sql)).toEqual(['SELECT s FROM t WHERE id = 2']);
  },
);

test.each(['mysql', 'sqlite'])(
  'sql_select_limit limits the queries of the %s dialect that have no LIMIT',
  async dialect => {
    await client.query(`SET ob_sql_dialect = '${dialect}'`);
    expect(await idsWhere('id > ?', 0)).toHaveLength(5);
    await client.query('SET sql_select_limit = 2');
    expect(await idsWhere('id > ?', 0)).toEqual([1, 2]);
    expect(await idsWhere('id >= ?', 0)).toEqual([1, 2]);
    expect(await rowsOf(client, 'SELECT id FROM t LIMIT 3')).toHaveLength(3);
    expect(
      await rowsOf(client, 'SELECT 9 UNION SELECT * FROM (SELECT id FROM t LIMIT 4) AS o -- all'),
    ).toHaveLength(2);
    expect(await rowsOf(client, 'SELECT COUNT(*) FROM (SELECT id FROM t) AS o')).toEqual([[5]]);
    expect(await rowsOf(client, 'SHOW COLUMNS FROM t')).toHaveLength(2);
    await client.query('SET sql_select_limit = DEFAULT');
    expect(await idsWhere('id >= ?', 0)).toHaveLength(5);
  },
);

test('sql_select_limit limits no write, assignment or count of found rows', async () => {
  await expect(client.query("SET sql_select_limit = 'few'")).rejects.toThrow(/sql_select_limit/);
  await client.query('SET sql_select_limit = 0');
  await client.query('BEGIN');
  await client.query('INSERT INTO t (id) SELECT id + 5 FROM t');
  await client.query('SET @last = (SELECT MAX(id) FROM t)');
  expect(await rowsOf(client, 'SELECT SQL_CALC_FOUND_ROWS id FROM t')).toEqual([]);
  expect(await rowsOf(client, 'SELECT FOUND_ROWS(), @last LIMIT 1')).toEqual([[10, 10]]);
});

test('sql_safe_updates refuses a write without a key or a LIMIT', async () => {
  await client.query('BEGIN');
  await client.execute('DELETE FROM t WHERE i = 99');
  await client.query('SET sql_safe_updates = 1');
  for (const rest of ['', 'WHERE i = 99', 'WHERE 1 = 1', 'WHERE id = 2 OR i = 2'])
    await expect(client.execute(`DELETE FROM t ${rest}`)).rejects.toMatchObject({ errno: 1175 });
  for (const rest of ['LIMIT 1', 'WHERE id > 0 AND i = 2'])
    expect((await client.query(`UPDATE t SET n = 7 ${rest}`))[0]).toMatchObject({ affectedRows: 1 });
});

test.each([
  ['group_concat_max_len = 4', 'GROUP_CONCAT(ci ORDER BY id)', 'Émi'],
  ['default_week_format = 3', "WEEK('2021-01-01')", 53],
  ['last_insert_id = 77', 'LAST_INSERT_ID()', 77],
  ["sql_mode = 'NO_UNSIGNED_SUBTRACTION'", 'MIN(n) - 2', -1],
])('SET %s changes %s', async (setting, expression, value) => {
  const query = `SELECT ${expression} FROM t LIMIT 1`;
  expect(await rowsOf(client, query).catch(String)).not.toEqual([[value]]);
  expect((await client.query(`SET ${setting}`))[0]).toMatchObject({ warningStatus: 0 });
  expect(await rowsOf(client, query)).toEqual([[value]]);
});

test.each([
  ['SELECT id FROM t WHERE n - 10 < 0', /below zero/],
  ["SELECT id FROM t WHERE dt > '2024-01'", /Incorrect datetime/],
  [
    'WITH RECURSIVE r (x) AS (SELECT 1 UNION ALL SELECT x + 0.6 FROM r WHERE x < 3) SELECT x FROM r',
    /does not round/,
  ],
])('%s warns of its difference if that is accepted', async (script, warning) => {
  await client.query('SET ob_refuse_differences = OFF');
  for (const sql of script.split(';')) await client.query(sql);
  expect(String(await rowsOf(client, 'SHOW WARNINGS'))).toMatch(warning);
});

test('a DOUBLE is rounded to the even integer, and a DECIMAL or a text away from zero', async () => {
  await client.query('CREATE TABLE halves (a INT, b INT, c INT)');
  await client.query("INSERT INTO halves VALUES (2.5e0, -2.5e0, 3.5e0), (2.5, '2.5e0', 5 / 2)");
  await client.execute('INSERT INTO halves VALUES (?, ?, ?)', [2.5, '2.5', NEWDECIMAL('2.5')]);
  await client.execute('INSERT IGNORE INTO halves VALUES (?, 5 * ?, SQRT(6.25))', [2.5, 0.5]);
  expect(await rowsOf(client, 'SELECT * FROM halves')).toEqual([
    [2, -2, 4],
    [3, 3, 3],
    [2, 3, 3],
    [2, 2, 2],
  ]);
  await client.query('ALTER TABLE halves ADD f DOUBLE DEFAULT 2.5, ADD p DECIMAL(2, 1) DEFAULT 2.5');
  await client.query('ALTER TABLE halves MODIFY f INT, MODIFY p INT');
  expect(await rowsOf(client, 'SELECT DISTINCT f, p FROM halves')).toEqual([[2, 3]]);
  expect(await idsWhere('id = ROUND(?)', 2.5)).toEqual([2]);
  expect(await idsWhere('id = ROUND(?)', '2.5')).toEqual([3]);
  expect(await idsWhere('ROUND(id * ?) = 2', 0.5)).toEqual([3, 4, 5]);
});

test.each([
  ['0900_ai_ci', 'Straße', 'ASSE', 4],
  ['unicode_ci', 'strasse', 'ß', 5],
  ['general_ci', 'Straße', 'ss', 0],
  ['0900_ai_ci', 'Straße', 'as', 0],
  ['0900_ai_ci', 'Émile', 'e', 5],
  ['0900_ai_ci', '😀é', 'è', 2],
  ['0900_ai_ci', 'é', '', 1],
])('in %s, %s has %j at %i', async (collation, text, wanted, position) => {
  const whole = `'${text}' COLLATE utf8mb4_${collation}`;
  expect(
    await rowsOf(client, `SELECT INSTR(${whole}, '${wanted}'), LOCATE('${wanted}', ${whole}, 1)`),
  ).toEqual([[position, position]]);
});

test.each<[string, RegExp, ...unknown[]]>([
  ['CREATE TABLE w3 (v TEXT) COLLATE utf8mb4_0900_bin', /^$/],
  ['SELECT id FROM t WHERE ci = ?', /^$/, LONGLONG(12n)],
  ['SELECT id FROM t WHERE CONCAT(b - 1) = b', /2\^53/],
  ["SELECT id FROM t WHERE b = '9007199254740993'", /^$/],
  ['SELECT n FROM native WHERE v = 12', /^$/],
  ['DELETE FROM native WHERE n = ?', /^$/, '12abc'],
  ["SELECT n FROM native WHERE v = '12' AND n = '12' AND v > 5", /^$/],
  ['CREATE VIEW w5 AS SELECT YEAR(s) AS v, i / 2 FROM t WHERE dt = s', /^$/],
])('the warnings of %s match %s', async (sql, expected, ...values) => {
  await client.query("SET ob_sql_dialect = 'sqlite'");
  await client.query('CREATE TABLE IF NOT EXISTS native (n INTEGER, v TEXT)');
  await client.query("SET ob_sql_dialect = 'mysql', ob_refuse_differences = OFF");
  await client.execute(sql, values);
  expect((await rowsOf(client, 'SHOW WARNINGS')).join()).toMatch(expected);
});
