/** A copy of an archive that lacks objects gives its longest whole prefix, and no writer fills its holes. */
import { expect, test } from 'vitest';
import { findTenant } from '../../../src/archive/archive-format.ts';
import { writeBaseBackup } from '../../../src/archive/backup/base-backup.ts';
import { Inventory } from '../../../src/archive/catalogue/inventory.ts';
import { writeRecords } from '../../../src/archive/catalogue/objects.ts';
import type { CatalogueRecord } from '../../../src/archive/catalogue/records.ts';
import { EpochFence } from '../../../src/archive/chain/epoch-fence.ts';
import { ManifestChain } from '../../../src/archive/chain/manifest-chain.ts';
import { TenantLayout } from '../../../src/archive/layout.ts';
import { openForRestore, openSalvaged } from '../../../src/archive/salvage.ts';
import { listFolders } from '../../../src/archive/store/listing.ts';
import { QuietMarkers } from '../../../src/archive/watermark/quiet-markers.ts';
import { must } from '../../../src/base/assert.ts';
import type { LogPosition } from '../../../src/base/log-access.ts';
import { roleEpoch, scn } from '../../../src/base/scalars.ts';
import { ArchiveWorld, tenant, ownObjects } from '../../sim/archive-scenario.ts';
import { tenantRecordOf } from '../../support/catalogue-records.ts';
import { MemoryClog } from '../../support/memory-clog.ts';

const layout = new TenantLayout(tenant.incarnation);

/** An archive whose writer is gone. A base backup follows the batch at index `backupAt`. */
async function archived(count: number, backupAt = -1) {
  const [world, log] = [new ArchiveWorld(1), new MemoryClog()];
  const { time, random, medium } = world;
  const { objects } = medium;
  const access = { store: world.store('a'), clock: time, random, tenant, identity: tenant, siteId: 'south' };
  const keys = (part: string): string[] => [...objects.keys()].filter(key => key.includes(part));
  const archiver = world.archiver(log, access.store, ownObjects);
  archiver.start();
  const batches: { end: LogPosition; manifest: number; segment: string }[] = [];
  while (batches.length < count) {
    const end = world.write(log, 2);
    await time.until(archiver.flushTo(end.lsn, 60_000));
    batches.push({ end, manifest: keys('/manifest/').length, segment: keys(`0${end.lsn}.`)[0] });
    if (batches.length !== backupAt + 1) continue;
    const pieces = [{ position: 0, bytes: new Uint8Array(512) }];
    const snapshot = {
      startLsn: end.lsn,
      startScn: end.scn,
      startChecksum: end.checksum,
      pageBytes: 512,
      next: async () => pieces.pop(),
      finish: () => ({ minimumLsn: end.lsn, fileBytes: 512 }),
    };
    await time.until(
      writeBaseBackup({ ...access, snapshot, log, blockBytes: 65_536, archivedTo: async () => {} }),
    );
  }
  await time.run(100);
  archiver.close();
  // The archiver writes the hint only after every few batches.
  await time.until(new ManifestChain(access.store, layout, tenant).hint(keys('/manifest/').length));
  const whole = new Map(objects);
  /** Makes the archive whole again, apart from these objects. */
  const without = (...lost: string[]): void => {
    for (const [key, bytes] of whole) objects.set(key, bytes);
    for (const key of lost) objects.delete(key);
  };
  /** Reads the newest range, and compares it with the log. */
  const salvaged = async () => {
    const { reader, head, salvage } = await time.until(openSalvaged(access, null));
    for (let at = head.begin; at !== null && at.lsn !== head.end?.lsn;) {
      const { bytes, end } = must(await time.until(reader.read(at, 65_536)), 'log');
      expect(Buffer.compare(bytes, log.bytes().subarray(at.lsn, end.lsn))).toBe(0);
      at = end;
    }
    return { end: head.end, loss: salvage?.loss, key: salvage?.cause.details['key'] };
  };
  const claim = (epoch: number, cut: LogPosition) =>
    time.until(new EpochFence(access).claimEpoch({ epoch: roleEpoch(epoch), operationId: 'failover', cut }));
  return { world, time, log, objects, access, batches, keys, without, salvaged, claim };
}

test('whatever the hint says, a hole ends the prefix, fails the audit, and is filled by no writer', async () => {
  const { world, time, log, objects, access, batches, keys, without, salvaged, claim } = await archived(7);
  for (const [index, { manifest }] of batches.slice(1, -1).entries())
    for (const hint of ['', manifest - 1, manifest, manifest + 1, 99]) {
      const [key, { end }] = [layout.manifest(manifest), batches[index]];
      without(key);
      objects.set(layout.head, Buffer.from(`${hint}\n`));
      const before = keys('/manifest/');
      expect(await salvaged()).toEqual({ end, loss: 'end', key });
      expect((await world.audit()).problems).toEqual([
        expect.stringMatching(`${key} .*SCN ${end.scn}.* ${batches[6].end.lsn - end.lsn} bytes of later log`),
      ]);
      await expect(claim(2, end)).rejects.toMatchObject({ details: { key } });
      const archiver = world.archiver(log, access.store);
      archiver.start();
      await time.run(200);
      archiver.close();
      expect(keys('/manifest/')).toEqual(before);
    }
});

test('a restore beyond the prefix fails with the bound that works', async () => {
  const { time, access, batches, without } = await archived(4);
  const restorableScn = batches[1].end.scn;
  without(batches[2].segment);
  for (const until of [null, scn(restorableScn + 1)])
    await expect(time.until(openForRestore(access, until))).rejects.toMatchObject({
      code: 'OBS_ARCHIVE_OBJECT_MISSING',
      details: { key: batches[2].segment, restorableScn },
    });
  expect((await time.until(openForRestore(access, restorableScn))).head.end).toEqual(batches[1].end);
});

test('a damaged manifest ends the prefix, and without the first there is none', async () => {
  const { objects, batches, without, salvaged } = await archived(4);
  const key = layout.manifest(batches[2].manifest);
  objects.set(key, new Uint8Array(9));
  expect(await salvaged()).toEqual({ end: batches[1].end, loss: 'end', key });
  without(layout.manifest(1), layout.head);
  expect(await salvaged()).toEqual({ end: null, loss: 'end', key: layout.manifest(1) });
});

test('a hint beyond the newest manifest is only a warning, but a marker proves that log is missing', async () => {
  const { world, time, access, batches, without, salvaged } = await archived(3);
  const [, { end }, last] = batches;
  const key = layout.manifest(last.manifest);
  without(key);
  expect(await salvaged()).toEqual({ end, loss: 'none', key });
  expect((await world.audit()).problems).toEqual([]);
  without(key, layout.head);
  expect(await salvaged()).toEqual({ end });
  const marker = { epoch: roleEpoch(1), end: last.end, scn: last.end.scn, ticket: null };
  await time.until(new QuietMarkers(access.store, tenant.incarnation).write(marker));
  expect(await salvaged()).toEqual({ end, loss: 'end', key });
});

test('a base backup leads past missing log, unless it lacks an object itself', async () => {
  const { batches, keys, without, salvaged } = await archived(7, 3);
  const key = batches[2].segment;
  without(key);
  expect(await salvaged()).toEqual({ end: batches[6].end, loss: 'past', key });
  without(key, batches[5].segment);
  expect(await salvaged()).toEqual({ end: batches[4].end, loss: 'end', key: batches[5].segment });
  expect(keys('/backup/')).toHaveLength(2);
  for (const object of keys('/backup/')) {
    without(key, object);
    expect(await salvaged()).toEqual({ end: batches[1].end, loss: 'end', key });
  }
});

test('a full state leads past missing manifests, and the parts of a merged segment replace it', async () => {
  const { batches, keys, without, salvaged } = await archived(70);
  const merged = keys('/round-').filter(key => batches.every(({ segment }) => segment !== key));
  without(layout.manifest(9), layout.manifest(batches[68].manifest));
  expect(await salvaged()).toMatchObject({ end: batches[67].end, loss: 'end' });
  without(...merged);
  expect(await salvaged()).toMatchObject({ end: batches[69].end, loss: 'merged' });
  without(...merged, batches[20].segment);
  expect(await salvaged()).toMatchObject({ end: batches[19].end, loss: 'end' });
});

test('the prefix has no log that a failover beyond the hole has abandoned', async () => {
  const { batches, without, salvaged, claim } = await archived(5);
  await claim(2, batches[1].end);
  without(layout.manifest(batches[4].manifest));
  expect(await salvaged()).toMatchObject({ end: batches[1].end, loss: 'end' });
});

async function catalogued(record: CatalogueRecord) {
  const archive = await archived(1);
  const { time, access } = archive;
  await time.until(writeRecords(access.store, [record], () => 'only'));
  return { ...archive, inventory: () => time.until(Inventory.read(access.store, time)) };
}

test('a tenant is found without its pointer, its format object, or both', async () => {
  const { time, access, keys, without, inventory } = await catalogued(
    tenantRecordOf(tenant.incarnation, { name: 't' }),
  );
  const [pointer] = keys('tenants/');
  for (const lost of [[pointer], [layout.format], [pointer, layout.format]]) {
    without(...lost);
    for (const wanted of [{}, { name: 't' }, tenant])
      expect(await time.until(findTenant(access.store, wanted))).toEqual(tenant);
    expect((await inventory()).at(null)).toMatchObject([{ name: 't', state: 'living', absence: null }]);
  }
});

test('the inventory names the data of an erased tenant, but not what an erase is deleting', async () => {
  const { time, access, keys, without, inventory } = await catalogued({
    kind: 'erased',
    incarnation: tenant.incarnation,
    epoch: 2,
  });
  expect((await inventory()).erased).toMatchObject([{ name: 't', incarnation: tenant.incarnation }]);
  without(...keys('tenants/'), layout.format);
  await expect(time.until(findTenant(access.store, tenant))).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NO_TENANT',
  });
});

test('the inventory names a successor that the catalogue missed, nameless data and a damaged object', async () => {
  const { objects, keys, without, inventory } = await catalogued(tenantRecordOf('older', { name: 't' }));
  expect((await inventory()).at(null).map(({ state }) => state)).toEqual(['living', 'rival']);
  without(...keys('tenants/'), layout.format);
  objects.set(`catalogue/plain/small-torn.${'0'.repeat(16)}`, new Uint8Array(3));
  expect((await inventory()).warnings).toEqual([
    expect.stringContaining('small-torn'),
    expect.stringContaining(layout.directory),
  ]);
});

test('the search for directories skips the contents of a large one', async () => {
  const world = new ArchiveWorld(1);
  const store = world.store('a');
  const large = Array.from({ length: 3_000 }, (_, index) => `tenant-b/${index}`);
  for (const key of ['tenant-a/x', ...large, 'tenant-c/x', 'tenant-file', 'tenants/d/x'])
    world.medium.put(key, new Uint8Array(0));
  expect([await world.time.until(listFolders(store, 'tenant-')), store.requests]).toEqual([
    ['a', 'b', 'c'],
    2,
  ]);
});
