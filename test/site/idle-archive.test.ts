/** A real tenant that has gone idle: its archive, a restore into the idle period, and its fence. */
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { EpochFence } from '../../src/archive/chain/epoch-fence.ts';
import { must } from '../../src/base/assert.ts';
import { roleEpoch, type Scn, scn } from '../../src/base/scalars.ts';
import { TenantHandlers } from '../../src/ops/tenant-handlers.ts';
import { openHostStore } from '../../src/replica/sites/host-store.ts';
import { userLogStream } from '../../src/replica/storage/replica-log.ts';
import { createFromArchive } from '../../src/replica/creation/standby-creation.ts';
import type { TenantRegistry } from '../../src/replica/lifecycle/tenant-registry.ts';
import { makeArchivePlace } from '../support/archive-place.ts';
import { run, type TenantNode, TenantNodes } from '../support/tenant-nodes.ts';

const root = mkdtempSync(join(tmpdir(), 'obstandby-idle-archive-'));
const location = `file://${makeArchivePlace(root)}`;
let cluster: TenantNodes;
let node: TenantNode;
let control: TenantHandlers;
let copies = 0;

beforeAll(async () => {
  cluster = await TenantNodes.start({
    count: 1,
    settings: { engine: { keepAliveMs: 20 } },
  });
  node = await cluster.writable();
  const registry = { get: () => node.userTenant } as unknown as TenantRegistry;
  control = new TenantHandlers({ host: node.host, registry });
  await control.setLogArchiveDest('shop', `LOCATION=${location}`);
  await node.userTenant.archive.setDest({
    ...must(node.userTenant.archive.dest, 'a destination'),
    enabled: true,
  });
  await run(node, 'CREATE TABLE t (id INTEGER PRIMARY KEY)');
});

afterAll(async () => {
  await cluster.close();
  rmSync(root, { recursive: true, force: true, maxRetries: 10 });
});

/** Resolves with an SCN after the last entry, up to which the archive is complete. */
async function idle(): Promise<Scn> {
  const checkpointScn = () => node.userTenant.archive.status()?.checkpointScn ?? scn(0);
  await cluster.until('an idle archive', () => checkpointScn() > node.userTenant.log.state().end.scn);
  return checkpointScn();
}

/** Resolves with the log end of the copy. */
async function restore(until: Scn) {
  copies += 1;
  const copy = {
    id: (node.userTenant.record.id + copies) as typeof node.userTenant.record.id,
    name: `copy${copies}`,
  };
  const course = { progress: () => {}, signal: new AbortController().signal };
  const host = { ...node.host, cluster: null };
  const { log } = await createFromArchive(host, copy, location, { kind: 'scn', scn: until }, course);
  const { end } = log.state();
  await log.close();
  return end;
}

test('a time in an idle period is restored, during that period and after it; a later time is refused', async () => {
  const until = await idle();
  const { end } = node.userTenant.log.state();
  expect(await restore(until)).toEqual(end);
  await expect(restore(scn(until + 3_600_000_000))).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NOT_ENOUGH_LOG',
  });
  await run(node, 'INSERT INTO t VALUES (1)');
  await node.userTenant.archive.flushTo(node.userTenant.log.state().end.lsn, 10_000);
  expect(await restore(until)).toEqual(end);
});

test('an idle tenant is backed up and purged, and can still be restored', async () => {
  const until = await idle();
  const { end } = node.userTenant.log.state();
  const { backupId } = await control.backup('shop', {});
  expect(await control.purgeArchive('shop', { keepMs: 1, planOnly: false })).toMatchObject({
    keptBackup: backupId,
  });
  expect(await control.verifyArchive('shop')).toMatchObject({ problems: [] });
  const { ranges } = await control.listArchive('shop');
  expect(ranges.at(-1)?.toScn).toBeGreaterThanOrEqual(until);
  expect(await restore(until)).toEqual(end);
  expect(readdirSync(join(root, 'quiet', node.userTenant.record.incarnation)).length).toBe(1);
});

test('a claim fences an idle primary, although it writes nothing', async () => {
  await idle();
  const { end } = node.userTenant.log.state();
  const { clock, random } = node.host;
  const store = await openHostStore(node.host, location, 'write');
  const tenant = { name: 'shop', incarnation: node.userTenant.record.incarnation, stream: userLogStream };
  const fence = new EpochFence({ store, tenant, siteId: 'elsewhere', clock, random });
  await fence.claimEpoch({ epoch: roleEpoch(2), operationId: 'failover', cut: end });
  await store.close();
  await cluster.until('a former primary', () => node.userTenant.role.view().row.role !== 'PRIMARY');
  expect(node.isWritable).toBe(false);
  expect(node.userTenant.log.state().end).toEqual(end);
});
