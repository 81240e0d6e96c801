/** Registers the tests that the long run has for each swarm. */
import { expect, test } from 'vitest';
import { allMutants } from './mutants.ts';
import { mustBeCaught } from './mutation.ts';
import { type DrawingSwarm, reachSituations } from './seeds.ts';
import type { SwarmName } from './simulators.ts';

/** Call in the file that runs the swarm's seeds, so that a seed runs only once without a mutant. */
export function testMutants(swarm: SwarmName): void {
  for (const mutant of allMutants.filter(each => each.swarm === swarm))
    test(`${swarm} notices when ${mutant.mistake}`, () => mustBeCaught(swarm, mutant));
}

/** The seeds that reach every situation, beginning with `chosen`, and the mutants. */
export function testSwarm(swarm: DrawingSwarm, chosen?: readonly number[]): void {
  test(`the seeds of ${swarm} keep every invariant, and reach every situation`, async () => {
    expect(await reachSituations(swarm, chosen)).not.toEqual([]);
  });
  testMutants(swarm);
}
