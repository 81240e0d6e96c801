/** Scripts about role changes of a whole site whose tenants are cold, and their mutants. */
import { expect, test } from 'vitest';
import { reversedSeeds } from '../direction.ts';
import { longSeeds } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('every script keeps its invariants', async () => {
  // The first seeds run each script on the fewest servers. The last interrupts the failover of a cluster.
  const runs = await runSeeds('site-roles', [...longSeeds('site-roles'), ...reversedSeeds(3, 6), 318]);
  expect(unreached('site-roles', ...runs)).toEqual([]);
});

testMutants('site-roles');
