/**
 * Base backup and restore through a directory archive, on real servers: to the end, and to an SCN in between.
 */
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { afterEach, expect, test } from 'vitest';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { credentials, infoOf, password, startTwoSites, tenant, type TwoSites } from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

let sites: TwoSites | undefined;

afterEach(async () => {
  await sites?.close();
  sites = undefined;
});

async function query(site: LocalSite, sql: string, user = credentials.user): Promise<unknown> {
  const connection = await createConnection({ host: '127.0.0.1', port: site.sqlPort, user, password });
  try {
    const [rows] = await connection.query(sql);
    return rows;
  } finally {
    connection.destroy();
  }
}

/** Resolves when the archive has what the tenant's log has now. */
async function allArchived(site: LocalSite, name: string): Promise<void> {
  const info = () => site.api.call('tenant-show', { name });
  const { endLsn } = (await info()).log;
  await until(
    `the archive of ${name} has all of it`,
    info,
    ({ archive }) => (archive?.archivedLsn ?? 0) >= endLsn,
  );
}

test('a tenant is restored to the end of its archive, and to an SCN in between, beside its running primary', async () => {
  sites = await startTwoSites({ withoutStandby: true, settings: { archive: { lagTargetMs: 100 } } });
  const { a, b, directory } = sites;
  const uri = `file://${join(directory, 'archive')}`;
  await a.api.call('archive-dest', { name: tenant, dest: `LOCATION=${uri}?create=true` });
  await a.api.call('archive-start', { name: tenant });
  await query(a, 'CREATE TABLE t (n INTEGER PRIMARY KEY)');
  const empty = (await infoOf(a)).log.endScn;
  await query(a, 'INSERT INTO t VALUES (1)');
  await a.api.call('backup', { name: tenant });
  await query(a, 'INSERT INTO t VALUES (2)');
  const between = (await infoOf(a)).log.endScn;
  await query(a, 'INSERT INTO t VALUES (3)');
  await allArchived(a, tenant);

  await b.api.call('restore', { name: 'whole', from: uri });
  expect(await query(b, 'SELECT n FROM t ORDER BY n', 'root@whole')).toEqual([{ n: 1 }, { n: 2 }, { n: 3 }]);

  await b.api.call('restore', { name: 'earlier', from: uri, untilScn: between });
  expect(await query(b, 'SELECT n FROM t ORDER BY n', 'root@earlier')).toEqual([{ n: 1 }, { n: 2 }]);
  await expect(query(b, 'INSERT INTO t VALUES (9)', 'root@earlier')).rejects.toMatchObject({ errno: 4688 });

  // The archive has all log from the beginning: a time before the first backup is none too early.
  await b.api.call('restore', { name: 'earliest', from: uri, untilScn: empty });
  expect(await query(b, 'SELECT n FROM t', 'root@earliest')).toEqual([]);

  await expect(
    b.api.call('restore', { name: 'too-late', from: uri, untilScn: between + 3_600_000_000 }),
  ).rejects.toMatchObject({ code: 'OBS_ARCHIVE_NOT_ENOUGH_LOG' });
  expect((await b.api.call('tenant-list', {})).map(info => info.name)).toEqual([
    'whole',
    'earlier',
    'earliest',
  ]);

  const { nextStep } = await b.api.call('tenant-show', { name: 'earlier' });
  expect(nextStep).toMatch(/obstandby failover earlier$/);
  // Opening the copy leaves the primary alone: it claims nothing in the archive it came from.
  await b.api.call('failover', { name: 'earlier', force: true });
  await query(b, 'INSERT INTO t VALUES (100)', 'root@earlier');
  await query(a, 'INSERT INTO t VALUES (4)');
  expect(await query(a, 'SELECT count(*) AS rows_ FROM t')).toEqual([{ rows_: 4 }]);

  // It is a tenant of its own: both archive to one place, and neither is in the other's way.
  await b.api.call('failover', { name: 'whole', force: true });
  await query(b, 'INSERT INTO t VALUES (200)', 'root@whole');
  await b.api.call('archive-dest', { name: 'whole', dest: `LOCATION=${uri}` });
  await b.api.call('archive-start', { name: 'whole' });
  await allArchived(b, 'whole');
  for (const n of [5, 6, 7]) {
    await query(a, `INSERT INTO t VALUES (${n})`);
    await query(b, `INSERT INTO t VALUES (${200 + n})`, 'root@whole');
    await allArchived(a, tenant);
    await allArchived(b, 'whole');
  }
  const copy = await b.api.call('tenant-show', { name: 'whole' });
  expect(copy.incarnation).not.toBe((await infoOf(a)).incarnation);

  await b.api.call('backup', { name: 'whole' });
  await b.api.call('restore', { name: 'copy-of-copy', from: `${uri}?tenant=whole` });
  expect(await query(b, 'SELECT max(n) AS n FROM t', 'root@copy-of-copy')).toEqual([{ n: 207 }]);
});

test('after a purge each time of the window is restored, and one before it is refused', async () => {
  sites = await startTwoSites({ withoutStandby: true, settings: { archive: { lagTargetMs: 100 } } });
  const { a, b, directory } = sites;
  const uri = `file://${join(directory, 'archive')}`;
  await a.api.call('archive-dest', { name: tenant, dest: `LOCATION=${uri}?create=true` });
  await a.api.call('archive-start', { name: tenant });
  await query(a, 'CREATE TABLE t (n INTEGER PRIMARY KEY)');
  const scns: number[] = [];
  const insert = async (n: number): Promise<void> => {
    await query(a, `INSERT INTO t VALUES (${n})`);
    scns.push((await infoOf(a)).log.endScn);
    await allArchived(a, tenant);
  };
  await insert(1);
  await a.api.call('backup', { name: tenant });
  await insert(2);
  await a.api.call('tenant-checkpoint', { name: tenant });
  const { backupId } = await a.api.call('backup', { name: tenant });
  await insert(3);
  await insert(4);
  const purge = { name: tenant, keepMs: 0 };
  const plan = await a.api.call('archive-purge', { ...purge, planOnly: true });
  expect(plan).toMatchObject({ keptBackup: backupId, backups: [expect.any(String)] });
  expect(plan.segments).toBeGreaterThan(0);
  await a.api.call('archive-purge', purge);
  await insert(5);

  for (const [name, untilScn, last] of [
    ['third', scns[2], 3],
    ['fourth', scns[3], 4],
    ['whole', undefined, 5],
  ] as const) {
    await b.api.call('restore', { name, from: uri, ...(untilScn === undefined ? {} : { untilScn }) });
    expect(await query(b, 'SELECT max(n) AS n, count(*) AS c FROM t', `root@${name}`)).toEqual([
      { n: last, c: last },
    ]);
  }
  await expect(b.api.call('restore', { name: 'first', from: uri, untilScn: scns[0] })).rejects.toMatchObject({
    code: 'OBS_ARCHIVE_NOT_ENOUGH_LOG',
  });
  expect(await a.api.call('archive-verify', { name: tenant })).toMatchObject({ problems: [] });
});

test('a restore and a new standby of an archive have applied its log when they return', async () => {
  sites = await startTwoSites({ withoutStandby: true, settings: { archive: { lagTargetMs: 100 } } });
  const { a, b, directory } = sites;
  const uri = `file://${join(directory, 'archive')}`;
  await a.api.call('archive-dest', { name: tenant, dest: `LOCATION=${uri}?create=true` });
  await a.api.call('archive-start', { name: tenant });
  await query(a, 'CREATE TABLE t (v LONGBLOB)');
  for (let n = 0; n < 10; n += 1) await query(a, 'INSERT INTO t VALUES (randomblob(2000000))');
  const { endLsn, endScn } = (await infoOf(a)).log;
  await allArchived(a, tenant);
  const applied = async (name: string) => (await b.api.call('tenant-show', { name })).applied.lsn;

  await b.api.call('restore', { name: 'copy', from: uri, untilScn: endScn });
  expect(await applied('copy')).toBeGreaterThanOrEqual(endLsn);
  await b.api.call('standby-create', { name: 'standby', source: `LOCATION=${uri}`, ifNotExists: false });
  expect(await applied('standby')).toBeGreaterThanOrEqual(endLsn);
});
