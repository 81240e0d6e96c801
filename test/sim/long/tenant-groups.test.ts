/** Tenant groups: random runs, and a crash at every step of a switchover and of a failover. */
import { expect, test } from 'vitest';
import { testSwarm } from '../swarm-tests.ts';
import { runCrash, victims } from '../tenant-groups/runs.ts';

testSwarm('tenant-groups');

const cases = ['switchover', 'failover'].flatMap(kind =>
  ['network', 'both'].flatMap(transport => Object.keys(victims).map(victim => ({ kind, transport, victim }))),
);

test.for(cases)('a $kind over $transport survives $victim at every step', crash => {
  let step = 0;
  while (runCrash({ ...crash, step })) step += 1;
  expect(step).toBeGreaterThan(50);
});
