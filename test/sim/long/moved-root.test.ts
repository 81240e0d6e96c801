/** A role change of a whole site outlasts the root service that began it. */
import { expect, test } from 'vitest';
import { reversedSeeds } from '../direction.ts';
import { longSeeds } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('W27: the next root service finishes the command, unless it was cancelled', async () => {
  const runs = await runSeeds('moved-root', [...longSeeds('moved-root'), ...reversedSeeds(2)]);
  expect(unreached('moved-root', ...runs)).toEqual([]);
});

testMutants('moved-root');
