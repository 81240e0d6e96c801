/** MySQL's answers about numbers, dates, patterns and the connection's collation. */
import type { Cases } from './steps.ts';

const overflow = { errno: 1690 };
const invalidDate = { errno: 1525 };

export const computedCases: Cases = {
  'a FLOAT has single precision': [
    'CREATE TABLE f (id INT PRIMARY KEY, f FLOAT DEFAULT 0.1, g FLOAT(10, 2), w FLOAT(30), d DOUBLE, s VARCHAR(30))',
    'INSERT INTO f (id, g, w) VALUES (1, 19.99, 0.1); INSERT INTO f (id, f, g) VALUES (2, 16777217, 1234567.89)',
    ['SELECT f, w FROM f WHERE id = 1', '0.1,0.1'],
    ['SELECT MIN(f), MAX(g) FROM f', '0.1,1234567.88'],
    ['SELECT COALESCE(f, 0), f + 0, CONCAT(f) FROM f LIMIT 1', '0.1,0.10000000149011612,0.1'],
    ['SELECT id FROM f WHERE f = 0.1', ''],
    ['SELECT id FROM f WHERE f = 16777216', '2'],
    ['SELECT id FROM f WHERE f = CAST(0.1 AS FLOAT) AND g = 19.99 AND w = 0.1', '1'],
    'UPDATE f SET d = f, s = f',
    ['SELECT d, s FROM f', '0.10000000149011612,0.10000000149011612|16777216,16777216'],
    'ALTER TABLE f ADD h FLOAT DEFAULT 0.2',
    ['SELECT h + 0 FROM f LIMIT 1', '0.20000000298023224'],
    ["SHOW COLUMNS FROM f LIKE 'h'", 'h,float,YES,,0.2,'],
    'UPDATE f SET d = g',
    ['SELECT d FROM f', '19.989999771118164|1234567.875'],
  ],
  'an integer overflows in any expression': [
    'CREATE TABLE t (id INT PRIMARY KEY, u INT UNSIGNED, b BIGINT, d DOUBLE)',
    'INSERT INTO t VALUES (1, 1, 9223372036854775807, 0), (2, 5, 1, 0)',
    ...['u - 2 > 0', 'u + -2 > 0', 'u * -2 > 0', '1 ORDER BY b * 2'].map(
      rest => [`SELECT id FROM t WHERE ${rest}`, overflow] as const,
    ),
    ...['ABS(u - 2)', 'SUM(u - 2)', 'CONCAT(b + 1)', 'b + 1 - 5000', '(b * 2) % 10', 'u DIV -1'].map(
      value => [`SELECT ${value} FROM t`, overflow] as const,
    ),
    ['UPDATE t SET u = GREATEST(u - 2, 0)', overflow],
    ['UPDATE t SET d = b * 2', overflow],
    ['DELETE FROM t WHERE u - 2 > 0', overflow],
    ['SELECT id FROM t WHERE u >= 2 AND u - 2 > 0', '2'],
    ['SELECT IF(u > 2, u - 2, 0), CAST(u AS SIGNED) - 2 FROM t', '0,-1|3,3'],
  ],
  'an invalid date is not compared': [
    "CREATE TABLE t (id INT PRIMARY KEY, d DATETIME); INSERT INTO t VALUES (1, '2024-01-31 10:00:00')",
    ...["d = '2024-02-30'", "d > ''", "d > '2024-01'", "d <> '0000-00-00'", "DATE(d) < 'abc'"].map(
      condition => [`SELECT id FROM t WHERE ${condition}`, invalidDate] as const,
    ),
    ["SELECT id FROM t WHERE d NOT IN ('2024-02-31', 'x')", '1'],
    ["SELECT id FROM t WHERE d BETWEEN '' AND '2025-01-01'", '1'],
    ["SELECT id FROM t WHERE d = '2024-01-31 10:00:00 UTC' AND d > '1-01-01'", '1'],
    "SET sql_mode = ''",
    ["SELECT id FROM t WHERE d <> '0000-00-00 00:00:00'", '1'],
    ["SELECT id FROM t WHERE d > ''", invalidDate],
  ],
  'a write fails over an invalid value in a row that it examines': [
    "CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9)); INSERT INTO t VALUES (1, 'abc'), (2, '7')",
    ['DELETE FROM t WHERE s = 7', { errno: 1292 }],
    ['UPDATE t SET s = 8 WHERE 1 / (id - 1) = 1', { errno: 1365 }],
    ['DELETE FROM t WHERE id = 2 AND s = 7', 1],
  ],
  'a long literal is a DOUBLE beside one': [
    'CREATE TABLE t (d DOUBLE); INSERT INTO t VALUES (0.10000000000000001)',
    ['SELECT d * 3.14159265358979323846 FROM t WHERE d = 0.10000000000000001', '0.3141592653589793'],
  ],
  'a SUM over a window rounds each quotient': [
    'CREATE TABLE t (i INT); INSERT INTO t VALUES (1), (1), (1)',
    ['SELECT SUM(i / 3) OVER (), AVG(i / 3) OVER () FROM t LIMIT 1', '0.9999,0.33330000'],
    ['SELECT SUM(i / 3) FROM t', '1.0000'],
  ],
  'GROUP_CONCAT(DISTINCT) applies the collation': [
    'CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(9))',
    "INSERT INTO t VALUES (1, 'z'), (2, 'É'), (3, 'e'), (4, NULL), (5, 'a,b'), (6, 'Z')",
    ['SELECT GROUP_CONCAT(DISTINCT s) FROM t', 'a,b,É,z'],
    ["SELECT GROUP_CONCAT(DISTINCT s ORDER BY s DESC SEPARATOR ';') FROM t", 'z;É;a,b'],
    ["SELECT GROUP_CONCAT(DISTINCT s, id > 2 SEPARATOR ' ') FROM t WHERE id IN (2, 3, 4)", 'É0 e1'],
    ['SELECT GROUP_CONCAT(DISTINCT s) FROM t WHERE id = 4', 'null'],
  ],
  'a patch that is no object replaces NULL': [
    [`SELECT JSON_MERGE_PATCH(NULL, '1'), JSON_MERGE_PATCH('{}', NULL, '[1]')`, '1,[1]'],
    [`SELECT JSON_MERGE_PATCH(NULL, '{"a": 1}'), JSON_MERGE_PATCH('1', NULL)`, 'null,null'],
  ],
  'regular expressions follow the collation and the line breaks of MySQL': [
    [
      String.raw`SELECT 'a\n' REGEXP 'a$', 'a\nb' REGEXP 'a$', 'ß' REGEXP '^ss$', '\n' REGEXP '\\v'`,
      '1,0,1,1',
    ],
    ["SELECT REGEXP_REPLACE('Abc', 'a', 'x'), REGEXP_SUBSTR('Abc', 'a')", 'xbc,A'],
    ["SELECT REGEXP_REPLACE('Abc' COLLATE utf8mb4_bin, 'a|(b)', '$1$1')", 'Abbc'],
  ],
  "literals have the connection's collation": [
    'SET NAMES utf8mb4 COLLATE utf8mb4_bin',
    ["SELECT 'a' = 'A', 'a' = 'a ', 'a' LIKE 'A', 'a' REGEXP 'A'", '0,1,0,0'],
    'SET NAMES utf8',
    ["SELECT 'a' = 'A', 'a' = 'a ', 'ß' = 'ss'", '1,1,0'],
    'SET NAMES binary',
    ["SELECT 'a' = 'A', 'a' = 'a '", '0,0'],
    'ALTER DATABASE COLLATE utf8mb4_bin; SET NAMES utf8mb4',
    ["SELECT 'a' = 'A', 'a' = 'a '", '1,0'],
  ],
  "the connection's character set and collation follow each other": (
    [
      ['NAMES latin1', 'latin1,latin1_swedish_ci,1'],
      ['NAMES utf8 COLLATE UTF8_BIN', 'utf8mb3,utf8mb3_bin,0'],
      ['character_set_connection = cp1251', 'cp1251,cp1251_general_ci,1'],
      ['collation_connection = latin1_bin', 'latin1,latin1_bin,0'],
      ['character_set_connection = utf8mb4', 'utf8mb4,utf8mb4_0900_ai_ci,1'],
      ['collation_connection = 8', 'latin1,latin1_swedish_ci,1'],
      ['character_set_connection = 65', 'ascii,ascii_bin,0'],
      ['CHARACTER SET latin1', 'utf8mb4,utf8mb4_0900_ai_ci,1'],
      ['CHARACTER SET binary, character_set_results = utf8mb4', 'utf8mb4,utf8mb4_0900_ai_ci,1'],
    ] as const
  ).flatMap(([setting, answer]) => [
    `SET ${setting}`,
    ["SELECT @@character_set_connection, @@collation_connection, 'a' = 'A'", answer] as const,
  ]),
  'literals have the order of a single-byte character set': [
    "CREATE TABLE t (v VARCHAR(9)); INSERT INTO t VALUES ('ä'), ('z'), ('ü'), ('å')",
    'SET character_set_connection = latin1',
    ["SELECT 'ä' = 'a', 'ü' = 'Y ', 'é' = 'E', 'ä' > 'z', 'Müller' = '', 'a' < 'B'", '0,1,1,1,0,1'],
    ["SELECT 'ä' LIKE 'a', 'üb' LIKE 'Y%', INSTR('aäé', 'E'), FIND_IN_SET('y', 'u,ü')", '0,1,3,2'],
    ["SELECT GREATEST('ä', 'z'), 'Ä' REGEXP 'ä', COUNT(*) FROM t WHERE v = 'a'", 'ä,1,2'],
    ['SELECT v FROM t ORDER BY CAST(v AS CHAR)', 'ü|z|å|ä'],
    ["SELECT COUNT(*) FROM (SELECT 'ä' AS v UNION SELECT 'a' UNION SELECT 'Ä') AS u", '2'],
    ["SELECT COUNT(*) FROM (SELECT 'ü' AS v) AS a JOIN (SELECT 'y' AS v) AS b USING (v)", '1'],
    ["SELECT v FROM (SELECT 'üb' AS v) AS a WHERE v LIKE 'y%'", 'üb'],
    'SET collation_connection = cp1251_general_ci',
    ["SELECT 'я' = 'Я', 'е' = 'ё', 'ё' < 'ж'", '1,0,1'],
    'SET collation_connection = koi8r_bin',
    ["SELECT 'ю' < 'а', 'a' = 'a ', 'я' LIKE 'Я', 'a' REGEXP 'A', INSTR('aA', 'A')", '1,1,0,0,2'],
    ["SELECT LOWER(v) = v, LOWER(v) = 'a' FROM (SELECT 'A' AS v) AS a", '0,1'],
    'SET collation_connection = latin1_general_cs',
    ["SELECT 'a' = 'A', 'a' = 'a ', 'a' < 'B'", '0,1,1'],
  ],
};
