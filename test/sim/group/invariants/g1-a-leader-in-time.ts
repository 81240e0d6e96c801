/** G1: when everything works again somebody leads within 8 s. */
import { type Deadline, describe } from '../ending.ts';
import type { GroupWorld } from '../world.ts';
import { hold } from './invariant.ts';

const secondsMax = 8;

/** Runs the world until then. False: there can be no leader. */
export function g1(world: GroupWorld, deadline: Deadline): boolean {
  const isLed = () => world.leader() !== undefined;
  world.runUntil(() => isLed() || world.loop.now > deadline(secondsMax));
  if (!isLed() && world.arbitration.isStranded) return false;
  hold('G1', isLed(), () => `no leader ${secondsMax} s after everything works: ${describe(world)}`);
  return true;
}
