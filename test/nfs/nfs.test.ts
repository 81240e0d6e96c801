/**
 * The archive on Linux's NFS server, through two mounts with separate caches. It runs if
 * `OBSTANDBY_NFS_KERNEL` names a kernel.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { EpochFence } from '../../src/archive/chain/epoch-fence.ts';
import { ArchiveReader } from '../../src/archive/restore-reader.ts';
import { logStreamId, roleEpoch } from '../../src/base/scalars.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import { MemoryClog } from '../support/memory-clog.ts';
import { realArchiver } from '../support/real-archiver.ts';
import { conformsAsObjectStore } from '../support/store-conformance.ts';
import { deadlineMs } from '../support/wait.ts';
import { bootGuest } from './guest.ts';

const kernel = process.env.OBSTANDBY_NFS_KERNEL;
if (kernel === undefined) console.warn('SKIPPED: the archive on NFS needs OBSTANDBY_NFS_KERNEL');
const tenant = { name: 't', incarnation: 'c0ffee', stream: logStreamId(1001) };
const rounds = 20;

describe.runIf(kernel)('under QEMU', () => {
  let directory: string;
  let guest: Awaited<ReturnType<typeof bootGuest>>;
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'obs-nfs-'));
    guest = await bootGuest(kernel, directory);
  }, 3 * deadlineMs);
  afterAll(async () => {
    await guest?.stop();
    rmSync(directory, { recursive: true });
  });

  describe.each([3, 4])('NFS %i', version => {
    const openBoth = async (name: string) => [
      await guest.open(`/mnt/${version}a/${name}-${version}`),
      await guest.open(`/mnt/${version}b/${name}-${version}`),
    ];

    conformsAsObjectStore('one mount', async () => (await openBoth('one'))[0]);
    conformsAsObjectStore('one mount that writes and one that reads', async () => {
      const [writer, { get, getRange, list }] = await openBoth('two');
      return { ...writer, get, getRange, list };
    });

    test('the store sees changes that the cache of its mount hides', async () => {
      const [writer, reader] = await openBoth('cache');
      let hidden = 0;
      for (let round = 0; round < rounds; round += 1) {
        const key = `folder/${round}`;
        expect(await reader.get(key)).toBeUndefined();
        await writer.putIfAbsent(key, Uint8Array.of(1));
        if (!(await reader.seemsToExist(key))) hidden += 1;
        expect(await reader.get(key)).toEqual(Uint8Array.of(1));
        await writer.put(key, Uint8Array.of(2));
        expect(await reader.get(key)).toEqual(Uint8Array.of(2));
        await writer.delete(key);
        expect(await reader.get(key)).toBeUndefined();
      }
      expect(hidden).toBeGreaterThan(0);
    });

    test('a mount writes into a folder that it has cached as missing', async () => {
      const [first, second] = await openBoth('folders');
      expect(await second.get('new/folder/1')).toBeUndefined();
      await first.putIfAbsent('new/folder/1', Uint8Array.of(1));
      expect(await second.putIfAbsent('new/folder/1', Uint8Array.of(2))).toBe('exists');
    });

    test('of two sites that claim an epoch at once, one wins and the other learns who', async () => {
      const fences = (await openBoth('claims')).map(
        (store, site) =>
          new EpochFence({ store, tenant, siteId: `site-${site}`, clock: nodeClock, random: nodeRandom }),
      );
      for (let epoch = 1; epoch <= rounds; epoch += 1) {
        const claim = { epoch: roleEpoch(epoch), operationId: `operation-${epoch}` };
        const outcomes = await Promise.all(fences.map(fence => fence.claimEpoch(claim)));
        const winner = outcomes.findIndex(({ kind }) => kind === 'claimed');
        expect(outcomes[1 - winner]).toMatchObject({ kind: 'lost', to: { epoch, siteId: `site-${winner}` } });
      }
    });

    test('a reader has each commit as soon as the writer has archived it', async () => {
      const [store, other] = await openBoth('log');
      const log = new MemoryClog();
      const archiver = realArchiver({ log, store, tenant });
      const reader = new ArchiveReader({ store: other, clock: nodeClock, identity: tenant });
      const parts: Uint8Array[] = [];
      let at = log.state().end.lsn;
      archiver.start();
      try {
        for (let round = 0; round < rounds; round += 1) {
          log.append('redo', Buffer.from(`change ${round}`), nodeClock.wall());
          const end = log.commit();
          await archiver.flushTo(end.lsn, deadlineMs);
          expect((await reader.head()).end.lsn).toBe(end.lsn);
          parts.push((await reader.read(at, 1_000_000)).bytes);
          at = end.lsn;
        }
      } finally {
        await archiver.stop();
      }
      expect(Buffer.compare(Buffer.concat(parts), log.bytes())).toBe(0);
    });
  });
});
