/**
 * Threads: a worker that ends takes the process with it; a database that cannot be opened leaves nothing
 * behind.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { lsn, scn } from '../../../../src/base/scalars.ts';
import { CheckpointMeta } from '../../../../src/tenant/pages/checkpoint-meta.ts';
import { WorkerPool } from '../../../../src/tenant/main/worker-pool.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { incarnation, outcomeOf, TenantSite } from '../../../support/tenant-site.ts';
import { until } from '../../../support/wait.ts';

test('a worker that meets a broken invariant is fatal, once', async () => {
  const fatal: Error[] = [];
  const pool = new WorkerPool({ workers: 2, onFatal: error => fatal.push(error) });
  const channel = pool.attach(() => undefined);
  const directory = mkdtempSync(join(tmpdir(), 'obs-pool-'));
  await channel.ask('recover', { directory, tenantName: 'acme', incarnation });
  // A promotion of a database that is not open.
  const failed = outcomeOf(channel.ask('promote', {}));
  expect(await failed).toBe('OBS_TENANT_NOT_OPEN');
  await channel.ask('start', { mode: 'leader', pageBytes: 4096 });
  channel.send('promote', {}, { settle: () => undefined });
  await until(() => fatal.length > 0);
  expect(fatal.map(error => error.message)).toEqual([expect.stringContaining('a follower is promoted')]);
  await pool.close();
  rmSync(directory, { recursive: true });
});

test('a worker that one statement keeps for too long is fatal', async () => {
  const fatal: Error[] = [];
  const clock = new ManualClock();
  const pool = new WorkerPool({ workers: 1, stuckMs: 60_000, clock, onFatal: error => fatal.push(error) });
  const channel = pool.attach(() => undefined);
  const directory = mkdtempSync(join(tmpdir(), 'obs-pool-'));
  await channel.ask('recover', { directory, tenantName: 'acme', incarnation });
  await channel.ask('start', { mode: 'leader', pageBytes: 4096 });
  const statement = { sql: 'SELECT 1', parameters: [], rowsMax: 1, internal: false };
  clock.advance(60_000);
  await channel.ask('read', { statement, mayLeave: false });
  clock.advance(120_000);
  expect(fatal).toEqual([]);
  const sql =
    'WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3000000) SELECT count(*) FROM n';
  const counting = channel.ask('read', { statement: { ...statement, sql }, mayLeave: false });
  // The pool gathers requests for two turns of the event loop before it sends them.
  for (let turn = 0; turn < 3; turn += 1) await setImmediate();
  clock.advance(60_000);
  expect(fatal).toEqual([]);
  clock.advance(60_000);
  expect(fatal).toMatchObject([{ code: 'OBS_TENANT_WORKER_STUCK' }]);
  await counting;
  await pool.close();
  rmSync(directory, { recursive: true });
});

test('a database ahead of its log, or of another tenant, is refused and can be tried again', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'obs-short-'));
  const site = await TenantSite.open({ directory });
  await site.engine.close();
  const meta = new CheckpointMeta(join(directory, 'db', 'checkpoint'), incarnation);
  meta.write({
    position: { lsn: lsn(1_000_000), scn: scn(1), checksum: 0 },
    pageBytes: 4096,
    databasePages: 1,
    incarnation,
  });
  meta.close();
  expect(await outcomeOf(site.openEngine())).toBe('OBS_TENANT_LOG_SHORT');
  rmSync(join(directory, 'db', 'checkpoint'));
  const foreign = new CheckpointMeta(join(directory, 'db', 'checkpoint'), 'f'.repeat(32));
  foreign.write({
    position: { lsn: lsn(0), scn: scn(0), checksum: 0 },
    pageBytes: 4096,
    databasePages: 1,
    incarnation: 'f'.repeat(32),
  });
  foreign.close();
  expect(await outcomeOf(site.openEngine())).toBe('OBS_TENANT_CHECKPOINT_CORRUPT');
  rmSync(join(directory, 'db', 'checkpoint'));
  await site.openEngine();
  expect(site.engine.state().mode).toBe('leader');
  await site.close();
  expect(site.fatal).toEqual([]);
  rmSync(directory, { recursive: true });
});

test("a chain of long compound queries does not overflow the worker's stack", async () => {
  const site = await TenantSite.open();
  const terms = ' UNION ALL SELECT 1'.repeat(490);
  const chain = Array.from({ length: 20 }, (_, n) => `c${n + 1} AS (SELECT a FROM c${n}${terms})`);
  const sql = `WITH c0 AS (SELECT 1 AS a), ${chain.join()} SELECT count(*) FROM c20`;
  const result = await site.engine.openSession().execute({ sql, parameters: [], rowsMax: 1 });
  expect(result).toMatchObject({ rows: [[9_801]] });
  await site.close();
});
