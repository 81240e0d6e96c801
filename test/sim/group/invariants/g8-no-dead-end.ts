/**
 * G8: the group recovers from an interrupted rebuild or a replaced learner within 30 s, without an operator
 * (`outages.ts`).
 */
import { type Deadline, describe } from '../ending.ts';
import type { GroupWorld } from '../world.ts';
import { hold } from './invariant.ts';

const secondsMax = 30;

/** Runs the world until `isReached`. */
export function g8(world: GroupWorld, deadline: Deadline, what: string, isReached: () => boolean): void {
  world.runUntil(() => isReached() || world.loop.now > deadline(secondsMax));
  hold(
    'G8',
    isReached(),
    () => `${secondsMax} s after an outage, still waiting for ${what}: ${describe(world)}`,
  );
}
