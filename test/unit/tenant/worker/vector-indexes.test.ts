/** A vector search is treated like any other scan: one alone is short, and a product of them can be ended. */
import Database from 'better-sqlite3';
import { expect, test } from 'vitest';
import { loadSqliteVec } from '../../../../src/builtins/vectors/sqlite-vec.ts';
import { withDeadline } from '../../../../src/tenant/isolation/interrupt-check.ts';
import { StatementCache } from '../../../../src/tenant/worker/statement-cache.ts';

const connection = new Database(':memory:');
loadSqliteVec(connection);
const statements = new StatementCache(connection);
connection.exec(`CREATE TABLE t (e F32_BLOB(2), pad);
  WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 500)
  INSERT INTO t SELECT vector(json_array(i, 1)), zeroblob(1000) FROM n`);
statements.get("CREATE INDEX i ON t (libsql_vector_idx(e, 'metric=l2'))", 'schema').run([], 0);

test('one search stays on its worker', () => {
  const search = statements.get("SELECT t.rowid FROM vector_top_k('i', ?, 2) JOIN t ON t.rowid = id", 'read');
  expect(search.mayRunLong(['[0, 1]'])).toBe(false);
  expect(search.run(['[0, 1]'], 10)).toMatchObject({ rows: [[1], [2]] });
});

test('a search for each row may run long, and its scan has interrupt checks', () => {
  const sql = "SELECT id FROM (SELECT '[0, 1]' AS e) AS q, vector_top_k('i', q.e, 2)";
  expect(statements.get(sql, 'read').mayRunLong([])).toBe(true);
  expect(withDeadline(60_000, () => statements.get(sql, 'read').run([], 10))).toMatchObject({
    rows: [[1], [2]],
  });
  expect(() => withDeadline(-1, () => statements.get(sql, 'read').run([], 10))).toThrow(/interrupted/);
});

test('a vector without a cosine comes last', () => {
  connection.exec(
    "CREATE TABLE z (e F32_BLOB(2)); INSERT INTO z VALUES (vector('[0, 0]')), ('[-1, 0]'), ('[1, 0]')",
  );
  statements.get('CREATE INDEX j ON z (libsql_vector_idx(e))', 'schema').run([], 0);
  const search = statements.get("SELECT id FROM vector_top_k('j', '[1, 0]', 3)", 'read');
  expect(search.run([], 10)).toMatchObject({ rows: [[3], [2], [1]] });
});
