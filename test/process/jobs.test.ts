/** Background jobs as an operator uses them: commands against real servers. */
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import type { JobKind, JobRun } from '../../src/api/cluster/job-types.ts';
import { must } from '../../src/base/assert.ts';
import type { LocalSite } from '../../src/lab/local-site.ts';
import { obstandby, runProgram } from '../support/command.ts';
import { endAll, startSite, temporaryDirectory, writeNotes } from '../support/lone-site.ts';
import { infoOf, tenant, withTwoSites } from '../support/two-sites.ts';
import { until } from '../support/wait.ts';

afterEach(endAll);

const cli = (site: LocalSite, ...words: string[]) =>
  runProgram([...words, '--config', site.configFile], process.env);

async function run(site: LocalSite, kind: JobKind): Promise<JobRun> {
  const { id } = await site.api.call('job-run', { kind, tenant });
  const show = async () =>
    must((await site.api.call('job-history', { before: id + 1, limit: 1 }))[0], 'the run');
  return until(`run ${id} ends`, show, ({ endTime }) => endTime !== null);
}

const metricsOf = async (site: LocalSite): Promise<string> =>
  (
    await fetch(`http://${site.addresses.httpAddress}/metrics`, {
      headers: {
        authorization: `Bearer ${readFileSync(join(site.dataDirectory, 'http.token'), 'utf8').trim()}`,
      },
    })
  ).text();

test('one server backs up on a schedule, tests its backups, reports damage and applies retention', async () => {
  const archive = temporaryDirectory();
  // It begins without retention, and turns it on itself.
  const settings = { jobs: { retentionMs: 0 } };
  const site = await startSite({ tenants: [tenant], settings });
  const listing = () => site.api.call('archive-list', { name: tenant });
  await writeNotes(site, tenant, 20);
  await site.api.call('archive-dest', { name: tenant, dest: `LOCATION=file://${archive}` });
  await site.api.call('archive-start', { name: tenant });
  await expect.poll(async () => (await infoOf(site)).archive?.lastBackupTime).toBeNull();

  const invalid = await obstandby(site, 'jobs', 'schedule', 'backup', '--cron', '61 * * * *');
  expect(invalid).toMatchObject({ exitCode: 2, body: { error: { code: 'OBS_JOB_SCHEDULE_INVALID' } } });
  await expect(site.api.call('job-run', { kind: 'retention', tenant })).rejects.toMatchObject({
    code: 'OBS_JOB_NO_RETENTION_WINDOW',
  });
  expect((await cli(site, 'jobs', 'schedule', 'backup', '--every', '1s')).code).toBe(0);
  await until('two scheduled backups', listing, ({ backups }) => backups.length >= 2);
  await site.api.call('job-pause', { kind: 'backup' });
  await writeNotes(site, tenant, 20, 21);
  expect(await run(site, 'backup')).toMatchObject({ state: 'succeeded' });
  await site.api.call('backup', { name: tenant });

  const { backups, ranges } = await listing();
  const newest = must(backups.at(-1), 'a backup');
  expect(backups.every(({ restorable }) => restorable)).toBe(true);
  expect(ranges).toHaveLength(1);
  expect((await infoOf(site)).archive?.lastBackupTime).toBe(newest.time);
  expect((await cli(site, 'archive', 'list', tenant)).output).toContain(newest.backupId);

  const tested = await obstandby(site, 'jobs', 'run', 'restore-test', tenant);
  expect(tested.body).toMatchObject({
    ok: true,
    detail: expect.stringMatching(/^restored \d+ bytes from backup/),
  });
  expect((await obstandby(site, 'status')).body.survival).toMatchObject({
    server: { verdict: 'no' },
    site: { verdict: 'no' },
    mistake: { verdict: 'yes', restorableFrom: expect.any(Number), testedTime: expect.any(Number) },
  });
  const scratch = join(site.dataDirectory, 'scratch');
  expect(existsSync(scratch)).toBe(false);
  expect((await site.api.call('tenant-list', {})).map(({ name }) => name)).toEqual([tenant]);
  expect((await run(site, 'archive-verify')).detail).toContain(`${backups.length} base backups`);

  const pieces = readdirSync(archive, { recursive: true, encoding: 'utf8' }).filter(path =>
    /backup\/.*\/piece-/.test(path),
  );
  const intact = pieces.map(path => readFileSync(join(archive, path)));
  for (const path of pieces) writeFileSync(join(archive, path), 'altered');
  expect((await run(site, 'archive-verify')).error).toMatchObject({ code: 'OBS_ARCHIVE_UNSOUND' });
  expect((await run(site, 'restore-test')).error).toMatchObject({ code: 'OBS_ARCHIVE_CORRUPT' });
  expect(existsSync(scratch)).toBe(false);
  const metrics = await metricsOf(site);
  expect(metrics).toContain('obstandby_jobs_failed 2\n');
  expect(metrics).toContain('obstandby_job_runs_total{job_kind="restore-test",outcome="failed"} 1\n');
  expect(metrics).toContain(
    `obstandby_last_backup_timestamp_seconds{tenant="${tenant}"} ${newest.time / 1e6}\n`,
  );

  await site.kill();
  mkdirSync(join(scratch, 'left-by-a-crash'), { recursive: true });
  await site.start();
  expect(existsSync(scratch)).toBe(false);
  await expect.poll(async () => (await infoOf(site)).archive?.lastBackupTime).toBe(newest.time);
  expect(await cli(site, 'status')).toMatchObject({
    code: 4,
    output: expect.stringContaining('the restore-test job failed'),
  });
  expect((await cli(site, 'jobs', 'list')).output).toMatch(/orders +backup +every 1s .* paused/);

  for (const [index, path] of pieces.entries())
    writeFileSync(join(archive, path), must(intact[index], 'a piece'));
  await site.api.call('job-schedule', { kind: 'retention', tenant, schedule: { when: 'off', keepMs: 1 } });
  expect((await run(site, 'retention')).detail).toContain(`deleted ${backups.length - 1} base backups`);
  expect((await listing()).backups).toHaveLength(1);
  expect(await run(site, 'archive-verify')).toMatchObject({ state: 'succeeded' });
  expect(await run(site, 'restore-test')).toMatchObject({ state: 'succeeded' });
  expect((await site.api.call('jobs', { problemsOnly: true })).jobs).toEqual([]);
});

test('a standby that shares the archive takes the backups, and the primary takes over when it stops', () =>
  withTwoSites({}, async ({ a, b, directory }) => {
    const archiveTo = async (site: LocalSite, name: string): Promise<void> => {
      await site.api.call('archive-dest', {
        name: tenant,
        dest: `LOCATION=file://${join(directory, name)}?create=true`,
      });
      await site.api.call('archive-start', { name: tenant });
    };
    await archiveTo(a, 'shared');
    await archiveTo(b, 'other');
    await expect.poll(async () => (await infoOf(b)).standby?.syncStatus).toBe('NORMAL');
    for (const kind of ['backup', 'restore-test'] as const)
      expect(await run(b, kind)).toMatchObject({
        state: 'skipped',
        detail: expect.stringContaining('destination'),
      });
    await b.api.call('archive-stop', { name: tenant });
    await archiveTo(b, 'shared');
    await expect.poll(async () => (await infoOf(a)).archive?.state).toBe('DOING');

    const every = (site: LocalSite, when: string) =>
      site.api.call('job-schedule', { kind: 'backup', schedule: { when } });
    const lastAt = async (site: LocalSite) =>
      (await site.api.call('jobs', {})).jobs.find(({ kind }) => kind === 'backup')?.lastRun;
    await every(b, '1s');
    await expect.poll(() => lastAt(b)).toMatchObject({ state: 'succeeded' });
    await every(a, '2s');
    await expect
      .poll(() => lastAt(a))
      .toMatchObject({ state: 'skipped', detail: expect.stringContaining('another site') });
    await expect.poll(async () => (await infoOf(a)).archive?.lastBackupTime).toBeGreaterThan(0);
    await every(b, 'off');
    expect(await run(a, 'verify')).toMatchObject({ detail: expect.stringContaining('equal on 2 copies') });
    expect(await run(b, 'restore-test')).toMatchObject({ state: 'succeeded' });
    await expect.poll(() => lastAt(a)).toMatchObject({ state: 'succeeded' });
  }));
