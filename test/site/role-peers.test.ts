/** What a role manager hears of another site over a real connection. */
import { afterEach, expect, test } from 'vitest';
import { addressText } from '../../src/base/address.ts';
import { roleEpoch } from '../../src/base/scalars.ts';
import type { TenantHost } from '../../src/replica/host.ts';
import { PeerLink } from '../../src/replica/leader/peer-link.ts';
import { RolePeers } from '../../src/replica/leader/role-peers.ts';
import { SiteNames } from '../../src/replica/site-names.ts';
import { peerHandshakesMax } from '../../src/standby/limits.ts';
import { LoginLimiter } from '../../src/standby/network/login-limiter.ts';
import type { PeerRoute } from '../../src/sys/peer-route.ts';
import { closeSites, connectOptions, openLog, serve, testTenant } from '../support/peer-sites.ts';

afterEach(closeSites);

/** The line to a site that takes a login, and answers no request. */
async function lineToMuteSite({ hasRoute }: { readonly hasRoute: boolean }) {
  const tenant = testTenant(await openLog());
  tenant.control = () => new Promise(() => {});
  const { address } = await serve(tenant);
  const { net, clock, random, cluster, site, credential } = connectOptions(address);
  const host = {
    net,
    clock,
    random,
    peerTls: null,
    clusterName: cluster,
    siteId: site,
    siteNames: new SiteNames(),
    advertise: () => null,
  } as unknown as TenantHost;
  const route: PeerRoute = { addresses: [address], tenant: 'shop', credential };
  const peers = new RolePeers({
    link: new PeerLink({ host, localTenant: 'shop', incarnation: null }),
    checkLogins: new LoginLimiter(),
    source: () => route,
    sourceNodes: () => null,
    storeFollower: () => Promise.resolve(),
    followers: () => Promise.resolve([]),
    routesTo: () => Promise.resolve(hasRoute ? [route] : []),
    knownEpoch: () => roleEpoch(1),
    connectMs: () => 10_000,
    requestMs: () => 10,
  });
  return { peers, address: addressText(address) };
}

test('a site that takes the login and answers no request is there', async () => {
  const { peers, address } = await lineToMuteSite({ hasRoute: true });
  const asked = peers.control(address, { op: 'describe' });
  await expect(asked).rejects.toMatchObject({ code: 'OBS_PEER_BROKE_OFF' });
});

test('a site that there is no way to is not said to be counted among the followers', async () => {
  const { peers, address } = await lineToMuteSite({ hasRoute: false });
  await expect(peers.expectFollower({ site: 'a', address })).rejects.toMatchObject({
    code: 'OBS_PEER_UNREACHABLE',
  });
});

test('many restart checks at once do not evict each other at a site', async () => {
  const { peers, address } = await lineToMuteSite({ hasRoute: true });
  const checks = Array.from({ length: 3 * peerHandshakesMax }, () =>
    peers.control(address, { op: 'vouch', epoch: 1, asked: [] }).catch(error => error.code),
  );
  expect(new Set(await Promise.all(checks))).toEqual(new Set(['OBS_PEER_BROKE_OFF']));
});
