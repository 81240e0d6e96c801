/** A statement that ends its process, or meets an internal error, gets an error that nobody retries. */
import { createConnection } from 'mysql2/promise';
import { expect, test, vi } from 'vitest';
import { memoryCapSignal } from '../../../../src/platform/memory-cap.ts';
import { databasePath } from '../../../../src/tenant/database-path.ts';
import { foreignHolders } from '../../../../src/tenant/pages/recovery-guard.ts';
import { rootPassword } from '../../../support/front-end.ts';
import { outcomeOf, run, runOnce } from '../../../support/tenant-site.ts';
import { until } from '../../../support/wait.ts';
import { startWholeFrontEnd } from '../../../support/whole-front-end.ts';
import { numbers, search, server, shown } from '../../../support/worker-processes.ts';

/** It throws a TypeError, because it expects a text. Only the server's own statements may call it. */
const faulty = "__obs_vector_check('[1]', 7)";

test('an internal error in a statement fails only that statement, and a broken invariant the server', async () => {
  const { fatal, losses, pool, sites } = await server('acme');
  const internally = (sql: string) => outcomeOf(run(sites[0].engine.openSession({ internal: true }), sql));
  const batch = [internally(`INSERT INTO t SELECT ${faulty}`), runOnce(sites[0], 'INSERT INTO t VALUES (2)')];
  expect(await Promise.all(batch)).toMatchObject(['OBS_SQL_ENGINE_ENDED', { changes: 1 }]);
  expect(await internally(`SELECT ${faulty}`)).toBe('OBS_SQL_ENGINE_ENDED');
  const loss = { cause: 'crash', culprit: 'acme', why: 'it met an internal TypeError' };
  expect(losses).toMatchObject([loss, loss]);
  expect(await numbers(sites[0])).toEqual([1, 2]);

  const unopened = pool.attach(vi.fn(), vi.fn(), undefined, vi.fn(), expect.unreachable);
  const statement = { sql: 'DELETE FROM t', parameters: [], rowsMax: 0, internal: false };
  void unopened.ask('write', { statement, foreignKeys: true });
  await until(() => fatal.length > 0);
  expect(fatal.splice(0)).toMatchObject([{ message: expect.stringContaining('missing: an open tenant') }]);
});

test('a long read that ends its process gets the final error, unless it was killed from outside', async () => {
  const { losses, pool, sites } = await server('acme');
  const path = databasePath(sites[0].directory);
  const read = (sql: string) =>
    outcomeOf(
      pool.longReads.start('acme', { path, sql, parameters: [], rowsMax: 1, internal: true }, 60_000).answer,
    );
  const readers = () => foreignHolders(path).filter(pid => pid !== pool.processes[0].pid);
  const outcomes = [await read(`SELECT ${faulty}`)];
  for (const signal of ['SIGSEGV', memoryCapSignal, 'SIGKILL']) {
    const outcome = read(`SELECT ${search} FROM t`);
    await until(() => readers().length > 0);
    process.kill(readers()[0], signal);
    outcomes.push(await outcome);
  }
  expect(outcomes).toEqual([...Array(3).fill('OBS_SQL_ENGINE_ENDED'), 'OBS_SQL_READ_LOST']);
  const statement = `SELECT ${shown} FROM t`;
  expect(losses).toMatchObject([
    { cause: 'crash', culprit: 'acme', why: 'it met an internal TypeError' },
    { cause: 'crash', culprit: 'acme', statement },
    { cause: 'memory', culprit: 'acme', statement },
  ]);
});

test('a query without tables that ends its worker in a transaction does not run again', async () => {
  const { losses, pool } = await server();
  const { port, site, stop } = await startWholeFrontEnd({}, {}, pool);
  const client = await createConnection({
    host: '127.0.0.1',
    port,
    user: 'root@acme',
    password: rootPassword,
  });
  try {
    for (const sql of [
      "SET ob_sql_dialect = 'sqlite'",
      'CREATE TABLE t(n)',
      'BEGIN',
      'INSERT INTO t VALUES (1)',
    ])
      await client.query(sql);
    const failure = client.query(`SELECT ${search}`).catch(({ message }) => message);
    const isRunning = () => site.engine.running?.sql?.includes('zeroblob') === true;
    await until(isRunning);
    process.kill(pool.processes[0].pid, 'SIGSEGV');
    await until(() => losses.length > 0);
    expect(await failure).toContain('the statement was stopped, and its transaction rolled back');
    expect(losses).toHaveLength(1);
  } finally {
    client.destroy();
    await stop();
  }
});
