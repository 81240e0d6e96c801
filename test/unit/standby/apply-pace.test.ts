import { expect, test } from 'vitest';
import { nextFollowerApply } from '../../../src/standby/apply-pace.ts';
import {
  followerApplyGatherMs,
  followerApplyGatherMsMax,
  followerApplySlotMs,
} from '../../../src/standby/limits.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('followers gather for longer while many of them apply, and not afterwards', () => {
  const clock = new ManualClock();
  const gatherMs = () => nextFollowerApply(clock) - clock.now();
  const waits = Array.from({ length: 1_000 }, gatherMs);
  expect([waits[0], waits.at(-1)]).toEqual([followerApplyGatherMs, followerApplyGatherMsMax]);
  clock.advance(followerApplyGatherMsMax);
  expect(gatherMs()).toBe(followerApplyGatherMs);
});

test('many busy followers apply at the same instants, each within its bound', () => {
  const clock = new ManualClock();
  const instants = new Set<number>();
  const waits: number[] = [];
  const apply = () => {
    instants.add(clock.now());
    const waitMs = nextFollowerApply(clock) - clock.now();
    waits.push(waitMs);
    clock.after(waitMs, apply);
  };
  for (let tenant = 0; tenant < 100; tenant++) clock.after(tenant * 1.7, apply);
  clock.advance(2_000);
  instants.clear();
  clock.advance(20 * followerApplySlotMs);
  expect(instants.size).toBeLessThanOrEqual(20);
  expect(Math.min(...waits)).toBeGreaterThan(followerApplyGatherMs - 0.001);
  expect(Math.max(...waits)).toBeLessThanOrEqual(followerApplyGatherMsMax);
});
