/** A few seeds of the simulators that are cheap. `long/` runs all simulators until they reach their situations. */
import { expect, test } from 'vitest';
import { quickCounts, quickSeeds } from './seeds.ts';
import { runSeeds } from './simulators.ts';
import { unreached } from './situations.ts';

test.for(Object.entries(quickCounts))('%s keeps every invariant with %i seeds', async ([swarm, count]) => {
  expect(await runSeeds(swarm, quickSeeds(swarm))).toHaveLength(count);
});

test('a situation that is absent, or too rare in all runs together, is reported', () => {
  expect(unreached('leases', { restarts: 0 }, { restarts: 1 })).toEqual(['stretchedLeases: 0, not 1']);
  expect(unreached('manual', { 'manual failovers': 2 }, { 'manual failovers': 3 })).toContain(
    'manual failovers: 5, not 6',
  );
});
