import { expect, test } from 'vitest';
import { nextFollowerApply } from '../../../src/standby/apply-pace.ts';
import { followerApplyGatherMs, followerApplyGatherMsMax } from '../../../src/standby/limits.ts';
import { ManualClock } from '../../support/manual-clock.ts';

test('followers gather for longer while many of them apply, and not afterwards', () => {
  const clock = new ManualClock();
  const gatherMs = () => nextFollowerApply(clock) - clock.now();
  const waits = Array.from({ length: 1_000 }, gatherMs);
  expect([waits[0], waits.at(-1)]).toEqual([followerApplyGatherMs, followerApplyGatherMsMax]);
  clock.advance(followerApplyGatherMsMax);
  expect(gatherMs()).toBe(followerApplyGatherMs);
});
