import { expect, test } from 'vitest';
import { failoverNoticePrefix, listColdMarkers } from '../../../src/archive/watermark/cold-markers.ts';
import { QuietMarkers } from '../../../src/archive/watermark/quiet-markers.ts';
import { sweepWatermarks } from '../../../src/archive/watermark/sweep.ts';

function memoryStore() {
  const objects = new Map<string, Uint8Array>();
  return {
    put: async (key, bytes) => void objects.set(key, bytes),
    get: async key => objects.get(key),
    delete: async key => void objects.delete(key),
    list: async prefix => [...objects.keys()].filter(key => key.startsWith(prefix)).sort(),
  };
}

test('Z9: a tenant is listed from its cooling to its wake, however late an older marker arrives', async () => {
  const store = memoryStore();
  const markers = new QuietMarkers(store, 'tenant');
  const mark = (scn, writer) =>
    markers.write({
      epoch: 1,
      end: { lsn: 1, scn: 1, checksum: 1 },
      scn,
      ticket: writer && { writer, number: 1 },
    });
  const listed = async () => (await listColdMarkers(store)).get('tenant');
  await mark(10, 'cold-a');
  await mark(8, null);
  expect(await listed()).toEqual({ scn: 10, writer: 'cold-a' });
  await markers.markAwake();
  await mark(9, null);
  expect(await listed()).toBeUndefined();
  await mark(20, 'server');
  expect(await listed()).toBeUndefined();
  await mark(30, 'cold-a');
  expect(await listed()).toMatchObject({ scn: 30 });
});

test('Z10: the sweep of dead writers keeps an unread notice of a failover', async () => {
  const store = memoryStore();
  const notice = `${failoverNoticePrefix('cold-a')}1`;
  for (const key of [notice, 'watermarks/cold-b.notice-1']) await store.put(key, new Uint8Array(1));
  await sweepWatermarks(store, 'self', 1e15);
  expect(await store.list('')).toEqual([notice]);
});
