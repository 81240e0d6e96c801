/** Tenant groups: random runs, and a crash at every step of a switchover and of a failover. */
import { expect, test } from 'vitest';
import { inShards } from '../../support/shards.ts';
import { longSeeds, seedCounts } from '../seeds.ts';
import { runCrash, runRandom, victims } from '../tenant-groups/runs.ts';

test(`${seedCounts['tenant-groups'].long} runs keep the invariants, and reach every outcome`, {
  tags: 'shard3',
}, () => {
  const reached = longSeeds('tenant-groups').flatMap(seed => Object.keys(runRandom(seed)));
  expect(new Set(reached)).toEqual(new Set(['switchovers', 'failovers', 'losses', 'reinstated']));
});

const cases = ['switchover', 'failover'].flatMap(kind =>
  ['network', 'both'].flatMap(transport => Object.keys(victims).map(victim => ({ kind, transport, victim }))),
);

test.for(inShards('tenant groups', cases))(
  'a $kind over $transport survives $victim at every step',
  crash => {
    let step = 0;
    while (runCrash({ ...crash, step })) step += 1;
    expect(step).toBeGreaterThan(50);
  },
);
