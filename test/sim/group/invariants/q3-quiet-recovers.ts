/**
 * Q3: a quiet group replaces a dead leader within 8 s, and brings a server that returns up to date, without
 * any client.
 */
import { describe } from '../ending.ts';
import type { GroupWorld } from '../world.ts';
import { hold } from './invariant.ts';

/** Runs the world until then. */
export function q3(world: GroupWorld, bound: number, what: string, isReached: () => boolean): void {
  world.runUntil(() => isReached() || world.loop.now > bound);
  hold('Q3', isReached(), () => `a quiet group does not come to ${what}: ${describe(world)}`);
}
