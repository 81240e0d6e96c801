import { expect, test, vi } from 'vitest';
import { peerControlBytesMax } from '../../../../src/base/limits.ts';
import { newCredential, userOf } from '../../../../src/ops/site/credential.ts';
import { listingPageMax } from '../../../../src/ops/site/limits.ts';
import { SiteControl } from '../../../../src/ops/site/site-control.ts';
import { nodeRandom } from '../../../../src/platform/random.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

vi.mock('../../../../src/ops/site/reconciler.ts');

test.each([
  { standby: 'reconnects', returnMs: 1_000, outcome: 'OBS_PROTECTION_STANDBY_IN_USE' },
  { standby: 'is gone', returnMs: Infinity, outcome: 'unpaired' },
])('unfollow wakes a protected primary whose standby $standby: $outcome', async ({ returnMs, outcome }) => {
  const secret = newCredential(nodeRandom);
  let [now, isAwake] = [0, false];
  const protection = () => (now < returnMs ? {} : { standbyUser: userOf(secret) });
  const control = new SiteControl({
    store: {
      state: { pairings: [{ site: 'b', secret }] },
      roles: async () => new Map([[7, { role: 'PRIMARY', isProtected: true }]]),
      update: async () => {},
    },
    operations: {
      tenants: async () => [
        { tenantId: 7, name: 'shop', ...(isAwake ? { protection: protection() } : { dormant: 'unopened' }) },
      ],
      lossCertificate: async () => (isAwake = true),
    },
    ports: { disconnect: async () => {} },
    clock: { now: () => now, after: (ms, call) => ((now += ms), call()) },
  });
  const result = control.unpair({ site: 'b' }).then(
    () => 'unpaired',
    error => error.code,
  );
  expect(await result).toBe(outcome);
});

test('a full page of tenants with long names and obstacles fits one response', async () => {
  const secret = newCredential(nodeRandom);
  const standby = { obstacle: { kind: 'refused', problem: 'é'.repeat(200) } };
  const tenants = Array.from({ length: listingPageMax }, (_, n) =>
    tenantInfo({ name: `${n}`.padStart(64, 't'), incarnation: nodeRandom.uuid(), role: 'STANDBY', standby }),
  );
  const control = new SiteControl({
    store: { state: { pairings: [{ site: 'b', secret }], defaultArchive: null } },
    ports: { tenants: async () => tenants },
    catalogue: { revision: '1 1', unfinished: [], archiveFor: () => null },
    archives: { shared: async () => [] },
  });
  const page = await control.serveListing(userOf(secret), { from: null, pattern: '*', after: '' });
  expect(page.tenants.filter(({ obstacle }) => obstacle?.kind === 'refused')).toHaveLength(listingPageMax);
  expect(Buffer.byteLength(JSON.stringify(page))).toBeLessThan(peerControlBytesMax / 2);
});

test.each([
  { announced: 'a1:2882;a2:2882', stored: 'a1:2882;a2:2882' },
  { announced: 'a2:2882;a3:2882', stored: 'a1:2882' },
])(
  'an invited site that follows a1 and hears of $announced stores $stored',
  async ({ announced, stored }) => {
    const secret = newCredential(nodeRandom, { id: '1'.repeat(16), pins: ['a'.repeat(32), 'b'.repeat(32)] });
    const state = {
      pairings: [{ site: 'a', secret, from: 'a1:2882', isFollower: true }],
      defaultArchive: null,
    };
    const control = new SiteControl({
      store: { state, update: async change => Object.assign(state, change(state)) },
      ports: { tenants: async () => [], publishMoves() {} },
      catalogue: { revision: '1 1', unfinished: [], archiveFor: () => null },
      archives: { shared: async () => [] },
    });
    await control.serveListing(userOf(secret), { from: announced, pattern: '*', after: '' });
    expect(state.pairings[0].from).toBe(stored);
  },
);

test.each([
  { mayPutOff: true, isRecovering: true, collected: 0 },
  { mayPutOff: true, isRecovering: false, collected: 1 },
  { mayPutOff: undefined, isRecovering: true, collected: 1 },
])('a listing puts off its tenants only if both sites agree: %o', async each => {
  const secret = newCredential(nodeRandom);
  const tenants = vi.fn(async () => [tenantInfo({ name: 'shop' })]);
  const control = new SiteControl({
    store: { state: { pairings: [{ site: 'b', secret }], defaultArchive: null } },
    ports: { tenants },
    catalogue: { revision: '1 1', unfinished: [], archiveFor: () => null },
    archives: { shared: async () => [] },
    isRecovering: () => each.isRecovering,
  });
  const request = { from: null, pattern: '*', after: '', mayPutOff: each.mayPutOff };
  const page = await control.serveListing(userOf(secret), request);
  expect(tenants).toHaveBeenCalledTimes(each.collected);
  expect(page.tenants).toHaveLength(each.collected);
  expect(page.isPutOff === true).toBe(each.collected === 0);
});
