/** Each wait for the archive in roles and fencing, with a store that answers every request after 3 s (W31). */
import { expect, test } from 'vitest';
import { untilBackedUp } from '../clusters/equal-sites-runs.ts';
import { codeOf, signUp } from '../clusters/name-runs.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const latencyMs = 3_000;

const onColdSites = script =>
  new SiteRoles({ tenants: 3, cools: true }, async world => {
    await world.scheduler.sleep(15_000);
    await world.untilCold();
    await script(world);
  }).run();

test('a cold tenant wakes after a restart without a refusal', () =>
  onColdSites(async world => {
    const { a, archive, scheduler } = world;
    world.kill(a);
    await world.start(a);
    await scheduler.sleep(20_000);
    archive.latencyMs = latencyMs;
    expect(await world.write(a, 't0')).toBe(true);
  }));

test.for(['switchover', 'failover'])('a tenant that a %s has left cold does not open past a claim', kind =>
  onColdSites(async world => {
    const { a, b, archive, scheduler } = world;
    if (kind === 'failover') world.kill(a);
    await scheduler.sleep(15_000);
    await world.changeRoles(b, { kind, overrides: ['primary'] });
    await world.claimAsThirdSite(b, 't1');
    archive.latencyMs = latencyMs;
    expect(await world.write(b, 't1')).toBe(false);
    await world.mustWrite(b, 't2');
  }),
);

test('a sign-up and a failover learn of a customer that only the archive has', () =>
  onColdSites(async world => {
    const { a, b, archive } = world;
    world.kill(b);
    await signUp(world, a, 'acme');
    await world.mustWrite(a, 'acme');
    await untilBackedUp(world, a, 'acme');
    world.kill(a);
    archive.latencyMs = latencyMs;
    await world.start(b);
    expect(await codeOf(world.call(b, 'tenant-create', { name: 'acme' }))).toBe('OBS_SERVER_TENANT_EXISTS');
    const outcomes = await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    expect(Object.fromEntries(outcomes.map(({ tenant, state }) => [tenant, state]))).toEqual({
      acme: 'done',
      t0: 'done',
      t1: 'done',
      t2: 'done',
    });
    await world.mustWrite(b, 'acme');
    expect(await world.missing(b, 'acme')).toEqual([]);
  }));

test('a decision to open without the archive does not cover one that is back but slow', () =>
  new SiteRoles({ tenants: 2, isLone: true }, async world => {
    const { a, b, archive, scheduler } = world;
    await scheduler.sleep(10_000);
    archive.fail('silent', [a]);
    world.kill(a);
    await scheduler.sleep(15_000);
    await world.start(a);
    await scheduler.sleep(12_000);
    await world.call(a, 'site-open');
    await world.claimAsThirdSite(b, 't0', a);
    world.kill(a);
    archive.heal();
    archive.latencyMs = latencyMs;
    await scheduler.sleep(15_000);
    await world.start(a);
    for (let attempt = 0; attempt < 10; attempt += 1) expect(await world.write(a, 't0')).toBe(false);
    await world.mustWrite(a, 't1');
  }).run());
