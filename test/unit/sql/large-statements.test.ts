/** Large statements are lexed and translated in a thread, and mean the same there. */
import type { ResultSetHeader } from 'mysql2/promise';
import { afterEach, beforeAll, expect, test, vi } from 'vitest';
import { nodeClock } from '../../../src/platform/clock.ts';
import { MysqlDialect } from '../../../src/sql/dialect/translate.ts';
import { largeTextMin, translationsWaitingMax } from '../../../src/sql/limits.ts';
import { NativeDialect } from '../../../src/sql/native/dialect.ts';
import { TranslationThreads } from '../../../src/sql/translation/translation-threads.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { rowsOf, useSqlClients } from '../../support/sql-clients.ts';

const { connect } = useSqlClients();
const padding = `/* ${'x'.repeat(largeTextMin)} */`;
const spies = [MysqlDialect, NativeDialect].flatMap(({ prototype }) =>
  (['splitStatements', 'countParameters', 'translate'] as const).map(name => vi.spyOn(prototype, name)),
);
const largeTextsOnThisThread = () =>
  spies.flatMap(spy => spy.mock.calls).filter(([text]) => text.length >= largeTextMin).length;

beforeAll(async () => {
  await (await connect()).query('CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, v TEXT)');
});

afterEach(() => {
  for (const spy of spies) spy.mockClear();
});

test('a statement sees the tables, variables and modes of its session', async () => {
  const client = await connect();
  await client.query("SET @v = 'kept', sql_mode = 'PIPES_AS_CONCAT'");
  const [result] = await client.query<ResultSetHeader>(
    `INSERT INTO t ${padding} VALUES (0, @v), (0, 1 || 2);`,
  );
  expect(result).toMatchObject({ affectedRows: 2, insertId: 1 });
  expect(await rowsOf(client, 'SELECT v FROM t ORDER BY id')).toEqual([['kept'], ['12']]);
  expect(largeTextsOnThisThread()).toBe(0);
});

test.each(['mysql', 'sqlite'])('prepared and multiple statements in the %s dialect', async dialect => {
  const client = await connect({ multipleStatements: true });
  await client.query(`SET ob_sql_dialect = '${dialect}'`);
  expect((await client.execute(`SELECT ${padding} ? AS a, '?;' AS b`, ['one']))[0]).toEqual([['one', '?;']]);
  expect(await rowsOf(client, `SELECT ${padding} 1; SELECT ${padding} 2`)).toEqual([[[1]], [[2]]]);
  expect(largeTextsOnThisThread()).toBe(0);
});

test('errors keep their numbers, and ALTER TABLE still works', async () => {
  const client = await connect({ multipleStatements: true });
  await expect(client.query(`INSERT ${padding} INTO t VALUES ('`)).rejects.toMatchObject({ errno: 1064 });
  await expect(client.query('SELECT 1;'.repeat(10_002))).rejects.toThrow('10000');
  await client.query(`ALTER TABLE t ${padding} ADD COLUMN w INT`);
  expect(await rowsOf(client, 'SELECT count(w) FROM t')).toEqual([[0]]);
});

test.each([' OR id = 0', ' + v', ' AND NOT v'])('990 times "%s" is not too deep', async term => {
  const client = await connect();
  expect(await rowsOf(client, `SELECT id FROM t WHERE (id${term.repeat(990)}) AND id < 0`)).toEqual([]);
});

test.each([2, 100])(
  '%i chains of 900 operators in parentheses are refused for their height',
  async chains => {
    const query = `SELECT ${'('.repeat(chains)}1${`${' + 1'.repeat(900)})`.repeat(chains)}`;
    await expect((await connect()).query(query)).rejects.toThrow('more than 1000 levels of operators');
  },
);

test('the query of a SET keeps its warnings', async () => {
  const client = await connect();
  await client.query('SET ob_refuse_differences = OFF');
  await client.query(`SET @v = ${padding} ABS(0.12345678901234567891)`);
  expect((await rowsOf(client, 'SHOW WARNINGS'))[0]?.[1]).toBe(1235);
});

test('a tenant with a full queue is refused, and another tenant does not wait for it', async () => {
  const threads = new TranslationThreads(new ManualClock());
  const count = (tenant: string, text: string) =>
    threads.run('countParameters', 'mysql', text, { tenant }).catch(error => error.code);
  const queued = Array.from({ length: translationsWaitingMax + 1 }, () =>
    count('bulk', '?, '.repeat(30_000)),
  );
  expect(await count('bulk', '?')).toBe('OBS_TENANT_OVERLOADED');
  expect(await count('other', '?, ?')).toBe(2);
  threads.close();
  expect(await queued.at(-1)).toBe('OBS_SQL_SERVER_SHUTDOWN');
});

test('a statement that fills the heap of its thread fails alone', async () => {
  const threads = new TranslationThreads(nodeClock, 128 * 2 ** 20);
  const context = { tenant: 'bulk', isOwnDatabase: () => true, variable: () => undefined };
  const translate = (text: string) => threads.run('translate', 'mysql', text, context);
  const [large, next] = [translate(`SELECT 1 IN (1${',1'.repeat(2_000_000)})`), translate('SELECT 1')];
  await expect(large).rejects.toMatchObject({ code: 'OBS_SQL_TRANSLATION_MEMORY', details: { max: 128 } });
  expect(await next).toMatchObject([{ kind: 'engine' }]);
  threads.close();
});
