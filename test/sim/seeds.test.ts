/** A few dozen seeds of each simulator, and the seeds that found a bug once. `long/` runs more, and checks fault coverage. */
import { describe, expect, test } from 'vitest';
import { GroupWorld } from './group/world.ts';
import { keptSeedsOf, quickSeeds, seedCounts, type Swarm } from './seeds.ts';
import { simulators } from './simulators.ts';

for (const swarm of Object.keys(seedCounts) as Swarm[]) {
  if (swarm === 'clusters' || swarm === 'planned') continue;
  test(`${seedCounts[swarm].quick} seeds of ${swarm} keep every invariant`, async () => {
    for (const seed of quickSeeds(swarm))
      await expect(
        simulators[swarm](seed),
        `replay: npm run sim -- --swarm ${swarm} --seed ${seed}`,
      ).resolves.toBeDefined();
  });
}

describe.for(['group', 'arbitration'] as const)('%s', swarm => {
  test('seeds that failed once do not fail again', async () => {
    for (const seed of keptSeedsOf(swarm)) {
      // As they ran when they failed: without quiescence, and perhaps before messages were dropped by kind.
      const isMuffled = new GroupWorld(seed, undefined, undefined, swarm).options.muffling !== null;
      for (const alter of isMuffled ? [{}, { muffling: null }] : [{}])
        await expect(
          new GroupWorld(seed, undefined, () => ({ quiescence: null, ...alter }), swarm).run(),
          `replay: npm run sim -- --swarm ${swarm} --seed ${seed} --awake${'muffling' in alter ? ' --unmuffled' : ''}`,
        ).resolves.toBeDefined();
    }
  });
});
