/** What `status` says of tenants that are cold, or should be. */
import { cpSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import type { ClusterInfo } from '../../../src/api/cluster/cluster-types.ts';
import type { SiteInfo } from '../../../src/api/site/site-types.ts';
import { assessSite, needsAction } from '../../../src/api/status/findings.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { ArchiveReader } from '../../../src/archive/restore-reader.ts';
import { must } from '../../../src/base/assert.ts';
import { clusterProblems } from '../../../src/ops/cluster-steps.ts';
import { watermarkLostMs } from '../../../src/replica/cold/limits.ts';
import { ArchiveProbes } from '../../../src/replica/sites/archive-probes.ts';
import { openHostStore } from '../../../src/replica/sites/host-store.ts';
import { type CommandResult, runCommand } from '../clusters/cli.ts';
import type { Site } from '../clusters/server.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const status = (site: Site, ...words: string[]): Promise<CommandResult> =>
  runCommand(must(site.servers[0]?.serving, 'a server'), ['status', ...words]);

test('a cold tenant is full by the limit of the site that has become its primary', () =>
  new SiteRoles({ tenants: 1, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    world.kill(b);
    for (const { config } of b.servers) Object.assign(config.tenant, { sizeBytesMax: 4_096 });
    await world.start(b);
    await world.untilCold();
    for (const site of [a, b]) expect((await status(site)).output).not.toContain('is full');
    await world.changeRoles(b, { kind: 'switchover' });
    const output = expect.stringMatching(/epoch 2, cold.*t0: it is full.*4\.0 KiB/s);
    expect(await status(b, 't0')).toEqual({ exitCode: 4, output });
  }).run());

test('status counts the cold tenants', () =>
  new SiteRoles({ tenants: 2, cools: true }, async world => {
    await world.untilCold();
    expect((await status(world.b)).output).toContain('Cold: 2 of 2 tenants');
    await world.mustWrite(world.a, 't0');
    await world.scheduler.sleep(500);
    expect((await status(world.a)).output).toContain('Cold: 1 of 2 tenants');
  }).run());

test('a tenant that is waking needs no attention at either site', () =>
  new SiteRoles({ tenants: 1, cools: true, sizes: [3, 1] }, async world => {
    await world.untilCold();
    const found = new Set<string>();
    const watch = async (site: Site): Promise<void> => {
      for (
        const end = world.scheduler.now + 1_000;
        world.scheduler.now < end;
        await world.scheduler.sleep(5)
      ) {
        const [tenants, cluster, info] = await Promise.all([
          world.call<TenantInfo[]>(site, 'tenant-list'),
          world.call<ClusterInfo>(site, 'cluster-status'),
          world.call<SiteInfo>(site, 'site-status'),
        ]);
        const facts = { tenants, clusterProblems: clusterProblems(cluster), site: info, jobs: null, time: 0 };
        const { findings } = assessSite({ ...facts, siteNames: {}, twoPrimaries: [] });
        for (const { severity, problem } of findings.filter(needsAction))
          found.add(`${site.name} ${severity}: ${problem}`);
      }
    };
    await Promise.all([...world.sites.map(watch), world.mustWrite(world.a, 't0')]);
    expect([...found], [...found].join('\n')).toEqual([]);
  }).run());

test('both sites say why tenants stay warm while one of them does not cool', () => {
  const sites = new SiteRoles({ tenants: 2, cools: true }, async world => {
    await world.scheduler.sleep(20_000);
    const saying = (why: string) => ({
      exitCode: 0,
      output: expect.stringMatching(`Idle but warm \\(t. and 1 more\\): .*${why}`),
    });
    expect(await status(world.a)).toEqual(saying('its standby is in use or cannot cool'));
    expect(await status(world.b)).toEqual(saying('tenant.coolAfterMs is 0 at this site'));
    await world.mustWrite(world.a, 't0');
    await world.scheduler.sleep(1_500);
    expect((await status(world.a, 't0')).output).not.toContain('stays warm');
    expect((await status(world.a, 't1')).output).toContain('stays warm');
  });
  for (const { config } of sites.b.servers) Object.assign(config.tenant, { coolAfterMs: 0 });
  return sites.run();
});

test.for([
  'while it is cold',
  'as another tenant wakes',
  'just before it cools',
  'during a restart',
  'as sys moves',
])('a tenant repairs an archive that is replaced by an older one %s', when =>
  new SiteRoles({ tenants: 2, cools: true, sizes: [when === 'as sys moves' ? 3 : 1, 1] }, async world => {
    const { a, archive, scheduler } = world;
    await world.untilCold();
    await scheduler.sleep(15_000);
    await world.untilCold();
    const path = fileURLToPath(archive.location);
    scheduler.block(
      archive.become('unmounted').then(() => cpSync(`${path}.unmounted`, path, { recursive: true })),
    );
    if (when === 'during a restart' || when === 'as sys moves') await scheduler.sleep(watermarkLostMs);
    await world.mustWrite(a, 't0');
    if (when === 'just before it cools')
      await world.untilAll(a, 'are archived', info => info.archive?.archivedLsn === info.log.endLsn);
    else await world.untilCold();
    const { incarnation, log } = await world.call<TenantInfo>(a, 'tenant-show', { name: 't0' });
    if (when === 'during a restart') world.kill(a);
    if (when === 'as sys moves')
      a.servers.find(({ serving }) => serving.parts.replicas.sys.replica.leads).kill();
    await scheduler.io(archive.become('available'));
    if (when === 'during a restart') await world.start(a);
    if (when === 'as another tenant wakes') await world.mustWrite(a, 't1');
    const costs = await scheduler.costs.during(() => scheduler.sleep(30_000));
    const { host } = a.servers.find(({ serving }) => serving !== null).serving.parts;
    const store = await openHostStore(host, archive.location, 'read');
    const { end } = await new ArchiveReader({ store, clock: host.clock, identity: { incarnation } }).head();
    expect(end?.lsn).toBeGreaterThanOrEqual(log.endLsn);
    if (when === 'while it is cold') expect(costs.filter(await world.concerns(['t1']))).toEqual([]);
  }).run(),
);

test('both sites say that a cold standby could not take over without its archive', () =>
  new SiteRoles({ tenants: 1, cools: true }, async world => {
    const { a, b, archive, scheduler } = world;
    // Simulated servers do not check their archives by themselves.
    const { host } = must(a.servers[0].serving, 'a server').parts;
    const archiveProbes = new ArchiveProbes({
      ...host,
      check: async (location, access) => (await openHostStore(host, location, access)).close(),
    });
    Object.assign(host, { archiveProbes });
    const bothMustSay = async (text: string): Promise<void> => {
      // A write is tested every minute.
      await scheduler.sleep(80_000);
      for (const site of world.sites) {
        const { output } = await status(site, 't0');
        expect(output, output).toContain(text);
      }
    };
    await world.untilCold();
    await scheduler.sleep(15_000);
    await world.untilCold();
    await world.changeRoles(b, { kind: 'switchover' });
    await scheduler.sleep(5_000);
    const costs = await scheduler.costs.during(async () => {
      await scheduler.io(archive.become('unmounted'));
      await bothMustSay('would need an override');
      await scheduler.io(archive.become('available'));
      await bothMustSay('ready for a failover');
    });
    expect(costs.filter(({ kind }) => kind === 'open')).toEqual([]);
  }).run());
