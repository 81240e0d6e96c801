import { expect, test, vi } from 'vitest';
import { Periodic } from '../../../src/platform/periodic.ts';
import { onTick } from '../../../src/platform/tick.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('tasks share one timer for each tick, whenever they were started', () => {
  const clock = new ManualClock();
  const timers = vi.spyOn(clock, 'after');
  const runs = [];
  for (const intervalMs of [100, 1_000, 1_000]) {
    clock.advance(70);
    new Periodic(onTick(clock), intervalMs, () => void runs.push(clock.now() % 1_000)).start();
  }
  expect(timers).toHaveBeenCalledTimes(2);
  clock.advance(2_000);
  expect(runs).toEqual([500, 0, 0, 0, 500, 0, 0, 0]);
});

test('a cancelled task does not run, even in the tick that cancels it, and the others do', () => {
  const clock = new ManualClock();
  const tick = onTick(clock);
  const runs = [];
  tick.after(500, () => runs.push('cancelled at once')).cancel();
  tick.after(500, () => late.cancel());
  const late = tick.after(500, () => runs.push('cancelled late'));
  tick.after(500, () => runs.push('kept'));
  clock.advance(500);
  expect(runs).toEqual(['kept']);
});
