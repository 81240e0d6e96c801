/**
 * Queries whose meaning depends on MySQL's grammar or on the types of their values. The expected values are
 * those of MySQL 8.4.
 */
import { beforeAll, expect, test } from 'vitest';
import { DialectSession } from '../../../support/dialect-session.ts';

const session = new DialectSession();

beforeAll(async () => {
  await session.run(`CREATE TABLE t (id INT PRIMARY KEY, doc JSON, d DATE, at DATETIME(3), spent TIME, s VARCHAR(9),
    ci VARCHAR(9) COLLATE utf8mb4_0900_ai_ci, KEY (ci))`);
  await session.run(`INSERT INTO t VALUES
    (1, '{"a": null, "n": 10}', '2024-01-31', '2024-01-31 00:00:00', '100:00:00', '10', 'Émile'),
    (2, '{"a": "null", "n": 9}', '2024-02-29', '2024-02-28 23:59:59.5', '-01:00:00', '9 of', 'emile'),
    (3, '{"a": [1, 2.0], "n": "9"}', NULL, NULL, '99:00:00', 'x', 'Zoë')`);
});

const idsOf = async (clauses: string, ...parameters: (string | number)[]) =>
  (await session.run(`SELECT id FROM t ${clauses}`, parameters)).rows.flat();

test.each([
  // JSON
  [`WHERE doc = JSON_EXTRACT('{"n":10,"a":null}', '$')`, [1]],
  ["WHERE JSON_EXTRACT(doc, '$.a') = JSON_EXTRACT('null', '$')", [1]],
  ["WHERE doc->'$.a' = 'null'", [2]],
  ["WHERE doc->'$.a' = JSON_ARRAY(1.0, 2)", [3]],
  ["WHERE doc->'$.n' > JSON_EXTRACT('9', '$')", [1, 3]],
  ["WHERE doc->'$.n' = 9", [2]],
  ["WHERE doc->>'$.n' = 9", [2, 3]],
  ["ORDER BY doc->'$.n'", [2, 1, 3]],
  ["ORDER BY doc->>'$.n', id", [1, 2, 3]],
  // Dates and times.
  ['WHERE d = at', [1]],
  ['WHERE INTERVAL 0.5 SECOND + at = d', [2]],
  ['WHERE d - d + 1 + d = 20240132', [1]],
  ['WHERE d IN (SELECT at FROM t)', [1]],
  ["WHERE spent > '99:00:00'", [1]],
  ['ORDER BY spent', [2, 3, 1]],
  // Text and numbers.
  ['WHERE s < 10', [2, 3]],
  ['WHERE s IN (SELECT id + 8 FROM t)', [1, 2]],
  ['WHERE id = 1 XOR id < 3', [2]],
  ['WHERE id <> ANY (SELECT 2)', [1, 3]],
  ['HAVING id > 2', [3]],
  // Collations.
  ["WHERE ci = 'EMILE' ORDER BY id", [1, 2]],
  ["WHERE CONCAT(ci, '!') IN ('zoe!')", [3]],
  ["WHERE ci LIKE 'e%' ORDER BY id", [1, 2]],
  ["WHERE (ci, id) = (SELECT 'ZOE', 3)", [3]],
  ["WHERE BINARY ci = 'emile'", [2]],
  ['ORDER BY ci DESC, id', [3, 1, 2]],
])('%s', async (clauses, ids) => {
  expect(await idsOf(clauses)).toEqual(ids);
});

test.each([
  ['SELECT COUNT(*) FROM (SELECT DISTINCT ci FROM t) AS x', [[2]]],
  ["SELECT COUNT(*) FROM (SELECT ci FROM t UNION SELECT 'ZOE') AS x", [[2]]],
  [
    'SELECT DISTINCT ci, COUNT(*) FROM t GROUP BY id ORDER BY ci DESC LIMIT 1, 5',
    [[expect.stringMatching(/mile$/), 1]],
  ],
  ['SELECT 1 UNION SELECT 2 INTERSECT SELECT 3', [[1]]],
  ["SELECT JSON_ARRAY(FLOOR(SUM(id * 0.4)), STRCMP('a', 'b')) FROM t", [['[2, true]']]],
  ["SELECT 1 UNION SELECT '1'", [['1']]],
  ['SELECT * FROM (SELECT 7 AS a, 1 AS k) AS x JOIN (SELECT 1 AS k, 8 AS b) AS y USING (k)', [[1, 7, 8]]],
  ['SELECT b FROM (SELECT 1, 2) AS x (a, b)', [[2]]],
  ["SELECT 'a' FROM t HAVING COUNT(*) = 3 UNION SELECT 'b' FROM t HAVING MAX(id) = 2", [['a']]],
  ['SELECT id FROM t WHERE EXISTS (SELECT 1 FROM t AS o WHERE o.id < t.id HAVING COUNT(*) > 1)', [[3]]],
  [
    "SELECT JSON_ARRAY(1 > 0), v FROM (SELECT JSON_EXTRACT('[\"x\"]', '$[0]') AS v) AS x",
    [['[true]', '"x"']],
  ],
  ["SELECT HOUR(103000), COALESCE(1.50, 'none'), 1 = 2 BETWEEN 0 AND 3", [[10, '1.50', 1]]],
])('%s', async (query, rows) => {
  expect((await session.run(query)).rows).toEqual(rows);
});

test('INSERT … SELECT with an aggregate only in HAVING adds a row that is missing, once', async () => {
  await session.run('CREATE TABLE once (name VARCHAR(9))');
  const insert = () =>
    session.run('INSERT INTO once SELECT ? FROM once WHERE name = ? HAVING COUNT(*) = 0', ['a', 'a']);
  expect([(await insert()).changes, (await insert()).changes]).toEqual([1, 0]);
});

test('a comparison in a collation uses the index of its column', async () => {
  for (const condition of ["ci = 'x'", "ci LIKE 'x%'", "ci IN ('x', 'y')"])
    expect(
      (await session.run(`EXPLAIN SELECT s FROM t WHERE ${condition}`)).rows.join(),
      condition,
    ).toContain('SEARCH');
});

test("a condition on a view's column uses the index of its table", async () => {
  await session.run('CREATE TABLE k (name VARCHAR(9), at DATETIME, n INT, KEY (name), KEY (at), KEY (n))');
  await session.run('CREATE VIEW v AS SELECT * FROM k');
  for (const condition of ['name = ?', 'at > NOW(6) AND ?', 'n = ?'])
    expect(
      (await session.run(`EXPLAIN SELECT * FROM v WHERE ${condition}`, ['1'])).rows.join(),
      condition,
    ).toContain('SEARCH');
});

test.each([
  ['WHERE COALESCE(ci, ?) = ? ORDER BY id', ['', 'EMILE'], [1, 2]],
  ["WHERE GREATEST(ci, ?) = 'f' ORDER BY id", ['f'], [1, 2]],
  ['WHERE 9007199254740993 % ? = id AND ? % 10 = id', ['10', '9007199254740993'], [3]],
  ['WHERE ? IN (id)', ['2'], [2]],
  ["WHERE LOCATE('o', s, ?) = 3", ['2'], [2]],
  ["WHERE ELT(?, 'y', s) = 'x'", ['2'], [3]],
  ['JOIN (SELECT id AS k, COALESCE(id, ?) AS z FROM t) AS y ON k = id WHERE z > ?', ['0', '2'], [3]],
])('%s with %j', async (clauses, parameters, ids) => {
  expect(await idsOf(clauses, ...parameters)).toEqual(ids);
});

test('conditions on a TIME column use its index, and find negative and long times', async () => {
  const times = ['-100:00:00', '-01:00:00', '00:00:00', '09:00:00', '10:00:00', '12:00:00', '12:00:00.5'];
  times.push('99:00:00', '100:00:00', '119:00:00', '838:00:00');
  await session.run('CREATE TABLE shifts (n INT, starts TIME(1), KEY (starts))');
  for (const row of times.entries()) await session.run('INSERT INTO shifts VALUES (?, ?)', row);
  const conditions: Record<string, (n: number, a: number, b: number) => boolean> = {
    'starts BETWEEN ? AND ?': (n, a, b) => n >= a && n <= b,
    'starts > ? AND ? > starts': (n, a, b) => n > a && n < b,
    'starts <= ? AND starts >= ?': (n, a, b) => n <= a && n >= b,
    'starts IN (?, ?)': (n, a, b) => n === a || n === b,
  };
  for (const [condition, holds] of Object.entries(conditions)) {
    const query = `SELECT n FROM shifts WHERE ${condition}`;
    expect((await session.run(`EXPLAIN ${query}`, ['1', '2'])).rows.join(), query).toContain('SEARCH');
    for (const [a, first] of times.entries())
      for (const [b, second] of times.entries())
        expect((await session.run(`${query} ORDER BY n`, [first, second])).rows.flat(), query).toEqual(
          [...times.keys()].filter(n => holds(n, a, b)),
        );
  }
});

test('a JSON string is read as a date, and documents have a greatest one', async () => {
  const day = `JSON_EXTRACT('["2024-01-31"]', '$[0]')`;
  const { rows } = await session.run(`SELECT DATE(${day}), YEAR(${day}), ${day} + INTERVAL 1 DAY,
    CAST(${day} AS DATETIME), MAX(doc->'$.n'), MIN(doc->'$.a') FROM t WHERE id < 3`);
  expect(rows).toEqual([['2024-01-31', 2024, '2024-02-01', '2024-01-31 00:00:00', '10', 'null']]);
  await session.run('CREATE TABLE days (d DATE)');
  await session.run(`INSERT INTO days VALUES (${day})`);
  expect((await session.run('SELECT d FROM days')).rows).toEqual([['2024-01-31']]);
});

test('values of columns without a declaration compare as their kind says', async () => {
  session.database.exec("CREATE TABLE plain (n INTEGER, code TEXT); INSERT INTO plain VALUES (7, '7')");
  for (const [query, count] of [
    ["SELECT n FROM plain WHERE BINARY code = '007'", 0],
    ["SELECT MAX(n) AS z FROM plain GROUP BY code HAVING z > '5'", 1],
    ["SELECT n FROM plain WHERE (SELECT MAX(n) FROM plain) = '7'", 1],
    ["SELECT n FROM (SELECT n FROM plain UNION SELECT n + 1 FROM plain) AS y WHERE n > '5'", 2],
  ] as const)
    expect((await session.run(query)).rows, query).toHaveLength(count);
  await session.run(`UPDATE plain SET n = JSON_EXTRACT('["8"]', '$[0]')`);
  expect((await session.run('SELECT n FROM plain')).rows).toEqual([[8]]);
});

test('INSERT OR REPLACE counts a replaced row once', async () => {
  await session.run('CREATE TABLE pairs (k INT PRIMARY KEY, v INT)');
  await session.run('INSERT INTO pairs VALUES (1, 1)');
  expect((await session.run('INSERT OR REPLACE INTO pairs VALUES (1, 2)')).changes).toBe(1);
  expect((await session.run('REPLACE INTO pairs VALUES (1, 3)')).changes).toBe(2);
});

test("an extracted text is compared as its parameter's type says", async () => {
  expect(await idsOf("WHERE doc->>'$.n' > ?", 9.5)).toEqual([1]);
  expect(await idsOf("WHERE doc->>'$.n' > ?", '8')).toEqual([2, 3]);
});

test.each([
  [
    'SELECT [id] FROM t AS "x" NOT INDEXED WHERE id == 1 AND s GLOB \'1*\' AND d NOT NULL AND s IS NOT DISTINCT FROM s',
    [[1]],
  ],
  ["SELECT sum(value) FILTER (WHERE key > 0) FROM t, json_each(t.doc, '$.a') WHERE t.id = 3", [[2]]],
  [
    'WITH x(v) AS MATERIALIZED (VALUES (2), (NULL)) SELECT v FROM x WHERE 2 IN x ORDER BY v NULLS LAST',
    [[2], [null]],
  ],
  ["SELECT date(0, 'unixepoch'), max(1, 2), CAST(5 AS TEXT) COLLATE NOCASE", [['1970-01-01', 2, '5']]],
  ['SELECT "x"."id" FROM (t) AS x, (VALUES (TRUE)) WHERE x."id" = 2', [[2]]],
  ['SELECT id + 1 FROM t UNION SELECT 3 ORDER BY id + 1 DESC', [[4], [3], [2]]],
  [
    `SELECT strftime('%Y', json_extract('["2024-01-31"]', '$[0]')), json_replace('[1, 2]', '$[#-1]', 3)`,
    [['2024', '[1, 3]']],
  ],
])("SQLite's own syntax is accepted: %s", async (query, rows) => {
  expect((await session.run(query)).rows).toEqual(rows);
});

test.each([
  ['operators', `SELECT 1${' OR 1'.repeat(5_000)}`, /1000 levels/],
  ['signs', `SELECT ${'- '.repeat(1_000)}1`, /levels of nesting/],
  ['CASEs', `SELECT ${'CASE WHEN '.repeat(1_000)}1`, /levels of nesting/],
  ['intervals', `SELECT ${'INTERVAL 1 DAY + '.repeat(1_000)}1`, /levels of nesting/],
  ['arguments', `SELECT CONCAT(1${', 1'.repeat(200_000)})`, /1000 arguments/],
  ['columns', `SELECT * FROM ${'(SELECT *, * FROM '.repeat(40)}t${') AS x'.repeat(40)}`, /2000 columns/],
  ['joins', `SELECT 1 FROM t${', t'.repeat(10_000)}`, /64 tables/],
])('too many %s are refused', async (_, query, message) => {
  await expect(session.run(query)).rejects.toThrow(message);
});
