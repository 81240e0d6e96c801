/** A trigger converts and checks the values that it stores, as a statement does. */
import { expect, test } from 'vitest';
import { useSqlClient } from '../../support/sql-client.ts';

const { rows, firsts, failure } = useSqlClient();

test.each([
  ["SET('a','b','c')", "'C,a,a'", 'a,c', "'a,d'", 1265],
  ["SET('a','b','c')", '6', 'b,c', '8', 1265],
  ["SET('a','b','c')", "''", '', "','", 1265],
  ['TIME', "'9:05:00'", '09:05:00', "'10:61:00'", 1292],
  ['TIME', "'10:30'", '10:30:00', "'soon'", 1292],
  ['TIME(3)', "'-100:00:00.5'", '-100:00:00.500', "'839:00:00'", 1292],
  ['TIME', "'2024-01-31 10:00:00'", '10:00:00', "'2024-01-31 25:00:00'", 1292],
  ['YEAR', '69', 2069, '1900', 1264],
  ['TINYINT', '1.5', 2, '128', 1264],
  ['TINYTEXT', "'é'", 'é', "REPEAT('é', 128)", 1406],
])('%s stores %s as %j, and refuses %s', async (type, good, stored, bad, number) => {
  await rows(`CREATE TABLE given (n INT); CREATE TABLE copy (v ${type})`);
  await rows(
    `CREATE TRIGGER copying AFTER INSERT ON given FOR EACH ROW INSERT INTO copy VALUES (CASE NEW.n WHEN 1 THEN ${good} WHEN 2 THEN ${bad} END)`,
  );
  await rows('INSERT INTO given (n) VALUES (1), (0)');
  expect(await failure('INSERT INTO given (n) VALUES (2)')).toMatch(new RegExp(`^${number} `));
  expect(await firsts('SELECT v FROM copy')).toEqual([stored, null]);
});
