/** Random failovers with overrides, and the mutants that they catch. */
import { expect, test } from 'vitest';
import { overrideMutants } from '../role/override-mutants.ts';
import { runOverrides } from '../role/override-run.ts';
import { longSeeds, seedCounts } from '../seeds.ts';

test(`${seedCounts.overrides.long} runs keep the invariants, and reach every outcome`, {
  tags: 'shard2',
}, () => {
  const reached = longSeeds('overrides').flatMap(seed => Object.keys(runOverrides({ seed })));
  const ofCascades = ['resumed behind a standby', 'returned behind a standby', 'replaced'];
  expect(new Set(reached)).toEqual(
    new Set(['decided', 'resumed', 'refused', 'returned', 'overridden', ...ofCascades]),
  );
});

test.for(Object.entries(overrideMutants))('the simulation notices when %s', ([, mutant]) => {
  expect(() => {
    for (const seed of longSeeds('overrides')) runOverrides({ seed, mutant });
  }).toThrow(/^W(8|10): /);
});
