/**
 * Leads the routes that tenants have stored for a paired site to that site's current addresses. The root
 * service keeps the addresses with the pairing, and sends them to every server.
 *
 * Only routes with the pairing's credential are changed, because another site may have taken an old address.
 */
import type { NetAddress } from '../base/address.ts';
import { isSameSite } from './site-address.ts';

interface SiteMove {
  /** The user of the site credential. */
  readonly user: string;
  readonly current: readonly NetAddress[];
  readonly former: readonly NetAddress[];
}

interface SiteRoute {
  readonly addresses: readonly NetAddress[];
  readonly credential: { readonly user: string };
}

export class SiteMoves {
  known: readonly SiteMove[] = [];

  /** Returns the same object unless the route is outdated. */
  current<Route extends SiteRoute>(route: Route): Route {
    const { addresses, credential } = route;
    const move = this.known.find(({ user }) => user === credential.user);
    const isOutdated = move && isSameSite(addresses, move.former) && !isSameSite(addresses, move.current);
    return isOutdated ? { ...route, addresses: move.current } : route;
  }
}
