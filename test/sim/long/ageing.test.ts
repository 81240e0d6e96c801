/** What the built-in jobs cost and achieve over weeks and months, on whole servers under virtual time. */
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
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

test('retention wakes a tenant only to delete, even after a switchover', async () => {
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
    expect((await sites.live(40, 20)).opened).toEqual([]);
  }).run();
});

test.for(['the standby site', 'the archive'])(
  'tenants stay cold while %s is away, and are backed up when it returns',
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

test('an audit that is due waits for the standby site', async () => {
  await new AgeingSites(1, async sites => {
    const { a, b, scheduler } = sites;
    for (const site of sites.sites) await sites.call(site, 'job-pause');
    b.servers[0].kill();
    const opens = async (work: () => Promise<unknown>): Promise<string[]> =>
      (await scheduler.costs.during(() => work().then(() => scheduler.sleep(25_000)))).flatMap(
        ({ kind, server }) => (kind === 'open' ? server : []),
      );
    expect(await opens(() => sites.live(60, 60))).toEqual([]);
    expect(await opens(() => sites.start(b))).toContain(a.servers[0].name);
  }).run();
});

test('an unchanged tenant that is awake after a switchover is not backed up again', async () => {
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
