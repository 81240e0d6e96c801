/** A few seeds of the whole-site simulation. `long/clusters.test.ts` runs more. */
import { expect, test } from 'vitest';
import { quickSeeds, seedCounts } from './seeds.ts';
import { runSeeds } from './simulators.ts';

const seeds = seedCounts.clusters.quick;

test(`${seeds} seeds of two whole sites keep every guarantee`, async () => {
  expect(await runSeeds('clusters', quickSeeds('clusters'))).toHaveLength(seeds);
});
