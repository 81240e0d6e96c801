/**
 * What the kernel tells of a flush that failed. It says so once to each descriptor: whoever shares one with
 * another writer may never hear of its own.
 */
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { nodeDisk } from '../../src/platform/disk.ts';
import { endAll, temporaryDirectory } from '../support/lone-site.ts';
import { canMountFailing, mountFailingDisk } from '../support/small-disk.ts';

const megabyte = 1_048_576;
/** It takes a race: one round in five showed it. */
const rounds = 30;

afterEach(endAll);
const fails = await canMountFailing();

test.runIf(fails)('a durable write that failed says so, whoever flushes the file meanwhile', async () => {
  const outcomeOf = (call: Promise<void>): Promise<string> =>
    call.then(
      () => 'durable',
      () => 'failed',
    );
  const outcomes: string[] = [];
  for (let round = 0; round < rounds; round++) {
    const path = join(temporaryDirectory(), 'disk');
    // With a journal the file system is read-only after the first failure, and says so to everybody.
    const disk = mountFailingDisk(path, 32 * megabyte, '-O', '^has_journal');
    const file = await nodeDisk.open(join(path, 'block'), { create: true });
    await file.write(0, new Uint8Array(4_096));
    await file.sync();
    disk.fail();
    await file.write(4 * megabyte, new Uint8Array(megabyte));
    const flushed = outcomeOf(file.sync());
    const written = outcomeOf(file.writeDurable(megabyte, [new Uint8Array(65_536).fill(7)]));
    outcomes.push(`flush ${await flushed}, write ${await written}`);
    await file.close();
  }
  expect(new Set(outcomes)).toEqual(new Set(['flush failed, write failed']));
});
