/** The events in the archive, on two whole sites under virtual time. */
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { ClusterEvent } from '../../../src/api/cluster/event-types.ts';
import { must } from '../../../src/base/assert.ts';
import { stuckAfterMs } from '../../../src/platform/background-work.ts';
import { filesIn } from '../clusters/footprint.ts';
import type { Site } from '../clusters/server.ts';
import { archivePath, findings, run, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const archivedMs = 8_000;

/** A simulated server stores no events unless it is told to. */
const startEvents = (site: Site) => must(site.servers[0].serving, 'a server').parts.events.start();

const play = (script: (world: SiteRoles) => Promise<void>, cools = false) =>
  new SiteRoles({ tenants: 2, cools }, async world => {
    await world.scheduler.sleep(3_000);
    for (const site of world.sites) startEvents(site);
    await script(world);
  }).run();

/** The simulated API has no callers, so it leaves no audit records. */
function audit(site: Site, event: string, tenant: string | null, words = tenant ?? ''): void {
  const detail = { caller: 'alice', via: 'token', from: '192.0.2.1', arguments: words, outcome: 'OK' };
  must(site.servers[0].serving, 'a server').parts.events.record({ module: 'AUDIT', event, tenant, detail });
}

const listed = async (site: Site, options: string): Promise<(ClusterEvent & { site?: string })[]> =>
  JSON.parse(await succeed(site, `events ${options} --json`)).events;
const audited = async (site: Site): Promise<string[]> =>
  (await listed(site, '--module audit')).map(({ event, detail }) => `${event} ${detail['arguments']}`);
const storedText = (world: SiteRoles): string =>
  filesIn(join(archivePath(world), 'events'))
    .map(path => readFileSync(path, 'utf8'))
    .join('');

test("the survivor shows the lost site's events once, and the outage of each role change", () =>
  play(async world => {
    const { a, b, scheduler } = world;
    await succeed(b, 'switchover t0');
    audit(a, 'backup', 't1');
    await scheduler.sleep(archivedMs);
    expect([await audited(a), await audited(b)]).toEqual([['backup t1'], ['backup t1']]);

    const idle = await scheduler.costs.during(() => scheduler.sleep(20_000));
    expect(idle.filter(({ what }) => what.includes('events/'))).toEqual([]);

    world.kill(a);
    await scheduler.sleep(20_000);
    await succeed(b, 'failover t1 --primary-down');
    await scheduler.sleep(1_000);
    const changes = await listed(b, '--module role');
    expect(changes.map(({ site, tenant, detail }) => [site, tenant, detail['to']])).toEqual([
      ['a', 't0', 'STANDBY'],
      [undefined, 't0', 'PRIMARY'],
      [undefined, 't1', 'PRIMARY'],
    ]);
    const [, switchover, failover] = changes.map(({ detail }) => Number(detail['outageMs']));
    expect([switchover < 1_000, failover >= 20_000 && failover < 30_000]).toEqual([true, true]);
    expect(await succeed(b, 'events t1')).toMatch(
      / at a +t1 +backup t1 \(by token alice[^]*outage of up to 2/,
    );
    expect((await listed(b, '--module role --since 15s')).map(({ tenant }) => tenant)).toEqual(['t1']);
    expect(await succeed(b, 'events --since 2020-01-01 --limit 1')).toContain('add --until 20');
    for (const bad of ['--since 7', '--since 2026-02-30', '--since 1h --until 2h'])
      expect((await run(b, `events ${bad}`)).exitCode, bad).toBe(2);
  }));

test('cold tenants leave a record of their switchover and their failover', () =>
  play(async world => {
    const { a, b, scheduler } = world;
    await world.untilCold();
    await succeed(b, 'switchover --all');
    await scheduler.sleep(archivedMs);
    world.kill(b);
    await scheduler.sleep(20_000);
    await succeed(a, 'failover --all --primary-down');
    await scheduler.sleep(1_000);
    const events = await listed(a, '--module role');
    expect(events).toMatchObject([
      { site: 'b', event: 'COLD_PROMOTION', detail: { operation: 'switchover', tenants: 2 } },
      // The failover wakes one tenant.
      { event: 'ROLE_CHANGE', tenant: 't1' },
      { event: 'COLD_PROMOTION', detail: { operation: 'failover', changed: 't0' } },
    ]);
    const [switchover, , failover] = events.map(({ detail }) => Number(detail['outageMs']));
    expect([switchover < 1_000, failover >= 20_000 && failover < 40_000]).toEqual([true, true]);
  }, true));

test('events wait for the archive through a restart, and are written again if it loses them', () =>
  play(async world => {
    const { a, b, scheduler, archive } = world;
    archive.failingKeys = /^events\//;
    audit(a, 'backup', 't0');
    await scheduler.sleep(2_000);
    world.kill(a);
    await world.start(a);
    startEvents(a);
    await world.mustWrite(a, 't0');
    await scheduler.sleep(stuckAfterMs + 60_000);
    expect((await findings(world, a)).map(({ subject }) => subject)).toEqual(['events']);
    expect(await succeed(a, 'events t0')).toMatch(/backup t0[^]*may be missing[^]*not archived yet/);

    archive.failingKeys = null;
    await world.eventually('it is archived', async () => (await audited(b)).length === 1);
    for (const path of filesIn(join(archivePath(world), 'events'))) rmSync(path);
    audit(a, 'backup', 't1');
    await scheduler.sleep(100);
    await a.servers[0].stop();
    expect(await audited(b)).toEqual(['backup t0', 'backup t1']);
  }));

test("an erase removes the name from both sites' events, and retention removes the events", () =>
  play(async world => {
    const { a, b, scheduler } = world;
    audit(b, 'drill', 't0');
    audit(a, 'tenant-sign-up', 't1', 't1 template=t0');
    await scheduler.sleep(archivedMs);
    expect(storedText(world)).toContain('"t0"');
    audit(b, 'group-drop', null, 'members=t0');
    await succeed(a, 'tenant erase t0 --yes');
    audit(a, 'tenant-erase', 't0');
    await scheduler.sleep(archivedMs);
    expect(storedText(world)).not.toMatch(/\bt0\b/);
    expect((await audited(b)).toSorted()).toEqual([
      'drill (removed)',
      'group-drop members=(removed)',
      'tenant-erase (removed)',
      'tenant-sign-up t1 template=(removed)',
    ]);

    await succeed(a, 'jobs schedule retention --every 1d --keep 10s');
    await scheduler.sleep(12_000);
    expect(await audited(b)).toHaveLength(4);
    for (const site of [b, a]) {
      world.kill(site);
      Object.assign(site.servers[0].config.jobs, { eventRetentionMs: 10_000 });
      await world.start(site);
    }
    await scheduler.sleep(20_000);
    expect(storedText(world)).toBe('');
  }));
