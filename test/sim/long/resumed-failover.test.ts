/** The root service changes while an automatic failover stores the orders of cold tenants. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { ClusterStatus } from '../../../src/ops/cluster-status.ts';
import { promotionsParallel } from '../../../src/ops/auto-failover/limits.ts';
import { ColdRoles } from '../../../src/ops/role-change/cold-roles.ts';
import { SiteStore } from '../../../src/ops/site/site-store.ts';
import { SimObserver } from '../clusters/observer.ts';
import { enable, protect, untilArmed } from '../clusters/protected-runs.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

test('Z17: the next root service finishes it, and wakes none of them', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  await new SiteRoles({ tenants: promotionsParallel + 1, cools: true }, async world => {
    const { a, b, scheduler, names } = world;
    new SimObserver(scheduler);
    await protect(world, 'maximum-availability');
    await enable(world);
    await untilArmed(world, b);
    await scheduler.sleep(30_000);
    await world.untilCold();
    const concernsTenant = await world.concerns(names);
    const orders = vi.spyOn(ColdRoles.prototype, 'failOver').mockReturnValueOnce(new Promise(() => {}));
    world.kill(a);
    await world.eventually('the failover has begun', async () => orders.mock.calls.length > 0);
    world.kill(b);
    // On a large site, the other parts of the root service begin well after automatic failover.
    vi.spyOn(SiteStore.prototype, 'load').mockImplementationOnce(async function () {
      await scheduler.sleep(1_000);
      return this.load();
    });
    // They have begun by the time that the failover has listed the tenants to decide their order.
    vi.spyOn(ClusterStatus.prototype, 'tenants').mockImplementationOnce(async function (except) {
      await scheduler.sleep(2_000);
      return this.tenants(except);
    });
    const costs = await scheduler.costs.during(async () => {
      await world.start(b);
      await world.untilAll(b, 'are promoted', ({ role }) => role === 'PRIMARY');
    });
    expect(costs.filter(cost => cost.kind === 'open' && concernsTenant(cost))).toEqual([]);
    expect(orders).toHaveBeenCalledTimes(2);
    for (const name of names) await world.mustWrite(b, name);
  }).run();
});
