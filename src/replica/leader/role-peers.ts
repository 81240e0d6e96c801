/**
 * The role manager's port to the tenant's other sites. A control request has a login of its own, because a
 * cached one could be stale; only those of one switchover share it. The logins of many tenants share a tunnel
 * (`standby/network/tunnel.ts`).
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { RoleEpoch } from '../../base/scalars.ts';
import { isSilence } from '../../base/silence.ts';
import type { Urgency } from '../../base/urgency.ts';
import {
  type ControlReply,
  type ControlRequest,
  decodeControlReply,
} from '../../role/protocol/control-ops.ts';
import type { Follower, Peers } from '../../role/ports.ts';
import type { LoginLimiter } from '../../standby/network/login-limiter.ts';
import type { PeerConnection } from '../../standby/network/peer-connection.ts';
import { siteAddressText } from '../../standby/site-address.ts';
import type { PeerRoute } from '../../sys/peer-route.ts';
import { noRouteTo, type PeerLink, type PeerLogin } from './peer-link.ts';

export interface RolePeersOptions {
  readonly link: PeerLink;
  readonly checkLogins?: LoginLimiter | undefined;
  readonly urgency?: Urgency;
  readonly source: () => PeerRoute | null;
  /** Returns the nodes that the source's site last reported. */
  readonly sourceNodes: () => string | null;
  /** Returns the sites that have pulled from here. */
  readonly followers: () => Promise<readonly Follower[]>;
  readonly storeFollower: (follower: Follower & { readonly route: PeerRoute }) => Promise<void>;
  /** Returns the routes to a site of this tenant, the likeliest first. Empty if no credential is known. */
  readonly routesTo: (address: string) => Promise<readonly PeerRoute[]>;
  readonly knownEpoch: () => RoleEpoch;
  /** Whether a failed probe that was made for many tenants can replace this tenant's own. */
  readonly foundSilent?: (address: string) => boolean;
  readonly shareSilence?: (address: string, probe: () => Promise<ControlReply>) => Promise<ControlReply>;
  /** Runs a login that many tenants repeat until the site returns. */
  readonly redial?: (address: string, login: () => Promise<PeerLogin>) => Promise<PeerLogin>;
  /** Called when a site has responded to a fence notice. */
  readonly onFenceNoticed?: () => void;
  /** Called when a site has accepted a login, or has responded to one that was then interrupted. */
  readonly onLogin?: (address: string) => void;
  /** The timeouts of the login and of the request. */
  readonly connectMs: (address: string, op: ControlRequest['op']) => number;
  readonly requestMs: () => number;
}

const switchoverOps: ReadonlySet<string> = new Set(['heir-notice', 'seal', 'confirm', 'grant', 'follow']);

export class RolePeers implements Peers {
  /** A restart check has begun to ask the standbys. */
  hasChecked = false;
  /** A standby has responded to it. */
  isVouchedFor = false;
  readonly #options: RolePeersOptions;
  #isSwitching = false;
  #kept: { readonly address: string; readonly connection: PeerConnection } | null = null;

  constructor(options: RolePeersOptions) {
    this.#options = options;
  }

  /** Call when a switchover to this site begins or ends. */
  setSwitching(isSwitching: boolean): void {
    this.#isSwitching = isSwitching;
    if (isSwitching) return;
    this.#kept?.connection.close();
    this.#kept = null;
  }

  /** Lists configured addresses, then reported ones, since a site may outlive its configured nodes. */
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
    const { connectMs, requestMs } = this.#options;
    if (request.op === 'describe' && this.#options.foundSilent?.(address) === true)
      throw new ObError('OBS_PEER_UNREACHABLE', {
        address,
        why: 'it did not respond to the probe of its site',
      });
    this.hasChecked ||= request.op === 'vouch';
    const { op, ...body } = request;
    let kept = this.#kept?.address === address && switchoverOps.has(op) ? this.#kept.connection : null;
    if (kept !== null) {
      // A dead site must fail as soon as its login would. Writes are stopped during the two requests that
      // skip this test, and both are short and may be repeated.
      const timeoutMs = connectMs(address, op);
      try {
        if (op === 'confirm' || op === 'follow')
          return decodeControlReply(await kept.control(op, body, timeoutMs));
        await kept.describe(timeoutMs);
      } catch (error) {
        if (!isObError(error)) throw error;
        this.#close(kept);
        kept = null;
      }
    }
    const connection = kept ?? (await this.#login(link, address, op));
    try {
      const reply = decodeControlReply(await connection.control(op, body, requestMs()));
      if (op === 'fence-notice') this.#options.onFenceNoticed?.();
      this.isVouchedFor ||= op === 'vouch';
      if (this.#isSwitching && link === this.#options.link) this.#kept ??= { address, connection };
      if (this.#kept?.connection !== connection) connection.close();
      return reply;
    } catch (error) {
      this.#close(connection);
      // The site has just accepted the login, so it is reachable.
      if (!isObError(error) || !isSilence(error)) throw error;
      throw new ObError('OBS_PEER_BROKE_OFF', { address, why: error.message }, error);
    }
  }

  #close(connection: PeerConnection): void {
    connection.close();
    if (this.#kept?.connection === connection) this.#kept = null;
  }

  async #login(link: PeerLink, address: string, op: ControlRequest['op']): Promise<PeerConnection> {
    const { checkLogins, knownEpoch, connectMs, routesTo, redial, urgency } = this.#options;
    // Routes are read from the sys tenant, and most notices to a dead site are never dialled.
    const routes = op === 'fence-notice' ? null : await routesTo(address);
    // A notice that is not dialled counts too, or it would take long until one allows for a slow link.
    const noticeMs = op === 'fence-notice' ? connectMs(address, op) : null;
    const dial = async (): Promise<PeerLogin> =>
      link.login(
        address,
        routes ?? (await routesTo(address)),
        knownEpoch(),
        noticeMs ?? connectMs(address, op),
      );
    const login = op === 'fence-notice' && redial !== undefined ? () => redial(address, dial) : dial;
    const isCheck = op === 'vouch' && checkLogins !== undefined;
    const loggedIn = isCheck ? checkLogins.run(address, login, urgency) : login();
    try {
      const { connection } = await loggedIn;
      this.#options.onLogin?.(address);
      return connection;
    } catch (error) {
      if (isObError(error, 'OBS_PEER_BROKE_OFF')) this.#options.onLogin?.(address);
      throw error;
    }
  }
}
