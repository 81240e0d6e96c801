/** Many tenants on processors that take time: every outage ends, and its cost is linear. */
import { expect, test } from 'vitest';
import { OverloadWorld, outages } from '../overload/world.ts';
import { longSeeds } from '../seeds.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test.for(longSeeds('overload'))('npm run sim -- --swarm overload --seed %i', async seed => {
  const world = new OverloadWorld(seed);
  const { takeovers } = await world.run();
  // Saturated servers may keep all their leaders (N8).
  if (world.outage !== 'saturation') expect(takeovers).toBeGreaterThan(0);
  expect(unreached('overload', world.counts)).toEqual([]);
});

test('the seeds together choose every outage', () => {
  expect(longSeeds('overload').map(seed => new OverloadWorld(seed).outage)).toEqual(outages);
});

test('four times the tenants cost no more per tenant, and delay no client', async () => {
  const afterKill = (tenants: number) =>
    new OverloadWorld(1, undefined, { tenants, active: 6, slowdown: 3 }).run();
  const [few, many] = [await afterKill(300), await afterKill(1_200)];
  expect(many.workMsPerTenant).toBeLessThan(1.2 * few.workMsPerTenant);
  expect(many.activeMs).toBeLessThan(1.5 * few.activeMs);
});

testMutants('overload');
