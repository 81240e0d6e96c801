/** Cold tenants under a protection policy. */
import { expect, onTestFinished, test } from 'vitest';
import { LocalProvisioner } from '../../../src/replica/creation/local-provisioner.ts';
import { openColdExport } from '../../../src/replica/transfer/cold-export.ts';
import { Staging } from '../../../src/replica/transfer/staging.ts';
import { Violation } from '../clusters/history.ts';
import { SimObserver } from '../clusters/observer.ts';
import { enable, protect, untilArmed } from '../clusters/protected-runs.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { reversedSeeds } from '../direction.ts';
import { applyPatches, wrap } from '../patch.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('cold tenants fail over without loss, again and again', async () => {
  const runs = await runSeeds('protected', [1, 2, 3, 4, ...reversedSeeds(4)]);
  // Those seeds have only single servers, and never kill the site that was cut off.
  expect(unreached('protected', ...runs, ...(await runSeeds('protected', [25])))).toEqual([]);
});

/** A customer signs up while the link is cut. */
const signUpsUnderPolicy = (sizes: [number, number]) =>
  new SiteRoles({ tenants: 1, sizes }, async world => {
    const { a, b, network } = world;
    await protect(world, 'maximum-protection');
    network.partition(a.hosts, b.hosts);
    await world.call(a, 'tenant-create', { name: 'fresh', rootPassword: 'secret' });
    const { protection } = await world.call(a, 'tenant-show', { name: 'fresh' });
    const isAcknowledged = await world.createList(a, 'fresh');
    if (isAcknowledged) throw new Violation('P5: a new tenant acknowledged a write without its standby');
    expect(protection).toMatchObject({ mode: 'maximum-protection' });
    network.heal();
    await world.mustWrite(a, 'fresh');
    world.kill(a);
    await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    expect(await world.missing(b, 'fresh')).toEqual([]);
  }).run();

test.for([1, 3])("a new tenant on %i servers has its policy's mode before its first commit", servers =>
  signUpsUnderPolicy([servers, 1]),
);

test('P5 catches it if a new tenant gets its mode only in the background', async () => {
  const forget = wrap(
    LocalProvisioner.prototype,
    it => it.protect,
    () => Promise.resolve(),
  );
  onTestFinished(applyPatches([forget]));
  await expect(signUpsUnderPolicy([1, 1])).rejects.toThrow(/P5/);
});

test('a root service that has led no tenant since its start makes the promises of cold ones', () =>
  new SiteRoles({ tenants: 2, sizes: [1, 1], cools: true }, async world => {
    const { a, b } = world;
    new SimObserver(world.scheduler);
    await protect(world, 'maximum-availability');
    await enable(world);
    await untilArmed(world, b);
    await world.untilCold();
    world.kill(b);
    await world.start(b);
    await untilArmed(world, b);
    await world.changeRoles(b, { kind: 'switchover' });
    await untilArmed(world, a);
    expect(await world.call(b, 'tenant-list')).toMatchObject(Array(2).fill({ role: 'PRIMARY', cold: true }));
  }).run());

test('no server of a replaced site exports a cold tenant, even if it has led none since its start', () =>
  new SiteRoles({ tenants: 1, sizes: [3, 1], cools: true }, async world => {
    const { a, b, scheduler } = world;
    const observer = new SimObserver(scheduler);
    await protect(world, 'maximum-availability');
    await enable(world);
    await untilArmed(world, b);
    await world.untilCold();
    const follower = a.servers[2];
    const exportsCold = async (): Promise<boolean> => {
      const { host, registry, cold } = follower.serving.parts;
      const options = { host, registry, staging: new Staging(host), refresh: () => cold.view.refresh() };
      const exported = await openColdExport(options, 't0');
      await exported?.file.close();
      return exported !== undefined;
    };
    const restart = async (): Promise<void> => {
      await follower.stop();
      follower.start();
      await scheduler.sleep(5_000);
    };
    scheduler.waitsForFiles = true;
    await restart();
    expect(await exportsCold()).toBe(true);

    await restart();
    world.network.partition(a.hosts, b.hosts);
    observer.cutOff.add(a.name);
    await world.untilAll(b, 'are promoted', ({ role }) => role === 'PRIMARY');
    await world.mustWrite(b, 't0');
    expect(await exportsCold()).toBe(false);
  }).run());

testMutants('protected');
