/** Tenant groups: random runs, and a crash at every step of a switchover and of a failover. */
import { expect, test } from 'vitest';
import { longSeeds, seedCounts } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { runCrash, victims } from '../tenant-groups/runs.ts';

test(`${seedCounts['tenant-groups'].long} runs keep the invariants, and reach every outcome`, async () => {
  expect(
    unreached('tenant-groups', ...(await runSeeds('tenant-groups', longSeeds('tenant-groups')))),
  ).toEqual([]);
});

const cases = ['switchover', 'failover'].flatMap(kind =>
  ['network', 'both'].flatMap(transport => Object.keys(victims).map(victim => ({ kind, transport, victim }))),
);

test.for(cases)('a $kind over $transport survives $victim at every step', crash => {
  let step = 0;
  while (runCrash({ ...crash, step })) step += 1;
  expect(step).toBeGreaterThan(50);
});
