/**
 * Life cycle of one client connection at the proxy: the handshake, then one command at a time. It keeps the
 * prepared statements, answers SHOW PROXY…, and hands every other command to its `RoutedSession`.
 */
import type { Socket } from 'node:net';
import { isLoopback } from '../base/address.ts';
import { catalogue } from '../base/catalogue.ts';
import { isObError, ObError } from '../base/errors.ts';
import { isTokenUser } from '../base/tenant-token.ts';
import { classifiedBytesMax, classify, ofKind } from '../client/retry-rules.ts';
import type { Target } from '../client/routing.ts';
import { encodeError, errorNumberOf } from '../mysql/answers.ts';
import { ByteReader } from '../mysql/byte-reader.ts';
import { decodeChangeUser, parseLoginName } from '../mysql/handshake.ts';
import { killQueryOf } from '../mysql/kill-command.ts';
import { hasWholeTransaction, libsqlCommand, libsqlTextOf } from '../mysql/libsql-command.ts';
import { loginBytesMax, loginTimeoutMs, longDataBytesMax } from '../mysql/limits.ts';
import { PacketChannel } from '../mysql/packet-channel.ts';
import type { Packet } from '../mysql/packet-reader.ts';
import { encodeResultSet } from '../mysql/result-set.ts';
import {
  accessDenied,
  type HandshakeOptions,
  isEmptyScramble,
  type LoginAttempt,
  ServerHandshake,
} from '../mysql/server-handshake.ts';
import { capability, command, packetPartBytes } from '../mysql/wire-constants.ts';
import { peerUid } from '../platform/socket-owner.ts';
import { droppedReason, RoutedSession } from './routed-session.ts';
import type { SessionOptions, SessionSnapshot } from './session-types.ts';
import { earlyLogin, haveSameStatus } from './early-login.ts';
import { type Shown, type ShownRows, shownBy } from './show-proxy.ts';
import type { TenantWatch } from './tenant-watch.ts';
import { quitReason } from './traffic-recorder.ts';

export interface ConnectionSnapshot {
  readonly session: SessionSnapshot;
  readonly hasSetOption: boolean;
}

/** Sends a connection to another worker, and destroys this process's socket afterwards. */
export type HandOver = (snapshot: ConnectionSnapshot, socket: Socket) => void;

/** What a connection needs of its worker. */
export interface ConnectionHost {
  readonly options: SessionOptions;
  readonly handshake: HandshakeOptions;
  /** Undefined: there is no such tenant. Throws OBS_PROXY_AMBIGUOUS_TENANT. */
  find(tenant: string, cluster: string | null): Promise<Target | undefined>;
  /** Whether a login that is refused now may be valid for a tenant that is still on its way. */
  awaitsTenants(): boolean;
  watch(identity: string): TenantWatch;
  /** Called when a session has left the watch. */
  unwatch(watch: TenantWatch): void;
  loggedIn(connection: ClientConnection): void;
  closed(connection: ClientConnection): void;
  show(what: Shown, session: RoutedSession): Promise<ShownRows>;
}

const settingCommand = ofKind('protocol', 'none');
const protocolCommand = { ...settingCommand, keepsSettings: true };

export class ClientConnection {
  readonly id: number;
  session: RoutedSession | undefined;
  readonly #host: ConnectionHost;
  readonly #channel: PacketChannel;
  #isDraining = false;
  #handOver: HandOver | undefined;
  #isHandedOver = false;
  /** True while the next packet is a command, and not part of a login. */
  #awaitsCommand = false;
  #tenant = '';
  #endReason: string | undefined;
  /** The client has sent COM_SET_OPTION, which can enable multi-statement queries. */
  #hasSetOption = false;
  #collation: number | undefined;
  #clientName: string | undefined;
  #firstChallenge: string | undefined;

  constructor(id: number, socket: Socket, host: ConnectionHost) {
    this.id = id;
    this.#host = host;
    this.#channel = new PacketChannel(socket, {
      payloadBytesMax: loginBytesMax,
      clock: host.options.clock,
      onClose: () => {
        this.#leave();
        host.closed(this);
        if (this.#isHandedOver) return;
        const reason = this.#endReason ?? 'the client closed the connection';
        host.options.recorder.disconnected({ tenant: this.#tenant, connection: id, client, reason });
      },
    });
    const client = this.#channel.remoteAddress;
  }

  get isIdle(): boolean {
    return this.#channel.idle;
  }

  /** The connection's whole life, or its rest if another worker has handed it over. Never rejects. */
  async run(snapshot?: ConnectionSnapshot): Promise<void> {
    try {
      if (snapshot !== undefined) this.#restore(snapshot);
      else if (!(await this.#login(handshake => handshake.connect(this.id)))) return;
      await this.#serve();
    } catch (error) {
      this.#endReason ??= 'the client sent an invalid or oversized packet';
      // A packet that cannot be read: what follows it cannot be trusted either.
      this.#channel.end(this.#encodeError(error, 1));
    } finally {
      this.#channel.end();
      this.#leave();
    }
  }

  /** Closes or hands over the connection between transactions. TLS keys cannot leave the process. */
  drain(handOver?: HandOver): void {
    this.#isDraining = true;
    this.#handOver = handOver;
    if (this.#channel.idle && (handOver === undefined || this.#awaitsCommand)) this.#endIfDrained();
  }

  destroy(reason: string): void {
    if (this.#isHandedOver) return;
    this.#endReason ??= reason;
    this.#channel.destroy();
  }

  #endIfDrained(): void {
    const { session } = this;
    if (this.#channel.closed || session?.inTransaction === true) return;
    if (session === undefined || this.#handOver === undefined || this.#channel.encrypted) {
      this.#endReason ??= this.#handOver === undefined ? 'the proxy stopped' : 'the proxy restarted (TLS)';
      this.#channel.end(this.#encodeError(new ObError('OBS_SQL_SERVER_SHUTDOWN'), 0));
      return;
    }
    const socket = session.canMove ? this.#channel.detach() : undefined;
    if (socket === undefined) return;
    this.#isHandedOver = true;
    this.#handOver({ session: session.snapshot(), hasSetOption: this.#hasSetOption }, socket);
  }

  #restore({ session, hasSetOption }: ConnectionSnapshot): void {
    const watch = this.#host.watch(session.login.target.identity);
    this.session = new RoutedSession(this.#host.options, this.#channel, watch, session.login);
    this.session.restore(session);
    this.#hasSetOption = hasSetOption;
    // A later COM_CHANGE_USER may omit the collation, and never names the driver.
    this.#collation = session.login.collation;
    this.#clientName = session.login.client.clientName;
    this.#host.loggedIn(this);
  }

  async #login(begin: (handshake: ServerHandshake) => Promise<LoginAttempt | undefined>): Promise<boolean> {
    const { clock, writer } = this.#host.options;
    const handshake = new ServerHandshake(this.#channel, writer, this.#host.handshake);
    const timer = clock.after(loginTimeoutMs, () => this.destroy('the login timed out'));
    let refusal = (packet: Buffer): Buffer => packet;
    try {
      const attempt = await begin(handshake).finally(() => timer.cancel());
      if (attempt !== undefined) refusal = this.#refusalOf(attempt);
      const session = attempt === undefined ? undefined : await this.#enter(attempt);
      if (attempt === undefined || session === undefined) return false;
      const opening = this.#open(session, attempt);
      const early = await earlyLogin(this.#host.options, session, opening);
      if (early !== undefined) this.#channel.payloadBytesMax = early.statementBytesMax;
      const { failed, packet: response } = early === undefined ? await opening : { ...early, failed: false };
      const packet = failed ? refusal(response) : response;
      if (failed) this.#endReason ??= `the login failed with error ${errorNumberOf(packet)}`;
      else await handshake.confirm(attempt);
      packet[3] = handshake.nextSequence;
      await this.#channel.send(packet);
      if (!failed) this.#host.loggedIn(this);
      return early === undefined ? !failed : await this.#finishLogin(opening, packet);
    } catch (error) {
      const packet = refusal(this.#encodeError(error, handshake.nextSequence));
      packet[3] = handshake.nextSequence;
      this.#endReason ??= `the login failed with error ${errorNumberOf(packet)}`;
      this.#channel.end(packet);
      return false;
    }
  }

  /**
   * Call as a login begins. While tenants are awaited, the proxy's own denial and a server's become the same
   * transient error, so that it does not show whether the tenant exists.
   */
  #refusalOf({ name }: LoginAttempt): (packet: Buffer) => Buffer {
    const wasAwaiting = this.#host.awaitsTenants();
    return packet =>
      errorNumberOf(packet) === catalogue.OBS_SQL_ACCESS_DENIED.mysql.number &&
      parseLoginName(name).tenant !== 'sys' &&
      (wasAwaiting || this.#host.awaitsTenants())
        ? this.#encodeError(new ObError('OBS_SQL_LOGIN_UNDECIDED'), 0)
        : packet;
  }

  /**
   * A site that is down keeps its route to a dropped tenant, and the route of a new tenant of that name may
   * arrive only after the login. So a login whose tenant turns out to be gone looks the name up once more.
   */
  async #open(
    session: RoutedSession,
    attempt: LoginAttempt,
    isRepeat = false,
  ): ReturnType<RoutedSession['open']> {
    try {
      return await session.open(attempt.schema);
    } catch (error) {
      if (!isObError(error, 'OBS_PROXY_TENANT_DROPPED')) throw error;
      this.#leave();
      const next = isRepeat ? undefined : await this.#enter(attempt);
      if (next === undefined) throw accessDenied(attempt, this.#channel.remoteAddress);
      return this.#open(next, attempt, true);
    }
  }

  /** After an early response, the client takes a failure for the response to its first command. */
  async #finishLogin(opening: ReturnType<RoutedSession['open']>, answered: Buffer): Promise<boolean> {
    const result = await opening.catch((error: unknown) => ({
      failed: true,
      packet: this.#encodeError(error, 1),
    }));
    if (!result.failed && haveSameStatus(result.packet, answered)) return true;
    const packet = result.failed
      ? result.packet
      : this.#encodeError(new ObError('OBS_SQL_LOGIN_OUTDATED'), 1);
    this.#endReason ??= `the login failed with error ${errorNumberOf(packet)}`;
    // There is no packet if the client has left.
    if (!this.#channel.closed) packet[3] = 1;
    this.#channel.end(packet);
    return false;
  }

  async #enter(attempt: LoginAttempt): Promise<RoutedSession | undefined> {
    const { user, tenant, cluster } = parseLoginName(attempt.name);
    const { remoteAddress: address, encrypted } = this.#channel;
    // No password gives a longer scramble, and the session would keep it.
    const target = attempt.scramble.length > 32 ? undefined : await this.#find(user, tenant, cluster);
    if (target === undefined) throw accessDenied(attempt, address);
    const isProxyOwner = isEmptyScramble(attempt.scramble) && isLoopback(address) && (await this.#isOwner());
    if (this.#channel.closed) return undefined;
    this.#clientName ??= attempt.clientName;
    const client = {
      clientName: this.#clientName,
      tenantName: tenant,
      firstChallenge: this.#firstChallenge,
      connectionId: this.id,
      address,
      encrypted,
      isProxyOwner,
      plugin: attempt.challenge.plugin,
      challenge: Buffer.from(attempt.challenge.bytes).toString('base64'),
      scramble: attempt.scramble.toString('base64'),
    };
    this.#collation = attempt.collation ?? this.#collation;
    const login = {
      user,
      tenant,
      target,
      capabilities: attempt.capabilities,
      collation: this.#collation,
      client,
    };
    this.session = new RoutedSession(
      this.#host.options,
      this.#channel,
      this.#host.watch(target.identity),
      login,
    );
    return this.session;
  }

  /** A libSQL client shows every denial as a wrong token, but an ambiguous name says nothing of that. */
  async #find(user: string, tenant: string, cluster: string | null): Promise<Target | undefined> {
    try {
      return await this.#host.find(tenant, cluster);
    } catch (error) {
      if (!isTokenUser(user) || !isObError(error, 'OBS_PROXY_AMBIGUOUS_TENANT')) throw error;
      throw new ObError('OBS_PROXY_NAME_CONFLICT', { tenant }, error);
    }
  }

  /** A server that trusts the proxy's process without a password may trust such a client too. */
  async #isOwner(): Promise<boolean> {
    const uid = await peerUid(this.#channel.ends);
    return uid === 0 || uid === process.getuid?.();
  }

  async #serve(): Promise<void> {
    const { clock, recorder } = this.#host.options;
    for (;;) {
      if (this.#isDraining) this.#endIfDrained();
      this.#awaitsCommand = true;
      const packet = await this.#channel.next();
      this.#awaitsCommand = false;
      const { session } = this;
      if (packet === undefined || session === undefined) return;
      const kind = packet.payload[0];
      if (kind === command.quit) {
        this.#endReason ??= quitReason;
        return;
      }
      if (packet.sequence !== Math.floor(packet.payload.length / packetPartBytes))
        throw new ObError('OBS_SQL_PACKETS_OUT_OF_ORDER');
      session.sequence = packet.sequence + 1;
      session.error = null;
      const began = clock.now();
      try {
        await this.#command(session, packet);
      } catch (error) {
        const response = this.#encodeError(error, session.sequence);
        session.error = errorNumberOf(response);
        await this.#channel.send(response);
        if (isObError(error, 'OBS_PROXY_TENANT_DROPPED')) session.endReason = droppedReason;
      }
      const isFailedPrepare = kind === command.statementPrepare && session.error !== null;
      if (
        kind === command.query ||
        kind === command.statementExecute ||
        kind === libsqlCommand ||
        isFailedPrepare
      )
        recorder.statement(session, packet.payload, clock.now() - began, session.error);
      if (session.endReason !== undefined) return;
    }
  }

  #command(session: RoutedSession, packet: Packet): Promise<void> | undefined {
    const { payload } = packet;
    const { statements } = session;
    switch (payload[0]) {
      case command.query:
        return this.#query(session, payload);
      case libsqlCommand: {
        this.#host.options.counters.statements++;
        const text = libsqlTextOf(payload).toString('latin1', 0, classifiedBytesMax + 1);
        // A libSQL statement that commits implicitly cannot also begin a transaction.
        const { kind, effect = 'enclosed' } = hasWholeTransaction(payload)
          ? ofKind('other', 'write')
          : classify(text, false);
        // No read goes to a replica: a libSQL client's own writes were made in other sessions.
        return session.run({ bytes: this.#framed(payload), classification: ofKind(kind, effect) });
      }
      case command.processKill:
        return this.#query(session, killQueryOf(payload));
      case command.statementExecute:
      case command.statementReset:
        return this.#useStatement(session, payload);
      case command.statementPrepare:
        statements.mustHaveRoom(payload.length);
        return session.run(
          { bytes: this.#framed(payload), classification: protocolCommand },
          (link, response) =>
            statements.add(link, payload.subarray(1), classify(textOf(payload), false), response),
        );
      case command.statementSendLongData:
        statements.addLongData(payload);
        return undefined;
      case command.statementClose: {
        const statement = statements.find(payload);
        if (statement !== undefined) session.closeStatement(statement);
        return undefined;
      }
      case command.resetConnection:
        return session.run({ bytes: this.#framed(payload), classification: ofKind('rollback') }, () =>
          session.wasReset(),
        );
      case command.changeUser:
        return this.#changeUser(session, packet);
      case command.setOption:
        this.#hasSetOption = true;
        return session.run({ bytes: this.#framed(payload), classification: settingCommand });
      case command.initDb:
        return session.run({ bytes: this.#framed(payload), classification: settingCommand });
      case command.ping:
      case command.fieldList:
      case command.statistics:
      case command.statementFetch:
        return session.run({ bytes: this.#framed(payload), classification: protocolCommand });
      default:
        // Also keeps a client from sending the proxy's own commands.
        throw new ObError('OBS_SQL_UNKNOWN_COMMAND', { command: payload[0] ?? 'none' });
    }
  }

  #query(session: RoutedSession, payload: Buffer): Promise<void> | undefined {
    const { counters } = this.#host.options;
    const text = textOf(payload);
    const shown = shownBy(text);
    counters.statements++;
    const mayBeSeveral =
      this.#hasSetOption || (session.login.capabilities & capability.multiStatements) !== 0;
    if (shown === undefined)
      return session.run({ bytes: this.#framed(payload), classification: classify(text, mayBeSeveral) });
    return this.#show(shown, session);
  }

  async #show(what: Shown, session: RoutedSession): Promise<void> {
    const { writer } = this.#host.options;
    const rows = await this.#host.show(what, session);
    encodeResultSet(writer.start(session.sequence), rows, 'text', {
      capabilities: session.login.capabilities,
      schema: '',
      status: session.statusFlags,
      warnings: 0,
    });
    return this.#channel.send(writer.take());
  }

  async #useStatement(session: RoutedSession, payload: Buffer): Promise<void> {
    const { statements } = session;
    const executes = payload[0] === command.statementExecute;
    const statement = statements.find(payload);
    if (statement === undefined) {
      const id = new ByteReader(payload, 1).u32('statement id');
      const name = executes ? 'mysqld_stmt_execute' : 'mysqld_stmt_reset';
      throw new ObError('OBS_SQL_UNKNOWN_PREPARED', { statement: id, command: name });
    }
    try {
      if (executes) this.#host.options.counters.statements++;
      else statements.dropLongData(statement);
      if (statement.longData === null) throw new ObError('OBS_SQL_LONG_DATA', { max: longDataBytesMax });
      const binds = executes && statements.bind(statement, payload);
      const classification = executes ? statement.classification : protocolCommand;
      await session.run({ bytes: this.#framed(payload), classification, statement, binds });
    } finally {
      statements.dropLongData(statement);
    }
  }

  /** As a new login on the same socket; a refused one ends the connection, as MySQL does. */
  async #changeUser(
    { login: { capabilities, client } }: RoutedSession,
    { payload, sequence }: Packet,
  ): Promise<void> {
    const change = decodeChangeUser(payload, capabilities);
    this.#firstChallenge = client.firstChallenge ?? client.challenge;
    this.#leave();
    if (!(await this.#login(handshake => handshake.changeUser(change, capabilities, sequence + 1))))
      this.#channel.end();
  }

  #framed(payload: Buffer): Buffer {
    return this.#host.options.writer.start(0).begin().bytes(payload).end().take();
  }

  #encodeError(error: unknown, sequence: number): Buffer {
    const { logger, writer } = this.#host.options;
    if (!isObError(error)) logger.error({ error: String(error), connection: this.id }, 'a command failed');
    encodeError(writer.start(sequence), error);
    return writer.take();
  }

  #leave(): void {
    const { session } = this;
    if (session === undefined) return;
    this.session = undefined;
    this.#tenant = session.login.tenant;
    this.#endReason ??= session.endReason;
    session.close();
    this.#host.unwatch(session.watch);
  }
}

/** Keywords are ASCII in every character set. One extra byte shows that a text is too long to classify. */
const textOf = (payload: Buffer): string => payload.toString('latin1', 1, classifiedBytesMax + 2);
