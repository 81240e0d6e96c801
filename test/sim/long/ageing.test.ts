/** What the built-in jobs cost and achieve over weeks and months, on whole servers under virtual time. */
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import type { JobList } from '../../../src/api/cluster/job-types.ts';
import { must } from '../../../src/base/assert.ts';
import { AgeingSites, keepDays, type Spent } from '../clusters/ageing.ts';
import { runCommand } from '../clusters/cli.ts';
import { servingAt } from '../clusters/cold-sites.ts';
import type { Site } from '../clusters/server.ts';

const command = (site: Site, line: string) =>
  runCommand(must(servingAt(site)[0], 'a server'), line.split(' '));

const backupsTaken = ({ requests }: Spent): number =>
  requests.filter(({ what }) => /^put.*\/record$/.test(what)).length;

const backupsKept = ({ archive }: AgeingSites): number =>
  readdirSync(fileURLToPath(archive.location), { recursive: true, encoding: 'utf8' }).filter(path =>
    path.endsWith('/record'),
  ).length;

async function pauseChecks(sites: AgeingSites, at: readonly Site[] = sites.sites): Promise<void> {
  for (const site of at)
    for (const kind of ['archive-verify', 'verify', 'restore-test'])
      await sites.call(site, 'job-pause', { kind });
}

test('in a year with switchovers, an unused tenant is checked in its turn, and costs at most 4 requests a day', {
  tags: 'shard1',
}, async () => {
  await new AgeingSites(1, async sites => {
    let requests = 0;
    const { a, b } = sites;
    for (const [primary, standby] of [
      [a, b],
      [b, a],
      [a, b],
      [b, a],
    ] as const) {
      const spent = await sites.live(91, 7);
      expect(backupsTaken(spent)).toBe(0);
      requests += spent.requests.length;
      const { exitCode, output } = await command(primary, 'status');
      expect(exitCode, output).toBe(0);
      expect(output).toMatch(/^Oldest check: t0, /m);
      const { checks } = await sites.call<JobList>(primary, 'jobs', { problemsOnly: true });
      expect(checks?.oldest?.ageSeconds).toBeLessThan(18 * 7 * 86_400);
      expect(await command(standby, 'switchover --all')).toMatchObject({ exitCode: 0 });
    }
    expect(requests / 364).toBeLessThanOrEqual(4);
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
