import Database from 'better-sqlite3';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { StatementCache } from '../../../../src/tenant/worker/statement-cache.ts';

let connection: Database.Database;
let statements: StatementCache;

beforeEach(() => {
  connection = new Database(':memory:');
  connection.exec('CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)');
  connection.exec(
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 400) INSERT INTO t SELECT i, i % 7, 'row ' || i FROM n",
  );
  statements = new StatementCache(connection);
});
afterEach(() => {
  connection.close();
});

const read = (sql: string, ...bound: unknown[]) => {
  const result = statements.get(sql, 'read').run(bound, 1_000);
  return result.kind === 'rows' ? result.rows : [];
};

test('a result of too many bytes is refused however often its statement has run', () => {
  const sql = 'SELECT zeroblob(?) FROM t';
  for (let repeat = 0; repeat < 3; repeat++) expect(read(sql, 10n)).toHaveLength(400);
  expect(() => read(sql, 1_500_000n)).toThrow(
    expect.objectContaining({
      code: 'OBS_SQL_RESULT_TOO_LARGE',
      details: { max: 536_870_912, unit: 'bytes' },
    }),
  );
  expect(read(sql, 10n)).toHaveLength(400);
});

test('stored values are counted as well', () => {
  connection.exec('CREATE TABLE large AS SELECT zeroblob(1500000) AS c');
  for (let repeat = 0; repeat < 2; repeat++) {
    expect(() => read('SELECT c FROM t, large')).toThrow(
      expect.objectContaining({ code: 'OBS_SQL_RESULT_TOO_LARGE' }),
    );
  }
});

test.each([
  'SELECT * FROM t WHERE id = 7',
  'SELECT b, id FROM t WHERE id BETWEEN 7 AND 99',
  'SELECT a, a, NULL, b FROM t ORDER BY a DESC, id',
  'SELECT DISTINCT a FROM t ORDER BY a',
  'SELECT a, count(*), sum(id) FROM t GROUP BY a ORDER BY 3 DESC',
  'SELECT b FROM t WHERE a = 1 UNION SELECT b FROM t WHERE a = 2 ORDER BY b DESC',
  "SELECT 1.5, x'00ff', (SELECT max(b) FROM t)",
  "SELECT printf('%.*c', 3000000, 'x'), 1",
])('%s returns the same at each repeat', sql => {
  const first = read(sql);
  expect(first.length).toBeGreaterThan(0);
  for (let repeat = 0; repeat < 3; repeat++) expect(read(sql)).toEqual(first);
});

test('a value to remember belongs to the statement that gave it', () => {
  const write = (sql: string) => statements.get(sql, 'write').run([], 1);
  const remembering = (where: string) =>
    `UPDATE t SET a = __obs_last_insert_id(id + 9007199254740000) WHERE ${where}`;
  const none = { kind: 'done', lastInsertRowid: 0 };
  expect(write(remembering('id = 7'))).toEqual({
    ...none,
    changes: 1,
    lastInsertRowid: 9_007_199_254_740_007,
    remembered: true,
  });
  expect(write('UPDATE t SET a = 1 WHERE id = 7')).toEqual({ ...none, changes: 1 });
  write(`${remembering('id = 8')} RETURNING a`);
  expect(write(remembering('id = 0'))).toEqual({ ...none, changes: 0 });
});
