import { expect, test, vi } from 'vitest';
import { RootTenants } from '../../../../src/cluster/root/root-tenants.ts';

const shop = { id: 1_002, name: 'shop' };

/** A primary whose standby connects at the third request. */
function root({ hadLeader, standbys }) {
  const ask = vi.fn(async () => ({
    role: 'PRIMARY',
    settling: false,
    followers: ask.mock.calls.length < 3 ? [] : [{ connected: true }],
  }));
  const context = {
    rootState: { leaderReport: () => (hadLeader ? {} : undefined) },
    options: { leaders: { ask }, tenants: { followers: async () => standbys } },
    async until(_, isDone) {
      while (!(await isDone()));
      return true;
    },
  };
  return new RootTenants(context);
}

test.each([
  { tenant: 'was dormant and has a standby', hadLeader: false, standbys: [{}], connected: 1 },
  { tenant: 'was dormant and has none', hadLeader: false, standbys: [], connected: 0 },
  { tenant: 'had a leader', hadLeader: true, standbys: [{}], connected: 0 },
])('the check before a drop finds $connected standbys if the tenant $tenant', async given => {
  expect((await root(given).leaderInfo(shop)).followers).toHaveLength(given.connected);
});

test('the check before a drop waits for a protected standby to hear from its primary', async () => {
  const protections = [{ level: 'resynchronization' }, { level: 'maximum-protection', isAwaited: true }];
  const ask = async () => ({ role: 'STANDBY', settling: false, protection: protections.shift() });
  const tenants = new RootTenants({
    rootState: { leaderReport: () => ({}) },
    options: { leaders: { ask }, tenants: { followers: async () => [] } },
    until: (_, isDone) => isDone(),
  });
  expect((await tenants.leaderInfo(shop)).protection.isAwaited).toBe(true);
});
