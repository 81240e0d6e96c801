/** What the built-in jobs cost and achieve over weeks and months, on whole servers under virtual time. */
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import type { ArchiveListing, JobList } from '../../../src/api/cluster/job-types.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import type { LogPosition } from '../../../src/base/log-access.ts';
import { AgeingSites, keepDays, type Spent } from '../clusters/ageing.ts';
import { runCommand } from '../clusters/cli.ts';
import { executeAt } from '../clusters/clients.ts';
import { servingAt } from '../clusters/cold-sites.ts';
import type { Site } from '../clusters/server.ts';

const command = (site: Site, line: string) =>
  runCommand(must(servingAt(site)[0], 'a server'), line.split(' '));

const backupsTaken = ({ requests }: Spent): number =>
  requests.filter(({ what }) => /^put.*\/record$/.test(what)).length;

const backupsKept = ({ archive }: AgeingSites, incarnation = ''): number =>
  readdirSync(fileURLToPath(archive.location), { recursive: true, encoding: 'utf8' }).filter(
    path => path.includes(incarnation) && path.endsWith('/record'),
  ).length;

async function pauseChecks(sites: AgeingSites, at: readonly Site[] = sites.sites): Promise<void> {
  for (const site of at)
    for (const kind of ['archive-verify', 'verify', 'restore-test'])
      await sites.call(site, 'job-pause', { kind });
}

/** t0 is used every four weeks and t1 never. Each quarter has a sign-up, its drop, and a switchover. */
test('400 days need no repair, and cost an unused tenant at most 4 requests a day', {
  tags: 'shard1',
}, async () => {
  await new AgeingSites(2, async sites => {
    let [primary, standby] = sites.sites;
    const show = (name: string) => sites.call<TenantInfo>(primary, 'tenant-show', { name });
    const succeed = async (site: Site, line: string): Promise<string> => {
      const { exitCode, output } = await command(site, line);
      expect(exitCode, `${line}: ${output}`).toBe(0);
      return output;
    };
    const { incarnation } = await show('t1');
    const unused: string[] = [];
    const commits: LogPosition[] = [];
    for (let week = 1; week <= 57; week += 1) {
      if (week % 4 === 1) commits.push(must(await sites.write(primary, 't0'), 'a commit'));
      if (week % 13 === 2 && week < 52) await succeed(primary, `tenant create trial${week}`);
      if (week % 13 === 3 && week < 52) await succeed(primary, `tenant drop trial${week - 1} --yes`);
      await sites.rest();
      if (week === 30) standby.servers[0].kill();
      const { requests } = await sites.live(7, 7);
      unused.push(
        ...requests.flatMap(({ what }) => (what.includes(incarnation) || what.includes('/t1/') ? what : [])),
      );
      if (week === 30) await sites.start(standby).then(() => sites.untilCold());
      if (week % 13 !== 0) continue;
      await succeed(standby, 'switchover --all');
      [primary, standby] = [standby, primary];
    }
    expect(unused.filter(what => /^put.*\/record$/.test(what))).toEqual([]);
    expect(unused.length / 399).toBeLessThanOrEqual(4);
    expect(backupsKept(sites, incarnation)).toBe(1);
    const { backups } = await sites.call<ArchiveListing>(primary, 'archive-list', { name: 't0' });
    const windowStart = must(servingAt(primary)[0], 'a server').process.clock.wall() - keepDays * 86_400e6;
    expect(backups.filter(({ time }) => time < windowStart)).toHaveLength(1);
    expect(await succeed(primary, 'status')).toMatch(/^Oldest check: t[01], /m);
    const { checks } = await sites.call<JobList>(primary, 'jobs', { problemsOnly: true });
    expect(checks?.oldest?.ageSeconds).toBeLessThan(27 * 7 * 86_400);

    const rowsOf = async (name: string): Promise<number | null> => {
      const sql = 'SELECT id FROM list';
      must(await sites.write(standby, name, 10_000, sql), 'a read');
      const result = await executeAt(must(servingAt(standby)[0], 'a server'), name, sql);
      return result.kind === 'rows' ? result.rows.length : null;
    };
    primary.servers[0].kill();
    await sites.scheduler.sleep(20_000);
    await succeed(standby, 'failover --all');
    expect(await rowsOf('t0')).toBe(commits.length);
    const untilScn = must(commits.at(-1), 'a commit').scn - 1_000_000;
    await sites.call(standby, 'restore', {
      name: 'copy',
      from: `${sites.archive.location}?tenant=t0`,
      untilScn,
    });
    expect(await rowsOf('copy')).toBe(commits.length - 1);
  }).run();
});

test('retention wakes a tenant only to delete, even after a switchover', { tags: 'shard2' }, async () => {
  await new AgeingSites(1, async sites => {
    await pauseChecks(sites);
    expect((await sites.live(2)).opened).toEqual([]);
    await sites.write(sites.a, 't0');
    await sites.untilCold();
    expect(backupsTaken(await sites.live(1))).toBe(1);
    expect(await command(sites.b, 'switchover --all')).toMatchObject({ exitCode: 0 });
    expect((await sites.live(keepDays - 4, 2)).opened).toEqual([]);
    expect(backupsKept(sites)).toBe(2);
    expect(backupsTaken(await sites.live(6))).toBe(0);
    expect(backupsKept(sites)).toBe(1);
    expect((await sites.live(60, 20)).opened).toEqual([]);
  }).run();
});

test.for(['the standby site', 'the archive'])(
  'tenants stay cold while %s is away, and are backed up when it returns',
  { tags: 'shard3' },
  async away => {
    await new AgeingSites(2, async sites => {
      const { a, b, archive, scheduler } = sites;
      const mount = (state: 'available' | 'unmounted') => scheduler.block(archive.become(state));
      await sites.write(a, 't0');
      await sites.untilCold();
      if (away === 'the archive') mount('unmounted');
      else b.servers[0].kill();
      await scheduler.sleep(30_000);
      expect((await sites.live(8, 2)).opened).toEqual([]);
      await pauseChecks(sites, [a]);
      if (away === 'the archive') mount('available');
      else await sites.start(b);
      await sites.untilCold();
      expect(backupsTaken(await sites.live(1))).toBe(1);
    }).run();
  },
);

test('an audit that is due waits for the standby site', { tags: 'shard4' }, async () => {
  await new AgeingSites(1, async sites => {
    const { a, b, scheduler } = sites;
    for (const site of sites.sites) await sites.call(site, 'job-pause');
    b.servers[0].kill();
    const opens = async (work: () => Promise<unknown>): Promise<string[]> =>
      (await scheduler.costs.during(() => work().then(() => scheduler.sleep(25_000)))).flatMap(
        ({ kind, server }) => (kind === 'open' ? server : []),
      );
    expect(await opens(() => sites.live(200, 200))).toEqual([]);
    expect(await opens(() => sites.start(b))).toContain(a.servers[0].name);
  }).run();
});

test('an unchanged tenant that is awake after a switchover is not backed up again', {
  tags: 'shard4',
}, async () => {
  await new AgeingSites(1, async sites => {
    const { b, scheduler } = sites;
    await pauseChecks(sites);
    await sites.live(2, 2);
    expect(await command(b, 'switchover --all')).toMatchObject({ exitCode: 0 });
    await sites.write(b, 't0', 10_000, 'SELECT 1');
    const session = must(servingAt(b)[0], 'a server').parts.registry.get('t0').engine.openSession();
    await scheduler.sleep(3_000);
    expect(backupsTaken(await sites.live(1))).toBe(0);
    await session.close();
    await sites.untilCold();
    expect(backupsTaken(await sites.live(1))).toBe(0);
  }).run();
});
