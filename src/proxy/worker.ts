/** The data path of a proxy process: accepts clients, and watches each tenant that a session uses. */
import type { Socket } from 'node:net';
import { createSecureContext } from 'node:tls';
import type { RouteSource } from '../api/proxy/route-types.ts';
import { ObError } from '../base/errors.ts';
import { sysTenantId } from '../base/scalars.ts';
import { changedTenants } from '../client/route-lookup.ts';
import { awaitsRoutes, findTarget, leaderFor, type Target } from '../client/routing.ts';
import { encodeEarlyError } from '../mysql/answers.ts';
import { PacketWriter } from '../mysql/packet-writer.ts';
import type { HandshakeOptions } from '../mysql/server-handshake.ts';
import { serverVersion } from '../mysql/wire-constants.ts';
import { type Clock, sleep } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import type { ClientTls, ServerTls } from '../platform/net.ts';
import type { Random } from '../platform/random.ts';
import {
  ClientConnection,
  type ConnectionHost,
  type ConnectionSnapshot,
  type HandOver,
} from './client-connection.ts';
import { RequestNumbers } from './continuity-core.ts';
import {
  checkMs,
  connectionIdMin,
  handOverPollMs,
  lagAfterLookMs,
  probeGapMs,
  unknownTenantPollMs,
  unknownTenantWaitMs,
  watchLingerMs,
} from './limits.ts';
import { isUnrelated, lacksPair, type Pairs } from './pairs-core.ts';
import type { RoutedSession } from './routed-session.ts';
import type { SessionOptions } from './session-types.ts';
import { newCounters, type ProxyCounters, type ProxySettings } from './settings.ts';
import { SharedConnections } from './shared-connections.ts';
import { blocklistOf, type Shown, type ShownRows, showProxy } from './show-proxy.ts';
import { type BlockedServer, TenantWatch } from './tenant-watch.ts';
import { type Recording, TrafficRecorder } from './traffic-recorder.ts';

export interface ProxyWorkerOptions {
  readonly routes: RouteSource;
  readonly settings: ProxySettings;
  /** Proxy keys, by site id or by `site id/identity`; read at each use. */
  readonly siteKeys: ReadonlyMap<string, string>;
  /** The hash of the proxy's API token, by site id. Read at each use. */
  readonly tokenHashes?: ReadonlyMap<string, string>;
  /** Read at each use. Without it, all sites are one pair. */
  readonly pairs?: Pairs;
  /** The TLS settings for clients. */
  readonly clientTls: (ServerTls & { readonly required: boolean }) | null;
  /** If set, every connection to a server uses TLS and verifies its certificate. */
  readonly serverTls: ClientTls | null;
  readonly version: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export interface ProxyStats extends Readonly<ProxyCounters> {
  readonly sessions: number;
  /** Statements and logins that are waiting for a leader. */
  readonly held: number;
  /** Tenants for which two sites accept writes. */
  readonly twoPrimaries: readonly string[];
}

export interface ProxyWorker {
  readonly hasConnections: boolean;
  /** Takes over a connected socket. */
  accept(socket: Socket): void;
  /** Continues a session that another worker has handed over. */
  resume(socket: Socket, snapshot: ConnectionSnapshot): void;
  /** What has been recorded since the last call. */
  takeRecording(): Recording;
  /** Whether the leader of each site's sys tenant answers this worker's probe query, by site id. */
  check(): Promise<Record<string, boolean>>;
  stats(): ProxyStats;
  blocklist(): readonly BlockedServer[];
  /** Closes each client between transactions, or hands it over, and closes the rest after `drainMs`. */
  close(drainMs: number, handOver?: HandOver): Promise<void>;
}

export const startProxyWorker = (options: ProxyWorkerOptions): ProxyWorker => new Worker(options);

class Worker implements ProxyWorker, ConnectionHost {
  readonly options: SessionOptions;
  /** Replaced when the certificate is renewed. */
  handshake: HandshakeOptions;
  readonly #connections = new Set<ClientConnection>();
  /** The connections, oldest first. */
  readonly #unauthenticated = new Set<ClientConnection>();
  readonly #watches = new Map<string, TenantWatch>();
  readonly #pairs: Pairs;
  readonly #unsubscribe: () => void;
  #whenEmpty: (() => void) | undefined;

  constructor(options: ProxyWorkerOptions) {
    const { clientTls: tls, random, routes, version } = options;
    this.#pairs = options.pairs ?? new Map();
    this.options = {
      ...options,
      writer: new PacketWriter(),
      counters: newCounters(),
      probes: new Map(),
      sharedConnections: new SharedConnections(options),
      recorder: new TrafficRecorder(options),
      requests: new RequestNumbers(random.fraction()),
      recorded: { bytes: 0 },
    };
    const handshake = (): HandshakeOptions => ({
      random,
      serverVersion: `${serverVersion}-${version}`,
      plugin: 'mysql_native_password',
      secureContext: tls === null ? null : createSecureContext({ cert: tls.certificate, key: tls.key }),
      tlsRequired: tls?.required ?? false,
    });
    this.handshake = handshake();
    tls?.onRenewed?.(() => {
      this.handshake = handshake();
    });
    let previous = routes.table();
    this.#unsubscribe = routes.onChange(table => {
      const changed = changedTenants(previous, table);
      previous = table;
      for (const identity of changed === 'all' ? this.#watches.keys() : changed)
        this.#watches.get(identity)?.readTable();
    });
  }

  accept(socket: Socket): void {
    const { counters, random, recorder, settings, writer } = this.options;
    const isClosing = this.#whenEmpty !== undefined;
    if (isClosing || (this.#connections.size >= settings.connectionsMax && !this.#makeRoom())) {
      const error = new ObError(isClosing ? 'OBS_SQL_SERVER_SHUTDOWN' : 'OBS_SQL_TOO_MANY_CONNECTIONS');
      const reason = isClosing ? 'the proxy stopped' : 'connectionsMax was reached';
      recorder.disconnected({ tenant: '', connection: 0, client: socket.remoteAddress ?? 'unknown', reason });
      encodeEarlyError(writer.start(0), error);
      socket.on('error', () => socket.destroy());
      socket.end(writer.take(), () => socket.destroy());
      return;
    }
    counters.connections++;
    recorder.connected();
    const connection = new ClientConnection(
      Math.floor(connectionIdMin * (1 + random.fraction())),
      socket,
      this,
    );
    this.#connections.add(connection);
    this.#unauthenticated.add(connection);
    void connection.run();
  }

  resume(socket: Socket, snapshot: ConnectionSnapshot): void {
    const connection = new ClientConnection(snapshot.session.login.client.connectionId, socket, this);
    this.#connections.add(connection);
    void connection.run(snapshot);
  }

  takeRecording(): Recording {
    return this.options.recorder.take();
  }

  async check(): Promise<Record<string, boolean>> {
    const { clock, routes, siteKeys } = this.options;
    const deadline = clock.now() + checkMs;
    const answers = async (identity: string): Promise<boolean> => {
      const watch = this.watch(identity);
      this.unwatch(watch);
      while (leaderFor(watch.routing, { identity, copy: null }) === null) {
        if (clock.now() > deadline) return false;
        await sleep(clock, probeGapMs);
      }
      return true;
    };
    const checks = routes
      .table()
      .tenants.filter(({ tenantId, site }) => tenantId === sysTenantId && siteKeys.has(site))
      .map(async ({ site, identity }) => [site, await answers(identity)] as const);
    return Object.fromEntries(await Promise.all(checks));
  }

  get hasConnections(): boolean {
    return this.#connections.size > 0;
  }

  stats(): ProxyStats {
    const watches = [...this.#watches.values()];
    return {
      ...this.options.counters,
      sessions: this.#connections.size - this.#unauthenticated.size,
      held: watches.reduce((sum, { held }) => sum + held, 0),
      twoPrimaries: watches.flatMap(({ twoPrimaries, members }) =>
        twoPrimaries ? (members[0]?.tenant ?? []) : [],
      ),
    };
  }

  blocklist(): readonly BlockedServer[] {
    return blocklistOf([...this.#watches.values()]);
  }

  async close(drainMs: number, handOver?: HandOver): Promise<void> {
    const { clock } = this.options;
    const { promise: empty, resolve } = Promise.withResolvers<void>();
    this.#whenEmpty = resolve;
    const drain = (): void => {
      for (const connection of this.#connections) connection.drain(handOver);
      // No event tells when a slow client has read the end of its last response.
      if (handOver !== undefined && this.#connections.size > 0) clock.after(handOverPollMs, drain);
    };
    drain();
    const timer = clock.after(drainMs, () => {
      const reason = `the proxy ${handOver === undefined ? 'stopped' : 'restarted'}, and drainMs passed`;
      for (const connection of this.#connections) connection.destroy(reason);
    });
    if (this.#connections.size > 0) await empty;
    timer.cancel();
    this.#unsubscribe();
    for (const watch of this.#watches.values()) watch.stop();
  }

  async find(tenant: string, cluster: string | null): Promise<Target | undefined> {
    const { clock, routes } = this.options;
    const deadline = clock.now() + unknownTenantWaitMs;
    for (;;) {
      const target = findTarget(routes.table(), tenant, cluster);
      if (target === 'ambiguous') throw new ObError('OBS_PROXY_AMBIGUOUS_TENANT', { tenant });
      if (target !== 'unknown') return target;
      if (clock.now() >= deadline) return undefined;
      // It may have been created a moment ago.
      routes.refresh();
      await sleep(clock, unknownTenantPollMs);
    }
  }

  awaitsTenants(): boolean {
    const table = this.options.routes.table();
    return awaitsRoutes(table) || lacksPair(table, this.#pairs);
  }

  watch(identity: string): TenantWatch {
    const watch = this.#watches.get(identity) ?? new TenantWatch(this.options, identity);
    this.#watches.set(identity, watch);
    return watch;
  }

  /** A watch outlives its last session, because some clients connect for each request. */
  unwatch(watch: TenantWatch): void {
    if (watch.sessions.size > 0) return;
    watch.expiry?.cancel();
    watch.expiry = this.options.clock.after(watchLingerMs, () => {
      if (watch.sessions.size > 0) return;
      watch.stop();
      this.#watches.delete(watch.identity);
    });
  }

  loggedIn(connection: ClientConnection): void {
    this.#unauthenticated.delete(connection);
  }

  closed(connection: ClientConnection): void {
    this.#connections.delete(connection);
    this.#unauthenticated.delete(connection);
    if (this.#connections.size === 0) this.#whenEmpty?.();
  }

  async show(what: Shown, { login, watch: own }: RoutedSession): Promise<ShownRows> {
    const pair = this.#pairs.get(own.members[0]?.site ?? '');
    const isVisible = (watch: TenantWatch | undefined): boolean =>
      watch === own || (login.tenant === 'sys' && !isUnrelated(this.#pairs, pair, watch?.members ?? []));
    const watches = [...this.#watches.values()].filter(isVisible);
    if (what === 'route' || what === 'congestion')
      await Promise.all(watches.flatMap(watch => watch.measureLag(lagAfterLookMs) ?? []));
    return showProxy[what]({
      settings: this.options.settings,
      watches,
      connections: [...this.#connections].filter(({ session }) => isVisible(session?.watch)),
    });
  }

  /** Under a flood of connections that never log in, the oldest of them goes. */
  #makeRoom(): boolean {
    const [oldest] = this.#unauthenticated;
    if (oldest === undefined) return false;
    this.closed(oldest);
    oldest.destroy('connectionsMax was reached');
    return true;
  }
}
