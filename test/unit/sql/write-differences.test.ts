/** Writes that are refused over their order or their digits, and the differences that the manual lists. */
import type { Connection } from 'mysql2/promise';
import { beforeEach, expect, test } from 'vitest';
import { DialectSession } from '../../support/dialect-session.ts';
import { answered, answeringClient } from '../../support/mysql-answers/steps.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect, site } = useSqlClients();
let client: Connection;

beforeEach(async () => {
  client = await connect({ ...answeringClient, flags: [] });
  await answered(client, [
    'CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT UNIQUE, s VARCHAR(20))',
    'CREATE TABLE tr (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES tr (id))',
    'CREATE TABLE l (n INT)',
    'CREATE TRIGGER tu AFTER UPDATE ON t FOR EACH ROW INSERT INTO l VALUES (OLD.id)',
    'CREATE TRIGGER td AFTER DELETE ON t FOR EACH ROW INSERT INTO l VALUES (OLD.id)',
    'INSERT INTO t (n) VALUES (2), (1)',
    'INSERT INTO tr VALUES (1, NULL), (2, 1), (3, 3)',
  ]);
});

test.each([
  ['DELETE FROM t ORDER BY n', 'LIMIT 1'],
  ["UPDATE IGNORE t SET s = 'a' ORDER BY n", 'LIMIT 1'],
  ['DELETE FROM tr', 'children first'],
  ['DELETE FROM tr WHERE id IN (2, 1)', 'children first'],
  ['DELETE FROM tr WHERE id = 3', 'children first'],
  ['INSERT INTO tr VALUES (12, 11), (11, NULL)', 'parents first'],
  ['UPDATE tr SET id = id + 10, p = p + 10', 'children first'],
  ['SELECT 1 FROM l, t RIGHT JOIN tr ON p = t.id', 'parentheses'],
  ['SELECT 1 FROM l, tr NATURAL JOIN t', 'parentheses'],
  ['SELECT 1 FROM l, t JOIN t AS o USING (n)', 'use ON'],
  ['LOCK TABLES t READ LOCAL, l READ', 'use WRITE'],
  ['DELETE FROM t ORDER BY RAND()', 'one row at a time'],
  ['UPDATE t JOIN tr USING (id) SET n = n + 5, s = n', 'two statements'],
  ['UPDATE t JOIN tr USING (id) SET s = p, p = NULL', 'two statements'],
  ['UPDATE t SET n = n + 5, s = n WHERE id IN (SELECT p FROM tr)', 'two statements'],
  ['SELECT n FROM t WHERE n IN (SELECT n / 3 * 3 FROM t)', 'ROUND'],
  ['SELECT 1 FROM t HAVING AVG(n) >= ALL (SELECT AVG(id) FROM tr GROUP BY p)', 'ROUND'],
  ['INSERT INTO t (s) VALUES (1 / 3)', 'ROUND'],
  ['INSERT INTO t (s) SELECT AVG(id) FROM tr GROUP BY p', 'ROUND'],
])('%s is refused with the way round, unless the setting is off', async (sql, remedy) => {
  await expect(client.query(sql)).rejects.toThrow(remedy);
  expect(await rowsOf(client, 'SELECT (SELECT COUNT(*) FROM l), COUNT(*) FROM tr')).toEqual([['0', '3']]);
  await client.query(`SET ob_refuse_differences = OFF; ${sql}`);
});

test.each([
  ['ALTER VIEW v AS SELECT 1', 'CREATE OR REPLACE VIEW'],
  ['ALTER ALGORITHM = MERGE VIEW v AS SELECT 1', 'CREATE OR REPLACE VIEW'],
  ['INSERT INTO t SET n = 3, s = n + 7', 'repeat its value'],
])('%s is refused with the way round', async (sql, remedy) => {
  await expect(client.query(sql)).rejects.toThrow(remedy);
});

test('bound ids report the first generated one, or else the last', async () => {
  const sql = 'INSERT INTO t (id) VALUES (?), (?), (?)';
  expect((await client.execute(sql, [null, 100, null]))[0]).toMatchObject({ insertId: 3 });
  expect((await client.execute(sql, [200, 201, 202]))[0]).toMatchObject({ insertId: 202 });
  expect(await rowsOf(client, 'SELECT LAST_INSERT_ID()')).toEqual([['3']]);
});

test.each([
  ["= 'ann'", [1, 2]],
  ["= 'ann ' OR id = 9", [1, 2]],
  ["IN ('ann  ', 'b')", [1, 2]],
  ["BETWEEN 'ann ' AND 'ann'", [1, 2]],
  ["<= 'ann'", [1, 2, 3]],
  [">= 'ann '", [1, 2]],
])("d->>'$.n' %s ignores trailing spaces and uses its index", async (condition, ids) => {
  const session = new DialectSession();
  session.variables.set('collation_connection', 'utf8mb4_0900_ai_ci');
  await session.run("CREATE TABLE j (id INT PRIMARY KEY, d JSON, KEY named ((d->>'$.n')))");
  await session.run(`INSERT INTO j VALUES (1, '{"n": "ann"}'), (2, '{"n": "ann "}'), (3, '{"n": "Ann"}')`);
  const sql = `SELECT id FROM j WHERE d->>'$.n' ${condition}`;
  expect(new Set((await session.run(sql)).rows.flat())).toEqual(new Set(ids));
  const plan = session.database.prepare(`EXPLAIN QUERY PLAN ${(await session.translated(sql)).join()}`).all();
  expect(JSON.stringify(plan)).toMatch(/SEARCH j USING (COVERING )?INDEX/);
});

test('an upsert that changes nothing reports no id, and keeps the last one', async () => {
  const [result] = await client.query('INSERT INTO t (n) VALUES (1) ON DUPLICATE KEY UPDATE n = 1');
  expect(result).toMatchObject({ affectedRows: 1, insertId: 0 });
  expect(await rowsOf(client, 'SELECT LAST_INSERT_ID()')).toEqual([['1']]);
});

test.each([
  ['UPDATE IGNORE t SET n = 1 WHERE id = 1', 1],
  ['UPDATE IGNORE t SET n = 7', 2],
  ['UPDATE IGNORE t, tr SET n = 7', 2],
])('%s counts a skipped row as matched', async (sql, affectedRows) => {
  expect((await client.query(sql))[0]).toMatchObject({ affectedRows });
});

test.each(['a ROLLBACK', 'a lost connection'])(
  'an id that %s undoes is used up, also for the next leader',
  async end => {
    const other = await connect(answeringClient);
    await other.query('BEGIN; INSERT INTO t (n) VALUES (3)');
    if (end === 'a ROLLBACK') await other.query('ROLLBACK');
    else other.destroy();
    const nextId = "SELECT auto_increment FROM information_schema.tables WHERE table_name = 't'";
    await expect.poll(() => rowsOf(client, nextId)).toEqual([['4']]);
    await site().engine.demote();
    await site().engine.promote();
    expect((await client.query('INSERT INTO t (n) VALUES (3)'))[0]).toMatchObject({ insertId: 4 });
  },
);

test("SQLite's own table generates an id again after a rollback, as a file does", async () => {
  await client.query("SET ob_sql_dialect = 'sqlite'");
  await client.query('CREATE TABLE own (id INTEGER PRIMARY KEY AUTOINCREMENT)');
  await client.query('BEGIN; INSERT INTO own VALUES (NULL); ROLLBACK; INSERT INTO own VALUES (NULL)');
  expect(await rowsOf(client, 'SELECT id FROM own')).toEqual([['1']]);
});

test.each([
  'FLUSH TABLES WITH READ LOCK',
  'FLUSH TABLES t FOR EXPORT',
  'LOCK INSTANCE FOR BACKUP',
  'DELETE /*+ SET_VAR(foreign_key_checks = OFF) */ FROM l',
  'CREATE TABLE m (n INT) ENGINE = MERGE UNION = (l)',
  'ALTER TABLE l ENGINE = BLACKHOLE',
  'CREATE TABLE m (n INT) ENGINE = MEMORY',
  'CREATE TABLE m (n INT, FOREIGN KEY (n) REFERENCES t (id) ON DELETE CASCADE) ENGINE = MyISAM',
  'CREATE TABLE m (g INT, n INT AUTO_INCREMENT, PRIMARY KEY (g, n)) ENGINE = MyISAM',
  'CREATE TABLE m (n INT) PARTITION BY RANGE (n) (PARTITION p VALUES LESS THAN (5))',
  'ALTER TABLE l ENGINE = InnoDB PARTITION BY HASH (n)',
  'DELETE FROM l PARTITION (p)',
  'CREATE TABLE m (n INT) AS (SELECT 1 AS n)',
  "CREATE TABLE m (n INT) DATA DIRECTORY = '/data'",
  'CREATE TABLE m (n INT, FOREIGN KEY (n) REFERENCES t (id) MATCH FULL)',
  'CREATE TABLE m (n INT, FOREIGN KEY (n) REFERENCES t (id) ON DELETE SET DEFAULT)',
  'CREATE TABLE m (s LONG NOT NULL)',
  'CREATE TABLE m (s CHAR(4) CHARACTER SET binary)',
  'DELETE FROM l /*!80013 WHERE n = 1 */',
  'SET sql_require_primary_key = 1',
  'SHOW WARNINGS LIMIT 1',
  "SELECT CONVERT('é' USING latin1)",
  "SELECT CAST('a' AS CHAR CHARACTER SET utf16)",
])('%s would have no effect, and is refused', async sql => {
  await expect(client.query(sql)).rejects.toMatchObject({ errno: 1235 });
});

test("the options of a dump's table load with a warning, and the others still apply", async () => {
  await client.query('SET foreign_key_checks = 0, unique_checks = 0');
  const [result] = await client.query(`CREATE TABLE m (s TEXT) ENGINE=Aria PAGE_CHECKSUM=1 COLLATE=utf8mb4_bin
    /*!50100 PARTITION BY KEY () PARTITIONS 4 */`);
  expect(result).toMatchObject({ warningStatus: 3 });
  expect(String(await rowsOf(client, 'SHOW CREATE TABLE m'))).toContain('COLLATE=utf8mb4_bin');
});

test('difference: a DELETE whose order depends on the plan may remove a parent before its child', async () => {
  await client.query('INSERT INTO tr VALUES (11, NULL), (12, 11)');
  expect((await client.query('DELETE FROM tr WHERE id > 10 OR p > 10'))[0]).toMatchObject({
    affectedRows: 2,
  });
});
