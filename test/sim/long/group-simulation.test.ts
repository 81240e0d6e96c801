/** One log stream on several nodes under faults: a seed decides everything, and every invariant holds. */
import { expect, test } from 'vitest';
import { GroupWorld } from '../group/world.ts';
import { reachSituations } from '../seeds.ts';
import { totalOf } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('the seeds keep every invariant, and the replicas become equal when the faults stop', async () => {
  const runs = await reachSituations('group');
  expect(totalOf('keysGivenUp', runs), 'keys of which K1 says nothing').toBeLessThanOrEqual(1);
  for (const ofArbiters of ['degrades', 'degradedCommits', 'upgrades', 'arbiterCrashes', 'stranded'])
    expect(totalOf(ofArbiters, runs), ofArbiters).toBe(0);
});

test.for([1_101, 1_102, 1_103])('seed %i decides everything: run twice, it is the same', async seed => {
  expect(await new GroupWorld(seed).run()).toEqual(await new GroupWorld(seed).run());
});

testMutants('group');
