import Database from 'better-sqlite3';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { registerFunctions } from '../../../../src/builtins/functions/registry.ts';
import { finish } from '../../../../src/sql/dialect/print/fragment.ts';
import { readsAsWritten } from '../../../../src/sql/dialect/fast/plain-columns.ts';
import { isPlain } from '../../../../src/sql/dialect/fast/plain-statement.ts';
import { translateData } from '../../../../src/sql/dialect/data-statements.ts';
import { statementText } from '../../../support/statement-text.ts';

/** The full translation, without the types of columns. */
function slow(text: string): string {
  return finish(translateData(statementText(text), { shapeOf: () => null }).steps).sql;
}

const database = new Database(':memory:');
registerFunctions(database);
database.exec(`CREATE TABLE t (a, b, c, d, id AS (d)); INSERT INTO t VALUES (1, 2, 3, 4), (22, 1, NULL, 1), (0, 's', 1, 0), (NULL, 1, 1, 5);
  CREATE TABLE sbtest1 (id, k, c); INSERT INTO sbtest1 VALUES (1, 1, 'b'), (5, 2, 'a'), (50147, 3, 'a')`);

/** The columns and rows of a query, or the tables after a write; null when SQLite does not take the text. Every parameter is 1. */
function outcomeOf(text: string): unknown {
  const parameters = Array.from(text.replaceAll(/'[^']*'|"[^"]*"/g, '').matchAll(/\?/g), () => 1n);
  database.exec('BEGIN');
  try {
    const statement = database.prepare(text);
    if (statement.reader)
      return [statement.columns().map(({ name }) => name), statement.raw().all(parameters)];
    statement.run(parameters);
    return ['t', 'sbtest1'].map(table => database.prepare(`SELECT * FROM ${table}`).raw().all());
  } catch {
    return null;
  } finally {
    database.exec('ROLLBACK');
  }
}

test.each([
  'SELECT c FROM sbtest1 WHERE id=50147',
  'SELECT c FROM sbtest1 WHERE id = ?',
  'SELECT c FROM sbtest1 WHERE id BETWEEN 1 AND 100 ORDER BY c',
  'SELECT DISTINCT c FROM sbtest1 WHERE id BETWEEN ? AND ? ORDER BY c',
  'SELECT SUM(k) FROM sbtest1 WHERE id BETWEEN 1 AND 100',
  'SELECT count(*) FROM t',
  "SELECT a, b FROM t WHERE c = 'it is' AND d IN (1, 2, 3) LIMIT 10",
  'UPDATE sbtest1 SET k=k+1 WHERE id=5',
  "UPDATE sbtest1 SET c='083-11' WHERE id=5",
  'UPDATE t SET a = 1 WHERE b IN (1, 2)',
  'DELETE FROM sbtest1 WHERE id=5',
  'SELECT a - b FROM t WHERE c NOT IN (?, 5) AND d <= ? ORDER BY a LIMIT ?',
  'UPDATE t SET a = a - ? WHERE id = ? AND a >= ?',
  'SELECT a FROM t WHERE a > b + 1 AND b = c',
])('%s passes untouched', text => {
  expect(isPlain(text)).toBe(true);
  expect(outcomeOf(text)).not.toBeNull();
  expect(outcomeOf(slow(text))).toEqual(outcomeOf(text));
});

test.each([
  'SELECT NOW()',
  'SELECT `a` FROM t',
  'SELECT "a" FROM t',
  "SELECT 'a' FROM t",
  'SELECT a FROM db.t',
  "SELECT a FROM t WHERE b = 'x\\'y'",
  "SELECT a FROM t WHERE b = 'x' 'y'",
  'SELECT a FROM t FOR UPDATE',
  'SELECT a FROM t -- c',
  'SELECT a FROM t /* c */',
  'SELECT a FROM t # c',
  'SELECT @@version',
  'SELECT a FROM t WHERE a <=> 1',
  'SELECT a FROM t;',
  'SELECT a FROM t UNION SELECT b FROM u',
  'SELECT a DIV 2 FROM t',
  "SELECT a FROM t WHERE b = x'41'",
  'UPDATE t SET a = DEFAULT',
  'UPDATE t AS x SET a = 1',
  'UPDATE t SET a = a + 1, b = a WHERE c = 1',
  'DELETE t FROM t',
  'SELECT a FROM t WHERE b LIKE ?',
  "SELECT a FROM t WHERE b = '2024-01-31 10:00:00.0'",
  "UPDATE t SET a = '2024-01-31 10:00:00.000000' WHERE b = 1",
  'SELECT a FROM t WHERE a - b >= ?',
  'SELECT a FROM t WHERE ? < -b',
  'SELECT a FROM t WHERE 1 = ?',
  'SELECT a FROM t WHERE ? NOT IN (1, 2)',
  'SELECT count(*) > ? FROM t',
  'UPDATE t SET a = b + 1 > ? WHERE id = 1',
  "DELETE FROM t WHERE abs(a) < '5'",
  'INSERT INTO t VALUES (0)',
])('%s takes the slow way', text => {
  expect(isPlain(text)).toBe(false);
});

test('what passes untouched means what the slow way makes of it', () => {
  const piece = fc.constantFrom(
    'a',
    'b',
    'c',
    't',
    'FROM',
    'WHERE',
    'AND',
    'OR',
    'IN',
    'NOT',
    'NULL',
    'IS',
    'LIKE',
    'ORDER BY',
    'GROUP BY',
    'LIMIT',
    'count',
    'now',
    'left',
    'length',
    '(',
    ')',
    ',',
    '=',
    '<',
    '>',
    '<=',
    '<=>',
    '>=',
    '<>',
    '+',
    '-',
    '*',
    '%',
    '?',
    '1',
    '22',
    '3.5',
    "'s'",
    "''",
    "'a b'",
    "'now()'",
    'now()',
    'count(*)',
    "x'41'",
    'FOR UPDATE',
    'AS',
    'DESC',
    'DISTINCT',
    'binary',
    'div',
    'interval',
    'date',
    'user',
    'dual',
    '_utf8',
    'CASE',
    'WHEN',
    'THEN',
    'END',
    'SET',
    'DEFAULT',
    '.',
    '&&',
    '!',
  );
  const head = fc.constantFrom(
    'SELECT ',
    'SELECT a FROM t WHERE ',
    'UPDATE t SET a = ',
    'DELETE FROM t WHERE ',
    'select a,',
  );
  let plain = 0;
  fc.assert(
    fc.property(
      head,
      fc.array(piece, { maxLength: 12 }),
      fc.constantFrom(' ', ''),
      (start, pieces, between) => {
        const text = start + pieces.join(between);
        if (!isPlain(text) || (/^select/i.test(text) && !readsAsWritten(text, () => null))) return;
        // SQLite refuses what is no statement, and the slow way must take every other.
        const outcome = outcomeOf(text);
        if (outcome === null) return;
        plain++;
        expect(outcomeOf(slow(text))).toEqual(outcome);
      },
    ),
    { numRuns: 20_000, seed: 20_240_131 },
  );
  expect(plain).toBeGreaterThan(100);
});
