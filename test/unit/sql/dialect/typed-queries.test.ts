/** Queries whose meaning depends on MySQL's grammar or on the types of their values. The expected values are those of MySQL 8.4. */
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
  // dates and times
  ['WHERE d = at', [1]],
  ['WHERE INTERVAL 0.5 SECOND + at = d', [2]],
  ['WHERE d - d + 1 + d = 20240132', [1]],
  ['WHERE d IN (SELECT at FROM t)', [1]],
  ["WHERE spent > '99:00:00'", [1]],
  ['ORDER BY spent', [2, 3, 1]],
  // text and numbers
  ['WHERE s < 10', [2, 3]],
  ['WHERE s IN (SELECT id + 8 FROM t)', [1, 2]],
  ['WHERE id = 1 XOR id < 3', [2]],
  ['WHERE id <> ANY (SELECT 2)', [1, 3]],
  ['HAVING id > 2', [3]],
  // collations
  ["WHERE ci = 'EMILE' ORDER BY id", [1, 2]],
  ["WHERE CONCAT(ci, '!') IN ('zoe!')", [3]],
  ["WHERE ci LIKE 'e%' ORDER BY id", [1, 2]],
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
  ["SELECT 1 UNION SELECT '1'", [['1']]],
  ['SELECT * FROM (SELECT 7 AS a, 1 AS k) AS x JOIN (SELECT 1 AS k, 8 AS b) AS y USING (k)', [[1, 7, 8]]],
  ['SELECT b FROM (SELECT 1, 2) AS x (a, b)', [[2]]],
  [
    "SELECT JSON_ARRAY(1 > 0), v FROM (SELECT JSON_EXTRACT('[\"x\"]', '$[0]') AS v) AS x",
    [['[true]', '"x"']],
  ],
  ["SELECT HOUR(103000), COALESCE(1.50, 'none'), 1 = 2 BETWEEN 0 AND 3", [[10, '1.50', 1]]],
])('%s', async (query, rows) => {
  expect((await session.run(query)).rows).toEqual(rows);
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
])("SQLite's own syntax is accepted: %s", async (query, rows) => {
  expect((await session.run(query)).rows).toEqual(rows);
});

test.each([
  ['operators', `SELECT 1${' OR 1'.repeat(5_000)}`, /nested this deeply/],
  [
    'chains in parentheses',
    `SELECT ${'('.repeat(100)}1${`${' + 1'.repeat(900)})`.repeat(100)}`,
    /nested this deeply/,
  ],
  ['signs', `SELECT ${'- '.repeat(100_000)}1`, /syntax/],
  ['CASEs', `SELECT ${'CASE WHEN '.repeat(10_000)}1`, /syntax/],
  ['intervals', `SELECT ${'INTERVAL 1 DAY + '.repeat(10_000)}1`, /syntax/],
  ['arguments', `SELECT CONCAT(1${', 1'.repeat(200_000)})`, /1000 arguments/],
  ['columns', `SELECT * FROM ${'(SELECT *, * FROM '.repeat(40)}t${') AS x'.repeat(40)}`, /2000 columns/],
  ['joins', `SELECT 1 FROM t${', t'.repeat(10_000)}`, /nested this deeply/],
])('too many %s are refused', async (_, query, message) => {
  await expect(session.run(query)).rejects.toThrow(message);
});
