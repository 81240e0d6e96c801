/** MySQL's answers about modes, collations and searches. */
import { computedCases } from './computed.ts';
import type { Cases } from './steps.ts';

const search = (words: string): string =>
  `SELECT id FROM f WHERE MATCH (t) AGAINST ('${words}' IN BOOLEAN MODE) ORDER BY id`;

export const valueCases: Cases = {
  ...computedCases,
  'a required word that is not indexed matches nothing': [
    'CREATE TABLE f (id INT PRIMARY KEY, t TEXT, FULLTEXT (t))',
    "INSERT INTO f VALUES (1, 'acct ui glitch'), (2, 'acct the paper'), (3, 'other')",
    ...['+ui', '+(ui)', '+the', '+"ui"', '+(+ui +glitch)', '+(-paper)'].map(
      term => [search(`+acct ${term}`), ''] as const,
    ),
    [search('+ui acct'), ''],
    [search('+acct +(ui paper)'), '2'],
    [search('other (+ui +glitch)'), '3'],
    [search('+acct -ui +() +""'), '1|2'],
  ],
  'ONLY_FULL_GROUP_BY applies as sql_mode says': [
    'CREATE TABLE g (id INT PRIMARY KEY, a INT, b INT, c INT AS (a + 1))',
    'INSERT INTO g (id, a, b) VALUES (1, 5, 7)',
    ['SELECT b FROM g GROUP BY a', { errno: 1055 }],
    ['SELECT * FROM g GROUP BY a', { errno: 1055 }],
    ['SELECT a FROM g GROUP BY a ORDER BY b', { errno: 1055 }],
    ['SELECT b, COUNT(*) FROM g', { errno: 1140 }],
    ['SELECT * FROM g GROUP BY id ORDER BY b', '1,5,7,6'],
    ['SELECT c, ANY_VALUE(b), MAX(id) AS m FROM g GROUP BY a ORDER BY m', '6,7,1'],
    ['SELECT b FROM g WHERE b IN (7) GROUP BY a', '7'],
    ['SELECT COUNT(*) FROM g ORDER BY b', '1'],
    "SET sql_mode = 'TRADITIONAL'",
    ['SELECT b FROM g GROUP BY a', '7'],
    'SET sql_mode = DEFAULT',
    ['SELECT b FROM g GROUP BY a', { errno: 1055 }],
  ],
  'zeros in dates are stored as sql_mode says': [
    'CREATE TABLE z (id INT PRIMARY KEY, d DATE, e DATETIME)',
    ["INSERT INTO z VALUES (1, '0000-00-00', NULL)", { errno: 1292 }],
    ["INSERT INTO z VALUES (1, NULL, CONCAT('2020-00', '-01'))", { errno: 1292 }],
    "INSERT IGNORE INTO z VALUES (1, '0000-00-00', NULL)",
    'UPDATE z SET d = d',
    ['UPDATE z SET e = d', { errno: 1292 }],
    ["UPDATE z SET e = '0000-00-00' WHERE id = 1", { errno: 1292 }],
    "SET sql_mode = 'STRICT_TRANS_TABLES,NO_ZERO_DATE'",
    "UPDATE z SET e = '2020-00-01' WHERE id = 1",
    ['SELECT d, e FROM z', '0000-00-00,2020-00-01 00:00:00'],
  ],
  'LIKE heeds case in a table of utf8mb4_bin': [
    'CREATE TABLE t (s VARCHAR(9), KEY (s)) COLLATE utf8mb4_bin',
    "INSERT INTO t VALUES ('AbC1'), ('abc2'), ('abc ')",
    ["SELECT COUNT(*) FROM t WHERE s REGEXP '^abc'", '2'],
    ["SELECT COUNT(*) FROM t WHERE s LIKE 'abc %'", '1'],
    ["SELECT COUNT(*) FROM t WHERE s LIKE 'abc'", '0'],
    "DELETE FROM t WHERE s LIKE 'abc%'",
    ['SELECT s FROM t', 'AbC1'],
  ],
  'utf8mb4_bin ignores trailing spaces, also after a rebuild': [
    `CREATE TABLE t (s VARCHAR(9) COLLATE utf8mb4_bin UNIQUE, exact VARCHAR(9) COLLATE utf8mb4_0900_bin UNIQUE,
      p VARCHAR(9) BINARY, UNIQUE (p(3)))`,
    "INSERT INTO t VALUES ('a', 'a', 'a'), ('A', 'a ', 'A')",
    'ALTER TABLE t ADD n INT FIRST',
    ["INSERT INTO t (s) VALUES ('a ')", { errno: 1062 }],
    ["INSERT INTO t (p) VALUES ('a  x')", { errno: 1062 }],
    ["SELECT s FROM t WHERE s = 'a '", 'a'],
    ["SELECT s FROM t WHERE 'a ' = LEFT(s, 5)", 'a'],
    ["SELECT s FROM t WHERE BINARY s = 'a '", ''],
    ["SELECT s FROM t WHERE exact = 'a '", 'A'],
    ["SELECT COUNT(*) FROM t WHERE exact COLLATE utf8mb4_bin = 'a'", '2'],
  ],
  'EXCEPT and INTERSECT apply the collation': [
    "CREATE TABLE a (s VARCHAR(9)); INSERT INTO a VALUES ('É'), ('x'), ('x'), (NULL)",
    "CREATE TABLE b (s VARCHAR(9)); INSERT INTO b VALUES ('e'), ('y'), (NULL)",
    ['SELECT s FROM a EXCEPT SELECT s FROM b', 'x'],
    ['SELECT s FROM a INTERSECT SELECT s FROM b ORDER BY s', 'null|É'],
    ['SELECT s FROM b UNION ALL SELECT s FROM b EXCEPT SELECT s FROM a', 'y'],
  ],
  'a character set without a collation has its default one': [
    'CREATE TABLE t (s VARCHAR(9), b VARCHAR(9) CHARACTER SET binary) CHARSET utf8',
    "INSERT INTO t VALUES ('ß', 'a')",
    ["SELECT s = 's ', s = 'ss', b = 'a ', b = 'A' FROM t", '1,0,0,0'],
    'ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4',
    ["SELECT s = 's', s = 'ss' FROM t", '0,1'],
  ],
};
