/** Each mutant is caught by the invariant that it names. */
import { expect, test } from 'vitest';
import { allMutants } from '../mutants.ts';
import { tryMutant } from '../mutation.ts';

for (const mutant of allMutants) {
  const { swarm, mistake } = mutant;
  test(`${swarm} notices when ${mistake}`, async () => {
    const { isCaught, said } = await tryMutant(swarm, mutant);
    expect(isCaught, said).toBe(true);
  });
}
