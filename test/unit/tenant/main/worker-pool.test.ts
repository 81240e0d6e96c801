/** A broken invariant in a worker ends the server; a database that cannot be opened leaves nothing behind. */
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { lsn, scn } from '../../../../src/base/scalars.ts';
import { databasePath } from '../../../../src/tenant/database-path.ts';
import { CheckpointMeta } from '../../../../src/tenant/pages/checkpoint-meta.ts';
import { WorkerPool } from '../../../../src/tenant/main/worker-pool.ts';
import { incarnation, outcomeOf, TenantSite } from '../../../support/tenant-site.ts';
import { until } from '../../../support/wait.ts';

test('a worker that meets a broken invariant is fatal, once', async () => {
  const fatal: Error[] = [];
  const pool = new WorkerPool({ workers: 1, onFatal: error => fatal.push(error) });
  const channel = pool.attach(vi.fn(), vi.fn(), undefined, vi.fn(), expect.unreachable);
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

test("a broken invariant in the sys tenant's thread copies no WAL into a database file", async () => {
  const fatal = Promise.withResolvers<Error>();
  const pool = new WorkerPool({ workers: 1, onFatal: fatal.resolve });
  const root = mkdtempSync(join(tmpdir(), 'obs-pool-'));
  // The order in which an ending thread closes connections is arbitrary, so it gets several databases.
  const directories = Array.from({ length: 8 }, (_, index) => join(root, String(index)));
  const channels = directories.map(() =>
    pool.attach(vi.fn(), vi.fn(), { tenant: 'sys', isVital: true, move: vi.fn() }),
  );
  const statement = { sql: 'CREATE TABLE t (n)', parameters: [], rowsMax: 0, internal: true };
  for (const [index, channel] of channels.entries()) {
    await channel.ask('recover', { directory: directories[index], tenantName: 'sys', incarnation });
    await channel.ask('start', { mode: 'leader', pageBytes: 4096, stagedFromBytes: 2 ** 30 });
    await channel.ask('write', { statement, foreignKeys: true });
  }
  const sizes = () =>
    directories.flatMap(each => ['', '-wal'].map(end => statSync(databasePath(each) + end).size));
  const before = sizes();
  channels[0].send('promote', {}, { settle: () => undefined });
  expect((await fatal.promise).message).toContain('a follower is promoted');
  await pool.close();
  expect(sizes()).toEqual(before);
  rmSync(root, { recursive: true });
});
