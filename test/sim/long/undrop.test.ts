/** An undropped tenant is a whole tenant, also for a site that missed the undrop. Two sites under virtual time. */
import { expect, test } from 'vitest';
import { routeTableOf } from '../../../src/client/route-table-core.ts';
import { findTarget } from '../../../src/client/routing.ts';
import { run, show, succeed, untilFollowed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const play = (options, script) =>
  new SiteRoles({ tenants: 1, hasRoutes: true, ...options }, async world => {
    await world.scheduler.sleep(3_000);
    await script(world);
  }).run();

const routesAt = site => site.servers[0].serving.routes.feed.routes.all();

/** The tenant that a proxy takes for t0, if it has these outdated routes beside those of site a. */
async function ownerBeside(world, stale) {
  await world.scheduler.sleep(2_000);
  const target = findTarget(routeTableOf([routesAt(world.a), stale]), 't0', null);
  return target.identity ?? target;
}

async function createAgain(world) {
  await succeed(world.a, 'tenant create t0');
  return (await show(world, world.a, 't0')).incarnation;
}

test('two tenants take a name in turns, and the routes of a site that is down never keep it', () =>
  play({}, async world => {
    const { a, b } = world;
    const { incarnation: first } = await show(world, a, 't0');
    await succeed(a, 'tenant drop t0 --yes');
    const second = await createAgain(world);
    for (const [leaving, returning] of [
      [second, first],
      [first, second],
      [second, first],
    ]) {
      await world.eventually('b follows', async () => (await show(world, b, 't0')).incarnation === leaving);
      await world.scheduler.sleep(5_000);
      // A site that has been primary also has what its tenant supersedes.
      const stale = [routesAt(b), { ...routesAt(b), tenants: withClaims(routesAt(b), routesAt(a)) }];
      world.kill(b);
      await succeed(a, 'tenant drop t0 --yes');
      await succeed(a, `tenant undrop t0 --incarnation ${returning}`);
      for (const routes of stale) expect(await ownerBeside(world, routes)).toBe(returning);
      await world.start(b);
    }
    await untilFollowed(world, a, b, 't0');
  }));

const withClaims = ({ tenants }, primary) =>
  tenants.map(route => ({
    ...route,
    supersedes: primary.tenants.find(({ identity }) => identity === route.identity)?.supersedes,
  }));

test.for(['drop', 'erase'])('a new tenant supersedes an undropped one after its %s', removal =>
  play({}, async world => {
    const { a, b } = world;
    await succeed(a, 'tenant drop t0 --yes');
    await succeed(a, 'tenant undrop t0');
    await untilFollowed(world, a, b, 't0');
    await world.scheduler.sleep(2_000);
    const stale = { ...routesAt(b), tenants: withClaims(routesAt(b), routesAt(a)) };
    world.kill(b);
    await run(a, `tenant ${removal} t0 --yes`);
    const next = await createAgain(world);
    expect(await ownerBeside(world, stale)).toBe(next);
  }),
);

test.for([
  { command: 'failover t0 --primary-down', cools: false, undrops: 1, writes: true },
  { command: 'failover --all --primary-down', cools: false, undrops: 2, writes: false },
  { command: 'failover --all --primary-down', cools: true, undrops: 1, writes: true },
  { command: 'failover --all --primary-down', cools: false, undrops: 2, writes: true, waitsMs: 60_000 },
  { command: 'failover t0 --primary-down', cools: true, undrops: 1, writes: false },
])('a standby that missed an undrop fails over: %o', ({ command, cools, undrops, writes, waitsMs = 0 }) =>
  play({ cools }, async world => {
    const { a, b, scheduler } = world;
    if (cools) await world.untilCold();
    world.kill(b);
    for (let count = 0; count < undrops; count += 1) {
      await succeed(a, 'tenant drop t0 --yes');
      await succeed(a, 'tenant undrop t0');
    }
    if (writes) await world.mustWrite(a, 't0');
    await scheduler.sleep(15_000);
    world.kill(a);
    await world.start(b);
    // Meanwhile the standby reads the new epoch from the archive.
    await scheduler.sleep(waitsMs);
    await succeed(b, command);
    expect(await world.write(b, 't0')).toBe(true);
    expect(await world.missing(b, 't0')).toEqual([]);
    await world.start(a);
    expect(await world.write(a, 't0')).toBe(false);
    await world.eventually('a rejoins', async () => (await run(a, 'reinstate --all')).exitCode === 0);
    await untilFollowed(world, b, a, 't0');
    expect(await succeed(b, 'tenant list --dropped')).not.toContain('t0');
  }),
);

test('a standby with commits that the undrop lost is refused, and is told what opens it', () =>
  play({}, async world => {
    const { a, b, archive, scheduler } = world;
    await scheduler.sleep(5_000);
    await archive.become('unmounted');
    await untilFollowed(world, a, b, 't0');
    world.kill(b);
    await succeed(a, 'tenant drop t0 --force');
    await archive.become('available');
    expect((await run(a, 'tenant undrop t0')).output).toContain('may not have been archived');
    await world.mustWrite(a, 't0');
    await scheduler.sleep(15_000);
    world.kill(a);
    await world.start(b);
    expect((await run(b, 'failover t0')).output).toMatch(/OBS_ROLE_CLAIM_LOST.*failover t0 --force/s);
    expect(await world.write(b, 't0')).toBe(false);
  }));

test('a standby that has read an undrop from the archive keeps its promise to claim there', () =>
  play({}, async world => {
    const { a, b, archive, scheduler } = world;
    await scheduler.sleep(30_000);
    world.kill(b);
    await succeed(a, 'tenant drop t0 --yes');
    await succeed(a, 'tenant undrop t0');
    await world.mustWrite(a, 't0');
    await scheduler.sleep(15_000);
    world.kill(a);
    archive.fail('read-only', [b]);
    await world.start(b);
    await scheduler.sleep(60_000);
    expect((await show(world, b, 't0')).roleEpoch).toBe(world.firstEpoch + 1);
    const { output } = await run(b, 'failover t0 --primary-down');
    world.network.partition(a.hosts, b.hosts);
    await world.start(a);
    await world.mustWrite(a, 't0');
    expect(await world.write(b, 't0'), output).toBe(false);
    expect(output).toContain('The primary can restart without this site');
  }));

test('a standby that has not yet learned its primary fails over after a missed undrop', () =>
  play({}, async world => {
    const { a, b, network, scheduler } = world;
    await succeed(a, 'tenant create new');
    const standby = () => b.servers[0].serving.parts.registry.find('new')?.leadership;
    while (!standby()?.pull.pairedArchive) await scheduler.sleep(0.2);
    network.partition(a.hosts, b.hosts);
    await scheduler.sleep(2_000);
    expect(standby().role.view().row.primary).toBeNull();
    world.kill(b);
    await succeed(a, 'tenant drop new --yes');
    await succeed(a, 'tenant undrop new');
    await scheduler.sleep(2_000);
    world.kill(a);
    network.heal();
    await world.start(b);
    // The failover's checks outlast the wait after which a standby begins to read its primary's archive.
    await succeed(b, 'failover --all --primary-down');
    expect(await show(world, b, 'new')).toMatchObject({ role: 'PRIMARY', roleEpoch: 3 });
  }));
