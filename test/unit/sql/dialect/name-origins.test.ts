/** A name has the type of what it means in its own query. The expected values are those of a real MySQL. */
import { beforeAll, expect, test } from 'vitest';
import { DialectSession } from '../../../support/dialect-session.ts';

const session = new DialectSession();

beforeAll(async () => {
  await session.run(
    "CREATE TABLE t (id INT PRIMARY KEY, price DECIMAL(10,2), rate DECIMAL(12,4), d DATE, role ENUM('user', 'admin'))",
  );
  await session.run("INSERT INTO t VALUES (1, 1.10, 0.0725, '2024-01-31', 'admin')");
  await session.run('CREATE TABLE u (id INT PRIMARY KEY, price DOUBLE, d VARCHAR(30))');
  await session.run("INSERT INTO u VALUES (1, 0.5, 'x')");
});

const first = async (query: string) => (await session.run(query)).rows[0]?.[0];

test.each([
  ['a.v', '(SELECT rate AS v FROM t) a, (SELECT price AS v FROM t) b', '0.0725'],
  ['SUM(v)', '(SELECT price AS v FROM t UNION ALL SELECT rate FROM t) q', '1.1725'],
  ['SUM(price)', '(SELECT price FROM t UNION ALL (SELECT rate FROM t) UNION SELECT NULL) q', '1.1725'],
  ['SUM(v)', '(SELECT price AS v FROM t UNION ALL SELECT 0 AS v) q', '1.10'],
  ['v', '(SELECT v * rate AS v FROM (SELECT price AS v, rate FROM t) a) b', '0.079750'],
  ['price', '(SELECT q.* FROM (SELECT * FROM t) q) r', '1.10'],
  ['rate, (SELECT price AS rate FROM t)', 't', '0.07251.10'],
  ['(SELECT price FROM t WHERE 0 UNION SELECT rate FROM t) * 2', 't', '0.1450'],
  ['SUM(id + 1)', '(SELECT id FROM t UNION ALL SELECT 5) q', '8'],
  ['price * 3', 't WHERE EXISTS (SELECT 1 FROM u)', '3.30'],
  ['id', "t WHERE d = '2024-1-31' AND id IN (SELECT id FROM u)", '1'],
  ['role', "(SELECT role FROM t UNION SELECT 'b') q ORDER BY role", 'admin'],
])('%s of %s', async (value, source, expected) => {
  expect(await first(`SELECT CONCAT(${value}, '') FROM ${source}`)).toBe(expected);
});

test.each([
  ['q(price) AS (SELECT rate FROM t)', '0.0725'],
  ['q AS (SELECT rate AS price FROM t), other AS (SELECT id AS price FROM t)', '0.0725'],
  ['RECURSIVE q AS (SELECT price FROM t UNION ALL SELECT price + 0.1 FROM q WHERE price < 1.3)', '1.30'],
])('WITH %s', async (tables, expected) => {
  expect(await first(`WITH ${tables} SELECT CONCAT(MAX(price), '') FROM q`)).toBe(expected);
});

test("INSERT … SELECT reads a name in the query's table, although the target has it too", async () => {
  await session.run('INSERT INTO u (id, d) SELECT 2, price * 3 FROM t');
  expect(await first('SELECT d FROM u WHERE id = 2')).toBe('3.30');
});
