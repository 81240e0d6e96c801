/** Cases about the order of a write, the digits that it stores and the ids that it reports. */
import type { Cases } from './steps.ts';

export const writeCases: Cases = {
  'an UPDATE fires its triggers in the order that it gives': [
    'CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, pos INT)',
    'CREATE TABLE l (id INT AUTO_INCREMENT PRIMARY KEY, m INT)',
    'CREATE TRIGGER tu AFTER UPDATE ON t FOR EACH ROW INSERT INTO l (m) VALUES (OLD.id)',
    'CREATE TRIGGER td AFTER DELETE ON t FOR EACH ROW INSERT INTO l (m) VALUES (-OLD.id)',
    'INSERT INTO t VALUES (1, 3), (2, 2), (3, 1)',
    ['UPDATE t SET pos = pos + 1 ORDER BY pos', 3],
    ['UPDATE t AS a SET a.pos = 4 WHERE a.id > 0 ORDER BY a.id DESC LIMIT 2', 2],
    ['UPDATE t SET pos = 4 ORDER BY pos LIMIT 0', 0],
    ['DELETE FROM t ORDER BY id DESC LIMIT 1', 1],
    ['DELETE FROM t ORDER BY pos, id', 2],
    ['SELECT m FROM l ORDER BY id', '3|2|1|3|2|-3|-1|-2'],
  ],
  'a DELETE removes the children in its own table before their parents': [
    'CREATE TABLE tr (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES tr (id))',
    'INSERT INTO tr VALUES (9, NULL), (8, 9), (1, NULL), (2, 1), (3, 2), (4, 3)',
    ['DELETE FROM tr WHERE id = 1', { errno: 1451 }],
    ['DELETE FROM tr WHERE id = 4', 1],
    ['DELETE FROM tr WHERE id IN (8, 9)', 2],
    ['DELETE FROM tr ORDER BY id DESC', 3],
  ],
  'a stored average has the digits of a quotient': [
    'CREATE TABLE o (g INT, a INT, m DECIMAL(10, 2))',
    'CREATE TABLE s (id INT AUTO_INCREMENT PRIMARY KEY, d DOUBLE, x DECIMAL(20, 12), n INT)',
    'INSERT INTO o VALUES (1, 1, 1), (1, 2, 5), (1, 4, 2), (1, NULL, NULL)',
    'INSERT INTO s (d, x, n) SELECT AVG(a), AVG(m), AVG(m) FROM o',
    'INSERT INTO s (d, x, n) SELECT AVG(DISTINCT a), AVG(m), AVG(m) FROM o GROUP BY g',
    'INSERT INTO s (d) SELECT AVG(a) FROM o WHERE g = 2',
    'UPDATE s SET x = (SELECT AVG(a) FROM o) WHERE d IS NULL',
    'INSERT INTO s (d) SELECT AVG(a) * 10 FROM o',
    'INSERT INTO s (d) SELECT * FROM (SELECT AVG(a) FROM o) AS derived',
    [
      'SELECT d, x, n FROM s ORDER BY id',
      '2.333333333,2.666666666000,3|2.333333333,2.666666666000,3|null,2.333333333000,null|23.33333333,null,null|2.3333,null,null',
    ],
  ],
  'an id that was rolled back is not generated again, until TRUNCATE': [
    'CREATE TABLE u (id INT AUTO_INCREMENT PRIMARY KEY)',
    'BEGIN; INSERT INTO u VALUES (); ROLLBACK; BEGIN; ROLLBACK; INSERT INTO u VALUES ()',
    'BEGIN; SAVEPOINT s; INSERT INTO u VALUES (); ROLLBACK TO s; INSERT INTO u VALUES (); COMMIT',
    ['SELECT id FROM u', '2|4'],
    [
      "SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE TABLE_SCHEMA = 'acme' AND TABLE_NAME = 'u'",
      '5',
    ],
    'BEGIN; INSERT INTO u VALUES (); ROLLBACK; TRUNCATE u; INSERT INTO u VALUES ()',
    ['SELECT id FROM u', '1'],
  ],
  'an INSERT reports its first generated id, also before a supplied one': [
    'CREATE TABLE u (id INT AUTO_INCREMENT PRIMARY KEY)',
    ['INSERT INTO u VALUES (NULL), (100), (NULL)', 3],
    ['SELECT LAST_INSERT_ID()', '1'],
    ['INSERT INTO u VALUES (50), (0), (200)', 3],
    ['SELECT LAST_INSERT_ID()', '102'],
    ['REPLACE INTO u VALUES (NULL), (300)', 2],
    ['SELECT LAST_INSERT_ID()', '201'],
  ],
};
