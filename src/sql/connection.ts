/**
 * Life cycle of one client connection: login, then one command at a time. Whenever the client disconnects,
 * its session is closed (which rolls back) and its share of every connection counter is released.
 */
import type { Socket } from 'node:net';
import { must } from '../base/assert.ts';
import { isFatal, isObError, ObError } from '../base/errors.ts';
import type { MonoMs } from '../base/scalars.ts';
import { isTokenUser } from '../base/tenant-token.ts';
import { expiryOf } from '../base/token-expiry.ts';
import { encodeEarlyError, encodeError, encodeOk } from '../mysql/answers.ts';
import { decodeChangeUser } from '../mysql/handshake.ts';
import { killQueryOf } from '../mysql/kill-command.ts';
import { earlyLoginMs, loginBytesMax, loginTimeoutMs, sessionStateBytesMax } from '../mysql/limits.ts';
import { PacketChannel } from '../mysql/packet-channel.ts';
import type { Packet } from '../mysql/packet-reader.ts';
import type { PacketWriter } from '../mysql/packet-writer.ts';
import { encodeProxyAccepted, type SessionClaim, verifyClaim, verifyToken } from '../mysql/proxy-login.ts';
import { type LoginAttempt, ServerHandshake } from '../mysql/server-handshake.ts';
import { capability, command } from '../mysql/wire-constants.ts';
import { type Clock, type Timer, within } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import type { SharedStream } from '../platform/multiplexer.ts';
import { ConnectionCommands, NumberedError } from './connection-commands.ts';
import {
  authenticate,
  authenticateProxied,
  proxiedEarlyStatus,
  wakingFor,
  type LoggedIn,
  type LoginOptions,
} from './connection-login.ts';
import type { TenantAccess } from './directory.ts';
import { TokenSession } from './libsql/token-session.ts';
import { holdToken } from './libsql/tokens.ts';
import { libsqlClient } from './native/client-escapes.ts';
import type { SessionRow } from './plan.ts';
import { ProxyConnection } from './proxy-connection.ts';
import { serveProbes } from './proxy-probes.ts';
import { RunningStatement, type SlowLog } from './running-statement.ts';
import { Session } from './session.ts';
import type { SessionHost } from './session-host.ts';
import type { SessionOwner } from './session-state.ts';

export interface ConnectionHost extends SessionHost {
  readonly login: LoginOptions;
  readonly writer: PacketWriter;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly slowLog: SlowLog;
  /** Whether proxies may resolve writes and replay transactions here. */
  readonly continuity: boolean;
  /** Takes one of the tenant's connection slots after authentication. Throws OBS_SQL_TENANT_CONNECTIONS. */
  admit(connection: Connection, tenant: TenantAccess): void;
  /** Called when a proxy has authenticated. */
  trust(connection: Connection): void;
  /** Makes this the connection of a proxy's session, and returns the one that it replaces. */
  replace(sessionKey: string, connection: Connection): Connection | undefined;
  leave(tenant: TenantAccess): void;
  closed(connection: Connection): void;
  statistics(): string;
  /** Called when an invariant is violated. The process must exit. */
  onFatal(error: unknown): void;
}

/** Called when a proxy has authenticated, with the hash of its token if it has one. */
export type ProxyListener = (tokenHash: string | undefined) => void;

export class Connection {
  readonly id: number;
  readonly #host: ConnectionHost;
  readonly #channel: PacketChannel;
  readonly #onProxy: ProxyListener | undefined;
  readonly #finished = Promise.withResolvers<void>();
  #session: Session | undefined;
  #commands: ConnectionCommands | undefined;
  #running: RunningStatement | undefined;
  #proxy: ProxyConnection | undefined;
  #tenant: TenantAccess | undefined;
  #draining = false;
  /** Set to the reason when the session can no longer be used. */
  #over: ObError | undefined;
  #lastActive: MonoMs;
  #command = 'Connect';
  #capabilities = 0;
  #collation: number | undefined;
  #clientName: string | undefined;
  /** When the token of this session expires. */
  #expireTime: number | undefined;
  #releaseToken: (() => void) | undefined;
  /** The hash of the token with which a proxy has logged in. */
  #proxyToken: string | undefined;

  constructor(id: number, socket: Socket | SharedStream, host: ConnectionHost, onProxy?: ProxyListener) {
    this.id = id;
    this.#host = host;
    this.#onProxy = onProxy;
    this.#lastActive = host.clock.now();
    this.#channel = new PacketChannel(socket, {
      payloadBytesMax: loginBytesMax,
      clock: host.clock,
      onClose: () => this.#closed(),
    });
  }

  /** Runs the connection until it closes. Never rejects. */
  async run(): Promise<void> {
    try {
      if (await this.#login(handshake => handshake.connect(this.id))) await this.#serve();
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#channel.end();
      this.#finished.resolve();
    }
  }

  /** Resolves when the connection has closed and its last statement has ended. */
  get finished(): Promise<void> {
    return this.#finished.promise;
  }

  /** Returns the row for SHOW PROCESSLIST; undefined before login. */
  row(now: MonoMs): SessionRow | undefined {
    const session = this.#session;
    if (session === undefined) return undefined;
    return {
      connectionId: session.owner.connectionId,
      user: session.owner.user,
      tenant: session.owner.tenant.name,
      host: session.owner.host,
      schema: session.schema,
      command: this.#channel.idle ? 'Sleep' : this.#command,
      seconds: Math.trunc((now - this.#lastActive) / 1_000),
      inTransaction: session.inTransaction,
      statement: this.#running?.text,
    };
  }

  /** Closes a connection that has lost its token, or has been silent for longer than its limit. */
  closeIfDue(now: MonoMs, proxyTokens: ReadonlySet<string>): void {
    if (this.#hasExpired) return this.kill();
    if (this.#proxyToken !== undefined && !proxyTokens.has(this.#proxyToken)) return this.destroy();
    const session = this.#session;
    if (session === undefined || !this.#channel.idle) return;
    if (now - this.#lastActive < session.idleMs) return;
    this.#endWith(new ObError('OBS_SQL_IDLE_TIMEOUT'));
  }

  get #hasExpired(): boolean {
    return this.#expireTime !== undefined && this.#host.clock.wall() >= this.#expireTime;
  }

  /** Closes the connection now if no transaction is open, and otherwise after the command that ends it. */
  drain(): void {
    this.#draining = true;
    if (this.#channel.idle) this.#endIfDrained();
  }

  /** The tenant's engine was closed. Ends now, or when the running command is answered. */
  engineClosed(tenant: string): void {
    this.#over = new ObError('OBS_TENANT_NOT_OPEN', { tenant, state: 'closed' });
    if (this.#channel.idle) this.#endWith(this.#over);
  }

  /** Drivers cancel a query from a second connection. The holders of one token may be strangers. */
  belongsTo({ tenant, user }: SessionOwner): boolean {
    const own = this.#session?.owner;
    return own?.tenant.name === tenant.name && own.user === user && !isTokenUser(user);
  }

  /** Implements KILL. A proxy is notified, or it would move the session to a new connection. */
  kill(): void {
    if (this.#proxy === undefined) this.destroy();
    else {
      this.#proxy.end(new ObError('OBS_SQL_INTERRUPTED'));
      this.#leave();
    }
  }

  destroy(): void {
    this.#channel.destroy();
  }

  interrupt(): boolean {
    return this.#session?.interrupt() ?? false;
  }

  get #betweenTransactions(): boolean {
    return this.#session === undefined || !this.#session.inTransaction;
  }

  #endIfDrained(): void {
    if (this.#draining && this.#betweenTransactions) this.#endWith(new ObError('OBS_SQL_SERVER_SHUTDOWN'));
  }

  /** Sends an unsolicited error packet between commands. Clients read it as their next command's response. */
  #endWith(error: ObError): void {
    if (this.#proxy !== undefined) return this.#proxy.end(error);
    encodeError(this.#host.writer.start(0), error);
    this.#channel.end(this.#host.writer.take());
  }

  /** `begin` is the initial or COM_CHANGE_USER handshake. Returns false if the connection must close. */
  async #login(begin: (handshake: ServerHandshake) => Promise<LoginAttempt | undefined>): Promise<boolean> {
    const { clock, login, writer } = this.#host;
    const disconnect = (): void => this.#channel.destroy();
    let onTimeout = disconnect;
    let timer = clock.after(loginTimeoutMs, () => onTimeout());
    /** The status flags with which the login was answered early. */
    let answered: number | undefined;
    const handshake = new ServerHandshake(this.#channel, writer, login);
    try {
      const attempt = await begin(handshake);
      if (attempt === undefined) return false;
      if (attempt.fromProxy) return await this.#loginProxy(attempt, handshake.nextSequence, timer);
      // Now the client waits for its tenant, so it is told why its login ends.
      const late = Promise.withResolvers<never>();
      onTimeout = () => late.reject(new ObError('OBS_SQL_LOGIN_TIMEOUT'));
      const authenticated = Promise.race([authenticate(login, this.#channel, attempt), late.promise]);
      const settled = Promise.allSettled([authenticated]);
      const began = clock.now();
      // A login whose client has left gets no more time.
      while ((await within(clock, earlyLoginMs, settled)) === undefined && !this.#channel.closed) {
        const waking = wakingFor(login, this.#channel, attempt);
        if (waking === undefined || clock.now() - began > waking.waitMsMax) continue;
        // The time limit counts from the end of the wake.
        timer.cancel();
        timer = clock.after(loginTimeoutMs, () => onTimeout());
        if (answered !== undefined || waking.earlyStatus === undefined) continue;
        await handshake.confirm(attempt);
        answered = waking.earlyStatus;
        this.#channel.payloadBytesMax = this.#host.limits.statementBytesMax;
        this.#host.trust(this);
        await this.#sendOk(handshake.nextSequence, answered);
      }
      const loggedIn = await authenticated;
      onTimeout = disconnect;
      if (answered === undefined) await handshake.confirm(attempt);
      const status = await this.#enter(loggedIn, attempt);
      if (status === undefined) return false;
      if (answered === undefined) await this.#sendOk(handshake.nextSequence, status);
      else if (answered !== status) throw new ObError('OBS_SQL_LOGIN_OUTDATED');
      return true;
    } catch (error) {
      this.#note(error);
      if (this.#proxy === undefined) {
        // After an early response, the client takes this for the response to its first command.
        encodeError(writer.start(answered === undefined ? handshake.nextSequence : 1), error);
        this.#channel.end(writer.take());
      } else await this.#proxy.fail(error, 0);
      return false;
    } finally {
      timer.cancel();
    }
  }

  /** A probe connection is served here until it closes. */
  async #loginProxy(attempt: LoginAttempt, sequence: number, timer: Timer): Promise<boolean> {
    const { limits, login, writer } = this.#host;
    const claim = verifyClaim(
      must(login.proxyKey, 'the proxy key'),
      attempt.challenge.bytes,
      attempt.scramble,
    );
    const requireToken = (): void => {
      this.#proxyToken = login.proxyTokens && verifyToken(claim, attempt.challenge.bytes, login.proxyTokens);
    };
    requireToken();
    this.#onProxy?.(this.#proxyToken);
    const offersContinuity = this.#host.continuity && claim.purpose !== 'probe' && claim.resolves === true;
    const { statementBytesMax } = limits;
    encodeProxyAccepted(writer.start(sequence), { statementBytesMax, offersContinuity });
    await this.#channel.send(writer.take());
    // The proxy limits its client's statements. The state that it restores may be larger.
    this.#channel.payloadBytesMax = Math.max(limits.statementBytesMax, sessionStateBytesMax);
    this.#proxy = new ProxyConnection(this.#channel, writer, claim, offersContinuity);
    if (claim.purpose === 'probe') {
      timer.cancel();
      this.#host.trust(this);
      await serveProbes(this.#channel, this.#proxy, claim, login.directory, check => {
        // It may have been revoked since the probe connected.
        requireToken();
        return proxiedEarlyStatus(login, this.#channel, { ...attempt, name: check.name }, check);
      });
      return false;
    }
    if (claim.isEarly === true) {
      await this.#sendOk(0, proxiedEarlyStatus(login, this.#channel, attempt, claim));
      return false;
    }
    const loggedIn = await authenticateProxied(login, this.#channel, attempt, claim);
    const isLeaderLink = claim.purpose !== 'replica' && !this.#channel.closed;
    const previous = isLeaderLink
      ? this.#host.replace(claim.firstChallenge ?? claim.challenge, this)
      : undefined;
    if (previous !== undefined) {
      // The proxy abandoned that connection, perhaps during a write. That write must not commit after the
      // client has read back.
      previous.destroy();
      previous.#leave();
      await previous.finished;
    }
    const status = await this.#enter(loggedIn, attempt, claim);
    if (status !== undefined) await this.#sendOk(0, status);
    return status !== undefined;
  }

  /**
   * Opens the session and returns its status flags, or undefined if the client has left. The connection
   * counters are incremented before, and decremented in `#leave`.
   */
  async #enter(loggedIn: LoggedIn, attempt: LoginAttempt, claim?: SessionClaim): Promise<number | undefined> {
    if (this.#channel.closed) return undefined;
    this.#expireTime = isTokenUser(loggedIn.user) ? expiryOf(loggedIn.user).expireTime : undefined;
    if (this.#hasExpired) throw new ObError('OBS_LIBSQL_TOKEN');
    this.#host.admit(this, loggedIn.tenant);
    this.#tenant = loggedIn.tenant;
    const proxied = claim === undefined ? {} : { connectionId: claim.connectionId, purpose: claim.purpose };
    this.#clientName = claim === undefined ? (this.#clientName ?? attempt.clientName) : claim.clientName;
    const { user } = loggedIn;
    const isToken = isTokenUser(user);
    if (isToken)
      this.#releaseToken = holdToken(loggedIn.tenant.engine, { user, disconnect: () => this.kill() });
    const client = {
      connectionId: this.id,
      clientName: isToken ? libsqlClient : this.#clientName,
      countsChangedRows: (attempt.capabilities & capability.foundRows) === 0,
    };
    const session = new Session(this.#host, { ...loggedIn, ...client, ...proxied });
    this.#session = session;
    await session.useTenantDefaults();
    this.#collation = claim?.collation ?? attempt.collation ?? this.#collation;
    if (claim?.tenantName !== undefined) session.parts.state.databases.reachedAs(claim.tenantName);
    if (attempt.schema !== null) await session.useSchema(attempt.schema);
    session.settings.useLoginCollation(this.#collation);
    if (claim === undefined) this.#channel.payloadBytesMax = this.#host.limits.statementBytesMax;
    const channel = this.#proxy ?? this.#channel;
    this.#commands = new ConnectionCommands({
      channel,
      writer: this.#host.writer,
      session,
      token: isToken ? new TokenSession(session, this.#host) : undefined,
      capabilities: attempt.capabilities,
      resultBytesMax: this.#host.limits.resultBytesMax,
      statistics: () => this.#host.statistics(),
    });
    this.#running = new RunningStatement(session, this.#host.slowLog, this.#host.clock);
    session.watcher = this.#running;
    this.#proxy?.attach(session, this.#commands);
    this.#capabilities = attempt.capabilities;
    return session.statusFlags;
  }

  #sendOk(sequence: number, status: number): Promise<void> | undefined {
    const { writer } = this.#host;
    encodeOk(writer.start(sequence), { changes: 0, lastInsertId: 0, info: '', status, warnings: 0 });
    return (this.#proxy ?? this.#channel).send(writer.take());
  }

  async #serve(): Promise<void> {
    for (;;) {
      if (this.#over !== undefined) this.#endWith(this.#over);
      if (this.#draining) this.#endIfDrained();
      const packet = await this.#channel.next();
      if (packet === undefined) return;
      this.#lastActive = this.#host.clock.now();
      this.#running?.beginCommand(this.#lastActive);
      const code = packet.payload[0];
      if (code === command.quit) return;
      try {
        if (code === command.changeUser && this.#proxy === undefined) {
          if (!(await this.#changeUser(packet))) return;
        } else if (code === command.processKill) {
          await this.#commands?.serve({ ...packet, payload: killQueryOf(packet.payload) });
        } else {
          this.#command = code === command.query ? 'Query' : 'Execute';
          const turn = this.#turnFor(code);
          if (turn !== undefined) {
            await turn;
            if (this.#channel.closed) return;
          }
          await (this.#proxy ?? this.#commands)?.serve(packet);
        }
      } catch (error) {
        await this.#refuse(error, packet);
      }
      this.#lastActive = this.#host.clock.now();
      this.#running?.end(this.#lastActive);
    }
  }

  /** A statement in a transaction does not wait, since it may hold the tenant's writer. */
  #turnFor(code: number | undefined): Promise<void> | undefined {
    const isStatement = code === command.query || code === command.statementExecute;
    return isStatement && this.#session?.inTransaction === false
      ? this.#session.owner.tenant.pace?.()
      : undefined;
  }

  /** Sends the error to the client. The connection stays open, unless the session must close. */
  async #refuse(error: unknown, packet: Packet): Promise<void> {
    const numbered = error instanceof NumberedError;
    const cause = numbered ? error.cause : error;
    this.#note(cause);
    this.#running?.end(this.#host.clock.now(), cause);
    const sequence = numbered ? error.sequence : packet.sequence + 1;
    if (this.#proxy !== undefined) return this.#proxy.fail(cause, sequence, numbered ? error : undefined);
    if (this.#commands === undefined) encodeError(this.#host.writer.start(sequence), cause);
    else this.#commands.encodeError(sequence, cause);
    if (this.#session?.mustClose === true) this.#channel.end(this.#host.writer.take());
    else await this.#channel.send(this.#host.writer.take());
  }

  /** Works like a new login on the same socket. A refusal closes the connection, as in MySQL. */
  #changeUser(packet: Packet): Promise<boolean> {
    const change = decodeChangeUser(packet.payload, this.#capabilities);
    this.#leave();
    return this.#login(handshake => handshake.changeUser(change, this.#capabilities, packet.sequence + 1));
  }

  /** Handles an unreadable packet. The bytes that follow it cannot be trusted either. */
  #fail(error: unknown): void {
    this.#note(error);
    if (this.#proxy !== undefined) return this.destroy();
    const { writer } = this.#host;
    // A logged-in client expects a command response: the first packet after its own, with SQLSTATE.
    if (this.#session === undefined) encodeEarlyError(writer.start(0), error);
    else encodeError(writer.start(1), error);
    this.#channel.end(this.#host.writer.take());
  }

  #note(error: unknown): void {
    this.#host.observer?.failed(error);
    if (isFatal(error)) this.#host.onFatal(error);
    else if (!isObError(error)) this.#host.logger.error({ error, connection: this.id }, 'a statement failed');
  }

  #leave(): void {
    const session = this.#session;
    const tenant = this.#tenant;
    this.#session = undefined;
    this.#commands = undefined;
    this.#tenant = undefined;
    this.#releaseToken?.();
    if (tenant !== undefined) this.#host.leave(tenant);
    // `close` never rejects; a statement still running ends by itself or with the session.
    if (session !== undefined) void session.close();
  }

  #closed(): void {
    this.#leave();
    this.#host.closed(this);
  }
}
