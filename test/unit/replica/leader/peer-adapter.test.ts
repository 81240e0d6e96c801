import { expect, test, vi } from 'vitest';
import { peerAdapter } from '../../../../src/replica/leader/peer-adapter.ts';
import { SiteNames } from '../../../../src/replica/sites/site-names.ts';

test('the role manager hears of the login of a standby that has not moved', async () => {
  const leader = {
    role: { standbySeen: vi.fn() },
    pull: { hasMoved: () => false },
    neededLog: { noteLogin: () => {} },
    sharedProbe: { noteLogin() {} },
    loginDeadlines: { loggedIn() {} },
  };
  const host = {
    sightings: { heard() {} },
    siteNames: new SiteNames(),
    store: { async rememberFollower() {} },
  };
  const adapter = peerAdapter(leader, {
    host,
    record: {},
    replica: { urgency: { ask() {} }, engine: { state: () => ({}) } },
  });
  const standby = { site: 'b', address: 'b:2882' };
  await adapter.peerSeen({ ...standby, cluster: 'site-b' }, {});
  expect(leader.role.standbySeen).toHaveBeenCalledWith(standby);
});
