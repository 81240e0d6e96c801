/** What the old pair's catalogue does with a tenant whose move has not ended, or was rolled back. */
import Database from 'better-sqlite3';
import { expect, onTestFinished, test } from 'vitest';
import { CatalogueStore } from '../../../../src/ops/catalogue/catalogue-store.ts';
import { hasOvertakenMove, primaryEntry, withdrawnTarget } from '../../../../src/ops/catalogue/entries.ts';
import { Erasure } from '../../../../src/ops/catalogue/erasure.ts';
import { recoverMissing } from '../../../../src/ops/catalogue/missing-tenants.ts';
import { ObError } from '../../../../src/base/errors.ts';
import { tenantRecordOf } from '../../../support/catalogue-records.ts';

const moving = tenantRecordOf('x', { movedTo: 'paris', moveTarget: 'p' });
const rolledBack = tenantRecordOf('x', { moveTarget: 'p' });
const primary = {
  id: 1,
  name: 'shop',
  incarnation: 'x',
  epoch: 1,
  isPrimary: true,
  dest: null,
  jobs: [],
  parameters: {},
};

test('a standby forgets the notice of the new site only as a rollback ends its hold', () => {
  const held = { epoch: 1, droppedIn: 2 };
  expect([
    withdrawnTarget({ record: rolledBack }, held),
    withdrawnTarget({ record: rolledBack }, { ...held, droppedIn: null }),
    withdrawnTarget({ record: rolledBack }, { ...held, epoch: 2 }),
    withdrawnTarget({ record: moving }, held),
  ]).toEqual(['p', undefined, undefined, undefined]);
  const targetIn = epoch =>
    primaryEntry({ record: rolledBack, origin: null }, { ...primary, epoch }, 'a', {}, false).record
      .moveTarget;
  expect([targetIn(1), targetIn(2)]).toEqual(['p', undefined]);
});

test('the notices of other sites and of other tenants stay', async () => {
  const db = new Database(':memory:');
  onTestFinished(() => void db.close());
  db.exec('CREATE TABLE __obs_role (tenant_id, revision, row)');
  const heirs = ['p', 'q'].map(site => ({ site, address: site, sealEpoch: 1 }));
  for (const [id, row] of [{ heirs }, { heirs }, {}].entries())
    db.prepare('INSERT INTO __obs_role VALUES (?, 1, ?)').run(id, JSON.stringify(row));
  const store = new CatalogueStore({
    clock: { wall: () => 0 },
    session: { run: (sql, ...values) => db.prepare(sql).run(...values) },
  });
  for (const id of [0, 2]) await store.forgetTarget({ id }, 'p');
  const rows = db.prepare('SELECT row FROM __obs_role').pluck().all();
  expect(rows.map(row => JSON.parse(row))).toEqual([
    { revision: 2, heirs: [heirs[1]] },
    { heirs },
    { revision: 2, heirs: [] },
  ]);
});

test('a held standby that wins the switchover loses its mark', () => {
  const entry = { record: tenantRecordOf('x', { epoch: 2 }), isHeld: true };
  const changes = [{}, { isChangingRole: true }, { isPrimary: false }, { droppedIn: 1 }];
  expect(
    changes.map(each => hasOvertakenMove(entry, { ...primary, epoch: 2, droppedIn: 2, ...each })),
  ).toEqual([true, false, false, false]);
});

test('a failover of the site does not take a moving tenant from its archive', async () => {
  const ports = { root: () => ({ rootState: { named: () => undefined } }) };
  const recover = record =>
    recoverMissing(ports, null, { name: 'shop', record }, { kind: 'failover', planOnly: true }, false);
  expect(await recover(moving)).toMatchObject({
    state: 'incomplete',
    detail: expect.stringContaining('moved to paris'),
  });
  expect(await recover(rolledBack)).toMatchObject({ state: 'planned' });
});

function erasureOf(entry, { copies = [], pairings = [], moves = [] } = {}) {
  const ports = {
    store: {
      site: () => ({ name: 'oslo' }),
      entries: [entry],
      copies,
      returning: new Set(),
      update: async () => {},
      amend: async () => {},
      entry: () => entry,
      copiesOf: () => copies,
    },
    site: () => ({ defaultArchive: null, pairings, moves }),
    root: () => ({ rootState: { servers: [], withId: () => undefined } }),
    followers: async () => [],
    withArchive: () => Promise.reject(new ObError('OBS_SERVER_STARTING')),
  };
  return new Erasure(ports, { pairings: [] }, { withKeys: name => name }, { erase: async () => [] });
}

test('an erasure waits for the copy that a move has left at the new site', async () => {
  const statesWith = async (move, cleanup = {}) => {
    const entry = { record: { kind: 'erased', incarnation: 'x', epoch: 2 }, cleanup };
    const moves = [{ kind: 'departure', name: 'shop', incarnation: 'x', site: 'paris', why: null, ...move }];
    return (await erasureOf(entry, { moves }).clean(entry)).map(({ place, state }) => `${place} ${state}`);
  };
  expect(await statesWith({ stage: 'moving' })).toEqual(['site paris pending']);
  expect(await statesWith({ stage: 'ending', why: 'it failed' })).toEqual(['site paris pending']);
  expect(await statesWith({ stage: 'ending' })).toEqual([]);
  expect(await statesWith({ stage: 'moving' }, { hasLeft: true })).toEqual([]);
  expect(await statesWith({ stage: 'moving', incarnation: 'another' })).toEqual([]);
});

test('a primary that the new site may take over is not erased', async () => {
  const erasure = erasureOf({ record: moving, origin: null, isHeld: true }, { copies: [primary] });
  await expect(erasure.erase({ name: 'shop', planOnly: true })).rejects.toThrow('paris may take it over');
});

test('the standby site can erase the old backups once it has given up the site that was moving the tenant', async () => {
  const plan = pairings =>
    erasureOf({ record: moving, origin: 'a' }, { pairings }).erase({ name: 'shop', planOnly: true });
  expect(await plan([])).toMatchObject([{ places: [{ place: 'archive file:///archive' }] }]);
  const paired = [{ site: 'a', archive: null, reportedArchive: null }];
  await expect(plan(paired)).rejects.toThrow('is at oslo');
});
