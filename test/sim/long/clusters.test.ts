/** Two whole sites under seeded faults, and a check that the seeds reach the role changes. */
import { expect, test } from 'vitest';
import { reversedSeeds } from '../direction.ts';
import { longSeeds, seedCounts } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';

const seeds = seedCounts.clusters.long;

test(`${seeds} seeds of two whole sites keep every guarantee`, async () => {
  const runs = await runSeeds('clusters', [...longSeeds('clusters'), ...reversedSeeds(1, 2, 3, 4)]);
  expect(unreached('clusters', ...runs)).toEqual([]);
});

test('clean stops, starts and switchovers pause writes only briefly', async () => {
  const runs = await runSeeds('planned', [...longSeeds('planned'), ...reversedSeeds(1)]);
  expect(unreached('planned', ...runs)).toEqual([]);
});

test('tenants cool and wake under faults', async () => {
  const runs = await runSeeds('cold', [...longSeeds('cold'), ...reversedSeeds(1)]);
  expect(unreached('cold', ...runs)).toEqual([]);
});

test('the last survivor keeps its commits, and the lost members stay out', async () => {
  const runs = await runSeeds('survivor', longSeeds('survivor'));
  expect(unreached('survivor', ...runs)).toEqual([]);
});
