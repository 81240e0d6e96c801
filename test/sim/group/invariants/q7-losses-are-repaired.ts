/** Q7: without renewals, a write still commits on every replica after its messages were lost. */
import { deadlineFromNow, describe } from '../ending.ts';
import type { GroupWorld } from '../world.ts';
import { hold } from './invariant.ts';
import { isConverged } from './l11-replicas-end-equal.ts';

/** Call when the losses end. Runs the world until then. */
export function q7(world: GroupWorld): void {
  const bound = deadlineFromNow(world)(8);
  world.runUntil(() => isConverged(world) || world.loop.now > bound);
  hold('Q7', isConverged(world), () => `a write does not reach every replica: ${describe(world)}`);
}
