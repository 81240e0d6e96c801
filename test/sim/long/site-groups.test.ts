/** A group is one unit in the role changes of a whole site, under either authority. */
import { expect, onTestFinished, test } from 'vitest';
import type { SiteInfo } from '../../../src/api/site/site-types.ts';
import { GroupControl } from '../../../src/ops/group/group-control.ts';
import { SimObserver } from '../clusters/observer.ts';
import { enable } from '../clusters/protected-runs.ts';
import type { Site } from '../clusters/server.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { applyPatches, wrap } from '../patch.ts';

/** Groups t0 and t1, and returns the list to which each role change of the group is added. */
async function groupTwo(world: SiteRoles): Promise<string[]> {
  await world.call(world.a, 'group-create', { name: 'shop', members: ['t0', 't1'] });
  await world.untilAll(
    world.b,
    'know their group',
    ({ name, group }) => name === 't2' || group !== undefined,
  );
  const changes: string[] = [];
  const record = wrap(
    GroupControl.prototype,
    it => it.change,
    (real, request, ...rest) => {
      changes.push(`${request.kind}${request.planOnly ? ' plan' : ''}`);
      return real(request, ...rest);
    },
  );
  onTestFinished(applyPatches([record]));
  return changes;
}

async function expectAllRows(world: SiteRoles, site: Site): Promise<void> {
  for (const name of world.names) {
    await world.mustWrite(site, name);
    expect(await world.missing(site, name)).toEqual([]);
  }
}

test('a command changes a group once, and refuses to change a part of it', () =>
  new SiteRoles({ tenants: 3 }, async world => {
    const { a, b, scheduler } = world;
    const changes = await groupTwo(world);
    const states = async (site: Site, request: object): Promise<string[]> =>
      (await world.changeRoles(site, { parallel: 1, ...request })).map(({ state }) => state);
    expect(await states(b, { kind: 'switchover', pattern: 't0' })).toEqual(['failed']);
    expect(await states(b, { kind: 'switchover', planOnly: true })).toEqual(Array(3).fill('planned'));
    expect(await states(b, { kind: 'switchover' })).toEqual(Array(3).fill('done'));
    await expectAllRows(world, b);
    await scheduler.sleep(3_000);
    world.kill(b);
    expect(await states(a, { kind: 'failover', overrides: ['primary'] })).toEqual(Array(3).fill('done'));
    await expectAllRows(world, a);
    for (const kind of ['resume', 'rollback'])
      expect(await states(a, { kind })).toEqual(Array(3).fill('skipped'));
    expect(changes).toEqual(['switchover plan', 'switchover', 'failover', 'resume', 'rollback']);
  }).run());

test('an automatic failover changes a group once', () =>
  new SiteRoles({ tenants: 3 }, async world => {
    const { a, b } = world;
    new SimObserver(world.scheduler);
    const changes = await groupTwo(world);
    await world.call(a, 'protection-policy', { mode: 'maximum-availability' });
    await enable(world);
    await world.eventually('every tenant is armed', async () => {
      const { autoFailover } = await world.call<SiteInfo>(b, 'site-status');
      return autoFailover?.takeovers.find(({ to }) => to === b.name)?.synchronous === 3;
    });
    world.kill(a);
    await expectAllRows(world, b);
    expect(changes).toEqual(['failover']);
  }).run());
