/** A statement far past a limit is refused before the rest of it is read, and long lists are not. */
import { describe, expect, test } from 'vitest';
import { dialectTokensMax, largeTextMin } from '../../../src/sql/limits.ts';
import { usesLocalTime } from '../../../src/sql/native/local-zone.ts';
import { DialectSession } from '../../support/dialect-session.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();
const padding = `/* ${'x'.repeat(largeTextMin)} */`;
const list = (count: number, item: (at: number) => string, between = ', ') =>
  Array.from({ length: count }, (_, at) => item(at)).join(between);

describe.each(['mysql', 'sqlite'])('the %s dialect', dialect => {
  const open = async () => {
    const client = await connect({ multipleStatements: true });
    await client.query('CREATE TABLE IF NOT EXISTS t (a INT, b INT)');
    await client.query('DELETE FROM t');
    await client.query(`SET ob_sql_dialect = '${dialect}'`);
    return client;
  };

  test.each([
    ['UNION terms', `SELECT 1${' UNION ALL SELECT 1'.repeat(5_000)}`, '500 terms'],
    ['terms of a subquery', `SELECT * FROM (SELECT 1${' EXCEPT SELECT (1)'.repeat(5_000)}`, '500 terms'],
    [
      'nested terms',
      `${'SELECT * FROM ('.repeat(12)}SELECT 1${`) x${' UNION ALL SELECT 1'.repeat(499)}`.repeat(12)}`,
      '500 terms',
    ],
    ['ORs', `SELECT 1 FROM t WHERE a${' OR a = 1 AND b IN (1, 2)'.repeat(10_000)}`, '1000 levels'],
    ['ANDs', `DELETE FROM t WHERE a${' AND a IS NOT NULL'.repeat(10_000)}`, '1000 levels'],
    ['sums', `SELECT 1${' + CASE WHEN a OR b THEN 1 END'.repeat(10_000)}`, '1000 levels'],
    ['signs', `SELECT ${'- '.repeat(10_000)}1`, '1000 levels'],
    ['parentheses', `SELECT ${'('.repeat(10_000)}1`, 'levels of nesting'],
    ['CASEs', `SELECT ${'CASE WHEN '.repeat(10_000)}1`, 'levels of nesting'],
    ['result columns', `SELECT 1${', 1'.repeat(20_000)}`, '2000 columns'],
    ['sort keys', `SELECT a FROM t ORDER BY a${', a'.repeat(20_000)}`, '2000 columns'],
    ['assignments', `UPDATE t SET a = 1${', a = 1'.repeat(20_000)}`, '2000 columns'],
    ['values of a row', `INSERT INTO t VALUES (1, 1), (1${', 1'.repeat(20_000)}`, '2000 columns'],
    ['columns of a table', `CREATE TABLE wide (${list(20_000, at => `c${at} INT`)}`, '2000 columns'],
    ['tables', `SELECT 1 FROM t${', t'.repeat(640)}`, '64 tables'],
    ['joins', `SELECT 1 FROM t${' LEFT JOIN t ON 1'.repeat(640)}`, '64 tables'],
    ['arguments', `SELECT coalesce(1${', 1'.repeat(10_000)}`, '1000 arguments'],
    ['parameters', `SELECT 1 IN (?${', ?'.repeat(327_660)}`, 'too many placeholders'],
    ['statements', 'SELECT 1;'.repeat(100_000), '10000 statements'],
  ])('too many %s are refused before the syntax error after them', async (_, start, limit) => {
    const client = await open();
    const sql = `${padding} ${start} ) ) '`;
    await expect(client.query(sql)).rejects.toThrow(limit);
    await expect(client.prepare(sql)).rejects.toThrow(limit);
    await expect(client.query(`INSERT INTO t VALUES (1, 1); ${sql}`)).rejects.toThrow(limit);
    expect(await rowsOf(client, 'SELECT count(*) FROM t')).toEqual([[0]]);
  });

  test('terms of VALUES are counted, which SQLite would follow to the end of its stack', async () => {
    const client = await open();
    await expect(client.query(`SELECT 1${' UNION ALL VALUES (1)'.repeat(5_000)}`)).rejects.toThrow(
      '500 terms',
    );
  });

  const rows = list(10_000, at => `(${at}, -1)`);
  const union = `SELECT count(*) FROM (${list(500, () => 'SELECT 1', ' UNION ALL ')}) u`;
  test.each([
    ['rows', `INSERT INTO t (a, b) VALUES ${rows}`],
    ['rows in a subquery', `SELECT count(*) FROM (VALUES ${rows}) v`],
    ['rows after a query', `SELECT 1, 2 FROM t UNION ALL VALUES ${rows}`],
    ['rows after WITH', `WITH w AS (SELECT 1 FROM t) INSERT INTO t VALUES ${rows}`],
    ['an IN list', `SELECT 1 FROM t WHERE a NOT IN (${list(50_000, at => `-${at}`)})`],
    ['an IN list of rows', `SELECT 1 FROM t WHERE (a, b) IN (${rows})`],
    ['branches', `UPDATE t SET a = CASE ${list(5_000, at => `WHEN a = 1 OR b THEN a + ${at}`, ' ')} END`],
    ['compounds side by side', `SELECT ${list(10, () => `(${union})`)}`],
    [
      'groups of conditions',
      `SELECT 1 FROM t WHERE ${list(100, () => list(50, () => 'a = b', ' AND '), ' OR ')}`,
    ],
    ['a sum of products', `SELECT ${list(100, () => list(50, () => '-a', ' * '), ' + ')} FROM t`],
    ['columns after IS DISTINCT FROM', `SELECT ${list(2_000, () => 'a IS DISTINCT FROM b')} FROM t`],
    ['sort keys after a join', `SELECT 1 FROM t, t u ORDER BY ${list(2_000, () => 't.a')}`],
    [
      'an upsert after a query',
      `INSERT INTO t SELECT 1, 2 FROM t WHERE 1 ON CONFLICT DO UPDATE SET ${list(300, () => 'a = 1')}`,
    ],
    ['common tables', `WITH ${list(300, at => `w${at} AS (SELECT 1 FROM t)`)} SELECT 1`],
    ['keywords in a string', `SELECT '${' UNION ( , OR ;'.repeat(50_000)}'`],
    ['statements with limits of their own', `${union};`.repeat(10)],
  ])('a large statement within the limits runs: %s', async (_, sql) => {
    await (await open()).query(`${padding} ${sql}`);
  });
});

test('the users of REVOKE are not taken for tables', async () => {
  const sql = `REVOKE SELECT ON *.* FROM ${list(5_000, at => `user${at}`)}`;
  expect(await new DialectSession().translated(sql)).toEqual(['user']);
});

test('the error of too many tokens names the limit', async () => {
  const sql = `SELECT 1 IN (1${',1'.repeat(dialectTokensMax / 2)}`;
  expect(await new DialectSession().translated(sql)).toEqual([
    `This server doesn't support more than ${dialectTokensMax} tokens in a statement`,
  ]);
});

test.each([
  [`SELECT ${'('.repeat(201)}1${')'.repeat(201)}`, '200 levels of nesting'],
  [`SELECT 1${'+1'.repeat(1_001)}`, '1000 levels'],
  [`SELECT 1 FROM t${',t'.repeat(2_000)}`, '64 tables'],
])('the error of a short statement names the limit too: %#', async (sql, limit) => {
  await expect((await connect()).query(sql)).rejects.toThrow(limit);
});

test('the search for local time, on the main thread, builds no tree of such a statement', () => {
  const sql = `SELECT date('now', 'localtime')${' UNION ALL SELECT 1'.repeat(5_000)}`;
  expect(() => usesLocalTime(sql)).toThrow('500 terms');
});
