/**
 * G2: when everything works again the replicas are equal (L11) within 30 s, and none of them is degraded
 * (G5).
 */
import { type Deadline, describe } from '../ending.ts';
import type { GroupWorld } from '../world.ts';
import { hold } from './invariant.ts';
import { isConverged } from './l11-replicas-end-equal.ts';

const secondsMax = 30;
/** With an arbiter, who comes back too often has to wait for its upgrade. */
const upgradeLeasesMax = 60;

/** Runs the world until then. False: they cannot become equal. */
export function g2(world: GroupWorld, deadline: Deadline): boolean {
  const { leaseMs, arbitration } = world.options;
  const bound = deadline(secondsMax) + (arbitration === null ? 0 : leaseMs * upgradeLeasesMax);
  world.runUntil(() => isConverged(world) || world.loop.now > bound);
  const isEqual = isConverged(world);
  if (!isEqual && world.arbitration.isStranded) return false;
  hold('G2', isEqual, () => `the replicas are not equal after ${secondsMax} s: ${describe(world)}`);
  return true;
}
