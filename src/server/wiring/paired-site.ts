/** Connects a client of paired sites to this server's network, and names the requests between sites. */
import { z } from 'zod';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { mustBeSupported } from '../../base/release.ts';
import { roleEpoch } from '../../base/scalars.ts';
import { userOf } from '../../ops/site/pairing/credential.ts';
import { listingCallMs } from '../../ops/site/limits.ts';
import { PairedSiteClient, type SiteRoute } from '../../ops/site/pairing/paired-site-client.ts';
import type { TenantHost } from '../../replica/host.ts';
import { addressesOf, PeerLink } from '../../replica/leader/peer-link.ts';
import type { PeerConnection } from '../../standby/network/peer-connection.ts';
import { ownVersion } from '../process/package-version.ts';

export const siteOps = {
  list: 'list-tenants',
  proxy: 'admit-proxy',
  introduce: 'introduce-site',
  failover: 'auto-failover',
  cold: 'cold-tenants',
  news: 'news',
  /** These requests keep their names on their way to the root service. */
  stop: 'site.stopping',
  catalogue: 'catalogue.exchange',
  move: 'move.request',
} as const;

export function pairedSiteClient(host: TenantHost, isKept: (route: SiteRoute) => boolean): PairedSiteClient {
  return new PairedSiteClient({
    clock: host.clock,
    login: (route, timeoutMs) => logIn(host, route, timeoutMs),
    isKept,
    onHeard: site => host.sightings.heard(site, 'pairing'),
  });
}

/** A listing and its request each carry the release of the server that sends it. */
const withRelease = z.object({ release: z.string().max(64) });
const releaseOf = (message: unknown): string | null => withRelease.safeParse(message).data?.release ?? null;

/** Returns the unchecked listing of a paired site. Throws OBS_RELEASE_TOO_OLD, and what `ask` throws. */
export async function requestListing(
  client: Pick<PairedSiteClient, 'ask'>,
  route: SiteRoute,
  request: object,
): Promise<unknown> {
  const body = { ...request, release: ownVersion };
  const listing = await client.ask(route, { op: siteOps.list, body, timeoutMs: listingCallMs });
  mustBeSupported(`the site at ${route.from}`, releaseOf(listing));
  return listing;
}

/** Throws OBS_RELEASE_TOO_OLD, and what `list` throws. */
export async function serveListing(
  site: string,
  request: unknown,
  list: () => Promise<unknown>,
): Promise<unknown> {
  mustBeSupported(`site ${site}`, releaseOf(request));
  return { ...((await list()) as object), release: ownVersion };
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
    throw error;
  }
}
