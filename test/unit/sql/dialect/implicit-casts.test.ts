/**
 * Expressions whose meaning depends on the types of their operands. The expected values are those of a real
 * MySQL.
 */
import { beforeAll, expect, test } from 'vitest';
import { DialectSession } from '../../../support/dialect-session.ts';

const session = new DialectSession();

beforeAll(async () => {
  await session.run(`CREATE TABLE t (id INT PRIMARY KEY, name VARCHAR(9), ci VARCHAR(9) COLLATE utf8mb4_general_ci,
    role ENUM('user', 'mod', 'admin'), tags SET('a', 'b', 'c'), price DECIMAL(10,2), wide DECIMAL(65,30), score DOUBLE,
    seen DATETIME(6), spent TIME, doc JSON)`);
  await session.run(`INSERT INTO t VALUES (1, 'Émile', 'Ann', 'admin', 'a,c', 1.10, 0.1, 2.5, '2024-01-31 10:05:09.123456',
    '100:00:01', '{"s":"x", "ok":true,"no":null, "l":[1,2], "big": 9007199254740993}')`);
});

const valueOf = async (expression: string, ...parameters: (string | number)[]) =>
  (await session.run(`SELECT ${expression} FROM t`, parameters)).rows[0]?.[0];

test.each([
  // Text expressions.
  ["CONCAT(UPPER('straße'), LOWER(name))", 'STRAßEémile'],
  ["CONCAT(SUBSTRING(name, 0), '|', SUBSTRING(name, -2), INSERT(name, 2, 3, '-'))", '|leÉ-e'],
  ["CONCAT_WS(' ', price, price * 7, score * 2, ROUND(price * 100))", '1.10 7.70 5 110'],
  ["price LIKE '%.10'", 1],
  ["TRIM(ci) = 'ANN' AND LOCATE('N', ci) = 2", 1],
  [String.raw`name REGEXP '^é\\-?m' AND name NOT RLIKE BINARY '^é'`, 1],
  ["TRIM(ci) = 'ANN' AND BINARY name <> ''", 1],
  ["TRIM(ci) = BINARY 'ANN'", 0],
  ['RIGHT(name, id - 3)', ''],
  // Numeric expressions.
  ['MOD(price, 1)', 0.1],
  ['COALESCE(score, id) + GREATEST(score, id)', 5],
  ["-doc->'$.l[1]' + doc->'$.ok'", -1],
  ['role + 0', 3],
  ['role > 2 AND tags & 4 AND NOT tags & 2', 1],
  ['DATE(seen) + 0', 20240131],
  ['score % 1', 0.5],
  ['ROUND(score)', 2],
  ['1 | 2 & 4', 1],
  ['!0 + 1', 2],
  ['wide + 0.2 = 0.3', 1],
  ['SUM(wide * 3)', 0.3],
  ['CAST(123456.789 AS DECIMAL(5,2))', 999.99],
  ['id >= ALL (SELECT 1 UNION SELECT NULL)', null],
  ['id > ALL (SELECT 5 FROM t WHERE 0) AND id = ANY (SELECT 1)', 1],
  // Date expressions.
  ['seen + INTERVAL 1 MONTH', '2024-02-29 10:05:09.123456'],
  ["DATE_SUB('2024/1/31', INTERVAL '1:30' HOUR_MINUTE)", '2024-01-30 22:30:00'],
  ['spent + INTERVAL 1 HOUR', '101:00:01'],
  ["DATE_FORMAT(seen, CONCAT('%a %D %b ', '%l:%i %f %x-%v'))", 'Wed 31st Jan 10:05 123456 2024-05'],
  ["TIMESTAMPDIFF(SECOND, seen, '2024-01-31 10:05:10')", 0],
  ["TIMEDIFF(spent, '1:00:00')", '99:00:01'],
  ['TIMEDIFF(seen, NULL)', null],
  ["DATE('2024-02-30')", null],
  ["MAX(DATE(seen)) = '2024-1-31' AND (ANY_VALUE(DATE(seen)), MAX(id)) > ('2024-1-31', 0)", 1],
  // JSON
  ['doc', '{"l": [1, 2], "s": "x", "no": null, "ok": true, "big": 9007199254740993}'],
  ["CONCAT(JSON_EXTRACT(doc, '$.s'), doc->>'$.ok', doc->>'$.no')", '"x"truenull'],
  ["JSON_TYPE(JSON_EXTRACT(doc, '$.s'))", 'STRING'],
  ["JSON_EXTRACT(doc, '$.no') IS NULL", 0],
  ["JSON_EXTRACT(doc, '$.l[*]', '$.l[last]')", '[1, 2, 2]'],
  ["JSON_ARRAY_APPEND(JSON_SET('{\"l\": 1}', '$.a.b', 1), '$.l', TRUE)", '{"l": [1, true]}'],
  ["2 MEMBER OF (doc->'$.l')", 1],
])('%s is %s', async (expression, value) => {
  expect(await valueOf(expression)).toBe(value);
});

test('a parameter takes part in exact arithmetic', async () => {
  expect(await valueOf('price * ? + ?', 3, '0.1')).toBe(3.4);
});

test('an extracted number is compared with a parameter as a number', async () => {
  await session.run('CREATE TABLE prices (doc JSON)');
  await session.run(`INSERT INTO prices VALUES ('{"p": 9.0}'), ('{"p": 10}')`);
  expect((await session.run("SELECT COUNT(*) FROM prices WHERE doc->>'$.p' > ?", [9.5])).rows).toEqual([[1]]);
});

test.each(['wide + 10000000000000000', 'id + 9007199254740992.5', 'SUM(price * 9000000000000001)'])(
  '%s is refused and not rounded',
  async expression => {
    await expect(valueOf(expression)).rejects.toMatchObject({ code: 'OBS_SQL_DECIMAL_RESULT' });
  },
);

test('a name in HAVING has the type of its item, and not of a column', async () => {
  const { rows } = await session.run('SELECT SUM(price) AS spent FROM t HAVING spent > 1');
  expect(rows).toEqual([[1.1]]);
});

test.each([
  ['SELECT name, COUNT(*) FROM t', true],
  ['SELECT role, name FROM t GROUP BY role', true],
  ['SELECT a.name, b.name FROM t a JOIN t b ON a.role = b.role GROUP BY a.id', true],
  ['SELECT a.name, b.name FROM t a JOIN t b ON a.score = b.id GROUP BY a.id', false],
  ['SELECT name, COUNT(*) FROM t WHERE id = ?', false],
  ['SELECT DATE(seen) AS day, ANY_VALUE(name), MAX(price) FROM t GROUP BY day', false],
  ['SELECT name, COUNT(*) OVER () FROM t', false],
])('%s has an ungrouped column: %s', async (query, isUngrouped) => {
  const [plan] = await session.plans(query);
  expect(plan?.kind === 'error' && plan.error.message.includes('only_full_group_by')).toBe(isUngrouped);
});

test.each([
  ['LOWER(name)', '<expr>>? AND <expr><?'],
  ["doc->>'$.s'", '<expr>=?'],
  ['LEFT(name, 2)', '<expr>=?'],
])('an index of %s stays in use', async (expression, search) => {
  await session.run(`CREATE INDEX x ON t ((${expression}))`);
  const [sql] = await session.translated(`SELECT id FROM t WHERE ${expression} = 'x'`);
  expect(JSON.stringify(session.database.prepare(`EXPLAIN QUERY PLAN ${sql}`).all())).toContain(
    `t$x (${search})`,
  );
  const plan = await session.run(`EXPLAIN DELETE FROM t WHERE ${expression} = 'x'`);
  expect(plan.rows.join()).toContain(`t$x (${search})`);
  await session.run('DROP INDEX x ON t');
});

test.each(['(x ^ score)', 'id > ALL (SELECT x)', "LOCATE('a', name, x)"])(
  '%s is refused when nesting multiplies it',
  async form => {
    const nested = Array.from({ length: 40 }).reduce((inner: string) => form.replace('x', inner), 'score');
    await expect(valueOf(nested)).rejects.toThrow(/nested this deeply/);
  },
);
