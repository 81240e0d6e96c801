/** Log is recycled as soon as no replica, standby or archive needs it (L12, H5). */
import { expect, onTestFinished, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { LogStream } from '../../../src/logstream/log-stream.ts';
import { SysSession } from '../../../src/sys/sys-session.ts';
import { blocksAt, fillLog, mustKeep, untilRecycled } from '../clusters/recycling-runs.ts';
import { show, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { applyPatches, wrap } from '../patch.ts';

test('a cluster keeps log for a server that is down, and recycles it everywhere afterwards', () =>
  new SiteRoles({ tenants: 1, sizes: [3, 1], cools: true }, async world => {
    const { a, scheduler } = world;
    const [first, , absent] = a.servers;
    absent.kill();
    await fillLog(world, a, 't0');
    await scheduler.sleep(70_000);
    await mustKeep(world, a, 't0', absent.name);
    absent.start();
    await world.require('it serves', () => absent.serving !== null);
    await untilRecycled(world, 't0');

    const sys = a.servers.map(({ serving }) => serving?.parts.replicas.sys).find(each => each?.store);
    const session = new SysSession(must(sys, 'the leader of sys').replica.engine);
    await session.run('CREATE TABLE pad (id INTEGER PRIMARY KEY, body BLOB)');
    for (let round = 0; round < 10; round++)
      await session.run('REPLACE INTO pad VALUES (1, randomblob(100000))');
    expect(blocksAt(first, 'sys')).toBeGreaterThan(2);
    for (const { serving } of a.servers) await serving?.parts.replicas.sys?.replica.engine.checkpoint();
    await untilRecycled(world, 'sys');
  }).run());

test('a standby keeps the log that the archive lacks, and archives it after a failover', () =>
  new SiteRoles({ tenants: 1, cools: true }, async world => {
    const { a, b, archive, scheduler } = world;
    await world.untilCold();
    await world.mustWrite(a, 't0');
    scheduler.block(archive.become('unmounted'));
    await fillLog(world, a, 't0');
    await scheduler.sleep(70_000);
    for (const site of world.sites) await mustKeep(world, site, 't0', 'the archive');
    world.kill(a);
    scheduler.block(archive.become('available'));
    await scheduler.sleep(15_000);
    await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    await fillLog(world, b, 't0');
    await scheduler.sleep(70_000);
    await mustKeep(world, b, 't0', 'the old primary');
    expect(await world.call(b, 'archive-verify', { name: 't0' })).toMatchObject({
      problems: [],
      holes: [],
    });
    await world.start(a);
    await world.eventually(
      'the old primary follows',
      async () => (await world.missing(a, 't0')).length === 0,
    );
    await untilRecycled(world, 't0');
  }).run());

test('a site frees the log with which an earlier release left its tenants cold', () =>
  new SiteRoles({ tenants: 2, cools: true }, async world => {
    const { a } = world;
    let isEarlier = true;
    const keepsAll = wrap(
      LogStream.prototype,
      it => it.recycleBelow,
      async () => {},
    );
    onTestFinished(applyPatches([keepsAll], () => isEarlier));
    await fillLog(world, a, 't0');
    await world.untilCold();
    for (const site of world.sites) {
      expect(blocksAt(site.servers[0], 't0')).toBeGreaterThan(3);
      world.kill(site);
    }
    isEarlier = false;
    for (const site of world.sites) await world.start(site);
    const isOfIdle = await world.concerns(['t1']);
    const costs = await world.scheduler.costs.during(() => untilRecycled(world, 't0'));
    expect(costs.filter(cost => cost.kind === 'open' && isOfIdle(cost))).toEqual([]);
    await world.untilCold();
  }).run());

test('an archive that starts after log was recycled can restore the tenant', () =>
  new SiteRoles({ tenants: 1, cools: true, hasArchive: false }, async world => {
    const { a, archive } = world;
    // The second start finds a backup from before the gap.
    for (let start = 0; start < 2; start++) {
      await fillLog(world, a, 't0');
      await world.untilCold();
      await untilRecycled(world, 't0');
      await world.call(a, 'archive-dest', { name: 't0', dest: `LOCATION=${archive.location}` });
      await world.call(a, 'archive-start', { name: 't0' });
      const { archive: status } = await world.call(a, 'tenant-show', { name: 't0' });
      expect(status).toMatchObject({ state: 'DOING', lastBackupTime: expect.any(Number) });
      expect(status.fault).toBeUndefined();
      await world.call(a, 'archive-stop', { name: 't0' });
      await world.call(a, 'archive-dest', { name: 't0', dest: '' });
    }
  }).run());

test('a primary keeps the log that a cascaded standby lacks, and counts it after a failover there', () =>
  new SiteRoles({ tenants: 1, hasArchive: false }, async world => {
    const { a, b, scheduler } = world;
    const c = world.addSite('c');
    await world.start(c);
    const source = `SERVICE=${b.peerAddresses} USER=root@t0 PASSWORD=secret`;
    await world.call(c, 'standby-create', { name: 't0', source });
    world.kill(c);
    await fillLog(world, a, 't0');
    for (const site of world.sites) await mustKeep(world, site, 't0', 'a cascaded standby');
    await world.start(c);
    await world.eventually('it has caught up', async () => (await world.missing(c, 't0')).length === 0);
    await untilRecycled(world, 't0');

    // A new leader of the primary must learn of it again.
    world.kill(a);
    await world.start(a);
    await world.mustWrite(a, 't0');
    await world.eventually('it follows', async () => (await world.missing(c, 't0')).length === 0);
    world.kill(c);
    await fillLog(world, a, 't0');
    await mustKeep(world, a, 't0', 'a cascaded standby');
    for (const site of world.sites) world.kill(site);
    await world.start(c);
    await succeed(c, 'failover t0 --force');
    for (const site of world.sites) await world.start(site);
    await scheduler.sleep(10_000);
    expect(await world.call(c, 'certificate', { name: 't0' })).toMatchObject({ lostTransactions: 12 });
  }).run());

test('an old primary that has recycled its fork point asks to be reinstated, and saves the exact changes', () =>
  new SiteRoles({ tenants: 1 }, async world => {
    const { a, archive } = world;
    const c = world.addSite('c');
    await world.start(c);
    await succeed(a, 'backup t0');
    await world.call(c, 'standby-create', { name: 't0', source: `LOCATION=${archive.location}` });
    await succeed(c, 'standby recover t0 --cancel');
    await fillLog(world, a, 't0');
    await world.call(a, 'tenant-checkpoint', { name: 't0' });
    await untilRecycled(world, 't0', [a]);
    world.kill(a);
    await succeed(c, 'failover t0 --force');
    await world.start(a);
    await world.eventually('status names the step', async () =>
      /cannot be counted.*obstandby reinstate t0/.test((await show(world, a, 't0')).nextStep ?? ''),
    );
    const source = `SERVICE=${c.peerAddresses} USER=root@t0 PASSWORD=secret`;
    expect(await world.call(a, 'reinstate', { name: 't0', source })).toMatchObject({
      lostTransactions: null,
      saved: { comparedWith: 'fork', changedRows: 3 },
    });
  }).run());
