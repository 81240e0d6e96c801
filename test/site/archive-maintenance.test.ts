/** What a purge keeps of an archive for the standbys of the tenant. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { must } from '../../src/base/assert.ts';
import { TenantHandlers } from '../../src/ops/tenant-handlers.ts';
import type { TenantRegistry } from '../../src/replica/lifecycle/tenant-registry.ts';
import { makeArchivePlace } from '../support/archive-place.ts';
import { run, type TenantNode, TenantNodes } from '../support/tenant-nodes.ts';

let root: string;
const clusters: TenantNodes[] = [];

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'obstandby-upkeep-'));
});

afterEach(async () => {
  for (const cluster of clusters.splice(0).reverse()) await cluster.close();
  rmSync(root, { recursive: true, force: true, maxRetries: 10 });
});

async function start(options: Parameters<typeof TenantNodes.start>[0]): Promise<TenantNodes> {
  const cluster = await TenantNodes.start({ count: 1, ...options });
  clusters.push(cluster);
  return cluster;
}

const controlOf = ({ host, userTenant }: TenantNode): TenantHandlers =>
  new TenantHandlers({ host, registry: { get: () => userTenant } as unknown as TenantRegistry });

test('a purge keeps the log of a standby that came back too late for the log of its source', async () => {
  const location = `file://${makeArchivePlace(join(root, 'archive'))}`;
  const here = await start({ site: 'here', isAlone: true, settings: { logDiskBytesMax: 1_048_576 } });
  const primary = await here.writable();
  const { archive, engine, log, record } = primary.userTenant;
  await archive.setDest({
    location,
    binding: 'Optional',
    pieceSwitchIntervalMs: 86_400_000,
    lagTargetMs: 50,
    enabled: true,
    deferred: false,
  });
  await run(primary, 'CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)');
  const there = await start({ site: 'there', standbyOf: here });
  await there.settled(here);
  const away = must(there.running[0], 'a standby');
  const { end } = away.userTenant.log.state();
  await away.close();
  // What a minute without it does.
  primary.server.forget(record.incarnation);
  for (let id = 1; log.state().beginLsn <= end.lsn + 65_536; id += 1) {
    await run(primary, `INSERT INTO t VALUES (${id}, '${'x'.repeat(20_000)}')`);
    if (id % 5 === 0) await engine.checkpoint();
  }
  await archive.flushTo(log.state().end.lsn, 10_000);
  await controlOf(primary).backup('shop', { dest: location });

  const standby = await there.startNode(away.id);
  const { followers } = primary.host;
  await there.until(
    'a source that knows what its standby lacks',
    () => followers(record.incarnation).length > 0,
  );
  expect(followers(record.incarnation)).toMatchObject([
    { connected: false, ackedLsn: standby.userTenant.log.state().end.lsn },
  ]);
  await controlOf(primary).purgeArchive('shop', { keepMs: 0, planOnly: false });
  await controlOf(standby).setLogRestoreSource('shop', `LOCATION=${location}`);
  await there.until(
    'a standby that its source can serve again',
    () => standby.userTenant.log.state().end.lsn > log.state().beginLsn,
  );
});
