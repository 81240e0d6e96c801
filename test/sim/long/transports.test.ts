/** Sites that share only an archive do everything that paired sites do, with one command for all tenants. */
import { mkdirSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { SiteInfo } from '../../../src/api/site/site-types.ts';
import { SiteArchives } from '../../../src/replica/leader/known-archives.ts';
import { SimRandom } from '../../support/sim/random.ts';
import {
  archivePath,
  findings,
  namesAt,
  run,
  show,
  succeed,
  untilFollowed,
} from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { TransportStory } from '../clusters/transport-runs.ts';
import { longSeeds } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('W40, W41: the same story over the network, a bucket and a directory', async () => {
  expect(unreached('transports', ...(await runSeeds('transports', longSeeds('transports'))))).toEqual([]);
});

/** Site b follows the tenants t0 and t1 in the directory of site a. */
const apart = (script: (world: SiteRoles, story: TransportStory) => Promise<void>, sizes = [1, 1]) =>
  new SiteRoles({ tenants: 0, sizes, hasArchive: false, isLone: true }, async world => {
    const story = new TransportStory(world, 'directory', new SimRandom(1));
    await story.follow(2);
    for (const name of story.names) await untilFollowed(world, world.a, world.b, name);
    await script(world, story);
  });

async function switchOver(from, to): Promise<void> {
  await succeed(from, 'switchover --all --to-standby');
  await succeed(to, 'switchover --all --to-primary');
}

const pairingsAt = async (world: SiteRoles, site) =>
  (await world.call<SiteInfo>(site, 'site-status')).pairings;

test('a failover after a switchover and back does not look for its former source', () =>
  apart(async (world, { names }) => {
    const { a, b } = world;
    for (const [from, to] of [
      [a, b],
      [b, a],
    ]) {
      await switchOver(from, to);
      for (const name of names) await untilFollowed(world, to, from, name);
    }
    world.kill(a);
    await world.scheduler.sleep(5_000);
    const inspect = vi.spyOn(SiteArchives.prototype, 'inspect');
    onTestFinished(() => inspect.mockRestore());
    await succeed(b, 'failover t0 --plan');
    expect(inspect.mock.calls.map(([name]) => name)).not.toContain(`${world.archive.location}?tenant=t0`);
  }).run());

test('sites with an archive each switch over and back', () =>
  apart(async (world, { names }) => {
    const { a, b } = world;
    const other = `${archivePath(world)}-b`;
    mkdirSync(other);
    await succeed(b, `archive default ${other}`);
    await switchOver(a, b);
    await world.scheduler.sleep(15_000);
    expect((await show(world, a, 't0')).nextStep).toContain('standby follow --archive URI');
    await succeed(a, `standby follow --archive ${other}`);
    for (const name of names) await untilFollowed(world, b, a, name);
    await world.untilAll(a, 'need nothing', ({ nextStep }) => nextStep === null);
    await switchOver(b, a);
    for (const name of names) await untilFollowed(world, a, b, name);
    await world.untilAll(b, 'need nothing', ({ nextStep }) => nextStep === null);
  }).run());

test('the old primary follows no unrelated site, and what it unfollows stays so', () =>
  apart(async (world, story) => {
    const { a, b, archive, scheduler } = world;
    await switchOver(a, b);
    await world.eventually('a follows the archive', async () => (await pairingsAt(world, a)).length === 1);
    const stranger = world.addSite('x');
    await world.start(stranger);
    await world.eventually('x is ready', async () => (await run(stranger, 'status')).exitCode === 0);
    await succeed(stranger, `archive default ${archive.location}`);
    await world.call(stranger, 'tenant-create', { name: 'foreign', rootPassword: 'secret' });
    await scheduler.sleep(20_000);
    expect([await namesAt(world, a), await findings(world, a)]).toEqual([story.names, []]);
    await succeed(a, `standby unfollow ${archive.location}`);
    await succeed(a, 'standby source t0 --none');
    world.kill(a);
    await world.start(a);
    await scheduler.sleep(40_000);
    expect([await pairingsAt(world, a), (await show(world, a, 't0')).standby?.source]).toEqual([[], null]);
  }).run());

test('a cluster names its standby site, and stops relying on it when it is silent', () =>
  apart(
    async (world, story) => {
      const { a, b } = world;
      await story.untilProtected();
      expect((await run(a, 'status')).output).toContain('Survives the loss of a site: yes');
      for (const { serving } of a.servers) expect(serving?.parts.host.siteNames.all()[b.id]).toBe('b');
      world.kill(b);
      await world.scheduler.sleep(50_000);
      expect((await run(a, 'status')).output).toContain('The standby at b has stopped reporting');
    },
    [3, 1],
  ).run());

test('a reinstated copy learns of a drop that happened while its site was down', () =>
  apart(async world => {
    const { a, b, archive } = world;
    archive.fail('silent', [a]);
    await world.mustWrite(a, 't0');
    world.kill(a);
    archive.heal();
    await succeed(b, 'failover --all --primary-down');
    await world.scheduler.sleep(10_000);
    await succeed(b, 'tenant drop t0 --yes');
    await world.start(a);
    await world.eventually('a follows the archive', async () => (await pairingsAt(world, a)).length === 1);
    await world.scheduler.sleep(5_000);
    expect(await succeed(a, 'reinstate --all')).toContain('lost transactions: 1');
    await world.eventually('the drop arrives', async () =>
      (await findings(world, a)).some(({ nextStep }) => nextStep.includes('tenant drop t0 --force')),
    );
  }).run());

test('a group switches over, fails over and is reinstated through the archive', () =>
  apart(async (world, { names }) => {
    const { a, b, archive } = world;
    for (const site of [a, b]) await succeed(site, 'group create shop t0 t1');
    await switchOver(a, b);
    for (const name of names) await untilFollowed(world, b, a, name);
    archive.fail('silent', [b]);
    await world.mustWrite(b, 't0');
    world.kill(b);
    archive.heal();
    await succeed(a, 'failover --all --primary-down');
    await world.start(b);
    await world.eventually('t0 is fenced', async () => (await show(world, b, 't0')).fenced === true);
    await succeed(b, 'reinstate --all');
    await world.mustWrite(a, 't0');
    await world.eventually(
      'only the lost row is missing',
      async () => (await world.missing(b, 't0')).length === 1,
    );
    await switchOver(a, b);
  }).run());

test('the archive of a dead primary does not hide that a paired standby gets no log', () =>
  new SiteRoles({ tenants: 1 }, async world => {
    await untilFollowed(world, world.a, world.b, 't0');
    world.kill(world.a);
    await world.scheduler.sleep(25_000);
    expect((await show(world, world.b, 't0')).standby).toMatchObject({
      syncStatus: 'CHECK NETWORK',
      transport: null,
    });
  }).run());

test.each([2, 8])('following an archive costs the same with %i idle tenants', tenants =>
  new SiteRoles({ tenants: 0, hasArchive: false, isLone: true }, async world => {
    const story = new TransportStory(world, 'directory', new SimRandom(1));
    await story.follow(tenants);
    await story.untilProtected();
    await world.scheduler.sleep(60_000);
    const costs = await world.scheduler.costs.during(() => world.scheduler.sleep(60_000));
    const billed = costs.filter(
      ({ server, kind, what }) => server === 'b1' && kind === 'archive' && /^(put|list)/.test(what),
    );
    expect(billed.length).toBeGreaterThan(0);
    expect(billed.length).toBeLessThanOrEqual(64);
  }).run(),
);

test('a paired old primary that followed its archive for lack of a link returns to the network', () =>
  new SiteRoles({ tenants: 1 }, async world => {
    const { a, b, network, scheduler } = world;
    network.partition(a.hosts, b.hosts);
    await world.call(a, 'tenant-create', { name: 'late', rootPassword: 'secret' });
    await world.eventually(
      'it is archived',
      async () => !!(await show(world, a, 'late')).archive?.lastBackupTime,
    );
    await scheduler.sleep(5_000);
    world.kill(a);
    await succeed(b, 'failover --all --primary-down');
    await world.start(a);
    const transport = async () => (await show(world, a, 'late')).standby?.transport;
    await world.eventually('it follows the archive', async () => (await transport()) === 'archive');
    network.heal();
    await world.eventually('it follows the network', async () => (await transport()) === 'network');
  }).run());

test('the old primary follows the new tenants of a site that was rebuilt', () =>
  apart(async (world, { names }) => {
    const { a, b, archive, scheduler } = world;
    await switchOver(a, b);
    for (const name of names) await untilFollowed(world, b, a, name);
    world.kill(b);
    await succeed(a, 'failover --all --primary-down');
    const rebuilt = world.addSite('x');
    await world.start(rebuilt);
    await world.eventually('x is ready', async () => (await run(rebuilt, 'status')).exitCode === 0);
    await succeed(rebuilt, `standby follow --archive ${archive.location}`);
    for (const name of names) await untilFollowed(world, a, rebuilt, name);
    await switchOver(a, rebuilt);
    await world.call(rebuilt, 'tenant-create', { name: 'late', rootPassword: 'secret' });
    await scheduler.sleep(40_000);
    world.kill(rebuilt);
    await succeed(a, 'failover --all --primary-down');
    expect(await namesAt(world, a)).toContain('late');
    expect((await show(world, a, 'late')).role).toBe('PRIMARY');
  }).run());

testMutants('transports');
