/** The archives of idle tenants, and the mutants of those and of the pruning of manifests. */
import { expect, test } from 'vitest';
import { reachSituations } from '../seeds.ts';
import { testMutants } from '../swarm-tests.ts';

test('archives of idle tenants vouch only for what they have', async () => {
  const runs = await reachSituations('idle-archives');
  expect(runs.filter(({ vouched, watched }) => vouched === 0 || watched === 0)).toEqual([]);
});

testMutants('idle-archives');
testMutants('pruning');
