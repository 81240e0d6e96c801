/** A few seeds of each simulator. One that has no more in `long/` must reach its situations here. */
import { expect, test } from 'vitest';
import { quickSeeds, seedCounts, type Swarm } from './seeds.ts';
import { runSeeds } from './simulators.ts';
import { unreached } from './situations.ts';

for (const swarm of Object.keys(seedCounts) as Swarm[]) {
  if (swarm === 'clusters' || seedCounts[swarm].quick === 0) continue;
  test(`${seedCounts[swarm].quick} seeds of ${swarm} keep every invariant`, async () => {
    const runs = await runSeeds(swarm, quickSeeds(swarm));
    expect(runs).toHaveLength(seedCounts[swarm].quick);
    if (seedCounts[swarm].long === 0) expect(unreached(swarm, ...runs)).toEqual([]);
  });
}

test('a situation that is absent, or too rare in all runs together, is reported', () => {
  expect(unreached('leases', { restarts: 0 }, { restarts: 1 })).toEqual(['stretchedLeases: 0, not 1']);
  expect(unreached('manual', { 'manual failovers': 2 }, { 'manual failovers': 3 })).toContain(
    'manual failovers: 5, not 6',
  );
});
