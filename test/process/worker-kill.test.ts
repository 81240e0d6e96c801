/**
 * SIGKILL of the worker processes of a primary and its standby, at random moments under load. The servers go
 * on, a proxy's clients see no error, and a large tenant's commits are whole or absent (K14).
 */
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Connection, createConnection } from 'mysql2/promise';
import { expect, onTestFinished, test } from 'vitest';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { seededFaults } from '../support/fault-seed.ts';
import { rowOf, startTestProxy, tableOf } from '../support/test-proxy.ts';
import {
  credentials,
  expectEqualDatabases,
  infoOf,
  password,
  startTwoSites,
  tenant,
} from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

const kills = Number(process.env['OBSTANDBY_TEST_WORKER_KILLS'] ?? 6);
const writers = 6;
/** Of 1 KiB each, so that a change of all of them is a staged commit. */
const largeRows = 36_000;

/** Returns false if the server has no child at the moment. */
function killWorkers({ pid }: LocalSite): boolean {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
  for (const child of children) process.kill(Number(child), 'SIGKILL');
  return children.length > 0;
}

async function connectLarge({ sqlPort: port }: LocalSite): Promise<Connection> {
  const connection = await createConnection({ host: '127.0.0.1', port, user: 'root@large', password });
  connection.on('error', () => undefined);
  return connection;
}

test('servers whose workers are killed under load lose nothing, and clients of a proxy only wait', {
  timeout: 300_000 + kills * 30_000,
}, async () => {
  const sites = await startTwoSites();
  onTestFinished(() => sites.close());
  const { a, b, ledger } = sites;
  const pids = [a.pid, b.pid];
  await a.api.call('tenant-create', { name: 'large', rootPassword: password });
  const large = await connectLarge(a);
  await large.query('CREATE TABLE t (id INT PRIMARY KEY, version INT, data BLOB)');
  await large.query(
    `INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${largeRows})
     SELECT i, 0, '' FROM n`,
  );
  await large.query('UPDATE t SET data = randomblob(1024)');
  const source = `SERVICE=${a.addresses.peerAddress} USER=root@large PASSWORD=${password}`;
  await b.api.call('standby-create', { name: 'large', source });

  const tenants = { [tenant]: (await infoOf(a)).incarnation, sys: `sys-${a.siteId}` };
  const table = tableOf({ cluster: 'a', addresses: [a.addresses.sqlAddress], tenants });
  const proxy = await startTestProxy(table, { a: (await a.api.call('proxy-key', {})).key });
  onTestFinished(() => proxy.stop());

  let isRunning = true;
  const errors: unknown[] = [];
  const commits = Array.from({ length: writers }, () => 0);
  const write = async (writer: number): Promise<void> => {
    const connection = await proxy.connect(credentials.user, password);
    const usesTransactions = writer % 3 === 0;
    while (isRunning) {
      if (usesTransactions) await connection.query('BEGIN');
      await ledger.insert(connection, writer);
      if (usesTransactions) await connection.query('COMMIT');
      commits[writer] += 1;
      await sleep(5);
    }
  };
  let version = 0;
  const rewrite = async (): Promise<void> => {
    while (isRunning) {
      try {
        await large.query('UPDATE t SET version = version + 1, data = randomblob(1024)');
        version += 1;
      } catch (error) {
        // A statement that has run for long is taken for the cause, and one is repeated only a few times.
        if (error.errno !== 1317 && !String(error).includes('OBS_SQL_ENGINE_ENDED')) throw error;
      }
      await sleep(2_000);
    }
  };
  const clients = [rewrite(), ...commits.map((_, writer) => write(writer))].map(client =>
    client.catch((error: unknown) => errors.push(error)),
  );

  const untilLargeHasLogged = async (bytes: number): Promise<void> => {
    const end = async () => (await a.api.call('tenant-show', { name: 'large' })).log.endLsn;
    const from = await until(end);
    await until('the large tenant writes its log', end, lsn => errors.length > 0 || lsn >= from + bytes);
  };

  const faults = seededFaults();
  const pausesMs: number[] = [];
  for (let kill = 0; kill < kills && errors.length === 0; kill++) {
    // The large tenant needs longer than a usual interval to recover and to reach its commit.
    if (kill % 10 === 0) await untilLargeHasLogged(faults.between(1, 1.5 * largeRows) * 1_024);
    else await sleep(faults.between(0, 1_500));
    const victim = kill % 3 === 2 ? b : a;
    await until('the server has a worker', () => killWorkers(victim), Boolean);
    const [before, killedMs] = [[...commits], performance.now()];
    // The first response may have been on its way.
    const hasResumed = () =>
      errors.length > 0 || commits.every((count, writer) => count > before[writer] + 1);
    await until('every writer commits again', hasResumed, Boolean);
    if (victim === a) pausesMs.push(Math.round(performance.now() - killedMs));
  }
  isRunning = false;
  await Promise.all(clients);
  console.log(`${ledger.acknowledged.size} commits, ${version} large ones; pauses of ${pausesMs.join()} ms`);

  expect(errors).toEqual([]);
  expect([a.pid, b.pid]).toEqual(pids);
  expect(await ledger.rowsAt(a.sqlPort)).toEqual(ledger.acknowledged);
  await expectEqualDatabases(a, b);
  const summary = 'SELECT COUNT(*), MIN(version), MAX(version), CAST(SUM(CRC32(data)) AS CHAR) FROM t';
  const stored = await rowOf(large, summary);
  expect(stored?.slice(0, 3)).toEqual([largeRows, version, version]);
  const copy = await connectLarge(b);
  await until(
    'the standby has the large tenant',
    () => rowOf(copy, summary),
    row => row?.join() === stored?.join(),
  );
});
