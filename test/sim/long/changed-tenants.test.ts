/** `tenant list --changed-since` on two whole sites, with warm tenants and with cold ones. */
import { expect, test } from 'vitest';
import type { ChangedTenants } from '../../../src/api/changed-tenants.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import { mustSucceed } from '../../../src/lab/paired-sites.ts';
import { runCommand } from '../clusters/cli.ts';
import type { Site } from '../clusters/server.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

/** Returns a function that lists the changes since its last call, once every tenant can be judged. */
function reader(world: SiteRoles, first = 'start'): (site: Site) => Promise<readonly string[]> {
  let since = first;
  return async site => {
    let result: ChangedTenants | undefined;
    await world.eventually('all tenants are known', async () => {
      result = await world.call<ChangedTenants>(site, 'tenant-list-changed', { since });
      return result.unknown.length === 0;
    });
    const { cursor, tenants } = must(result, 'a result');
    since = cursor;
    return tenants;
  };
}

test.for([false, true])('only changed data lists a tenant; cooling: %s', async cools => {
  await new SiteRoles({ tenants: 3, cools, sizes: [cools ? 1 : 3, 1] }, async world => {
    const { a, b, scheduler } = world;
    const changed = reader(world);
    const rest = (): Promise<void> => (cools ? world.untilCold() : scheduler.sleep(3_000));
    await rest();
    expect(await changed(a)).toEqual(['t0', 't1', 't2']);
    await world.mustWrite(a, 't0');
    expect(await changed(a)).toEqual(['t0']);
    await world.missing(a, 't2');
    await rest();
    expect(await changed(a), 'a read and cooling').toEqual([]);
    const { syncScn } = await world.call<TenantInfo>(a, 'tenant-show', { name: 't1' });

    await world.mustWrite(a, 't1');
    await rest();
    const concerns = await world.concerns(world.names);
    const costs = await scheduler.costs.during(async () => expect(await changed(a)).toEqual(['t1']));
    expect(costs.filter(cost => cost.kind === 'open' && concerns(cost))).toEqual([]);
    const states = await world.call<TenantInfo[]>(a, 'tenant-list');
    expect(states.map(({ cold }) => cold === true)).toEqual([cools, cools, cools]);

    await world.call(a, 'tenant-rewind', { name: 't1', untilScn: syncScn });
    await rest();
    expect(await changed(a), 'a rewind').toEqual(['t1']);

    mustSucceed(await world.changeRoles(b, { kind: 'switchover' }));
    expect(await changed(b), 'a switchover').toEqual([]);
    for (const name of world.names) await world.missing(b, name);
    await world.mustWrite(b, 't2');
    mustSucceed(await world.changeRoles(a, { kind: 'switchover' }));
    await rest();
    expect(await changed(a), 'a commit between two switchovers').toEqual(['t2']);

    world.kill(a);
    await world.start(a);
    await world.untilAll(b, 'follow', info => info.standby?.syncStatus === 'NORMAL');
    await rest();
    expect(await changed(a), 'a restart').toEqual([]);

    world.kill(b);
    await world.mustWrite(a, 't0');
    expect(await changed(a)).toEqual(['t0']);
    const { cursor } = await world.call<ChangedTenants>(a, 'tenant-list-changed', {});
    // The archive has not got that commit yet, so the failover loses it.
    world.kill(a);
    await world.start(b);
    mustSucceed(await world.changeRoles(b, { kind: 'failover', force: true }));
    expect(await world.missing(b, 't0')).toHaveLength(1);
    expect(await changed(b), 'a failover that has lost a commit').toEqual(['t0']);
    for (const name of world.names) await world.missing(b, name);
    expect(await changed(b)).toEqual([]);

    await world.start(a);
    await world.untilAll(a, 'know of the failover', info => Boolean(info.fenced) || info.role === 'STANDBY');
    for (const name of world.names) await world.call(a, 'reinstate', { name });
    expect(await reader(world, cursor)(a), "a reinstated primary's own cursor").toContain('t0');

    const server = must(b.servers[0].serving, 'a server');
    const { output } = await runCommand(server, ['tenant', 'list', '--changed-since', 'start']);
    expect(output).toMatch(/t0\s+t1\s+t2\s+Next cursor: c1-/);
  }).run();
});
