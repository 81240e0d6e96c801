/**
 * Automatic failover: random runs that reach every outcome, and a crash at every step of the main scenario.
 */
import { expect, test } from 'vitest';
import { inShards } from '../../support/shards.ts';
import { runSeedRange } from '../command.ts';
import { runWithCrash } from '../observer/crash-run.ts';
import { longSeeds, seedCounts } from '../seeds.ts';

/** The least number of times that each must happen in a thousand runs. */
const coverage: Readonly<Record<string, number>> = {
  'acknowledged writes': 10_000,
  'replies refused without the lease': 500,
  'revocations with others block': 50,
  'revocations with others leave': 50,
  'revocations with others promote': 50,
  'abandoned revocations': 10,
  'promotions of synchronous tenants': 200,
  'promotions of bounded tenants': 50,
  'promotions of asynchronous tenants': 20,
  'promotions at A': 20,
  'promotions that were not confirmed': 5,
  'losses of bounded tenants': 5,
  'losses of asynchronous tenants': 5,
  'waivers at the observer': 100,
  'waivers at a site': 100,
  readmissions: 200,
  AUTO_FAILOVER_REINSTATED: 20,
  AUTO_FAILOVER_DISABLED: 100,
  AUTO_FAILOVER_WOULD_FAIL_OVER: 5,
  'switchovers to A': 3,
  'switchovers to B': 20,
  'switchovers to C': 5,
  rollbacks: 2,
  'changes of the sys leader': 200,
  "changes of a tenant's leader": 50,
  'crashes at a step': 100,
  'lost journals': 30,
  'jumps of a wall clock': 30,
  'runs with one grantor': 50,
  'sites lost for good': 50,
};

test(`${seedCounts.observer.long} runs keep X1 to X4, and reach every outcome`, {
  tags: 'shard2',
}, async () => {
  const counts = await runSeedRange('observer', longSeeds('observer'));
  for (const [outcome, least] of Object.entries(coverage))
    expect
      .soft(counts[outcome] ?? 0, outcome)
      .toBeGreaterThanOrEqual((least * seedCounts.observer.long) / 1_000);
});

test('manual failovers and restarts keep X1 and X5', async () => {
  const counts = await runSeedRange('manual', longSeeds('manual'));
  for (const outcome of [
    'manual failovers',
    'revocations for a manual failover',
    'restarts on the lease',
    'restarts that wait',
  ])
    expect.soft(counts[outcome], outcome).toBeGreaterThan(5);
});

const modes = ['maximum-protection', 'maximum-availability', 'bounded-rpo', 'maximum-performance'] as const;

test.for(inShards('observer crashes', modes))(
  'a failover in %s survives a crash at every step',
  async mode => {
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
  },
);

test('an interrupted enable ends by itself if the observer has lost its journal', async () => {
  expect(await runSeedRange('observer', [88_201])).toMatchObject({ AUTO_FAILOVER_ENABLED: 2 });
});
