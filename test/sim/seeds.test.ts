/** A few seeds of each simulator. `long/` runs more, and checks fault coverage. */
import { expect, test } from 'vitest';
import { quickSeeds, seedCounts, type Swarm } from './seeds.ts';
import { simulators } from './simulators.ts';

for (const swarm of Object.keys(seedCounts) as Swarm[]) {
  if (swarm === 'clusters' || seedCounts[swarm].quick === 0) continue;
  test(`${seedCounts[swarm].quick} seeds of ${swarm} keep every invariant`, async () => {
    for (const seed of quickSeeds(swarm))
      await expect(
        simulators[swarm](seed),
        `replay: npm run sim -- --swarm ${swarm} --seed ${seed}`,
      ).resolves.toBeDefined();
  });
}
