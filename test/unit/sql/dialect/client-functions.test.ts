/**
 * The functions that are written in JavaScript. Except for MD5 and SHA1, the expected values are the output
 * of MySQL 9.6.
 */
import { expect, test } from 'vitest';
import { DialectSession } from '../../../support/dialect-session.ts';

const session = new DialectSession();

test.each([
  ["MD5('a')", '0cc175b9c0f1b6a831c399e269772661'],
  ["SHA1('é')", 'bf15be717ac1b080b4f1c456692825891ff5073d'],
  ["SHA2('a', 224)", 'abd37534c7d9a2efb9465de931cd7055ffdb8879563ae98078d6d6d5'],
  ["SHA2('a', 1)", 'NULL'],
  ["CRC32('MySQL')", '3259397556'],
  ["TO_BASE64('abcd')", 'YWJjZA=='],
  ["CAST(FROM_BASE64('YWJj') AS CHAR)", 'abc'],
  ["BIT_LENGTH('é')", '16'],
  ["REVERSE('aé😀')", '😀éa'],
  ["SUBSTRING_INDEX('a.b.c', '.', 2)", 'a.b'],
  ["SUBSTRING_INDEX('a.b.c', '.', -1)", 'c'],
  ["SUBSTRING_INDEX('a.b.c', '.', 0)", ''],
  ['FORMAT(1234567.125, 2)', '1,234,567.13'],
  ['FORMAT(NULL, 2)', 'NULL'],
  ["INET_NTOA(INET_ATON('200.0.5.9'))", '200.0.5.9'],
  ["HEX(UUID_TO_BIN('6ccd780c-baba-1026-9564-5b8c656024db', 1))", '1026BABA6CCD780C95645B8C656024DB'],
  [
    "BIN_TO_UUID(UUID_TO_BIN('6ccd780c-baba-1026-9564-5b8c656024db', 1), 1)",
    '6ccd780c-baba-1026-9564-5b8c656024db',
  ],
  ["REGEXP_LIKE('Abc', '^a', 'i')", '1'],
  ["REGEXP_SUBSTR('ab 12 c', '[[:digit:]]+')", '12'],
  ["REGEXP_REPLACE('a1b2', '([0-9])', '<$1$0>')", 'a<11>b<22>'],
  ["DAYNAME('2024-01-31')", 'Wednesday'],
  ["MONTHNAME('2024-02-30')", 'NULL'],
  ["WEEK('2021-01-01')", '0'],
  ["WEEK('2021-01-01', 2)", '52'],
  ["WEEK('2024-12-30', 1)", '53'],
  ["WEEK('2025-01-01', 4)", '1'],
  ["WEEK('2024-01-01', 7)", '1'],
  ["WEEKOFYEAR('2024-12-30')", '1'],
  ["YEARWEEK('2021-01-01')", '202052'],
  ["TO_DAYS('2007-10-07')", '733321'],
  ['FROM_DAYS(733321)', '2007-10-07'],
  ['MAKEDATE(2024, 60)', '2024-02-29'],
  ['SEC_TO_TIME(-3700)', '-01:01:40'],
  ["TIME_TO_SEC('100:00:01')", '360001'],
  ["JSON_LENGTH('{\"a\": [1, 2, 3]}', '$.a')", '3'],
  ['JSON_DEPTH(\'[1, {"a": 2}]\')', '3'],
  ['JSON_KEYS(\'{"bb": 1, "c": 2}\')', '["c", "bb"]'],
  ['JSON_CONTAINS(\'{"a": [1, 2], "b": 3}\', \'{"a": [2]}\')', '1'],
  ["JSON_CONTAINS('[1, 2]', '[[1]]')", '0'],
  ["JSON_CONTAINS_PATH('{\"a\": 1}', 'all', '$.a', '$.b')", '0'],
  ["STR_TO_DATE('31/01/24', '%d/%m/%y')", '2024-01-31'],
  ["STR_TO_DATE('May 1, 2013 12:05 pm', '%M %e,%Y %h:%i %p')", '2013-05-01 12:05:00'],
  ["STR_TO_DATE('09:30:17.5', '%T.%f')", '09:30:17.500000'],
  ["STR_TO_DATE('2023-02-29', '%Y-%m-%d')", 'NULL'],
  ["STR_TO_DATE('2023-02-01', '%Y-%m-%d %T')", '2023-02-01 00:00:00'],
  ["CONVERT_TZ('2024-01-31 23:00:00', '-01:30', '+02:00')", '2024-02-01 02:30:00'],
  ["CONVERT_TZ('2024-01-31', 'nowhere', '+02:00')", 'NULL'],
  ["LOCATE('b', 'abcb', 3)", '4'],
  ["LOCATE('b', 'abcb', 0)", '0'],
  ["JSON_TYPE('1.5')", 'DOUBLE'],
  ["JSON_TYPE('[]')", 'ARRAY'],
  ['JSON_UNQUOTE(\'"a b"\')', 'a b'],
  ["JSON_UNQUOTE(JSON_EXTRACT('{\"a\": 1}', '$.a')) = '1'", '1'],
  ["WEEK('2024-01-31') = '4'", '1'],
  ['(SELECT VAR_SAMP(n) FROM (SELECT 1 AS n UNION SELECT 2) t)', '0.5'],
  ['(SELECT STDDEV(n) FROM (SELECT 1 AS n UNION SELECT 2) t)', '0.5'],
  ["(SELECT j->'$.s' = 'x' FROM (SELECT CAST('{\"s\": \"x\"}' AS JSON) AS j) t)", '1'],
])('%s is %s', async (expression, expected) => {
  const { rows } = await session.run(`SELECT ${expression}`);
  expect(String(rows[0]?.[0] ?? 'NULL')).toBe(expected);
});

test('a named time zone has its daylight saving time', async () => {
  const { rows } = await session.run("SELECT CONVERT_TZ('2024-07-01 12:00:00', 'Europe/Berlin', 'UTC')");
  expect(rows).toEqual([['2024-07-01 10:00:00']]);
});

test.each([
  ['SELECT MD5()', 'Incorrect parameter count'],
  ["SELECT JSON_LENGTH('{')", 'Invalid JSON text'],
  ["SELECT JSON_LENGTH('[]', '$[*]')", 'Incorrect JSON path'],
  ["SELECT REGEXP_LIKE(REPEAT('a', 80), '(a*)*b')", 'Timeout exceeded'],
  ['CREATE TABLE t (a TEXT, b TEXT AS (MD5(a)))', "doesn't support"],
])('%s is refused', async (sql, message) => {
  await expect(session.run(sql)).rejects.toThrow(message);
});
