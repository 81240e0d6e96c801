import { expect, test, vi } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { RolePeers } from '../../../../src/replica/leader/role-peers.ts';
import { SharedProbe } from '../../../../src/replica/leader/shared-probe.ts';
import { SiteSightings } from '../../../../src/replica/sites/site-sightings.ts';

test.for([
  { code: 'OBS_PEER_TIMEOUT', probes: [1, 1, 1], logins: 1 },
  { code: 'OBS_PEER_TIMEOUT', probes: [1, 2, undefined, undefined], logins: 4 },
  { code: 'OBS_PEER_ACCESS_DENIED', probes: [1, 1], logins: 2 },
] as const)(
  'only tenants under one shared probe share a silent sibling: %j',
  async ({ code, probes, logins }) => {
    const clock = { now: () => 0, wall: () => 0 };
    const sites = new SiteSightings(clock);
    const login = vi.fn(() => Promise.reject(new ObError(code)));
    for (const since of probes) {
      const shared = new SharedProbe(clock, () => null, sites);
      const peers = new RolePeers({
        link: { unlisted: () => ({ login }) },
        routesTo: async () => [],
        knownEpoch: () => 1,
        connectMs: () => 2_000,
        shareSilence: (address, probe) => shared.shareSilence(address, probe),
      });
      const probed = shared.during(since && { addresses: 'a:2882', since }, () => peers.probe('c:2882'));
      await expect(probed).rejects.toMatchObject({ code });
    }
    expect(login).toHaveBeenCalledTimes(logins);
  },
);
