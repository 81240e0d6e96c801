/** A few seeds of the whole-site simulation. `long/clusters.test.ts` runs more. */
import { expect, test } from 'vitest';
import { runSeedRange } from './command.ts';
import { quickSeeds, seedCounts } from './seeds.ts';

const seeds = seedCounts.clusters.quick;

test(`${seeds} seeds of two whole sites keep every guarantee`, async () => {
  expect(await runSeedRange('clusters', quickSeeds('clusters'))).toMatchObject({ seeds, violations: 0 });
});
