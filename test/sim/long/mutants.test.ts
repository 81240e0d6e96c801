/** Each mutant is caught by the invariant that it names. */
import { expect, test } from 'vitest';
import { inShards } from '../../support/shards.ts';
import { runSimCommand } from '../command.ts';
import { allMutants } from '../mutants.ts';
import { tryMutant } from '../mutation.ts';

for (const mutant of inShards('mutants', allMutants)) {
  const { swarm, mistake } = mutant;
  test(`${swarm} notices when ${mistake}`, async () => {
    if (
      [
        'clusters',
        'planned',
        'protected',
        'survivor',
        'cold',
        'site-roles',
        'two-of-three',
        'archive-ids',
      ].includes(swarm)
    ) {
      const summary = await runSimCommand('--mutants', '--swarm', swarm, '--only', mistake);
      expect(summary).toEqual({ mutants: 1, caught: 1 });
    } else {
      const { isCaught, said } = await tryMutant(swarm, mutant);
      expect(isCaught, said).toBe(true);
    }
  });
}
