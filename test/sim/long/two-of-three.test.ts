/** A restart needs either the standby or the archive, and a failover needs the archive. */
import { expect, test } from 'vitest';
import { firstRoundSeeds } from '../clusters/two-of-three.ts';
import { runSeedRange } from '../command.ts';
import { unreached } from '../situations.ts';

test('two of three decide, for cold and for warm tenants', { tags: 'shard1' }, async () => {
  const seeds = Array.from({ length: firstRoundSeeds }, (_, index) => index + 1);
  const counts = await runSeedRange('two-of-three', seeds);
  expect(counts).toMatchObject({ seeds: seeds.length, violations: 0 });
  // The first round has only single servers.
  expect(unreached('two-of-three', counts, await runSeedRange('two-of-three', [23]))).toEqual([]);
});
