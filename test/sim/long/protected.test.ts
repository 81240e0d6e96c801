/** Cold tenants under a protection policy. */
import { expect, test } from 'vitest';
import { SimObserver } from '../clusters/observer.ts';
import { enable, protect, untilArmed } from '../clusters/protected-runs.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { reversedSeeds } from '../direction.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';

test('cold tenants fail over without loss, again and again', { tags: 'shard3' }, async () => {
  const runs = await runSeeds('protected', [1, 2, 3, 4, ...reversedSeeds(1, 4)]);
  // Those seeds have only single servers, and never kill the site that was cut off.
  expect(unreached('protected', ...runs, ...(await runSeeds('protected', [25])))).toEqual([]);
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
