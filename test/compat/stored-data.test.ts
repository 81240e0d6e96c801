/**
 * This checkout opens what each release stored, and continues from it. `write-fixtures.ts` describes the
 * data.
 */
import { execFileSync } from 'node:child_process';
import { globSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Database from 'better-sqlite3';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { isOlderRelease } from '../../src/base/release.ts';
import { ApiClient } from '../../src/client/api-client.ts';
import { resolveOutcome } from '../../src/tenant/stored-outcomes.ts';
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
  releases,
  reserveFixedPorts,
  serveBucket,
  thisCheckout,
} from './deployment.ts';
import { until } from '../support/wait.ts';

beforeAll(reserveFixedPorts);

async function open(release: string, name: string, servers: string[]) {
  const directory = mkdtempSync(join(tmpdir(), 'obstandby-compat-'));
  const sites = new Deployment(thisCheckout, directory);
  onTestFinished(async () => {
    await sites.kill();
    rmSync(directory, { recursive: true, maxRetries: 5 });
  });
  execFileSync('tar', ['-xzf', join(fixtures, release, `${name}.tar.gz`), '-C', directory]);
  await Promise.all(servers.map(server => sites.start(server)));
  return { sites, expected: JSON.parse(readFileSync(join(directory, 'expected.json'), 'utf8')) };
}

async function openWithBucket(release: string, name: string) {
  const opened = await open(release, name, []);
  const bucket = await serveBucket(opened.expected.objects);
  onTestFinished(() => bucket.close());
  return opened;
}

/** Reads as `reader`, so the stored account and its grant are checked too. */
async function expectRows(sites: Deployment, servers: string[], tenant: string, rows: unknown[]) {
  for (const server of servers)
    await until(async () =>
      expect(await sites.rows(server, tenant, 'reader'), `${tenant} on ${server}`).toEqual(rows),
    );
}

/** Writes one more row and returns it as `rows` shows it. */
async function append(sites: Deployment, servers: string[], tenant: string, id: number) {
  await sites.write(servers, tenant, `REPLACE INTO items VALUES (${id}, 'upgraded', 1.5, x'01')`);
  return [id, 'upgraded', 1.5, '01'];
}

async function expectSiteRecords(sites: Deployment, { token, records: { events, ...records } }) {
  // The site's status has the result of its last comparison, which may have seen tenants without a leader.
  const found = await until(async () => {
    const current = await sites.siteRecords('cluster-2');
    expect(current).toMatchObject(records);
    return current;
  });
  expect(found.events.slice(0, events.length)).toMatchObject(events);
  const reader = new ApiClient({ url: sites.http('cluster-3').url, token });
  expect(await reader.call('tenant-show', { name: 'stock' })).toMatchObject({ role: 'PRIMARY' });
  expect(await sites.api('single').call('tenant-show', { name: 'orders' })).toMatchObject({
    protection: { mode: 'maximum-availability' },
  });
}

const retentionAt = async (sites: Deployment, server: string) =>
  (await until(() => sites.api(server).call('jobs', {}))).defaults.find(({ kind }) => kind === 'retention');
const defaultWindow = { schedule: { keepMs: 14 * 86_400_000 } };

describe.each(releases())('release %s', release => {
  test('a site that has configured no retention window keeps what its release gave it', async () => {
    const { sites } = await open(release, 'sites', ['single']);
    const kept = hasLeases(release) ? defaultWindow : { schedule: { when: 'off' } };
    expect(await retentionAt(sites, 'single')).toMatchObject(kept);
  });

  test('a single server and a cluster keep their rows and roles, take writes, and switch over', async () => {
    const { sites, expected } = await open(release, 'sites', allServers);
    for (const [tenant, primary, replicas] of [
      ['notes', ['single'], ['single']],
      ['stock', clusterServers, clusterServers],
      ['orders', ['single'], allServers],
    ] as [string, string[], string[]][]) {
      expect(expected[tenant].length).toBeGreaterThan(20);
      await expectRows(sites, replicas, tenant, expected[tenant]);
      expected[tenant].push(await append(sites, primary, tenant, 1000));
      await expectRows(sites, replicas, tenant, expected[tenant]);
    }

    if (hasOperations(release)) await expectSiteRecords(sites, expected);

    const show = (server: string) => until(() => sites.api(server).call('tenant-show', { name: 'orders' }));
    expect(await show('single')).toMatchObject({ role: 'PRIMARY', roleEpoch: 2 });
    expect(await show('cluster-1')).toMatchObject({ role: 'STANDBY' });
    const rule = isOlderRelease(release, '0.3.0') ? 'integer' : hasLeases(release) ? 'auto' : 'real';
    const ruleAt = (server: string, tenant: string) =>
      sites.query(server, `root@${tenant}`, 'SELECT @@ob_whole_doubles');
    for (const server of allServers)
      await until(async () => expect(await ruleAt(server, 'orders')).toEqual([[rule]]));
    await until(() => sites.api('cluster-1').call('switchover', { name: 'orders' }));
    expected.orders.push(await append(sites, clusterServers, 'orders', 1001));
    await expectRows(sites, allServers, 'orders', expected.orders);
  });

  test('a whole site is restored from an archive, and takes it over', async () => {
    const { sites, expected } = await open(release, 'archive', ['single']);
    const from = `file://${join(sites.directory, 'archive')}`;
    const request = { from, takeOver: true, force: true, includeUncertain: true };
    const { tenants } = await sites.api('single').call('site-restore', request);
    expect(tenants).toMatchObject([{ state: 'done' }]);
    const row = await append(sites, ['single'], tenants[0].tenant, 1000);
    await expectRows(sites, ['single'], tenants[0].tenant, [...expected.rows, row]);
  });

  test('an archive is restored to its end and to an earlier SCN, and the restored tenant takes writes', async () => {
    const { sites, expected } = await open(release, 'archive', ['single']);
    const api = sites.api('single');
    const from = `file://${join(sites.directory, 'archive')}`;
    expect(expected.rows.length).toBeGreaterThan(expected.earlier.rows.length);

    await api.call('restore', { name: 'earlier', from, untilScn: expected.earlier.scn });
    await expectRows(sites, ['single'], 'earlier', expected.earlier.rows);
    await api.call('restore', { name: 'whole', from });
    await expectRows(sites, ['single'], 'whole', expected.rows);

    await api.call('failover', { name: 'whole' });
    const row = await append(sites, ['single'], 'whole', 1000);
    await expectRows(sites, ['single'], 'whole', [...expected.rows, row]);
  });
});

describe.each(releases().filter(hasOperations))('release %s', release => {
  test('an encrypted archive is restored to an SCN that only its watermark covers', async () => {
    const { sites, expected } = await open(release, 'encrypted', ['single']);
    const from = `file://${join(sites.directory, 'archive')}`;
    const restore = (location: string) =>
      sites.api('single').call('restore', { name: 'copy', from: location, untilScn: expected.idleScn });
    await expect(restore(from)).rejects.toMatchObject({ code: 'OBS_ARCHIVE_KEY_MISMATCH' });
    await restore(`${from}?key_file=${join(sites.directory, 'archive.key')}`);
    await expectRows(sites, ['single'], 'copy', expected.rows);
  });

  test('the stored page checksums reveal a page that was changed before the upgrade', async () => {
    const { sites } = await open(release, 'sites', []);
    const [path] = globSync(join(sites.directory, 'single/tenants/*/db/tenant.db')).filter(file =>
      readFileSync(file).includes('notes 11'),
    );
    // This is in the overflow page of row 11, which no later log record changes.
    const bytes = readFileSync(path);
    bytes[bytes.indexOf('11\0'.repeat(1_000)) + 100] ^= 1;
    writeFileSync(path, bytes);
    await sites.start('single');
    await until(async () =>
      expect(JSON.stringify(await sites.api('single').call('tenant-show', { name: 'notes' }))).toContain(
        'OBS_TENANT_PAGE_DAMAGED',
      ),
    );
  });
});

/** Finds the release's rows through the indexes that it built, and adds a row to them. */
async function expectTextIndexes(sites: Deployment, server: string): Promise<void> {
  const query = (sql: string) => sites.query(server, 'root@orders', sql);
  const ids = async (where: string) =>
    (await query(`SELECT id FROM posts WHERE ${where} ORDER BY id`)).flat();
  expect(await query('SELECT @@collation_database')).toEqual([['utf8mb4_0900_ai_ci']]);
  await expect(query("INSERT INTO posts (id, title) VALUES (3, 'EMILE')")).rejects.toMatchObject({
    errno: 1062,
  });
  await query("INSERT INTO posts VALUES (3, 'Other', 'ZOE', 'upgraded replication')");
  expect(await ids("title = 'grosse'")).toEqual([2]);
  expect(await ids("author = 'zoe'")).toEqual([1, 3]);
  expect(await ids("MATCH (body) AGAINST ('replication')")).toEqual([1, 3]);
  await query('DELETE FROM posts WHERE id = 1');
  expect(await ids("MATCH (body) AGAINST ('replication')")).toEqual([3]);
}

describe.each(releases().filter(hasObserver))('release %s', release => {
  test("a group's automatic failover stays in force, and the old primary is reinstated", async () => {
    const { sites, expected } = await open(release, 'pair', ['observer']);
    // No site is running yet, so the observer knows this from its journal alone.
    const [pair] = expected.observer.pairs;
    for (const site of pair.sites) delete site.silentMs;
    expect(pair).toMatchObject({ waivers: 1, sites: [{ isRevoked: true }, { isRevoked: false }] });
    expect((await sites.observerStatus()).pairs).toMatchObject([pair]);

    await sites.start('remote');
    const remote = sites.api('remote');
    await expect
      .poll(() => remote.call('site-status', {}))
      .toMatchObject({ autoFailover: { ...expected.settings, replaced: 'other', holdsLease: true } });
    await expect
      .poll(() => remote.call('group-list', {}))
      .toMatchObject([{ name: 'shop', role: 'PRIMARY', certificate: expected.certificate }]);
    expect(sites.hiddenRows('remote', '__obs_waiver')).toMatchObject(expected.waivers);
    // These markers show that the site is enrolled and has groups.
    const markers = expect.arrayContaining([{ version: 1_000 }, { version: 1_001 }]);
    expect([expected.versions, sites.hiddenRows('remote', '__obs_version')]).toEqual([markers, markers]);

    await sites.start('single');
    for (const name of groupMembers) {
      await expect(sites.query('single', `root@${name}`, 'DELETE FROM items')).rejects.toThrow();
      const row = await append(sites, ['remote'], name, 1000);
      await expectRows(sites, ['remote', 'single'], name, [...expected.rows[name], row]);
    }
    expect(await remote.call('tenant-token-list', { tenant: 'orders' })).toMatchObject(expected.tokens);
    await expectTextIndexes(sites, 'remote');

    await until(() => sites.api('single').call('group-role-change', { name: 'shop', kind: 'switchover' }));
    for (const name of [...groupMembers, 'notes']) await append(sites, ['single'], name, 1001);
  });
});

describe.each(releases().filter(hasColdTenants))('release %s', release => {
  test('cold tenants finish their stored role changes, and keep their migrations and limits', async () => {
    const { sites, expected } = await openWithBucket(release, 'cold');
    await sites.start('remote');
    await sites.start('single');
    for (const name of Object.keys(expected.rows)) {
      await expect(sites.query('single', `root@${name}`, 'DELETE FROM items')).rejects.toThrow();
      const row = await append(sites, ['remote'], name, 1000);
      await expectRows(sites, ['remote', 'single'], name, [...expected.rows[name], row]);
    }
    const remote = sites.api('remote');
    expect(await remote.call('tenant-sql', expected.migration)).toMatchObject({ wasApplied: true });
    expect(await remote.call('tenant-limit', { name: 'orders' })).toMatchObject({ bytes: 2 ** 30 });
  });

  test('a site is rebuilt from the catalogue and the inline manifests of its bucket', async () => {
    const { sites, expected } = await openWithBucket(release, 'cold');
    rmSync(join(sites.directory, 'single'), { recursive: true });
    await sites.start('single');
    const api = sites.api('single');
    await api.call('site-restore', { from: bucketLocation, takeOver: true, force: true });
    const names = (await api.call('tenant-list', {})).map(({ name }) => name);
    expect(names.sort()).toEqual(Object.keys(expected.rows).sort());
    for (const name of names) await expectRows(sites, ['single'], name, expected.rows[name]);
    await api.call('tenant-undrop', { name: 'gone' });
    await expectRows(sites, ['single'], 'gone', expected.dropped);
  });
});

describe.each(releases().filter(hasColdDebts))('release %s', release => {
  test('a cold tenant pays its debts, and a pruned chain is continued and restored', async () => {
    const { sites, expected } = await openWithBucket(release, 'outage');
    await Promise.all([sites.start('remote'), sites.start('single')]);
    const [single, remote] = [sites.api('single'), sites.api('remote')];
    // No client wakes `stock`, so only its stored debts can.
    const debts = () =>
      sites.hiddenRows('single', '__obs_cold').filter(({ record }) => record?.includes('"owes"'));
    await until(async () => debts().length === 0);
    expected.rows.orders.push(await append(sites, ['single'], 'orders', 9000));
    for (const name of Object.keys(expected.rows)) {
      await expectRows(sites, ['remote', 'single'], name, expected.rows[name]);
      await until(() => single.call('backup', { name }));
    }
    await single.call('archive-purge', { name: 'orders', keepMs: 0 });
    for (const name of ['orders', 'stock']) {
      await remote.call('restore', { name: `${name}2`, from: `${bucketLocation}&tenant=${name}` });
      await expectRows(sites, ['remote'], `${name}2`, expected.rows[name]);
    }
  });

  test('a pruned chain is restored as the release left it', async () => {
    const { sites, expected } = await openWithBucket(release, 'outage');
    rmSync(join(sites.directory, 'single'), { recursive: true });
    await sites.start('single');
    await sites.api('single').call('restore', { name: 'copy', from: `${bucketLocation}&tenant=orders` });
    await expectRows(sites, ['single'], 'copy', expected.rows.orders);
  });

  test('the stored durable ends reveal damage to the last write before the upgrade', async () => {
    const { sites } = await openWithBucket(release, 'outage');
    const [path] = globSync(join(sites.directory, 'single/tenants/*/log/*.clog')).filter(file =>
      readFileSync(file).includes(lastLabel),
    );
    const bytes = readFileSync(path);
    bytes[bytes.lastIndexOf(lastLabel)] ^= 1;
    writeFileSync(path, bytes);
    await sites.start('single');
    const show = () =>
      sites
        .api('single')
        .call('tenant-show', { name: 'notes' })
        .catch(error => error.code);
    await until(async () =>
      expect(JSON.stringify(await show())).toMatch(/OBS_LOG_(TAIL_CORRUPT|CORRUPT|INCOMPLETE)/),
    );
  });
});

describe.each(releases().filter(hasLevels))('release %s', release => {
  test('a primary restarts on the word of the promised archive, and keeps its window', async () => {
    const { sites, expected } = await openWithBucket(release, 'level');
    await sites.start('single');
    expect(await retentionAt(sites, 'single')).toMatchObject(defaultWindow);
    const row = await append(sites, ['single'], 'orders', 1000);
    await sites.start('remote');
    await expectRows(sites, ['single', 'remote'], 'orders', [...expected.rows, row]);
  });

  test("the archive's stored id reveals a bucket that was emptied before the upgrade", async () => {
    const { sites } = await open(release, 'level', []);
    const bucket = await serveBucket();
    onTestFinished(() => bucket.close());
    await Promise.all([sites.start('single'), sites.start('remote')]);
    await expect
      .poll(() =>
        sites
          .api('single')
          .call('backup', { name: 'orders' })
          .catch(error => `${error.code} ${error.message}`),
      )
      .toContain('OBS_ARCHIVE_NO_DESTINATION');
    expect([...bucket.objects.keys()]).toEqual([]);
  });

  test('an export is adopted with its dialect and its size limit', async () => {
    const { sites, expected } = await open(release, 'level', []);
    rmSync(join(sites.directory, 'single'), { recursive: true });
    await sites.start('single');
    await until(() => sites.api('single').call('tenant-list', {}));
    await sites.command('single', 'tenant', 'create', 'orders', '--from-sqlite', 'orders.db');
    const query = (sql: string) => sites.query('single', 'root@orders', sql);
    expect(await sites.rows('single', 'orders')).toEqual(expected.rows);
    // In SQLite's dialect, this is a whole division.
    expect(await query('SELECT 1 / 2 > 0')).toEqual([[1]]);
    expect(await sites.api('single').call('tenant-limit', { name: 'orders' })).toMatchObject({
      bytes: 2 ** 30,
    });
  });
});

describe.each(releases().filter(hasOutcomes))('release %s', release => {
  test("a standby's report is read from the archive, and the standby goes on following", async () => {
    const { sites, expected } = await openWithBucket(release, 'reports');
    await sites.start('single');
    const [{ site, id }] = expected.standbys;
    await expect
      .poll(() => sites.api('single').call('site-status', {}))
      .toMatchObject({ archiveStandbys: [{ site, id }] });
    const row = await append(sites, ['single'], 'orders', 1000);
    await sites.start('remote');
    await expectRows(sites, ['single', 'remote'], 'orders', [...expected.rows, row]);
  });

  test("the stored outcome of a proxy's write is resolved, and later writes store theirs", async () => {
    const { sites, expected } = await openWithBucket(release, 'reports');
    await sites.start('single');
    await sites.queryThroughProxy('single', 'root@orders', 'DELETE FROM items WHERE id = 50');
    const { tenantId } = await sites.api('single').call('tenant-show', { name: 'orders' });
    const outcomes = sites.hiddenRows('single', '__obs_outcome', tenantId);
    const [stored] = expected.outcomes;
    expect(outcomes.some(({ sequence }) => sequence > stored.sequence)).toBe(true);

    // Only the proxy that sent the write could ask a server, so the stored row is resolved in a copy.
    const copy = new Database(':memory:');
    onTestFinished(() => void copy.close());
    copy.exec('CREATE TABLE __obs_outcome (slot, sequence, used_ms, results)');
    copy.prepare('INSERT INTO __obs_outcome VALUES (@slot, @sequence, @used_ms, @results)').run(stored);
    const execute = async ({ sql, parameters }) => {
      const statement = copy.prepare(sql);
      if (statement.reader) return { kind: 'rows', rows: statement.raw().all(parameters) };
      return { kind: 'done', ...statement.run(parameters) };
    };
    expect(await resolveOutcome({ execute }, stored, Date.now())).toMatchObject({
      outcome: 'committed',
      results: [{ kind: 'done', changes: 2 }],
    });
  });
});

describe.each(releases().filter(hasLeases))('release %s', release => {
  test('the lease entries keep a failover in force, and vectors, settings and accounts are whole', async () => {
    const { sites, expected } = await openWithBucket(release, 'leases');
    const stateAt = (server: string) => async () =>
      (await sites.api(server).call('site-status', {})).autoFailover;
    // The other site is not running, so `single` learns this from the lease entries alone.
    await sites.start('single');
    await expect.poll(stateAt('single')).toMatchObject({ replaced: 'this', holdsLease: false });
    await expect(sites.query('single', 'root@orders', 'DELETE FROM items')).rejects.toThrow();

    await sites.start('remote');
    await expect.poll(stateAt('remote')).toMatchObject({ ...expected.settings, holdsLease: true });
    expect(sites.hiddenRows('remote', '__obs_past_failover')).toEqual(expected.pastFailovers);
    const row = await append(sites, ['remote'], 'orders', 1000);
    await sites.querySqlite(
      'remote',
      'orders',
      "INSERT INTO note VALUES (4, vector32('[7, 0]'))",
      "INSERT INTO passage (rowid, embedding) VALUES (4, '[7, 0]')",
    );
    const last = await append(sites, ['remote'], 'orders', 1001);
    await expectRows(sites, ['remote', 'single'], 'orders', [...expected.rows, row, last]);
    for (const server of ['remote', 'single']) {
      const inSqlite = async (sql: string) => (await sites.querySqlite(server, 'orders', sql)).flat();
      const inMysql = (sql: string) => sites.query(server, 'root@orders', sql);
      expect(await inSqlite("SELECT id FROM vector_top_k('note_near', '[6.5, 0]', 3)")).toEqual([4, 2, 3]);
      expect(await inSqlite("SELECT rowid FROM passage WHERE embedding MATCH '[6.5, 0]' AND k = 3")).toEqual([
        4, 2, 3,
      ]);
      expect(await inSqlite("SELECT datetime(0, 'unixepoch', 'localtime')")).toEqual(['1970-01-01 09:00:00']);
      expect(await inMysql('SELECT @@ob_refuse_differences')).toEqual([[0]]);
      expect(await inMysql("SHOW GRANTS FOR 'far'@'10.%'")).toEqual(expected.grants);
      await expect(sites.query(server, 'far@orders', 'SELECT 1')).rejects.toMatchObject({ errno: 1045 });
    }
  });

  test('the files that init wrote are valid', async () => {
    const { sites } = await open(release, 'leases', []);
    await expect(
      sites.run(['server', '--check', '--config', 'init/obstandby.yaml']),
    ).resolves.toBeUndefined();
  });

  test('a staged commit is restored whole or not at all, wherever the restore ends', async () => {
    const { sites, expected } = await open(release, 'staged', ['single']);
    const from = `file://${join(sites.directory, 'archive')}`;
    for (const [name, untilScn, letter] of [
      ['first', expected.firstPassScn, 'a'],
      ['second', expected.secondPassScn, 'b'],
      ['whole', undefined, 'b'],
    ]) {
      await sites.api('single').call('restore', { name, from, untilScn });
      const sql = `SELECT count(*), sum(body = replace(hex(zeroblob(500000)), '0', '${letter}')) FROM large`;
      const [counts] = await until(() => sites.querySqlite('single', name, sql));
      expect(counts.map(Number), name).toEqual([expected.count, expected.count]);
    }
    await expectRows(sites, ['single'], 'whole', expected.rows);
  });
});
