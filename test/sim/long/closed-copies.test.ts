/** Which records delete a copy and which only close it, and how a closed or dropped tenant comes back. */
import { expect, test } from 'vitest';
import { writeRecords } from '../../../src/archive/catalogue/objects.ts';
import type { CatalogueRecord } from '../../../src/archive/catalogue/records.ts';
import { eraseObjects } from '../../../src/archive/erase.ts';
import { must } from '../../../src/base/assert.ts';
import { openHostStore } from '../../../src/replica/sites/host-store.ts';
import { tenantRecordOf } from '../../support/catalogue-records.ts';
import {
  findings,
  namesAt,
  play,
  run,
  show,
  succeed,
  takeStep,
  untilFollowed,
} from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

test('an erasure or an expiry in the archive alone closes a standby, which can still be opened', () =>
  new SiteRoles({ tenants: 3, cools: true }, async world => {
    const { a, b, archive, scheduler } = world;
    const [erased, expired] = [await show(world, a, 't0'), await show(world, a, 't1')];
    await world.untilCold();
    world.kill(a);
    const store = await openHostStore(must(b.servers[0].serving, 'b').parts.host, archive.location, 'write');
    const drop = { isArchived: true, withStandbys: true, data: 'expired' } as const;
    const records: CatalogueRecord[] = [
      { kind: 'erased', incarnation: erased.incarnation, epoch: 3 },
      tenantRecordOf('t1', { name: 't1', incarnation: expired.incarnation, epoch: 2, drop }),
    ];
    await writeRecords(store, records, () => 'unpaired');
    await eraseObjects(store, { ...erased, names: ['t0'] }, { planOnly: false });
    expect((await run(b, 'failover --all --primary-down')).output).toMatch(
      /t2 +done[^]*t0 +failed[^]*t1 +failed/,
    );
    await scheduler.sleep(10_000);
    await takeStep(world, b, 't0', 'failover t0 --force');
    await world.mustWrite(b, 't0');
    await world.start(a);
    await scheduler.sleep(20_000);
    for (const site of [a, b]) expect(await namesAt(world, site)).toEqual(world.names);
    await world.call(b, 'restore-test', { name: 't0' });
    await untilFollowed(world, b, a, 't0');
  }).run());

test('a standby that the archive has closed is removed once the paired site confirms the record', () =>
  play(async world => {
    const { a, b, network, scheduler } = world;
    network.partition(a.hosts, b.hosts);
    await run(a, 'tenant erase t0 --yes');
    await succeed(a, 'tenant drop t1 --yes');
    await run(b, 'failover --all --plan');
    await scheduler.sleep(5_000);
    expect(await namesAt(world, b)).toEqual(world.names);
    network.heal();
    await world.eventually('both are removed', async () => (await namesAt(world, b)).length === 0);
  }));

test('a site that follows only the archive keeps an erased tenant until its operator decides', () =>
  play(async world => {
    const { a, b, scheduler } = world;
    await succeed(a, 'standby unfollow b');
    await succeed(b, 'standby unfollow a');
    for (const name of world.names) await succeed(b, `tenant drop ${name} --force`);
    await world.call(b, 'standby-follow', { archive: world.archive.location });
    for (const name of world.names) await untilFollowed(world, a, b, name);
    for (const name of world.names) await run(a, `tenant erase ${name} --yes`);
    await scheduler.sleep(20_000);
    await takeStep(world, b, 't0', 'failover t0 --force');
    await takeStep(world, b, 't1', 'tenant drop t1 --force');
    await scheduler.sleep(10_000);
    expect([await world.missing(b, 't0'), await findings(world, b)]).toEqual([[], []]);
  }));

test.each([
  ['--force', 'b', 'failover t0 --force'],
  ['--force', 'a', 'tenant undrop t0'],
  ['--yes', 'b', 'tenant undrop t0'],
] as const)('after a drop with %s, a tenant that returns at %s by %s gets a standby', (flag, at, line) =>
  new SiteRoles({ tenants: 1, cools: true }, async world => {
    await world.untilCold();
    await succeed(world.a, `tenant drop t0 ${flag}`);
    await world.scheduler.sleep(8_000);
    await succeed(world[at], line);
    await untilFollowed(world, world[at], at === 'a' ? world.b : world.a, 't0');
  }).run(),
);
