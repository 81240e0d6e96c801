/**
 * The role manager's port to the tenant's other sites. Each control request uses a new authenticated connection: role
 * changes are rare, and a cached connection could be stale.
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { RoleEpoch } from '../../base/scalars.ts';
import { isSilence } from '../../base/silence.ts';
import { type ControlReply, type ControlRequest, decodeControlReply } from '../../role/control-ops.ts';
import type { Follower, Peers } from '../../role/ports.ts';
import type { LoginLimiter } from '../../standby/network/login-limiter.ts';
import { siteAddressText } from '../../standby/site-address.ts';
import type { PeerRoute } from '../../sys/peer-route.ts';
import { noRouteTo, type PeerLink, type PeerLogin } from './peer-link.ts';

export interface RolePeersOptions {
  readonly link: PeerLink;
  readonly checkLogins?: LoginLimiter | undefined;
  readonly source: () => PeerRoute | null;
  /** where the nodes of that site are, as it told last */
  readonly sourceNodes: () => string | null;
  /** sites that have pulled from here */
  readonly followers: () => Promise<readonly Follower[]>;
  readonly storeFollower: (follower: Follower & { readonly route: PeerRoute }) => Promise<void>;
  /** how to log in at a site of this tenant, the likeliest first; none when no credential is known */
  readonly routesTo: (address: string) => Promise<readonly PeerRoute[]>;
  readonly knownEpoch: () => RoleEpoch;
  /** whether a probe made for many tenants stands in for this tenant's own */
  readonly foundSilent?: (address: string) => boolean;
  /** a site has responded to a fence notice */
  readonly onFenceNoticed?: () => void;
  /** one request, login included */
  readonly connectMs: () => number;
  readonly requestMs: () => number;
}

export class RolePeers implements Peers {
  readonly #options: RolePeersOptions;

  constructor(options: RolePeersOptions) {
    this.#options = options;
  }

  /** As it was named, then as its site told: the nodes that it had when it was named may be gone, and the site alive. */
  sourceAddresses(): Promise<readonly string[]> {
    const source = this.#options.source();
    const named = source === null ? null : siteAddressText(source.addresses);
    const addresses = [named, this.#options.sourceNodes()].filter(address => address !== null);
    return Promise.resolve([...new Set(addresses)]);
  }

  async followers(): Promise<readonly Follower[]> {
    return (await this.#options.followers()).map(({ site, address }) => ({ site, address }));
  }

  async expectFollower(follower: Follower): Promise<void> {
    const { followers, routesTo, storeFollower } = this.#options;
    // What a site has told of itself at a login is the better way there.
    if ((await followers()).some(({ site }) => site === follower.site)) return;
    const [route] = await routesTo(follower.address);
    if (route === undefined) throw noRouteTo(follower.address);
    await storeFollower({ ...follower, route });
  }

  async control(address: string, request: ControlRequest): Promise<ControlReply> {
    const { link, checkLogins, knownEpoch, connectMs, requestMs, routesTo } = this.#options;
    if (request.op === 'describe' && this.#options.foundSilent?.(address) === true)
      throw new ObError('OBS_PEER_UNREACHABLE', {
        address,
        why: 'it did not respond to the probe of its site',
      });
    // A primary that tells its standbys of its heir may be retired next: no restart check shall wait for it there.
    const line = request.op === 'heir-notice' ? link.unlisted() : link;
    const routes = await routesTo(address);
    const login = (): Promise<PeerLogin> => line.login(address, routes, knownEpoch(), connectMs());
    const isCheck = request.op === 'vouch' && checkLogins !== undefined;
    const { connection } = await (isCheck ? checkLogins.run(address, login) : login());
    try {
      const { op, ...body } = request;
      const reply = decodeControlReply(await connection.control(op, body, requestMs()));
      if (op === 'fence-notice') this.#options.onFenceNoticed?.();
      return reply;
    } catch (error) {
      // It has just logged this site in, so it is there.
      if (!isObError(error) || !isSilence(error)) throw error;
      throw new ObError('OBS_PEER_BROKE_OFF', { address, why: error.message }, error);
    } finally {
      connection.close();
    }
  }
}
