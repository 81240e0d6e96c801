import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { OpenQueue } from '../../../src/replica/lifecycle/open-queue.ts';
import {
  clientWakesMax,
  extraWakeMs,
  openingsAtOnce,
  wakeSlots,
  wakeSlotsMax,
} from '../../../src/replica/limits.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const range = (from: number, count: number): number[] => Array.from({ length: count }, (_, n) => from + n);

/** A wake lasts until `end` is called for it. No open ends before that. */
function queueAt(level: string, wasCold = true) {
  const clock = new ManualClock();
  const pressure = { level, backgroundLevel: level };
  const [begun, ends] = [[], new Map()];
  const open = id => {
    begun.push(id);
    const ended = new Promise(resolve => ends.set(id, resolve));
    return { wasCold: Promise.resolve(wasCold), opened: ended, ended };
  };
  const queue = new OpenQueue({ clock, pressure, open });
  for (const id of range(0, 200)) queue.add(id);
  return {
    pressure,
    want: (ids: number[], rank: string) => ids.forEach(id => queue.want(id, rank)),
    end: (ids: number[]) => ids.forEach(id => ends.get(id)()),
    /** The replicas whose opens have begun since the last call, after this much time. */
    async begunWithin(ms = 0) {
      await turn();
      for (let passed = 0; passed < ms; passed += extraWakeMs.calm) clock.advance(extraWakeMs.calm);
      await turn();
      return begun.splice(0);
    },
  };
}

test('clients do not wait behind other servers, whose requests are served in order', async () => {
  const { want, end, begunWithin } = queueAt('calm');
  const first = range(0, openingsAtOnce);
  want([...first, 30, 31, 32, 33, 34, 32], 'peer');
  want([50], 'client');
  expect(await begunWithin()).toEqual([...first, 50]);
  end(first.slice(0, 4));
  expect(await begunWithin()).toEqual([30, 31, 32, 33]);
});

test.for(['calm', 'busy', 'behind'])(
  'a %s server adds wakes one at a time, up to the maximum',
  async level => {
    const { want, begunWithin } = queueAt(level);
    const slots = wakeSlots.clients[level];
    want(range(0, 2 * wakeSlotsMax), 'client');
    expect(await begunWithin(extraWakeMs[level] - extraWakeMs.calm)).toHaveLength(slots);
    expect(await begunWithin(extraWakeMs.calm)).toHaveLength(1);
    expect(await begunWithin(2 * wakeSlotsMax * extraWakeMs[level])).toHaveLength(wakeSlotsMax - slots - 1);
  },
);

test('the tenants that were warm before a restart recover together, up to a limit', async () => {
  const { want, end, begunWithin } = queueAt('behind', false);
  want(range(0, 100), 'client');
  expect(await begunWithin()).toEqual(range(0, clientWakesMax));
  end([0]);
  expect(await begunWithin(extraWakeMs.calm)).toEqual([clientWakesMax]);
});

test.for(['owed', 'idle'])('a server that is behind opens only a trickle of %s replicas', async rank => {
  const { pressure, want, end, begunWithin } = queueAt('behind');
  want([0, 1, 2, 3], rank);
  want([8], 'peer');
  want([9], 'client');
  expect(await begunWithin(extraWakeMs.behind / 2)).toEqual([8, 9]);
  expect(await begunWithin(4 * extraWakeMs.behind)).toEqual([0]);
  end([0]);
  expect(await begunWithin()).toEqual([1]);
  pressure.backgroundLevel = 'calm';
  expect(await begunWithin(2 * extraWakeMs.calm)).toEqual([2, 3]);
});

test('tenants with unshipped log do not wait for the trickle of idle ones', async () => {
  const { want, end, begunWithin } = queueAt('behind');
  want([100, 101], 'idle');
  want([0, 1], 'unshipped');
  expect(await begunWithin()).toEqual([0]);
  end([0]);
  expect(await begunWithin()).toEqual([1]);
});

test('guests and tenants with unshipped log take turns', async () => {
  const { want, end, begunWithin } = queueAt('behind');
  want([0, 1, 2], 'guest');
  want([10, 11], 'unshipped');
  for (const id of [0, 10, 1, 11, 2]) {
    expect(await begunWithin()).toEqual([id]);
    end([id]);
  }
});

test('guests take no slot of a client, and wake one at a time while clients do', async () => {
  const { pressure, want, end, begunWithin } = queueAt('busy');
  want(range(0, 20), 'guest');
  want([19], 'client');
  pressure.backgroundLevel = 'behind';
  expect(await begunWithin()).toEqual([0, 1, 2, 3, 19]);
  end([0, 1, 2, 3]);
  expect(await begunWithin()).toEqual([4]);
  pressure.backgroundLevel = 'busy';
  end([19]);
  expect(await begunWithin()).toEqual([5, 6, 7]);
});
