import { expect, test, vi } from 'vitest';
import { TenantList } from '../../../../src/ops/catalogue/tenant-list.ts';
import { newCredential, userOf } from '../../../../src/ops/site/pairing/credential.ts';
import { SiteControl } from '../../../../src/ops/site/site-control.ts';
import { nodeRandom } from '../../../../src/platform/random.ts';

vi.mock('../../../../src/ops/site/reconcile/reconciler.ts');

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
    clock: { now: () => now, wall: () => 0, after: (ms, call) => ((now += ms), call()) },
  });
  const result = control.unpair({ site: 'b' }).then(
    () => 'unpaired',
    error => error.code,
  );
  expect(await result).toBe(outcome);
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
      ports: { publishMoves() {} },
      clock: { wall: () => 0 },
      catalogue: {
        list: Object.assign(new TenantList(''), { isComplete: true }),
        catchUp() {},
        archiveFor: () => null,
      },
      isRecovering: () => true,
      archives: { shared: async () => [] },
    });
    await control.serveListing(userOf(secret), {
      from: announced,
      pattern: '*',
      after: '',
      omitsTenants: true,
    });
    expect(state.pairings[0].from).toBe(stored);
  },
);
