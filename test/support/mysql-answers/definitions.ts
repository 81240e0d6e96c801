/** MySQL's answers about views, triggers, the expressions of tables, and the rows that a write affects. */
import type { Cases } from './steps.ts';

/** The whole hours by which a datetime is ahead of UTC. */
const offset = (column: string): string => `ROUND(TIMESTAMPDIFF(MINUTE, UTC_TIMESTAMP(), ${column}) / 60)`;

const logged = (table: string, ...moments: readonly string[]): string[] =>
  moments.map(
    moment =>
      `CREATE TRIGGER ${table}_${moment.replace(' ', '_')} ${moment} ON ${table} FOR EACH ROW INSERT INTO log (s) VALUES ('${moment}')`,
  );
const createLog = 'CREATE TABLE log (id INT AUTO_INCREMENT PRIMARY KEY, s TEXT)';
const log = 'SELECT s FROM log ORDER BY id';

export const definitionCases: Cases = {
  "a view's * is fixed when it is created": [
    'CREATE TABLE u (id INT, name VARCHAR(9)); CREATE TABLE w (n INT, id INT)',
    "INSERT INTO u VALUES (1, 'ann'); INSERT INTO w VALUES (7, 1)",
    'CREATE VIEW a AS SELECT * FROM acme.u',
    'CREATE VIEW b (x, y, z) AS SELECT * FROM w JOIN u USING (id)',
    'CREATE VIEW c AS SELECT d.* FROM (SELECT * FROM u) AS d WHERE EXISTS (SELECT * FROM w)',
    "ALTER TABLE u ADD secret VARCHAR(9) DEFAULT 'hash'; ALTER TABLE u ADD other INT FIRST",
    ['SELECT * FROM a, b, c', '1,ann,1,7,ann,1,ann'],
    ['WITH u AS (SELECT 5 AS id, 6 AS name) SELECT a.id, u.id FROM a, u', '1,5'],
  ],
  'views and triggers keep the name of a renamed table': [
    'CREATE TABLE a (n INT); CREATE TABLE a_new LIKE a; CREATE TABLE t (n INT)',
    'INSERT INTO a VALUES (1); INSERT INTO a_new VALUES (2)',
    'CREATE VIEW v AS SELECT n FROM a; CREATE VIEW w AS SELECT SUM(n) AS n FROM v',
    'CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW UPDATE a SET n = n + NEW.n',
    'CREATE TRIGGER own BEFORE INSERT ON a FOR EACH ROW SET NEW.n = 100',
    'RENAME TABLE a TO a_old, a_new TO a',
    'INSERT INTO t VALUES (10); INSERT INTO a_old VALUES (0)',
    ['SELECT n FROM w', '12'],
    'ALTER TABLE a RENAME TO gone; ALTER TABLE a_old RENAME TO a',
    ['SELECT n FROM w', '101'],
  ],
  "a view has MySQL's functions and the session's time zone": [
    'CREATE TABLE s (expires DATETIME, p DECIMAL(9, 2), m VARCHAR(9), j JSON)',
    "CREATE VIEW v AS SELECT ROUND(p / 2, 2) AS half, p * 10 AS tenfold, LOWER(m) AS m, j->>'$.ok' AS ok FROM s",
    'CREATE VIEW live AS SELECT expires FROM s WHERE expires > NOW()',
    `SET time_zone = '+09:00'; INSERT INTO s VALUES (NOW() - INTERVAL 1 HOUR, 2.01, 'É', '{"ok": true}')`,
    ['SELECT * FROM v', '1.01,20.10,é,true'],
    ['SELECT expires FROM live', ''],
    "SET time_zone = '+00:00'",
    ['SELECT COUNT(*) FROM live', '1'],
  ],
  "ON UPDATE CURRENT_TIMESTAMP has the session's time zone": [
    `CREATE TABLE e (id INT PRIMARY KEY, n INT, d DATETIME DEFAULT '2000-01-01' ON UPDATE CURRENT_TIMESTAMP,
      t TIMESTAMP NULL ON UPDATE CURRENT_TIMESTAMP)`,
    "SET time_zone = '+09:00'; INSERT INTO e (id, n) VALUES (1, 0), (2, 0), (3, 0), (4, 0), (5, 0)",
    'UPDATE e SET n = 1 WHERE id = 1; UPDATE e SET n = 2 WHERE id = 1',
    'INSERT INTO e (id) VALUES (2) ON DUPLICATE KEY UPDATE n = 1',
    'UPDATE e JOIN (SELECT 3 AS id) AS o USING (id) SET e.n = 1',
    'UPDATE e SET n = 0 WHERE id = 4; UPDATE e SET n = 1, d = d WHERE id = 5',
    [`SELECT ${offset('d')}, ${offset('t')} FROM e WHERE id < 4`, '9,9|9,9|9,9'],
    ["SELECT id FROM e WHERE d = '2000-01-01'", '4|5'],
  ],
  "ALTER TABLE has the session's time zone": [
    "SET time_zone = '+09:00'; CREATE TABLE e (d DATETIME, t TIMESTAMP NULL)",
    "INSERT INTO e VALUES ('2024-01-01 10:00:00', '2024-01-01 10:00:00')",
    'ALTER TABLE e MODIFY d TIMESTAMP NULL, MODIFY t DATETIME, ADD made DATETIME DEFAULT CURRENT_TIMESTAMP',
    [`SELECT d, t, ${offset('made')} FROM e`, '2024-01-01 10:00:00,2024-01-01 10:00:00,9'],
  ],
  'a trigger has the time zone of the session that fires it': [
    `CREATE TABLE a (t TIMESTAMP NULL, seen DATETIME); CREATE TABLE c (n INT, d DATETIME ON UPDATE CURRENT_TIMESTAMP);
      CREATE TABLE l (d DATETIME, t TIMESTAMP NULL, copy DATETIME, made DATETIME DEFAULT CURRENT_TIMESTAMP, since BIGINT)`,
    'CREATE TRIGGER b BEFORE INSERT ON a FOR EACH ROW SET NEW.seen = CURRENT_TIMESTAMP',
    `CREATE TRIGGER g AFTER INSERT ON a FOR EACH ROW BEGIN
      INSERT INTO l (d, t, copy, since) VALUES (NOW(), NOW(), NEW.t, UNIX_TIMESTAMP(NEW.t)); UPDATE c SET n = n + 1; END`,
    "INSERT INTO c (n) VALUES (0); SET time_zone = '+09:00'; INSERT INTO a (t) VALUES ('1970-01-01 10:00:00')",
    [
      `SELECT ${['seen', 'l.d', 'l.t', 'made', 'c.d'].map(offset).join()}, copy, since FROM a, l, c`,
      '9,9,9,9,9,1970-01-01 10:00:00,3600',
    ],
    "SET time_zone = '+00:00'; DELETE FROM l; INSERT INTO a () VALUES ()",
    [`SELECT ${offset('d')}, ${offset('t')} FROM l`, '0,0'],
  ],
  "a trigger computes and fails as MySQL's does": [
    'CREATE TABLE i (p DECIMAL(9, 2), h DECIMAL(9, 2), k DECIMAL(9, 2), m VARCHAR(9), j JSON, ok VARCHAR(9))',
    `CREATE TRIGGER t BEFORE INSERT ON i FOR EACH ROW
      SET NEW.h = NEW.p / 2, NEW.k = NEW.p * 0.5, NEW.m = LOWER(NEW.m), NEW.ok = NEW.j->>'$.ok'`,
    `INSERT INTO i (p, m, j) VALUES (2.01, 'É', '{"ok": true}'), (1.13, NULL, NULL)`,
    ['SELECT h, k, m, ok FROM i', '1.01,1.01,é,true|0.57,0.57,null,null'],
    "CREATE TABLE s (name VARCHAR(9)); INSERT INTO s VALUES ('a'), ('b'); CREATE TABLE a (n INT)",
    'CREATE TRIGGER d AFTER INSERT ON a FOR EACH ROW DELETE FROM s WHERE name = NEW.n',
    ['INSERT INTO a VALUES (0)', { errno: 1292 }],
    ['SELECT COUNT(*) FROM s', '2'],
  ],
  'REPLACE and an upsert fire the triggers of what they do': [
    `${createLog}; CREATE TABLE a (id INT PRIMARY KEY, n INT); INSERT INTO a VALUES (1, 1)`,
    ...logged('a', 'BEFORE INSERT', 'AFTER INSERT', 'AFTER UPDATE', 'BEFORE DELETE', 'AFTER DELETE'),
    ['REPLACE INTO a VALUES (1, 1)', 2],
    ['INSERT INTO a VALUES (1, 1) ON DUPLICATE KEY UPDATE n = 2', 2],
    [log, 'BEFORE INSERT|BEFORE DELETE|AFTER DELETE|AFTER INSERT|BEFORE INSERT|AFTER UPDATE'],
  ],
  'an upsert sees what a trigger assigns': [
    'CREATE TABLE u (id INT PRIMARY KEY, n INT, m INT); INSERT INTO u VALUES (1, 1, 1), (2, 1, 1)',
    'CREATE TRIGGER t BEFORE INSERT ON u FOR EACH ROW IF NEW.m > 0 THEN SET NEW.n = NEW.n * 100; END IF',
    'INSERT INTO u VALUES (1, 5, 5), (2, 5, 0), (3, 5, 5) AS given ON DUPLICATE KEY UPDATE n = given.n, m = VALUES(n)',
    ['SELECT * FROM u', '1,500,500|2,5,5|3,500,5'],
  ],
  'a trigger follows tables that are created after it, or again': [
    'CREATE TABLE payment (p DECIMAL(10, 2))',
    'CREATE TRIGGER b BEFORE INSERT ON payment FOR EACH ROW UPDATE wallet SET total = total + NEW.p',
    'CREATE TRIGGER a AFTER INSERT ON payment FOR EACH ROW INSERT INTO z VALUES (NEW.p)',
    'CREATE TABLE wallet (total DECIMAL(10, 2)); CREATE TABLE z (p INT); INSERT INTO wallet VALUES (0)',
    'INSERT INTO payment VALUES (0.1); DROP TABLE z; CREATE TABLE z AS SELECT * FROM payment',
    'INSERT INTO payment VALUES (0.2)',
    ['SELECT total = 0.3, p FROM wallet, z ORDER BY p', '1,0.10|1,0.20'],
  ],
  'an AFTER trigger and a full-text key find what a BEFORE trigger has assigned': [
    'CREATE TABLE line (n INT, twice INT, s TEXT, FULLTEXT (s)); CREATE TABLE sums (n INT)',
    "CREATE TRIGGER b BEFORE INSERT ON line FOR EACH ROW SET NEW.twice = NEW.n * 2, NEW.s = 'assigned'",
    'CREATE TRIGGER a AFTER INSERT ON line FOR EACH ROW INSERT INTO sums SELECT SUM(twice) FROM line',
    "INSERT INTO line VALUES (1, 0, 'given'); ALTER TABLE line ADD m INT FIRST; INSERT INTO line (n) VALUES (2)",
    ['SELECT n FROM sums ORDER BY n', '2|6'],
    ["SELECT COUNT(*) FROM line WHERE MATCH (s) AGAINST ('assigned' IN BOOLEAN MODE)", '2'],
  ],
  'literals in a view and a trigger have the collation of their creator': [
    'CREATE TABLE t (d DATE, a INT, b INT)',
    "CREATE TRIGGER i BEFORE INSERT ON t FOR EACH ROW SET NEW.a = DAYNAME(NEW.d) = 'sunday'",
    "CREATE VIEW v AS SELECT 'a' = 'Ä' AS x; SET NAMES utf8mb4 COLLATE utf8mb4_bin",
    "CREATE TRIGGER u BEFORE UPDATE ON t FOR EACH ROW SET NEW.b = DAYNAME(NEW.d) = 'sunday'",
    "CREATE VIEW w AS SELECT 'a' = 'A' AS y; INSERT INTO t (d) VALUES ('2024-01-07')",
    ['SELECT x, y FROM v, w', '1,0'],
    'SET NAMES utf8mb4; ALTER TABLE t ADD n INT FIRST; UPDATE t SET n = 1',
    ['SELECT a, b, x, y FROM t, v, w', '1,0,1,0'],
  ],
  'a trigger assigns a column that has a check of its text': [
    "CREATE TABLE u (id INT PRIMARY KEY, email VARCHAR(20) UNIQUE CHECK (email LIKE '%@%' AND email <> 'root@x'))",
    'CREATE TRIGGER i BEFORE INSERT ON u FOR EACH ROW SET NEW.email = LOWER(NEW.email)',
    'CREATE TRIGGER g BEFORE UPDATE ON u FOR EACH ROW SET NEW.email = TRIM(NEW.email)',
    ["INSERT INTO u VALUES (1, 'Ann@X'), (2, 'ÉVE@X'), (3, NULL)", 3],
    ["INSERT INTO u VALUES (4, 'nobody')", { errno: 3819 }],
    ["UPDATE u SET email = ' Bob@y' WHERE id = 3", 1],
    ["UPDATE u SET email = ' root@x' WHERE id = 3", { errno: 3819 }],
    ['SELECT email FROM u ORDER BY id', 'ann@x|éve@x|Bob@y'],
  ],
  'an AFTER trigger sees the timestamp of its row after TRUNCATE, and after the rename of another table': [
    `CREATE TABLE t (n INT, at DATETIME NULL ON UPDATE CURRENT_TIMESTAMP); CREATE TABLE o (n INT); ${createLog}`,
    'CREATE TRIGGER g AFTER UPDATE ON t FOR EACH ROW INSERT INTO log (s) SELECT COUNT(at) FROM t',
    ...logged('t', 'AFTER DELETE'),
    'RENAME TABLE o TO other; TRUNCATE t; INSERT INTO t (n) VALUES (1); UPDATE t SET n = 2; DELETE FROM t',
    [log, '1|AFTER DELETE'],
  ],
  'a cascade fires no trigger': [
    `${createLog}; CREATE TABLE p (id INT PRIMARY KEY);
      CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE ON UPDATE CASCADE);
      CREATE TABLE tree (id INT PRIMARY KEY, up INT, FOREIGN KEY (up) REFERENCES tree (id) ON DELETE SET NULL)`,
    ...logged('c', 'AFTER UPDATE', 'BEFORE DELETE'),
    ...logged('tree', 'AFTER UPDATE'),
    'INSERT INTO p VALUES (1), (2), (3); INSERT INTO c VALUES (1, 1), (2, 2), (3, 3), (4, 3)',
    'INSERT INTO tree VALUES (1, NULL), (2, 1); RENAME TABLE p TO parent',
    'DELETE FROM parent WHERE id = 1; UPDATE parent SET id = 9 WHERE id = 2; DELETE FROM tree WHERE id = 1',
    [log, ''],
    'UPDATE c SET p = 9 WHERE id = 4; DELETE FROM c WHERE id = 2',
    'SET foreign_key_checks = 0; DELETE FROM parent WHERE id = 3; SET foreign_key_checks = 1',
    'DELETE FROM c WHERE id = 3',
    [log, 'AFTER UPDATE|BEFORE DELETE|BEFORE DELETE'],
  ],
  'a row that does not change is not affected': [
    "CREATE TABLE a (id INT AUTO_INCREMENT PRIMARY KEY, n INT, s VARCHAR(9)); INSERT INTO a VALUES (1, 1, 'a'), (2, NULL, 'b')",
    ['UPDATE a SET n = 1 WHERE id = 1', 0],
    ['UPDATE a SET n = n + 1 WHERE id > 0', 1],
    ["UPDATE a SET n = 2, s = 'a'", 1],
    ["UPDATE a SET s = 'A'", 2],
    ['UPDATE a SET n = n + 1, n = n - 1', 0],
    ['UPDATE a JOIN a AS o SET a.n = a.id', 1],
    ['INSERT INTO a VALUES (1, 1, NULL) ON DUPLICATE KEY UPDATE id = id', 0],
    ['INSERT INTO a (id, n) VALUES (1, 1), (2, 5), (3, 5) ON DUPLICATE KEY UPDATE n = VALUES(n)', 3],
    ['SELECT ROW_COUNT()', '3'],
  ],
  'an index on an expression changes no rows': [
    'CREATE TABLE u (m VARCHAR(9) COLLATE utf8mb4_0900_bin, ci VARCHAR(9), j JSON)',
    `INSERT INTO u VALUES ('ÉMILE', 'ÉMILE', '{"ok": true}')`,
    `ALTER TABLE u ADD KEY ((LOWER(m))), ADD KEY ((LEFT(ci, 2))), ADD UNIQUE KEY ((LOWER(ci))),
      ADD KEY ((CAST(j->>'$.ok' AS CHAR(9)) COLLATE utf8mb4_bin))`,
    ["SELECT COUNT(*) FROM u WHERE LOWER(m) = 'émile' AND LEFT(ci, 2) = 'em' AND LOWER(ci) = 'emile'", '1'],
    ["SELECT COUNT(*) FROM u WHERE CAST(j->>'$.ok' AS CHAR(9)) COLLATE utf8mb4_bin = 'true'", '1'],
    ["INSERT INTO u (ci) VALUES ('émile')", { errno: 1062 }],
    "INSERT INTO u (m) VALUES ('\u212aM'), ('Km'), ('ka')",
    ["SELECT COUNT(*) FROM u WHERE LOWER(m) = 'km'", '2'],
  ],
  'a generated column has the text of a JSON value': [
    "CREATE TABLE d (j JSON, a VARCHAR(9) AS (j->>'$.v') STORED, b VARCHAR(9) AS (JSON_UNQUOTE(JSON_EXTRACT(j, '$.v'))))",
    `INSERT INTO d (j) VALUES ('{"v": true}'), ('{"v": null}'), ('{"v": "x"}'), ('{"v": 1.5}'), ('{}')`,
    ["SELECT IFNULL(a, '-'), IFNULL(b, '-') FROM d", 'true,true|null,null|x,x|1.5,1.5|-,-'],
  ],
};
