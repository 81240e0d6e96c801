/** Histories of SQL sessions, and the mutants that they catch. */
import { expect, onTestFinished, test } from 'vitest';
import { applyPatches } from './patch.ts';
import { sessionMutants } from './sessions/mutants.ts';
import { runSeeds, simulators } from './simulators.ts';
import { unreached } from './situations.ts';

test('twelve histories keep every invariant', async () => {
  const seeds = Array.from({ length: 12 }, (_, index) => index + 1);
  expect(unreached('sessions', ...(await runSeeds('sessions', seeds)))).toEqual([]);
});

test.each(sessionMutants)('the invariants catch it if $mistake', async ({ patch, caughtBy, seed }) => {
  onTestFinished(applyPatches([patch]));
  // Time is real, so on a busy machine a seed can take another course. A later one then shows the mistake.
  const runFromSeed = async (): Promise<void> => {
    for (let next = seed; next < seed + 300; next++) await simulators.sessions(next);
  };
  await expect(runFromSeed()).rejects.toThrow(caughtBy);
});
