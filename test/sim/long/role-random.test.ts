/**
 * Random runs of three sites: crashes, cut links, lost answers, dead archives, commands everywhere; then an
 * operator.
 */
import { expect, test } from 'vitest';
import { runRandom } from '../role/random-run.ts';
import { runScenario } from '../role/scenario.ts';
import { crashMutants } from '../role/seeded-mutants.ts';
import type { Mutant } from '../role/world.ts';
import { seedsFrom } from '../seeds.ts';
import { testSwarm } from '../swarm-tests.ts';

testSwarm('switchovers');
testSwarm('failovers');
testSwarm('stalls');
testSwarm('absent');
testSwarm('mistaken');
testSwarm('overrides');

test('a seed decides everything: run twice it ends the same', () => {
  for (const seed of seedsFrom(5_000, 10)) {
    const run = { seed, failover: seed % 2 === 0 };
    expect(runRandom(run)).toBe(runRandom(run));
  }
});

function crashEverywhere(mutant: Mutant): void {
  for (const transport of ['network', 'archive', 'both'] as const)
    for (const form of transport === 'archive' ? ['two commands'] : ['one command', 'two commands'])
      for (const recovery of ['resume', 'rollback at A', 'B never returns'] as const)
        for (const site of ['A', 'B'])
          for (const at of seedsFrom(1, 40))
            runScenario({ form, transport, recovery, mutant, crash: { site, at, when: 'after' } });
}

test.for(crashMutants)('a crash at some step shows when $mistake', ({ inModel, caughtBy }) => {
  expect(() => crashEverywhere(inModel as Mutant)).toThrow(caughtBy);
});
