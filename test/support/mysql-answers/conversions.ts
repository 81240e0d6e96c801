/** Cases about the values that a column gets from its default, from a literal, or from a change of its type. */
import type { Cases } from './steps.ts';

export const conversionCases: Cases = {
  'an omitted column gets its default as the type stores it': [
    `CREATE TABLE t (p DECIMAL(5, 2) DEFAULT 1.005, i INT DEFAULT (7 / 2), s SET('a', 'b') DEFAULT 'b,a',
      y YEAR DEFAULT 24, c CHAR(4) DEFAULT 'a ', j JSON DEFAULT (JSON_OBJECT('k', 1, 'a', 2)), id INT)`,
    'INSERT INTO t (id) VALUES (1)',
    ['SELECT p = 1.01, i, s, y, LENGTH(c), j FROM t', '1,4,a,b,2024,1,{"a": 2, "k": 1}'],
  ],
  'a hexadecimal literal is a number in any column of numbers': [
    'CREATE TABLE t (p DECIMAL(5, 2), d DOUBLE, y YEAR); INSERT INTO t VALUES (0x31, 0x31, 0x31)',
    ['SELECT * FROM t', '49.00,49,2049'],
  ],
  'a floating-point column that becomes a text keeps the digits that it showed': [
    'CREATE TABLE t (f FLOAT, d DOUBLE, s DOUBLE(5, 2)); INSERT INTO t VALUES (0.1, 1e21, 1.5), (NULL, NULL, NULL)',
    'ALTER TABLE t MODIFY f VARCHAR(30), MODIFY d VARCHAR(30), MODIFY s VARCHAR(30)',
    ['SELECT * FROM t ORDER BY f', 'null,null,null|0.1,1e21,1.50'],
  ],
  'a column takes only the characters of its character set': [
    `CREATE TABLE t (a VARCHAR(9) CHARSET ascii BINARY, b TEXT CHARSET utf8mb3, l CHAR(9) COLLATE latin1_bin, u TEXT)`,
    ["INSERT INTO t (a) VALUES ('Ä')", { errno: 1366 }],
    ["INSERT INTO t (b) VALUES (CONCAT('a', '😀'))", { errno: 1366 }],
    ["INSERT INTO t (l) VALUES ('Я')", { errno: 1366 }],
    ["INSERT INTO t VALUES ('a', 'Я', '€é', 'Ä')", 1],
    ["UPDATE t SET l = 'Я' WHERE u IS NOT NULL", { errno: 1366 }],
    ['UPDATE t SET a = u', { errno: 1366 }],
    ['ALTER TABLE t MODIFY u TEXT CHARSET ascii', { errno: 1366 }],
    ["ALTER TABLE t ADD d CHAR(1) CHARSET ascii DEFAULT 'Ä'", { errno: 1067 }],
    'ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4',
    ['UPDATE t SET a = u', 1],
  ],
  "a computed default has the server's functions and the session's time zone": [
    "CREATE TABLE t (s VARCHAR(9) DEFAULT (UPPER('ä')), x VARCHAR(9) DEFAULT (CONCAT('a', 1.50)), b BLOB DEFAULT (1e3))",
    "SET time_zone = '+05:30'; INSERT INTO t VALUES ()",
    'ALTER TABLE t ADD d DATETIME(1) DEFAULT (FROM_UNIXTIME(86400.5)), ADD i INT DEFAULT (7 / 2), ADD h INT DEFAULT 0x31',
    'INSERT INTO t (s) VALUES (DEFAULT)',
    ['SELECT DISTINCT * FROM t', 'Ä,a1.50,1000,1970-01-02 05:30:00.5,4,49'],
  ],
  'after DROP DEFAULT, a column that takes NULL needs a value': [
    'CREATE TABLE t (id INT, n INT DEFAULT 0); ALTER TABLE t ALTER n DROP DEFAULT; ALTER TABLE t MODIFY id BIGINT',
    ['INSERT INTO t (id) VALUES (1)', { errno: 1364 }],
    'ALTER TABLE t ALTER n SET DEFAULT NULL',
    ['INSERT INTO t (id) VALUES (1)', 1],
  ],
  'a bit literal is bytes, and a number where one is expected': [
    "CREATE TABLE t (b VARBINARY(4), s CHAR(1), f BIT(1) DEFAULT b'1', i INT)",
    "INSERT INTO t (b, s, i) VALUES (b'1000001', 0b1000010, b'100000000')",
    ["SELECT b, s, f + 0, i, i & b'100000001' FROM t WHERE f = b'1'", 'A,B,1,256,256'],
  ],
  'a variable keeps the scale of a DECIMAL': [
    'CREATE TABLE t (s VARCHAR(9), i INT); SET @a = 2.50; SET @b = @a, @c = (SELECT 10.0); SET @a = 3',
    'INSERT INTO t VALUES (@a, @a), (@b, @b), (@c, @c)',
    ['SELECT s, i, @b FROM t', '3,3,2.50|2.50,3,2.50|10.0,10,2.50'],
  ],
  'a variable rounds its half as a DECIMAL or as a DOUBLE': [
    'CREATE TABLE t (i INT); SET @a = 2.5, @d = 2.5e0; INSERT INTO t VALUES (@a), (@d)',
    [
      'SELECT i, ROUND(@a), ROUND(@d), CAST(@a + 2 AS SIGNED), CAST(@d + 2 AS SIGNED) FROM t',
      '3,3,2,5,4|2,3,2,5,4',
    ],
  ],
  "a TIMESTAMP's default without a time of day serves in any zone": [
    "CREATE TABLE t (n INT, at TIMESTAMP NULL DEFAULT '2001-06-01')",
    "SET time_zone = '+05:30'; INSERT INTO t (n) VALUES (1); INSERT IGNORE INTO t (n) VALUES (2)",
    ['SELECT CONCAT(at) FROM t', '2001-06-01 05:30:00|2001-06-01 05:30:00'],
    "SET time_zone = '+00:00'",
  ],
  'the first of two assignments to a column is checked too': [
    'CREATE TABLE t (n TINYINT); INSERT INTO t VALUES (1)',
    ['UPDATE t SET n = 300, n = 2', { errno: 1264 }],
    'UPDATE t SET n = 3, n = 4',
    ['SELECT n FROM t', '4'],
  ],
  'TRUE is 1 for <=>': [['SELECT 2 <=> TRUE, 1 <=> TRUE, NULL <=> FALSE, 0 <=> FALSE', '0,1,0,1']],
  'arrays and objects sort by their lengths': [
    `CREATE TABLE t (id INT, j JSON); INSERT INTO t VALUES (1, '[1, 1]'), (2, '[9]'), (3, '[2]'), (4, '{"a": 1}')`,
    ['SELECT id FROM t ORDER BY j, id', '4|2|3|1'],
  ],
  'IGNORE fills a column with a zero in its stored form': [
    'CREATE TABLE t (n INT, tm TIME(2) NOT NULL, b BINARY(2) NOT NULL); INSERT IGNORE INTO t (n) VALUES (1)',
    ['SELECT CONCAT(tm), HEX(b) FROM t', '00:00:00.00,0000'],
  ],
  'a FLOAT or a DOUBLE with a scale has a range, rounds a half to even, and shows its digits': [
    'CREATE TABLE t (f FLOAT(7, 2), d DOUBLE(5, 2), s VARCHAR(30))',
    ['INSERT INTO t (d) VALUES (1000)', { errno: 1264 }],
    'INSERT INTO t (f, d) VALUES (0.1, -0.125); UPDATE t SET s = f',
    ['SELECT CONCAT(f), CONCAT(d), s FROM t', '0.10,-0.12,0.10000000149011612'],
    'UPDATE t SET d = 2.5; UPDATE t SET s = d',
    ['SELECT s FROM t', '2.5'],
    'UPDATE t SET d = 3; ALTER TABLE t MODIFY d BLOB',
    ['SELECT d FROM t', '3.00'],
    'ALTER TABLE t MODIFY f DECIMAL(12, 10)',
    ['SELECT f FROM t', '0.1000000015'],
  ],
  'a DOUBLE that is stored in a DECIMAL is rounded with its error': [
    'CREATE TABLE t (p DECIMAL(8, 2)); INSERT INTO t VALUES (19.99); UPDATE t SET p = p + 1.005e0',
    ['SELECT p FROM t', '20.99'],
  ],
  "a datetime with an offset is compared in the session's time zone": [
    "CREATE TABLE t (d DATETIME, s TIMESTAMP); SET time_zone = '+05:30'",
    "INSERT INTO t VALUES ('2024-01-31 13:35:09', '2024-01-31 13:35:09')",
    ["SELECT 1 FROM t WHERE d = '2024-01-31T10:05:09+02:00' AND s = '2024-01-31T10:05:09+02:00'", '1'],
  ],
  'the text of a DOUBLE has the sign of its zero': [['SELECT CONCAT(ROUND(-0.125e0))', '-0']],
  'ALTER TABLE gives no row a zero date that sql_mode forbids': [
    "CREATE TABLE t (d DATETIME); SET sql_mode = ''; INSERT INTO t VALUES ('0000-00-00'); SET sql_mode = DEFAULT",
    ['ALTER TABLE t MODIFY d DATE', { errno: 1292 }],
    'UPDATE t SET d = NULL',
    ['ALTER TABLE t ADD n DATE NOT NULL', { errno: 1292 }],
  ],
  'a trigger fails over an unknown member, also under IGNORE': [
    "CREATE TABLE t (n INT, e ENUM('a')); CREATE TRIGGER b BEFORE INSERT ON t FOR EACH ROW SET NEW.e = 'x'",
    ['INSERT IGNORE INTO t (n) VALUES (1)', { errno: 1265 }],
  ],
  'a view names only tables and columns that exist': [
    'CREATE TABLE t (n INT)',
    ['CREATE VIEW v AS SELECT n FROM absent', { errno: 1146 }],
    ['CREATE VIEW v AS SELECT absent FROM t', { errno: 1054 }],
  ],
  'the year 0 has four digits': [
    'CREATE TABLE t (y YEAR); INSERT INTO t VALUES (0)',
    ['SELECT y, CONCAT(y) FROM t', '0000,0000'],
  ],
  'a TIME takes no date alone, has no negative zero, and may be rounded to 24 hours': [
    'CREATE TABLE t (z TIME)',
    ['INSERT INTO t VALUES (20240131)', { errno: 1292 }],
    ["INSERT INTO t VALUES ('2024-01-31T10:05:09+02:00')", { errno: 1292 }],
    "INSERT INTO t VALUES ('-00:00:00.1'), (TIMESTAMP '2023-06-01 23:59:59.999')",
    ['SELECT z FROM t', '00:00:00|24:00:00'],
  ],
  'a JSON number is stored as a DOUBLE is': [
    "CREATE TABLE t (j JSON, i INT); INSERT INTO t (j) VALUES ('2.5'); UPDATE t SET i = j",
    ['SELECT i FROM t', '2'],
  ],
  'an ENUM or a SET in utf8mb4_bin ignores trailing spaces': [
    "CREATE TABLE t (s SET('a', 'b'), e ENUM('a', 'b')) COLLATE utf8mb4_bin; INSERT INTO t VALUES ('a', 'a')",
    ["SELECT s IN ('a ', 'c'), e < 'a ' FROM t", '1,0'],
  ],
  'a write fails over a VARBINARY that is no number': [
    "CREATE TABLE t (b VARBINARY(9)); INSERT INTO t VALUES ('a')",
    ['DELETE FROM t WHERE b = 0', { errno: 1292 }],
  ],
  'CHARSET and COLLATION name those of their value': [
    "CREATE TABLE t (i INT, s VARCHAR(9) COLLATE utf8mb4_0900_bin); INSERT INTO t VALUES (1, 'a')",
    ['SELECT CHARSET(i), CHARSET(s), COLLATION(s) FROM t', 'binary,utf8mb4,utf8mb4_0900_bin'],
  ],
};
