/** What wakes a tenant, or keeps it warm, while its other copy is away or belongs to another tenant. */
import { expect, onTestFinished, test } from 'vitest';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { ObError } from '../../../src/base/errors.ts';
import { ColdKeeper } from '../../../src/ops/cold/keeper.ts';
import type { Site } from '../clusters/server.ts';
import { succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { applyPatches, wrap } from '../patch.ts';

const show = (world: SiteRoles, site: Site, name = 't0'): Promise<TenantInfo> =>
  world.call(site, 'tenant-show', { name });

test('the standby of a dropped tenant does not wake a new tenant of that name', () =>
  new SiteRoles({ tenants: 1, cools: true }, async world => {
    const { a, b, scheduler } = world;
    await world.call(a, 'tenant-drop', { name: 't0', force: true });
    await world.call(a, 'tenant-create', { name: 't0', rootPassword: 'secret' });
    await scheduler.sleep(30_000);
    const costs = await scheduler.costs.during(() => scheduler.sleep(60_000));
    expect(await show(world, b)).toMatchObject({ standby: { syncStatus: 'PRIMARY TENANT DROPPED' } });
    expect(costs.filter(({ kind }) => kind === 'open')).toEqual([]);
    expect(await show(world, a)).toMatchObject({ cold: true });
  }).run());

test('a synchronous tenant stays warm without its standby, and another ships its log without a site poll', () =>
  new SiteRoles({ tenants: 2, cools: true }, async world => {
    const { a, b, scheduler } = world;
    await world.call(a, 'tenant-protection', { name: 't1', mode: 'maximum-availability' });
    await world.untilCold();
    for (const name of world.names) await world.mustWrite(a, name);
    await scheduler.sleep(1_000);
    world.kill(b);
    for (const name of world.names) await world.mustWrite(a, name);
    await scheduler.sleep(45_000);
    expect((await show(world, a, 't1')).staysWarm).toMatch(/its standby is away, and its protection mode/);
    const primary = await show(world, a);
    expect(primary).toMatchObject({ cold: true, followers: [{ connected: false }] });
    expect(primary.followers[0].ackedLsn).toBeLessThan(primary.log.endLsn);

    const noSitePoll = wrap(
      ColdKeeper.prototype,
      it => it.askSite,
      (_real, address) => Promise.reject(new ObError('OBS_PEER_UNREACHABLE', { address, why: 'a test' })),
    );
    onTestFinished(applyPatches([noSitePoll]));
    await world.start(b);
    await world.eventually(
      't0 is shipped',
      async () => (await show(world, b)).log.endLsn >= primary.log.endLsn,
    );
  }).run());

test('a role entry that a read wrote after a handover keeps the old primary fenced, with nothing lost', () =>
  new SiteRoles({ tenants: 1, cools: true }, async world => {
    const { a, b, archive, scheduler } = world;
    await world.untilCold();
    await succeed(b, 'switchover --all');
    await scheduler.sleep(6_000);
    world.kill(a);
    await archive.become('unmounted');
    await world.eventually('t0 is read', async () => (await world.missing(b, 't0')).length === 0);
    await scheduler.sleep(30_000);
    world.kill(b);
    await archive.become('available');
    await world.start(a);
    await scheduler.sleep(10_000);
    await succeed(a, 'failover --all --primary-down');
    await world.start(b);
    await scheduler.sleep(30_000);
    expect(await succeed(a, 'failover t0 --certificate')).toContain('lost: nothing');
    const { nextStep } = await show(world, b);
    expect(nextStep).toMatch(/none is a transaction.* obstandby reinstate t0/);
  }).run());
