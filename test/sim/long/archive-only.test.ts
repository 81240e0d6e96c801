/** Sites that share only an archive, where the operator leaves the rehearsed order of commands. */
import { expect, test } from 'vitest';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { lagsOf } from '../../../src/api/status/lags.ts';
import { failoverSummariesOf } from '../../../src/ops/dashboard/failover-summary.ts';
import { logPathsOf } from '../../../src/ops/dashboard/log-paths.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { run, show } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { TransportStory } from '../clusters/transport-runs.ts';

const withSites = (play: (world: SiteRoles, story: TransportStory) => Promise<void>, cools = false) =>
  new SiteRoles({ tenants: 0, hasArchive: false, isLone: true, cools }, async world => {
    const story = new TransportStory(world, 'directory', new SimRandom(1));
    await story.follow(3);
    await story.untilProtected();
    await play(world, story);
  }).run();

test('the closed copy of a dropped tenant holds up no switchover, and has no silent primary', () =>
  withSites(async (world, story) => {
    const { a, b, scheduler } = world;
    await story.command(a, 'tenant drop t1 --yes');
    await scheduler.sleep(10_000);
    await story.command(a, 'switchover --all --to-standby');
    expect(await story.command(b, 'switchover --all --to-primary')).toMatch(/^t1 +skipped .* dropped/m);
    expect((await run(b, 'switchover t1 --to-primary')).output).toContain('OBS_SITE_TENANT_DROPPED');
    await scheduler.sleep(90_000);
    const { output, exitCode } = await run(b, 'status');
    expect(exitCode).toBe(4);
    expect(output.match(/^(CRITICAL|WARNING): .*/gm)).toEqual([
      expect.stringMatching(/^WARNING: t1: its archive says that it was dropped/),
    ]);
    expect(output).not.toMatch(/failover --all|stopped writing/);
    expect((await run(b, 'status t1')).output).toContain('obstandby tenant drop t1 --force');
    const closed = await show(world, b, 't1');
    expect(lagsOf(closed).flush).toBeNull();
    expect(logPathsOf([closed], null, {}, 0)).toEqual([]);
  }));

test('a closed copy whose tenant was undropped is switched over like any other', () =>
  withSites(async (world, story) => {
    const { a, b, scheduler } = world;
    await story.command(a, 'tenant drop t1 --yes');
    await scheduler.sleep(10_000);
    await story.command(a, 'tenant undrop t1');
    await story.untilProtected();
    await story.command(a, 'switchover --all --to-standby');
    expect(await story.command(b, 'switchover --all --to-primary')).toContain('3 done');
  }));

test.each([
  ['warm', false],
  ['cold', true],
])('the losses of %s tenants are counted although nobody asks for a certificate', (_, cools) =>
  withSites(async (world, story) => {
    const { a, b, scheduler } = world;
    world.archive.fail('silent', [a]);
    await world.mustWrite(a, 't0');
    world.kill(a);
    world.archive.heal();
    await scheduler.sleep(40_000);
    await story.command(b, 'failover --all --primary-down');
    await scheduler.sleep(60_000);
    await world.start(a);
    await scheduler.sleep(30_000);
    await story.command(a, 'reinstate --all');
    for (let round = 0; round < 12; round++) {
      await scheduler.sleep(5_000);
      await run(b, 'status');
    }
    const tenants = await world.call<TenantInfo[]>(b, 'tenant-list', {});
    expect(tenants.some(({ cold }) => cold)).toBe(cools);
    expect(failoverSummariesOf(tenants, null, [], 0).failover).toMatchObject({
      tenants: 3,
      uncounted: 0,
      worst: [{ name: 't0', lostTransactions: 1 }],
    });
  }, cools),
);
