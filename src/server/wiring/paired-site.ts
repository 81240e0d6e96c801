/** Connects a client of paired sites to this server's network, and names the requests between sites. */
import { isSurvivable, ObError } from '../../base/errors.ts';
import { roleEpoch } from '../../base/scalars.ts';
import { userOf } from '../../ops/site/credential.ts';
import { PairedSiteClient, type SiteRoute } from '../../ops/site/paired-site-client.ts';
import type { TenantHost } from '../../replica/host.ts';
import { addressesOf, PeerLink } from '../../replica/leader/peer-link.ts';
import type { PeerConnection } from '../../standby/network/peer-connection.ts';

export const siteOps = {
  list: 'list-tenants',
  proxy: 'admit-proxy',
  failover: 'auto-failover',
  cold: 'cold-tenants',
  /** The request keeps this name on its way to the root service. */
  catalogue: 'catalogue.exchange',
} as const;

export function pairedSiteClient(host: TenantHost, isKept: (route: SiteRoute) => boolean): PairedSiteClient {
  return new PairedSiteClient({
    clock: host.clock,
    login: (route, timeoutMs) => logIn(host, route, timeoutMs),
    isKept,
    onHeard: site => host.sightings.heard(site, 'pairing'),
  });
}

async function logIn(
  host: TenantHost,
  { from, secret }: SiteRoute,
  timeoutMs: number,
): Promise<PeerConnection> {
  const link = new PeerLink({ host, localTenant: 'sys', incarnation: null });
  const credential = { kind: 'password', user: userOf(secret), password: secret } as const;
  const route = { addresses: addressesOf(from.replaceAll(',', ';')), tenant: 'sys', credential };
  try {
    return await link.connect(route, roleEpoch(0), timeoutMs);
  } catch (error) {
    if (!isSurvivable(error)) throw error;
    if (error.code === 'OBS_PEER_ACCESS_DENIED')
      throw new ObError('OBS_SITE_CREDENTIAL_REFUSED', { address: from }, error);
    if (error.code !== 'OBS_PEER_NO_SUCH_TENANT') throw error;
    throw new ObError(
      'OBS_SITE_PAIRING_INVALID',
      { why: `the site at ${from} must be upgraded first` },
      error,
    );
  }
}
