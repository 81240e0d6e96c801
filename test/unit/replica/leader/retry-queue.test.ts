import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { askedMs } from '../../../../src/base/limits.ts';
import { Urgency } from '../../../../src/base/urgency.ts';
import { RetryQueue, RetryTimer } from '../../../../src/replica/leader/retry-queue.ts';
import { roleRetryGapMs } from '../../../../src/replica/limits.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

/** `count` tenants whose one-second sleep has just ended. */
async function dueRetries(count: number) {
  const clock = new ManualClock();
  const queue = new RetryQueue(clock);
  const urgencies = Array.from({ length: count }, () => new Urgency(clock));
  const timers = urgencies.map(urgency => new RetryTimer(clock, queue, urgency));
  const woken: number[] = [];
  const sleep = (index: number) => void timers[index].sleep(1_000).then(() => woken.push(index));
  const advance = async (ms: number) => {
    clock.advance(ms);
    await turn();
  };
  for (const index of timers.keys()) sleep(index);
  await advance(1_000);
  return { clock, queue, urgencies, timers, woken, sleep, advance };
}

test('one retry starts in each gap, in order, and an empty queue has no timer', async () => {
  const { clock, woken, advance } = await dueRetries(5);
  expect(woken).toEqual([0]);
  await advance(2 * roleRetryGapMs);
  expect(woken).toEqual([0, 1, 2]);
  await advance(3 * roleRetryGapMs);
  expect(woken).toEqual([0, 1, 2, 3, 4]);
  expect(clock.dueWithin(60_000)).toBe(0);
});

test('a tenant that is asked for leaves the queue, and bypasses it only for a while', async () => {
  const { urgencies, woken, sleep, advance } = await dueRetries(1_000);
  const wakes = () => woken.filter(index => index === 999).length;
  urgencies[999].ask('peer');
  await advance(0);
  expect(wakes()).toBe(1);
  sleep(999);
  await advance(1_000);
  expect(wakes()).toBe(2);
  await advance(askedMs);
  sleep(999);
  await advance(1_000);
  expect(wakes()).toBe(2);
});

test('a role change is not paced, and its tenant uses no turn', async () => {
  const { timers, woken, advance } = await dueRetries(3);
  timers[1].setPaced(false);
  await advance(0);
  expect(woken).toEqual([0, 1]);
  await advance(roleRetryGapMs);
  expect(woken).toEqual([0, 1, 2]);
});

test('a success starts the next retry at once', async () => {
  const { queue, woken, advance } = await dueRetries(3);
  queue.startNext();
  await advance(0);
  expect(woken).toEqual([0, 1]);
});
