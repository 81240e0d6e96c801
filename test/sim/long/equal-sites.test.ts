/** It does not matter which site of a pair ran `init`. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { SiteStore } from '../../../src/ops/site/site-store.ts';
import { joinSites, untilBackedUp } from '../clusters/equal-sites-runs.ts';
import { signUp } from '../clusters/name-runs.ts';
import { findings, run, show, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const afterSwitchover = script =>
  new SiteRoles({ tenants: 1, hasArchive: false }, async world => {
    await joinSites(world, world.b);
    await script(world);
  }).run();

test.for(['ended', 'kept'])(
  'a site that replaces the first one continues the archive (old pairing %s)',
  old =>
    afterSwitchover(async world => {
      const { a, b, archive } = world;
      world.kill(a);
      if (old === 'ended') await succeed(b, 'standby unfollow a');
      await signUp(world, b, 'acme');
      await untilBackedUp(world, b, 'acme');
      const c = world.addSite('c');
      await c.bootstrap();
      await world.start(c);
      const credential = await world.call(b, 'standby-credential', { site: 'c' });
      await world.eventually('c follows', async () => !!(await world.call(c, 'standby-follow', credential)));
      await world.untilAll(c, 'follow', ({ standby }) => standby?.syncStatus === 'NORMAL');
      world.kill(c);
      await signUp(world, b, 'globex');
      await world.mustWrite(b, 'globex');
      await untilBackedUp(world, b, 'globex');
      world.kill(b);
      await world.start(c);
      await succeed(c, 'failover --all --primary-down');
      expect(await world.missing(c, 'globex')).toEqual([]);
      await signUp(world, c, 'initech');
      await untilBackedUp(world, c, 'initech');
      expect((await show(world, c, 'initech')).archive?.dest).toBe(archive.location);
    }),
);

test('the first site can still clear its default after the roles have been there and back', () =>
  afterSwitchover(async world => {
    const { a, scheduler } = world;
    await succeed(a, 'switchover --all');
    await world.call(a, 'archive-default', { dest: null });
    await scheduler.sleep(20_000);
    await world.call(a, 'tenant-create', { name: 'plain' });
    await scheduler.sleep(20_000);
    expect((await show(world, a, 'plain')).archive).toBeNull();
  }));

test('a failover reads the default that the first site had when the other last heard from it', () =>
  afterSwitchover(async world => {
    const { a, b, archive, network } = world;
    network.partition(a.hosts, b.hosts);
    await world.call(a, 'archive-default', { dest: null });
    await signUp(world, b, 'acme');
    await world.mustWrite(b, 'acme');
    await untilBackedUp(world, b, 'acme');
    world.kill(b);
    expect(await succeed(a, 'failover --all --primary-down')).toContain(`taken from ${archive.location}`);
    expect(await world.missing(a, 'acme')).toEqual([]);
  }));

test('a failover reads the archive of cold tenants that cooled while it was stopped', () =>
  new SiteRoles({ tenants: 3, cools: true }, async world => {
    const { a, b, network, scheduler } = world;
    await succeed(a, 'archive stop --all');
    await world.untilCold();
    network.partition(a.hosts, b.hosts);
    await succeed(a, 'archive start --all');
    for (const name of world.names) await world.mustWrite(a, name);
    await scheduler.sleep(15_000);
    world.kill(a);
    await succeed(b, 'failover --all --primary-down');
    scheduler.block(world.archive.become('unmounted'));
    for (const name of world.names) expect(await world.missing(b, name), name).toEqual([]);
  }).run());

test('a tenant that is created at an invited site before any role change is protected', () => {
  // The simulator has no TLS, so its sites pair by a credential. This stores what an invitation would.
  const { update } = SiteStore.prototype;
  const invited = vi.spyOn(SiteStore.prototype, 'update').mockImplementation(function (change, ...rest) {
    const marked = state => {
      const next = change(state);
      return next.pairings
        ? { ...next, pairings: next.pairings.map(each => ({ ...each, isMutual: true })) }
        : next;
    };
    return update.call(this, marked, ...rest);
  });
  onTestFinished(() => invited.mockRestore());
  return new SiteRoles({ tenants: 1, hasArchive: false }, async world => {
    const { a, b, archive, scheduler } = world;
    await joinSites(world, a);
    await succeed(b, 'tenant create acme');
    await scheduler.sleep(20_000);
    expect(await show(world, a, 'acme')).toMatchObject({ role: 'STANDBY' });
    expect((await show(world, b, 'acme')).archive?.dest).toBe(archive.location);
    world.kill(b);
    await succeed(a, 'failover --all --primary-down');
    expect(await show(world, a, 'acme')).toMatchObject({ role: 'PRIMARY' });
  }).run();
});

test('when a name was dropped and signed up again, the advice leads to the new customer', () =>
  afterSwitchover(async world => {
    const { a, b, scheduler } = world;
    world.kill(a);
    await succeed(b, 'tenant drop t0 --yes');
    await succeed(b, 'tenant create t0');
    const { incarnation } = await show(world, b, 't0');
    await untilBackedUp(world, b, 't0');
    world.kill(b);
    await world.start(a);
    await scheduler.sleep(60_000);
    const missing = (await findings(world, a)).find(({ problem }) => problem.includes('has no copy here'));
    expect.soft(missing?.nextStep).toMatch(/tenant drop t0 --force.*failover --all/);
    const { output } = await run(a, 'failover --all --primary-down');
    expect.soft(output).not.toContain('failover t0 --force');
    expect(output).toContain('tenant drop t0 --force');
    await succeed(a, 'tenant drop t0 --force');
    await succeed(a, 'failover --all --primary-down');
    expect(await show(world, a, 't0')).toMatchObject({ incarnation, role: 'PRIMARY' });
  }));
