/** Two root services that poll each other, with stand-ins for their servers and catalogues. */
import { expect, test } from 'vitest';
import type { TenantInfo } from '../../../../../src/api/tenant-types.ts';
import { ObError } from '../../../../../src/base/errors.ts';
import { peerControlBytesMax } from '../../../../../src/base/limits.ts';
import { TenantList } from '../../../../../src/ops/catalogue/tenant-list.ts';
import {
  goneTenantsMax,
  listingPageMax,
  reconcileMs,
  settleMs,
  statusRoundMs,
  statusRoundMsPerTenant,
} from '../../../../../src/ops/site/limits.ts';
import { OwnTenants } from '../../../../../src/ops/site/reconcile/own-tenants.ts';
import { PairingPolls } from '../../../../../src/ops/site/reconcile/pairing-polls.ts';
import { hasBackup, type Observation } from '../../../../../src/ops/site/reconcile/reconcile-core.ts';
import { Reconciler } from '../../../../../src/ops/site/reconcile/reconciler.ts';
import { noTenants, readListing, tenantsOf } from '../../../../../src/ops/site/reconcile/site-listing.ts';
import { silentLogger } from '../../../../../src/platform/logger.ts';
import { VirtualTime } from '../../../../support/sim/virtual-time.ts';
import { tenantInfo } from '../../../../support/tenant-info.ts';

const tenant = (id: number, differences: object = {}): TenantInfo =>
  tenantInfo({ tenantId: id, name: `t${id}`, incarnation: `i${id}`, ...differences });
const rowsOf = ({ tenantId: id, name, incarnation, role, roleEpoch: epoch }: TenantInfo) => ({
  id,
  name,
  incarnation,
  role,
  epoch,
});
const refused = {
  standby: { syncStatus: 'NORMAL', obstacle: { kind: 'refused', problem: 'é'.repeat(200) } },
};

class Site {
  readonly tenants = new Map<number, TenantInfo>();
  readonly pairing = {
    site: 'other',
    from: 'other:1',
    secret: 's',
    pattern: 'none',
    archive: null,
    reportedArchive: null,
  };
  readonly catalogue = {
    revision: '0',
    list: new TenantList(''),
    catchUp: async () => true,
    archiveFor: () => null,
    withHistory: listed => listed,
    destinations: { hasOwn: () => false },
  };
  /** `work` counts each tenant whose status is read, that is received, or that a plan includes. */
  counts = { polls: 0, plans: 0, work: 0 };
  isRecovering = false;
  isSilent = false;
  hasWork = false;
  other: Site;
  observed: Observation;
  polls: PairingPolls;
  reconciler: Reconciler;

  constructor(count: number, role: string, warm: number) {
    for (let id = 1; id <= count; id++) this.tenants.set(id, tenant(id, { role, cold: id > warm }));
  }

  lead(clock: VirtualTime): void {
    const read = async (ids: Iterable<number>) => {
      const infos = [...ids].flatMap(id => this.tenants.get(id) ?? []);
      this.counts.work += infos.length;
      return infos;
    };
    // As in `tenantStatuses`, a complete read reuses the status of a cold tenant.
    const reused = new WeakSet<TenantInfo>();
    const all = async () => {
      // The closed SCN of an idle warm tenant advances.
      const infos = [...this.tenants.values()].map(info =>
        info.cold ? info : { ...info, readableScn: clock.now() },
      );
      this.counts.work += infos.filter(info => !reused.has(info)).length;
      for (const info of infos) if (info.cold) reused.add(info);
      return infos;
    };
    const statuses = { all, among: read };
    this.catalogue.list = new TenantList(`${clock.now()}`);
    for (const [id, info] of this.tenants) this.change(id, info);
    this.catalogue.list.isComplete = true;
    const requestListing = async (_from, _secret, request) => {
      if (this.other.isSilent)
        throw new ObError('OBS_PEER_UNREACHABLE', { address: 'b:1', why: 'it is down' });
      const page = await this.other.polls.serve(this.other.pairing, request);
      this.counts.polls += 1;
      this.counts.work += page.tenants.length;
      return page;
    };
    const state = { pairings: [this.pairing], defaultArchive: null, archiving: [] };
    const shared = {
      clock,
      logger: silentLogger,
      onFatal: expect.unreachable,
      catalogue: this.catalogue,
      store: {
        // The store makes a new object for each reader.
        get state() {
          return { ...state };
        },
        update: async () => {},
      },
      isRecovering: () => this.isRecovering,
    };
    const own = new OwnTenants({ ...shared, statuses });
    this.polls = new PairingPolls({
      ...shared,
      own,
      ports: { name: 'site', advertise: () => null, requestListing },
      policies: { adopt: async () => false },
      thirdSites: { partnersFor() {}, heard() {} },
      archives: { shared: async () => undefined, learn: async () => {} },
    });
    this.reconciler?.stop();
    this.reconciler = new Reconciler({
      ...shared,
      own,
      poll: (pairing, need) => this.polls.poll(pairing, need),
      hasWork: () => this.hasWork,
      handovers: () => ({ archiveFrom: new Set(), tenantsFrom: new Set(), tenantsTo: new Set() }),
      onObserved: async observation => {
        this.observed = observation;
        this.counts.plans += 1;
        this.counts.work += observation.local.length;
      },
    });
    this.reconciler.restart();
  }

  /** Changes a tenant's rows. */
  change(id: number, info: TenantInfo | undefined): void {
    if (info === undefined) this.tenants.delete(id);
    else this.tenants.set(id, info);
    this.catalogue.list.reread.add(id);
    this.catalogue.list.set(id, info && rowsOf(info));
    this.catalogue.revision += '+';
  }

  remote(name: string) {
    return this.observed.remote.get('other')?.find(each => each.name === name);
  }
}

async function atRest(count: number, warm = 0) {
  const clock = new VirtualTime();
  const [a, b] = [new Site(count, 'PRIMARY', warm), new Site(count, 'STANDBY', warm)];
  [a.other, b.other] = [b, a];
  for (const site of [a, b]) site.lead(clock);
  await clock.run(4 * settleMs);
  /** Returns the counts of site A. */
  const during = async (ms: number) => {
    for (const site of [a, b]) site.counts = { polls: 0, plans: 0, work: 0 };
    await clock.run(ms);
    return a.counts;
  };
  return { a, b, clock, during };
}

/** Too many to read at every poll, and few enough for the shortest interval between polls. */
const many = 500;

test('a poll costs at most 1.5 times as much with 5,000 idle tenants as with 50, if as many are warm', async () => {
  const costOf = async (count: number) => {
    const { a, during } = await atRest(count, 50);
    expect(a.observed.remote.get('other')).toHaveLength(count);
    return during(20 * statusRoundMs);
  };
  const [small, large] = [await costOf(50), await costOf(5_000)];
  expect(small.work).toBeGreaterThan(0);
  expect(large.polls).toBe(small.polls);
  expect(large.work).toBeLessThanOrEqual(1.5 * small.work);
  expect([small.plans, large.plans]).toEqual([0, 0]);
});

test('at rest, the other site still hears from this one at every poll', async () => {
  const { during } = await atRest(many);
  expect(await during(10 * reconcileMs)).toMatchObject({ polls: 10, plans: 0 });
});

test.for([3, many])('the next poll brings a change and a removal among %i tenants', async count => {
  const { a, b, during } = await atRest(count);
  b.change(1, tenant(1, { role: 'STANDBY', roleEpoch: 2 }));
  b.change(2, undefined);
  await during(reconcileMs);
  expect([a.remote('t1')?.epoch, a.remote('t2'), a.remote('t3')?.epoch]).toEqual([2, undefined, 1]);
  await during(4 * settleMs);
  expect((await during(statusRoundMs)).plans).toBeLessThanOrEqual(1);
});

test('a site lists nothing until it has read the rows of all its tenants', async () => {
  const { a, b, clock, during } = await atRest(3);
  b.tenants.delete(2);
  b.lead(clock);
  b.catalogue.list.isComplete = false;
  await during(reconcileMs);
  expect(a.observed.remote.has('other')).toBe(false);
  expect(a.reconciler.findings).toMatchObject([{ problem: expect.stringContaining('OBS_PEER_NOT_READY') }]);
});

test('a change in the status of a warm tenant that changes no row is planned in the next round', async () => {
  const { a, during } = await atRest(many, many);
  a.tenants.set(1, tenant(1, { followers: [{ site: 'b', connected: true }] }));
  expect((await during(statusRoundMs + reconcileMs)).plans).toBe(1);
  expect(a.observed.local[0].followers).toHaveLength(1);
});

test('the fault of any one tenant is found in the next round, and its end at the next poll', async () => {
  const { a, b, during } = await atRest(many);
  b.tenants.set(many, tenant(many, { role: 'STANDBY', ...refused }));
  await during(statusRoundMs + reconcileMs);
  expect(a.reconciler.unready).toMatchObject([{ tenant: `t${many}`, kind: 'refused' }]);
  await during(2 * settleMs);
  b.tenants.set(many, tenant(many, { role: 'STANDBY' }));
  await during(reconcileMs);
  expect(a.reconciler.unready).toEqual([]);
});

test('a site that is not at rest finds a further fault sooner', async () => {
  const { a, b, during } = await atRest(many);
  b.change(1, tenant(1, { role: 'STANDBY', ...refused }));
  await during(2 * settleMs);
  b.tenants.set(many, tenant(many, { role: 'STANDBY', ...refused }));
  await during(statusRoundMsPerTenant * many + reconcileMs);
  expect(a.reconciler.unready).toHaveLength(2);
});

test('a site that is not at rest finds a fault at a small site that is, at the next poll', async () => {
  const { a, b, during } = await atRest(3);
  a.tenants.set(4, tenant(4, { role: 'STANDBY', ...refused }));
  await during(2 * settleMs);
  for (const id of [1, 2]) {
    b.tenants.set(id, tenant(id, { role: 'STANDBY', ...refused }));
    await during(reconcileMs);
    expect(a.reconciler.unready).toHaveLength(1 + id);
  }
});

test('a fault that all idle tenants share is found for all in the next round', async () => {
  const { a, b, during } = await atRest(many);
  for (const id of b.tenants.keys()) b.tenants.set(id, tenant(id, { role: 'STANDBY', ...refused }));
  await during(statusRoundMs + 2 * reconcileMs);
  expect(a.reconciler.unready).toHaveLength(many);
});

test.for(['none', 'a', 'b'] as const)(
  'the status finds the fault of one idle tenant at once; recovering: %s',
  async who => {
    const world = await atRest(many);
    const { a, b, during } = world;
    if (who !== 'none') world[who].isRecovering = true;
    await during(reconcileMs);
    b.tenants.set(many, tenant(many, { role: 'STANDBY', ...refused }));
    const unready = a.reconciler.refresh().then(() => a.reconciler.unready);
    await during(1);
    expect(await unready).toHaveLength(1);
  },
);

test('work that has failed is tried again in each round', async () => {
  const { a, during } = await atRest(many);
  a.hasWork = true;
  expect((await during(3 * statusRoundMs)).plans).toBe(3);
});

test('a site that falls silent is reported at the next poll, and so is its return', async () => {
  const { a, b, during } = await atRest(3);
  b.isSilent = true;
  await during(reconcileMs);
  expect(a.reconciler.findings).toMatchObject([{ subject: 'other' }]);
  b.isSilent = false;
  await during(reconcileMs);
  expect(a.reconciler.findings).toEqual([]);
});

test('a new root service at the other site replaces the whole list', async () => {
  const { a, b, clock, during } = await atRest(3);
  b.tenants.delete(2);
  b.tenants.set(4, tenant(4, { role: 'STANDBY' }));
  b.lead(clock);
  await during(reconcileMs);
  expect(a.observed.remote.get('other')?.map(({ name }) => name)).toEqual(['t1', 't3', 't4']);
});

test('a recovery puts off the plan, but no poll and no new settings', async () => {
  const { a, b, during } = await atRest(3);
  a.isRecovering = true;
  b.change(1, undefined);
  expect(await during(3 * reconcileMs)).toMatchObject({ polls: 3, plans: 0 });
  a.reconciler.restart();
  expect(await during(1)).toMatchObject({ plans: 1 });
  b.change(2, undefined);
  a.isRecovering = false;
  await during(reconcileMs);
  expect(a.observed.remote.get('other')).toMatchObject([{ name: 't3' }]);
});

test('the obstacles of a site stay reported while it restarts, and it reads no status for a poll', async () => {
  const { a, b, clock, during } = await atRest(3);
  b.change(1, tenant(1, { role: 'STANDBY', ...refused }));
  await during(reconcileMs);
  b.isRecovering = true;
  b.lead(clock);
  await during(reconcileMs);
  expect(await during(3 * reconcileMs)).toMatchObject({ polls: 3, plans: 0 });
  expect([a.reconciler.unready.length, b.counts.work]).toEqual([1, 0]);
  b.change(2, undefined);
  b.isRecovering = false;
  await during(reconcileMs);
  expect([a.reconciler.unready.length, a.remote('t2')]).toEqual([1, undefined]);
});

test('a recovering site puts off only the first page for a site of 0.8.0, and none for a command', async () => {
  const { b } = await atRest(3);
  b.isRecovering = true;
  const ask = (after: string, mayPutOff: boolean) =>
    b.polls.serve(b.pairing, { from: null, pattern: '*', after, mayPutOff });
  expect(await ask('', true)).toMatchObject({ isPutOff: true, tenants: [] });
  expect((await ask('t1', true)).tenants).toHaveLength(2);
  expect((await ask('', false)).tenants).toHaveLength(3);
});

test('a full page of tenants with long names and obstacles fits one response', () => {
  const listed = new TenantList('term');
  for (let id = 0; id < listingPageMax; id++) {
    const names = { name: `${id}`.padStart(64, 't'), incarnation: `${id}`.padStart(36, '0') };
    listed.setObstacle(id, refused.standby.obstacle);
    listed.set(id, rowsOf(tenant(id, names)));
  }
  const page = listed.changesAfter(null);
  expect(page.tenants.filter(({ obstacle }) => obstacle?.kind === 'refused')).toHaveLength(listingPageMax);
  expect(Buffer.byteLength(JSON.stringify(page))).toBeLessThan(peerControlBytesMax / 2);
});

const site = { site: 'b', archive: null };

test('a reader that has missed a forgotten removal starts again', async () => {
  const listed = new TenantList('term');
  const ask = async ({ since }) => ({ ...site, ...listed.changesAfter(since) });
  for (let id = 0; id <= goneTenantsMax + 1; id++) listed.set(id, rowsOf(tenant(id)));
  const { known } = await readListing('b', noTenants, ask);
  expect(known.tenants.size).toBe(goneTenantsMax + 2);
  for (let id = 0; id <= goneTenantsMax; id++) listed.set(id, undefined);
  expect(tenantsOf((await readListing('b', known, ask)).known)).toMatchObject([{ id: goneTenantsMax + 1 }]);
});

test('a site of 0.8.0 reads the list in pages by name, and its own is read so', async () => {
  const { b } = await atRest(listingPageMax + 1);
  const ask = async ({ after }) => {
    const page = await b.polls.serve(b.pairing, { from: null, pattern: '*', after, mayPutOff: true });
    expect(page.changes).toBeUndefined();
    return { ...page, tenants: page.tenants.map(each => ({ ...each, id: undefined })) };
  };
  const { known } = await readListing('b', noTenants, ask);
  expect(known.tenants.size).toBe(listingPageMax + 1);
  b.change(1, undefined);
  expect((await readListing('b', known, ask)).known.tenants.size).toBe(listingPageMax);
});

test('a site of 0.8.0 at rest gets a revision that changes with the list', async () => {
  const { b } = await atRest(3);
  const ask = () => b.polls.serve(b.pairing, { from: null, pattern: '*', after: '', omitsTenants: true });
  const { revision, tenants } = await ask();
  expect([tenants, (await ask()).revision]).toEqual([[], revision]);
  b.change(1, undefined);
  expect((await ask()).revision).not.toBe(revision);
});

test('a list that never ends is refused', async () => {
  const changes = { cursor: { series: 'term', number: 1 }, gone: [], isLast: false };
  await expect(
    readListing('b', noTenants, async () => ({ ...site, tenants: [], changes })),
  ).rejects.toMatchObject({
    code: 'OBS_PEER_PROTOCOL',
  });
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
