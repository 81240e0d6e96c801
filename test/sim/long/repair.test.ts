/** A site's only replica has a changed page, no database, no log, no directory or a changed log (D9). */
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { changePage, damageAll, mustBeWhole, mustServeAll, pathsAt } from '../clusters/damage-runs.ts';
import { fillLog } from '../clusters/recycling-runs.ts';
import { paceScratchWork } from '../clusters/scratch-pace.ts';
import type { Server } from '../clusters/server.ts';
import { succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

class RepairingSites extends SiteRoles {
  override run(): ReturnType<SiteRoles['run']> {
    return super.run().finally(paceScratchWork(this));
  }
}

test('tenants that were handed over cold are repaired from the giver', { tags: 'shard1' }, () =>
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
  }).run(),
);

test('standbys are repaired from their primaries, and can take over', { tags: 'shard2' }, () =>
  new RepairingSites({ tenants: 5, sizes: [3, 1], hasArchive: false, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    await damageAll(world, b);
    for (const name of world.names) await mustBeWhole(world, a, b, name);
    await world.changeRoles(b, { kind: 'switchover' });
    for (const name of world.names) await mustBeWhole(world, b, a, name);
  }).run(),
);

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

test('cold primaries are repaired from the archive, wherever the swap is interrupted', {
  tags: 'shard3',
}, async () => {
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

test('standbys are repaired from the archive while their primary is down', { tags: 'shard4' }, () =>
  new RepairingSites({ tenants: 5, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    await damageAll(world, b, () => world.kill(a));
    for (const name of world.names)
      await world.eventually(`${name} is repaired`, async () => (await world.missing(b, name)).length === 0);
    await world.changeRoles(b, { kind: 'failover' });
    for (const name of world.names) await mustServeAll(world, b, name);
  }).run(),
);

test('the only replicas of tenants in a cluster are repaired', { tags: 'shard1' }, () =>
  new RepairingSites({ tenants: 5, sizes: [3, 1], hasArchive: false, cools: true }, async world => {
    const { a, b } = world;
    for (const name of world.names)
      for (const locality of ['F@zone1,F@zone2', 'F@zone1'])
        await world.call(a, 'tenant-alter', { name, locality });
    await world.untilCold();
    await damageAll(world, a);
    for (const name of world.names) await mustBeWhole(world, a, b, name);
  }).run(),
);

test('a synchronous tenant is repaired at either site while it runs', { tags: 'shard2' }, () =>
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
    await succeed(b, 'failover t0');
    await mustServeAll(world, b, 't0');
    expect(await world.call(b, 'certificate', { name: 't0' })).toMatchObject({
      protection: { verdict: 'certified' },
    });
  }).run(),
);

test('a primary stays open when its repair is refused', { tags: 'shard3' }, () =>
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
  }).run(),
);
