import { hash, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { readCatalogue, writeRecords } from '../../../../src/archive/catalogue/objects.ts';
import { Catalogue, type CatalogueRecord } from '../../../../src/archive/catalogue/records.ts';
import { ArchiveKey, encryptedStore } from '../../../../src/archive/encryption.ts';
import type { ObjectStore } from '../../../../src/platform/object-store.ts';
import { tenantRecordOf } from '../../../support/catalogue-records.ts';
import { memoryStore } from '../../../support/record-store.ts';

const stored = readFileSync(new URL('version-1.txt', import.meta.url), 'utf8');

function storeOf(text: string, hashed = text): ObjectStore {
  const { store, objects } = memoryStore();
  objects.set(`catalogue/plain/small-1.${hash('sha256', hashed).slice(0, 16)}`, Buffer.from(text));
  return store;
}

test('format version 1 is read whole, and tells which tenant had a name when', async () => {
  const catalogue = await readCatalogue(storeOf(stored));
  expect(catalogue?.records).toEqual(JSON.parse(stored).records);
  const owners = [5, 15, 25, 35, null].map(time => catalogue?.ownersAt(time)[0]?.tenant.incarnation);
  expect(owners).toEqual([undefined, 'first', undefined, 'second', 'second']);
});

test('an object of a newer version is refused', async () => {
  const store = storeOf(stored.replace('"version":1', '"version":2'));
  await expect(readCatalogue(store)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_FORMAT_NEWER' });
});

test('a damaged object is reported and kept, and stops neither a merge nor a reader', async () => {
  const store = storeOf(stored.replace('shop', 'ship'), stored);
  for (let index = 0; index < 40; index += 1)
    await writeRecords(store, [tenantRecordOf(`t${index}`)], randomUUID);
  const codes: string[] = [];
  expect((await readCatalogue(store, ({ code }) => codes.push(code)))?.records).toHaveLength(40);
  expect(codes).toEqual(['OBS_ARCHIVE_CORRUPT']);
});

test('the epoch decides between sites, whatever their clocks and the order of arrival', () => {
  const stale = tenantRecordOf('x', { site: 'z', version: 9, periods: [{ from: 999, to: null }] });
  const erased: CatalogueRecord = { kind: 'erased', incarnation: 'x', epoch: 2 };
  for (const pair of [
    [stale, erased],
    [stale, tenantRecordOf('x', { epoch: 2 })],
    [erased, tenantRecordOf('x', { epoch: 2 })],
  ])
    for (const records of [pair, pair.toReversed()])
      expect(new Catalogue(records).records).toEqual(pair.slice(1));
});

test('two writers that merge objects at once lose no record, and a reader misses none', async () => {
  const { store, objects } = memoryStore();
  let count = 0;
  const write = async (site: string) => {
    for (let index = 0; index < 100; index += 1) {
      await writeRecords(store, [tenantRecordOf(`${site}${index}`)], randomUUID);
      const least = ++count;
      expect((await readCatalogue(store))?.records.length).toBeGreaterThanOrEqual(least);
    }
  };
  await Promise.all(['a', 'b'].map(write));
  expect(objects.size).toBeLessThan(40);
});

test('a hundred changes among 50,000 tenants write less than a hundredth of the catalogue', async () => {
  const { store, written } = memoryStore();
  const bytes = () => written.splice(0).reduce((sum, each) => sum + each);
  const all = Array.from({ length: 50_000 }, (_, index) => tenantRecordOf(`t${index}`));
  await writeRecords(store, all, randomUUID);
  const whole = bytes();
  for (const record of all.slice(0, 100)) await writeRecords(store, [{ ...record, version: 2 }], randomUUID);
  expect(bytes()).toBeLessThan(whole / 100);
});

test('an encrypted catalogue shows nothing without its key', async () => {
  const { store, text } = memoryStore();
  const encrypted = encryptedStore(store, new ArchiveKey(Buffer.alloc(32, 1)));
  await writeRecords(encrypted, [tenantRecordOf('x')], randomUUID);
  expect(text()).not.toContain('shop');
  expect([await readCatalogue(store), (await readCatalogue(encrypted))?.tenant('x')?.name]).toEqual([
    null,
    'shop',
  ]);
});
