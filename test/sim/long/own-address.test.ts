/** A site gets the address of its dead partner, as a restarted container does. */
import { expect, test } from 'vitest';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import { runCommand } from '../clusters/cli.ts';
import type { Site } from '../clusters/server.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const servingAt = (site: Site) => must(site.servers[0].serving, 'a server');

async function run(site: Site, line: string): Promise<void> {
  const { exitCode, output } = await runCommand(servingAt(site), line.split(' '));
  expect(exitCode, output).toBe(0);
}

async function takeAddress(world: SiteRoles, survivor: Site, dead: Site): Promise<void> {
  await world.scheduler.sleep(5_000);
  for (const site of world.sites) world.kill(site);
  world.network.misdirected.set(dead.hosts[0], survivor.hosts[0]);
  await world.start(survivor);
  await world.scheduler.sleep(12_000);
}

test.each([
  { survivor: 'b', dead: 'a', cools: false },
  { survivor: 'b', dead: 'a', cools: true },
  { survivor: 'a', dead: 'b', cools: true },
] as const)(
  'site $survivor fails over, and keeps its partner (cold tenants: $cools)',
  ({ cools, ...names }) =>
    new SiteRoles({ tenants: 2, cools }, async world => {
      const [survivor, dead] = [world[names.survivor], world[names.dead]];
      if (dead === world.b) await run(dead, 'switchover --all');
      if (cools) await world.untilCold();
      await takeAddress(world, survivor, dead);
      const { pairings } = servingAt(survivor).parts.site.control();
      expect(pairings).toMatchObject([{ id: dead.id, from: dead.servers[0].peerAddress }]);
      for (const line of ['failover t0', 'failover --all']) await run(survivor, `${line} --primary-down`);
      for (const name of world.names) await world.mustWrite(survivor, name);

      world.network.misdirected.clear();
      await world.start(dead);
      await world.untilAll(dead, 'give way', ({ role, fenced }) => role === 'STANDBY' || fenced === true);
    }).run(),
);

test('a standby under another name fails over too, and one beside its source still follows', () =>
  new SiteRoles({ tenants: 1, hasArchive: false }, async world => {
    const { a, b } = world;
    await run(b, 'standby unfollow a');
    await world.call(a, 'tenant-create', { name: 'shop', rootPassword: 'secret' });
    const source = (site: Site, name: string) =>
      `SERVICE=${site.servers[0].peerAddress} USER=root@${name} PASSWORD=secret`;
    await world.call(b, 'standby-create', { name: 'copy', source: source(a, 'shop') });
    await world.call(b, 'standby-create', { name: 'twin', source: source(b, 'copy') });
    await takeAddress(world, b, a);
    await run(b, 'failover copy --primary-down');
    await world.eventually(
      'the twin follows',
      async () => (await world.call<TenantInfo>(b, 'tenant-show', { name: 'twin' })).roleEpoch === 2,
    );
  }).run());

test('a primary that an earlier release has stored as its own standby does not wait for itself', () =>
  new SiteRoles({ tenants: 1 }, async world => {
    const { a } = world;
    const { tenantId } = await world.call<TenantInfo>(a, 'tenant-show', { name: 't0' });
    const { store } = servingAt(a).parts.host;
    const [{ route }] = await store.followers(tenantId);
    await store.rememberFollower(tenantId, { site: a.id, address: a.servers[0].peerAddress, route });
    world.kill(a);
    await world.start(a);
    await world.scheduler.sleep(10_000);
    expect(await world.write(a, 't0')).toBe(true);
  }).run());
