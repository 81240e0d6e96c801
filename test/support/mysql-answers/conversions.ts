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
  'CHARSET and COLLATION name those of their value': [
    "CREATE TABLE t (i INT, s VARCHAR(9) COLLATE utf8mb4_0900_bin); INSERT INTO t VALUES (1, 'a')",
    ['SELECT CHARSET(i), CHARSET(s), COLLATION(s) FROM t', 'binary,utf8mb4,utf8mb4_0900_bin'],
  ],
};
