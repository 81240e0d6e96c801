/** Cold tenants under a protection policy. */
import { expect, test } from 'vitest';
import { runSeedRange } from '../command.ts';
import { unreached } from '../situations.ts';

test('cold tenants fail over without loss, again and again', { tags: 'shard3' }, async () => {
  const counts = await runSeedRange('protected', [1, 2, 3, 4]);
  expect(counts).toMatchObject({ seeds: 4, violations: 0 });
  // Those seeds have only single servers, and never kill the site that was cut off.
  expect(unreached('protected', counts, await runSeedRange('protected', [25]))).toEqual([]);
});
