import Database from 'better-sqlite3';
import { expect, test } from 'vitest';
import { loopsOf, mayTakeLong } from '../../../src/tenant/query-plan.ts';

const connection = new Database(':memory:');
connection.exec('CREATE TABLE t (id INTEGER PRIMARY KEY, a, b); CREATE INDEX t_a ON t (a)');

test.each([
  ['SELECT * FROM t', 1],
  ['SELECT * FROM t WHERE id = ?', 0],
  ['SELECT x.b FROM t x JOIN t y ON y.id = x.a WHERE x.b = ?', 1],
  ['SELECT 1, 2', 0],
  ['WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT * FROM n', Number.POSITIVE_INFINITY],
  ['SELECT * FROM t x, t y', 2],
  ['SELECT count(*) FROM t x JOIN t y ON x.b < y.b JOIN t z ON z.b > ?', 3],
  [
    'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT * FROM n',
    Number.POSITIVE_INFINITY,
  ],
])('%s: %d', (sql, passes) => {
  const bound = sql.includes('?') ? [1] : [];
  expect(loopsOf(connection, sql, bound).scans).toBe(passes);
});

test('tiny databases are quickly read however often, others are not', () => {
  expect(mayTakeLong(1, 1_000_000)).toBe(false);
  expect(mayTakeLong(2, 20)).toBe(false);
  expect(mayTakeLong(2, 1_000)).toBe(true);
  expect(mayTakeLong(3, 20)).toBe(true);
  expect(mayTakeLong(Number.POSITIVE_INFINITY, 1)).toBe(true);
});
