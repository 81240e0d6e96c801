/** A restart needs either the standby or the archive, and a failover needs the archive. */
import { expect, test } from 'vitest';
import { firstRoundSeeds } from '../clusters/two-of-three.ts';
import { runSeedRange } from '../command.ts';

test('two of three decide, for cold and for warm tenants', { tags: 'shard1' }, async () => {
  const seeds = Array.from({ length: firstRoundSeeds }, (_, index) => index + 1);
  expect(await runSeedRange('two-of-three', seeds)).toMatchObject({ seeds: seeds.length, violations: 0 });
});
