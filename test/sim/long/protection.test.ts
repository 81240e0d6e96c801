/** Random runs of three sites with protection modes, and the mutants that they catch. */
import { expect, test } from 'vitest';
import { runProtection } from '../role/protection-run.ts';
import { testSwarm } from '../swarm-tests.ts';

testSwarm('protection');

test('a failover forced at a site that is stuck in a switchover takes the archived rest of its epoch', () => {
  expect(() => runProtection({ seed: 4_793 })).not.toThrow();
});
