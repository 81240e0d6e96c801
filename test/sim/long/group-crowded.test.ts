/** One log stream among many on each server (`group/crowd.ts`). */
import { expect, test } from 'vitest';
import { GroupWorld } from '../group/world.ts';
import { longSeeds, seedCounts } from '../seeds.ts';

test(`${seedCounts.crowded.long} crowded seeds keep every invariant, and leaders resume after an expired lease`, {
  tags: 'shard4',
}, async () => {
  const totals: Record<string, number> = {};
  for (const seed of longSeeds('crowded')) {
    const world = new GroupWorld(seed, undefined, undefined, 'crowded');
    await world.run().catch((error: unknown) => {
      throw new Error(`replay: npm run sim -- --swarm crowded --seed ${seed}`, { cause: error });
    });
    for (const [name, count] of Object.entries(world.quiescence.crowd.counts))
      totals[name] = (totals[name] ?? 0) + count;
  }
  expect(Object.keys(totals).filter(name => totals[name] === 0)).toEqual([]);
  expect(totals['resumptions']).toBeGreaterThan(0);
});
