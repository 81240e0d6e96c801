/** What MySQL statements are translated to: texts, plans and refusals. */
import { expect, test } from 'vitest';
import { defaultSqlMode } from '../../../../src/sql/dialect/session/variables.ts';
import { sessionVariableBytesMax } from '../../../../src/sql/limits.ts';
import { DialectSession } from '../../../support/dialect-session.ts';
import { prepared, preparedLenient } from '../../../support/dialect-tables.ts';

/** Ends an upsert into t. `unusedId`: the id that was generated for a row that exists. */
const counts = (changed: string, unusedId = 'NULL'): string =>
  ` WHERE obs_mysql_count_changes(${changed}) AND __obs_last_insert_id(iif(${changed}, "id", 0), ${unusedId}) IS NOT NULL`;
const changesA = '"a" COLLATE BINARY IS NOT (excluded.a)';
const madeId = 'nullif(excluded."id", "id")';

/** MySQL text, SQLite text. SQLite must prepare the second. */
test.each([
  // These statements are the same in both dialects.
  ['SELECT a FROM t WHERE id = 1', 'SELECT a FROM t WHERE id = 1'],
  ['SELECT a FROM t WHERE b = ? ORDER BY c', 'SELECT a FROM t WHERE b = ? ORDER BY c'],
  // Names, literals and comments.
  ['SELECT `a`, `t`.`b` FROM `t`', 'SELECT "a", "t"."b" FROM "t"'],
  ['SELECT a FROM app.t', 'SELECT a FROM t'],
  ['SELECT app.t.a FROM app.t, `app`.u WHERE t.id = u.id', 'SELECT t.a FROM t, u WHERE t.id = u.id'],
  ['SELECT a FROM t # comment\nWHERE id = 1 -- end', 'SELECT a FROM t WHERE id = 1'],
  ['SELECT /* no */ a /*! , b */ /*!99999 , c */ FROM t', 'SELECT a, b FROM t'],
  ['SELECT "q\\"q" AS x', `SELECT 'q"q' AS x`],
  // SELECT modifiers, hints and locks.
  ['SELECT SQL_NO_CACHE a FROM t USE INDEX (ua) WHERE a = 1', 'SELECT a FROM t WHERE a = 1'],
  ['SELECT DISTINCTROW a FROM t FORCE INDEX FOR JOIN (`PRIMARY`)', 'SELECT DISTINCT a FROM t'],
  ['SELECT a FROM t WHERE id = 1 FOR UPDATE', 'SELECT a FROM t WHERE id = 1'],
  ['SELECT a FROM t WHERE id = 1 FOR SHARE OF t SKIP LOCKED', 'SELECT a FROM t WHERE id = 1'],
  ['SELECT a FROM t LOCK IN SHARE MODE', 'SELECT a FROM t'],
  ['SELECT 1 FROM DUAL', 'SELECT 1'],
  ['SELECT a FROM t LIMIT 5, 10', 'SELECT a FROM t LIMIT 5, 10'],
  [
    '(SELECT 1) UNION ALL (SELECT 2) ORDER BY 1',
    'SELECT * FROM (SELECT 1) UNION ALL SELECT * FROM (SELECT 2) ORDER BY 1',
  ],
  ['SELECT * FROM t STRAIGHT_JOIN u ON t.id = u.id', 'SELECT * FROM t JOIN u ON t.id = u.id'],
  // Operators.
  ['SELECT a FROM t WHERE a <=> NULL && b = "x"', `SELECT a FROM t WHERE a IS NULL AND b = 'x'`],
  ['SELECT a FROM t WHERE a DIV 2 = 7 MOD 2', 'SELECT a FROM t WHERE CAST((a / 2) AS INTEGER) = 7 % 2'],
  ['SELECT a/2 FROM t', 'SELECT a * 1.0 / 2 AS "a/2" FROM t'],
  ['SELECT a FROM t WHERE !a', 'SELECT a FROM t WHERE NOT a'],
  ["SELECT a FROM t WHERE b LIKE '10\\%'", "SELECT a FROM t WHERE b LIKE '10\\%' ESCAPE '\\'"],
  [
    "SELECT a FROM t WHERE b COLLATE utf8mb4_general_ci = 'X'",
    "SELECT a FROM t WHERE obs_mysql_key_general(b COLLATE NOCASE) = obs_mysql_key_general('X')",
  ],
  // Functions. A rewritten select item keeps the name that MySQL shows.
  ["SELECT CONCAT(a, '-', b) FROM t", `SELECT (a || '-' || b) AS "CONCAT(a, '-', b)" FROM t`],
  ['SELECT LEFT(b, 2) x FROM t', 'SELECT substr(b, 1, 2) AS x FROM t'],
  ['SELECT CHAR_LENGTH(b) FROM t', 'SELECT length(b) AS "CHAR_LENGTH(b)" FROM t'],
  ['SELECT a FROM t WHERE c > NOW()', "SELECT a FROM t WHERE c > datetime('now')"],
  [
    "SELECT a FROM t WHERE c > '2024-01-01' - INTERVAL 2 HOUR",
    "SELECT a FROM t WHERE c > obs_mysql_date_add('2024-01-01', '-', 2, 'hour')",
  ],
  [
    'SELECT CAST(a AS CHAR), CONVERT(b, SIGNED) FROM t',
    'SELECT CAST(a AS TEXT) AS "CAST(a AS CHAR)", CAST(b AS INTEGER) AS "CONVERT(b, SIGNED)" FROM t',
  ],
  [
    "SELECT GROUP_CONCAT(b ORDER BY a DESC SEPARATOR '; ') AS g FROM t",
    "SELECT group_concat(b, '; ' ORDER BY a DESC) AS g FROM t",
  ],
  [
    'SELECT IFNULL(a, 0) AS x, IF(a, 1, 2) AS y, count(*) FROM t GROUP BY a',
    'SELECT ifnull(a, 0) AS x, iif(a, 1, 2) AS y, count(*) AS "count(*)" FROM t GROUP BY a',
  ],
  [
    "SELECT TRIM(LEADING '0' FROM b) AS x, SUBSTRING(b FROM 2) AS y FROM t",
    "SELECT ltrim(b, '0') AS x, substr(b, 2) AS y FROM t",
  ],
  // Parameters move with the text that contains them.
  ['SELECT LOCATE(?, b) FROM t WHERE a = ?', 'SELECT instr(b, ?) AS "LOCATE(?, b)" FROM t WHERE a = ?'],
  // INSERT statements.
  ['INSERT INTO t (a, b) VALUES (1, "x")', `INSERT INTO "t" ("a", "b") VALUES (1, 'x')`],
  ['INSERT t SET a = 1, b = DEFAULT', `INSERT INTO "t" ("a", "b") VALUES (1, ('x'))`],
  ['INSERT INTO t VALUES (0, DEFAULT, "b", NULL)', `INSERT INTO "t" VALUES (NULL, (5), 'b', NULL)`],
  ['INSERT INTO t (id, a) VALUES (0, 0)', 'INSERT INTO "t" ("id", "a") VALUES (NULL, 0)'],
  ['INSERT INTO u (id, a) VALUES (0, 0)', 'INSERT INTO "u" ("id", "a") VALUES (0, 0)'],
  [
    'INSERT INTO t (id, a) VALUES (?, ?)',
    `INSERT INTO "t" ("id", "a") VALUES (NULLIF(NULLIF(?, 0), '0'), ?)`,
  ],
  ['INSERT INTO t () VALUES ()', 'INSERT INTO "t" DEFAULT VALUES'],
  ['INSERT IGNORE INTO t (a) VALUES (1)', 'INSERT OR IGNORE INTO "t" ("a") VALUES (1)'],
  ["REPLACE t (b) VALUES ('y')", `REPLACE INTO "t" ("b") VALUES ('y')`],
  [
    'INSERT INTO t (id, a) VALUES (1, 2) ON DUPLICATE KEY UPDATE a = VALUES(a) + t.a, b = DEFAULT',
    `INSERT INTO "t" ("id", "a") VALUES (1, 2) ON CONFLICT DO UPDATE SET "a" = excluded.a + t.a, "b" = ('x')${counts(`"a" COLLATE BINARY IS NOT (excluded.a + t.a) OR "b" COLLATE BINARY IS NOT (('x'))`)}`,
  ],
  [
    'INSERT INTO t (id, a) VALUES (1, 2) AS n ON DUPLICATE KEY UPDATE a = n.a',
    `INSERT INTO "t" ("id", "a") VALUES (1, 2) ON CONFLICT DO UPDATE SET "a" = excluded.a${counts(changesA)}`,
  ],
  [
    'INSERT INTO t (a) SELECT a FROM u ON DUPLICATE KEY UPDATE a = VALUES(a)',
    `INSERT INTO "t" ("a") SELECT * FROM (SELECT a FROM u) WHERE true ON CONFLICT DO UPDATE SET "a" = excluded.a${counts(changesA, madeId)}`,
  ],
  [
    'INSERT INTO t (a) VALUES (1) ON CONFLICT DO NOTHING RETURNING id',
    'INSERT INTO "t" ("a") VALUES (1) ON CONFLICT DO NOTHING RETURNING id',
  ],
  // UPDATE and DELETE statements.
  [
    'UPDATE `t` AS x SET x.a = a + 1, b = DEFAULT WHERE x.id = 1',
    `UPDATE "t" AS "x" SET "a" = a + 1, "b" = ('x') WHERE x.id = 1`,
  ],
  [
    'UPDATE t SET a = 1 WHERE b = "x" ORDER BY id LIMIT 2',
    `UPDATE "t" SET "a" = 1 WHERE b = 'x' ORDER BY id LIMIT 2`,
  ],
  ['DELETE QUICK FROM app.t WHERE a = 1 LIMIT 1', 'DELETE FROM "t" WHERE a = 1 LIMIT 1'],
  // Savepoints and EXPLAIN.
  ['ROLLBACK TO SAVEPOINT s1', 'ROLLBACK TO "s1"'],
  ['EXPLAIN SELECT `a` FROM t', 'EXPLAIN QUERY PLAN SELECT "a" FROM t'],
])('%s', async (mysql, sqlite) => {
  const session = preparedLenient();
  expect(await session.translated(mysql)).toEqual([sqlite]);
  expect(() => session.database.prepare(sqlite)).not.toThrow();
});

test('the parameters of a rewritten function come in the order of the finished text', async () => {
  const session = await prepared();
  const { rows } = await session.run('SELECT LOCATE(?, ?), CONCAT(?, USER()), REPEAT(?, ?) AS r', [
    'l',
    'hello',
    'u:',
    'ab',
    2,
  ]);
  expect(rows).toEqual([[3, 'u:root@localhost', 'abab']]);
});

test('session functions answer what holds when the statement runs, not when it was translated', async () => {
  const session = await prepared();
  const read = async (): Promise<unknown> =>
    (await session.run('SELECT LAST_INSERT_ID(), ROW_COUNT(), DATABASE(), @x')).rows;
  expect(await read()).toEqual([[1, 0, 'app', null].map((value, index) => (index === 0 ? 0 : value))]);
  await session.run('INSERT INTO t (a) VALUES (1), (2)');
  session.context.schema = null;
  session.userVariables.set('x', 'y');
  expect(await read()).toEqual([[2, 2, null, 'y']]);
});

test.each([
  [
    'UPDATE t SET a = LAST_INSERT_ID(a + ?) WHERE id = 1',
    'UPDATE "t" SET "a" = __obs_last_insert_id(obs_mysql_unsigned(CAST((a + ?) AS INTEGER))) WHERE id = 1',
  ],
  [
    'UPDATE t SET b = (SELECT 1), a = LAST_INSERT_ID(7)',
    'UPDATE "t" SET "b" = (SELECT 1), "a" = __obs_last_insert_id(obs_mysql_unsigned(CAST(7 AS INTEGER)))',
  ],
  [
    'INSERT INTO t (a) VALUES (1) ON DUPLICATE KEY UPDATE id = LAST_INSERT_ID(id)',
    `INSERT INTO "t" ("a") VALUES (1) ON CONFLICT DO UPDATE SET "id" = __obs_last_insert_id(obs_mysql_unsigned(CAST(id AS INTEGER)))${counts('"id" COLLATE BINARY IS NOT (__obs_last_insert_id(obs_mysql_unsigned(CAST(id AS INTEGER))))', madeId)}`,
  ],
])('an assignment may give a value to remember: %s', async (text, expected) => {
  const session = preparedLenient();
  expect(await session.translated(text)).toEqual([expected]);
});

test.each([
  ['SELECT a, sum(b) b FROM h GROUP BY a HAVING b > 4 ORDER BY a', [[1, 5]]],
  ['SELECT DISTINCT SUM(b) AS `B`, a FROM h GROUP BY h.a HAVING (b * 2 > 9) AND 1 LIMIT 5', [[5, 1]]],
  ['SELECT a, SUM(b) AS b FROM h GROUP BY a HAVING MAX(b) = 3 AND b = 5', [[1, 5]]],
  [
    'SELECT a, SUM(b) AS b FROM h GROUP BY a HAVING (SELECT MIN(b) FROM h WHERE b > 2) = 3 AND b < 5',
    [[2, 4]],
  ],
  ['SELECT a + 1 AS a, COUNT(*) AS n FROM h GROUP BY a HAVING a = 1 AND n = 2', [[2, 2]]],
  ['SELECT x.s FROM (SELECT a, SUM(b + ?) AS b, 7 AS s FROM h GROUP BY a HAVING b > ?) AS x', [[7]]],
])('HAVING takes a name for the item before the column: %s', async (text, rows) => {
  const session = new DialectSession();
  await session.run('CREATE TABLE h (a INT, b INT)');
  await session.run('INSERT INTO h VALUES (1, 2), (1, 3), (2, 4)');
  expect((await session.run(text, text.includes('?') ? [1, 6] : [])).rows).toEqual(rows);
});

test('a column of a rewritten item is named as MySQL names it', async () => {
  const session = await prepared();
  const { columns } = await session.run(
    "SELECT VERSION(), @@version_comment, NOW(), 'lit', `a`+1, t.b, IF(1, 2, 3) AS i, COUNT( * ) FROM t GROUP BY a, b",
  );
  expect(columns).toEqual(
    ['VERSION()', '@@version_comment', 'NOW()', 'lit', '`a`+1', 'b', 'i', 'COUNT( * )'].map(name =>
      name === '`a`+1' ? '`a`+1' : name,
    ),
  );
});

test('FOR UPDATE asks for the writer', async () => {
  const session = await prepared();
  expect(await session.plans('SELECT a FROM t WHERE id = 1 FOR UPDATE')).toMatchObject([
    { class: 'select', locking: true },
  ]);
  expect((await session.plans('SELECT a FROM t WHERE id = 1'))[0]).not.toHaveProperty('locking');
});

test('|| is OR, and joins texts in the sql_modes that say so', async () => {
  const session = await prepared();
  const read = async (): Promise<unknown> =>
    (await session.run("SELECT 0||1 AND 0 AS a, 'a' || 'b' = 'ab' AS b, 7 DIV 1||0 AS c")).rows;
  expect(await read()).toEqual([[0, 0, 1]]);
  session.context.pipesAsConcat = true;
  expect(await read()).toEqual([[0, 1, 0]]);
});

test('a template is translated again when its table has changed', async () => {
  const session = await prepared();
  const insert = 'INSERT INTO u (id, a) VALUES (1, DEFAULT)';
  expect((await session.translated(insert))[0]).toContain('NULL');
  await session.run('DROP TABLE u');
  await session.run('CREATE TABLE u (id INT PRIMARY KEY, a INT DEFAULT 9)');
  expect((await session.translated(insert))[0]).toContain('(9)');
});

test('the same text in another lexical mode is another statement', async () => {
  const session = await prepared();
  const text = 'SELECT "a" FROM t WHERE b = \'x\\\'';
  expect(await session.translated('SELECT "a\\"" AS v')).toEqual([`SELECT 'a"' AS v`]);
  session.context.noBackslashEscapes = true;
  expect(await session.translated(text)).toEqual([`SELECT 'a' AS "a" FROM t WHERE b = 'x\\'`]);
  session.context.ansiQuotes = true;
  expect(await session.translated(text)).toEqual([`SELECT "a" FROM t WHERE b = 'x\\'`]);
});

test.each([
  ['BEGIN', [{ kind: 'begin', readOnly: false }]],
  ['START TRANSACTION', [{ kind: 'begin', readOnly: false }]],
  ['START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY', [{ kind: 'begin', readOnly: true }]],
  [
    'START TRANSACTION READ WRITE, WITH CONSISTENT SNAPSHOT',
    [{ kind: 'begin', readOnly: false, writes: true, snapshot: true }],
  ],
  [
    'START TRANSACTION /*!40100 WITH CONSISTENT SNAPSHOT */',
    [{ kind: 'begin', readOnly: false, snapshot: true }],
  ],
  ['COMMIT AND CHAIN', [{ kind: 'commit', chain: true }]],
  ['ROLLBACK WORK AND NO CHAIN NO RELEASE', [{ kind: 'rollback' }]],
  ['SAVEPOINT `s`', [{ kind: 'engine', class: 'savepoint', sql: 'SAVEPOINT "s"' }]],
  ['USE `my db`', [{ kind: 'use', schema: 'my db' }]],
  ['KILL QUERY 12', [{ kind: 'kill', connectionId: 12, query: true }]],
  ['SHOW WARNINGS', [{ kind: 'warnings', errorsOnly: false, countOnly: false }]],
  ['SHOW COUNT(*) ERRORS', [{ kind: 'warnings', errorsOnly: true, countOnly: true }]],
  ['/* nothing */ -- at all', [{ kind: 'ok' }]],
  ['/*M!100100 SET @x = 1 */', [{ kind: 'ok' }]],
  ['', [{ kind: 'ok' }]],
  ['LOCK TABLES t READ, `u` WRITE', [{ kind: 'lock-tables' }]],
  [
    'LOCK TABLES `t` READ /*!32311 LOCAL */, u AS v READ LOCAL',
    [{ kind: 'begin', readOnly: true, locksTables: true }],
  ],
  ['FLUSH /*!40101 LOCAL */ TABLES', [{ kind: 'commit' }]],
  ['UNLOCK TABLES', [{ kind: 'unlock' }]],
  [
    'CREATE DATABASE IF NOT EXISTS other',
    [{ kind: 'database', action: 'create', name: 'other', conditional: true }],
  ],
  ['DROP SCHEMA app', [{ kind: 'database', action: 'drop', name: 'app', conditional: false }]],
  ['SHOW GRANTS FOR CURRENT_USER()', [{ kind: 'user', statement: { kind: 'show-grants', name: null } }]],
])('%s', async (text, plans) => {
  expect(await new DialectSession().plans(text)).toEqual(plans);
});

test.each([
  ['SET autocommit = 0', [{ scope: 'session', name: 'autocommit', value: 0 }]],
  [
    'SET AUTOCOMMIT = ON, @@session.sql_mode = "ANSI"',
    [
      { scope: 'session', name: 'autocommit', value: 1 },
      { scope: 'session', name: 'sql_mode', value: 'ANSI' },
    ],
  ],
  ['SET GLOBAL max_connections = 5', [{ scope: 'global', name: 'max_connections', value: 5 }]],
  [
    'SET @a = 1, @`b c` := -2',
    [
      { scope: 'user', name: 'a', value: 1 },
      { scope: 'user', name: 'b c', value: -2 },
    ],
  ],
  ['SET time_zone = DEFAULT', [{ scope: 'session', name: 'time_zone', value: '+00:00' }]],
  [
    "SET sql_mode = CONCAT(@@sql_mode, ',STRICT_ALL_TABLES')",
    [
      {
        scope: 'session',
        name: 'sql_mode',
        value: `${defaultSqlMode},STRICT_ALL_TABLES`,
      },
    ],
  ],
  ["SET @a = REPLACE('a-b-', '-', '$&$&')", [{ scope: 'user', name: 'a', value: 'a$&$&b$&$&' }]],
  ["SET @a = CONCAT_WS(', ', 'a', -5, '')", [{ scope: 'user', name: 'a', value: 'a, -5, ' }]],
  [
    'SET @OLD=@@FOREIGN_KEY_CHECKS, FOREIGN_KEY_CHECKS=0',
    [
      { scope: 'user', name: 'old', value: 1 },
      { scope: 'session', name: 'foreign_key_checks', value: 0 },
    ],
  ],
  [
    'SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY',
    [
      { scope: 'session', name: 'transaction_isolation', value: 'REPEATABLE-READ' },
      { scope: 'session', name: 'transaction_read_only', value: 1 },
    ],
  ],
  [
    'SET TRANSACTION ISOLATION LEVEL READ COMMITTED',
    [{ scope: 'transaction', name: 'transaction_isolation', value: 'READ-COMMITTED' }],
  ],
])('%s', async (text, assignments) => {
  expect(await new DialectSession().plans(text)).toMatchObject([{ kind: 'set', assignments }]);
});

test('a SET computes no more than a session could keep, however often it names a large variable', async () => {
  const session = new DialectSession();
  const half = sessionVariableBytesMax / 2;
  session.userVariables.set('a', 'x'.repeat(half));
  session.userVariables.set('s', 'x'.repeat(10_000));
  session.userVariables.set('n', 1n << BigInt(5 * half));
  const [kept] = await session.plans("SET @b = CONCAT(@a, 'y'), @c = @a, @d = @a");
  expect(kept).toMatchObject({ kind: 'set' });
  const [read] = await session.plans('SELECT LENGTH(@a), LENGTH(@a), LENGTH(@a)');
  expect(read).toMatchObject({ kind: 'error', error: { code: 'OBS_SQL_VARIABLE_BYTES' } });
  for (const values of [
    "@b = CONCAT(@a, @a, 'y')",
    "@b = CONCAT(@a, 'y'), @c = CONCAT(@a, 'y')",
    "@b = CONCAT_WS(@a, '', '', '', '')",
    "@b = REPLACE('---', '-', @a)",
    "@b = REPLACE(@a, 'x', 'y')",
    "@b = REPLACE(@a, CONCAT(@s, 'y'), '')",
    '@b = -@n, @c = -@n',
  ]) {
    const [plan] = await session.plans(`SET ${values}`);
    expect(plan, values).toMatchObject({ kind: 'error', error: { code: 'OBS_SQL_VARIABLE_BYTES' } });
  }
});

test.each([
  ['SELECT FROM', /near|syntax/],
  ['SELECT (`a`', /near the end of the statement at line 1, character 12/],
  ['SELECT 1;\nSELEC 2', /near ';' at line 1/],
  ["SELECT 'abc", /an unterminated string at line 1, character 8/],
  ['FROB 1', /near 'FROB' at line 1, character 1/],
  ['\n\n  FROB', /line 3, character 5/],
  ['SELECT @@no_such_thing', /Unknown system variable 'no_such_thing'/],
  ['SET version = 1', /read only variable/],
  ["SELECT a FROM t WHERE MATCH (b) AGAINST ('x')", /Can't find FULLTEXT index/],
  ["DELETE FROM t WHERE b LIKE BINARY 'a|%' ESCAPE b", /doesn't support a case-sensitive LIKE/],
  ['SELECT @a := 1', /assigning variables inside a query/],
  ['UPDATE t SET a = 1 WHERE id = LAST_INSERT_ID(5)', /doesn't support LAST_INSERT_ID with a value/],
  ['UPDATE t SET a = (SELECT LAST_INSERT_ID(5))', /doesn't support LAST_INSERT_ID with a value/],
  ['SELECT LAST_INSERT_ID(a) FROM t', /doesn't support LAST_INSERT_ID with a value/],
  ['INSERT INTO t (a) VALUES (LAST_INSERT_ID(5))', /doesn't support LAST_INSERT_ID with a value/],
  ['CREATE VIEW v AS SELECT LAST_INSERT_ID(5)', /doesn't support LAST_INSERT_ID with a value/],
  ['CREATE TABLE v (a INT DEFAULT (LAST_INSERT_ID(5)))', /doesn't support LAST_INSERT_ID with a value/],
  ['CREATE TABLE v (a INT, b INT AS (LAST_INSERT_ID(a)))', /doesn't support LAST_INSERT_ID with a value/],
  ['CREATE INDEX i ON t ((LAST_INSERT_ID(a)))', /doesn't support LAST_INSERT_ID with a value/],
  ['UPDATE t SET a = __obs_last_insert_id(5)', /doesn't support the function __obs_last_insert_id/],
  ['SET @x = LAST_INSERT_ID(5)', /doesn't support LAST_INSERT_ID/],
  ['UPDATE t SET a = RAND() * 9, b = a', /doesn't support reading 'a' after it was assigned/],
  ['UPDATE t SET b = UUID(), a = LENGTH(t.b)', /doesn't support reading 'b' after it was assigned/],
  ['UPDATE t SET a = LAST_INSERT_ID(a + 1), b = a', /doesn't support reading 'a' after it was assigned/],
  ['UPDATE t SET a = 1, b = (SELECT id FROM u WHERE u.a = t.a)', /doesn't support a subquery that reads 'a'/],
  [
    `UPDATE t SET a = 1${', a = a + a'.repeat(40)}`,
    /doesn't support this many references between assignments/,
  ],
  [
    'CREATE TRIGGER g AFTER INSERT ON u FOR EACH ROW DELETE t, u FROM t JOIN u ON 1',
    /changing several tables/,
  ],
  ['CALL p()', /doesn't support CALL/],
  ['PRAGMA journal_mode = delete', /doesn't support PRAGMA/],
  ["ATTACH 'x' AS y", /doesn't support ATTACH/],
  ['CREATE TEMPORARY TABLE x (a INT)', /CREATE TEMPORARY TABLE/],
  ['SHOW CREATE TABLE nope', /'nope' doesn't exist/],
  ['DROP INDEX nope ON t', /Can't DROP 'nope'/],
  ['SELECT * FROM information_schema.nope', /information_schema.nope/],
])('%s is refused', async (text, message) => {
  const session = await prepared();
  const run = session.run(text);
  await expect(run).rejects.toThrow(message);
});

test('only the last word before an error is shown, never the rest of the text', async () => {
  const session = new DialectSession();
  const [plan] = await session.plans("CREATE USER a IDENTIFIED BY 'secret' WHATEVER 'secret2'");
  expect(plan?.kind === 'error' ? plan.error.message : '').toMatch(/near 'WHATEVER'/);
  expect(JSON.stringify(plan)).not.toContain('secret');
});
