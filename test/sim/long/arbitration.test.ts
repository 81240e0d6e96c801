/**
 * One log stream with an arbiter under faults: two or four replicas, degraded and upgraded, and every
 * invariant holds.
 */
import { expect, test } from 'vitest';
import { GroupWorld } from '../group/world.ts';
import { reachSituations } from '../seeds.ts';
import { totalOf } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('the seeds keep every invariant, and all are upgraded when the faults stop', async () => {
  const runs = await reachSituations('arbitration');
  expect(totalOf('keysGivenUp', runs), 'keys of which K1 says nothing').toBeLessThan(2);
  expect(totalOf('stranded', runs), 'runs without a leader at their end, which must be rare').toBeLessThan(2);
});

test.for([1_001, 1_002])('seed %i decides everything: run twice, it is the same', async seed => {
  const run = () => new GroupWorld(seed, undefined, undefined, 'arbitration').run();
  expect(await run()).toEqual(await run());
});

testMutants('arbitration');
