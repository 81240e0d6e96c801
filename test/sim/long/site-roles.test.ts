/** Role changes of a whole site whose tenants are cold. */
import { expect, onTestFinished, test } from 'vitest';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { ArchiveReader } from '../../../src/archive/restore-reader.ts';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { ColdRoles } from '../../../src/ops/role-change/cold-roles.ts';
import { TenantHandlers } from '../../../src/ops/tenant-handlers.ts';
import { openHostStore } from '../../../src/replica/sites/host-store.ts';
import { totals } from '../clusters/costs.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { applyPatches, wrap } from '../patch.ts';

test.for([3, 20])(
  'a role change of %i tenants, and the first write after it, keep one budget',
  async tenants => {
    await new SiteRoles({ tenants, cools: true }, async world => {
      const { a, b, scheduler } = world;
      const isOfTenant = await world.concerns(world.names);
      for (const [site, kind, name] of [
        [b, 'switchover', 't0'],
        [a, 'failover', 't1'],
      ] as const) {
        await world.untilCold();
        if (kind === 'failover') world.kill(b);
        const change = totals(
          await scheduler.costs.during(() => world.changeRoles(site, { kind, overrides: ['primary'] })),
        );
        expect(change.open, kind).toBe(kind === 'failover' ? 1 : 0);
        expect(change.sysCommit, kind).toBeLessThanOrEqual(16);
        await scheduler.sleep(15_000);
        const costs = await scheduler.costs.during(async () =>
          expect(await world.write(site, name)).toBe(true),
        );
        const write = totals(costs.filter(cost => site.hosts.includes(cost.server) && isOfTenant(cost)));
        expect(write.open, kind).toBe(1);
        expect(write.archive, kind).toBeLessThanOrEqual(40);
        expect(write.flush, kind).toBeLessThanOrEqual(24);
      }
    }).run();
  },
);

test('after a handover the giver reports its source, and the archive stays complete', async () => {
  await new SiteRoles({ tenants: 1, cools: true }, async world => {
    const { a, b, scheduler } = world;
    await world.untilCold();
    await world.changeRoles(b, { kind: 'switchover' });
    await scheduler.sleep(20_000);
    const { incarnation, cold, standby, syncScn } = await world.call<TenantInfo>(a, 'tenant-show', {
      name: 't0',
    });
    expect({ cold, source: standby?.source }).toEqual({ cold: true, source: `SERVICE=${b.peerAddresses}` });
    const { host } = must(b.servers[0]?.serving, 'a server').parts;
    const store = await openHostStore(host, world.archive.location, 'read');
    const reader = new ArchiveReader({ store, clock: host.clock, identity: { incarnation } });
    await world.eventually(
      'the archive is complete',
      async () => (await reader.completeHead()).checkpointScn >= syncScn,
    );
  }).run();
});

test.for(['switchover', 'failover'] as const)(
  "a %s does not overrule a third site's later claim of a lower epoch",
  async kind => {
    await new SiteRoles({ tenants: 3, cools: true }, async world => {
      const { a, b } = world;
      await world.untilCold();
      await world.changeRoles(b, { kind: 'switchover' });
      if (kind === 'failover') world.kill(b);
      await world.changeRoles(a, { kind, overrides: ['primary'] });
      expect(await world.call(a, 'tenant-show', { name: 't0' })).toMatchObject({ roleEpoch: 3 });
      const fence = await world.claimAsThirdSite(a, 't0');
      expect([await world.write(a, 't0'), await world.write(a, 't1')]).toEqual([false, true]);
      await world.scheduler.sleep(10_000);
      expect((await fence.head()).owner).toMatchObject({ siteId: 'third' });
    }).run();
  },
);

test('Z10: a site whose orders are unanswered stops when the other site takes the tenants back', () =>
  new SiteRoles({ tenants: 3, cools: true }, async world => {
    const { a, b, scheduler } = world;
    await world.untilCold();
    world.network.partition(a.hosts, b.hosts);
    for (const site of [b, a]) {
      await world.changeRoles(site, { kind: 'failover', force: true });
      await scheduler.sleep(25_000);
    }
    expect(await world.call(a, 'tenant-show', { name: 't0' })).toMatchObject({ cold: true, roleEpoch: 3 });
    expect([await world.write(b, 't0'), await world.write(a, 't0')]).toEqual([false, true]);
  }).run());

test('Z9: tenants that a failover has only ordered refuse strong reads, and its repeat promotes them', () =>
  new SiteRoles({ tenants: 3, cools: true }, async world => {
    const { a, b, scheduler, archive } = world;
    await world.untilCold();
    // The first site then has the archive as its own destination, which a failover requires.
    await world.changeRoles(b, { kind: 'switchover' });
    world.network.partition(a.hosts, b.hosts);
    for (const name of ['t0', 't1']) {
      await world.mustWrite(b, name);
      await world.call(b, 'backup', { name });
    }
    world.kill(b);
    const interrupt = () => Promise.reject(new ObError('OBS_LOG_LEASE_LOST', { stream: 1 }));
    onTestFinished(applyPatches([wrap(ColdRoles.prototype, it => it.review, interrupt)]));
    // During the watch, the standbys could see in the archive that their primaries have woken, and wake too.
    const unwatched = wrap(
      TenantHandlers.prototype,
      it => it.activateStandby,
      (real, name, options, progress) => real(name, { ...options, skipsProbe: true }, progress),
    );
    onTestFinished(applyPatches([unwatched]));
    const request = { kind: 'failover', overrides: ['primary'] };
    const failOver = async () => (await world.changeRoles(a, request)).map(({ state }) => state);
    expect(await failOver()).toEqual(['failed', 'failed', 'done']);
    scheduler.block(archive.become('unmounted'));
    // A stale read would show the first row.
    expect(await world.missing(a, 't1')).toHaveLength(2);
    scheduler.block(archive.become('available'));
    expect(await failOver()).toEqual(['done', 'done', 'skipped']);
    scheduler.block(archive.become('unmounted'));
    for (const name of ['t0', 't1']) expect(await world.missing(a, name)).toEqual([]);
  }).run());
