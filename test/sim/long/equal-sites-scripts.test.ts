/** Scripts that run at the site that ran `init` and at the one that joined, and their mutants. */
import { expect, test } from 'vitest';
import { longSeeds } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('every script holds in both directions', async () => {
  expect(unreached('equal-sites', ...(await runSeeds('equal-sites', longSeeds('equal-sites'))))).toEqual([]);
});

testMutants('equal-sites');
