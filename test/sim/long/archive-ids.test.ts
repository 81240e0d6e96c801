/** A site uses no location that is empty or holds another archive. */
import { expect, test } from 'vitest';
import { archiveIdSeeds } from '../clusters/archive-id-runs.ts';
import { reversedSeeds } from '../direction.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('an archive has an identity, as a directory and as a bucket', async () => {
  const seeds = Array.from({ length: archiveIdSeeds }, (_, index) => index + 1);
  const runs = await runSeeds('archive-ids', [...seeds, ...reversedSeeds(5)]);
  expect(unreached('archive-ids', ...runs)).toEqual([]);
});

testMutants('archive-ids');
