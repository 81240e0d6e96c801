/**
 * Reads that may take for ever: they stop nobody else, end after their limit or with their client, and show
 * only what is kept.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { databasePath } from '../../../../src/tenant/database-path.ts';
import type { EngineSession } from '../../../../src/tenant/engine.ts';
import { longReadProcessesMax } from '../../../../src/tenant/limits.ts';
import { LongReads } from '../../../../src/tenant/main/long-reads.ts';
import { foreignHolders } from '../../../../src/tenant/pages/recovery-guard.ts';
import { takeDescriptors } from '../../../support/descriptors.ts';
import { outcomeOf, rows, run, TenantSite } from '../../../support/tenant-site.ts';
import { until } from '../../../support/wait.ts';

let site: TenantSite;
let one: EngineSession;
let two: EngineSession;

beforeEach(async () => {
  site = await TenantSite.open();
  one = site.engine.openSession();
  two = site.engine.openSession();
  await run(one, 'CREATE TABLE t(id INTEGER PRIMARY KEY, a)');
  await run(one, 'INSERT INTO t VALUES (1, 1), (2, 2)');
});
afterEach(async () => {
  site.log.regain();
  await site.close();
  expect(site.fatal).toEqual([]);
});

const read = (session: EngineSession, sql: string, limitMs = 60_000) =>
  session.execute({ sql, parameters: [], rowsMax: 100, limitMs });

const endless = 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n';

test('a read without an end stops nobody, and is ended after its limit', async () => {
  const ending = outcomeOf(read(one, endless, 1_500));
  await run(two, 'INSERT INTO t VALUES (3, 3)');
  expect(await rows(two, 'SELECT count(*) FROM t')).toEqual([[3]]);
  expect(await ending).toBe('OBS_SQL_TIMEOUT');
  expect(await read(one, 'SELECT a FROM t WHERE id = 3')).toMatchObject({ rows: [[3]] });
});

test('a read without an end is ended with its session, or by whoever says so', async () => {
  const closing = outcomeOf(read(one, endless));
  const stopping = outcomeOf(read(two, endless));
  await run(site.engine.openSession(), 'INSERT INTO t VALUES (3, 3)');
  await one.close();
  expect(await closing).toBe('OBS_TENANT_SESSION_CLOSED');
  two.interrupt(new ObError('OBS_SQL_INTERRUPTED'));
  expect(await stopping).toBe('OBS_SQL_INTERRUPTED');
});

test('a tenant cannot take every process', async () => {
  const reads = new LongReads();
  const order = { path: databasePath(site.directory), sql: endless, parameters: [], rowsMax: 1 };
  const runaways = Array.from({ length: longReadProcessesMax }, () => reads.start('acme', order, 60_000));
  const outcomes = Promise.all(runaways.map(({ answer }) => outcomeOf(answer)));
  // Another spelling of the path stands for another tenant.
  const other = { ...order, path: `/${order.path}`, sql: 'SELECT count(*) FROM t' };
  expect(await reads.start('other', other, 60_000).answer).toMatchObject({ result: { rows: [[2]] } });
  await reads.end(order.path, new ObError('OBS_SQL_INTERRUPTED'));
  expect(new Set(await outcomes)).toEqual(new Set(['OBS_SQL_INTERRUPTED']));
  await reads.close();
});

test('a closed engine leaves its files to the next one', async () => {
  const reading = outcomeOf(read(one, endless));
  await rows(two, 'SELECT 1');
  await site.engine.close();
  expect(await reading).toMatch(/^OBS_TENANT_(NOT_OPEN|SESSION_CLOSED)$/);
  await site.openEngine();
  one = site.engine.openSession();
  expect(await rows(one, 'SELECT count(*) FROM t')).toEqual([[2]]);
});

test('who ends the reads of a database waits for those that were given up as well', async () => {
  const path = databasePath(site.directory);
  const reads = new LongReads();
  const order = {
    path,
    sql: endless.replace('count(*)', 'count(*) + (SELECT count(*) FROM t)'),
    parameters: [],
    rowsMax: 1,
  };
  const reading = reads.start('acme', order, 60_000);
  const outcome = outcomeOf(reading.answer);
  await until(() => foreignHolders(path).length > 0);
  reading.cancel(new ObError('OBS_SQL_INTERRUPTED'));
  await reads.end(path, new ObError('OBS_SQL_INTERRUPTED'));
  expect(foreignHolders(path)).toEqual([]);
  expect(await outcome).toBe('OBS_SQL_INTERRUPTED');
  await reads.close();
});

test('reads for which no process can be started fail, and stop nobody else', async () => {
  const counting =
    'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 9) SELECT i FROM n';
  const giveBack = takeDescriptors();
  try {
    const outcomes = await Promise.all([outcomeOf(read(one, counting)), outcomeOf(read(two, counting))]);
    expect(outcomes).toEqual(['OBS_SQL_READ_LOST', 'OBS_SQL_READ_LOST']);
  } finally {
    giveBack();
  }
  expect(await read(one, counting)).toMatchObject({ kind: 'rows', rows: { length: 9 } });
});

test('products of tables give the same rows and errors as any other read', async () => {
  // The database must not be tiny.
  await run(one, 'CREATE TABLE filler(bytes)');
  await run(one, 'INSERT INTO filler VALUES (zeroblob(1000000))');
  expect(await read(one, 'SELECT x.a, y.a FROM t x, t y WHERE x.a + y.a > 2 ORDER BY 1, 2')).toMatchObject({
    kind: 'rows',
    columns: [{ name: 'a' }, { name: 'a' }],
    rows: [
      [1, 2],
      [2, 1],
      [2, 2],
    ],
  });
  const sql = 'SELECT y.a FROM t x JOIN t y ON x.a + y.a = ? WHERE x.id > ?';
  const joined = { sql, parameters: [4, 1], rowsMax: 10, limitMs: 60_000 };
  expect(await one.execute(joined)).toMatchObject({ rows: [[2]] });
  const few = outcomeOf(one.execute({ ...joined, parameters: [4] }));
  expect(await few).toBe('OBS_SQL_PARAMETER_COUNT');
  const all = { sql: 'SELECT x.a FROM t x, t y', parameters: [], rowsMax: 3, limitMs: 60_000 };
  expect(await outcomeOf(one.execute(all))).toBe('OBS_SQL_RESULT_TOO_LARGE');
  expect(await outcomeOf(read(one, 'SELECT abs(-9223372036854775807 - 1) FROM t x, t y'))).toBe(
    'OBS_SQL_FAILED',
  );
});

test('such a read shows nothing that is taken back, before it began or while it ran', async () => {
  const counts = {
    sql: 'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000000) SELECT count(*), (SELECT count(*) FROM t) FROM n',
    parameters: [],
    rowsMax: 1,
    limitMs: 60_000,
    weak: true,
  };
  const early = two.execute(counts);
  site.log.hold();
  const before = site.log.appended.length;
  const write = outcomeOf(run(one, 'INSERT INTO t VALUES (3, 3)'));
  await until(() => site.log.appended.length > before);
  const late = site.engine.openSession().execute(counts);
  site.log.lose();
  expect(await write).toBe('OBS_TENANT_OUTCOME_UNKNOWN');
  expect(await early).toMatchObject({ rows: [[3_000_000, 2]] });
  expect(await late).toMatchObject({ rows: [[3_000_000, 2]] });
});
