/** The names of unnamed keys and constraints through schema changes. They are those of MySQL 8.4. */
import type { Connection } from 'mysql2/promise';
import { beforeEach, expect, test } from 'vitest';
import { storedTable } from '../../../src/base/stored-schema.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();
const parent = 'REFERENCES p (id)';
let client: Connection;

beforeEach(async () => {
  client = await connect({ multipleStatements: true });
  await client.query(`DROP TABLE IF EXISTS a, b, p; CREATE TABLE p (id INT PRIMARY KEY);
    CREATE TABLE a (x INT CHECK (x > 0), y INT, CHECK (y > 0), FOREIGN KEY (x) ${parent})`);
});

async function namesIn(table: string): Promise<string> {
  const text = String(await rowsOf(client, `SHOW CREATE TABLE ${table}`));
  return Array.from(text.matchAll(/(?:KEY|CONSTRAINT) `(\w+)`/g), ([, name]) => String(name))
    .sort()
    .join(' ');
}

test.each([
  ['ALTER TABLE a DROP CHECK a_chk_1, ADD CHECK (x > 1)', 'a', 'a_chk_2 a_chk_3 a_ibfk_1 x'],
  ['ALTER TABLE a ADD z INT CHECK (z > 0) FIRST', 'a', 'a_chk_1 a_chk_2 a_chk_3 a_ibfk_1 x'],
  [
    `ALTER TABLE a DROP FOREIGN KEY a_ibfk_1, ADD FOREIGN KEY (x) ${parent}`,
    'a',
    'a_chk_1 a_chk_2 a_ibfk_2 x',
  ],
  ['RENAME TABLE a TO b; ALTER TABLE b ADD z INT CHECK (z > 0)', 'b', 'b_chk_1 b_chk_2 b_chk_3 b_ibfk_1 x'],
  [`ALTER TABLE a RENAME b, ADD FOREIGN KEY (y) ${parent}`, 'b', 'b_chk_1 b_chk_2 b_ibfk_1 b_ibfk_2 x y'],
  ['ALTER TABLE a MODIFY y BIGINT; CREATE INDEX xy ON a (x, y)', 'a', 'a_chk_1 a_chk_2 a_ibfk_1 xy'],
  ['ALTER TABLE a ADD UNIQUE (X)', 'a', 'a_chk_1 a_chk_2 a_ibfk_1 x'],
  ['CREATE TABLE b LIKE a', 'b', 'b_chk_1 b_chk_2 x'],
  [
    'CREATE TABLE b (`primary` INT UNIQUE, v INT, CONSTRAINT b_chk_5 CHECK (v > 0), CHECK (v > 1))',
    'b',
    'b_chk_1 b_chk_5 primary_2',
  ],
])('%s', async (script, table, names) => {
  await client.query(script);
  expect(await namesIn(table)).toBe(names);
});

test('errors name a constraint as it is called after a rename', async () => {
  await client.query('RENAME TABLE a TO b');
  await expect(client.query('INSERT INTO b VALUES (NULL, 0)')).rejects.toThrow(/b_chk_2/);
  await expect(client.query('INSERT INTO b VALUES (1, 1)')).rejects.toThrow(/b_ibfk_1/);
});

test('a migration that drops by the names of release 0.3.0 still runs', async () => {
  await client.query(
    'RENAME TABLE a TO b; CREATE INDEX xy ON b (x, y); DROP INDEX x ON b; ALTER TABLE b DROP FOREIGN KEY a_ibfk_1',
  );
  expect(await namesIn('b')).toBe('b_chk_1 b_chk_2 xy');
});

test('a check that was stored without a name does not take that of another', () => {
  const { checks } = storedTable('t', 'CREATE TABLE t (x CHECK (x > 0), CONSTRAINT "t_chk_1" CHECK (x < 9))');
  expect(checks.map(({ name }) => name)).toEqual(['t_chk_2', 't_chk_1']);
});
