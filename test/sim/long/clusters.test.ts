/** Two whole sites under seeded faults, and a check that the seeds reach the role changes. */
import { expect, test } from 'vitest';
import { runSeedRange } from '../command.ts';
import { longSeeds, seedCounts } from '../seeds.ts';
import { unreached } from '../situations.ts';

const seeds = seedCounts.clusters.long;

test(`${seeds} seeds of two whole sites keep every guarantee`, { tags: 'shard4' }, async () => {
  const counts = await runSeedRange('clusters', longSeeds('clusters'));
  expect(counts).toMatchObject({ seeds, violations: 0 });
  expect(unreached('clusters', counts)).toEqual([]);
});

test('clean stops, starts and switchovers pause writes only briefly', { tags: 'shard1' }, async () => {
  const counts = await runSeedRange('planned', longSeeds('planned'));
  expect(counts).toMatchObject({ seeds: seedCounts.planned.long, violations: 0 });
  expect(unreached('planned', counts)).toEqual([]);
});

test('tenants cool and wake under faults', { tags: 'shard3' }, async () => {
  const counts = await runSeedRange('cold', longSeeds('cold'));
  expect(counts).toMatchObject({ seeds: seedCounts.cold.long, violations: 0 });
  expect(unreached('cold', counts)).toEqual([]);
});

test('the last survivor keeps its commits, and the lost members stay out', { tags: 'shard2' }, async () => {
  const counts = await runSeedRange('survivor', longSeeds('survivor'));
  expect(counts).toMatchObject({ seeds: seedCounts.survivor.long, violations: 0 });
  expect(unreached('survivor', counts)).toEqual([]);
});
