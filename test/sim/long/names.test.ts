/** A name has one owner across a pairing and its archive, on two whole sites under virtual time. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { routeTableOf } from '../../../src/client/route-table-core.ts';
import { findTarget } from '../../../src/client/routing.ts';
import { RoleBatch } from '../../../src/ops/role-change/role-batch.ts';
import {
  archivedCustomer,
  codeOf,
  repeatedSignUps,
  signUp,
  signUpsDuringSwitchover,
} from '../clusters/name-runs.ts';
import { findings, run, show, succeed, takeStep, untilFollowed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const play = (options, script) =>
  new SiteRoles({ tenants: 1, hasRoutes: true, ...options }, async world => {
    await world.scheduler.sleep(3_000);
    await script(world);
  }).run();

const routesAt = site => site.servers[0].serving.routes.feed.routes.all();
const create = (world, site, name, more = {}) => codeOf(world.call(site, 'tenant-create', { name, ...more }));

test('a lost tenant is superseded, closed and replaced by a standby', () =>
  play({}, async world => {
    const { a, b } = world;
    await repeatedSignUps(world);
    const { incarnation } = await show(world, b, 'lost');
    const table = routeTableOf([routesAt(a), routesAt(b)]);
    expect(findTarget(table, 'lost', null)).toEqual({ identity: incarnation, copy: null });
    expect((await findings(world, b)).filter(({ subject }) => subject === 'lost')).toEqual([]);
    await succeed(b, 'failover --all --primary-down');
    // It has its own row, and lacks that of its successor.
    expect(await world.missing(a, 'lost')).toHaveLength(1);
    expect((await run(a, 'reinstate lost')).output).toContain('tenant export lost');
    expect((await findings(world, a)).filter(({ subject }) => subject === 'lost')).toMatchObject([
      { nextStep: expect.stringContaining('tenant export lost') },
    ]);
    for (const line of ['status', 'status --json', 'status lost', 'status lost --json']) {
      const { exitCode, output } = await run(a, line);
      expect(output, line).not.toContain('failover lost');
      expect(output, line).toContain('tenant export lost');
      expect(exitCode, line).toBe(4);
    }
    await takeStep(world, a, 'lost', 'tenant drop lost --force');
    await world.eventually(
      'a follows',
      async () => (await show(world, a, 'lost')).incarnation === incarnation,
    );
    await succeed(b, 'tenant drop lost --yes');
    expect(await create(world, b, 'lost')).toBe('done');
    await untilFollowed(world, b, a, 't0');
  }));

test('a name that the other site has just taken is refused, also at the site that follows nothing', () =>
  play({ hasArchive: false }, async world => {
    const { a, b } = world;
    expect(await create(world, a, 'ours')).toBe('done');
    expect(await create(world, b, 'ours')).toBe('OBS_SERVER_TENANT_EXISTS');
    expect(await create(world, b, 'theirs')).toBe('done');
    expect(await create(world, a, 'theirs')).toBe('OBS_SERVER_TENANT_EXISTS');
    expect(await create(world, a, 'theirs', { ifNotExists: true })).toBe('done');
    expect(await codeOf(show(world, a, 'theirs'))).toBe('OBS_SERVER_NO_SUCH_TENANT');
    world.kill(b);
    expect(await create(world, a, 'theirs')).toBe('OBS_SERVER_TENANT_EXISTS');
    expect(await create(world, a, 'free')).toBe('done');
  }));

test('a tenant that only the archive has keeps its name, also while the archive is unavailable', () =>
  play({}, async world => {
    const { a, b, archive } = world;
    world.kill(b);
    await archivedCustomer(world, 'acme');
    world.kill(a);
    await world.start(b);
    await succeed(b, 'failover t0 --primary-down');
    expect(await codeOf(signUp(world, b, 'acme'))).toBe('OBS_SIGN_UP_NOT_RECOVERED');
    expect((await run(b, 'tenant create acme')).output).toContain('failover --all');
    const other = { name: 'acme', from: `${archive.location}?tenant=t0` };
    expect(await codeOf(world.call(b, 'restore', other))).toBe('OBS_SERVER_TENANT_EXISTS');
    await archive.become('unmounted');
    expect(await create(world, b, 'acme')).toBe('OBS_SERVER_TENANT_EXISTS');
    await signUp(world, b, 'globex');
    await archive.become('available');
    await world.call(b, 'restore', { name: 'acme', from: `${archive.location}?tenant=acme` });
    expect(await world.missing(b, 'acme')).toEqual([]);
  }));

test('a tenant whose archive has no backup yet can be created again', () =>
  play({}, async world => {
    const { a, b, archive, scheduler } = world;
    world.kill(b);
    archive.failingKeys = /\/backup\//;
    await signUp(world, a, 'acme');
    await scheduler.sleep(8_000);
    world.kill(a);
    archive.failingKeys = null;
    await world.start(b);
    expect((await run(b, 'failover --all --primary-down')).output).toMatch(/acme +failed/);
    await signUp(world, b, 'acme');
    await succeed(b, 'failover --all --primary-down');
  }));

test('a tenant that is created again supersedes the routes of a standby site that is down', () =>
  play({}, async world => {
    const { a, b } = world;
    const stale = routesAt(b);
    world.kill(b);
    await succeed(a, 'tenant drop t0 --force');
    await create(world, a, 't0');
    await world.scheduler.sleep(2_000);
    const { incarnation } = await show(world, a, 't0');
    expect(findTarget(routeTableOf([routesAt(a), stale]), 't0', null)).toMatchObject({
      identity: incarnation,
    });
  }));

test.for(['there', 'back'])('a switchover of all tenants %s takes along those that sign up meanwhile', way =>
  play({ tenants: 4 }, async world => {
    if (way === 'back') await succeed(world.b, 'switchover --all');
    await world.scheduler.sleep(5_000);
    const [from, to] = way === 'back' ? [world.b, world.a] : [world.a, world.b];
    const outcomes = await signUpsDuringSwitchover(world, from, to);
    expect(outcomes.filter(({ state }) => state !== 'done')).toEqual([]);
    await world.mustWrite(to, outcomes.find(({ tenant }) => tenant.startsWith('of-')).tenant);
  }),
);

test.for([
  ['takes the newcomer along if the link has healed', true, 0, /late +done/],
  ['says so if the link stays cut', false, 4, /new tenants.* incomplete .*did not respond/],
] as const)('a switchover of all tenants that loses the old site at its end %s', ([, heals, code, row]) =>
  play({ hasArchive: false }, async world => {
    const { a, b, network, scheduler } = world;
    const { run: runBatch } = Object.getOwnPropertyDescriptors(RoleBatch.prototype);
    const spy = vi.spyOn(RoleBatch.prototype, 'run').mockImplementationOnce(async function (...all) {
      const outcomes = await runBatch.value.apply(this, all);
      network.partition(a.hosts, b.hosts);
      await create(world, a, 'late');
      await create(world, b, 'own');
      await scheduler.sleep(30_000);
      if (heals) network.heal();
      return outcomes;
    });
    onTestFinished(() => spy.mockRestore());
    const { exitCode, output } = await run(b, 'switchover --all');
    expect(output).toMatch(row);
    expect(exitCode, output).toBe(code);
  }),
);

test('a sign-up token moves with its template, ahead of the other tokens, and can still be revoked', () =>
  play({ tenants: 2 }, async world => {
    const { a, b } = world;
    const tokensAtB = async () => {
      await world.scheduler.sleep(3_000);
      return (await world.call(b, 'token-list')).map(({ name }) => name);
    };
    await succeed(a, 'token create admin');
    for (const name of world.names)
      await succeed(a, `token create of-${name} --scope sign-up --template ${name}`);
    expect(await tokensAtB()).toEqual([]);
    await succeed(b, 'switchover t0');
    expect(await tokensAtB()).toEqual(['of-t0']);
    await world.call(a, 'token-revoke', { name: 'of-t0' });
    expect(await tokensAtB()).toEqual([]);
  }));
