/** One log stream among many on each server (`group/crowd.ts`). */
import { expect, test } from 'vitest';
import { longSeeds, seedCounts } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';

test(`${seedCounts.crowded.long} crowded seeds keep every invariant, and leaders resume after an expired lease`, async () => {
  expect(unreached('crowded', ...(await runSeeds('crowded', longSeeds('crowded'))))).toEqual([]);
});
