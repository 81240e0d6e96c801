/** A log on disk goes into a directory archive and comes out of it into another log on disk. */
import { randomBytes } from 'node:crypto';
import { afterEach, expect, test } from 'vitest';
import { segmentsInFlightMax, segmentTargetBytes } from '../../../../src/archive/limits.ts';
import { openObjectStore } from '../../../../src/archive/store/open.ts';
import { ArchiveReader } from '../../../../src/archive/restore-reader.ts';
import { must } from '../../../../src/base/assert.ts';
import { recycleAtShare } from '../../../../src/base/limits.ts';
import type { LogPosition } from '../../../../src/base/log-access.ts';
import { logStreamId } from '../../../../src/base/scalars.ts';
import { nodeClock } from '../../../../src/platform/clock.ts';
import { type Disk, nodeDisk } from '../../../../src/platform/disk.ts';
import { nodeRandom } from '../../../../src/platform/random.ts';
import { append, atEnd, closeSites, openLog, temporaryDirectory } from '../../../support/peer-sites.ts';
import { realArchiver } from '../../../support/real-archiver.ts';

afterEach(closeSites);

async function openStore() {
  const store = await openObjectStore(`file://${temporaryDirectory()}`, {
    clock: nodeClock,
    random: nodeRandom,
    variables: {},
    dataDirectory: null,
    access: 'begin',
  });
  atEnd(() => store.close());
  return store;
}

test('blocks, padding and split entries arrive in a standby log byte for byte, while the primary recycles', async () => {
  const store = await openStore();
  // An entry of 200 000 bytes must fit between where recycling begins and where more is refused.
  const diskBytesMax = 1_572_864;
  const primary = await openLog({ diskBytesMax });
  const archiver = realArchiver({
    log: primary,
    store,
    tenant: { name: 't', incarnation: 'real-log', stream: logStreamId(1001) },
    pieceSwitchIntervalMs: 50,
    lagTargetMs: 10,
  });
  archiver.start();
  atEnd(() => archiver.close());
  const standby = await openLog({ mode: 'RAW_WRITE' });
  const reader = new ArchiveReader({ store, clock: nodeClock });
  let at: LogPosition = standby.state().end;
  for (let turn = 0; turn < 50; turn += 1) {
    // Sizes range from part of a block to several blocks. Their sum is more than the log may keep.
    const text = 'x'.repeat(turn % 10 === 9 ? 200_000 : 10_000 + Math.floor(nodeRandom.fraction() * 10_000));
    const end = await append(primary, text);
    await archiver.flushTo(end.lsn, 10_000);
    await primary.advanceBase(end.lsn);
    // Blocks go in the background.
    await expect
      .poll(() => end.lsn - primary.state().beginLsn)
      .toBeLessThanOrEqual(recycleAtShare * diskBytesMax);
    for (;;) {
      const chunk = await reader.read(at, 30_000);
      if (chunk === undefined) break;
      at = await standby.rawWrite(chunk);
    }
  }
  expect(primary.state().beginLsn).toBeGreaterThan(0);
  expect(at).toEqual(primary.state().end);
  expect(must((await reader.head()).end, 'an end')).toEqual(primary.state().end);
  expect(archiver.status()).toMatchObject({ state: 'DOING', lagBytes: 0, comment: '' });
});

test.each([
  ['incompressible', (length: number) => randomBytes(length)],
  ['compressible', (length: number) => Buffer.from(randomBytes(length / 2).toString('hex'))],
])('a backlog of %s log is read into reused buffers and stored from them', async (_, bodyOf) => {
  const store = await openStore();
  const reads: { buffer: ArrayBufferLike; length: number }[] = [];
  const disk: Disk = {
    ...nodeDisk,
    async open(path, options) {
      const file = await nodeDisk.open(path, options);
      const read = file.read.bind(file);
      file.read = async (...given) => {
        const bytes = await read(...given);
        reads.push({ buffer: bytes.buffer, length: bytes.length });
        return bytes;
      };
      return file;
    },
  };
  const log = await openLog({ disk, blockBytes: 5_242_880 });
  for (let turn = 0; log.state().end.lsn < 7.5 * segmentTargetBytes; turn += 1) {
    const body = [bodyOf([3_000_000, 200, 700_000, 40_000][turn % 4])];
    await log.committed(log.append({ kind: 'redo', body }).endLsn);
  }
  const { end } = log.state();
  const stored: ArrayBufferLike[] = [];
  const put = store.put.bind(store);
  store.put = (key, bytes, sha256) => {
    if (bytes.length > segmentTargetBytes / 4) stored.push(bytes.buffer);
    return put(key, bytes, sha256);
  };
  reads.length = 0;
  const tenant = { name: 't', incarnation: 'backlog', stream: logStreamId(1001) };
  const archiver = realArchiver({ log, store, tenant });
  archiver.start();
  atEnd(() => archiver.close());
  await archiver.flushTo(end.lsn, 100_000);

  expect(stored.length).toBeGreaterThanOrEqual(7);
  expect(new Set(stored).size).toBeLessThanOrEqual(segmentsInFlightMax + 1);
  const elsewhere = reads.filter(({ buffer }) => !stored.includes(buffer));
  expect(elsewhere.reduce((sum, { length }) => sum + length, 0)).toBeLessThan(segmentTargetBytes);
  // The reader verifies the hash of each segment, and the checksum chain up to this position.
  const reader = new ArchiveReader({ store, clock: nodeClock });
  let at: LogPosition = must((await reader.head()).begin, 'a start');
  expect(at.lsn).toBe(0);
  while (at.lsn < end.lsn) at = must(await reader.read(at, segmentTargetBytes), 'archived log').end;
  expect(at).toEqual(end);
});
