/**
 * Connects to the tenant's other sites and chooses the credentials. A restore source has its own. Any other
 * site is reached with the keys it proved when it logged in here, which work because physical replicas have
 * the same users. Either may predate a password change, so the other known credentials are tried when a site
 * rejects one.
 */
import type { NetAddress } from '../../base/address.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { Ranked } from '../../base/ranked-queue.ts';
import type { RoleEpoch } from '../../base/scalars.ts';
import { pinsOf } from '../../codec/pinned-user.ts';
import { connectLeader } from '../../standby/network/leader-connect.ts';
import type { PeerConnection } from '../../standby/network/peer-connection.ts';
import { mayLoginWait } from '../../standby/network/source-servers.ts';
import { type NetworkSourceOptions, PeerNetworkSource } from '../../standby/network-source.ts';
import { isSameSite, parseSiteAddress } from '../../standby/site-address.ts';
import type { PeerRoute } from '../../sys/peer-route.ts';
import type { TenantHost } from '../host.ts';

export interface PeerLogin {
  readonly connection: PeerConnection;
  /** The route whose credential was accepted. */
  readonly route: PeerRoute;
}

export interface PeerLinkOptions {
  readonly host: TenantHost;
  readonly localTenant: string;
  /** Null accepts any incarnation, for a standby that is being created. */
  readonly incarnation: string | null;
  /** Whether the route is known to lead to another site. */
  readonly isRemote?: (route: PeerRoute) => boolean;
  readonly isUnlisted?: true;
  /** Connections carry one request and its response, so they may share a tunnel. */
  readonly isShort?: true;
  /** Nothing waits for its logins, so they wake no dormant tenant. */
  readonly mayWait?: true;
}

export class PeerLink {
  readonly #options: PeerLinkOptions;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
  }

  /** Returns a link that omits this site's address, which would get it permanently listed as a standby. */
  unlisted(): PeerLink {
    return new PeerLink({ ...this.#options, isUnlisted: true });
  }

  /** Returns the route with its site's latest addresses. The pairing's own logins establish those. */
  current(stored: PeerRoute): PeerRoute {
    return stored.tenant === 'sys' ? stored : this.#options.host.siteMoves.current(stored);
  }

  /** One login at the node of the route that leads the tenant. Throws OBS_PEER_*. */
  connect(stored: PeerRoute, knownEpoch: RoleEpoch, timeoutMs?: number): Promise<PeerConnection> {
    const { host, localTenant, isShort = false } = this.#options;
    const route = this.current(stored);
    return connectLeader({
      ...this.#identity(route),
      addresses: route.addresses,
      knownEpoch,
      ...(isShort
        ? {
            tunnelTo: address =>
              host.sourceServers.tunnelTo(address, localTenant, pinsOf(route.credential.user)),
          }
        : {}),
      ...(timeoutMs === undefined ? {} : { timeoutMs }),
    });
  }

  /** Logs in by the first route whose credential is accepted, all within `timeoutMs`. Throws OBS_PEER_*. */
  async login(
    address: string,
    routes: readonly PeerRoute[],
    knownEpoch: RoleEpoch,
    timeoutMs: number,
  ): Promise<PeerLogin> {
    const { clock } = this.#options.host;
    const deadline = clock.now() + timeoutMs;
    let refusal: ObError | null = null;
    let needsPins = false;
    for (const route of routes) {
      const hasPins = pinsOf(route.credential.user) !== undefined;
      if (needsPins && !hasPins) continue;
      const leftMs = Math.floor(deadline - clock.now());
      if (leftMs <= 0) break;
      try {
        return { connection: await this.connect(route, knownEpoch, leftMs), route };
      } catch (error) {
        // Another pairing may pin this site's key, but a failure of TLS must not lead to a login without it.
        if (hasPins && isObError(error, 'OBS_PEER_TLS')) needsPins = true;
        else if (!isObError(error, 'OBS_PEER_ACCESS_DENIED')) throw error;
        refusal ??= error;
      }
    }
    throw refusal ?? noRouteTo(address);
  }

  /**
   * Returns the route as a source to pull from. `nodes` has the nodes reported earlier, and listeners for new
   * reports. Its logins wait by the rank of `urgency`, and wake a dormant source unless that rank is low.
   */
  source(
    route: PeerRoute,
    nodes: Pick<NetworkSourceOptions, 'told' | 'onTold'> = {},
    urgency?: Ranked & { readonly isCalled?: boolean },
  ): PeerNetworkSource {
    const { host, localTenant } = this.#options;
    const { sourceServers } = host;
    const pins = pinsOf(route.credential.user);
    return new PeerNetworkSource({
      ...this.#identity(route),
      addresses: this.current(route).addresses,
      ...nodes,
      isCalledBack: urgency !== undefined,
      mayWait: () => mayLoginWait(urgency?.rank),
      inTurn: (address, login) => sourceServers.login(address, login, urgency, pins),
      // Commits may be waiting for a standby that has been called, and its login will hardly be refused.
      tunnelTo: address =>
        urgency?.isCalled === true ? null : sourceServers.tunnelTo(address, localTenant, pins),
    });
  }

  #identity(route: PeerRoute) {
    const { host, localTenant, incarnation, isUnlisted, mayWait } = this.#options;
    const pins = pinsOf(route.credential.user);
    const tls = pins === undefined ? host.peerTls : { ...host.peerTls, pins };
    return {
      net: host.net,
      clock: host.clock,
      random: host.random,
      ...(tls === null ? {} : { tls }),
      cluster: host.clusterName,
      site: host.siteId,
      advertise: isUnlisted === true ? null : host.advertise(),
      localTenant,
      tenant: route.tenant,
      isRemote: this.#options.isRemote?.(route) === true,
      credential: route.credential,
      incarnation,
      mayWait: () => mayWait === true,
      onBehind: () => host.pressure.sysCalls.noteReport(),
      onPeer: (peer: { readonly site: string; readonly cluster: string }) => {
        host.siteNames.learn(peer.site, peer.cluster, route.addresses);
        host.sightings.heard(peer.site, 'login');
      },
    };
  }
}

export const noRouteTo = (address: string): ObError =>
  new ObError('OBS_PEER_UNREACHABLE', {
    address,
    why: 'no credentials are stored for any site of this tenant',
  });

/** True when the route goes to the site at this address. */
const leadsTo = (route: PeerRoute, address: string): boolean =>
  isSameSite(route.addresses, parseSiteAddress(address) ?? []);

/**
 * Returns the routes to try for a site, in the order of `known`. A site with no known route has the same
 * users, since its database is the same, and the same tenant name unless its operator chose another.
 */
export function routesTo(address: string, known: readonly PeerRoute[]): readonly PeerRoute[] {
  const there = known.filter(each => leadsTo(each, address));
  return (there.length > 0 ? there : known).map(route => ({ ...route, addresses: addressesOf(address) }));
}

/** The nodes of a site. Throws OBS_PEER_UNREACHABLE for a text that is no address. */
export function addressesOf(text: string): readonly NetAddress[] {
  const addresses = parseSiteAddress(text);
  if (addresses === undefined)
    throw new ObError('OBS_PEER_UNREACHABLE', { address: text, why: 'the address is not in host:port form' });
  return addresses;
}
