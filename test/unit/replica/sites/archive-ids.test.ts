import { cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { checkedStore, ExpectedId } from '../../../../src/archive/identity/checked-store.ts';
import { createArchiveId, readArchiveId } from '../../../../src/archive/identity/set-up.ts';
import type { StoreAccess } from '../../../../src/archive/store/location.ts';
import { ObError } from '../../../../src/base/errors.ts';
import { placeOf } from '../../../../src/base/location.ts';
import { ArchiveKeeper } from '../../../../src/ops/site/archives/archive-keeper.ts';
import { nodeClock as clock } from '../../../../src/platform/clock.ts';
import { silentLogger as logger } from '../../../../src/platform/logger.ts';
import { nodeRandom as random } from '../../../../src/platform/random.ts';
import { ArchiveIds } from '../../../../src/replica/sites/archive-ids.ts';
import { openHostStore, storeOpener, withHostStore } from '../../../../src/replica/sites/host-store.ts';
import { newPrimaryRow } from '../../../../src/role/row.ts';
import { SecretBox } from '../../../../src/rpc/secret-box.ts';
import { copyLocation } from '../../../../src/server/archive-location.ts';
import { parseArchiveDest } from '../../../../src/sys/archive-dest.ts';
import { SysTables } from '../../../../src/sys/sys-tables.ts';
import { DirectEngine } from '../../../support/direct-engine.ts';
import { withoutFailedStores } from '../../../support/host-defaults.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const bytes = new Uint8Array(1);
const absent = { code: 'OBS_ARCHIVE_NO_DESTINATION', hint: expect.stringContaining('archive accept') };
const other = { code: 'OBS_ARCHIVE_UNAVAILABLE', message: expect.stringContaining('another archive') };

async function newSite() {
  const root = mkdtempSync(join(tmpdir(), 'archive-ids-'));
  const engine = new DirectEngine();
  onTestFinished(() => engine.close().then(() => rmSync(root, { recursive: true })));
  const path = join(root, 'mnt');
  mkdirSync(path);
  const sys = await SysTables.open(engine.engine, new SecretBox(new Uint8Array(32), random));
  const ports = { clock, random, logger, onFatal: expect.unreachable };
  const ids = new ArchiveIds({ ...ports, store: sys });
  const host = { ...ports, archiveIds: ids, variables: {}, observer: { store: opening => opening } };
  Object.assign(host, { dataDirectory: null, failedStores: withoutFailedStores });
  const location = `file://${path}`;
  return {
    root,
    path,
    location,
    sys,
    ids,
    host,
    ports,
    open: (access: StoreAccess) => openHostStore(host, location, access),
    unmount() {
      renameSync(path, join(root, 'volume'));
      mkdirSync(path);
    },
    mount() {
      rmSync(path, { recursive: true });
      renameSync(join(root, 'volume'), path);
    },
    /** As release 0.5.0 leaves an archive, and the sys tenant of its site. */
    async archiveWithoutId() {
      const { id } = await sys.addTenant({
        name: 'shop',
        incarnation: 'one',
        createTime: 0,
        pageBytes: 4096,
      });
      const row = newPrimaryRow({ tenant: 'shop', incarnation: 'one', site: 'a' }, 0);
      await sys.insertRole(id, { ...row, role: 'PRIMARY' });
      await sys.setArchiveDest(id, { ...parseArchiveDest(`LOCATION=${location}`), enabled: true });
      fill(path, 'one');
    },
  };
}

function fill(path: string, incarnation: string): void {
  for (const each of ['.staging', 'tenants/shop', `tenant-${incarnation}`])
    mkdirSync(join(path, each), { recursive: true });
  for (const each of [`tenants/shop/${incarnation}`, `tenant-${incarnation}/format`])
    writeFileSync(join(path, each), '');
}

test('an open store refuses every request while its mount is missing or exchanged', async () => {
  const site = await newSite();
  const store = await site.open('begin');
  expect(store.traits?.archiveId).toBe(await site.ids.known(`${site.path}/?create=true`));
  const mustRefuse = async (error: object): Promise<void> => {
    const before = readdirSync(site.path, { recursive: true });
    const opens = (['read', 'existing', 'write', 'begin'] as const).map(site.open);
    const requests = [store.get('a'), store.list(''), store.put('a', bytes), store.delete('archive-id')];
    await Promise.all([...opens, ...requests].map(each => expect(each).rejects.toMatchObject(error)));
    expect(readdirSync(site.path, { recursive: true })).toEqual(before);
  };
  site.unmount();
  await mustRefuse(absent);
  fill(site.path, 'foreign');
  writeFileSync(join(site.path, 'archive-id'), random.uuid());
  await mustRefuse(other);
  site.mount();
  expect(await store.putIfAbsent('a', bytes)).toBe('created');
});

test('the archive of an earlier release gets an id, and an empty or foreign mount does not', async () => {
  const site = await newSite();
  await site.archiveWithoutId();
  expect((await site.open('read')).traits?.archiveId).toBeUndefined();
  site.unmount();
  await expect(site.open('begin')).rejects.toMatchObject({ code: absent.code });
  expect(readdirSync(site.path)).toEqual([]);
  fill(site.path, 'foreign');
  await expect(site.open('write')).rejects.toMatchObject(other);
  expect(await site.ids.known(site.location)).toBeNull();
  site.mount();
  const { traits } = await site.open('write');
  expect(await site.ids.known(site.location)).toBe(traits?.archiveId);
});

test('a copy has the same id, unless its location was set up before', async () => {
  const site = await newSite();
  const { archiveId } = (await site.open('begin')).traits;
  fill(site.path, 'one');
  const [plain, prepared] = ['plain', 'prepared'].map(name => `file://${site.root}/${name}?create=true`);
  const ownId = (await openHostStore(site.host, prepared, 'begin')).traits?.archiveId;
  for (const to of [plain, prepared, plain]) await copyLocation(site.location, to, () => {});
  expect((await openHostStore(site.host, prepared, 'write')).traits?.archiveId).toBe(ownId);
  site.unmount();
  cpSync(join(site.root, 'plain'), site.path, { recursive: true });
  expect((await site.open('write')).traits?.archiveId).toBe(archiveId);
});

test('accepting a location repairs its id, or gives an empty one a new id', async () => {
  const site = await newSite();
  const accept = () => site.ids.accept(site.location, storeOpener(site.host, site.location));
  const formerId = (await site.open('begin')).traits?.archiveId;
  writeFileSync(join(site.path, 'archive-id'), '');
  await expect(site.open('read')).rejects.toThrow('is damaged');
  expect(await accept()).toEqual({ id: formerId, formerId });
  site.unmount();
  const { id } = await accept();
  expect((await site.open('write')).traits?.archiveId).toBe(id);
  site.mount();
  await expect(site.open('read')).rejects.toMatchObject(other);
});

test('a backup to another location and a read leave no id behind', async () => {
  const { host, ids, location, path, open } = await newSite();
  await withHostStore(host, { location, access: 'begin', isOneOff: true }, store => store.put('a', bytes));
  await open('read');
  expect(await ids.known(location)).toBeNull();
  expect(readdirSync(path)).not.toContain('archive-id');
});

test("a paired site's id replaces one that no tenant here has used, and no other", async () => {
  const { ports, sys, ids, host, location, open } = await newSite();
  const state = { defaultArchive: location, pairings: [] };
  const setUp = (where: string) => ids.setUp(where, storeOpener(host, where));
  const keeper = new ArchiveKeeper({ ...ports, sys, site: { state }, setUp });
  await expect.poll(() => keeper.shared()).toMatchObject([{ isFirm: false }]);
  const own = await ids.known(location);
  const hear = async (id: string | null, isFirm: boolean) => {
    await keeper.learn({ site: 'b', archive: null }, [{ place: placeOf(location), id, isFirm }]);
    return ids.known(location);
  };
  expect([await hear('unused-id', false), await hear('their-id', true)]).toEqual([own, 'their-id']);
  await expect(open('begin')).rejects.toMatchObject(other);
  await hear(own, true);
  await open('begin');
  expect(await hear('their-id', true)).toBe(own);
});

test('a bucket shares one read of its id among writes, and knows it in a cold storage class', async () => {
  const [objects, reads, time] = [new Map<string, Uint8Array>(), [] as string[], new ManualClock()];
  let isCold = false;
  const put = async (key: string, value: Uint8Array) => (objects.set(key, value), 'created');
  const bucket = {
    name: 's3://bucket',
    put,
    putIfAbsent: put,
    list: async (prefix: string) => [...objects.keys()].filter(key => key.startsWith(prefix)),
    async get(key: string) {
      reads.push(key);
      if (isCold && objects.has(key)) throw new ObError('OBS_ARCHIVE_COLD_STORAGE', { dest: 'bucket', key });
      return objects.get(key);
    },
  };
  const id = await createArchiveId(bucket, random.uuid());
  const storeFor = (wanted: string) =>
    checkedStore(bucket, new ExpectedId(wanted, time, async () => wanted), false);
  const store = storeFor(id);
  await Promise.all([store.put('a', bytes), store.put('b', bytes)]);
  expect(reads).toEqual(['archive-id']);
  isCold = true;
  await storeFor(id).put('c', bytes);
  expect(await readArchiveId(bucket)).toBe(id);
  await expect(storeFor(random.uuid()).put('d', bytes)).rejects.toMatchObject(other);
  objects.clear();
  time.advance(1_000);
  await expect(store.put('e', bytes)).rejects.toMatchObject(absent);
});
