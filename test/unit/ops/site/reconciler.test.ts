import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { reconcileMs, reconcileRestMsMax } from '../../../../src/ops/site/limits.ts';
import { hasBackup } from '../../../../src/ops/site/reconcile-core.ts';
import { Reconciler } from '../../../../src/ops/site/reconciler.ts';
import { silentLogger } from '../../../../src/platform/logger.ts';
import { VirtualTime } from '../../../support/sim/virtual-time.ts';

/** Returns a reconciler that has been at rest for a while, and has just compared. */
async function atRest() {
  const clock = new VirtualTime();
  const sites = { own: '1', remote: '1' as string | undefined, isSilent: false };
  const recovering = { here: false, there: false };
  const requests: string[] = [];
  const pairing = {
    site: 'b',
    from: 'b:1',
    secret: null,
    pattern: '*',
    archive: null,
    reportedArchive: null,
  };
  const reconciler = new Reconciler({
    clock,
    logger: silentLogger,
    onFatal: expect.unreachable,
    store: { state: { pairings: [pairing], defaultArchive: null, archiving: [] } },
    local: async () => [],
    isRecovering: () => recovering.here,
    list: async (_pairing, wanted) => {
      const isPutOff = wanted === 'unless recovering' && recovering.there;
      requests.push(wanted === 'none' || isPutOff ? 'revision' : 'tenants');
      if (sites.isSilent) throw new ObError('OBS_PEER_UNREACHABLE', { address: 'b:1', why: 'it is down' });
      return { tenants: [], revision: sites.remote, isPutOff };
    },
    ownRevision: () => sites.own,
    changes: () => 0,
    handovers: () => ({ archiveFrom: new Set(), tenantsFrom: new Set(), tenantsTo: new Set() }),
  });
  const during = async (ms: number) => (await clock.run(ms), requests.splice(0));
  reconciler.restart();
  await during(2 * reconcileRestMsMax);
  while (!(await during(reconcileMs)).includes('tenants'));
  return { sites, recovering, reconciler, during };
}

test('at rest, the tenants are listed rarely, and the other site still hears from this one at every poll', async () => {
  const { during } = await atRest();
  const revisions = Array.from({ length: reconcileRestMsMax / reconcileMs - 1 }, () => 'revision');
  expect(await during(reconcileRestMsMax)).toEqual([...revisions, 'tenants']);
});

test.for<[string, (world: Awaited<ReturnType<typeof atRest>>) => unknown]>([
  ['a change here', ({ sites }) => (sites.own = '2')],
  ['a change at the other site', ({ sites }) => (sites.remote = '2')],
])('the next poll compares after %s', async ([, change]) => {
  const world = await atRest();
  change(world);
  expect(await world.during(reconcileMs)).toContain('tenants');
});

test('a request for the status gets a comparison at once if the last one was skipped', async () => {
  const { sites, reconciler, during } = await atRest();
  expect(await during(reconcileMs)).toEqual(['revision']);
  sites.isSilent = true;
  const findings = reconciler.refresh().then(() => reconciler.findings);
  expect(await during(1)).toEqual(['tenants']);
  expect(await findings).toMatchObject([{ subject: 'b' }]);
});

test('a site that falls silent is reported at the next poll, and so is its return', async () => {
  const { sites, reconciler, during } = await atRest();
  sites.isSilent = true;
  await during(reconcileMs);
  expect(reconciler.findings).toMatchObject([{ subject: 'b' }]);
  sites.isSilent = false;
  await during(reconcileMs);
  expect(reconciler.findings).toEqual([]);
});

test.for(['here', 'there'] as const)('a recovery %s puts off the comparison, but no poll', async where => {
  const { sites, recovering, during } = await atRest();
  recovering[where] = true;
  sites.remote = '2';
  const requests = await during(3 * reconcileMs);
  expect(new Set(requests)).toEqual(new Set(['revision']));
  expect(requests.length).toBeGreaterThanOrEqual(3);
  recovering[where] = false;
  expect(await during(reconcileMs)).toContain('tenants');
});

test.for(['here', 'there'] as const)('new settings are applied during a recovery %s', async where => {
  const { recovering, reconciler, during } = await atRest();
  recovering[where] = true;
  reconciler.restart();
  expect(await during(1)).toEqual(['tenants']);
});

test.for(['here', 'there'] as const)('the status gets a comparison during a recovery %s', async where => {
  const { recovering, reconciler, during } = await atRest();
  recovering[where] = true;
  await during(reconcileMs);
  const refreshed = reconciler.refresh();
  expect(await during(1)).toEqual(['tenants']);
  await refreshed;
  expect(await during(reconcileMs)).toEqual(['revision']);
});

test('a site of an earlier release is compared at every poll', async () => {
  const { sites, during } = await atRest();
  sites.remote = undefined;
  await during(reconcileMs);
  expect(await during(3 * reconcileMs)).toEqual(['tenants', 'tenants', 'tenants']);
});

test.for([
  [{}, true],
  [{ lastBackupTime: null }, false],
  [{ lastBackupTime: undefined }, false],
  [{ fault: 'needs-backup' }, false],
  [{ archivedLsn: 100 }, false],
  [{ archivedLsn: null }, false],
])('a continued archive with %o needs no search for a backup: %s', ([change, expected]) => {
  const archive = { lastBackupTime: 1, archivedLsn: 200, ...change };
  expect(hasBackup({ archive, log: { beginLsn: 100 } })).toBe(expected);
});

test('a later election of the root service is no start of the site', () => {
  const store = { state: { pairings: [{ site: 'b' }], defaultArchive: null } };
  expect(new Reconciler({ store, clock: { now: () => 60_000 }, startedAt: 7 }).startedAt).toBe(7);
});
