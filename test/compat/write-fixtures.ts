/**
 * Records what a release stores and which names it makes public. Run it once per release and commit
 * `fixtures/VERSION`:
 *
 *     node test/compat/write-fixtures.ts CHECKOUT VERSION
 *
 * CHECKOUT is the release after `npm ci`. Needs GNU tar. Existing fixtures are never overwritten.
 *
 * `sites.tar.gz` has a single server and a cluster of three, killed with log after their last checkpoint:
 * - `notes` is a primary on the single server, and `stock` is a primary on the cluster;
 * - `orders` began on the cluster and was switched over, so the cluster is now the standby of the single
 *   server.
 *
 * `archive.tar.gz` has a base backup and later log. Each file includes `expected.json`, the rows as the
 * release returned them.
 *
 * From 0.2.0 on, the cluster also has a token, a job schedule and run, a proxy fleet, a pairing and events,
 * and `orders` is in maximum availability. `encrypted.tar.gz` is an encrypted archive of a tenant that went
 * idle, with its key and watermark.
 *
 * From 0.3.0 on, `pair.tar.gz` has two paired sites and their observer. `single` was killed, and does not
 * know that a tenant group then failed over to `remote` automatically. `orders` has collations, a FULLTEXT
 * key and a libSQL token. `notes` gave up its synchronous mode before that, which left a waiver.
 *
 * From 0.4.0 on, `cold.tar.gz` has two paired sites with cold tenants, and the objects of their bucket with
 * its catalogue and inline manifests. `stock` was handed over to `remote` while it was cold, and `gone` was
 * dropped. `single` was then killed, and `remote` failed over: `notes` woke for that, and `orders` has only a
 * stored order. `orders` also has a named migration and a size limit.
 *
 * From 0.5.0 on, `outage.tar.gz` has two paired sites with the settings of `init`, and their bucket. Purges
 * have pruned the manifests of `orders`. Then `remote` was killed and the bucket went away, and `stock` took
 * writes and cooled with debts to both. `single` was killed after a write to `notes` that only its durable
 * ends prove.
 *
 * From 0.6.0 on, `level.tar.gz` has two paired sites at the release's level of defaults, and their bucket
 * with its id and stamps. Each has promised the other to use that archive. `orders.db` is an export that
 * carries a dialect and a size limit.
 *
 * From 0.7.0 on, `reports.tar.gz` has two sites that share only their bucket, where `remote` has reported its
 * standby. `orders` has the stored outcome of a write that came through a proxy.
 *
 * From 0.8.0 on, `leases.tar.gz` has two paired sites whose bucket is their observer, and its lease entries.
 * `single` was killed, and does not know that `remote` then took over. `gone` was dropped after that, which
 * left a past failover. `orders` has vectors, a local zone and an account with a host. `init/` has the files of
 * `obstandby init`. `staged.tar.gz` is an archive with a staged commit that relocates its pages.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { stringify } from 'yaml';
import type { TenantInfo } from '../../src/api/tenant-types.ts';
import { dumpArchiveObject } from '../../src/archive/dump.ts';
import { decodeDurableEnds } from '../../src/codec/durable-ends-file.ts';
import { splitManifest } from '../../src/codec/manifest.ts';
import {
  allServers,
  bucketLocation,
  clusterServers,
  Deployment,
  fixtures,
  groupMembers,
  hasColdDebts,
  hasColdTenants,
  hasLeases,
  hasLevels,
  hasObserver,
  hasOperations,
  hasOutcomes,
  lastLabel,
  password,
  portOf,
  reserveFixedPorts,
  serveBucket,
} from './deployment.ts';
import { surfaceOf } from './surface.ts';
import { until } from '../support/wait.ts';
import { mustSucceed, untilFollowing } from '../../src/lab/paired-sites.ts';
import { untilReady } from '../process/auto-failover/pair.ts';

const [, , path, release] = process.argv;
assert(path && release, 'usage: node test/compat/write-fixtures.ts CHECKOUT VERSION');
const checkout = resolve(path);
const target = join(fixtures, release);
assert(!existsSync(target), `${target} exists already`);

const scratch = mkdtempSync(join(tmpdir(), 'obstandby-fixtures-'));
const output = join(scratch, 'output');
try {
  mkdirSync(output);
  await reserveFixedPorts();
  await record('sites', allServers, writeSites);
  await record('archive', ['single'], writeArchive);
  if (hasOperations(release)) await record('encrypted', ['single'], writeEncrypted);
  if (hasObserver(release)) await record('pair', ['single', 'remote', 'observer'], writePair);
  if (hasColdTenants(release))
    await record('cold', ['single', 'remote'], writeCold, {
      tenant: { coolAfterMs: 3_000, closeAfterMs: 1_000 },
      role: { inheritSettings: true },
      archive: { inlineLog: 'new', standbyLagTargetMs: '60s' },
    });
  if (hasColdDebts(release))
    await record('outage', ['single', 'remote'], writeOutage, {
      archive: {
        standbyLagTargetMs: '60s',
        inlineLog: 'new',
        batchInDirectories: true,
        pruneManifests: 'new',
      },
      jobs: { retentionMs: '14d', restoreTests: true },
      role: { inheritSettings: true },
      log: { blockBytes: 262_144, quiesceAfterMs: 1 },
      tenant: { collation: 'utf8mb4_0900_ai_ci', coolAfterMs: 10_000 },
    });
  const level = hasLeases(release) ? {} : { defaults: release.replace(/\.\d+$/, '') };
  if (hasLevels(release)) await record('level', ['single', 'remote'], writeLevel, level);
  if (hasOutcomes(release)) await record('reports', ['single', 'remote'], writeReports, level);
  if (hasLeases(release)) {
    await record('leases', ['single', 'remote'], writeLeases);
    await record('staged', ['single'], writeStaged);
  }
  writeFileSync(join(output, 'surface.txt'), `${(await surfaceOf(checkout)).join('\n')}\n`);
  cpSync(output, target, { recursive: true });
} finally {
  rmSync(scratch, { recursive: true });
}

async function record(
  name: string,
  servers: string[],
  write: (sites: Deployment) => Promise<object>,
  settings: object = {},
) {
  const directory = join(scratch, name);
  mkdirSync(directory);
  writeFileSync(join(directory, 'secret'), 'fixture'.repeat(8), { mode: 0o600 });
  for (const server of servers)
    writeFileSync(join(directory, `${server}.yaml`), stringify({ ...configOf(server), ...settings }));
  const sites = new Deployment(checkout, directory);
  try {
    await Promise.all(servers.map(server => sites.start(server)));
    writeFileSync(join(directory, 'expected.json'), JSON.stringify(await write(sites)));
  } finally {
    await sites.kill();
  }
  // The server that wrote the archive has stored its absolute path, and `server.json` holds a process id.
  const omitted = servers.length > 1 ? 'server.json' : './single';
  const flags = [
    '--sort=name',
    '--owner=0',
    '--group=0',
    '--numeric-owner',
    '--exclude=./logs',
    `--exclude=${omitted}`,
  ];
  execFileSync('tar', [...flags, '-czf', join(output, `${name}.tar.gz`), '-C', directory, '.']);
}

function configOf(server: string): object {
  const http = { port: portOf(server, 'http') };
  if (server === 'observer') return { dataDirectory: server, listen: { port: portOf(server, 'peer') }, http };
  const cluster = {
    zone: `zone${clusterServers.indexOf(server) + 1}`,
    cluster: { port: portOf(server, 'cluster'), secretFile: 'secret' },
  };
  return {
    clusterName: server.split('-')[0],
    dataDirectory: server,
    sql: { port: portOf(server, 'sql') },
    peer: { port: portOf(server, 'peer') },
    http,
    log: { blockBytes: 262_144 },
    ...(clusterServers.includes(server) ? cluster : {}),
  };
}

async function writeSites(sites: Deployment): Promise<object> {
  const single = ['single'];
  await sites.api('cluster-1').call('cluster-bootstrap', {
    servers: clusterServers.map(server => `127.0.0.1:${portOf(server, 'cluster')}`),
  });
  await createTenant(sites, single, 'notes');
  await createTenant(sites, clusterServers, 'stock');
  await createTenant(sites, clusterServers, 'orders');
  const service = clusterServers.map(server => `127.0.0.1:${portOf(server, 'peer')}`).join(';');
  const source = `SERVICE=${service} USER=root@orders PASSWORD=${password}`;
  await sites.api('single').call('standby-create', { name: 'orders', source });
  await change(sites, clusterServers, 'orders', 100);
  await until(() => sites.api('single').call('switchover', { name: 'orders' }));

  const records = hasOperations(release) ? await writeSiteRecords(sites) : {};
  const tenants = [
    { name: 'notes', primary: single, replicas: single },
    { name: 'stock', primary: clusterServers, replicas: clusterServers },
    { name: 'orders', primary: single, replicas: allServers },
  ];
  const expected: Record<string, unknown[]> = {};
  for (const { name, primary, replicas } of tenants) {
    const api = sites.api(primary[0] ?? '');
    await api.call('tenant-checkpoint', { name });
    const before = (await api.call('tenant-show', { name })) as TenantInfo;
    await change(sites, primary, name, 200);
    expected[name] = await settledRows(sites, replicas, name, 200);
    const after = (await api.call('tenant-show', { name })) as TenantInfo;
    assert(after.applied.checkpointLsn <= before.log.endLsn, `the last changes of ${name} were checkpointed`);
  }
  return { ...expected, ...records };
}

async function writeSiteRecords(sites: Deployment): Promise<object> {
  const api = sites.api('cluster-1');
  await until(() =>
    sites.api('single').call('tenant-protection', { name: 'orders', mode: 'maximum-availability' }),
  );
  const { token } = await api.call('token-create', { name: 'reader', scope: 'read' });
  await api.call('standby-credential', { site: 'remote' });
  await api.call('proxy-fleet-create', { fleet: 'web' });
  await api.call('proxy-add', { fleet: 'web', proxy: 'app1' });
  await api.call('proxy-set', { fleet: 'web', parameter: 'slowMs', value: '250' });
  const job = { kind: 'verify', tenant: 'stock' } as const;
  await api.call('job-schedule', { ...job, schedule: { when: '30 2 * * *', timeZone: 'Europe/Rome' } });
  // A paused job adds no run when the fixture is opened later.
  await api.call('job-pause', job);
  await api.call('job-run', job);
  return until(async () => {
    const records = await sites.siteRecords('cluster-1');
    assert.equal(records.runs[0]?.state, 'succeeded');
    return { token, records };
  });
}

async function writePair(sites: Deployment): Promise<object> {
  const [single, remote] = [sites.api('single'), sites.api('remote')];
  const tenants = [...groupMembers, 'notes'];
  for (const name of tenants) await createTenant(sites, ['single'], name);
  for (const sql of [
    'ALTER DATABASE COLLATE utf8mb4_0900_ai_ci',
    `CREATE TABLE posts (id INT PRIMARY KEY, title VARCHAR(40) UNIQUE,
       author VARCHAR(40) COLLATE utf8mb4_general_ci, body TEXT, KEY (author), FULLTEXT KEY (body))`,
    "INSERT INTO posts VALUES (1, 'Émile', 'Zoë', 'standby replication'), (2, 'Größe', 'Åsa', 'archive backup')",
  ])
    await sites.query('single', 'root@orders', sql);
  await single.call('tenant-token-create', { tenant: 'orders', name: 'web' });
  await single.call('group-create', { name: 'shop', members: groupMembers });
  await remote.call('standby-follow', await single.call('standby-credential', { site: 'remote' }));
  await untilFollowing({ api: remote }, tenants.length);
  for (const name of tenants)
    await until(() => single.call('tenant-protection', { name, mode: 'maximum-availability' }));
  const observer = `127.0.0.1:${portOf('observer', 'peer')}`;
  const secret = readFileSync(join(sites.directory, 'observer/observer.secret'), 'utf8');
  const settings = { others: 'leave', thresholdMs: 15_000, reinstates: true } as const;
  await until(() => single.call('auto-failover-enable', { observer, secret, ...settings }));
  await untilReady(single, tenants.length);
  await single.call('tenant-protection', { name: 'notes', mode: 'maximum-performance' });
  await untilReady(single, groupMembers.length);

  await sites.kill(['single']);
  const rows: Record<string, unknown[]> = {};
  for (const name of groupMembers) {
    await change(sites, ['remote'], name, 100);
    rows[name] = await settledRows(sites, ['remote'], name, 100);
  }
  const [{ certificate }] = await until(
    "the group's certificate",
    () => remote.call('group-list', {}),
    ([group]) => Boolean(group.certificate),
  );
  return {
    rows,
    certificate,
    settings,
    tokens: await remote.call('tenant-token-list', { tenant: 'orders' }),
    versions: sites.hiddenRows('remote', '__obs_version'),
    waivers: sites.hiddenRows('remote', '__obs_waiver'),
    observer: await sites.observerStatus(),
  };
}

async function writeCold(sites: Deployment): Promise<object> {
  const [single, remote] = [sites.api('single'), sites.api('remote')];
  const bucket = await serveBucket();
  try {
    for (const api of [single, remote]) await api.call('archive-default', { dest: bucketLocation });
    const migration = { name: 'orders', migration: 'cents', sql: 'UPDATE items SET price = price * 100' };
    const rows: Record<string, unknown[]> = {};
    for (const name of ['gone', 'stock', 'orders', 'notes']) {
      await createTenant(sites, ['single'], name);
      await until(async () => assert((await single.call('tenant-show', { name })).archive?.lastBackupTime));
      await change(sites, ['single'], name, 100);
      if (name === migration.name) {
        await single.call('tenant-sql', migration);
        await single.call('tenant-limit-set', { name, bytes: 2 ** 30 });
      }
      rows[name] = await settledRows(sites, ['single'], name, 100);
    }
    await single.call('tenant-drop', { name: 'gone', force: true });
    await remote.call('standby-follow', await single.call('standby-credential', { site: 'remote' }));
    const stored = (table: string, column: string) =>
      sites.hiddenRows('remote', table).flatMap(row => JSON.parse(row[column]) ?? []);
    await until(async () =>
      assert.equal(stored('__obs_cold', 'record').filter(({ isPending }) => !isPending).length, 3),
    );
    mustSucceed(await remote.call('site-role-change', { kind: 'switchover', pattern: 'stock' }));
    await sites.kill(['single']);
    await remote.call('site-role-change', {
      kind: 'failover',
      ...(hasLeases(release) && { overrides: ['primary'] }),
    });
    const roleOf = (name: string) => stored('__obs_role', 'row').find(({ tenant }) => tenant === name);
    await until(async () => assert(roleOf('orders').order.isArchived && roleOf('stock').unopened));
    await sites.kill();
    const objects = [...bucket.objects].map(([key, bytes]) => [key, Buffer.from(bytes).toString('base64')]);
    const manifests = [...bucket.objects.values()].flatMap(bytes => dumpArchiveObject(bytes)?.manifest ?? []);
    assert(JSON.stringify(manifests).includes('"inManifest"'), 'no manifest has inline log');
    for (const part of ['/catalogue/', '/watermarks/cold-'])
      assert(
        objects.some(([key]) => key.includes(part)),
        `the bucket lacks ${part}`,
      );
    const { gone: dropped, ...living } = rows;
    return { rows: living, dropped, migration, objects: Object.fromEntries(objects) };
  } finally {
    await bucket.close();
  }
}

async function writeOutage(sites: Deployment): Promise<object> {
  const remote = sites.api('remote');
  const show = async (name: string) =>
    (await sites.api('single').call('tenant-show', { name })) as TenantInfo;
  const names = ['orders', 'stock', 'notes'];
  const bucket = await serveBucket();
  const rows: Record<string, unknown[]> = {};
  const restartAt = async (behindMs: number): Promise<void> => {
    await sites.kill(['single']);
    // Otherwise the server takes the change for a step of the clock, and keeps its own time.
    rmSync(join(sites.directory, 'single/clock.json'), { force: true });
    sites.behindMs = behindMs;
    await sites.start('single');
  };
  try {
    // The manifests that a purge retires are deleted ten minutes later, so the purges happen in the past.
    await sites.kill(['single']);
    rmSync(join(sites.directory, 'single'), { recursive: true });
    await restartAt(11 * 60_000);
    for (const name of names) await createTenant(sites, ['single'], name);
    await sites.api('single').call('archive-default', { dest: bucketLocation });
    for (const name of names) await until(async () => assert((await show(name)).archive?.lastBackupTime));
    for (const base of [100, 200, 300, 400]) {
      await change(sites, ['single'], 'orders', base);
      await sites.api('single').call('backup', { name: 'orders' });
      await sites.api('single').call('archive-purge', { name: 'orders', keepMs: 0 });
    }
    await restartAt(0);
    await change(sites, ['single'], 'orders', 500);
    await until('pruned manifests', () => [...bucket.objects.keys()].some(key => key.includes('/pruned-')));
    const { endLsn } = (await show('orders')).log;
    await until(async () => assert(((await show('orders')).archive?.archivedLsn ?? 0) >= endLsn));
    await remote.call('archive-default', { dest: bucketLocation });
    await remote.call(
      'standby-follow',
      await sites.api('single').call('standby-credential', { site: 'remote' }),
    );
    await untilFollowing({ api: remote }, names.length);
    rows['orders'] = await settledRows(sites, ['single', 'remote'], 'orders', 500);
    // A debt to the standby needs a site poll that the primary's site remembers.
    await until(async () => assert((await show('stock')).cold));
    await sites.kill(['remote']);
  } finally {
    await bucket.close();
  }

  await change(sites, ['single'], 'stock', 100);
  rows['stock'] = await settledRows(sites, ['single'], 'stock', 100);
  const { tenantId } = await show('stock');
  await until(async () => {
    const records = sites.hiddenRows('single', '__obs_cold').map(({ record }) => JSON.parse(record));
    const { owes, isPending } = records.find(record => record?.id === tenantId) ?? {};
    assert(owes?.standby && owes.archive && !isPending);
  });

  await sites.write(['single'], 'notes', 'REPLACE INTO items (id, label) VALUES (500, ?)', [lastLabel]);
  rows['notes'] = await sites.rows('single', 'notes');
  const notes = await show('notes');
  await until(async () => {
    const ends = [0, 1].flatMap(
      copy =>
        decodeDurableEnds(readFileSync(join(sites.directory, `single/durable-ends-${copy}`)))?.ends ?? [],
    );
    assert(ends.some(([log, , end]) => log.includes(`/${notes.tenantId}/`) && end === notes.log.endLsn));
  });
  const objects = [...bucket.objects].map(([key, bytes]) => [key, Buffer.from(bytes).toString('base64')]);
  return { rows, objects: Object.fromEntries(objects) };
}

async function writeLevel(sites: Deployment): Promise<object> {
  const [single, remote] = [sites.api('single'), sites.api('remote')];
  const name = 'orders';
  const bucket = await serveBucket();
  try {
    // Each site needs its own keys.
    for (const api of [single, remote]) await api.call('archive-default', { dest: bucketLocation });
    await createTenant(sites, ['single'], name);
    await single.call('tenant-limit-set', { name, bytes: 2 ** 30 });
    await remote.call('standby-follow', await single.call('standby-credential', { site: 'remote' }));
    await untilFollowing({ api: remote }, 1);
    await change(sites, ['single'], name, 100);
    const rows = await settledRows(sites, ['single', 'remote'], name, 100);
    await until(async () => assert((await single.call('tenant-show', { name })).archive?.lastBackupTime));
    for (const api of [single, remote])
      await until(async () => {
        const [pairing] = (await api.call('site-status', {})).pairings;
        assert(pairing.restartArchive && pairing.failoverArchive);
      });
    await sites.command('single', 'tenant', 'export', name, '--to', 'orders.db');
    const { defaults } = await single.about();
    await sites.kill();
    const objects = [...bucket.objects].map(([key, bytes]) => [key, Buffer.from(bytes).toString('base64')]);
    for (const part of ['/archive-id', '/stamps/'])
      assert(
        objects.some(([key]) => key.includes(part)),
        `the bucket lacks ${part}`,
      );
    return { rows, defaults, objects: Object.fromEntries(objects) };
  } finally {
    await bucket.close();
  }
}

async function writeReports(sites: Deployment): Promise<object> {
  const [single, remote] = [sites.api('single'), sites.api('remote')];
  const name = 'orders';
  const bucket = await serveBucket();
  try {
    await single.call('archive-default', { dest: bucketLocation });
    await createTenant(sites, ['single'], name);
    await until(async () => assert((await single.call('tenant-show', { name })).archive?.lastBackupTime));
    await remote.call('standby-follow', { archive: bucketLocation });
    const insert = "INSERT INTO items (id, label) VALUES (50, 'proxied'), (51, 'proxied')";
    await sites.queryThroughProxy('single', `root@${name}`, insert);
    await change(sites, ['single'], name, 100);
    const rows = await settledRows(sites, ['single', 'remote'], name, 100);
    const { tenantId } = await single.call('tenant-show', { name });
    const outcomes = sites.hiddenRows('single', '__obs_outcome', tenantId);
    assert.equal(outcomes.length, 1);
    const standbys = await until(async () => {
      const { archiveStandbys } = await single.call('site-status', {});
      assert.equal(archiveStandbys?.length, 1);
      return archiveStandbys;
    });
    await sites.kill();
    const objects = [...bucket.objects].map(([key, bytes]) => [key, Buffer.from(bytes).toString('base64')]);
    return { rows, outcomes, standbys, objects: Object.fromEntries(objects) };
  } finally {
    await bucket.close();
  }
}

async function writeLeases(sites: Deployment): Promise<object> {
  const [single, remote] = [sites.api('single'), sites.api('remote')];
  const names = ['orders', 'gone', 'notes'];
  const bucket = await serveBucket();
  try {
    await sites.run(['init', 'init', '--cluster', '--libsql']);
    for (const api of [single, remote]) await api.call('archive-default', { dest: bucketLocation });
    for (const name of names) await createTenant(sites, ['single'], name);
    await sites.querySqlite(
      'single',
      'orders',
      'CREATE TABLE note (id INTEGER PRIMARY KEY, embedding F32_BLOB(2))',
      "CREATE INDEX note_near ON note (libsql_vector_idx(embedding, 'metric=l2'))",
      "INSERT INTO note VALUES (1, vector32('[1, 0]')), (2, vector32('[5, 0]')), (3, vector32('[9, 0]'))",
      'CREATE VIRTUAL TABLE passage USING vec0(embedding float[2])',
      'INSERT INTO passage (rowid, embedding) SELECT id, embedding FROM note',
    );
    for (const sql of [
      "SET GLOBAL ob_local_time_zone = 'Asia/Tokyo'",
      'SET GLOBAL ob_refuse_differences = OFF',
      `CREATE USER 'far'@'10.%' IDENTIFIED BY '${password}' REQUIRE SSL`,
      "GRANT SELECT, INDEX ON *.* TO 'far'@'10.%'",
    ])
      await sites.query('single', 'root@orders', sql);
    const grants = await sites.query('single', 'root@orders', "SHOW GRANTS FOR 'far'@'10.%'");
    await remote.call('standby-follow', await single.call('standby-credential', { site: 'remote' }));
    await untilFollowing({ api: remote }, names.length);
    for (const name of names)
      await until(() => single.call('tenant-protection', { name, mode: 'maximum-availability' }));
    const settings = { others: 'leave', reinstates: true } as const;
    await until(() => single.call('auto-failover-enable', { observer: 'archive', ...settings }));
    await untilReady(single, names.length);
    await single.call('tenant-protection', { name: 'notes', mode: 'maximum-performance' });
    await untilReady(single, names.length - 1);

    await sites.kill(['single']);
    for (const name of ['gone', 'orders']) await change(sites, ['remote'], name, 100);
    const rows = await settledRows(sites, ['remote'], 'orders', 100);
    await until(() => remote.call('tenant-drop', { name: 'gone', force: true }));
    const pastFailovers = await until(
      'a past failover',
      () => sites.hiddenRows('remote', '__obs_past_failover'),
      found => found.length === 1,
    );
    await sites.kill();
    const entries = [...bucket.objects].flatMap(([key, bytes]) =>
      /\/leases\/.*\/\d{10}$/.test(key) ? JSON.parse(Buffer.from(bytes).toString()) : [],
    );
    assert(
      entries.some(({ state }) => state.revocation !== null),
      'no lease entry has a revocation',
    );
    const objects = [...bucket.objects].map(([key, bytes]) => [key, Buffer.from(bytes).toString('base64')]);
    return { rows, grants, settings, pastFailovers, objects: Object.fromEntries(objects) };
  } finally {
    await bucket.close();
  }
}

async function writeStaged(sites: Deployment): Promise<object> {
  const name = 'orders';
  const api = sites.api('single');
  const show = async () => (await api.call('tenant-show', { name })) as TenantInfo;
  const archive = join(sites.directory, 'archive');
  await createTenant(sites, ['single'], name);
  await api.call('archive-dest', { name, dest: `LOCATION=file://${archive}?create=true` });
  await api.call('archive-start', { name });
  await api.call('backup', { name });
  // A commit is staged from 32 MiB on. The update also changes that much in pages that are in use.
  const [count, filled] = [36, (letter: string) => `replace(hex(zeroblob(500000)), '0', '${letter}')`];
  await sites.querySqlite(
    'single',
    name,
    'CREATE TABLE large (id INTEGER PRIMARY KEY, body TEXT)',
    `WITH RECURSIVE n (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n WHERE id < ${count})
     INSERT INTO large SELECT id, ${filled('a')} FROM n`,
  );
  const before = (await show()).log;
  await sites.querySqlite('single', name, `UPDATE large SET body = ${filled('b')}`);
  // This write waits for the second pass.
  await change(sites, ['single'], name, 100);
  const rows = await settledRows(sites, ['single'], name, 100);
  const { endLsn } = (await show()).log;
  await until(async () => assert(((await show()).archive?.archivedLsn ?? 0) >= endLsn));
  assert(endLsn - before.endLsn > 2 * count * 1e6, 'the update has not written its pages twice');
  // This log compresses so well that its segments are inline.
  const slices = globSync(join(archive, '*/manifest/*'))
    .flatMap(file => dumpArchiveObject(splitManifest(readFileSync(file)).inline)?.groups ?? [])
    .flatMap(({ entries }) => entries)
    .filter(({ last, scn, endLsn: end }) => last && scn > before.endScn && end < endLsn - 1e6)
    .toSorted((one, other) => one.scn - other.scn);
  assert(slices.length > 16, `the update has only ${slices.length} entries`);
  return { rows, count, firstPassScn: slices[2].scn, secondPassScn: slices.at(-2).scn };
}

async function writeEncrypted(sites: Deployment): Promise<object> {
  const name = 'orders';
  const api = sites.api('single');
  const keyFile = join(sites.directory, 'archive.key');
  writeFileSync(keyFile, 'f1'.repeat(32), { mode: 0o600 });
  await createTenant(sites, ['single'], name);
  const dest = `LOCATION=file://${join(sites.directory, 'archive')}?create=true&key_file=${keyFile}`;
  await api.call('archive-dest', { name, dest });
  await api.call('archive-start', { name });
  await api.call('backup', { name });
  await change(sites, ['single'], name, 100);
  const rows = await settledRows(sites, ['single'], name, 100);
  // Only the watermark shows that the archive is complete up to this SCN.
  const idleScn = await until(async () => {
    const { log, archive } = (await api.call('tenant-show', { name })) as TenantInfo;
    assert(archive !== null && archive.checkpointScn > log.endScn + 5_000_000);
    return archive.checkpointScn;
  });
  return { rows, idleScn };
}

async function writeArchive(sites: Deployment): Promise<object> {
  const name = 'orders';
  const api = sites.api('single');
  const show = async () => (await api.call('tenant-show', { name })) as TenantInfo;
  await createTenant(sites, ['single'], name);
  await api.call('archive-dest', {
    name,
    dest: `LOCATION=file://${join(sites.directory, 'archive')}?create=true`,
  });
  await api.call('archive-start', { name });
  await api.call('backup', { name });
  await change(sites, ['single'], name, 100);
  const earlier = { rows: await settledRows(sites, ['single'], name, 100), scn: (await show()).readableScn };
  await change(sites, ['single'], name, 200);
  const rows = await settledRows(sites, ['single'], name, 200);
  const { endLsn } = (await show()).log;
  await until(async () => assert(((await show()).archive?.archivedLsn ?? 0) >= endLsn));
  return { rows, earlier };
}

async function createTenant(sites: Deployment, servers: string[], name: string): Promise<void> {
  await until(() =>
    sites.api(servers[0] ?? '').call('tenant-create', { name, rootPassword: password, ifNotExists: true }),
  );
  for (const sql of [
    'CREATE TABLE IF NOT EXISTS items (id INTEGER PRIMARY KEY, label TEXT, price DOUBLE, body BLOB)',
    'CREATE INDEX IF NOT EXISTS items_label ON items (label)',
    `CREATE USER IF NOT EXISTS reader IDENTIFIED BY '${password}'`,
    'GRANT SELECT ON *.* TO reader',
  ])
    await sites.write(servers, name, sql);
  await change(sites, servers, name, 0);
}

/** Inserts, updates and deletes rows after id `base`. The largest rows need overflow pages. */
async function change(sites: Deployment, servers: string[], tenant: string, base: number): Promise<void> {
  for (let n = 1; n <= 12; n += 1) {
    const row = [
      base + n,
      n === 5 ? null : `${tenant} ${base + n} größe 数据`,
      n / 4,
      Buffer.alloc(n * n * 40, `${n}\0`),
    ];
    await sites.write(servers, tenant, 'REPLACE INTO items VALUES (?, ?, ?, ?)', row);
  }
  await sites.write(servers, tenant, `UPDATE items SET price = ${base} WHERE id % 3 = 0`);
  await sites.write(servers, tenant, `DELETE FROM items WHERE id = ${base + 1}`);
}

/** The rows, once every replica has applied the last statement of the `change` at `base`. */
function settledRows(sites: Deployment, servers: string[], tenant: string, base: number): Promise<unknown[]> {
  return until(async () => {
    const [rows = [], ...others] = await Promise.all(servers.map(server => sites.rows(server, tenant)));
    const ids = (rows as number[][]).map(([id]) => id);
    assert(ids.includes(base + 12) && !ids.includes(base + 1));
    for (const other of others) assert.deepEqual(other, rows);
    return rows;
  });
}
