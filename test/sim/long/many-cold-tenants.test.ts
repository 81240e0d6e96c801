/**
 * Disasters at two sites with many cold tenants. Five tenants are real, and the others are copies that must
 * never wake (`cold-copies.ts`). `OBS_COLD_TENANTS=100,5000,50000` chooses the sizes, and `OBS_COLD_EVENTS=3`
 * leaves out the last and most expensive event.
 */
import { expect, test } from 'vitest';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import type { ColdEntry } from '../../../src/sys/cold-record.ts';
import { runCommand } from '../clusters/cli.ts';
import { addColdCopies } from '../clusters/cold-copies.ts';
import { totals } from '../clusters/costs.ts';
import { SimObserver } from '../clusters/observer.ts';
import { enable } from '../clusters/protected-runs.ts';
import type { Site } from '../clusters/server.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const sizes = process.env['OBS_COLD_TENANTS']?.split(',').map(Number) ?? [100, 600];
const eventCount = Number(process.env['OBS_COLD_EVENTS'] ?? 4);
const real = 5;

const serving = (site: Site) => must(site.servers[0].serving, 'a server');

/** Returns what the first write to a cold tenant costs its site after each event. */
async function disasters(world: SiteRoles, count: number): Promise<object> {
  const { a, b, scheduler } = world;
  const untilAll = (site: Site, what: string, isMet: (entry: ColdEntry) => boolean): Promise<void> =>
    world.eventually(`the tenants of ${site.name} are cold and ${what}`, async () => {
      const entries = [...serving(site).parts.cold.view.entries.values()];
      return entries.length === count && entries.every(each => each.isPending !== true && isMet(each));
    });
  const change = async (site: Site, kind: 'switchover' | 'failover'): Promise<void> => {
    const outcomes = await world.call<{ state: string }[]>(site, 'site-role-change', {
      kind,
      overrides: ['primary'],
    });
    expect(outcomes.filter(({ state }) => state !== 'done').slice(0, 3)).toEqual([]);
  };
  const events: [string, Site, () => Promise<unknown>][] = [
    [
      'restart',
      a,
      async () => {
        await Promise.all([world.start(a), world.start(b)]);
        await scheduler.sleep(10_000);
        const { exitCode, output } = await runCommand(serving(a), ['status']);
        expect(exitCode, output.slice(-1_000)).toBe(0);
      },
    ],
    ['switchover', b, () => change(b, 'switchover')],
    [
      'failover',
      a,
      async () => {
        await untilAll(a, 'standbys', ({ role }) => role === 'STANDBY');
        world.kill(b);
        await change(a, 'failover');
      },
    ],
    [
      'return and automatic failover',
      b,
      async () => {
        await world.start(b);
        await untilAll(b, 'standbys', ({ role }) => role === 'STANDBY');
        await world.call(a, 'protection-policy', { mode: 'maximum-availability' });
        await enable(world);
        await untilAll(b, 'armed', ({ protection }) => protection?.promise !== undefined);
        world.kill(a);
        await untilAll(b, 'promoted', ({ role }) => role === 'PRIMARY');
      },
    ],
  ];
  await world.untilCold();
  await scheduler.sleep(15_000);
  await world.untilCold();
  const concerns = await Promise.all(world.names.map(name => world.concerns([name])));
  await addColdCopies(world, count - real);
  const firstWrites: Record<string, object> = {};
  for (const [index, [event, site, happen]] of events.slice(0, eventCount).entries()) {
    const costs = await scheduler.costs.during(() => happen().then(() => scheduler.sleep(10_000)));
    expect(
      costs.find(({ what }) => /copy\d|tenants\/\d{5}|0{8}-0000-4/.test(what)),
      event,
    ).toBeUndefined();
    // The archiver's requests race the acknowledgement, so they are counted to their end.
    const write = await scheduler.costs.during(() =>
      world.mustWrite(site, `t${index}`).then(() => scheduler.sleep(2_500)),
    );
    firstWrites[event] = totals(
      write.filter(cost => site.hosts.includes(cost.server) && concerns[index](cost)),
    );
    expect(firstWrites[event], event).toMatchObject({ open: 1 });
  }
  const [, primary] = events[eventCount - 1];
  const listed = await world.call<TenantInfo[]>(primary, 'tenant-list');
  const copies = listed.filter(
    ({ name, cold, role }) => name.startsWith('copy') && cold && role === 'PRIMARY',
  );
  expect(copies.length).toBe(count - real);
  for (const name of world.names) {
    await world.mustWrite(primary, name);
    expect(await world.missing(primary, name)).toEqual([]);
  }
  return firstWrites;
}

test(`Z8: no disaster wakes a cold tenant, and a first write costs the same with ${sizes.join(', ')}`, async () => {
  const firstWrites: object[] = [];
  for (const count of sizes)
    await new SiteRoles({ tenants: real, cools: true, hasRoutes: true }, async world => {
      new SimObserver(world.scheduler);
      firstWrites.push(await disasters(world, count));
    }).run();
  for (const [event, { archive, ...others }] of firstWrites.flatMap(Object.entries)) {
    expect(firstWrites[0][event], event).toMatchObject(others);
    // The first marker reads the chain's head again, unless it follows the last manifest at once.
    expect(Math.abs(firstWrites[0][event].archive - archive), event).toBeLessThanOrEqual(2);
  }
});
