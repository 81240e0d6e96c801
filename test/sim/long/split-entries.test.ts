/** A failover in the middle of a large commit. */
import { expect, test } from 'vitest';
import { longSeeds } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('W32: after each group of a split entry, the sites fail over, rejoin and count the loss', async () => {
  const runs = await runSeeds('split-entries', longSeeds('split-entries'));
  expect(unreached('split-entries', ...runs)).toEqual([]);
});

testMutants('split-entries');
