/** What a role manager hears of another site over a real connection. */
import { afterEach, expect, test } from 'vitest';
import { PeerLink, type PeerRoute } from '../../../src/cluster/peer-link.ts';
import { RolePeers } from '../../../src/cluster/role-peers.ts';
import { SiteNames } from '../../../src/cluster/site-names.ts';
import type { UnitHost } from '../../../src/cluster/unit-host.ts';
import { addressText } from '../../../src/standby/restore-source.ts';
import { roleEpoch } from '../../../src/base/scalars.ts';
import { closeSites, connectOptions, openLog, serve, testTenant } from '../../support/peer-sites.ts';

afterEach(closeSites);

test('a site that takes the login and answers no request is there', async () => {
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
  } as unknown as UnitHost;
  const route: PeerRoute = { addresses: [address], tenant: 'shop', credential };
  const peers = new RolePeers({
    link: new PeerLink({ host, localTenant: 'shop', incarnation: null }),
    source: () => route,
    sourceNodes: () => null,
    storeFollower: () => Promise.resolve(),
    followers: () => Promise.resolve([]),
    routesTo: () => Promise.resolve([route]),
    knownEpoch: () => roleEpoch(1),
    connectMs: () => 10_000,
    requestMs: () => 10,
  });
  const asked = peers.control(addressText(address), { op: 'describe' });
  await expect(asked).rejects.toMatchObject({ code: 'OBS_PEER_BROKE_OFF' });
});
