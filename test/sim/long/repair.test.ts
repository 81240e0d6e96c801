/** A site's only replica has a changed page, no database, no log, no directory or a changed log (D9, D10). */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import Database from 'better-sqlite3';
import { expect, test, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { intactPartOf } from '../../../src/replica/storage/stopped-replica.ts';
import { nodeDisk } from '../../../src/platform/disk.ts';
import {
  changePage,
  damageAll,
  mustBeWhole,
  mustServeAll,
  pathsAt,
  spoilLog,
  untilOpen,
  writeTo,
} from '../clusters/damage-runs.ts';
import { fillLog } from '../clusters/recycling-runs.ts';
import { paceScratchWork } from '../clusters/scratch-pace.ts';
import type { Server, Site } from '../clusters/server.ts';
import { namesAt, show, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

class RepairingSites extends SiteRoles {
  override run(): ReturnType<SiteRoles['run']> {
    return super.run().finally(paceScratchWork(this));
  }
}

test('tenants that were handed over cold are repaired from the giver', () =>
  new RepairingSites({ tenants: 5, cools: true, hasArchive: false }, async world => {
    const { a, b } = world;
    await world.untilCold();
    await world.changeRoles(b, { kind: 'switchover' });
    await damageAll(world, b);
    for (const name of world.names) await mustBeWhole(world, b, a, name);
    const damaged = join((await pathsAt(world, b, 't0')).directory, 'damaged');
    expect(readdirSync(damaged).flatMap(each => readdirSync(join(damaged, each, 'db')))).toContain(
      'tenant.db',
    );
    await world.untilCold();
  }).run());

test('standbys are repaired from their primaries, and can take over', () =>
  new RepairingSites({ tenants: 5, sizes: [3, 1], hasArchive: false, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    await damageAll(world, b);
    for (const name of world.names) await mustBeWhole(world, a, b, name);
    await world.changeRoles(b, { kind: 'switchover' });
    for (const name of world.names) await mustBeWhole(world, b, a, name);
  }).run());

/** The first server to reach each step of a swap is killed there. */
class CrashingSites extends RepairingSites {
  readonly crashes = new Set<string>();

  protected override reached(server: Server, step: string): void {
    if (!step.startsWith('repair:') || this.crashes.has(step)) return;
    this.crashes.add(step);
    server.kill();
    void this.scheduler.sleep(1_000).then(() => server.start());
  }
}

test('cold primaries are repaired from the archive, wherever the swap is interrupted', async () => {
  const sites = new CrashingSites({ tenants: 5, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    for (const name of world.names) await world.mustWrite(a, name);
    await world.scheduler.sleep(1_000);
    await world.untilCold();
    await damageAll(world, a);
    await world.scheduler.sleep(3_000);
    world.kill(b);
    await world.eventually('the swaps have been interrupted', async () => {
      for (const name of world.names) await world.missing(a, name);
      return sites.crashes.size === 4;
    });
    await world.start(b);
    for (const name of world.names) await mustBeWhole(world, a, b, name);
  });
  await sites.run();
});

test('standbys are repaired from the archive while their primary is down', () =>
  new RepairingSites({ tenants: 5, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    await damageAll(world, b, () => world.kill(a));
    for (const name of world.names)
      await world.eventually(`${name} is repaired`, async () => (await world.missing(b, name)).length === 0);
    await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    for (const name of world.names) await mustServeAll(world, b, name);
  }).run());

test('the only replicas of tenants in a cluster are repaired', () =>
  new RepairingSites({ tenants: 5, sizes: [3, 1], hasArchive: false, cools: true }, async world => {
    const { a, b } = world;
    for (const name of world.names)
      for (const locality of ['F@zone1,F@zone2', 'F@zone1'])
        await world.call(a, 'tenant-alter', { name, locality });
    await world.untilCold();
    await damageAll(world, a);
    for (const name of world.names) await mustBeWhole(world, a, b, name);
  }).run());

test('a synchronous tenant is repaired at either site while it runs', () =>
  new RepairingSites({ tenants: 1 }, async world => {
    const { a, b } = world;
    await succeed(a, 'protection t0 maximum-protection');
    for (const site of [b, a]) {
      await mustBeWhole(world, a, b, 't0');
      const { registry } = must(site.servers[0].serving, 'a server').parts;
      const damaged = registry.get('t0');
      await damaged.engine.checkpoint();
      changePage(await pathsAt(world, site, 't0'));
      await expect(damaged.engine.checkPages({ bytesPerSecond: 2 ** 30 })).rejects.toMatchObject({
        code: 'OBS_TENANT_PAGE_DAMAGED',
      });
      await world.eventually('it is repaired', async () => {
        await world.write(a, 't0');
        const now = registry.find('t0');
        return now !== undefined && now !== damaged;
      });
    }
    await mustBeWhole(world, a, b, 't0');
    await world.scheduler.sleep(3_000);
    world.kill(a);
    await succeed(b, 'failover t0 --primary-down');
    await mustServeAll(world, b, 't0');
    expect(await world.call(b, 'certificate', { name: 't0' })).toMatchObject({
      protection: { verdict: 'certified' },
    });
  }).run());

test('a primary stays open when its repair is refused', () =>
  new RepairingSites({ tenants: 1, hasArchive: false }, async world => {
    const { a, b, scheduler } = world;
    const { registry, host } = must(a.servers[0].serving, 'a server').parts;
    const damaged = registry.get('t0');
    world.kill(b);
    await fillLog(world, a, 't0');
    await scheduler.sleep(70_000);
    await damaged.engine.checkpoint();
    await scheduler.sleep(1_000);
    // As a full disk would. The standby's copy then ends before this log begins.
    await damaged.log.recycleBelow(damaged.log.state().end.lsn);
    await world.start(b);
    const warn = vi.spyOn(host.logger, 'warn');
    changePage(await pathsAt(world, a, 't0'));
    await expect(damaged.engine.checkPages({ bytesPerSecond: 2 ** 30 })).rejects.toMatchObject({
      code: 'OBS_TENANT_PAGE_DAMAGED',
    });
    await world.eventually('the repair is refused', async () =>
      JSON.stringify(warn.mock.calls).includes('the copy lacks log'),
    );
    expect(registry.find('t0') === damaged).toBe(true);
  }).run());

/** Commits five rows, and stops both sites once their ends are recorded. Returns where each row ends. */
async function fiveRows(world: SiteRoles, site: Site) {
  const paths = await pathsAt(world, site, 't0');
  const ends = [];
  for (let row = 0; row < 5; row++) ends.push(await writeTo(world, site, 't0'));
  world.kill(site === world.a ? world.b : world.a);
  await world.scheduler.sleep(2_000);
  world.kill(site);
  await world.scheduler.sleep(1_000);
  return { paths, ends };
}

test('a standby without any copy keeps its intact log, wherever the swap is interrupted', async () => {
  const sites = new CrashingSites({ tenants: 1, hasArchive: false }, async world => {
    const { a, b } = world;
    const { paths, ends } = await fiveRows(world, b);
    spoilLog(b, paths, ends[2]);
    await world.start(b);
    await world.eventually('the log is installed', async () => (await world.missing(b, 't0')).length === 3);
    expect(sites.crashes).toContain('repair:moved log');
    await world.start(a);
    await mustBeWhole(world, a, b, 't0');
  });
  await sites.run();
});

test('a standby takes a lost write from its primary, and reports the loss if it cannot', async () => {
  const lines: string[] = [];
  await new RepairingSites(
    { tenants: 1, hasArchive: false, trace: line => lines.push(line) },
    async world => {
      const { a, b } = world;
      for (const hasPrimary of [true, false]) {
        const { paths, ends } = await fiveRows(world, b);
        spoilLog(b, paths, ends[4]);
        if (hasPrimary) await world.start(a);
        await world.start(b);
        await untilOpen(world, b, 't0');
        expect(await world.missing(b, 't0')).toHaveLength(hasPrimary ? 0 : 1);
      }
    },
  ).run();
  const repairs = lines.filter(line => line.includes('"REPLICA_REPAIRED"'));
  expect(repairs.map(line => line.includes('lostAfterLsn'))).toEqual([false, true]);
});

test("a primary joins its standby's copy to the intact end of its own log", () =>
  new RepairingSites({ tenants: 1, hasArchive: false }, async world => {
    const { a, b } = world;
    const shipped = await writeTo(world, b, 't0');
    world.network.partition(a.hosts, b.hosts);
    const { paths } = await fiveRows(world, a);
    spoilLog(a, paths, shipped);
    world.network.heal();
    for (const site of [b, a]) await world.start(site);
    await mustBeWhole(world, a, b, 't0');
  }).run());

test('a primary with a damaged last write stays closed, and its intact commits can be saved', () =>
  new RepairingSites({ tenants: 1, hasArchive: false }, async world => {
    const { a, b, scheduler } = world;
    const { registry, host } = must(a.servers[0].serving, 'a server').parts;
    const { id } = registry.get('t0').record;
    world.network.partition(a.hosts, b.hosts);
    const { paths, ends } = await fiveRows(world, a);
    spoilLog(a, paths, ends[4]);
    const path = join(paths.directory, 'intact.db');
    await scheduler.io(intactPartOf({ ...host, disk: nodeDisk }, id).then(part => part?.copyTo(path)));
    const saved = new Database(path);
    expect(saved.prepare('SELECT count(*) FROM list').pluck().get()).toBe(5);
    saved.close();
    world.network.heal();
    for (const site of [b, a]) await world.start(site);
    await scheduler.sleep(20_000);
    expect(await world.write(a, 't0')).toBe(false);
    expect((await show(world, a, 't0')).failure?.hint).toContain('cluster recover --export');
  }).run());

test.for([1, 3])('a site of %i whose directories were copied in two passes serves the same tenants', size =>
  new RepairingSites({ tenants: 2, sizes: [size, 1], cools: true }, async world => {
    const { a, b, scheduler } = world;
    const servers = [...a.servers, ...b.servers];
    const copy = (from: string, to: string): void => {
      for (const { config } of servers)
        execFileSync('cp', ['-aT', config.dataDirectory + from, config.dataDirectory + to]);
    };
    await world.call(a, 'tenant-create', { name: 'gone', rootPassword: 'secret' });
    await scheduler.sleep(10_000);
    await world.untilCold();
    const [dropped, { log }] = [await pathsAt(world, a, 'gone'), await pathsAt(world, a, 't0')];
    for (const name of world.names) await writeTo(world, b, name);
    copy('', '.new');
    const stale = readdirSync(log).filter(name => name.endsWith('.clog'));
    await succeed(a, 'tenant drop gone --force --yes');
    await fillLog(world, a, 't0');
    await world.mustWrite(a, 't1');
    await world.untilCold();
    expect(readdirSync(log)).not.toContain(stale[0]);
    for (const server of servers) await server.stop();
    await scheduler.sleep(1_000);
    copy('', '.new');
    copy('.new', '');
    for (const site of world.sites) await world.start(site);
    for (const name of world.names) await mustBeWhole(world, a, b, name);
    await world.eventually('the stale files are gone', async () => !existsSync(dropped.directory));
    expect(readdirSync(log)).not.toContain(stale[0]);
    for (const site of world.sites) expect(await namesAt(world, site)).toEqual(world.names);
    expect(existsSync(join(dirname(log), 'damaged'))).toBe(false);
  }).run(),
);
