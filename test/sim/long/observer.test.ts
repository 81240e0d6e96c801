/**
 * Automatic failover: random runs that reach every outcome, and a crash at every step of the main scenario.
 */
import { expect, test } from 'vitest';
import { runSeedRange } from '../command.ts';
import { runWithCrash } from '../observer/crash-run.ts';
import { longSeeds, seedCounts } from '../seeds.ts';
import { unreached } from '../situations.ts';

test(`${seedCounts.observer.long} runs keep X1 to X4, and reach every outcome`, async () => {
  const counts = await runSeedRange('observer', longSeeds('observer'));
  expect(unreached('observer', counts)).toEqual([]);
});

test('runs with the archive as the observer keep X1 to X4, X8 and X9', async () => {
  const counts = await runSeedRange('archive-observer', longSeeds('archive-observer'));
  expect(unreached('archive-observer', counts)).toEqual([]);
});

test('manual failovers and restarts keep X1 and X5', async () => {
  const counts = await runSeedRange('manual', longSeeds('manual'));
  expect(unreached('manual', counts)).toEqual([]);
});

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
  expect(await runSeedRange('observer', [88_201])).toMatchObject({ AUTO_FAILOVER_ENABLED: 2 });
});
