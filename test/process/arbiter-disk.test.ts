/**
 * The journal of an arbiter grows with promises of many clusters. On a disk that is full for a while it
 * waits, as the log of a replica does: none of them loses its arbiter for it.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { ArbiterJournal } from '../../src/logstream/arbiter/arbiter-journal.ts';
import { diskFullRetryMs } from '../../src/logstream/limits.ts';
import { nodeDisk } from '../../src/platform/disk.ts';
import { silentLogger } from '../../src/platform/logger.ts';
import { endAll, temporaryDirectory } from '../support/lone-site.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { canMount, fillDisk, mountSmallDisk } from '../support/small-disk.ts';

afterEach(endAll);
const mounts = await canMount();

/** A journal with one promise, on a disk without room for another one. */
async function fullRig() {
  const directory = join(temporaryDirectory(), 'disk');
  mountSmallDisk(directory, 1_048_576);
  const path = join(directory, 'promises.journal');
  const clock = new ManualClock();
  const fatal: unknown[] = [];
  const open = () =>
    ArbiterJournal.open({
      disk: nodeDisk,
      path,
      waits: { clock, logger: silentLogger },
      onFatal: error => fatal.push(error),
    });
  const journal = await open();
  await new Promise<void>(resolve => journal.put('old', 'x', resolve));
  const bytes = readFileSync(path).length;
  const makeRoom = fillDisk(directory);
  const durable: string[] = [];
  const noted = new Promise<void>(resolve => {
    journal.put('new', 'x'.repeat(8_192), () => {
      durable.push('new');
      resolve();
    });
  });
  await expect.poll(() => [journal.status.isFull, fatal]).toEqual([true, []]);
  return { path, bytes, clock, fatal, open, journal, makeRoom, durable, noted };
}

test.runIf(mounts)('an arbiter outlives a disk that is full for a while, and promises then', async () => {
  const { clock, fatal, open, journal, makeRoom, durable, noted } = await fullRig();
  expect(durable).toEqual([]);
  makeRoom();
  clock.advance(diskFullRetryMs);
  await noted;
  expect(journal.status.isFull).toBe(false);
  await journal.close();
  const again = await open();
  expect([...again.entries()]).toEqual([
    ['old', 'x'],
    ['new', 'x'.repeat(8_192)],
  ]);
  await again.close();
  expect(fatal).toEqual([]);
});

test.runIf(mounts)(
  'one that is stopped on a full disk has promised nothing more, and can be started there',
  async () => {
    const { path, bytes, fatal, open, journal, durable } = await fullRig();
    expect(readFileSync(path)).toHaveLength(bytes);
    await journal.close();
    const again = await open();
    expect([...again.entries()]).toEqual([['old', 'x']]);
    await again.close();
    expect([durable, fatal]).toEqual([[], []]);
  },
);
