/**
 * Jobs every two seconds on a cluster of three, while the server that runs the scheduler is killed and Redis
 * is restarted with all its keys lost. OBSTANDBY_JOBS_SECONDS sets how long that goes on; there is always one
 * round.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, expect, test } from 'vitest';
import type { JobRun } from '../../src/api/cluster/job-types.ts';
import { must } from '../../src/base/assert.ts';
import { LocalCluster } from '../../src/lab/local-cluster.ts';
import { atEnd, endAll, password, temporaryDirectory, writeNotes } from '../support/lone-site.ts';
import { RedisServer, redisPassword } from '../support/redis-server.ts';
import { isPresent } from '../support/requirement.ts';
import { until } from '../support/wait.ts';
import { seededFaults } from '../support/fault-seed.ts';

const lengthMs = Number(process.env['OBSTANDBY_JOBS_SECONDS'] ?? 0) * 1_000;
const everyMicros = 2_000_000;
const tenants = ['orders', 'stock'];
const backends = isPresent('jobs on BullMQ', ['redis-server']) ? ['embedded', 'bullmq'] : ['embedded'];

afterAll(endAll);

async function startCluster(redis: RedisServer | null): Promise<LocalCluster> {
  const directory = temporaryDirectory();
  const cluster = await LocalCluster.make('rome', directory, {
    settings: { jobs: { redisUrl: redis?.url ?? null } },
  });
  atEnd(() => cluster.kill());
  await cluster.start();
  for (const name of tenants) {
    await cluster.call('tenant-create', { name, rootPassword: password });
    await cluster.call('archive-dest', {
      name,
      dest: `LOCATION=file://${join(directory, name)}?create=true`,
    });
    await cluster.call('archive-start', { name });
  }
  return cluster;
}

/** Oldest first. */
async function backupRuns(cluster: LocalCluster, tenant: string): Promise<JobRun[]> {
  const runs: JobRun[] = [];
  for (;;) {
    const page = await cluster.call('job-history', {
      tenant,
      kind: 'backup',
      before: runs.at(-1)?.id ?? null,
      limit: 200,
    });
    if (page.length === 0) return runs.reverse();
    runs.push(...page);
  }
}

test.concurrent.each(backends)(
  'on the %s queue no schedule is lost and no backup is duplicated',
  async backend => {
    const redis = backend === 'bullmq' ? await RedisServer.make() : null;
    await redis?.start();
    const cluster = await startCluster(redis);
    const list = () => cluster.call('jobs', {});
    const backups = async () => (await list()).jobs.filter(({ kind }) => kind === 'backup');
    const nextBackups = (after = Date.now() * 1_000) =>
      until('a new backup of each tenant', backups, jobs =>
        jobs.every(job => (job.lastSuccessTime ?? 0) > after),
      );
    await cluster.call('job-schedule', { kind: 'backup', schedule: { when: '2s' } });

    const faults = seededFaults();
    let rounds = 0;
    for (const end = performance.now() + lengthMs; rounds === 0 || performance.now() < end; rounds += 1) {
      await nextBackups();
      const leader = await cluster.leaderOf('sys');
      await until('a running backup', backups, jobs => jobs.some(job => job.activeRun?.state === 'running'));
      // At any point of the backup.
      await sleep(faults.between(0, 200));
      await leader.kill();
      await nextBackups();
      await leader.start();
      if (redis !== null) {
        await redis.kill();
        await until(
          'Redis is missed',
          list,
          ({ queue }) => queue.problem?.code === 'OBS_JOB_REDIS_UNAVAILABLE',
        );
      }
      const write = async () =>
        writeNotes(await cluster.leaderOf('orders'), 'orders', 1, Date.now() % 2 ** 31);
      await until('a commit', write);
      await redis?.start();
      await sleep(Math.min(15_000, Math.max(0, end - performance.now())));
    }
    await nextBackups();
    await until('the schedule is off', () =>
      cluster.call('job-schedule', { kind: 'backup', schedule: { when: 'off' } }),
    );
    await until('the last runs end', backups, jobs => jobs.every(job => job.activeRun === null));

    for (const name of tenants) {
      const runs = await until('the history', () => backupRuns(cluster, name));
      const listing = await until('the listing', () => cluster.call('archive-list', { name }));
      expect(runs.filter(({ state }) => state !== 'succeeded')).toEqual([]);
      // Each run is due at the first occurrence after the previous one was queued.
      const gaps = runs.slice(1).map(({ dueTime }, index) => dueTime - must(runs[index], 'a run').queueTime);
      expect(gaps.filter(gap => gap <= 0 || gap > everyMicros)).toEqual([]);
      expect(listing.backups.map(({ backupId }) => `backup ${backupId}`)).toEqual(
        runs.map(({ detail }) => detail),
      );
      const retried = runs.filter(({ attempts }) => attempts > 1).length;
      const workers = new Set(runs.map(({ worker }) => worker)).size;
      console.log(
        `${backend}, ${name}: ${rounds} rounds, ${runs.length} runs, ${retried} retried, ${listing.backups.length} backups, ${workers} workers`,
      );
    }
    for (const { directory } of cluster.servers)
      expect(readFileSync(join(directory, 'server.log'), 'utf8')).not.toContain(redisPassword);
    expect(cluster.running).toHaveLength(3);
  },
  lengthMs + 600_000,
);
