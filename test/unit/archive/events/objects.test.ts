import { hash, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { readCatalogue } from '../../../../src/archive/catalogue/objects.ts';
import { dumpArchiveObject } from '../../../../src/archive/dump.ts';
import { ArchiveKey, encryptedStore } from '../../../../src/archive/encryption.ts';
import { EventObjects, type EventRecord } from '../../../../src/archive/events/objects.ts';
import { objectRecordsMax, smallEventObjectsMax } from '../../../../src/archive/limits.ts';
import { memoryStore } from '../../../support/record-store.ts';

const stored = readFileSync(new URL('version-1.txt', import.meta.url), 'utf8');
const [sample] = JSON.parse(stored).records as EventRecord[];
const eventAt = (site: string, time: number) => ({
  ...sample,
  id: `${site} ${time}`,
  site,
  number: time,
  time,
});
const all = { since: 0, until: Infinity, limit: 10_000, matches: () => true };

function setUp(store = memoryStore().store) {
  const objects = new EventObjects(store, randomUUID);
  const add = async (site: string, ...times: number[]) =>
    objects.append(
      site,
      await objects.list(site),
      times.map(time => eventAt(site, time)),
    );
  const read = (query = {}) =>
    objects.newest({ ...all, ...query }, error => expect.unreachable(error.message));
  const times = async (query = {}) => (await read(query)).map(({ time }) => time);
  return { store, objects, add, read, times };
}

test('format version 1 is read whole, and is no part of the catalogue', async () => {
  const { store, read } = setUp();
  await store.put(
    `events/plain/s1/small-20_20_7_ab_1.${hash('sha256', stored).slice(0, 16)}`,
    Buffer.from(stored),
  );
  expect([await read(), await readCatalogue(store)]).toEqual([[sample], null]);
  expect(dumpArchiveObject(Buffer.from(stored))).toMatchObject({ kind: 'events', records: [sample] });
});

test('a reader misses no event while two sites merge their objects, and the keys show their ends', async () => {
  const { objects, add, read } = setUp();
  let count = 0;
  const write = async (site: string) => {
    for (let time = 1; time <= 40; time += 1) {
      await add(site, time);
      const least = ++count;
      expect((await read()).length).toBeGreaterThanOrEqual(least);
    }
    const listed = await objects.list(site);
    expect(listed.length).toBeLessThanOrEqual(smallEventObjectsMax);
    expect(Math.max(...listed.map(({ lastNumber }) => lastNumber))).toBe(40);
  };
  await Promise.all(['a', 'b'].map(write));
  await add('a', 40);
  expect(await read()).toHaveLength(80);
});

test('a query reads only the objects of its period, and no more than its limit needs', async () => {
  const { store, add, times } = setUp();
  await add('a', ...Array.from({ length: 2 * objectRecordsMax }, (_, index) => 100 + index));
  await add('b', 1, 2, 3);
  const gets = vi.spyOn(store, 'get');
  const last = 99 + 2 * objectRecordsMax;
  expect([await times({ limit: 2 }), await times({ since: 2, until: 3 })]).toEqual([
    [last - 1, last],
    [2, 3],
  ]);
  expect(gets).toHaveBeenCalledTimes(2);
});

test('a damaged object is reported until it expires, and the others keep their newer events', async () => {
  const { store, objects, add, times } = setUp();
  await add('a', 1);
  await store.put((await objects.list())[0].key, Buffer.from('{}'));
  await add('a', 2, 5);
  await add('b', 6);
  const codes: string[] = [];
  expect(await objects.newest(all, ({ code }) => codes.push(code))).toHaveLength(3);
  expect(codes).toEqual(['OBS_ARCHIVE_CORRUPT']);
  await objects.expire(() => 5);
  expect(await times()).toEqual([5, 6]);
});

test('encrypted events show nothing without their key', async () => {
  const { store, text } = memoryStore();
  const { add, times } = setUp(encryptedStore(store, new ArchiveKey(Buffer.alloc(32, 1))));
  await add('a', 1);
  expect(text()).not.toMatch(/shop|oslo/);
  expect([await setUp(store).times(), await times()]).toEqual([[], [1]]);
});
