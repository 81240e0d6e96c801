/** A site keeps its most recently used tenants warm, and moves them cheaply. */
import { expect, test } from 'vitest';
import { reversedSeeds } from '../direction.ts';
import { longSeeds } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('the warm set outlasts guests, and loses nothing in a role change', async () => {
  const runs = await runSeeds('warm-set', [...longSeeds('warm-set'), ...reversedSeeds(2)]);
  expect(unreached('warm-set', ...runs)).toEqual([]);
});

testMutants('warm-set');
