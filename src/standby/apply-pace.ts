/**
 * Spaces the applies of all followers of a server. An apply has a fixed cost, on the event loop and in a
 * worker, that exceeds that of the few commits in it. The more tenants are busy, the longer each of them
 * gathers log, up to a bound. Those that gather for long are due at the same instants, so that they share a
 * message to their worker.
 */
import { type MonoMs, monoMs } from '../base/scalars.ts';
import type { Clock } from '../platform/clock.ts';
import {
  followerApplyGatherMs,
  followerApplyGatherMsMax,
  followerApplySlotMs,
  followerApplySpacingMs,
} from './limits.ts';

/** The followers of a server share its clock. */
const lastDue = new WeakMap<Clock, number>();

/** Call when a follower applies. Returns when it may apply again. */
export function nextFollowerApply(clock: Clock): MonoMs {
  const now = clock.now();
  const due = Math.min(
    Math.max(lastDue.get(clock) ?? now, now) + followerApplySpacingMs,
    now + followerApplyGatherMsMax,
  );
  lastDue.set(clock, due);
  return monoMs(Math.max(due - (due % followerApplySlotMs), now + followerApplyGatherMs));
}
