/** The forms of SET that drivers, frameworks and scripts send. */
import { expect, test } from 'vitest';
import { defaultSqlMode } from '../../../src/sql/dialect/session/variables.ts';
import { useSqlClient } from '../../support/sql-client.ts';

const { rows, failure } = useSqlClient();

test('NAMES and CHARACTER SET may stand anywhere in a list', async () => {
  await rows(
    "SET NAMES utf8mb4 COLLATE utf8mb4_unicode_ci, @@SESSION.sql_mode = CONCAT(@@sql_mode, ',ANSI_QUOTES'), @@SESSION.wait_timeout = 100",
  );
  expect(await rows('SELECT @@collation_connection, @@wait_timeout, @@sql_mode')).toEqual([
    ['utf8mb4_unicode_ci', 100, `${defaultSqlMode},ANSI_QUOTES`],
  ]);
  await rows('SET @a := 1, SESSION sql_mode = DEFAULT, CHARACTER SET latin1, LOCAL wait_timeout = 200');
  expect(await rows('SELECT @a, @@character_set_client, @@wait_timeout')).toEqual([[1, 'latin1', 200]]);
  await rows('SET @a = 2, NAMES DEFAULT');
  expect(await rows('SELECT @@character_set_client, @@collation_connection')).toEqual([
    ['utf8mb4', 'utf8mb4_0900_ai_ci'],
  ]);
});

test('a value may be any expression, and sees the variables as they were before the statement', async () => {
  await rows('CREATE TABLE t (n INT); INSERT INTO t VALUES (3), (4); SET @a = 1');
  await rows(
    "SET @a = 10, @b = @a + 1, @c = (SELECT MAX(n) FROM t), wait_timeout = 60 * ?, @d = CONCAT('x', UPPER(?)), @e = CONCAT('x', NULL)",
    [5, 'y'],
  );
  expect(await rows('SELECT @a, @b, @c, @@wait_timeout, @d, @e')).toEqual([[10, 2, 4, 300, 'xY', null]]);
});

test('a value that fails assigns nothing', async () => {
  await rows('SET @a = 1');
  expect(await failure('SET @a = 2, @b = (SELECT n FROM missing)')).toMatch(/^1146 /);
  expect(await failure('SET @a = 2, @b = 1 +')).toMatch(/^1064 /);
  expect(await rows('SELECT @a')).toEqual([[1]]);
});

test('without a strict sql_mode, an INSERT may omit a column that has no default', async () => {
  const insert = 'INSERT INTO t (id) VALUES (NULL)';
  await rows(
    "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT NOT NULL, s TEXT NOT NULL, o INT); SET sql_mode = ''",
  );
  await rows(insert);
  expect((await rows('SHOW WARNINGS')).map(([, number]) => number)).toContain(1364);
  expect(await rows('SELECT * FROM t')).toEqual([[1, 0, '', null]]);
  await rows('SET sql_mode = DEFAULT');
  expect(await failure(insert)).toMatch(/^1364 /);
});
