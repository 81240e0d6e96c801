/** The conversions that would give another value than in MySQL are refused, and change nothing. */
import { expect, test } from 'vitest';
import { useSqlClient } from '../../support/sql-client.ts';

const { rows } = useSqlClient();

test.each([
  ["ENUM('20', '10')", '10', 'INT'],
  ['BIT(8)', 65, 'VARCHAR(9)'],
])('a column %s with the value %s does not become %s', async (from, value, to) => {
  await rows(`CREATE TABLE t (z ${from}); INSERT INTO t VALUES (${JSON.stringify(value)})`);
  await expect(rows(`ALTER TABLE t MODIFY z ${to}`)).rejects.toThrow('fill it with UPDATE');
  expect(await rows('SELECT z FROM t')).toEqual([[value]]);
  await rows(`UPDATE t SET z = NULL; ALTER TABLE t MODIFY z ${to}`);
});

test.each([
  ['SELECT RAND(7)', 'ignores its seed'],
  ['SELECT CAST(24 AS YEAR)', 'anything but a date'],
  ['SET @a = 12345678901234567.89', 'use a string'],
])('%s is refused', async (sql, message) => {
  await expect(rows(sql)).rejects.toThrow(message);
});
