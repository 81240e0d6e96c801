/** Known mistakes put back into a copy of the sources: the simulation must find each of them. */
import { expect, test } from 'vitest';
import { idleArchiveMutants } from '../idle-archives/mutants.ts';
import { tryMutant } from '../mutation.ts';

test.for(idleArchiveMutants)('the simulation finds an archive that $mistake', async mutant => {
  const { seed, said, isCaught } = await tryMutant(mutant, 'idle-archives');
  expect({ seed, said, isCaught }).toMatchObject({ isCaught: true });
});
