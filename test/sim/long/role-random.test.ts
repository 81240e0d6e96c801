/**
 * Random runs of three sites: crashes, cut links, lost answers, dead archives, commands everywhere; then an
 * operator.
 */
import { expect, test } from 'vitest';
import { InvariantBroken } from '../role/invariants/all.ts';
import { mutants } from '../role/mutants.ts';
import { runRandom } from '../role/random-run.ts';
import { type Form, type Recovery, runScenario } from '../role/scenario.ts';
import type { Mutant } from '../role/world.ts';
import { longSeeds, seedCounts } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';

const seeds = (from: number, count: number): number[] =>
  Array.from({ length: count }, (_, index) => from + index);

function runSeed(seed: number, failover: boolean, mutant?: Mutant): string {
  try {
    return runRandom({ seed, failover, ...(mutant === undefined ? {} : { mutant }) });
  } catch (error) {
    if (!(error instanceof InvariantBroken))
      throw new Error(`seed ${seed}, failover ${failover}`, { cause: error });
    throw new InvariantBroken(`seed ${seed}, failover ${failover}: ${error.message}`);
  }
}

test(`three sites keep the role invariants through ${seedCounts.switchovers.long} runs of switchovers under faults`, async () => {
  expect(unreached('switchovers', ...(await runSeeds('switchovers', longSeeds('switchovers'))))).toEqual([]);
});

test(`three sites keep the role invariants through ${seedCounts.failovers.long} runs with failovers under faults`, async () => {
  expect(unreached('failovers', ...(await runSeeds('failovers', longSeeds('failovers'))))).toEqual([]);
});

test('a seed decides everything: run twice it ends the same', () => {
  for (const seed of seeds(5_000, 20)) {
    expect(runSeed(seed, seed % 2 === 0)).toBe(runSeed(seed, seed % 2 === 0));
  }
});

/** The first way in which a broken role manager is noticed, or null. */
function caught(mutant: Mutant): string | null {
  const attempts = [
    ...crashScenarios(mutant),
    // The first two seeds are rare runs: one uses a lost cancellation, and one fails over on another site's seal.
    ...[544, 3157, ...seeds(1, 400)].flatMap(seed => [
      () => runSeed(seed, false, mutant),
      () => runSeed(seed, true, mutant),
      // The third site is promoted in every fourth run.
      () => runSeed(4 * seed, true, mutant),
    ]),
  ];
  for (const attempt of attempts) {
    try {
      attempt();
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  }
  return null;
}

function crashScenarios(mutant: Mutant): (() => unknown)[] {
  const recoveries: readonly Recovery[] = ['resume', 'rollback at A', 'B never returns'];
  const forms: readonly Form[] = ['one command', 'two commands'];
  return (['network', 'archive', 'both'] as const).flatMap(transport =>
    forms.flatMap(form =>
      recoveries.flatMap(recovery =>
        ['A', 'B'].flatMap(site =>
          seeds(1, 40).map(at => () => {
            if (form === 'one command' && transport === 'archive') return;
            runScenario({ form, transport, recovery, mutant, crash: { site, at, when: 'after' } });
          }),
        ),
      ),
    ),
  );
}

for (const [bug, mutant] of Object.entries(mutants)) {
  test(`the simulation notices when ${bug}`, () => {
    expect(caught(mutant)).toMatch(/W[1-9]|invariant broken/);
  });
}
