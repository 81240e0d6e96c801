/** Multi-table UPDATE and DELETE, and SQL_CALC_FOUND_ROWS. */
import type { Connection } from 'mysql2/promise';
import { beforeEach, expect, test } from 'vitest';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();
let client: Connection;

beforeEach(async () => {
  client = await connect({ multipleStatements: true });
  await client.query(`DROP TABLE IF EXISTS p; DROP TABLE IF EXISTS k;
    CREATE TABLE p (id INT PRIMARY KEY, bonus INT); INSERT INTO p VALUES (1, 100), (2, 200);
    CREATE TABLE k (id INT PRIMARY KEY, p INT, v INT); INSERT INTO k VALUES (1, 1, 1), (2, 1, 2), (3, 9, 3)`);
});

test.each([
  ['UPDATE k JOIN p ON p.id = k.p SET k.v = k.v + p.bonus WHERE k.id > 1', [1, 102, 3]],
  ['UPDATE p, k AS x SET v = bonus WHERE p.id = x.p', [100, 100, 3]],
  ['UPDATE k LEFT JOIN p ON p.id = k.p SET v = 0 WHERE p.id IS NULL', [1, 2, 0]],
  ['UPDATE k a JOIN k b ON b.id = a.id - 1 SET a.v = b.v', [1, 1, 2]],
  ['UPDATE k JOIN (SELECT p, COUNT(*) AS n FROM k GROUP BY p) c USING (p) SET k.v = c.n', [2, 2, 1]],
  ['DELETE k FROM k JOIN p ON p.id = k.p', [3]],
  ['DELETE x.* FROM k x LEFT JOIN p ON p.id = x.p WHERE p.id IS NULL', [1, 2]],
  ['DELETE FROM k USING p, k WHERE p.id = k.id', [3]],
])('%s', async (sql, values) => {
  await client.query(sql);
  expect((await rowsOf(client, 'SELECT v FROM k ORDER BY id')).flat()).toEqual(values);
});

const tables = async () => [
  (await rowsOf(client, 'SELECT v FROM k ORDER BY id')).flat(),
  (await rowsOf(client, 'SELECT bonus FROM p ORDER BY id')).flat(),
];

test.each([
  [
    'UPDATE k JOIN p ON p.id = k.id SET v = 200, bonus = -? WHERE k.id = ?',
    [5, 2],
    2,
    [
      [1, 200, 3],
      [100, -5],
    ],
  ],
  ['DELETE k, p FROM k JOIN p ON p.id = k.p WHERE p.id = ?', [1], 3, [[3], [200]]],
  ['DELETE a, b FROM k a, k b WHERE a.id = ? AND b.id = a.id + 1', [1], 2, [[3], [100, 200]]],
  [
    'DELETE FROM k, p USING k LEFT JOIN p ON p.id = k.p WHERE k.id = ?',
    [3],
    1,
    [
      [1, 2],
      [100, 200],
    ],
  ],
])('%s changes several tables', async (sql, parameters, affectedRows, rows) => {
  expect((await client.execute(sql, parameters))[0]).toMatchObject({ affectedRows });
  expect(await tables()).toEqual(rows);
});

test.each(['SELECT 1', 'BEGIN'])(
  'after %s, a write that fails in its second table changes neither',
  async first => {
    await client.query(first);
    await expect(client.query('UPDATE k, p SET k.v = 0, p.id = 2 WHERE p.id = 1')).rejects.toMatchObject({
      errno: 1062,
    });
    await client.query('COMMIT');
    expect(await tables()).toEqual([
      [1, 2, 3],
      [100, 200],
    ]);
  },
);

test('several tables get their values unchanged, and children are deleted before their parents', async () => {
  await client.query(`CREATE TABLE c (p INT, b BLOB, f DOUBLE, s TEXT, FOREIGN KEY (p) REFERENCES p (id)); INSERT INTO c (p) VALUES (1);
    UPDATE p JOIN c ON c.p = p.id SET bonus = 1, b = x'00ff', f = 0.1e0 + 0.2e0, s = 'é\\0"'`);
  expect(await rowsOf(client, 'SELECT b, f, s FROM c')).toEqual([[Buffer.of(0, 255), 0.1 + 0.2, 'é\0"']]);
  await expect(client.query('UPDATE p, c SET bonus = 2, c.p = 7')).rejects.toThrow('fails (`acme`.`c`');
  await client.query('DELETE p, c FROM p JOIN c ON c.p = p.id; DROP TABLE c');
  expect(await rowsOf(client, 'SELECT id FROM p')).toEqual([[2]]);
});

test.each([
  ['DELETE k, x FROM k, p', 1146],
  ['UPDATE k, p SET id = 1', 1052],
  ['DELETE k FROM k, p WHERE 1 LIMIT 1', 1064],
])('%s is refused', async (sql, errno) => {
  await expect(client.query(sql)).rejects.toMatchObject({ errno });
});

test('FOUND_ROWS counts the rows that a LIMIT left out', async () => {
  const [rows] = await client.execute(
    'SELECT SQL_CALC_FOUND_ROWS id FROM k WHERE v > ? ORDER BY id LIMIT ?',
    [1, 1],
  );
  expect(rows).toEqual([[2]]);
  expect(await rowsOf(client, 'SELECT FOUND_ROWS()')).toEqual([[2]]);
});

test('a statement with 65,535 parameters is refused, and the connection goes on', async () => {
  const ones = Array.from({ length: 65_535 }, () => 1);
  const sql = `DELETE FROM k WHERE id IN (${ones.map(() => '?').join()})`;
  await expect(client.execute(sql, ones)).rejects.toMatchObject({ errno: 1390 });
  expect(await rowsOf(client, 'SELECT COUNT(*) FROM k')).toEqual([[3]]);
});

test.each([
  ['deep nesting', `SELECT ${'('.repeat(100_000)}1${')'.repeat(100_000)}`, 1235],
  ['a long chain of signs', `SET @a = ${'- '.repeat(100_000)}1`, 1235],
  ['a repeated option', `SELECT ${'SQL_CALC_FOUND_ROWS '.repeat(100)}1`, 1064],
])('%s is refused', async (_, sql, errno) => {
  await expect(client.query(sql)).rejects.toMatchObject({ errno });
});
