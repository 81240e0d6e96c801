/** Each kind of large transaction, with and without auto-vacuum, and with a fault at each of its entries. */
import { expect, test } from 'vitest';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('a reader sees all of a large transaction or none', async () => {
  const seeds = Array.from({ length: 16 }, (_, seed) => seed);
  const runs = await runSeeds('large-commits', seeds);
  expect(unreached('large-commits', ...runs)).toEqual([]);
});

testMutants('large-commits');
