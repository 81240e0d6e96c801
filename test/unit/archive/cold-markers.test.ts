import { expect, test, vi } from 'vitest';
import { WriterLayout } from '../../../src/archive/layout.ts';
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

test("the notices of many busy tenants write their writer's shared key once in each round", async () => {
  const store = memoryStore();
  const put = vi.spyOn(store, 'put');
  const { call } = new WriterLayout('busy');
  const calls = () => put.mock.calls.filter(([key]) => key === call).length;
  const notify = (number: number) =>
    new QuietMarkers(store, `t${number}`).sendNotice({ writer: 'busy', number }, true);
  await Promise.all([1, 2, 3].map(notify));
  await notify(4);
  expect([calls(), put.mock.calls.length]).toEqual([1, 5]);
  await store.delete(call);
  await notify(5);
  expect(calls()).toBe(2);
});
