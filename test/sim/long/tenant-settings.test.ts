/** Every setting of a tenant, through a switchover, a failover and a takeover, under virtual time. */
import { expect, test } from 'vitest';
import type { JobList } from '../../../src/api/cluster/job-types.ts';
import { type OperationName, operations } from '../../../src/api/operations.ts';
import { must } from '../../../src/base/assert.ts';
import { tenantTables } from '../../../src/sys/sys-schema.ts';
import { EncryptedArchive, rebuildSite } from '../clusters/encrypted-archive.ts';
import type { Site } from '../clusters/server.ts';
import { show, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { serveClients } from '../data-model/sites.ts';

interface Setting {
  /** The operations that change it, and the tables of the sys tenant that hold it. */
  readonly covers: readonly string[];
  readonly set: (world: SiteRoles, site: Site, archive: EncryptedArchive) => Promise<unknown>;
  readonly read: (world: SiteRoles, site: Site) => Promise<unknown>;
}

const storedDest = async (world: SiteRoles, site: Site, name: string) => {
  const { tenantId } = await show(world, site, name);
  const { store } = must(site.servers[0].serving, 'a server').parts.host;
  return (await store.startState(tenantId)).archiveDest;
};

async function jobOf(world: SiteRoles, site: Site, wanted: string) {
  const { jobs } = await world.call<JobList>(site, 'jobs', { tenant: 't0' });
  const { schedule, paused } = must(
    jobs.find(({ kind }) => kind === wanted),
    'a job',
  );
  return { schedule, paused };
}

const settings: Record<string, Setting> = {
  'archive location, key and options': {
    covers: ['archive-dest', 'archive-start', '__obs_archive_dest'],
    set: async (_, site, archive) => {
      await archive.move(site, '--all');
      const options = '--binding Mandatory --lag-target 2s --piece-switch-interval 2d';
      await succeed(site, `archive dest t0 ${archive.location} ${options}`);
    },
    read: (world, site) => storedDest(world, site, 't0'),
  },
  'stopped archive': {
    covers: ['archive-stop'],
    set: (_, site) => succeed(site, 'archive stop t3'),
    read: (world, site) => storedDest(world, site, 't3'),
  },
  schedule: {
    covers: ['job-schedule'],
    set: (_, site) => succeed(site, 'jobs schedule verify t0 --every 3h'),
    read: (world, site) => jobOf(world, site, 'verify'),
  },
  'retention window': {
    covers: ['job-schedule'],
    set: (_, site) => succeed(site, 'jobs schedule retention t0 --every 1d --keep 99d'),
    read: (world, site) => jobOf(world, site, 'retention'),
  },
  'paused job': {
    covers: ['job-pause', 'job-resume'],
    set: (_, site) => succeed(site, 'jobs pause backup t0'),
    read: (world, site) => jobOf(world, site, 'backup'),
  },
  'protection mode': {
    covers: ['tenant-protection', 'tenant-protection-inherit', '__obs_role'],
    set: (world, site) =>
      world.call(site, 'tenant-protection', { name: 't0', mode: 'maximum-availability', timeoutMs: 7_000 }),
    // A mode is pending while the new primary has no standby.
    read: async (world, site) => {
      const { protection } = await show(world, site, 't0');
      return [protection?.pending?.mode ?? protection?.mode, protection?.timeoutMs];
    },
  },
  group: {
    covers: ['group-create', 'group-drop'],
    set: (world, site) => world.call(site, 'group-create', { name: 'pair', members: ['t1', 't2'] }),
    read: async (world, site) => (await show(world, site, 't1')).group,
  },
  'size limit': {
    covers: ['tenant-limit-set'],
    set: (world, site) => world.call(site, 'tenant-limit-set', { name: 't0', bytes: 1 << 30 }),
    read: (world, site) => world.call(site, 'tenant-limit', { name: 't0' }),
  },
  tokens: {
    covers: ['tenant-token-create', 'tenant-token-revoke', 'tenant-token-revoke-copies'],
    set: (world, site) => world.call(site, 'tenant-token-create', { tenant: 't0', name: 'app' }),
    read: (world, site) => world.call(site, 'tenant-token-list', { tenant: 't0' }),
  },
  // What SQL sets, such as users and the dialect, is in the tenant's database, as migrations are.
  migrations: {
    covers: ['tenant-sql', 'tenant-script', 'tenant-migration-amend'],
    set: (world, site) =>
      world.call(site, 'tenant-sql', { name: 't0', sql: 'CREATE TABLE more (id INT)', migration: 'first' }),
    read: (world, site) => world.call(site, 'tenant-migrations', { name: 't0' }),
  },
};

/** Whatever names a tenant, and is no setting that follows it. */
const others = {
  "the site's own, because it concerns that site's servers or its copy":
    'tenant-alter cluster-set standby-source standby-recover standby-forget __obs_ls __obs_parameter __obs_restore_source __obs_follower',
  "a pause that concerns one primary's archiver": 'archive-state',
  'creates or removes a tenant':
    'tenant-create tenant-adopt tenant-sign-up standby-create restore group-restore tenant-drop tenant-undrop tenant-erase tenant-move __obs_tenant',
  'changes roles':
    'switchover switchover-to-standby switchover-to-primary failover resume rollback reinstate group-role-change',
  'happens once':
    'tenant-transfer-leader tenant-open tenant-checkpoint tenant-login tenant-rewind archive-purge backup restore-test expire-cells job-run drill',
  'progress and history': '__obs_role_journal __obs_source_end __obs_job __obs_arb_task __obs_replica',
  'names an API token': 'token-create token-revoke',
};

test('each operation and table that concerns a tenant has a case below, or a reason to have none', () => {
  const changing = (Object.keys(operations) as OperationName[]).filter(name => {
    const { changes, input } = operations[name];
    return changes && ('name' in input.shape || 'tenant' in input.shape);
  });
  const listed = [
    ...Object.values(settings).flatMap(({ covers }) => covers),
    ...Object.values(others).flatMap(names => names.split(' ')),
  ];
  expect(new Set(listed)).toEqual(new Set([...changing, ...tenantTables]));
});

const serveSql = ({ servers: [server] }: Site) => serveClients(server, must(server.serving, 'a server'));

async function readAll(world: SiteRoles, site: Site): Promise<Record<string, unknown>> {
  const values: Record<string, unknown> = {};
  for (const [name, { read }] of Object.entries(settings)) values[name] = await read(world, site);
  return values;
}

test.each<[string, (world: SiteRoles, archive: EncryptedArchive) => Promise<unknown>]>([
  ['a switchover', ({ b }) => succeed(b, 'switchover --all')],
  [
    'a switchover of each tenant and group',
    async ({ b }) => {
      for (const line of ['switchover t0', 'group switchover pair', 'switchover t3']) await succeed(b, line);
    },
  ],
  [
    'a failover',
    world => {
      world.kill(world.a);
      return succeed(world.b, 'failover --all --primary-down');
    },
  ],
  [
    'a takeover',
    async (world, { location }) => {
      await rebuildSite(world);
      await succeed(
        world.b,
        `restore --all --from ${location} --take-over --primary-down --include-uncertain`,
      );
    },
  ],
])('every setting of a tenant survives %s', (_, change) =>
  new SiteRoles({ tenants: 4, cools: true }, async world => {
    const { a, b, scheduler } = world;
    const archive = new EncryptedArchive(world);
    await scheduler.sleep(5_000);
    await serveSql(a);
    const defaults = await readAll(world, a);
    for (const { set } of Object.values(settings)) await set(world, a, archive);
    const changed = await readAll(world, a);
    for (const name of Object.keys(settings)) expect(changed[name], name).not.toEqual(defaults[name]);
    await scheduler.sleep(70_000);
    await change(world, archive);
    await scheduler.sleep(20_000);
    await serveSql(b);
    expect(await readAll(world, b)).toEqual(changed);
  }).run(),
);

test.each([true, false])("a former primary's settings give way to later ones (cold: %s)", cools =>
  new SiteRoles({ tenants: 2, cools }, async world => {
    const { a, b, archive, scheduler } = world;
    const at = async (site: Site, lines: readonly string[]): Promise<void> => {
      for (const line of lines) await succeed(site, line);
      await scheduler.sleep(20_000);
    };
    const read = async (site: Site) => [
      await storedDest(world, site, 't0'),
      await storedDest(world, site, 't1'),
      await jobOf(world, site, 'verify'),
      await jobOf(world, site, 'backup'),
    ];
    await scheduler.sleep(5_000);
    await at(a, [
      `archive dest t1 ${archive.location} --lag-target 2s`,
      'jobs schedule verify t0 --every 3h',
      'jobs pause backup t0',
    ]);
    const first = await read(a);
    await at(b, ['switchover --all']);
    expect(await read(b)).toEqual(first);
    await at(b, [
      'archive stop t0',
      `archive dest t0 ${archive.location}-own?create=true`,
      'archive start t0',
      'backup t0',
      `archive dest t1 ${archive.location} --binding Mandatory`,
      'jobs schedule verify t0 --every 5h',
      'jobs resume backup t0',
    ]);
    const second = await read(b);
    await at(a, ['switchover --all']);
    expect(await read(a)).toEqual(second);
  }).run(),
);
