/** One log stream on several nodes under faults: a seed decides everything, and every invariant holds. */
import { expect, test } from 'vitest';
import type { GroupResult } from '../group/tally.ts';
import { GroupWorld } from '../group/world.ts';
import { longSeeds, seedCounts } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { totalOf, unreached } from '../situations.ts';

const run = (seed: number): Promise<GroupResult> =>
  new GroupWorld(seed).run().catch((error: unknown) => {
    throw new Error(`replay: npm run sim -- --swarm group --seed ${seed}`, { cause: error });
  });

/** The limit is out of more than a thousand keys. */
const keysGivenUpMax = 3;

test(`${seedCounts.group.long} seeds keep every invariant, and the replicas become equal when the faults stop`, async () => {
  const runs = await runSeeds('group', longSeeds('group'));
  expect(totalOf('keysGivenUp', runs), 'keys of which K1 says nothing').toBeLessThanOrEqual(keysGivenUpMax);
  expect(unreached('group', ...runs)).toEqual([]);
  for (const ofArbiters of ['degrades', 'degradedCommits', 'upgrades', 'arbiterCrashes', 'stranded'])
    expect(totalOf(ofArbiters, runs), ofArbiters).toBe(0);
});

test('a seed decides everything: 20 seeds run twice are the same', async () => {
  for (let seed = 1_101; seed <= 1_120; seed++) expect(await run(seed)).toEqual(await run(seed));
});
