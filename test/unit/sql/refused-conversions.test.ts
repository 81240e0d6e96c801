/** The conversions that would give another value than in MySQL are refused, and change nothing. */
import { beforeEach, expect, test } from 'vitest';
import { useSqlClient } from '../../support/sql-client.ts';

const { rows } = useSqlClient();

beforeEach(async () => {
  await rows("SET ob_refuse_differences = ON, sql_mode = DEFAULT, time_zone = '+00:00'");
});

test.each([
  ["ENUM('20', '10')", '10', 'INT'],
  ['BIT(8)', 65, 'VARCHAR(9)'],
  ['TIME', '10:05:09', 'DATETIME'],
  ['INT', 7, 'JSON'],
])('a column %s with the value %s does not become %s, whatever the setting', async (from, value, to) => {
  await rows(`CREATE TABLE t (z ${from}); INSERT INTO t VALUES (${JSON.stringify(value)})`);
  await rows('SET ob_refuse_differences = OFF');
  await expect(rows(`ALTER TABLE t MODIFY z ${to}`)).rejects.toThrow(
    /^(?!.*ob_refuse).*fill it with UPDATE/s,
  );
  expect(await rows('SELECT z FROM t')).toEqual([[value]]);
  await rows(`UPDATE t SET z = NULL; ALTER TABLE t MODIFY z ${to}`);
});

test.each([
  ['SELECT CAST(24 AS YEAR)', 'anything but a date'],
  ["SELECT INSERT('é', 2, 0, 'a')", 'use CONCAT'],
  ["CREATE TABLE t (s TEXT); INSERT INTO t VALUES (CAST('abc' AS CHAR(2)))", 'incorrect CHAR'],
  ["CREATE TABLE t (b BLOB); INSERT INTO t VALUES (CAST('é' AS BINARY(1)))", 'incorrect CHAR'],
  ["CREATE TABLE t (b BLOB); INSERT INTO t VALUES (UNHEX('a-b'))", 'function unhex'],
  ['CREATE TABLE t (n INT); INSERT INTO t VALUES (0); UPDATE t SET n = LAST_INSERT_ID(n - 1)', 'unsigned'],
  ['SET @a = 12345678901234567.89', 'use a string'],
  ['SELECT HIGH_PRIORITY 1 FOR UPDATE', 'locking clause'],
  ['CREATE TABLE t (s TEXT CHARSET utf16)', 'utf8mb4'],
  ['CREATE TABLE t (y YEAR); INSERT INTO t VALUES (2.5e0)', 'Data truncated'],
  [
    `CREATE TABLE t (j JSON, i INT); INSERT INTO t (j) VALUES ('"x"'); UPDATE t SET i = j`,
    'incorrect DOUBLE',
  ],
  ["CREATE TABLE t (d DATE); ALTER TABLE t ALTER d SET DEFAULT ('2023-02-30')", 'Invalid default'],
])('%s is refused', async (sql, message) => {
  await expect(rows(sql)).rejects.toThrow(message);
});

test.each([
  ['SELECT RAND(7)', "a query's sort key"],
  ['SELECT * FROM (SELECT id FROM t ORDER BY RAND(7) LIMIT 1) AS o', "a query's sort key"],
  ['SET @a = 1 / 3', 'ROUND'],
  ['UPDATE t SET a = GREATEST(0.5, 0.25)', 'ROUND'],
  ['UPDATE t SET j = JSON_ARRAY(IF(id, 0.5, 0.25))', 'ROUND'],
  ['INSERT INTO t (a) SELECT id * 0.5 FROM t', 'ROUND'],
  [
    "SELECT 1 FROM (SELECT MATCH (w) AGAINST ('word') AS n FROM t UNION SELECT 0) AS o WHERE ABS(n) > 1",
    'sort by it',
  ],
  ['UPDATE t SET a = CONCAT(IF(id, 1, 0.25))', 'ROUND'],
  ["SELECT id FROM t WHERE CONCAT(CASE WHEN id THEN 1 ELSE 0.25 END) = '1'", 'ROUND'],
  ['CREATE TRIGGER b BEFORE INSERT ON t FOR EACH ROW SET NEW.a = NEW.p / 3', 'ROUND'],
  ["UPDATE t SET j = JSON_OBJECT('p', p / 3)", 'ROUND'],
  ['CREATE TABLE u (g FLOAT(7, 2), s VARCHAR(30)); UPDATE u SET s = g + 1', 'as a DECIMAL'],
  ["CREATE TABLE u AS SELECT id FROM t WHERE MATCH (w) AGAINST ('word')", 'search in a query'],
  ["WITH o AS (SELECT 1) DELETE FROM t WHERE MATCH (w) AGAINST ('word')", 'search in a query'],
  ['CREATE TABLE u (s TEXT, FULLTEXT (s)) ENGINE = MyISAM', 'InnoDB'],
  [
    "CREATE TABLE u (n INT); UPDATE u SET n = 1 WHERE n > 0 AND CONCAT('apple') > 0",
    'leave the condition out',
  ],
  ['CREATE TABLE u (n INT); DELETE FROM u WHERE 1 / 0', 'leave the condition out'],
  ["SELECT id FROM t WHERE w IN ('a', x'eda0bdedb880')", 'AS BINARY'],
  ["SELECT id FROM t WHERE w LIKE x'ff'", 'AS BINARY'],
  ["UPDATE t SET w = 'a'; SET @a = x'ff'; SELECT id FROM t WHERE w >= @a", 'AS BINARY'],
  ...['INSERT INTO u (id) VALUES (1) ON DUPLICATE KEY UPDATE id = 1', 'UPDATE u SET id = 1'].map(write => [
    `CREATE TABLE u (id INT PRIMARY KEY, n INT DEFAULT 7, at DATETIME ON UPDATE NOW()); CREATE TRIGGER b BEFORE UPDATE ON u FOR EACH ROW SET NEW.n = OLD.n; INSERT INTO u (id, n) VALUES (1, NULL); ${write}`,
    'without a default',
  ]),
  ['UPDATE t SET j = JSON_ARRAY(IF(id, id * 0.5, 0.5))', 'ROUND'],
  ['UPDATE t SET a = y; UPDATE t SET y = 0; UPDATE t SET a = y', 'use CONCAT'],
  ['UPDATE t SET j = id', 'CAST'],
  ['UPDATE t SET d = tm', 'CAST'],
  ['UPDATE t SET p = d', 'CAST'],
  ['SELECT CONCAT(b) FROM t', 'BIN or HEX'],
  ["SELECT id FROM t WHERE a = 'é'", 'convert the column'],
  ["SET @a = 'é'; SELECT id FROM t WHERE a = @a", 'convert the column'],
  ['SELECT id FROM t WHERE y = 1.5', 'four digits'],
  ["SELECT id FROM t WHERE tm = '10:05:08.996'", 'fewer digits'],
  ["SELECT id FROM t WHERE d IN ('2024-01-31T10:05:09+02:00', '2024-01-01')", 'with OR'],
  ['SELECT GROUP_CONCAT(id ORDER BY j) FROM t', 'CAST'],
  ["SET sql_mode = 'ANSI'; SELECT CAST(1 AS REAL)", 'FLOAT or DOUBLE'],
  ["SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'; INSERT INTO t (id) VALUES (DEFAULT)", 'write NULL'],
  ["DELETE FROM t WHERE MATCH (w) AGAINST ('word')", 'search in a query'],
  ['INSERT INTO t (id, p) VALUES (5, 6), (6, 1) ON DUPLICATE KEY UPDATE p = 1', 'parents first'],
  ['INSERT INTO t (id, p) VALUES (5, 6), (6, 1) RETURNING id', 'one row at a time'],
  ['INSERT INTO t (id, p) VALUES (2, 1); DELETE FROM t ORDER BY id', 'LIMIT 1'],
  ["SELECT id FROM t WHERE tm = '2024-01-31'", 'the time alone'],
  ['CREATE TABLE u (a INT, n INT, KEY (n)); ALTER TABLE u DROP n, ADD n BIGINT', 'two statements'],
  ['CREATE TABLE u (f FLOAT, s TEXT); UPDATE u SET s = f', 'use CONCAT'],
  [
    'CREATE TABLE u (n INT, FOREIGN KEY (n) REFERENCES t (id)); INSERT INTO u VALUES (1); REPLACE INTO t (id) VALUES (1)',
    'ON DUPLICATE KEY UPDATE',
  ],
  [
    'CREATE TABLE u (a INT UNIQUE, b INT UNIQUE, n INT); INSERT INTO u VALUES (1, 1, 0), (2, 2, 0); INSERT INTO u VALUES (1, 2, 0) ON DUPLICATE KEY UPDATE n = 1',
    'by one key',
  ],
  [
    `CREATE TABLE u (id INT, n INT, at DATETIME ON UPDATE NOW()); CREATE TRIGGER b BEFORE UPDATE ON u FOR EACH ROW SET NEW.n = 1; UPDATE u JOIN t USING (id) SET u.n = 2`,
    'update by them',
  ],
  ["CREATE TABLE u (e ENUM('a', 'b') DEFAULT '2')", 'name the member'],
  ["SELECT id FROM t WHERE d IN (20240229, '2024-01-01')", 'with OR'],
  ["SELECT d = '2024-01-31T10:05:09+02:00' FROM t", 'CONVERT_TZ'],
  ["ALTER TABLE t ALTER tm SET DEFAULT (TIMESTAMP '2024-01-31 10:05:09')", 'write the time'],
  ['ALTER TABLE t ADD CHECK (id > 0)', 'AFTER trigger'],
  ['CREATE TABLE u (id SERIAL, n INT AS (id + 1))', 'AFTER trigger'],
  ["CREATE TABLE u (e ENUM('a', 'A'))", 'utf8mb4_bin'],
  ['CREATE TABLE u (n INT) ENGINE = MyISAM', 'InnoDB'],
  ['CREATE TABLE u (n INT REFERENCES t (id) ON DELETE CASCADE)', 'FOREIGN KEY'],
  ["CREATE TABLE u (d DATE DEFAULT '0000-00-00')", 'another sql_mode'],
  ["SET time_zone = '+05:30'; CREATE TABLE u (d TIMESTAMP DEFAULT '2001-06-01')", 'time_zone'],
  ['CREATE TABLE u (s TEXT UNIQUE)', 'give the key a length'],
  ['CREATE INDEX k ON t (j)', 'generated column'],
  ['ALTER TABLE t ADD KEY (d(3))', 'leave it out'],
  ['ALTER TABLE t MODIFY a TEXT', 'give the key a length'],
])('%s is refused with the way round, unless the setting is off', async (sql, remedy) => {
  await rows(`CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, p INT, a VARCHAR(9) CHARSET ascii, j JSON, d DATETIME,
      tm TIME, b BIT(8), y YEAR, w TEXT, KEY (a), FULLTEXT (w), FOREIGN KEY (p) REFERENCES t (id) ON DELETE CASCADE);
    INSERT INTO t (a, y) VALUES ('e', 2001)`);
  const statements = sql.split('; ');
  for (const earlier of statements.slice(0, -1)) await rows(earlier);
  await expect(rows(statements.at(-1))).rejects.toThrow(remedy);
  await rows(`SET ob_refuse_differences = OFF; ${statements.at(-1)}`);
});

test('a trigger does not store a character that its column lacks', async () => {
  await rows(`CREATE TABLE t (s TEXT); CREATE TABLE l (s TEXT COLLATE latin1_bin);
    CREATE TRIGGER a AFTER INSERT ON t FOR EACH ROW INSERT INTO l VALUES (NEW.s); INSERT INTO t VALUES ('é€]')`);
  await expect(rows("INSERT INTO t VALUES ('Я')")).rejects.toMatchObject({ errno: 1265 });
  expect(await rows('SELECT s FROM l')).toEqual([['é€]']]);
});

const asDump = (sql: string) =>
  rows(
    `SET unique_checks = 0, foreign_key_checks = 0; ${sql}; SET unique_checks = 1, foreign_key_checks = 1`,
  );

test.each(['utf8mb3', 'ascii'])(
  'a column in %s keeps the characters of a dump, and takes no more',
  async set => {
    await asDump(`CREATE TABLE t (n INT, s VARCHAR(9)) CHARSET ${set}; INSERT INTO t VALUES (1, '😀')`);
    await rows('ALTER TABLE t MODIFY n BIGINT; UPDATE t SET n = 2');
    await expect(rows("INSERT INTO t VALUES (3, '😀')")).rejects.toMatchObject({ errno: 1366 });
    await rows("ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4; INSERT INTO t VALUES (3, '😀')");
    expect(await rows("SELECT n FROM t WHERE s = '😀'")).toEqual([[2], [3]]);
  },
);

test('a column from 0.8.0 takes any character, also after a dump, until it is declared again', async () => {
  await rows('CREATE TABLE t (n INT, s VARCHAR(9) /*!99917 ANY_CHARACTER */) CHARSET utf8mb3');
  await rows('ALTER TABLE t MODIFY n BIGINT');
  const [[, definition]] = await rows('SHOW CREATE TABLE t');
  await asDump(`DROP TABLE t; ${definition}`);
  await rows("INSERT INTO t VALUES (1, '😀')");
  expect(await rows("SELECT n FROM t WHERE s = '😀'")).toEqual([[1]]);
  await expect(rows('ALTER TABLE t MODIFY s VARCHAR(9)')).rejects.toMatchObject({ errno: 1366 });
  await rows('DELETE FROM t; ALTER TABLE t MODIFY s VARCHAR(9)');
  await expect(rows("INSERT INTO t VALUES (1, '😀')")).rejects.toMatchObject({ errno: 1366 });
});

test("MediaWiki's search index is accepted in MyISAM", async () => {
  await rows('CREATE TABLE mw_searchindex (s TEXT, FULLTEXT (s)) ENGINE = MyISAM');
  expect(await rows('SELECT s FROM mw_searchindex')).toEqual([]);
});

test('SET DEFAULT from a dump does not act', async () => {
  await asDump(`CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1), (2);
    CREATE TABLE c (n INT DEFAULT 2, FOREIGN KEY (n) REFERENCES t (id) ON DELETE SET DEFAULT); INSERT INTO c VALUES (1)`);
  await expect(rows('DELETE FROM t WHERE id = 1')).rejects.toThrow('RESTRICT');
  expect(await rows('SELECT n FROM c')).toEqual([[1]]);
});

test('only a dump may bring values beyond what a new column takes', async () => {
  await rows('CREATE TABLE t (f FLOAT(3, 1), s TEXT) CHARSET ascii; ALTER TABLE t ADD n INT FIRST');
  await expect(rows("SET unique_checks = 0; INSERT INTO t (s) VALUES ('é')")).rejects.toMatchObject({
    errno: 1366,
  });
  await asDump("INSERT INTO t VALUES (1, 1234.5, 'é')");
  expect(await rows('SELECT f, s FROM t')).toEqual([[1234.5, 'é']]);
});

test('IF NOT EXISTS refuses no difference of a table that exists', async () => {
  await rows('CREATE TABLE t (n INT PRIMARY KEY)');
  await rows('CREATE TABLE IF NOT EXISTS t (n INT REFERENCES t (n) ON DELETE CASCADE) ENGINE = MyISAM');
  expect(await rows('SELECT n FROM t')).toEqual([]);
});

test('a write is refused if a trigger from a dump converts a value as a new one may not', async () => {
  await rows('CREATE TABLE t (p DECIMAL(5, 2)); CREATE TABLE l (s TEXT)');
  await asDump('CREATE TRIGGER a AFTER INSERT ON t FOR EACH ROW INSERT INTO l VALUES (GREATEST(NEW.p, 0))');
  await expect(rows('INSERT INTO t VALUES (1.5)')).rejects.toThrow(/see 't'.*ROUND/);
  await rows('SET ob_refuse_differences = OFF; INSERT INTO t VALUES (1.5)');
  expect(await rows('SELECT s FROM l')).toEqual([['1.50']]);
});
