/**
 * The role manager's port to the tenant's other sites. Each control request has a login of its own, because a cached
 * one could be stale. The logins of many tenants share a tunnel (`standby/network/tunnel.ts`).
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
  /** True if a client or an operator has just asked for the tenant, so that its restart check goes first. */
  readonly isWanted?: () => boolean;
  readonly source: () => PeerRoute | null;
  /** Returns the nodes that the source's site last reported. */
  readonly sourceNodes: () => string | null;
  /** Returns the sites that have pulled from here. */
  readonly followers: () => Promise<readonly Follower[]>;
  readonly storeFollower: (follower: Follower & { readonly route: PeerRoute }) => Promise<void>;
  /** Returns the routes to a site of this tenant, the likeliest first. Empty if no credential is known. */
  readonly routesTo: (address: string) => Promise<readonly PeerRoute[]>;
  readonly knownEpoch: () => RoleEpoch;
  /** True if a probe made for many tenants can replace this tenant's own. */
  readonly foundSilent?: (address: string) => boolean;
  readonly shareSilence?: (address: string, probe: () => Promise<ControlReply>) => Promise<ControlReply>;
  /** Called when a site has responded to a fence notice. */
  readonly onFenceNoticed?: () => void;
  readonly onLogin?: (address: string) => void;
  /** The timeouts of the login and of the request. */
  readonly connectMs: (address: string, op: ControlRequest['op']) => number;
  readonly requestMs: () => number;
}

export class RolePeers implements Peers {
  /** A restart check has begun to ask the standbys. */
  hasChecked = false;
  readonly #options: RolePeersOptions;

  constructor(options: RolePeersOptions) {
    this.#options = options;
  }

  /** Lists the configured addresses, then the reported ones: the configured nodes may be gone while the site lives. */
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
    // The route that a site reported at its own login is more reliable, so it is kept.
    if ((await followers()).some(({ site }) => site === follower.site)) return;
    const [route] = await routesTo(follower.address);
    if (route === undefined) throw noRouteTo(follower.address);
    await storeFollower({ ...follower, route });
  }

  /** Moves a waiting restart check to the front. */
  hurry(): void {
    this.#options.checkLogins?.hurry(this);
  }

  /** A request that only makes the site hurry. */
  async call(address: string): Promise<void> {
    await this.probe(address);
  }

  probe(address: string): Promise<ControlReply> {
    const { link, shareSilence } = this.#options;
    const probe = (): Promise<ControlReply> => this.#send(link.unlisted(), address, { op: 'describe' });
    return shareSilence?.(address, probe) ?? probe();
  }

  async isPrimaryAlone(address: string): Promise<boolean> {
    const { link, routesTo, knownEpoch, connectMs } = this.#options;
    const { connection } = await link
      .unlisted()
      .login(address, await routesTo(address), knownEpoch(), connectMs(address, 'describe'));
    connection.close();
    return connection.peer.role === 'PRIMARY' && connection.peer.group === undefined;
  }

  control(address: string, request: ControlRequest): Promise<ControlReply> {
    const { link } = this.#options;
    // A primary that announces a switchover may be retired next, so no restart check there may wait for it.
    const isNotice = request.op === 'heir-notice' || request.op === 'sibling-notice';
    return this.#send(isNotice ? link.unlisted() : link, address, request);
  }

  async #send(link: PeerLink, address: string, request: ControlRequest): Promise<ControlReply> {
    const { checkLogins, knownEpoch, connectMs, requestMs, routesTo } = this.#options;
    if (request.op === 'describe' && this.#options.foundSilent?.(address) === true)
      throw new ObError('OBS_PEER_UNREACHABLE', {
        address,
        why: 'it did not respond to the probe of its site',
      });
    this.hasChecked ||= request.op === 'vouch';
    const routes = await routesTo(address);
    const login = (): Promise<PeerLogin> =>
      link.login(address, routes, knownEpoch(), connectMs(address, request.op));
    const isCheck = request.op === 'vouch' && checkLogins !== undefined;
    const loggedIn = isCheck ? checkLogins.run(address, login, this) : login();
    if (isCheck && this.#options.isWanted?.() === true) this.hurry();
    const { connection } = await loggedIn;
    this.#options.onLogin?.(address);
    try {
      const { op, ...body } = request;
      const reply = decodeControlReply(await connection.control(op, body, requestMs()));
      if (op === 'fence-notice') this.#options.onFenceNoticed?.();
      return reply;
    } catch (error) {
      // The site has just accepted the login, so it is reachable.
      if (!isObError(error) || !isSilence(error)) throw error;
      throw new ObError('OBS_PEER_BROKE_OFF', { address, why: error.message }, error);
    } finally {
      connection.close();
    }
  }
}
