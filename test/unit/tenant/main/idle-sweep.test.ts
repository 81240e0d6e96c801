/** The timer that all open databases of a server share. */
import { expect, test } from 'vitest';
import { IdleSweep } from '../../../../src/tenant/main/idle-sweep.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const member = (isHeldAwake = false) => ({
  isHeldAwake,
  ticks: 0,
  tick() {
    this.ticks += 1;
  },
});

test('any number of databases share one timer, which ends with the last of them', () => {
  const clock = new ManualClock();
  const sweep = new IdleSweep(clock, 500);
  const members = Array.from({ length: 200 }, () => member());
  for (const each of members) sweep.add(each);
  clock.advance(1_000);
  expect([new Set(members.map(({ ticks }) => ticks)), clock.dueWithin(60_000)]).toEqual([new Set([2]), 1]);
  for (const each of members) sweep.remove(each);
  expect(clock.dueWithin(60_000)).toBe(0);
});

test('late timers put off the ticks for three seconds at most, except where a tenant is held awake', () => {
  const clock = new ManualClock();
  const late = { now: () => clock.now(), after: (ms, run) => clock.after(ms + 500, run) };
  const sweep = new IdleSweep(late, 500);
  const [ordinary, held] = [member(), member(true)];
  sweep.add(ordinary);
  sweep.add(held);
  clock.advance(3_000);
  expect([ordinary.ticks, held.ticks]).toEqual([0, 3]);
  clock.advance(1_000);
  expect([ordinary.ticks, held.ticks]).toEqual([1, 4]);
});
