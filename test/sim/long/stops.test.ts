/** Clean stops of a pair with automatic failover, and switchovers that lose a site. */
import { expect, test } from 'vitest';
import { runSeeds } from '../simulators.ts';
import { testMutants } from '../swarm-tests.ts';

test('no stop and no lost switchover leaves a tenant without a primary', async () => {
  expect(await runSeeds('stops', [1, 2, 3, 4, 5, 6, 7, 8, 9, 10])).toHaveLength(10);
});

test('a lost taker of cold tenants and a cut link leave no tenant without a primary', async () => {
  expect(await runSeeds('stops', [11, 12, 13, 14])).toHaveLength(4);
});

testMutants('stops');
