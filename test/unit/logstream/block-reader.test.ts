/** How much of the disk it costs to read log that has left the memory. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import type { LogPosition } from '../../../src/base/log-access.ts';
import { lsn, scn } from '../../../src/base/scalars.ts';
import { landmarkSpacingBytes, tailKeepMs } from '../../../src/logstream/limits.ts';
import type { LogStream } from '../../../src/logstream/log-stream.ts';
import { commit, LogPlace, redo } from '../../support/log-place.ts';

let place: LogPlace;
beforeEach(() => {
  place = new LogPlace();
});
afterEach(() => place.close());

const limits = { blockBytes: 16_777_216, diskBytesMax: 67_108_864 };

/** Groups of about `bytes` each, 4 MB of them, none of which is in memory afterwards. Returns their ends. */
async function write(log: LogStream, bytes: number): Promise<LogPosition[]> {
  const ends: LogPosition[] = [];
  for (let written = 0; written < 4_000_000; written += bytes) {
    await commit(log, redo(new Uint8Array(bytes).fill(1)));
    ends.push(log.state().end);
  }
  place.tick(tailKeepMs + 1);
  await commit(log, redo('last'));
  return ends;
}

async function expectShortWalks(log: LogStream, ends: readonly LogPosition[]): Promise<void> {
  // Backwards, so that no read finds where another ended.
  for (let index = ends.length - 1; index > 0; index -= 7) {
    const [start, end] = [must(ends[index - 1], 'a start'), must(ends[index], 'an end')];
    place.bytesRead = 0;
    expect(await log.read(lsn(end.lsn - 1), 1)).toMatchObject({ start, end });
    expect(place.bytesRead).toBeGreaterThan(0);
    expect(place.bytesRead).toBeLessThan(2 * landmarkSpacingBytes);
  }
}

test('a reader that has fallen behind does not walk the block from its beginning', async () => {
  const log = await place.open({ limits });
  await expectShortWalks(log, await write(log, 10_000));
});

test('no read starts from a place in log that was cut', async () => {
  const log = await place.open({ limits });
  const [kept] = await write(log, 10_000);
  await log.changeMode({ to: 'RAW_WRITE', expectedModeVersion: 1, referenceScn: scn(0) });
  await log.changeMode({ to: 'FLASHBACK', expectedModeVersion: 2, referenceScn: scn(0) });
  await log.flashback(must(kept, 'the first end').scn);
  await log.changeMode({ to: 'APPEND', expectedModeVersion: 3, referenceScn: scn(0) });
  await expectShortWalks(log, await write(log, 13_000));
});
