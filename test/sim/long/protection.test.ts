/** Random runs of three sites with protection modes, and the mutants that they catch. */
import { expect, test } from 'vitest';
import { protectionMutants } from '../role/protection-mutants.ts';
import { runProtection } from '../role/protection-run.ts';
import { longSeeds, seedCounts } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';

test(`${seedCounts.protection.long} runs keep the invariants, and reach every verdict`, async () => {
  expect(unreached('protection', ...(await runSeeds('protection', longSeeds('protection'))))).toEqual([]);
});

test.for(Object.entries(protectionMutants))('the simulation notices when %s', ([, mutant]) => {
  expect(() => {
    for (const seed of longSeeds('protection', 3_000)) runProtection({ seed, mutant });
  }).toThrow(/^P[1-4]: /);
});

test('a failover forced at a site that is stuck in a switchover takes the archived rest of its epoch', () => {
  expect(() => runProtection({ seed: 4_793 })).not.toThrow();
});
