/** What `ob_refuse_differences` refuses and what it lets run, over a real engine and the real wire. */
import type { Connection } from 'mysql2/promise';
import { beforeAll, beforeEach, expect, test } from 'vitest';
import { largeTextMin } from '../../../src/sql/limits.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();
const turnOn = 'SET ob_refuse_differences = ON';
let client: Connection;

const schema = `SET ob_sql_dialect = 'sqlite'; CREATE TABLE native (n INTEGER, v TEXT, x); SET ob_sql_dialect = 'mysql';
  CREATE TABLE bare (id INT PRIMARY KEY, s VARCHAR(9), u VARCHAR(9) UNIQUE) NO_COLLATION;
  ALTER DATABASE COLLATE utf8mb4_0900_ai_ci;
  CREATE TABLE t (id BIGINT AUTO_INCREMENT PRIMARY KEY, i INT CHECK (i >= 0), s VARCHAR(9) UNIQUE, f FLOAT, d DOUBLE,
    p DECIMAL(9, 2), j JSON, e ENUM('a', 'b'), exact VARCHAR(9) COLLATE utf8mb4_0900_bin, padded VARCHAR(9) COLLATE utf8mb4_bin,
    dt TIMESTAMP DEFAULT CURRENT_TIMESTAMP ON UPDATE CURRENT_TIMESTAMP, FULLTEXT (exact), UNIQUE (exact(3)));
  CREATE TABLE inherits (s TEXT) COLLATE utf8mb4_bin;
  CREATE TABLE attribute (s VARCHAR(9) COLLATE utf8mb4_0900_as_cs);
  CREATE TABLE prefixed (s VARCHAR(9), PRIMARY KEY (s(2)));
  CREATE TABLE checked (a DECIMAL(5, 2), CHECK (a + a > 0));
  CREATE TABLE computed (s TEXT, y INT AS (YEAR(s)));
  CREATE TABLE halved (d DOUBLE, i INT AS (d * 2));
  CREATE TABLE keyed (s VARCHAR(9), KEY ((LEFT(s, 2))));
  CREATE TABLE c0 (id INT PRIMARY KEY);
  ${[1, 2, 3, 4, 5, 6].map(at => `CREATE TABLE c${at} (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES c${at - 1} (id) ON DELETE CASCADE)`).join(';')};
  CREATE TRIGGER logs AFTER DELETE ON c6 FOR EACH ROW INSERT INTO t (i) VALUES (OLD.id);
  CREATE TRIGGER rounds AFTER UPDATE ON c6 FOR EACH ROW UPDATE t SET i = d;
  CREATE VIEW plain AS SELECT id, s, padded FROM t WHERE i > 0;
  CREATE VIEW divided AS SELECT id FROM t WHERE i / 3 > 1;
  CREATE VIEW nested AS SELECT id FROM divided`;

beforeAll(async () => {
  const admin = await connect();
  // As in a dump, definitions that differ are accepted.
  await admin.query('SET foreign_key_checks = 0, unique_checks = 0, ob_refuse_differences = OFF');
  for (const sql of schema.split(';')) await admin.query(sql);
});

beforeEach(async () => {
  client = await connect();
});

test.each<[string, string, ...unknown[]]>([
  [
    'WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 0.5 FROM r WHERE n < 3) SELECT n FROM r',
    'recursive',
  ],
  ["SELECT id FROM t WHERE MATCH (exact) AGAINST ('word')", 'full-text'],
  ['INSERT INTO halved (d) VALUES (1.25)', "column 'i'"],
  ["INSERT INTO computed (s) VALUES ('2024-1-5')", "column 'y'"],
])('%s is refused over %s, unless the setting is off', async (sql, difference, ...values) => {
  await client.query('SET ob_refuse_differences = OFF');
  await client.execute(sql, values);
  await client.query(turnOn);
  const refused = { errno: 1235, message: expect.stringContaining(difference) as string };
  await expect(client.execute(sql, values)).rejects.toMatchObject(refused);
  if (values.length === 0) await expect(client.query(sql)).rejects.toMatchObject(refused);
});

test.each<[string, ...unknown[]]>([
  [
    "INSERT INTO t (i, s, f, j, padded) VALUES (?, ?, 0.1, '{}', 'a') ON DUPLICATE KEY UPDATE i = i + 1",
    1,
    'a',
  ],
  ['UPDATE t SET i = i + ?, p = p * 1.1, d = ? WHERE id = ?', 1, 2.5, '1'],
  ['UPDATE t SET i = GREATEST(COALESCE(i, 0) - ?, 0)', 1],
  [
    "SELECT * FROM t WHERE s LIKE ? AND exact = 'a' AND e = 'a' AND j->>'$.a' = 'b' AND dt < NOW() ORDER BY s",
    'a%',
  ],
  [
    'SELECT s, ROUND(SUM(p) / 2) FROM t WHERE (id, s) IN ((?, ?)) OR id IN (SELECT id FROM c0) GROUP BY s',
    1,
    'a',
  ],
  ["SELECT * FROM plain WHERE s = 'a'"],
  ["SELECT * FROM bare WHERE s COLLATE utf8mb4_0900_ai_ci = 'a'"],
  ['SELECT s FROM bare UNION ALL SELECT padded FROM t'],
  ["UPDATE bare SET s = CONCAT(s, 'a') WHERE id = 1"],
  ['UPDATE t SET i = CAST(i / ? AS DOUBLE)', 0.4],
  ['ALTER TABLE native MODIFY n INT'],
  ['SELECT * FROM native'],
  ['SELECT * FROM computed, keyed'],
  ["INSERT INTO prefixed VALUES ('abc')"],
  ['INSERT INTO checked VALUES (1)'],
  ['DELETE FROM native WHERE x = 12'],
  ["SELECT n FROM native WHERE v LIKE '%a' ORDER BY x"],
  ['INSERT INTO native (n) VALUES (?)', 2],
  ['SELECT id FROM bare WHERE s = ? ORDER BY s', 'a'],
  ["INSERT INTO bare VALUES (1, 'a', 'a')"],
  ["SELECT DISTINCT padded FROM t, inherits WHERE inherits.s LIKE 'a%'"],
  ['DELETE FROM c0 WHERE id = 1'],
  ['REPLACE INTO c6 SELECT id FROM c5'],
  ["SELECT DISTINCT padded FROM plain, nested WHERE padded = 'a'"],
  ['CREATE VIEW v AS SELECT UPPER(s) AS s FROM t WHERE j = 1 AND dt = s'],
  ['CREATE TABLE fresh (id INT PRIMARY KEY, s VARCHAR(9) UNIQUE)'],
  ['ALTER TABLE inherits CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_0900_bin'],
  [
    "SELECT column_name FROM information_schema.columns WHERE table_name = 't' AND data_type LIKE 'i%' ORDER BY 1",
  ],
  ["SHOW COLUMNS FROM t WHERE Field = 'i'"],
])('%s runs by default', async (sql, ...values) => {
  await expect(client.execute(sql, values)).resolves.toBeDefined();
});

test('a refused statement has no effect and leaves its transaction open, also if it is large', async () => {
  for (const sql of [turnOn, 'BEGIN', "INSERT INTO attribute VALUES ('x')"]) await client.query(sql);
  const large = `INSERT INTO halved (d) VALUES (1.25) /* ${'y'.repeat(largeTextMin)} */`;
  for (const sql of [large, 'CREATE TABLE b (s TEXT COLLATE latin1_german2_ci)'])
    await expect(client.query(sql)).rejects.toMatchObject({ errno: 1235 });
  expect(await rowsOf(client, 'SELECT s FROM attribute')).toEqual([['x']]);
  await client.query('ROLLBACK');
  expect(await rowsOf(client, 'SELECT s FROM attribute')).toEqual([]);
});

test("new sessions take the tenant's default, which is on until it is turned off", async () => {
  const setting = 'SELECT @@ob_refuse_differences, @@global.ob_refuse_differences';
  const differing =
    'WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 0.5 FROM r WHERE n < 1) SELECT n FROM r';
  await expect(client.query(differing)).rejects.toThrow('recursive');
  await expect(client.query('SET GLOBAL ob_refuse_differences = 2')).rejects.toMatchObject({ errno: 1231 });
  await client.query('SET GLOBAL ob_refuse_differences = OFF');
  expect(await rowsOf(client, setting)).toEqual([[1, 0]]);
  const later = await connect();
  expect(await rowsOf(later, differing)).toEqual([[1]]);
  await later.query(turnOn);
  await expect(later.query(differing)).rejects.toThrow('recursive');
  await client.query('SET GLOBAL ob_refuse_differences = DEFAULT');
  expect(await rowsOf(await connect(), setting)).toEqual([[1, 1]]);
});
