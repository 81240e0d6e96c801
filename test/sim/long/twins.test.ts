/** Only latency and the field `cold` may show that an operation found its tenant cold. */
import { expect, onTestFinished, test } from 'vitest';
import { isOperationName, operations } from '../../../src/api/operations.ts';
import { must } from '../../../src/base/assert.ts';
import { RootState } from '../../../src/cluster/root/root-state.ts';
import { Cooler } from '../../../src/replica/cold/cooler.ts';
import { runCommand } from '../clusters/cli.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { applyPatches, wrap } from '../patch.ts';
import { tenantsNamedBy } from '../twins/inputs.ts';
import { compareAfterLoss, stories } from '../twins/lost-primary.ts';
import { compare } from '../twins/twins.ts';

const all = Object.keys(operations).filter(isOperationName);

/**
 * These succeed in neither world, so the test shows only that they are refused alike. Before you add one, try to
 * give it the inputs that it needs in `twins/inputs.ts`.
 */
const alwaysRefused: readonly string[] = [
  // They need a state that the worlds do not have, such as a free name, a token or a group. The stories with
  // a lost primary compare `failover` and `rollback`.
  'tenant-create',
  'tenant-adopt',
  'token-revoke',
  'tenant-token-revoke',
  'standby-forget',
  'archive-start',
  'switchover-to-primary',
  'failover',
  'rollback',
  'site-restore',
  'standby-follow',
  'group-list',
  'group-drop',
  'group-role-change',
  'tenant-undrop',
  'invitation-revoke',
  'tenant-move',
  // They need a cluster, an arbiter, an observer or a proxy.
  'proxy-requests',
  'proxy-forget',
  'cluster-bootstrap',
  'cluster-add-server',
  'cluster-remove-server',
  'cluster-stop-server',
  'cluster-arbiter-add',
  'cluster-arbiter-replace',
  'cluster-arbiter-remove',
  'auto-failover-enable',
  'proxy-fleet-take-over',
  'proxy-fleet-connect',
  'proxy-fleet-disconnect',
  'proxy-add',
  'proxy-take-over',
  'proxy-delete',
  'proxy-parameters',
  'proxy-set',
  'proxy-refresh',
  'proxy-restart',
  'proxy-upgrade',
  'proxy-performance',
];
const refusedAmong = (names: readonly string[]) => names.filter(name => alwaysRefused.includes(name));

test('every operation on a tenant treats a cold one as a warm one', async () => {
  const named = all.filter(each => tenantsNamedBy(each) > 0);
  expect(await compare({ operations: named, tenants: Math.ceil(named.length / 2.5) })).toEqual({
    differences: [],
    refused: refusedAmong(named),
  });
});

test('every operation on a site treats a cold tenant as a warm one', async () => {
  const unnamed = all.filter(each => tenantsNamedBy(each) === 0);
  expect(await compare({ operations: unnamed, tenants: 1 })).toEqual({
    differences: [],
    refused: refusedAmong(unnamed),
  });
});

test.for([true, false])(
  'the guards of a synchronous standby hold while it is cold (twin open: %s)',
  async staysOpen => {
    const mode = 'maximum-availability';
    const prepare = async (world: SiteRoles): Promise<void> => {
      await world.call(world.a, 'protection-policy', { mode });
      await world.untilAll(world.b, 'are protected', ({ protection }) => protection?.level === mode);
    };
    const guarded = ['standby-recover', 'tenant-drop', 'standby-source'] as const;
    expect((await compare({ operations: guarded, tenants: 3, staysOpen, prepare })).differences).toEqual([]);
  },
);

/** A cold standby stays as it is if the failover of the woken one stops at their archive. */
const unstartedFailover = [
  '1 site-role-change {"kind":"failover","overrides":["primary"]}: t0 at b.nextStep: role-change-unfinished (warm)',
  '1 site-role-change {"kind":"failover","overrides":["primary"]}: t0 at b.nextStep: source-failing (cold)',
  '1 site-role-change {"kind":"failover","overrides":["primary"]}: t0 at b.switchoverStatus: FLASHBACK (warm)',
  '1 site-role-change {"kind":"failover","overrides":["primary"]}: t0 at b.switchoverStatus: NORMAL (cold)',
  '1 site-role-change {"kind":"failover","overrides":["primary"]}: t0 at b.syncStatus: CHECK NETWORK (cold)',
  '2 site-role-change {"kind":"rollback"}: result.0.detail: cancelled before it started (cold)',
  '2 site-role-change {"kind":"rollback"}: result.0.detail: rolled back (warm)',
];

test.for(Object.keys(stories))(
  'after the loss of the primary, cold tenants behave as warm ones: %s',
  async name => {
    expect(await compareAfterLoss(stories[name])).toEqual(
      name === 'a failover of the site that is rolled back' ? unstartedFailover : [],
    );
  },
);

test('mutant: a row that does not wait for the standby to reconnect is caught', async () => {
  const { route } = operations['standby-forget'];
  const original = { ...route };
  Object.assign(route, { wakes: 'leading' });
  onTestFinished(() => void Object.assign(route, original));
  expect((await compare({ operations: ['standby-forget'], tenants: 2 })).differences).toContain(
    'standby-forget at a: result.error.code: OBS_SERVER_FOLLOWER_CONNECTED (warm)',
  );
});

test('a standby is not forgotten while its primary is about to follow it into the cold', () =>
  new SiteRoles({ tenants: 1, cools: true, hasArchive: false }, async world => {
    const { a, b, scheduler } = world;
    const standbyClosed = Promise.withResolvers<void>();
    const slowResponse = wrap(
      Cooler.prototype,
      it => it.serveStandby,
      async (real, ...call) => {
        const response = await real(...call);
        if (typeof response !== 'number') return response;
        standbyClosed.resolve();
        return scheduler.sleep(500).then(() => response);
      },
    );
    onTestFinished(applyPatches([slowResponse]));
    await standbyClosed.promise;
    await scheduler.sleep(100);
    const forget = (site: string) => world.call(a, 'standby-forget', { name: 't0', site });
    await expect(forget(b.id)).rejects.toMatchObject({ code: 'OBS_SERVER_FOLLOWER_CONNECTED' });

    // The wait for a standby that is lost has an end.
    await world.untilCold();
    world.kill(b);
    await expect(forget(b.id)).resolves.toBeNull();
  }).run());

test.for([0, 30_000])('reinstate --all passes cold and dropped tenants, %i ms after the return', afterMs =>
  new SiteRoles({ tenants: 5, cools: true }, async world => {
    const { a, b, scheduler } = world;
    await world.untilCold();
    world.kill(a);
    await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    await world.mustWrite(b, 't1');
    await world.call(b, 'tenant-drop', { name: 't2' });
    await world.call(b, 'tenant-drop', { name: 't3', withStandbys: true });
    await world.call(b, 'tenant-erase', { name: 't4', planOnly: false });
    await scheduler.sleep(15_000);
    // The catalogue then learns that the removal of a copy has begun before the root service does.
    const slowRefresh = wrap(
      RootState.prototype,
      it => it.refreshTenant,
      (real, ...call) => scheduler.sleep(300).then(() => real(...call)),
    );
    onTestFinished(applyPatches([slowRefresh]));
    await world.start(a);
    await scheduler.sleep(afterMs);
    const { exitCode, output } = await runCommand(must(a.servers[0]?.serving, 'a server'), [
      'reinstate',
      '--all',
    ]);
    expect(exitCode, output).toBe(0);
    expect(output).toMatch(/t2 +skipped .* dropped at its primary/);
    if (afterMs > 0) expect(await world.call(a, 'tenant-show', { name: 't0' })).toMatchObject({ cold: true });
    await world.changeRoles(a, { kind: 'switchover', pattern: 't1' });
    await world.mustWrite(a, 't1');
    expect(await world.missing(a, 't1')).toEqual([]);
  }).run(),
);
