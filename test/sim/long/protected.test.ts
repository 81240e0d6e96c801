/** Cold tenants under a protection policy. */
import { expect, test } from 'vitest';
import { runSeedRange } from '../command.ts';

test('cold tenants fail over without loss, again and again', { tags: 'shard3' }, async () => {
  expect(await runSeedRange('protected', [1, 2, 3, 4])).toMatchObject({ seeds: 4, violations: 0 });
});
