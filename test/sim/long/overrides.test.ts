/** Random failovers with overrides, and the mutants that they catch. */
import { expect, test } from 'vitest';
import { overrideMutants } from '../role/override-mutants.ts';
import { runOverrides } from '../role/override-run.ts';
import { longSeeds, seedCounts } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';

test(`${seedCounts.overrides.long} runs keep the invariants, and reach every outcome`, async () => {
  expect(unreached('overrides', ...(await runSeeds('overrides', longSeeds('overrides'))))).toEqual([]);
});

test.for(Object.entries(overrideMutants))('the simulation notices when %s', ([, mutant]) => {
  expect(() => {
    for (const seed of longSeeds('overrides')) runOverrides({ seed, mutant });
  }).toThrow(/^W(8|10): /);
});
