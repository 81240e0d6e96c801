/** The last contacts of quiet standbys survive a crash. */
import { expect, test, vi } from 'vitest';
import { SourceContacts } from '../../../../src/replica/sites/source-contacts.ts';
import { VirtualTime } from '../../../support/sim/virtual-time.ts';

const stored = { lsn: 100, scn: 1_000, wall: 1_000, epoch: 2, site: null };

function server(files = new Map()) {
  const clock = new VirtualTime();
  const disk = {
    writes: 0,
    readFile: async path => files.get(path),
    replaceFile: async (path, bytes) => {
      disk.writes += 1;
      files.set(path, bytes);
    },
  };
  return { clock, disk, files, contacts: new SourceContacts({ clock, disk, dataDirectory: '/data' }) };
}

test('a restarted server knows a later contact of the same epoch, and writes only when there is one', async () => {
  const { clock, disk, files, contacts } = server();
  contacts.track('shop', () => ({ lsn: 100, scn: 9_000, wall: 9_250, epoch: 2 }));
  await clock.run(60_000);
  expect(disk.writes).toBe(1);
  const restarted = server(files).contacts;
  await restarted.load();
  expect(restarted.latest('shop', stored)).toEqual({ ...stored, scn: 9_000, wall: 9_250 });
  for (const newer of [{ epoch: 3 }, { lsn: 200 }, { wall: 10_000 }])
    expect(restarted.latest('shop', { ...stored, ...newer })).toEqual({ ...stored, ...newer });
  expect(restarted.latest('other', stored)).toBe(stored);
});

test('a damaged file counts as empty', async () => {
  const { contacts } = server(new Map([['/data/source-contacts', Buffer.from('[["shop", 1')]]));
  await contacts.load();
  expect(contacts.latest('shop', stored)).toBe(stored);
});

test('a full disk is reported once, and does not end the server', async () => {
  const clock = new VirtualTime();
  const disk = { replaceFile: () => Promise.reject(Object.assign(new Error('full'), { code: 'ENOSPC' })) };
  const [warn, onFatal] = [vi.fn(), vi.fn()];
  const contacts = new SourceContacts({ clock, disk, dataDirectory: '/data', logger: { warn }, onFatal });
  contacts.track('shop', () => ({ ...stored, wall: clock.now() }));
  await clock.run(60_000);
  expect([warn.mock.calls.length, onFatal.mock.calls.length]).toEqual([1, 0]);
});
