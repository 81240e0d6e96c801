/** Each kind of large transaction, with and without auto-vacuum, and with a fault at each of its entries. */
import { expect, test } from 'vitest';
import { inShards } from '../../support/shards.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';

test('a reader sees all of a large transaction or none', { tags: ['sharded'] }, async () => {
  // These have two passes, and the last also a pointer map.
  const always = [2, 15];
  const others = Array.from({ length: 16 }, (_, seed) => seed).filter(seed => !always.includes(seed));
  const runs = await runSeeds('large-commits', [...always, ...inShards('large commits', others)]);
  expect(unreached('large-commits', ...runs)).toEqual([]);
});
