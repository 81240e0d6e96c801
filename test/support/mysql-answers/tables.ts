/** MySQL's answers about the expressions, keys and collations of tables, and about what writes may read. */
import type { Cases } from './steps.ts';

const dump = (sql: string): string =>
  `SET foreign_key_checks = 0, unique_checks = 0; ${sql}; SET foreign_key_checks = 1, unique_checks = 1`;
const [ungrouped, readsTarget, duplicate] = [{ errno: 1055 }, { errno: 1093 }, { errno: 1062 }];

export const tableCases: Cases = {
  'a computed 0 generates an id, and AUTO_INCREMENT = lowers the next one to the last row': [
    'CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY); SET @zero = 0; INSERT INTO t VALUES (@zero), (1 - 1), (NULL)',
    'DELETE FROM t WHERE id > 1; ALTER TABLE t AUTO_INCREMENT = 1; DELETE FROM t; INSERT INTO t VALUES (NULL)',
    ['SELECT id FROM t', '2'],
  ],
  "a column's character set brings its own collation, and not the table's": [
    'CREATE TABLE t (s VARCHAR(9) CHARACTER SET utf8mb4, n NVARCHAR(9), b VARCHAR(9)) COLLATE utf8mb4_bin',
    "INSERT INTO t VALUES ('a', 'a', 'a')",
    ["SELECT s = 'A', s = 'a ', n = 'A ', b = 'A' FROM t", '1,0,1,0'],
    'ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4',
    ["SELECT b = 'A' FROM t", '1'],
  ],
  'a key to its own table takes parents before their children, and a change of a row without any': [
    'CREATE TABLE tr (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES tr (id))',
    ['INSERT INTO tr VALUES (1, 1), (2, 1), (3, 2)', 3],
    ['INSERT INTO tr VALUES (4, 3), (5, 9)', { errno: 1452 }],
    ['UPDATE tr SET id = 7 WHERE id = 3', 1],
    ['UPDATE tr SET id = 2, p = NULL WHERE id = 2', 1],
  ],
  "generated columns have MySQL's values": [
    `CREATE TABLE o (id INT AUTO_INCREMENT PRIMARY KEY, price DECIMAL(9, 2), qty INT, s VARCHAR(9), doc JSON, at DATETIME,
      total DECIMAL(12, 2) AS (price * qty) STORED, unit DECIMAL(9, 2) AS (price / qty), whole INT AS (price),
      label VARCHAR(40) AS (CONCAT(s, ': ', price)), a VARCHAR(9) AS (doc->>'$.a'), n INT AS (JSON_EXTRACT(doc, '$.n')),
      quoted VARCHAR(9) AS (JSON_EXTRACT(doc, '$.a')), list JSON AS (doc->'$.l'), day DATE AS (at),
      due DATETIME AS (at + INTERVAL 1 MONTH), y INT AS (YEAR(at)), UNIQUE (a))`,
    [
      `INSERT INTO o (price, qty, s, doc, at) VALUES (2.01, 2, 'é', '{"a": "x", "n": 3, "l": [1, 2]}', '2024-01-31 10:00:00'),
        (1.50, 3, 'b', '{"a": true}', NULL)`,
      2,
    ],
    [
      'SELECT LAST_INSERT_ID(), total, unit, whole, label, a, n, quoted, JSON_LENGTH(list), day, due, y FROM o ORDER BY id',
      '1,4.02,1.01,2,é: 2.01,x,3,"x",2,2024-01-31,2024-02-29 10:00:00,2024|1,4.50,0.50,2,b: 1.50,true,null,true,null,null,null,null',
    ],
    ['UPDATE o SET qty = 0 WHERE id = 1', { errno: 1365 }],
    ['INSERT INTO o (price, qty) VALUES (1, 1), (1, 0)', { errno: 1365 }],
    ['UPDATE o SET price = price * 1.1 WHERE id = 2', 1],
    ['WITH w AS (SELECT 1 AS id) UPDATE o JOIN w USING (id) SET o.qty = 4', 1],
    ['SELECT total FROM o ORDER BY id', '8.04|4.95'],
  ],
  'checks compare as MySQL does': [
    `CREATE TABLE c (net DECIMAL(9, 2), tax DECIMAL(9, 2), gross DECIMAL(9, 2), d DATETIME, s VARCHAR(9), j LONGTEXT,
      CHECK (net >= 0), CHECK (net + tax = gross), CHECK (d <= '2030-01-01'), CHECK (s IN ('new', 'old')), CHECK (JSON_VALID(j)))`,
    ["INSERT INTO c VALUES (0.1, 0.2, 0.3, '2030-01-01', 'NEW', '{}')", 1],
    ['UPDATE c SET gross = 0.31', { errno: 3819 }],
    ["INSERT INTO c (j) VALUES ('{a: 1}')", { errno: 3819 }],
    ['INSERT IGNORE INTO c (net) VALUES (-1), (1)', 1],
    'ALTER TABLE c ADD twice VARCHAR(9) AS (net * 2), ADD CHECK (tax + 0.1 <= 0.3)',
    ['SELECT twice FROM c', '0.20|2.00'],
  ],
  'a unique key on an expression or a prefix finds the same duplicates': [
    `CREATE TABLE u (a VARCHAR(9), live INT, j JSON, UNIQUE KEY ((IF(live, a, NULL))), UNIQUE KEY ((CAST(j->>'$.k' AS CHAR(9)))));
      CREATE TABLE p (s VARCHAR(9), PRIMARY KEY (s(2))); ALTER TABLE p ADD n INT FIRST`,
    `INSERT INTO u VALUES ('émile', 1, '{"k": "a"}'), ('Emile', 0, NULL); INSERT INTO p (s) VALUES ('abc')`,
    ["INSERT INTO u (a, live) VALUES ('EMILE', 1)", duplicate],
    [`INSERT INTO u (j) VALUES ('{"k": "A"}')`, duplicate],
    ["INSERT INTO p (s) VALUES ('ABd')", duplicate],
  ],
  'ENUM and SET columns have their collation': [
    `CREATE TABLE e (b ENUM('a', 'c') COLLATE utf8mb4_bin, i ENUM('été', 'x'), s SET('é', 'x'), t SET('a') COLLATE utf8mb4_bin)`,
    "INSERT INTO e VALUES ('a', 'ÉTÉ', 'É,x', 'a')",
    [
      "SELECT b = 'A', b IN ('a'), b LIKE 'A', i = 'ETE', i LIKE 'e%', i = CONCAT('e', 'te'), s = 'e,X', t = 'A' FROM e",
      '0,1,0,1,1,1,1,0',
    ],
    ["INSERT INTO e (b) VALUES ('A')", { errno: 1265 }],
    ['UPDATE e SET t = UPPER(t)', { errno: 1265 }],
    ["UPDATE e SET i = 'X', b = 'c'", 1],
  ],
  'CREATE TABLE … AS gives text a collation': [
    "CREATE TABLE b (s VARCHAR(9) COLLATE utf8mb4_bin); INSERT INTO b VALUES ('é')",
    "CREATE TABLE c AS SELECT 'é' AS l, CONCAT(s, '') AS s FROM b; ALTER TABLE c ADD z VARCHAR(9) DEFAULT 'é'",
    ["SELECT l = 'E', s = 'E', z = 'E' FROM c", '1,0,1'],
  ],
  "a dump's ZEROFILL column pads its text": [
    dump('CREATE TABLE z (zip INT(5) ZEROFILL, t VARCHAR(9)); INSERT INTO z (zip) VALUES (1067), (NULL)'),
    "ALTER TABLE z ADD n INT FIRST; UPDATE z SET t = CONCAT('D-', zip)",
    ["SELECT t, zip + 0 FROM z WHERE zip LIKE '01%' OR zip IS NULL", 'D-01067,1067|null,null'],
    ['SELECT zip FROM z', '01067|null'],
  ],
  "a foreign key's action sets no ON UPDATE column": [
    `CREATE TABLE p (id INT PRIMARY KEY); CREATE TABLE c (id INT PRIMARY KEY, p INT, t TIMESTAMP NULL ON UPDATE CURRENT_TIMESTAMP,
      FOREIGN KEY (p) REFERENCES p (id) ON DELETE SET NULL ON UPDATE CASCADE); ALTER TABLE c ADD n INT`,
    'INSERT INTO p VALUES (1), (2), (3); INSERT INTO c (id, p) VALUES (1, 1), (2, 2), (3, 3), (4, 3), (5, 3), (6, 3)',
    'DELETE FROM p WHERE id = 1; UPDATE p SET id = 9 WHERE id = 2; UPDATE c SET p = 3 WHERE id = 3',
    'UPDATE c SET p = 9 WHERE id = 4; UPDATE c SET n = 1 WHERE id = 5',
    'INSERT INTO c (id) VALUES (6) ON DUPLICATE KEY UPDATE p = NULL',
    ['SELECT id FROM c WHERE t IS NOT NULL ORDER BY id', '4|5|6'],
  ],
  'without foreign key checks, every row fires its trigger': [
    `CREATE TABLE log (n INT); CREATE TABLE tree (id INT PRIMARY KEY, up INT, FOREIGN KEY (up) REFERENCES tree (id) ON DELETE CASCADE)`,
    'CREATE TRIGGER g AFTER DELETE ON tree FOR EACH ROW INSERT INTO log VALUES (OLD.id)',
    'INSERT INTO tree VALUES (1, NULL), (2, 1), (3, NULL), (4, 3); DELETE FROM tree WHERE id = 3',
    'SET foreign_key_checks = 0; DELETE FROM tree; SET foreign_key_checks = 1',
    ['SELECT n FROM log', '3|1|2'],
  ],
  'INSERT … SELECT and REPLACE … SELECT count and report ids': [
    `CREATE TABLE s (id INT, u INT); INSERT INTO s VALUES (7, 1), (8, 2);
      CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, u INT UNIQUE); INSERT INTO t (u) VALUES (1)`,
    ['REPLACE INTO t (u) SELECT u FROM s', 3],
    ['SELECT LAST_INSERT_ID() = MIN(id) FROM t', '1'],
    'DELETE FROM t',
    ['INSERT INTO t SELECT * FROM s', 2],
    ['INSERT INTO t SELECT id, u FROM s ON DUPLICATE KEY UPDATE u = t.u + 10', 4],
    ['SELECT LAST_INSERT_ID()', '2'],
    ['INSERT INTO t SELECT IF(u = 1, 20, NULL), u FROM s', 2],
    ['SELECT LAST_INSERT_ID()', '21'],
  ],
  "a write's subquery cannot read the table that it changes": [
    'CREATE TABLE t (id INT, n INT); CREATE TABLE o (id INT); INSERT INTO t VALUES (1, 1); INSERT INTO o VALUES (1)',
    ['DELETE FROM t WHERE id IN (SELECT MAX(id) FROM t AS x)', readsTarget],
    ['UPDATE t SET n = (SELECT COUNT(*) FROM o WHERE EXISTS (SELECT 1 FROM t))', readsTarget],
    ['UPDATE t JOIN o USING (id) SET t.n = 2 WHERE t.id IN (SELECT MAX(id) FROM t)', readsTarget],
    ['INSERT INTO t VALUES ((SELECT MAX(id) FROM t), 1)', readsTarget],
    ['UPDATE t JOIN o USING (id) SET t.n = 2 WHERE t.id IN (SELECT id FROM o)', 1],
    ['UPDATE t SET n = 3 WHERE id IN (SELECT id FROM (SELECT id FROM t) AS copy)', 1],
    ['WITH c AS (SELECT id FROM t) UPDATE t SET n = 4 WHERE id IN (SELECT id FROM c)', 1],
    ['INSERT INTO t VALUES ((SELECT MAX(id) + 1 FROM t AS x), 1)', 1],
    ['INSERT INTO t SELECT (SELECT MAX(id) + 1 FROM t), 1', 1],
  ],
  'ONLY_FULL_GROUP_BY follows views, derived tables and USING': [
    `CREATE TABLE a (id INT PRIMARY KEY, g INT, n INT, d DATE); CREATE TABLE b (id INT, m INT); CREATE VIEW v AS SELECT id, g, n FROM a;
      INSERT INTO a VALUES (1, 1, 1, '2024-01-01'); INSERT INTO b VALUES (1, 1)`,
    ['SELECT n FROM v GROUP BY g', ungrouped],
    ['SELECT n FROM (SELECT g, n FROM a) AS d GROUP BY g', ungrouped],
    ['WITH c AS (SELECT g, n FROM a) SELECT n FROM c GROUP BY g', ungrouped],
    ['SELECT m FROM (SELECT * FROM b UNION SELECT * FROM b) AS u GROUP BY id', ungrouped],
    ['SELECT m FROM a JOIN b USING (id) GROUP BY id', ungrouped],
    ['SELECT d FROM a GROUP BY YEAR(d)', ungrouped],
    ['SELECT n FROM a WHERE n = 1 OR g = 1 GROUP BY g', ungrouped],
    ['SELECT n FROM v GROUP BY id', '1'],
    ['SELECT n FROM b JOIN a USING (id) GROUP BY id', '1'],
    [
      'SELECT total, a.n FROM a JOIN (SELECT id, SUM(m) AS total FROM b GROUP BY id) AS s ON s.id = a.id GROUP BY a.id',
      '1,1',
    ],
    [
      'SELECT YEAR(a.d), g + 1 AS h FROM a GROUP BY YEAR(d), h HAVING h > 0 AND SUM(n) > 0 ORDER BY year(d)',
      '2024,2',
    ],
  ],
};
