/**
 * The MySQL front-end: accepts and counts connections, and shuts down gracefully. `connection.ts` handles
 * each client, and the dialect interprets statements.
 */
import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { createSecureContext, type SecureContext, type TLSSocket } from 'node:tls';
import type { Caller } from '../api/cluster/event-types.ts';
import type { ServerOperations } from '../api/operations.ts';
import type { TenantSessions } from '../api/status/overview-types.ts';
import { must } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import { connectionsAlwaysAdmitted, shownStatementsMax } from '../base/limits.ts';
import type { MonoMs } from '../base/scalars.ts';
import { encodeEarlyError } from '../mysql/answers.ts';
import type { AuthenticationPlugin } from '../mysql/handshake.ts';
import { PacketWriter } from '../mysql/packet-writer.ts';
import type { ProxyTokens } from '../mysql/proxy-login.ts';
import { serverVersion } from '../mysql/wire-constants.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import { acceptStreams, type SharedStream } from '../platform/multiplexer.ts';
import type { ServerTls } from '../platform/net.ts';
import { Periodic } from '../platform/periodic.ts';
import type { Random } from '../platform/random.ts';
import type { ResourceBudget } from '../platform/resource-budget.ts';
import type { ServicePorts } from '../platform/service-ports.ts';
import type { ByteSocket } from '../platform/socket-reading.ts';
import { housekeepingMs, onTick } from '../platform/tick.ts';
import { Connection, type ConnectionHost, type ProxyListener } from './connection.ts';
import type { DirectoryOwner, LoginOptions } from './connection-login.ts';
import type { TenantAccess, TenantDirectory } from './directory.ts';
import { type FrontEndLimits, frontEndLimits } from './front-end-limits.ts';
import type { SessionRow, StatementServices } from './plan.ts';
import { SlowLog } from './running-statement.ts';
import { loggedText } from './shown-text.ts';
import type { SqlObserver } from './session-host.ts';

export interface MysqlFrontEndOptions extends ServicePorts {
  /** Port 0 selects a free one, which `start` returns. */
  readonly address: { readonly host: string; readonly port: number };
  /** The server does not request client certificates. */
  readonly tls?: Omit<ServerTls, 'authorities'> & { readonly required?: boolean };
  readonly directory: TenantDirectory;
  /** Without it, a user that has no password cannot log in. */
  readonly owner?: DirectoryOwner;
  readonly operations: ServerOperations;
  /** `operations` with audit records. */
  readonly operationsFor?: (caller: Caller) => ServerOperations;
  readonly services: StatementServices;
  readonly limits?: Partial<FrontEndLimits>;
  readonly random: Random;
  readonly budget?: ResourceBudget | undefined;
  readonly observer?: SqlObserver;
  /** No proxy can log in without this key. */
  readonly proxyKey?: string;
  readonly proxyTokens?: ProxyTokens;
  readonly continuity?: boolean;
  /** A login that names a cluster must name this one. */
  readonly clusterName?: string;
  /** The project's version, shown after MySQL's. */
  readonly version: string;
  readonly defaultPlugin?: AuthenticationPlugin;
}

export class MysqlFrontEnd implements ConnectionHost {
  readonly services: StatementServices;
  readonly operations: ServerOperations;
  readonly operationsFor: (caller: Caller) => ServerOperations;
  /** Changed as a whole by `changeLimits`; read when it is needed. */
  limits: FrontEndLimits;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly slowLog: SlowLog;
  readonly observer: SqlObserver | undefined;
  readonly continuity: boolean;
  /** Changed as a whole when the certificate is renewed; a login keeps what it began with. */
  login: LoginOptions;
  readonly writer = new PacketWriter();
  readonly #address: { readonly host: string; readonly port: number };
  readonly #budget: ResourceBudget | undefined;
  readonly #onFatal: (error: unknown) => void;
  readonly #connections = new Map<number, Connection>();
  /** The unauthenticated connections, oldest first. */
  readonly #unauthenticated = new Set<Connection>();
  /** The newest connection of each proxied session that uses this server as its leader. */
  readonly #leaderLinks = new Map<string, Connection>();
  /** The hash of the token with which each shared connection last had a login. */
  readonly #sharedTokens = new Map<TLSSocket, string>();
  readonly #connectionsOfTenant = new Map<string, number>();
  readonly #startedAt: MonoMs;
  #server: Server | undefined;
  #lastConnectionId = 0;
  #sweep: Periodic | undefined;
  #whenEmpty: (() => void) | undefined;

  constructor(options: MysqlFrontEndOptions) {
    this.services = options.services;
    this.operations = options.operations;
    this.operationsFor = options.operationsFor ?? (() => options.operations);
    this.limits = { ...frontEndLimits, ...options.limits };
    this.clock = options.clock;
    this.random = options.random;
    this.logger = options.logger;
    this.slowLog = new SlowLog(options.logger);
    this.observer = options.observer;
    this.continuity = options.continuity ?? false;
    this.#budget = options.budget;
    this.#address = options.address;
    this.#onFatal = options.onFatal;
    this.#startedAt = options.clock.now();
    const { tls } = options;
    const secureContext = (): SecureContext | null =>
      tls === undefined ? null : createSecureContext({ cert: tls.certificate, key: tls.key });
    this.login = {
      directory: options.directory,
      owner: options.owner ?? null,
      random: options.random,
      clock: options.clock,
      serverVersion: `${serverVersion}-${options.version}`,
      plugin: options.defaultPlugin ?? 'mysql_native_password',
      secureContext: secureContext(),
      tlsRequired: tls?.required ?? false,
      clusterName: options.clusterName ?? null,
      ...(options.proxyKey === undefined ? {} : { proxyKey: options.proxyKey }),
      proxyTokens: options.proxyTokens,
    };
    tls?.onRenewed?.(() => {
      this.login = { ...this.login, secureContext: secureContext() };
    });
  }

  /** Listens; resolves with the port. Rejects when the address is taken. */
  async start(): Promise<{ readonly port: number }> {
    const server = createServer({ noDelay: true }, socket => this.accept(socket));
    this.#server = server;
    await once(server.listen(this.#address.port, this.#address.host), 'listening');
    server.on('error', error => this.logger.error({ error }, 'the MySQL listener failed'));
    this.#sweep = new Periodic(onTick(this.clock), housekeepingMs, () => this.#closeDue()).start();
    const bound = must(server.address(), 'address of a listening server');
    return { port: typeof bound === 'string' ? 0 : bound.port };
  }

  /** Takes no new connections, gives transactions `drainMs` to end, and then closes all connections. */
  async stop(): Promise<void> {
    this.#sweep?.stop();
    const server = this.#server;
    if (server === undefined) return;
    this.#server = undefined;
    const closed = new Promise<void>(resolve => server.close(() => resolve()));
    for (const connection of this.#connections.values()) connection.drain();
    if (this.#connections.size > 0) {
      const empty = new Promise<void>(resolve => {
        this.#whenEmpty = resolve;
      });
      const cut = this.clock.after(this.limits.drainMs, () => {
        for (const connection of this.#connections.values()) connection.destroy();
      });
      await empty;
      cut.cancel();
    }
    await closed;
  }

  /** New limits apply from the next statement, except the packet size, which applies from the next login. */
  changeLimits(limits: Partial<FrontEndLimits>): void {
    this.limits = { ...this.limits, ...limits };
  }

  get connectionCount(): number {
    return this.#connections.size;
  }

  get connectionsOfTenant(): ReadonlyMap<string, number> {
    return this.#connectionsOfTenant;
  }

  sessions(): readonly SessionRow[] {
    const now = this.clock.now();
    return [...this.#connections.values()].flatMap(connection => connection.row(now) ?? []);
  }

  /** For the dashboard, so without values. */
  sessionsOf(tenant: string): TenantSessions {
    const rows = this.sessions().filter(row => row.tenant === tenant);
    const running = rows
      .filter(row => row.statement !== undefined || (row.inTransaction && row.seconds > 0))
      .sort((one, other) => other.seconds - one.seconds)
      .slice(0, shownStatementsMax)
      .map(({ seconds, user, connectionId: connection, statement }) => ({
        ms: seconds * 1_000,
        user,
        connection,
        statement: statement === undefined ? null : loggedText(statement, false, undefined),
      }));
    const inTransaction = rows.filter(row => row.inTransaction).length;
    return {
      sessions: rows.length,
      inTransaction,
      running,
      slow: this.slowLog.recent(tenant, this.clock.now()),
    };
  }

  /** A proxy chooses the ids of its sessions, so they are not the keys of `#connections`. */
  connection(connectionId: number, tenant: string): Connection | undefined {
    const now = this.clock.now();
    return [...this.#connections.values()].find(connection => {
      const row = connection.row(now);
      return row?.connectionId === connectionId && (tenant === 'sys' || row.tenant === tenant);
    });
  }

  /** Closes a tenant's connections after answering running commands, as its engine and sessions are gone. */
  disconnectTenant(tenant: string): void {
    const now = this.clock.now();
    for (const connection of this.#connections.values()) {
      if (connection.row(now)?.tenant === tenant) connection.engineClosed(tenant);
    }
  }

  admit(connection: Connection, tenant: TenantAccess): void {
    const count = this.#connectionsOfTenant.get(tenant.name) ?? 0;
    const max = this.limits.tenantConnectionsMax;
    if (count >= max) throw new ObError('OBS_SQL_TENANT_CONNECTIONS', { tenant: tenant.name, max });
    this.#connectionsOfTenant.set(tenant.name, count + 1);
    this.trust(connection);
  }

  trust(connection: Connection): void {
    this.#unauthenticated.delete(connection);
  }

  replace(sessionKey: string, connection: Connection): Connection | undefined {
    const previous = this.#leaderLinks.get(sessionKey);
    this.#leaderLinks.set(sessionKey, connection);
    void connection.finished.then(() => {
      if (this.#leaderLinks.get(sessionKey) === connection) this.#leaderLinks.delete(sessionKey);
    });
    return previous;
  }

  leave(tenant: TenantAccess): void {
    const count = must(this.#connectionsOfTenant.get(tenant.name), 'count of an admitted connection') - 1;
    if (count === 0) this.#connectionsOfTenant.delete(tenant.name);
    else this.#connectionsOfTenant.set(tenant.name, count);
  }

  closed(connection: Connection): void {
    this.#connections.delete(connection.id);
    this.#unauthenticated.delete(connection);
    if (this.#connections.size === 0) this.#whenEmpty?.();
  }

  statistics(): string {
    const seconds = Math.trunc((this.clock.now() - this.#startedAt) / 1_000);
    return `Uptime: ${seconds}  Threads: ${this.#connections.size}`;
  }

  onFatal(error: unknown): void {
    this.#onFatal(error);
  }

  /** Takes a connection of its own listener, or a proxy's connection or stream at the peer port. */
  accept(socket: Socket | SharedStream, onProxy?: ProxyListener): void {
    if (this.#server === undefined) return void socket.destroy();
    const { size } = this.#connections;
    const isFull = size >= this.limits.connectionsMax;
    const error = isFull ? new ObError('OBS_SQL_TOO_MANY_CONNECTIONS') : this.#budget?.refuseConnection(size);
    // During a shortage, honest logins wait for their tenants. Only a flood of them is displaced.
    const mayDisplace = isFull || this.#unauthenticated.size > connectionsAlwaysAdmitted;
    if (error && !(mayDisplace && this.#makeRoom())) {
      this.observer?.failed(error);
      return this.#turnAway(socket, error);
    }
    // Ids are 32-bit on the wire.
    this.#lastConnectionId = (this.#lastConnectionId + 1) >>> 0 || 1;
    const connection = new Connection(this.#lastConnectionId, socket, this, onProxy);
    this.#connections.set(connection.id, connection);
    this.#unauthenticated.add(connection);
    void connection.run();
  }

  /** Takes a connection that a proxy's sessions share. It outlives them, but not the proxy's token. */
  acceptShared(socket: TLSSocket): void {
    acceptStreams(socket, stream =>
      this.accept(stream, tokenHash => {
        stream.trust();
        if (tokenHash !== undefined) this.#sharedTokens.set(socket, tokenHash);
      }),
    );
  }

  #turnAway(socket: ByteSocket, error: ObError): void {
    encodeEarlyError(this.writer.start(0), error);
    socket.on('error', () => socket.destroy());
    socket.end(this.writer.take(), () => socket.destroy());
  }

  /** Logins take milliseconds, so in a flood the oldest is dropped and real clients still get through. */
  #makeRoom(): boolean {
    const [oldest] = this.#unauthenticated;
    if (oldest === undefined) return false;
    // Its socket is gone a moment later: until then it must not make room for another one as well.
    this.#unauthenticated.delete(oldest);
    oldest.destroy();
    return true;
  }

  #closeDue(): void {
    const now = this.clock.now();
    const proxyTokens = new Set(this.login.proxyTokens?.hashes());
    for (const connection of this.#connections.values()) connection.closeIfDue(now, proxyTokens);
    for (const [socket, tokenHash] of this.#sharedTokens) {
      if (!proxyTokens.has(tokenHash)) socket.destroy();
      if (socket.destroyed) this.#sharedTokens.delete(socket);
    }
  }
}
