/** The tenants that clients wait for in a site's failover share the commits of their steps. */
import { expect, test } from 'vitest';
import { longSeeds } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

/**
 * A promotion takes six. The first tenant starts before the clients' demand is known, and takes its own.
 * The rest are for the site's journal, its catalogue and background work.
 */
const sysCommitsMax = 20;

test('a failover of 24 tenants in demand stays within its commits in sys', async () => {
  const runs = await runSeeds('demand', longSeeds('demand'));
  expect(unreached('demand', ...runs)).toEqual([]);
  for (const { 'commits in sys': commits } of runs) {
    expect(commits).toBeGreaterThan(0);
    expect(commits).toBeLessThanOrEqual(sysCommitsMax);
  }
});

testMutants('demand');
