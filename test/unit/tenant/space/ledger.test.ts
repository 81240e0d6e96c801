import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { SpaceLedger } from '../../../../src/tenant/space/ledger.ts';
import {
  floorBytes,
  spaceReturnMs,
  spaceReviewMs,
  spaceWaitMs,
} from '../../../../src/tenant/space/limits.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const mebibyte = 2 ** 20;

/** Sizes are in MiB, and the free space is that above the floor. */
function open(free: number) {
  const clock = new ManualClock();
  const disk = { free };
  const ledger = new SpaceLedger(clock, async () => floorBytes + disk.free * mebibyte);
  const states: string[] = [];
  const claim = (needed: number, held = 0) => {
    const at = states.push('waiting') - 1;
    return ledger.claim(
      { neededBytes: needed * mebibyte, heldBytes: held * mebibyte },
      {
        onGranted: () => (states[at] = 'granted'),
        onRefused: ({ message }) => {
          states[at] = message.replace(/^.*?: /, '');
          disk.free += held;
        },
      },
    );
  };
  const after = async (ms: number): Promise<string[]> => {
    for (const step of [ms, spaceReviewMs]) {
      await setImmediate();
      clock.advance(step);
    }
    await setImmediate();
    return states;
  };
  return { disk, claim, after };
}

test('commits that fit run together, and the others take their turns', async () => {
  const { claim, after } = open(100);
  const [first, second] = [claim(40), claim(40), claim(70), claim(10)];
  expect(await after(spaceReturnMs)).toEqual(['granted', 'granted', 'waiting', 'waiting']);
  first.release();
  expect(await after(spaceReturnMs)).toEqual(['granted', 'granted', 'waiting', 'waiting']);
  second.release();
  expect(await after(0)).toEqual(['granted', 'granted', 'granted', 'granted']);
});

test('what a commit has written counts once', async () => {
  const { disk, claim, after } = open(100);
  claim(60).needs = { neededBytes: 10 * mebibyte, heldBytes: 0 };
  disk.free -= 50;
  claim(40);
  expect(await after(0)).toEqual(['granted', 'granted']);
});

test('a commit that can never fit fails, and the next one goes on', async () => {
  const { claim, after } = open(100);
  claim(200, 10);
  claim(90, 10);
  expect(await after(0)).toEqual(['waiting', 'waiting']);
  expect(await after(spaceReturnMs)).toEqual([expect.stringMatching(/^it needs 200/), 'granted']);
});

test('the newest commits give up the files that keep the oldest from running', async () => {
  const { claim, after } = open(30);
  for (let count = 0; count < 4; count++) claim(100, 40);
  const refused = 'earlier large transactions need the space';
  expect(await after(spaceReturnMs)).toEqual(['granted', 'waiting', refused, refused]);
});

test('a waiting commit gives up the reserved space that its file has taken', async () => {
  const { disk, claim, after } = open(100);
  claim(90);
  await after(0);
  disk.free -= 40;
  claim(90, 40);
  expect(await after(0)).toEqual(['granted', 'earlier large transactions need the space']);
});

test('space that is on its way back is waited for', async () => {
  const { disk, claim, after } = open(100);
  const [first] = [claim(90), claim(90)];
  await after(spaceReturnMs);
  disk.free = 10;
  first.release();
  expect(await after(spaceReturnMs / 2)).toEqual(['granted', 'waiting']);
  disk.free = 100;
  expect(await after(0)).toEqual(['granted', 'granted']);
});

test('the wait is bounded', async () => {
  const { claim, after } = open(100);
  claim(90);
  claim(90);
  expect(await after(spaceWaitMs)).toEqual(['granted', expect.stringMatching(/^it waited/)]);
});

test('a full disk aborts a running commit', async () => {
  const { disk, claim, after } = open(100);
  claim(90);
  await after(0);
  disk.free = -60;
  expect(await after(0)).toEqual([expect.stringMatching(/^only 4.* were still free/)]);
});
