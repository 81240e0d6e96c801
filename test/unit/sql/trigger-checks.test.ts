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

test('error 1364 names the table whose trigger omits the column', async () => {
  await rows(`CREATE TABLE given (n INT); CREATE TABLE copy (n INT);
    CREATE TRIGGER copying AFTER INSERT ON given FOR EACH ROW INSERT INTO copy (n) VALUES (NEW.n);
    ALTER TABLE copy ADD v INT NOT NULL`);
  expect(await failure('INSERT INTO given VALUES (1)')).toBe(
    "1364 Field 'v' doesn't have a default value, and a trigger on 'given' gives it none",
  );
});

test.each([
  ['NEW.p / 3', "SQLite lacks MySQL's rules for its values"],
  ['CRC32(NEW.p) / 3', "SQLite lacks MySQL's CRC32()"],
])('the warning about %s names no function that the trigger does not call', async (value, warning) => {
  await rows('CREATE TABLE given (p DECIMAL(15, 2))');
  await rows(`CREATE TRIGGER changing BEFORE INSERT ON given FOR EACH ROW SET NEW.p = ${value}`);
  expect(await rows('SHOW WARNINGS')).toEqual([['Warning', 1235, expect.stringContaining(warning)]]);
});
