/** Making a standby from a hot copy: the copy, its checkpoint, and the log that makes it whole. */
import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { isObError, type ObError } from '../../../src/base/errors.ts';
import { type Lsn, lsn, scn } from '../../../src/base/scalars.ts';
import type { LogStream } from '../../../src/logstream/log-stream.ts';
import { type Clock, nodeClock } from '../../../src/platform/clock.ts';
import { nodeDisk } from '../../../src/platform/disk.ts';
import { silentLogger } from '../../../src/platform/logger.ts';
import { nodeRandom } from '../../../src/platform/random.ts';
import {
  type CopiedCheckpoint,
  type CreatedStandby,
  createStandby,
} from '../../../src/standby/create-standby.ts';
import { peerSnapshotStillMs } from '../../../src/standby/limits.ts';
import type { SnapshotSource } from '../../../src/standby/network/peer-tenant.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import {
  append,
  atEnd,
  closeSites,
  connect,
  incarnation,
  networkTo,
  openLog,
  serve,
  temporaryDirectory,
  testTenant,
} from '../../support/peer-sites.ts';
import { TcpProxy } from '../../support/tcp-proxy.ts';
import { until } from '../../support/wait.ts';

afterEach(closeSites);

const pageBytes = 4_096;
const fileOf = (pages: number): Buffer =>
  Buffer.concat(Array.from({ length: pages }, (_, i) => Buffer.alloc(pageBytes, i + 1)));

/** A file in pieces; between pieces the primary commits more. */
function snapshotOf(
  primary: LogStream,
  file: Buffer,
  options: { pieceBytes: number; onPiece?: (index: number) => Promise<void>; sayFileBytes?: number },
): SnapshotSource & { closed: boolean } {
  const start = primary.state().end;
  let position = 0;
  let minimumLsn: Lsn | undefined;
  let index = 0;
  return {
    startLsn: start.lsn,
    startScn: start.scn,
    startChecksum: start.checksum,
    pageBytes,
    closed: false,
    async next() {
      await options.onPiece?.(index);
      index += 1;
      if (position === file.length) {
        minimumLsn = primary.state().end.lsn;
        return undefined;
      }
      const bytes = file.subarray(position, position + options.pieceBytes);
      const piece = { position, bytes };
      position += bytes.length;
      return piece;
    },
    finish: () => ({ minimumLsn: minimumLsn ?? lsn(0), fileBytes: options.sayFileBytes ?? file.length }),
    async close() {
      this.closed = true;
    },
  };
}

async function create(
  address: { host: string; port: number },
  directory: string,
  clock: Clock = nodeClock,
  resumeMs = 0,
): Promise<{ created: CreatedStandby; checkpoints: CopiedCheckpoint[]; progress: number[] }> {
  const checkpoints: CopiedCheckpoint[] = [];
  const progress: number[] = [];
  const created = await createStandby({
    connect: () => connect(address, { incarnation: null, clock }),
    resumeMs,
    sources: { network: networkTo(address), archive: null },
    disk: nodeDisk,
    databasePath: join(directory, 'tenant.db'),
    writeCheckpoint: async checkpoint => {
      expect(existsSync(join(directory, 'tenant.db'))).toBe(false);
      checkpoints.push(checkpoint);
    },
    openLog: initial => openLog({ mode: 'RAW_WRITE', ...initial }),
    pullTimeoutMs: 10_000,
    signal: new AbortController().signal,
    clock: nodeClock,
    random: nodeRandom,
    logger: silentLogger,
    onProgress: ({ fileBytes }) => progress.push(fileBytes),
    onFatal: error => {
      throw error;
    },
  });
  return { created, checkpoints, progress };
}

test('a standby gets the file, its checkpoint, and log up to where the copy is whole, while the primary writes on', async () => {
  const primary = await openLog();
  for (let i = 0; i < 20; i += 1) await append(primary, `before ${i}`);
  const tenant = testTenant(primary);
  const file = fileOf(600);
  const source = snapshotOf(primary, file, {
    // Pieces over a message's size are sent in parts; credit runs out and is given back on the way.
    pieceBytes: 1_500_000,
    onPiece: async index => {
      await append(primary, `during ${index}`);
    },
  });
  tenant.snapshot = () => source;
  const start = primary.state().end;
  const { address } = await serve(tenant);
  const directory = temporaryDirectory();
  const { created, checkpoints, progress } = await create(address, directory);

  expect(readFileSync(join(directory, 'tenant.db')).equals(file)).toBe(true);
  expect(checkpoints).toEqual([{ ...start, databasePages: 600, pageBytes, incarnation }]);
  expect(created.minimumLsn).toBeGreaterThan(start.lsn);
  expect(created.log.state()).toMatchObject({ baseLsn: start.lsn, accessMode: 'RAW_WRITE' });
  expect(created.log.state().end.lsn).toBeGreaterThanOrEqual(created.minimumLsn);
  expect(created.log.state().proposalHistory).toEqual(primary.state().proposalHistory);
  expect(progress.at(-1)).toBe(file.length);
  expect(source.closed).toBe(true);
});

test('the primary keeps the log of the copy until the new standby pulls, and only what it needs after', async () => {
  // Over four fifths of its log disk the primary recycles what nobody holds: the copy's first block is among
  // it.
  const primary = await openLog({ blockBytes: 16_384, diskBytesMax: 262_144 });
  for (let i = 0; i < 5; i += 1) await append(primary, 'x'.repeat(1_000));
  const tenant = testTenant(primary);
  let start = lsn(0);
  tenant.snapshot = () => {
    start = primary.state().end.lsn;
    return snapshotOf(primary, fileOf(4), {
      pieceBytes: 4_096,
      onPiece: async () => {
        for (let i = 0; i < 40; i += 1) await append(primary, 'y'.repeat(1_000));
        await primary.advanceBase(primary.state().end.lsn);
      },
    });
  };
  const { address, server } = await serve(tenant);
  const { created } = await create(address, temporaryDirectory());
  expect(created.start.lsn).toBe(start);
  expect(primary.state().beginLsn).toBe(0);
  server.forget(incarnation);
  await primary.advanceBase((await append(primary, 'z')).lsn);
  await until(() => primary.state().beginLsn > 0);
  expect(created.log.state().end.lsn).toBeGreaterThanOrEqual(created.minimumLsn);
});

test('a copy that is not whole leaves no file under its name', async () => {
  const primary = await openLog();
  await append(primary, 'x');
  const tenant = testTenant(primary);
  tenant.snapshot = () => snapshotOf(primary, fileOf(4), { pieceBytes: 4_096, sayFileBytes: 5 * pageBytes });
  const { address } = await serve(tenant);
  const directory = temporaryDirectory();
  await expect(create(address, directory)).rejects.toMatchObject({ code: 'OBS_STANDBY_SNAPSHOT_BROKEN' });
  expect(existsSync(join(directory, 'tenant.db'))).toBe(false);
});

test('a source that dies in the middle of a copy, or cannot make one, is an error, and a later try begins again', async () => {
  const primary = await openLog();
  await append(primary, 'x');
  const tenant = testTenant(primary);
  const { address } = await serve(tenant);
  const directory = temporaryDirectory();
  await expect(create(address, directory)).rejects.toMatchObject({ code: 'OBS_PEER_FAILED' });
  tenant.snapshot = () =>
    snapshotOf(primary, fileOf(4), {
      pieceBytes: 4_096,
      onPiece: async index => {
        if (index === 2) throw new Error('the disk of the source');
      },
    });
  await expect(create(address, directory)).rejects.toMatchObject({ code: 'OBS_PEER_FAILED' });
  expect(existsSync(join(directory, 'tenant.db'))).toBe(false);
  tenant.snapshot = () => snapshotOf(primary, fileOf(2), { pieceBytes: 4_096 });
  const { created } = await create(address, directory);
  expect(created.fileBytes).toBe(2 * pageBytes);
  expect(scn(created.start.scn)).toBe(primary.state().end.scn);
});

test.for(['reset', 'silent', 'damaged'])('a compressed copy resumes after its link was %s', async fault => {
  const primary = await openLog();
  await append(primary, 'x');
  const tenant = testTenant(primary);
  const file = Buffer.from(randomBytes(512 * pageBytes).toString('hex'));
  const sources: ReturnType<typeof snapshotOf>[] = [];
  tenant.snapshot = () => {
    // The first page has changed by the second attempt. The first attempt outlasts its connection.
    file.fill(sources.length, 0, pageBytes);
    const isFirst = sources.length === 0;
    const onPiece = async (index: number) => {
      if (isFirst && index === 14) await until(() => sources.length > 1);
    };
    sources.push(snapshotOf(primary, file, { pieceBytes: 262_144, onPiece }));
    return sources[sources.length - 1];
  };
  const relay = await new TcpProxy((await serve(tenant)).address).start();
  atEnd(() => relay.close());
  let wireBytes = 0;
  relay.alter = bytes => {
    if (relay.accepted === 1 && wireBytes > 0.4 * file.length) {
      if (fault === 'reset') relay.cut();
      return Buffer.alloc(fault === 'damaged' ? bytes.length : 0);
    }
    wireBytes += bytes.length;
    return bytes;
  };
  const directory = temporaryDirectory();
  // Silence is counted in short ticks, which pass faster here.
  const after: Clock['after'] = (ms, run) => nodeClock.after(ms < 2_000 ? ms / 5 : ms, run);
  await create(relay.address, directory, { ...nodeClock, after }, 60_000);
  expect(readFileSync(join(directory, 'tenant.db')).equals(file)).toBe(true);
  expect(wireBytes).toBeLessThan(0.8 * file.length);
  await expect.poll(() => sources.map(({ closed }) => closed)).toEqual([true, true]);
});

/** Lets time pass at one side until something is over. */
async function passUntil(clock: ManualClock, isOver: () => boolean): Promise<void> {
  while (!isOver()) {
    clock.advance(peerSnapshotStillMs / 100);
    await new Promise(setImmediate);
  }
}

test('a new standby that takes nothing more of its copy loses it, with the snapshot that holds log at the source', async () => {
  const primary = await openLog();
  await append(primary, 'x');
  const tenant = testTenant(primary);
  const source = snapshotOf(primary, fileOf(600), { pieceBytes: 1_500_000 });
  tenant.snapshot = () => source;
  const clock = new ManualClock();
  const { address } = await serve(tenant, { clock });
  const connection = await connect(address, { incarnation: null });
  const ended = new Promise<ObError>(resolve => {
    connection.onClosed(resolve);
  });
  await connection.snapshot(1);
  await passUntil(clock, () => source.closed);
  expect(isObError(await ended)).toBe(true);
});

test('a source that sends nothing more of a copy is given up', async () => {
  const primary = await openLog();
  await append(primary, 'x');
  const tenant = testTenant(primary);
  const hangs = Promise.withResolvers<void>();
  tenant.snapshot = () =>
    snapshotOf(primary, fileOf(600), {
      pieceBytes: 1_500_000,
      onPiece: index => {
        if (index !== 1) return Promise.resolve();
        hangs.resolve();
        return new Promise(() => {});
      },
    });
  const { address } = await serve(tenant);
  const clock = new ManualClock();
  const directory = temporaryDirectory();
  let failure: unknown;
  const creating = create(address, directory, clock).catch((error: unknown) => {
    failure = error;
  });
  await Promise.race([hangs.promise, creating]);
  await passUntil(clock, () => failure !== undefined);
  await creating;
  expect(failure).toMatchObject({ code: 'OBS_PEER_TIMEOUT' });
  expect(existsSync(join(directory, 'tenant.db'))).toBe(false);
});
