/**
 * Automatic failover: random runs that reach every outcome, and a crash at every step of the main scenario.
 */
import { expect, test } from 'vitest';
import { runWithCrash } from '../observer/crash-run.ts';
import { runSeeds } from '../simulators.ts';
import { testSwarm } from '../swarm-tests.ts';

testSwarm('observer');
testSwarm('archive-observer');
testSwarm('manual');
testSwarm('rearming');

const modes = ['maximum-protection', 'maximum-availability', 'bounded-rpo', 'maximum-performance'] as const;

test.for(modes)('a failover in %s survives a crash at every step', async mode => {
  const crashed = new Set<string>();
  for (const isLong of [false, true])
    for (let step = 1; ; step += 1) {
      const party = await runWithCrash({ mode, step, isLong }).catch((error: unknown) => {
        throw new Error(JSON.stringify({ mode, step, isLong }), { cause: error });
      });
      if (party === null) break;
      crashed.add(party);
    }
  expect(crashed).toEqual(new Set(['A', 'B', 'observer']));
});

test('an interrupted enable ends by itself if the observer has lost its journal', async () => {
  expect(await runSeeds('observer', [88_201])).toMatchObject([{ AUTO_FAILOVER_ENABLED: 2 }]);
});
