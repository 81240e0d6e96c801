/**
 * Follows the runbooks for the loss of a site, of most servers and of all, with their own commands.
 * `OBS_RESTORE_TENANTS` sets the size of the site that is restored.
 */
import { exec } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { cpSync, globSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import Database from 'better-sqlite3';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { expect, onTestFinished, test } from 'vitest';
import { listAll } from '../../src/archive/store/listing.ts';
import { openObjectStore } from '../../src/archive/store/open.ts';
import { must } from '../../src/base/assert.ts';
import { TaskLimiter } from '../../src/base/task-limiter.ts';
import { ApiClient } from '../../src/client/api-client.ts';
import { createClient } from '@libsql/client';
import { ArbitratedCluster } from '../../src/lab/arbitrated-cluster.ts';
import { freePort } from '../../src/lab/free-port.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { program } from '../../src/lab/local-process.ts';
import { LocalSite } from '../../src/lab/local-site.ts';
import { startMinio } from '../../src/lab/minio.ts';
import { pairSites, sitePassword as rootPassword, untilFollowing } from '../../src/lab/paired-sites.ts';
import { nodeClock as clock } from '../../src/platform/clock.ts';
import { nodeRandom as random } from '../../src/platform/random.ts';
import { obstandby, runProgram } from '../support/command.ts';
import { createLockedBucket } from '../support/locked-bucket.ts';
import { isPresent } from '../support/requirement.ts';
import { coolDown, settingsOfInit, type Temperature } from '../support/temperature.ts';
import { until } from '../support/wait.ts';

const sections = ['runbooks', 'replicas', 'archive'].flatMap(page =>
  readFileSync(new URL(`../../docs/emergencies/${page}.md`, import.meta.url), 'utf8').split(/^## /m),
);

/** `next` runs the section's next block, and expects an exit code. Every block must have run at the end. */
function follow(title: string) {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-runbook-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  const section = sections.find(text => text.startsWith(title)) ?? '';
  const blocks = [...section.matchAll(/^```(bash|console)\n(.*?)^```$/gms)].map(([, kind, text]) =>
    kind === 'bash' ? text : text.match(/(?<=^\$ ).*/gm).join('\n'),
  );
  const PATH = [dirname(program), dirname(process.execPath), process.env['PATH']].join(delimiter);
  const next = async (variables: Record<string, string> = {}, exitCode = 0): Promise<string> => {
    const options = { cwd: directory, env: { ...process.env, PATH, ...variables } };
    const { promise, resolve } = Promise.withResolvers<[number, string]>();
    exec(`set -e; exec 2>&1\n${must(blocks.shift(), 'a block')}`, options, (error, output) =>
      resolve([error === null ? 0 : Number(error.code ?? -1), output]),
    );
    const [code, output] = await promise;
    expect(code, output).toBe(exitCode);
    return output;
  };
  return { directory, blocks, next };
}

async function sql(
  { sqlPort: port }: LocalSite,
  tenant: string,
  ...statements: string[]
): Promise<unknown[]> {
  const login = { host: '127.0.0.1', port, user: `root@${tenant}`, password: rootPassword };
  const connection = await createConnection(login);
  try {
    for (const statement of statements) await connection.query(statement);
    return (await connection.query<RowDataPacket[]>(select))[0].map(row => row['v']);
  } finally {
    connection.destroy();
  }
}

const select = 'SELECT v FROM x ORDER BY v';
const create = 'CREATE TABLE IF NOT EXISTS x (v VARCHAR(64) PRIMARY KEY)';
const insert = (value: string): string => `REPLACE INTO x VALUES ('${value}')`;

function rowsIn(file: string): unknown[] {
  const database = new Database(file, { readonly: true });
  const rows = database.prepare(select).pluck().all();
  database.close();
  return rows;
}

test('A site is down, with warm tenants', () => siteIsDown('warm'));
test('A site is down, with cold tenants', () => siteIsDown('cold'));

async function siteIsDown(temperature: Temperature): Promise<void> {
  const { directory, blocks, next } = follow('A site is down');
  const settings = settingsOfInit(temperature);
  const [a, b] = ['site-a', 'site-b'].map(name => new LocalSite(name, directory, process.env, settings));
  onTestFinished(async () => void (await Promise.all([a.kill(), b.kill()])));
  await Promise.all([a.start(), b.start()]);
  await a.api.call('archive-default', { dest: `file://${directory}/archive?create=true` });
  await a.api.call('tenant-create', { name: 'orders', rootPassword });
  const names = ['orders', ...(await pairSites(a, b, 3))];
  for (const name of names) await sql(a, name, create, insert('first'));
  for (const name of names) await until(async () => expect(await sql(b, name)).toEqual(['first']));
  await coolDown(temperature, [a, b]);
  await a.kill();

  await until('site B has noticed', async () =>
    (await b.api.call('tenant-list', {})).every(({ standby }) => standby?.syncStatus === 'CHECK NETWORK'),
  );
  const [atA, atB] = [a, b].map(({ configFile }) => ({ OBSTANDBY_CONFIG: configFile }));
  expect(await next(atB, 4)).toContain('CHECK NETWORK');
  expect(await next(atB)).toMatch(/orders +planned/);
  expect(await next(atB)).toMatch(/orders +done/);
  await next(atB);
  // The other tenants get no client until they are back at site A.
  expect(await sql(b, 'shop-000', insert('second'))).toEqual(['first', 'second']);
  await a.start();
  await until('site A has learnt of the failover', async () =>
    (await a.api.call('tenant-list', {})).every(({ role, fenced }) => role === 'STANDBY' || fenced),
  );
  await next(atA);
  expect(await next(atB)).toContain('LOSS CERTIFICATE');
  await untilFollowing(a, names.length);
  await coolDown(temperature, [a, b]);
  expect(await next(atA)).toMatch(/orders +done/);
  // The last block is for a site that has lost its observer too.
  expect(blocks).toEqual([expect.stringContaining('auto-failover disable')]);
  for (const name of names)
    expect(await sql(a, name, insert('third')), name).toEqual(
      name === 'shop-000' ? ['first', 'second', 'third'] : ['first', 'third'],
    );
}

test('Most servers are gone, with warm tenants', () => mostServersAreGone('warm'));
test('Most servers are gone, with cold tenants', () => mostServersAreGone('cold'));

async function mostServersAreGone(temperature: Temperature): Promise<void> {
  const { directory, blocks, next } = follow('Recover a cluster from one server');
  const cluster = await LocalCluster.make('server', directory, { settings: settingsOfInit(temperature) });
  onTestFinished(() => cluster.kill());
  await cluster.start();
  const [survivor, second, third] = cluster.servers;
  await cluster.call('tenant-create', { name: 'orders', rootPassword, primaryZone: 'zone2' });
  await cluster.call('tenant-create', { name: 'elsewhere', rootPassword, locality: 'F@zone3' });
  await cluster.call('tenant-create', { name: 'idle', rootPassword });
  await until(async () => sql(await cluster.leaderOf('idle'), 'idle', create, insert('idle')));
  await coolDown(temperature, [cluster]);
  await third.kill();
  await until(() => cluster.call('tenant-alter', { name: 'orders', primaryZone: 'zone2' }));
  await until(() => sql(second, 'orders', create, insert('last')));
  const recover = async (server: LocalSite) =>
    (await obstandby(server, 'cluster', 'recover', '--accept-loss')).body.error?.code;
  expect(await recover(survivor)).toBe('OBS_SERVER_DIRECTORY_LOCKED');
  await survivor.kill();
  expect(await recover(survivor)).toBe('OBS_CLUSTER_RECOVERY_REFUSED');
  await second.kill();

  expect(await next({}, 1)).toMatch(/orders +planned[^]*elsewhere +failed[^]*are lost/);
  await next({}, 4);
  expect(rowsIn(join(directory, 'saved', 'orders.db'))).toEqual(['last']);
  await next({}, 4);
  await survivor.start();
  expect(await until(() => sql(survivor, 'orders', insert('new')))).toEqual(['last', 'new']);
  expect(JSON.stringify((await obstandby(survivor, 'status')).body)).toContain('elsewhere');
  await cluster.call('tenant-drop', { name: 'elsewhere', force: true });

  expect(await recover(third)).toBe('OBS_CLUSTER_RECOVERY_REFUSED');
  await Promise.allSettled([second.start(), third.start()]);
  await until('the lost servers stop', () => !second.isRunning && !third.isRunning);
  expect((await obstandby(second, 'server')).body.error?.code).toBe('OBS_CLUSTER_REPLACED');
  for (const server of [second, third]) server.wipe();
  await cluster.start();
  await next({ SERVER_2: cluster.addressOf(second), SERVER_3: cluster.addressOf(third) });
  expect(blocks).toEqual([]);
  await survivor.kill();
  expect(await until(async () => sql(await cluster.leaderOf('orders'), 'orders'))).toEqual(['last', 'new']);
  for (const server of [second, third])
    expect(await until(() => sql(server, 'idle', 'SET ob_read_consistency = WEAK'))).toEqual(['idle']);
}

test('a stale survivor continues without its arbiter, and takes a new one', async () => {
  const { directory } = follow('Recover a cluster from one server');
  await using both = await ArbitratedCluster.make('server', directory, '2F1A');
  const { cluster, arbiter, locality } = both;
  const [survivor, lost] = cluster.servers;
  await both.start();
  await both.createTenant('orders', rootPassword);
  await both.upgraded('orders');
  await until(async () => sql(await cluster.leaderOf('orders'), 'orders', create, insert('both')));
  await survivor.kill();
  // The other server and the arbiter are a majority, and degrade the survivor.
  await until(() => sql(lost, 'orders', insert('lost')));
  await until(() => cluster.call('tenant-create', { name: 'late', rootPassword, locality: 'F@zone2' }));
  await sql(lost, 'late', create, insert('late'));
  const { tenantId } = await cluster.call('tenant-show', { name: 'late' });
  await lost.kill();
  // The survivor gets a replica that its copy of the sys tenant does not list.
  const [from, to] = [lost, survivor].map(({ dataDirectory }) => join(dataDirectory, `tenants/${tenantId}`));
  cpSync(from, to, { recursive: true });
  expect(await obstandby(survivor, 'cluster', 'recover', '--accept-loss')).toMatchObject({ exitCode: 4 });
  await survivor.start();
  expect(await until(() => sql(survivor, 'orders', insert('new')))).toEqual(['both', 'new']);
  const saved = (pattern: string): string[] => globSync(join(survivor.dataDirectory, '**', pattern));
  expect(saved('late.*.db').map(rowsIn)).toEqual([['late']]);
  expect(await obstandby(survivor, 'tenant', 'erase', 'late', '--yes')).toMatchObject({ exitCode: 0 });
  expect(saved('*late.*')).toEqual([]);

  await Promise.allSettled([lost.start()]);
  await until('the lost server stops', () => !lost.isRunning);
  const addArbiter = () => cluster.call('cluster-arbiter-add', { server: arbiter.address });
  await expect(addArbiter()).rejects.toMatchObject({ code: 'OBS_CLUSTER_SERVER_NOT_EMPTY' });
  await arbiter.kill();
  for (const each of [lost, arbiter]) each.wipe();
  await Promise.all([cluster.start(), arbiter.start()]);
  expect((await obstandby(survivor, 'cluster', 'add-server', cluster.addressOf(lost))).exitCode).toBe(0);
  await addArbiter();
  for (const name of ['sys', 'orders'])
    for (const change of [{ locality }, { arbitration: true }])
      await cluster.call('tenant-alter', { name, ...change });
  await survivor.kill();
  expect(await until(() => sql(lost, 'orders', insert('then')))).toEqual(['both', 'new', 'then']);
});

const count = Number(process.env['OBS_RESTORE_TENANTS'] ?? 5);

const timeout = 300_000 + count * 5_000;
const withMinio = test.skipIf(!isPresent('the restore from a bucket', ['minio']));

/** A new tenant's log can reach the archive before its record, and a restore then reports it as uncertain. */
const untilCatalogued = (archive: string) =>
  until('the catalogue has every tenant', async () => {
    const { code, output } = await runProgram(['archive', 'list', '--from', archive], process.env);
    return code === 0 && !output.includes('not in the catalogue');
  });

withMinio('Only the bucket is left, with warm tenants', { timeout }, () => onlyBucketIsLeft('warm'));
withMinio('Only the bucket is left, with cold tenants', { timeout }, () => onlyBucketIsLeft('cold'));

async function onlyBucketIsLeft(temperature: Temperature): Promise<void> {
  const { directory, blocks, next } = follow('Only the bucket is left');
  await using minio = await startMinio(directory);
  writeFileSync(join(directory, 'key'), randomBytes(32).toString('hex'), { mode: 0o600 });
  const ARCHIVE = `${minio.location('backups/site-a')}&key_file=${join(directory, 'key')}`;
  const libsql = { port: await freePort() };
  const settings = settingsOfInit(temperature);
  const [a, b] = ['site-a', 'site-b'].map(name => new LocalSite(name, directory, process.env, settings));
  const c = new LocalSite('site-c', directory, process.env, { ...settings, libsql });
  onTestFinished(async () => void (await Promise.all([a, b, c].map(site => site.kill()))));
  await Promise.all([a.start(), b.start()]);
  await a.api.call('archive-default', { dest: ARCHIVE });
  const names = await pairSites(a, b, count);
  const { token } = await a.api.call('token-create', { name: 'monitor' });
  const living = new Map<string, { rows: unknown[]; authToken: string }>();
  const turns = new TaskLimiter(6);
  const untilArchived = async (name: string): Promise<void> => {
    await until(async () => Boolean((await a.api.call('tenant-show', { name })).archive?.lastBackupTime));
  };
  const live = async (name: string, fate: string): Promise<void> => {
    await sql(a, name, create, insert(`first of ${name}`));
    await untilArchived(name);
    if (fate === 'rewound') {
      const untilScn = (await a.api.call('tenant-show', { name })).log.endScn;
      await sql(a, name, insert('mistake'));
      await a.api.call('tenant-rewind', { name, untilScn });
    } else if (fate !== 'plain') await a.api.call('tenant-drop', { name, force: true });
    if (fate === 'dropped') return;
    if (fate === 'created again') await a.api.call('tenant-create', { name, rootPassword });
    const { token: authToken } = await a.api.call('tenant-token-create', { tenant: name, name: 'app' });
    const rows = await sql(a, name, create, insert(`last of ${name}`));
    expect(rows).toHaveLength(fate === 'created again' ? 1 : 2);
    living.set(name, { rows, authToken });
  };
  const fates = ['dropped', 'rewound', 'created again'];
  await Promise.all(names.map((name, at) => turns.run(() => live(name, fates[at % 10] ?? 'plain'))));
  for (const name of living.keys()) await untilArchived(name);
  // The standby of a dropped tenant stays warm.
  const neverDropped = names.filter((_, at) => !['dropped', 'created again'].includes(fates[at % 10]));
  await coolDown(temperature, [a, b], neverDropped);
  // Without a standby, the archive does not lag on purpose.
  await b.kill();
  await until('the archive has every commit', async () =>
    (await a.api.call('tenant-list', {})).every(({ archive, log }) => archive?.archivedLsn === log.endLsn),
  );
  await untilCatalogued(ARCHIVE);
  await a.kill();
  for (const site of [a, b]) site.wipe();

  expect(await next({ ARCHIVE })).toMatch(/shop-000 .* dropped at /);
  await next({ ARCHIVE });
  expect(readdirSync(join(directory, 'files'))).toHaveLength(living.size);
  for (const [name, { rows }] of living) expect(rowsIn(join(directory, 'files', `${name}.db`))).toEqual(rows);
  await c.start();
  await next({ ARCHIVE });
  await expect(sql(c, 'shop-001', insert('early'))).rejects.toThrow(/read.only/i);
  // The takeover is also the one command that an empty site needs.
  await c.kill();
  c.wipe();
  await c.start();
  await next({ ARCHIVE });
  expect(blocks).toEqual([]);
  const listed = await new ApiClient({ token, url: `http://${c.addresses.httpAddress}` }).call(
    'tenant-list',
    {},
  );
  expect(listed.map(({ name }) => name).sort()).toEqual([...living.keys()].sort());
  for (const [name, { rows, authToken }] of living) {
    const client = createClient({ url: `http://127.0.0.1:${libsql.port}`, authToken });
    const [found] = await client.batch([select, insert('new')], 'write');
    expect(
      found.rows.map(({ v }) => v),
      name,
    ).toEqual(rows);
    client.close();
  }
}

withMinio('The archive was deleted or overwritten, with warm tenants', () => archiveWasDeleted('warm'));
withMinio('The archive was deleted or overwritten, with cold tenants', () => archiveWasDeleted('cold'));

async function archiveWasDeleted(temperature: Temperature): Promise<void> {
  const { directory, blocks, next } = follow('The archive was deleted or overwritten');
  await using minio = await startMinio(directory);
  await createLockedBucket(minio, 'locked');
  writeFileSync(join(directory, 'key'), randomBytes(32).toString('hex'), { mode: 0o600 });
  const [old, ARCHIVE] = ['site-a', 'site-c'].map(
    prefix => `${minio.location(`locked/${prefix}`)}&key_file=${join(directory, 'key')}`,
  );
  const settings = settingsOfInit(temperature);
  const [a, c] = ['site-a', 'site-c'].map(name => new LocalSite(name, directory, process.env, settings));
  onTestFinished(async () => void (await Promise.all([a.kill(), c.kill()])));
  await Promise.all([a.start(), c.start()]);
  await a.api.call('archive-default', { dest: old });
  const names = ['erased', 'overwritten'];
  const untilArchived = (site: LocalSite) =>
    until('the archive has every commit', async () =>
      (await site.api.call('tenant-list', {})).every(
        ({ archive, log }) => archive?.lastBackupTime && archive.archivedLsn === log.endLsn,
      ),
    );
  for (const name of names) {
    await a.api.call('tenant-create', { name, rootPassword });
    await sql(a, name, create, insert(name));
  }
  await untilArchived(a);
  await coolDown(temperature, [a]);
  await untilCatalogued(old);
  const variables = { PAST: `${old}&as_of=${new Date().toISOString()}`, ARCHIVE, T: 'erased' };

  await a.api.call('tenant-erase', { name: 'erased', planOnly: false });
  await a.kill();
  const bucket = await openObjectStore(minio.location('locked/site-a'), {
    clock,
    random,
    variables: {},
    dataDirectory: null,
    access: 'write',
  });
  for (const [index, key] of (await listAll(bucket, '')).entries())
    await (index % 2 === 0 ? bucket.delete(key) : bucket.put(key, randomBytes(9)));
  await bucket.close();

  expect(await next(variables)).toMatch(/erased +done[^]*overwritten +done/);
  await next(variables);
  expect(await sql(c, 'erased_copy')).toEqual(['erased']);
  await c.api.call('tenant-drop', { name: 'erased_copy', force: true });
  await c.api.call('site-restore', { from: variables.PAST, pattern: 'erased' });
  await expect(c.api.call('site-restore', { from: `${old}&as_of=2020-01-01T00:00Z` })).rejects.toMatchObject({
    code: 'OBS_SITE_RESTORE_REFUSED',
  });
  await c.api.call('tenant-drop', { name: 'erased', force: true });
  await next(variables);
  expect(blocks).toEqual([]);
  for (const name of names) expect(await sql(c, name, insert('then'))).toEqual([name, 'then']);
  await untilArchived(c);
  await runProgram(
    ['tenant', 'export', '--all', '--from', ARCHIVE, '--to', join(directory, 'files')],
    process.env,
  );
  for (const name of names) expect(rowsIn(join(directory, 'files', `${name}.db`))).toEqual([name, 'then']);
}
