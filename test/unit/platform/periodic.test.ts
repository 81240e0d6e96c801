import { setImmediate as settle } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { Periodic } from '../../../src/platform/periodic.ts';
import { ManualClock } from '../../support/manual-clock.ts';

/** A task whose runs end when the test says so. */
function slowTask() {
  const clock = new ManualClock();
  const runs: PromiseWithResolvers<void>[] = [];
  const errors: unknown[] = [];
  const task = (): Promise<void> => {
    const run = Promise.withResolvers<void>();
    runs.push(run);
    return run.promise;
  };
  return { clock, runs, errors, periodic: new Periodic(clock, 10, task, error => errors.push(error)) };
}

test.each([
  { runNow: false, expected: [10, 20, 30] },
  { runNow: true, expected: [0, 10, 20, 30] },
])('runs once an interval until it is stopped, with runNow $runNow', ({ runNow, expected }) => {
  const clock = new ManualClock();
  const startMs = clock.now();
  const times: number[] = [];
  const periodic = new Periodic(clock, 10, () => void times.push(clock.now() - startMs)).start({ runNow });
  clock.advance(5);
  periodic.start({ runNow });
  clock.advance(30);
  periodic.stop();
  clock.advance(100);
  expect(times).toEqual(expected);
});

test('a task can stop itself, and be started again', () => {
  const clock = new ManualClock();
  let runs = 0;
  const periodic: Periodic = new Periodic(clock, 10, () => {
    runs += 1;
    periodic.stop();
  });
  for (const expected of [1, 2]) {
    periodic.start();
    clock.advance(100);
    expect(runs).toBe(expected);
  }
});

test('the interval counts from the end of a run, even after a restart during that run', async () => {
  const { clock, runs, periodic } = slowTask();
  periodic.start({ runNow: true });
  periodic.stop();
  periodic.start({ runNow: true });
  clock.advance(100);
  runs[0]?.resolve();
  await settle();
  clock.advance(9);
  expect(runs).toHaveLength(1);
  clock.advance(1);
  expect(runs).toHaveLength(2);
});

test('no run follows one that was in progress at the stop', async () => {
  const { clock, runs, periodic } = slowTask();
  periodic.start({ runNow: true }).stop();
  runs[0]?.resolve();
  await settle();
  clock.advance(100);
  expect(runs).toHaveLength(1);
});

test('a rejection is reported and ends the repetition', async () => {
  const { clock, runs, errors, periodic } = slowTask();
  const error = new Error('failed');
  periodic.start({ runNow: true });
  runs[0]?.reject(error);
  await settle();
  clock.advance(100);
  expect(errors).toEqual([error]);
  expect(runs).toHaveLength(1);
});

test('wakes during a run lead to one more run, and none after a stop', async () => {
  const { runs, periodic } = slowTask();
  for (let count = 0; count < 3; count++) periodic.wake();
  runs[0].resolve();
  await settle();
  expect(runs).toHaveLength(2);
  periodic.wake();
  periodic.stop();
  runs[1].resolve();
  await settle();
  periodic.wake();
  expect(runs).toHaveLength(2);
});

test('a task chooses its next pause, and null waits for a wake', () => {
  const clock = new ManualClock();
  const startMs = clock.now();
  const times: number[] = [];
  const pauses = [3, undefined, null, null];
  const periodic = new Periodic(clock, 10, () => pauses[times.push(clock.now() - startMs) - 1]).start();
  clock.advance(100);
  periodic.wake();
  expect(times).toEqual([10, 13, 23, 100]);
});
