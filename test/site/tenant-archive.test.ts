/** The archive of a tenant whose destination comes and goes, and whose leadership does. */
import { mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { logStreamId, roleEpoch } from '../../src/base/scalars.ts';
import { silentLogger } from '../../src/platform/logger.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import type { TenantHost } from '../../src/replica/host.ts';
import { TenantArchive } from '../../src/replica/leader/tenant-archive.ts';
import type { StoredArchiveDest } from '../../src/sys/sys-store.ts';
import { makeArchivePlace } from '../support/archive-place.ts';
import { FakeS3 } from '../support/fake-s3.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { MemoryClog } from '../support/memory-clog.ts';
import { hostDefaults } from '../support/host-defaults.ts';

const opening = { epoch: roleEpoch(1), operationId: 'birth', cut: null };
let root: string;
let clock: ManualClock;
let timers: number;
let log: MemoryClog;
let archive: TenantArchive;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'obstandby-archive-'));
  clock = new ManualClock();
  timers = 0;
  log = new MemoryClog();
  const counted = Object.assign(clock, {
    after: (ms: number, run: () => void) => {
      let isWaiting = ms === 5_000;
      if (isWaiting) timers += 1;
      const end = (): void => {
        if (isWaiting) timers -= 1;
        isWaiting = false;
      };
      const timer = ManualClock.prototype.after.call(clock, ms, () => {
        end();
        run();
      });
      return {
        cancel: () => {
          end();
          timer.cancel();
        },
      };
    },
  });
  const host = {
    ...hostDefaults(clock, expect.unreachable),
    siteId: 'site',
    clock: counted,
    random: nodeRandom,
    variables: {},
    dataDirectory: join(root, 'data'),
    logger: silentLogger,
    settings: { archiveLagTargetMs: 50, logDiskBytesMax: 1_073_741_824 },
    onFatal: (error: unknown) => {
      throw error;
    },
  } as unknown as TenantHost;
  archive = new TenantArchive({
    host,
    tenant: { name: 'shop', incarnation: 'i', stream: logStreamId(1001) },
    log,
    dest: destination(),
    sourceLocation: () => null,
    openings: () => [],
    onFenced: () => {},
  });
});

afterEach(async () => {
  await archive.close();
  // Closing does not wait for the media: a last write may still be on its way there.
  rmSync(root, { recursive: true, force: true, maxRetries: 10 });
});

const destination = (): StoredArchiveDest => ({
  location: `file://${join(root, 'archive')}`,
  binding: 'Optional',
  pieceSwitchIntervalMs: 86_400_000,
  lagTargetMs: null,
  enabled: true,
  deferred: false,
});

test('a destination that cannot be used is tried again while the tenant serves, by one timer', async () => {
  await archive.serve(opening);
  for (let count = 0; count < 3; count += 1) await archive.setDest(destination());
  expect(archive.problem).toContain('OBS_ARCHIVE_');
  expect(timers).toBe(1);
  makeArchivePlace(join(root, 'archive'));
  clock.advance(5_000);
  await archive.setDest(destination());
  expect(archive.status()).not.toBe(null);
});

test('why nothing is archived is told also while the destination is tried again, until it works', async () => {
  await archive.serve(opening);
  clock.advance(5_000);
  // An attempt on an unresponsive destination lasts much longer than the backoff between attempts.
  while (timers === 0) {
    expect(archive.problem).toContain('OBS_ARCHIVE_');
    await new Promise<void>(resolve => setImmediate(resolve));
  }
  makeArchivePlace(join(root, 'archive'));
  clock.advance(5_000);
  await expect.poll(() => archive.status()).not.toBe(null);
  expect(archive.problem).toBe('');
});

test('what was wrong with a destination is not said of the next one, nor of none', async () => {
  await archive.serve(opening);
  const location = `file://${makeArchivePlace(join(root, 'next'))}`;
  const next = archive.setDest({ ...destination(), location });
  await expect.poll(() => archive.problem).toBe('');
  await next;
  await archive.setDest(destination());
  expect(archive.problem).toContain('OBS_ARCHIVE_');
  await archive.serve(null);
  expect(archive.problem).toBe('');
});

test('who leads no more does not begin to archive when the destination is back', async () => {
  await archive.serve(opening);
  expect(timers).toBe(1);
  await archive.close();
  makeArchivePlace(join(root, 'archive'));
  clock.advance(5_000);
  await archive.setDest(destination());
  await archive.serve(opening);
  expect(archive.status()).toBe(null);
  expect(log.heldFrom()).toEqual([]);
  expect(readdirSync(join(root, 'archive'))).toEqual(['.staging']);
  await expect(archive.head()).rejects.toMatchObject({ code: 'OBS_ROLE_STOPPED' });
});

test('who leads no more does not wait for media that do not answer', async () => {
  const media = new FakeS3();
  media.faultFor = () => 'silent';
  try {
    const endpoint = await media.listen();
    const location = `s3://bucket/shop?endpoint=${endpoint}&access_id=test-key&access_key=secret&s3_region=r`;
    await archive.setDest({ ...destination(), location });
    const served = archive.serve(opening);
    const head = expect(archive.head()).rejects.toMatchObject({ code: 'OBS_ROLE_STOPPED' });
    // The archiver opens the store for writing, and the head opens it for reading.
    await expect.poll(() => media.requests.length).toBe(2);
    await archive.close();
    await Promise.all([served, head]);
    expect(archive.status()).toBe(null);
  } finally {
    await media.close();
  }
});

test('log is kept for a Mandatory archive from the start, though its destination cannot be used yet', async () => {
  await archive.setDest({ ...destination(), binding: 'Mandatory' });
  await archive.serve(opening);
  expect(archive.status()).toBe(null);
  expect(log.heldFrom()).toEqual([0]);
  makeArchivePlace(join(root, 'archive'));
  clock.advance(5_000);
  await archive.setDest({ ...destination(), binding: 'Mandatory' });
  expect(archive.status()).not.toBe(null);
  expect(log.heldFrom()).toEqual([0]);
  await archive.serve(null);
  expect(log.heldFrom()).toEqual([]);
});

test('log is kept until it is said whether the tenant serves, for an Optional archive until its media were tried', async () => {
  archive.awaitServe();
  expect(log.heldFrom()).toEqual([0]);
  await archive.setDest({ ...destination(), enabled: false });
  expect(log.heldFrom()).toEqual([]);
  await archive.setDest(destination());
  expect(log.heldFrom()).toEqual([0]);
  const served = archive.serve(opening);
  expect(log.heldFrom()).toEqual([0]);
  await served;
  expect(archive.status()).toBe(null);
  expect(log.heldFrom()).toEqual([]);
});

test('a standby keeps no log for its archive', async () => {
  archive.awaitServe();
  await archive.serve(null);
  expect(log.heldFrom()).toEqual([]);
});

test('BINDING=Optional lets go of the log of an archive that died', async () => {
  makeArchivePlace(join(root, 'archive'));
  await archive.setDest({ ...destination(), binding: 'Mandatory' });
  await archive.serve(opening);
  expect(log.heldFrom()).toEqual([0]);
  // Remove the directory atomically, because the archiver may be writing.
  renameSync(join(root, 'archive'), join(root, 'gone'));
  await archive.setDest(destination());
  expect(log.heldFrom()).toEqual([]);
  await archive.setDest({ ...destination(), binding: 'Mandatory' });
  expect(log.heldFrom()).toEqual([0]);
});

test('that nothing is archived is said before anybody relies on it', async () => {
  makeArchivePlace(join(root, 'archive'));
  const refusal = { code: 'OBS_ARCHIVE_NOT_RUNNING' };
  await expect(archive.running()).rejects.toMatchObject(refusal);
  await archive.setDest({ ...destination(), enabled: false });
  await archive.serve(opening);
  await expect(archive.running()).rejects.toMatchObject(refusal);
  await archive.setDest(destination());
  await archive.running();
});
