/** One log stream on several nodes under faults: a seed decides everything, and every invariant holds. */
import { expect, test } from 'vitest';
import type { GroupResult } from '../group/tally.ts';
import { GroupWorld } from '../group/world.ts';
import { groupSeedsMax, longSeeds, seedCounts } from '../seeds.ts';

const run = (seed: number, world = new GroupWorld(seed)): Promise<GroupResult> =>
  world.run().catch((error: unknown) => {
    throw new Error(`replay: npm run sim -- --swarm group --seed ${seed}`, { cause: error });
  });

/**
 * Wall-clock milliseconds after which no further seed is begun; never below the number of seeds that is
 * promised.
 */
const capMs = 60_000;
/** The limit is out of more than a thousand keys. */
const keysGivenUpMax = 3;

test(`${seedCounts.group.long} seeds and more keep every invariant, and the replicas become equal when the faults stop`, {
  tags: 'shard3',
}, async () => {
  const totals: Record<string, number> = {};
  let runsOutOfBound = 0;
  const endsAt = performance.now() + capMs;
  for (const [done, seed] of longSeeds('group', groupSeedsMax).entries()) {
    if (done >= seedCounts.group.long && performance.now() >= endsAt) break;
    const world = new GroupWorld(seed);
    if (world.options.clock.isOutOfBound) runsOutOfBound += 1;
    const { seed: _, hash: __, ...counts } = await run(seed, world);
    for (const [name, count] of Object.entries(counts)) totals[name] = (totals[name] ?? 0) + count;
  }
  const { keysGivenUp, ...happened } = totals;
  expect(keysGivenUp, 'keys of which K1 says nothing').toBeLessThanOrEqual(keysGivenUpMax);
  expect(runsOutOfBound, 'runs that E3 is about').toBeGreaterThan(0);
  // A simulation in which nothing happens proves nothing. Arbiters are in another one.
  const idle = Object.entries(happened).filter(([, count]) => count === 0);
  expect(idle.map(([name]) => name)).toEqual([
    'degrades',
    'degradedCommits',
    'upgrades',
    'arbiterCrashes',
    'stranded',
  ]);
});

test('a seed decides everything: 20 seeds run twice are the same', { tags: 'shard4' }, async () => {
  for (let seed = 1_101; seed <= 1_120; seed++) expect(await run(seed)).toEqual(await run(seed));
});
