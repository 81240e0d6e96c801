/**
 * Sends requests to paired sites, on one connection for each pairing. The other site checks the credential
 * with every request, so a connection does not outlast a revocation. Must never return another site's
 * response to a caller that has named the site.
 *
 * The root service's heartbeats, the listing of tenants, the catalogue and the admission of proxies share
 * that connection. Site leases have one of their own.
 */
import { isObError, isSurvivable, ObError } from '../../../base/errors.ts';
import type { Clock } from '../../../platform/clock.ts';
import { connectionTrustedMs, siteCallMs } from '../limits.ts';

/** On a slow link, the login for a patient request may take as long as this many responses. */
const loginRoundTrips = 5;

export interface SiteRoute {
  readonly from: string;
  readonly secret: string;
}

export interface SiteRequest {
  readonly op: string;
  readonly body: unknown;
  readonly timeoutMs: number;
  /** The id of the only site that may receive the request. */
  readonly site?: string;
  /** If it times out, the link may only be slow, so the connection stays until another has logged in. */
  readonly isPatient?: boolean;
}

/** A login at a paired site. */
interface SiteConnection {
  readonly peer: { readonly site: string };
  readonly open: boolean;
  control(op: string, body: unknown, timeoutMs: number): Promise<unknown>;
  describe(timeoutMs: number): Promise<unknown>;
  close(): void;
}

export interface PairedSiteClientOptions {
  readonly clock: Clock;
  readonly login: (route: SiteRoute, timeoutMs: number) => Promise<SiteConnection>;
  /** The connection of any other route is closed as soon as no request uses it. */
  readonly isKept: (route: SiteRoute) => boolean;
  /** Called for each response, which is a sign of life as a login is. */
  readonly onHeard: (site: string) => void;
}

interface Session {
  readonly route: SiteRoute;
  readonly login: Promise<SiteConnection>;
  /** Null until the login has succeeded. */
  connection: SiteConnection | null;
  heardAt: number;
  requests: number;
  /** New requests get another session. */
  isRetired: boolean;
  /** Another connection is logging in, and then takes this one's place. */
  isDoubted: boolean;
}

/** The other site did not execute the request. A new login shows whether the credential was revoked. */
const wasRejected = (error: unknown): boolean =>
  isObError(error, 'OBS_PEER_BAD_REQUEST') || isObError(error, 'OBS_PEER_BUSY');

const hasRoute = ({ route }: Session, { from, secret }: SiteRoute): boolean =>
  route.from === from && route.secret === secret;

export class PairedSiteClient {
  readonly #options: PairedSiteClientOptions;
  readonly #sessions = new Set<Session>();
  /** How long the last response took. */
  #responseMs = 0;
  #isStopped = false;

  constructor(options: PairedSiteClientOptions) {
    this.#options = options;
  }

  /** Returns the unchecked response. Throws what a login throws, and what the other site throws. */
  async ask(route: SiteRoute, request: SiteRequest): Promise<unknown> {
    const { op, body, timeoutMs, site, isPatient = false } = request;
    const send = async (connection: SiteConnection): Promise<unknown> => {
      if (site !== undefined && site !== connection.peer.site)
        throw new ObError('OBS_PEER_UNREACHABLE', {
          address: route.from,
          why: 'another site responds there',
        });
      const sentAt = this.#options.clock.now();
      const response = await connection.control(op, body, timeoutMs);
      this.#responseMs = this.#options.clock.now() - sentAt;
      this.#options.onHeard(connection.peer.site);
      return response;
    };
    if (!isPatient && timeoutMs > siteCallMs) await this.#retireIfDead(route);
    const isReused = (this.#current(route)?.connection ?? null) !== null;
    try {
      return await this.#use(route, timeoutMs, send, isPatient);
    } catch (error) {
      if (!isReused || !wasRejected(error)) throw error;
      return this.#use(route, timeoutMs, send, isPatient);
    }
  }

  /** Returns the id of the site that this route leads to. Throws what a login throws. */
  siteAt(route: SiteRoute): Promise<string> {
    return this.#use(route, siteCallMs, async ({ peer }) => peer.site);
  }

  /** Fails the requests that wait on this route, for a caller that has found the connection dead. */
  disconnect(route: SiteRoute): void {
    for (const session of this.#sessions) if (hasRoute(session, route)) this.#close(session);
  }

  /** Closes the connections that are no longer needed. */
  prune(): void {
    for (const session of this.#sessions) {
      const isNeeded = !this.#isStopped && this.#isUsable(session) && this.#options.isKept(session.route);
      if (session.requests === 0 && !isNeeded) this.#close(session);
    }
  }

  /** Requests that have begun may finish. From now on, no connection is kept. */
  stop(): void {
    this.#isStopped = true;
    this.prune();
  }

  #isUsable({ isRetired, connection }: Session): boolean {
    return !isRetired && connection?.open !== false;
  }

  #current(route: SiteRoute): Session | undefined {
    return [...this.#sessions].find(session => this.#isUsable(session) && hasRoute(session, route));
  }

  /** A request with a long time limit must notice a dead server as soon as a login would. */
  async #retireIfDead(route: SiteRoute): Promise<void> {
    const session = this.#current(route);
    if (!session?.connection || this.#options.clock.now() - session.heardAt < connectionTrustedMs) return;
    try {
      await this.#use(route, siteCallMs, connection => connection.describe(siteCallMs));
    } catch (error) {
      // The login that follows reports the cause.
      if (!isSurvivable(error)) throw error;
    }
  }

  async #use<Value>(
    route: SiteRoute,
    timeoutMs: number,
    work: (connection: SiteConnection) => Promise<Value>,
    isPatient = false,
  ): Promise<Value> {
    const loginMs = isPatient
      ? Math.max(siteCallMs, Math.ceil(loginRoundTrips * this.#responseMs))
      : Math.min(timeoutMs, siteCallMs);
    const session = this.#current(route) ?? this.#open(route, loginMs);
    session.requests += 1;
    try {
      session.connection = await session.login;
      const value = await work(session.connection);
      session.heardAt = this.#options.clock.now();
      return value;
    } catch (error) {
      if (isPatient && session.connection !== null && isObError(error, 'OBS_PEER_TIMEOUT'))
        this.#replace(session, loginMs);
      // Another server of that site may do better. An error of the operation itself says nothing about that.
      else if (session.connection === null || (isObError(error) && error.code.startsWith('OBS_PEER_')))
        session.isRetired = true;
      throw error;
    } finally {
      session.requests -= 1;
      if (session.requests === 0 && !this.#sessions.has(session)) session.connection?.close();
      this.prune();
    }
  }

  /** Requests take the oldest usable session, so they stay with `doubted` during the login. */
  #replace(doubted: Session, loginMs: number): void {
    if (doubted.isDoubted || this.#isStopped) return;
    doubted.isDoubted = true;
    const next = this.#open(doubted.route, loginMs);
    const takeOver = (connection: SiteConnection): void => {
      next.connection = connection;
      this.#close(doubted);
      if (!this.#sessions.has(next)) connection.close();
    };
    // The next request that times out tries again, and one that finds no connection reports the cause.
    const giveUp = (): void => {
      doubted.isDoubted = false;
      this.#close(next);
    };
    next.login.then(takeOver, giveUp);
  }

  #open({ from, secret }: SiteRoute, timeoutMs: number): Session {
    const route = { from, secret };
    const login = this.#options.login(route, timeoutMs);
    const session = {
      route,
      login,
      connection: null,
      heardAt: 0,
      requests: 0,
      isRetired: false,
      isDoubted: false,
    };
    this.#sessions.add(session);
    return session;
  }

  #close(session: Session): void {
    this.#sessions.delete(session);
    session.connection?.close();
  }
}
