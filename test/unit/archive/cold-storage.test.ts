/** An archive whose old objects a lifecycle rule has moved to a cold storage class. */
import { expect, test } from 'vitest';
import { readCatalog } from '../../../src/archive/backup/catalog.ts';
import { restoreBase } from '../../../src/archive/backup/restore-base.ts';
import { readableEnd } from '../../../src/archive/chain/readable-end.ts';
import { ManifestChain } from '../../../src/archive/chain/manifest-chain.ts';
import { claimOf, eraseObjects } from '../../../src/archive/erase.ts';
import { TenantLayout } from '../../../src/archive/layout.ts';
import { openForRestore } from '../../../src/archive/salvage.ts';
import { must } from '../../../src/base/assert.ts';
import { roleEpoch, type Scn } from '../../../src/base/scalars.ts';
import { type ArchiveWorld, tenant } from '../../sim/archive-scenario.ts';
import { archived } from '../../support/backed-up-archive.ts';

const cold = { code: 'OBS_ARCHIVE_COLD_STORAGE' };
const layout = new TenantLayout(tenant.incarnation);

/** Everything up to the third backup turns cold, before or after a fourth is taken. */
async function aged(when: 'before' | 'after') {
  const archive = await archived(1, true);
  const { medium } = archive.world;
  const old = [...medium.objects.keys()];
  const age = () => old.map(key => medium.cold.add(key));
  if (when === 'before') age();
  // As before every backup of a tenant.
  archive.archiver.inspect();
  await archive.write();
  const newest = await archive.take();
  if (when === 'after') age();
  await archive.write();
  return { ...archive, newest };
}

/** Returns the backup that a restore takes, and the log that it reads after that. */
function restore(world: ArchiveWorld, until: Scn | null = null) {
  const store = world.store('reader');
  const run = async () => {
    const { reader, head } = await openForRestore(
      { store, clock: world.time, identity: { name: tenant.name } },
      until,
    );
    const backup = await restoreBase({ store, reader, head, until, restore: async () => {}, onDamaged() {} });
    const parts = [];
    for (let at = must(backup, 'a backup').start; at.lsn < must(head.end, 'an end').lsn;) {
      const chunk = must(await reader.read(at, 1 << 20), 'log');
      parts.push(chunk.bytes);
      at = chunk.end;
    }
    return { backup, log: Buffer.concat(parts) };
  };
  return world.time.until(run());
}

test.for([
  ['cold', 'after'],
  ['rewritten', 'before'],
] as const)('a newer backup is restored while the last full state is %s', async ([, when]) => {
  const { world, log, archiver, newest, second } = await aged(when);
  expect(archiver.status()).toMatchObject({ state: 'DOING', comment: '', fault: null });
  const expected = Buffer.from(log.bytes().subarray(newest.start.lsn));
  expect(await restore(world)).toEqual({ backup: newest, log: expected });
  await expect(restore(world, second.minimum.scn)).rejects.toMatchObject(cold);
});

test('a restore that needs a cold object names it', async () => {
  const { world, write } = await archived(2);
  for (const key of world.medium.objects.keys()) world.medium.cold.add(key);
  await write();
  await expect(restore(world)).rejects.toMatchObject(cold);
});

test('the readable manifests show the owner and the end, also after a claim', async () => {
  const { world, log, archiver, write } = await aged('after');
  const chain = new ManifestChain(world.store('reader'), layout, tenant);
  await expect(world.time.until(chain.load())).rejects.toMatchObject(cold);
  const end = await write();
  const read = async () => (await world.time.until(readableEnd(chain))).state;
  expect(await read()).toMatchObject({ end, epochs: [{ epoch: 1, siteId: 'north' }] });
  archiver.close();
  const coldKeys = [...world.medium.cold];
  world.medium.cold.clear();
  world
    .archiver(log, world.store('south'), { epoch: roleEpoch(2), siteId: 'south', operationId: 'f' })
    .start();
  await world.time.run(1_000);
  for (const key of coldKeys) world.medium.cold.add(key);
  expect((await read()).epochs).toMatchObject([{ epoch: 2, siteId: 'south', operationId: 'f' }]);
});

test('a new archiver, a listing, an audit and an erasure do without cold objects', async () => {
  const { world, log, archiver, newest, purge, third } = await aged('before');
  const { time, medium } = world;
  archiver.close();
  const store = world.store('north');
  const next = world.archiver(log, store);
  next.start();
  await time.until(next.flushTo(world.write(log, 2).lsn, 10_000));
  await time.run(5_000);
  expect(next.status()).toMatchObject({ state: 'DOING', fault: null, backupTime: newest.wall });
  next.close();
  const { ranges } = await time.until(readCatalog({ store, tenant, clock: time }));
  expect(ranges).toMatchObject([{ fromScn: newest.minimum.scn }]);
  expect(await world.audit()).toMatchObject({ problems: [], backups: 1, unread: expect.any(Number) });
  await expect(purge(third.minimum.scn)).rejects.toMatchObject(cold);

  medium.cold.add(must(newest.pieces[0], 'a piece').key);
  expect((await world.audit()).problems).toEqual([expect.stringContaining('a restore of the end needs it')]);

  expect(await time.until(claimOf(store, tenant.incarnation, time))).toMatchObject({ epoch: 1 });
  await time.until(eraseObjects(store, { ...tenant, names: [tenant.name] }, { planOnly: false }));
  expect([...medium.objects.keys()].filter(key => key.includes('tenant'))).toEqual([]);
});

test('an archiver that cannot check its key adds nothing', async () => {
  const { world, log, archiver } = await archived(3);
  const { medium } = world;
  archiver.close();
  medium.cold.add(layout.format);
  // Under another key, the newest segment reads as other bytes.
  for (const key of medium.objects.keys())
    if (key.includes('/round-')) medium.objects.set(key, new Uint8Array(9));
  const { size } = medium.objects;
  const next = world.archiver(log, world.store('north'));
  next.start();
  await expect(world.time.until(next.flushTo(world.write(log, 2).lsn, 5_000))).rejects.toThrow('corrupt');
  expect(medium.objects.size).toBe(size);
});
