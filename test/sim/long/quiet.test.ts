/** Standbys of idle tenants under seeded faults. */
import { expect, test } from 'vitest';
import { longSeeds, seedCounts } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';

test(`${seedCounts.quiet.long} runs never understate lag, and come to rest`, async () => {
  expect(unreached('quiet', ...(await runSeeds('quiet', longSeeds('quiet'))))).toEqual([]);
});
