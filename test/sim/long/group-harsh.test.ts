/** One log stream on several nodes under faults that are rare or long (`group/harsh.ts`). */
import { expect, test } from 'vitest';
import { GroupWorld } from '../group/world.ts';
import { longSeeds, seedCounts } from '../seeds.ts';

test(`${seedCounts.harsh.long} harsh seeds keep every invariant, and each of their faults happens`, {
  tags: 'shard1',
}, async () => {
  const totals: Record<string, number> = {};
  for (const seed of longSeeds('harsh')) {
    const world = new GroupWorld(seed, undefined, undefined, 'harsh');
    const { commits, reads } = await world.run().catch((error: unknown) => {
      throw new Error(`replay: npm run sim -- --swarm harsh --seed ${seed}`, { cause: error });
    });
    for (const [name, count] of Object.entries({ commits, reads, ...world.faults.harsh?.counts }))
      totals[name] = (totals[name] ?? 0) + count;
  }
  expect(Object.keys(totals).filter(name => totals[name] !== 0)).toEqual([
    'commits',
    'reads',
    'misdirects',
    'failedReads',
    'lostPageReads',
    'suspends',
    'leadersSuspended',
    'longPauses',
    'longStalls',
    'slowDisks',
    'slowNets',
    'wallsBehind',
  ]);
});
