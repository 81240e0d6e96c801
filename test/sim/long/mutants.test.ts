/** Each mutant is caught by the invariant that it names. */
import { expect, test } from 'vitest';
import { inShards } from '../../support/shards.ts';
import { allMutants } from '../mutants.ts';
import { tryMutant } from '../mutation.ts';

for (const mutant of inShards('mutants', allMutants)) {
  const { swarm, mistake } = mutant;
  test(`${swarm} notices when ${mistake}`, async () => {
    const { isCaught, said } = await tryMutant(swarm, mutant);
    expect(isCaught, said).toBe(true);
  });
}
