/** Statements get MySQL's answer or an error, over a real engine and the real wire. */
import { expect, test } from 'vitest';
import { mysqlAnswers } from '../../support/mysql-answers/cases.ts';
import { answered, answeringClient } from '../../support/mysql-answers/steps.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();

test('a table without a collation keeps none in a rebuild and in a dump', async () => {
  const client = await connect(answeringClient);
  await client.query('CREATE TABLE bare (s VARCHAR(9) UNIQUE); ALTER TABLE bare ADD n INT FIRST');
  const [[, created] = []] = await rowsOf(client, 'SHOW CREATE TABLE bare');
  await client.query(`DROP TABLE bare; ${String(created)}; INSERT INTO bare (s) VALUES ('a'), ('a '), ('A')`);
  expect(await rowsOf(client, "SELECT COUNT(*) FROM bare WHERE s LIKE 'a%'")).toEqual([['3']]);
});

test.each(mysqlAnswers)('%s', async (_, steps) => {
  expect(await answered(await connect(answeringClient), steps)).toEqual(steps);
});

test.each([
  ["SELECT CAST(CONV('F000000000000001', 16, 10) AS UNSIGNED) % 10", '2^63'],
  ["SELECT CONV('F000000000000001', 16, 10) & 255", '2^63'],
  ['SELECT 1 << 63', '2^63'],
  ['SELECT SUM(x) FROM (SELECT 9999999.12345671 AS x UNION SELECT 90000000.62345678) AS m', '15 significant'],
  ['SET auto_increment_increment = 10', 'supply the ids'],
  ["SET sql_mode = 'ANSI,HIGH_NOT_PRECEDENCE'", 'parentheses'],
  ['CREATE TABLE r (n INT, secret TEXT INVISIBLE)', 'use a view'],
])('%s is refused', async (sql, message) => {
  await expect((await connect()).query(sql)).rejects.toThrow(message);
});

test.each([
  ['(n INT(5) ZEROFILL)', 'LPAD'],
  ['(s TEXT) DEFAULT CHARSET=latin1', 'utf8mb4'],
  ['(s TEXT CHARACTER SET latin1)', 'utf8mb4'],
  ['(s TEXT COLLATE utf8mb4_swedish_ci)', 'utf8mb4_0900_ai_ci'],
  ['(s TEXT) COLLATE utf8mb4_0900_as_cs', 'utf8mb4_0900_bin'],
  ['(s VARCHAR(9), PRIMARY KEY (s(2)))', 'UNIQUE'],
])(
  'a table %s is refused with the way round, but loads from a dump and can be altered',
  async (definition, remedy) => {
    const client = await connect(answeringClient);
    const create = `CREATE TABLE r ${definition}`;
    await client.query('DROP TABLE IF EXISTS r');
    await expect(client.query(create)).rejects.toThrow(remedy);
    await client.query('SET foreign_key_checks = 0, unique_checks = 0');
    expect((await client.query(create))[0]).toMatchObject({ warningStatus: 1 });
    await expect((await connect()).query('ALTER TABLE r ADD other INT FIRST')).resolves.toBeDefined();
  },
);
