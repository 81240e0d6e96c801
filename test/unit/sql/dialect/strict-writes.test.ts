/** Strict mode and affected rows for every way in which a row is written. */
import { expect, test } from 'vitest';
import { statementError } from '../../../../src/tenant/sqlite-errors.ts';
import { DialectSession } from '../../../support/dialect-session.ts';

const tables = [
  'CREATE TABLE t (id INT PRIMARY KEY, n INT NOT NULL DEFAULT 7, s VARCHAR(4), p DECIMAL(20,2), d DATE, UNIQUE KEY u (n))',
  "INSERT INTO t VALUES (1, 1, '1x', 1.10, NULL), (2, 2, 'b', 9999999999999.99, NULL)",
];

/** Runs the statements, which `;;` separates. Gives the last one's rows, affected rows or error code. */
async function outcome(script: string): Promise<unknown> {
  const session = new DialectSession();
  const statements = [...tables, ...script.split(';;')];
  for (const statement of statements.slice(0, -1)) await session.run(statement);
  return session.run(statements.at(-1) ?? '').then(
    ({ columns, rows, changes }) => (columns.length > 0 ? rows.flat() : changes),
    (error: unknown) => (statementError(error, '') as { code: string }).code.replace('OBS_SQL_', ''),
  );
}

const logging = 'CREATE TABLE e (v TEXT);; CREATE TRIGGER g AFTER INSERT ON e FOR EACH ROW UPDATE t SET';
const child = 'CREATE TABLE c (n INT, FOREIGN KEY (n) REFERENCES t (n))';

test.each([
  ['UPDATE t SET p = p / (n - n)', 'DIVISION_BY_ZERO'],
  ['UPDATE t SET s = id % 0', 'DIVISION_BY_ZERO'],
  ['UPDATE t SET s = IF(n = 1, 0, 1 DIV (n - 1))', 2],
  ['UPDATE IGNORE t SET p = 1 / 0;; SELECT p FROM t', [null, null]],
  ["UPDATE t SET d = DATE('2024-02-30')", 'TRUNCATED_VALUE'],
  ['UPDATE t SET n = s + 5 WHERE id = 1', 'TRUNCATED_VALUE'],
  ['UPDATE t SET p = p * 1000 + 0.01', 'DECIMAL_DIGITS'],
  ['REPLACE INTO t (id, n) VALUES (1, NULL)', 'NOT_NULL'],
  ["WITH w AS (SELECT 'too long' AS v) INSERT INTO t (id, s) SELECT 3, v FROM w", 'DATA_TOO_LONG'],
  ['INSERT INTO t (id, s) SELECT 3, p FROM t WHERE id = 1;; SELECT s FROM t WHERE id = 3', ['1.10']],
  // Affected row counts.
  ['REPLACE INTO t (id, n) VALUES (1, 2), (3, 3)', 4],
  ['REPLACE INTO t SELECT * FROM t', 2],
  ['INSERT INTO t (id, n) VALUES (1, 5), (2, 2), (3, 3) ON DUPLICATE KEY UPDATE n = VALUES(n)', 4],
  // The order in which rows are written.
  ['UPDATE t SET n = n + 1 ORDER BY n DESC;; SELECT n FROM t ORDER BY id', [2, 3]],
  ['UPDATE t SET n = n + 1 ORDER BY n', 'DUPLICATE_KEY'],
  ['DELETE FROM t WHERE id > 0 ORDER BY id', 2],
  // Values that no statement supplies.
  [`${logging} s = NEW.v;; INSERT INTO e VALUES ('too long')`, 'DATA_TOO_LONG'],
  [`${logging} n = NEW.v;; INSERT INTO e VALUES ('x')`, 'DATA_TRUNCATED'],
  [`${logging} d = NEW.v;; INSERT INTO e VALUES ('2024-02-30')`, 'INCORRECT_TEMPORAL'],
  [`${logging} s = NEW.v;; ALTER TABLE t MODIFY s TEXT;; INSERT INTO e VALUES ('too long')`, 1],
  [
    `${logging} s = NEW.v;; ALTER TABLE t CHANGE s r TEXT;; INSERT INTO e VALUES ('a');; SELECT r FROM t`,
    ['a', 'a'],
  ],
  ['CREATE TABLE g (a INT, b TINYINT AS (a * 2));; INSERT INTO g (a) VALUES (100)', 'OUT_OF_RANGE'],
  ['CREATE TABLE g (id TINYINT AUTO_INCREMENT KEY);; INSERT INTO g VALUES (127), (NULL)', 'OUT_OF_RANGE'],
  ["CREATE TABLE c AS SELECT * FROM t;; UPDATE c SET s = 'too long'", 'DATA_TOO_LONG'],
  [
    'CREATE TABLE c SELECT n, p * 2 AS q FROM t WHERE 0;; INSERT INTO c (q) VALUES (1.005);; SELECT * FROM c',
    [7, 1.01],
  ],
  ['CREATE TABLE c AS SELECT b.n FROM t LEFT JOIN t b ON 0;; SELECT * FROM c', [null, null]],
  ['CREATE TABLE c (SELECT 1 UNION SELECT 2);; SELECT * FROM c', [1, 2]],
  // Keys that a foreign key needs.
  [`${child};; DROP INDEX u ON t`, 'KEY_REFERENCED'],
  [`${child};; ALTER TABLE t DROP KEY u, ADD UNIQUE v (n);; INSERT INTO c VALUES (1)`, 1],
  // Views.
  [
    'CREATE VIEW v AS SELECT p * 7 AS q FROM t WHERE id = 1;; SELECT CONCAT(q) FROM v WHERE q = 7.7',
    ['7.70'],
  ],
  [
    `CREATE VIEW v AS SELECT p * 3 AS q FROM t WHERE id = 1;; CREATE VIEW w AS SELECT q + 1 AS r FROM v;;
     DELETE FROM t WHERE id = 2;; ALTER TABLE t MODIFY p DECIMAL(8,4);; UPDATE t SET p = 1.2347;; SELECT * FROM w`,
    [4.7041],
  ],
])('%s gives %j', async (script, expected) => {
  expect(await outcome(script)).toEqual(expected);
});

test.each([
  ["CREATE TABLE x (a INT) SQLITE_DEFINITION 'DELETE FROM t'"],
  ["CREATE TABLE x (a INT) SQLITE_DEFINITION 'CREATE TABLE x AS SELECT * FROM t'"],
  ["CREATE TABLE x (a INT) SQLITE_DEFINITION 'CREATE TABLE y (a)'"],
])('%s is refused', async statement => {
  expect(await outcome(statement)).toBe('NOT_SUPPORTED');
});
