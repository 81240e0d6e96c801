/** What the overview and `status` say after losses, outages, restarts and role changes. */
import { readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { ClusterEvent } from '../../../src/api/cluster/event-types.ts';
import { operations as rows, runOperation } from '../../../src/api/operations.ts';
import { inlineBytesMax, quietAuditMs } from '../../../src/archive/limits.ts';
import { eventText } from '../../../src/client/event-text.ts';
import { audited } from '../../../src/ops/events/audit.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { executeAt } from '../clusters/clients.ts';
import { servingAt } from '../clusters/cold-sites.ts';
import { overviewAt, untilCalm } from '../clusters/overview.ts';
import type { Site } from '../clusters/server.ts';
import { archivePath, run, succeed } from '../clusters/site-commands.ts';
import { SiteRoles, type SiteRolesOptions, unlessRefused } from '../clusters/site-roles.ts';
import { longSeeds } from '../seeds.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

const story = (
  name: string,
  options: Partial<SiteRolesOptions>,
  script: (world: SiteRoles) => Promise<void>,
) =>
  test(name, () => {
    const world = new SiteRoles({ tenants: 2, hasRoutes: true, ...options }, script);
    world.scheduler.waitsForFiles = true;
    return world.run();
  });

const causesAt = async (site: Site) =>
  (await run(site, 'status')).output.match(/^(CRITICAL|WARNING): .*/gm) ?? [];

async function writeFor(world: SiteRoles, site: Site, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    await world.mustWrite(site, 't0');
    await world.scheduler.sleep(1_000);
  }
}

const evidence: Record<string, (world: SiteRoles) => Promise<unknown>> = {
  'a failed restore': async ({ a, archive }) =>
    expect((await run(a, `restore copy --from ${archive.location}?tenant=t7`)).exitCode).not.toBe(0),
  'a listing': world => unlessRefused(world.call(world.a, 'archive-list', { name: 't7' })),
};

for (const cools of [false, true])
  for (const [what, notice] of Object.entries(evidence))
    story(
      `after ${what} of one removed tenant, each yes of a ${cools ? 'cold' : 'warm'} one can be restored`,
      { tenants: 8, isLone: true, cools },
      async world => {
        await world.scheduler.sleep(cools ? 60_000 : 15_000);
        removeArchived(world, /^tenant-/);
        await notice(world);
        await world.scheduler.sleep(20_000);
        const { tenants } = await overviewAt(world.a);
        const promised = tenants.filter(({ survival }) => survival.mistake.verdict === 'yes');
        // The log is still there, so the archivers store it again.
        expect(promised.length).toBeGreaterThanOrEqual(7);
        for (const { name } of promised) {
          await succeed(world.a, `restore ${name}_copy --from ${world.archive.location}?tenant=${name}`);
          expect(await world.missing(world.a, name)).toEqual([]);
        }
      },
    );

/** Removes the archived objects or directories whose paths match. */
function removeArchived(world: SiteRoles, pattern: RegExp): void {
  const path = archivePath(world);
  for (const name of readdirSync(path, { recursive: true, encoding: 'utf8' }))
    if (pattern.test(name)) rmSync(join(path, name), { recursive: true, force: true });
}

const segments = /^tenant-[^/]+\/round-/;

// An archiver stores lost log again, but cannot continue a chain that has a hole.
for (const [what, pattern, verdict, coldMs] of [
  ['directories', /^tenant-/, 'yes', 15_000],
  ['backups and log', /^tenant-[^/]+\/(backup|round-)/, 'yes', 15_000],
  ['log segments', segments, 'yes', 15_000],
  ['log segments that had passed an audit', segments, 'yes', 150_000],
  ['newest manifests', /^tenant-[^/]+\/manifest\/(?!0+[12]$)/, 'yes', 15_000],
  ['second manifests', /^tenant-[^/]+\/manifest\/0+2$/, 'no', 150_000],
] as const)
  story(
    `a site with only cold tenants notices the loss of their ${what}`,
    { tenants: 2, isLone: true, cools: true },
    async world => {
      const { a, b, archive, scheduler } = world;
      await scheduler.sleep(15_000);
      // Only a large segment has an object of its own.
      const bytes = new SimRandom(1).bytes(2 * inlineBytesMax);
      for (const name of world.names) {
        await world.mustWrite(a, name);
        await executeAt(servingAt(a)[0], name, 'CREATE TABLE large AS SELECT ? AS bytes', bytes);
      }
      await world.untilAll(a, 'are cold', ({ cold }) => cold === true);
      await scheduler.sleep(coldMs);
      removeArchived(world, pattern);
      await scheduler.sleep(90_000);
      for (const { name, survival } of (await overviewAt(a)).tenants) {
        expect(survival.mistake.verdict, survival.mistake.reason).toBe(verdict);
        if (verdict === 'no') continue;
        await succeed(b, `restore ${name} --from ${archive.location}?tenant=${name}`);
        expect(await world.missing(b, name)).toEqual([]);
      }
    },
  );

story(
  'an unchanged cold tenant is inspected once, and then only listed',
  { tenants: 2, isLone: true, cools: true },
  async world => {
    const { a, scheduler } = world;
    await world.untilAll(a, 'are cold', ({ cold }) => cold === true);
    const requestsIn = async (minutes: number) => {
      const costs = await scheduler.costs.during(() => scheduler.sleep(minutes * quietAuditMs));
      const count = (pattern: RegExp) => costs.filter(({ what }) => pattern.test(what)).length;
      return { listings: count(/^audit$/), inspections: count(/^inspection$/), others: count(/ tenant-/) };
    };
    await scheduler.sleep(15_000);
    const { inspections } = await requestsIn(3);
    expect(inspections).toBeGreaterThan(0);
    expect(inspections / world.names.length).toBeLessThanOrEqual(15);
    const later = await requestsIn(10);
    expect(later).toMatchObject({ inspections: 0, others: 0 });
    expect(later.listings).toBeOneOf([9, 10]);
  },
);

for (const isLone of [false, true])
  story(
    `a restore that fails at a site that shares ${isLone ? 'only an archive' : 'a link'} ends the primary's yes`,
    { isLone },
    async world => {
      const { a, b, archive, scheduler } = world;
      await (isLone ? followArchive(world) : untilCalm(world));
      await world.mustWrite(a, 't0');
      await succeed(a, 'backup t0');
      // No audit finds this, because every object is still listed.
      const path = archivePath(world);
      for (const name of readdirSync(path, { recursive: true, encoding: 'utf8' }))
        if (/^tenant-.*(\.[\da-f]{16}|\/manifest\/0+1)$/.test(name))
          writeFileSync(join(path, name), 'damaged');
      const verdict = async () =>
        (await overviewAt(a)).tenants.find(({ name }) => name === 't0')?.survival.mistake.verdict;
      expect(await verdict()).toBe('yes');
      expect((await run(b, `restore copy --from ${archive.location}?tenant=t0`)).exitCode).not.toBe(0);
      await scheduler.sleep(isLone ? 45_000 : 0);
      await verdict();
      await scheduler.sleep(5_000);
      expect(await verdict()).toBe('no');
    },
  );

story("an archive on the site's own servers limits no loss", {}, async world => {
  await untilCalm(world);
  world.kill(world.b);
  await writeFor(world, world.a, 60);
  expect(await causesAt(world.a)).toEqual([expect.stringMatching(/would lose up to (59|6\d)\.\d s of/)]);
});

story(
  'a lone site with a directory archive has no figure of its data at risk',
  { isLone: true },
  async world => {
    await writeFor(world, world.a, 10);
    expect((await overviewAt(world.a)).tenants).toMatchObject(Array(2).fill({ atRisk: null, trend: [] }));
  },
);

for (const cools of [false, true])
  story(
    `a failover's loss stays through switchovers of ${cools ? 'cold' : 'warm'} tenants`,
    { cools, hasArchive: false },
    async world => {
      const { a, b, network, scheduler } = world;
      for (const name of world.names) await world.mustWrite(a, name);
      await scheduler.sleep(1_000);
      network.partition(a.hosts, b.hosts);
      for (const name of ['t0', 't0', 't1']) await world.mustWrite(a, name);
      world.kill(a);
      await succeed(b, 'failover --all --primary-down');
      network.heal();
      await world.start(a);
      await world.eventually(
        'the loss is counted',
        async () => (await overviewAt(b)).failover?.uncounted === 0,
      );
      const { failover } = await overviewAt(b);
      expect(failover).toMatchObject({ tenants: 2, lostTransactions: 3, unreinstated: 2 });
      await succeed(a, 'reinstate --all');
      for (const [site, tenants] of [
        [a, 't0'],
        [a, 't1'],
        [b, '--all'],
      ] as const) {
        await untilCalm(world);
        if (cools) await world.untilCold();
        await succeed(site, `switchover ${tenants}`);
        await untilCalm(world);
        expect((await overviewAt(b)).failover).toEqual({ ...failover, unreinstated: 0 });
      }
    },
  );

story("a failover's loss stays through a second failover and a drop", { hasArchive: false }, async world => {
  const { a, b, network, scheduler } = world;
  const failOver = async (from: Site, to: Site, lost: readonly string[]): Promise<void> => {
    await untilCalm(world);
    network.partition(a.hosts, b.hosts);
    for (const name of lost) await world.mustWrite(from, name);
    world.kill(from);
    await succeed(to, 'failover --all --primary-down');
    network.heal();
    await world.start(from);
    await world.eventually(
      'the loss is counted',
      async () => (await overviewAt(to)).failover?.uncounted === 0,
    );
    await succeed(from, 'reinstate --all');
    await untilCalm(world);
  };
  await failOver(a, b, ['t0', 't0', 't1']);
  const { failover: first } = await overviewAt(b);
  expect(first).toMatchObject({ tenants: 2, lostTransactions: 3 });
  // The rewind of `reinstate` gives each tenant a new role row.
  await failOver(b, a, ['t0']);
  expect((await overviewAt(b)).failover).toEqual(first);
  await failOver(a, b, []);
  await succeed(b, 'tenant drop t0 --force');
  world.kill(b);
  await world.start(b);
  await scheduler.sleep(10_000);
  expect(await overviewAt(b)).toMatchObject({
    failover: { tenants: 2, lostTransactions: 0 },
    earlierFailovers: [first],
  });
});

story('the first backup and one taken by hand are in the history of jobs', { isLone: true }, async world => {
  await world.scheduler.sleep(10_000);
  await succeed(world.a, 'backup t0');
  await succeed(world.a, 'jobs run backup t0');
  expect(await world.call(world.a, 'job-history', { tenant: 't0', kind: 'backup' })).toMatchObject([
    { trigger: 'manual', state: 'succeeded', detail: expect.stringMatching(/^backup \S+$/) },
    { trigger: 'manual', state: 'succeeded', detail: expect.stringMatching(/^backup \S+, taken by hand$/) },
    {
      trigger: 'schedule',
      state: 'succeeded',
      detail: expect.stringMatching(/, because the archive had none$/),
    },
  ]);
});

story('a failed backup and a paused one are shown with the jobs', { isLone: true }, async world => {
  const { a, archive, scheduler } = world;
  await scheduler.sleep(10_000);
  await succeed(a, 'jobs pause backup t1');
  expect(await world.call(a, 'jobs', { problemsOnly: true })).toMatchObject({
    paused: [{ kind: 'backup', count: 1, first: 't1' }],
  });
  archive.fail('denied', [a]);
  await run(a, 'backup t0');
  await scheduler.sleep(1_000);
  expect(await world.call(a, 'job-history', { tenant: 't0', kind: 'backup', limit: 1 })).toMatchObject([
    { trigger: 'manual', state: 'failed', error: { code: 'OBS_ARCHIVE_UNAVAILABLE' } },
  ]);
});

story('both sites know who has switched over', { sizes: [1, 3], tenants: 1 }, async world => {
  servingAt(world.a)[0].parts.events.start();
  const [{ parts }] = servingAt(world.b).filter(each => each.parts.site.started === null);
  const caller = { via: 'token', name: 'alice', from: '192.0.2.1' } as const;
  const options = { logger: parts.host.logger, record: event => parts.audit(event) };
  const operations = audited(parts.control.operations, caller, options);
  await runOperation(
    operations,
    'site-role-change',
    rows['site-role-change'].input.parse({ kind: 'switchover' }),
    () => {},
  );
  await world.scheduler.sleep(2_000);
  const events = await world.call<ClusterEvent[]>(world.a, 'event-list', { module: 'ROLE' });
  expect(events.map(eventText).at(-1)).toMatchObject({
    what: expect.stringMatching(/^switchover --all/),
    note: 'at b, by token alice from 192.0.2.1',
  });
});

story('a primary that dies just after its link is not called alive', {}, async world => {
  const { a, b, network, scheduler } = world;
  await writeFor(world, a, 5);
  network.partition(a.hosts, b.hosts);
  await writeFor(world, a, 3);
  world.kill(a);
  await scheduler.sleep(18_000);
  expect(await causesAt(b)).toEqual([expect.stringMatching(/^CRITICAL: a has been unreachable/)]);
});

story('a dead proxy and a dead standby stay known through a restart', {}, async world => {
  const { a, b, scheduler } = world;
  await untilCalm(world);
  await scheduler.sleep(90_000);
  const report = { name: 'p:2883', workers: 1, sessions: 0, held: 0, twoPrimaries: [], blocklist: [] };
  servingAt(a)[0].parts.control.proxies.report(report);
  world.kill(b);
  await scheduler.sleep(1_000);
  world.kill(a);
  await world.start(a);
  await scheduler.sleep(360_000);
  expect(await causesAt(a)).toEqual([
    expect.stringMatching(/^CRITICAL: The proxy at p:2883 .* obstandby proxy forget p:2883$/),
    expect.stringMatching(/^WARNING: b has been unreachable/),
  ]);
  const { remoteSites, survival } = await overviewAt(a);
  expect(remoteSites).toMatchObject([{ name: 'b', role: 'standby', tenants: 2, connected: 0 }]);
  expect(survival?.site.reasons).toMatchObject([
    { reason: expect.stringMatching(/^The standby is disconnected/) },
  ]);
  await succeed(a, 'proxy forget p:2883');
  await world.start(b);
  await untilCalm(world);

  await world.mustWrite(a, 't0');
  const diedAt = servingAt(a)[0].parts.host.clock.wall();
  world.kill(a);
  await scheduler.sleep(60_000);
  world.kill(b);
  await world.start(b);
  await scheduler.sleep(30_000);
  expect(Math.abs((await overviewAt(b)).causes[0].since - diedAt)).toBeLessThan(15e6);
  expect((await overviewAt(b)).remoteSites).toMatchObject([{ name: 'a', role: 'primary', connected: 0 }]);
});

async function followArchive(world: SiteRoles): Promise<void> {
  await world.scheduler.sleep(15_000);
  await world.call(world.b, 'standby-follow', { archive: world.archive.location });
  await world.untilAll(world.b, 'follow', info => info.standby?.syncStatus === 'NORMAL');
  await untilCalm(world);
}

story(
  'a dead standby that shares only an archive stays known through a restart, until it is dismissed',
  { isLone: true },
  async world => {
    const { a, b, scheduler } = world;
    await followArchive(world);
    world.kill(b);
    world.kill(a);
    await world.start(a);
    await scheduler.sleep(200_000);
    expect(await causesAt(a)).toEqual([
      expect.stringMatching(/^WARNING: b has not reported .* obstandby standby unfollow b$/),
    ]);
    expect((await overviewAt(a)).remoteSites).toMatchObject([
      { name: 'b', role: 'standby', tenants: 2, connected: 0 },
    ]);
    await succeed(a, 'standby unfollow b');
    expect(await causesAt(a)).toEqual([]);
    await world.start(b);
    await untilCalm(world);
    expect((await overviewAt(a)).remoteSites).toMatchObject([{ name: 'b', connected: 2 }]);
  },
);

story(
  'a standby that has lost its only archive says that no site may take writes',
  { isLone: true },
  async world => {
    await followArchive(world);
    world.kill(world.a);
    await world.scheduler.sleep(40_000);
    renameSync(archivePath(world), `${archivePath(world)}.away`);
    await world.scheduler.sleep(90_000);
    expect((await causesAt(world.b)).join('\n')).toContain('no site takes writes for 2 tenants');
  },
);

story(
  'a standby that shares only an archive asks for the second half of a switchover',
  { isLone: true },
  async world => {
    const { a, b, scheduler } = world;
    await followArchive(world);
    await succeed(a, 'switchover --all --to-standby');
    for (const ms of [15_000, 120_000]) {
      await scheduler.sleep(ms);
      expect(await causesAt(b)).toEqual([
        expect.stringMatching(
          /^CRITICAL: .* No site takes writes for 2 tenants\. .* switchover --all --to-primary\./,
        ),
      ]);
    }
    await succeed(b, 'switchover --all --to-primary');
    await untilCalm(world);
  },
);

story("a tenant's text stays on its line", { tenants: 1, isLone: true }, async world => {
  const { a } = world;
  const name = '"c\nt2: Its data is damaged"';
  for (const sql of [
    'CREATE TABLE page (body)',
    `CREATE VIRTUAL TABLE ${name} USING fts4(body, content=page)`,
    "INSERT INTO page VALUES ('tea')",
  ])
    await executeAt(servingAt(a)[0], 't0', sql);
  await succeed(a, 'backup t0');
  for (const line of ['jobs run restore-test t0', 'status', 'status t0', 'jobs list', 'jobs history t0'])
    expect((await run(a, line)).output, line).toContain(String.raw`c\nt2: Its data`);
  for (const line of ['status', 'status t0', 'jobs list'])
    expect((await run(a, line)).output, line).not.toMatch(/^t2:/m);
});

test('each yes is kept, no figure of loss is too low, and healthy sites have no finding', async () => {
  expect(unreached('overview', ...(await runSeeds('overview', longSeeds('overview'))))).toEqual([]);
});

testMutants('overview');
