/**
 * The server's side of the connection phase, up to the client's answer to a challenge: greeting, TLS and the
 * choice of an authentication method. The server and the proxy both use it; neither password checks nor
 * timeouts happen here.
 */
import type { SecureContext } from 'node:tls';
import { isLoopback } from '../base/address.ts';
import { ObError } from '../base/errors.ts';
import type { Random } from '../platform/random.ts';
import {
  type AuthenticationPlugin,
  authenticationPlugins,
  type ChangeUserPacket,
  challengeBytes,
  decodeLogin,
  encodeAuthSwitch,
  encodeFastAuthSuccess,
  encodeGreeting,
} from './handshake.ts';
import { loginBytesMax } from './limits.ts';
import type { PacketChannel } from './packet-channel.ts';
import type { Packet } from './packet-reader.ts';
import type { PacketWriter } from './packet-writer.ts';
import { type ProxyTokens, proxyPlugin } from './proxy-login.ts';
import { capability, serverCapabilities } from './wire-constants.ts';

export interface HandshakeOptions {
  readonly random: Random;
  readonly serverVersion: string;
  readonly plugin: AuthenticationPlugin;
  /** Null if TLS is not offered. */
  readonly secureContext: SecureContext | null;
  /** Refuses a login without TLS, except over loopback. */
  readonly tlsRequired: boolean;
  /** Verifies logins that name `proxyPlugin`. Without this key, they need a password like any other login. */
  readonly proxyKey?: string;
  readonly proxyTokens?: ProxyTokens | undefined;
}

export interface Challenge {
  readonly plugin: AuthenticationPlugin;
  readonly bytes: Uint8Array;
}

/** Who a client says it is, and its proof. Nothing in it has been verified. */
export interface LoginAttempt {
  readonly name: string;
  readonly schema: string | null;
  readonly challenge: Challenge;
  readonly scramble: Buffer;
  /** `scramble` is a proxy's signed claim. */
  readonly fromProxy: boolean;
  /** The capabilities that both sides support. */
  readonly capabilities: number;
  /** COM_CHANGE_USER may omit it, and then keeps that of the connection. */
  readonly collation?: number | undefined;
  /** The driver's `_client_name`. Only the first login has it. */
  readonly clientName?: string | undefined;
}

/**
 * The plugin to switch to, or undefined if the client's scramble answers the challenge as it stands. A client
 * whose own default we know is asked again in its way; any other is asked for the plugin that was offered.
 */
export function pluginToSwitchTo(
  offered: AuthenticationPlugin,
  clientPlugin: string | null,
): AuthenticationPlugin | undefined {
  if (clientPlugin === null || clientPlugin === offered) return undefined;
  return authenticationPlugins.find(plugin => plugin === clientPlugin) ?? offered;
}

/** caching_sha2_password sends a single NUL for an empty password. */
export const isEmptyScramble = (scramble: Uint8Array): boolean =>
  scramble.length === 0 || (scramble.length === 1 && scramble[0] === 0);

/** The one error for every login that fails, whatever the cause. */
export const accessDenied = ({ name, scramble }: LoginAttempt, host: string): ObError =>
  new ObError('OBS_SQL_ACCESS_DENIED', {
    user: name,
    host,
    password: isEmptyScramble(scramble) ? 'NO' : 'YES',
  });

/** Throws OBS_SQL_TLS_REQUIRED for plain text from another machine, where the port refuses that. */
export function mustBePrivate({ tlsRequired }: HandshakeOptions, address: string, encrypted: boolean): void {
  if (tlsRequired && !encrypted && !isLoopback(address)) throw new ObError('OBS_SQL_TLS_REQUIRED');
}

/** Clients treat the challenge as text: no NUL, and no `$`, which MySQL's own servers avoid too. */
const challengeOf = (random: Random): Uint8Array =>
  random.bytes(challengeBytes).map(byte => {
    const character = 1 + (byte % 127);
    return character === 0x24 ? 0x25 : character;
  });

export class ServerHandshake {
  readonly #channel: PacketChannel;
  readonly #writer: PacketWriter;
  readonly #options: HandshakeOptions;
  #bytesBefore = 0;
  /** The greeting is number 0, and each packet from either side adds one. */
  #sequence = 1;

  constructor(channel: PacketChannel, writer: PacketWriter, options: HandshakeOptions) {
    this.#channel = channel;
    this.#writer = writer;
    this.#options = options;
  }

  get nextSequence(): number {
    return this.#sequence;
  }

  /** A new connection. Undefined: the client left. Throws what the client must be told. */
  async connect(connectionId: number): Promise<LoginAttempt | undefined> {
    const { plugin, proxyKey, random, serverVersion } = this.#options;
    // Only the peer port hands over encrypted connections. It must not let clients bypass `sql.host`.
    const isPeerPort = this.#channel.encrypted;
    const secureContext = isPeerPort ? null : this.#options.secureContext;
    const challenge: Challenge = { plugin, bytes: challengeOf(random) };
    const offered = secureContext === null ? serverCapabilities : serverCapabilities | capability.ssl;
    encodeGreeting(this.#writer.start(0), {
      serverVersion,
      connectionId,
      challenge: challenge.bytes,
      capabilities: offered,
      plugin,
    });
    await this.#channel.send(this.#writer.take());
    let packet = await this.#next();
    if (packet === undefined) return undefined;
    let login = decodeLogin(packet.payload);
    if (login.kind === 'ssl-request') {
      if (secureContext === null) throw badHandshake('TLS is not enabled on this server');
      this.#channel.startTls(secureContext);
      packet = await this.#next();
      if (packet === undefined) return undefined;
      login = decodeLogin(packet.payload);
      if (login.kind === 'ssl-request') throw badHandshake('TLS is already active');
    }
    mustBePrivate(this.#options, this.#channel.remoteAddress, this.#channel.encrypted);
    const client = {
      name: login.user,
      schema: login.schema,
      capabilities: login.capabilities & offered,
      collation: login.collation,
      clientName: login.clientName,
    };
    const fromProxy = proxyKey !== undefined && login.plugin === proxyPlugin;
    if (isPeerPort && !fromProxy) throw badHandshake('only a proxy can log in at the peer port');
    const other = fromProxy ? undefined : pluginToSwitchTo(plugin, login.plugin);
    if (other !== undefined) return this.#switchTo(other, client);
    return { ...client, challenge, scramble: Buffer.from(login.scramble), fromProxy };
  }

  /**
   * COM_CHANGE_USER. Which challenge a client scrambles with here differs between clients, so each that can
   * is asked again with a new one.
   */
  async changeUser(
    change: ChangeUserPacket,
    capabilities: number,
    sequence: number,
  ): Promise<LoginAttempt | undefined> {
    this.#bytesBefore = this.#channel.receivedBytes;
    this.#sequence = sequence;
    if ((capabilities & capability.pluginAuth) === 0)
      throw badHandshake('the client cannot switch authentication methods');
    const plugin = authenticationPlugins.find(known => known === change.plugin) ?? this.#options.plugin;
    const { user: name, schema, collation } = change;
    return this.#switchTo(plugin, { name, schema, capabilities, collation });
  }

  /** The password was right. Sends what the client's method expects before the OK packet. */
  async confirm({ challenge, scramble }: LoginAttempt): Promise<void> {
    if (challenge.plugin !== 'caching_sha2_password' || isEmptyScramble(scramble)) return;
    encodeFastAuthSuccess(this.#writer.start(this.#sequence));
    this.#sequence++;
    await this.#channel.send(this.#writer.take());
  }

  async #switchTo(
    plugin: AuthenticationPlugin,
    client: Pick<LoginAttempt, 'name' | 'schema' | 'capabilities' | 'collation' | 'clientName'>,
  ): Promise<LoginAttempt | undefined> {
    const challenge: Challenge = { plugin, bytes: challengeOf(this.#options.random) };
    encodeAuthSwitch(this.#writer.start(this.#sequence), plugin, challenge.bytes);
    await this.#channel.send(this.#writer.take());
    const packet = await this.#next();
    if (packet === undefined) return undefined;
    return { ...client, challenge, scramble: Buffer.from(packet.payload), fromProxy: false };
  }

  async #next(): Promise<Packet | undefined> {
    const packet = await this.#channel.next();
    if (packet !== undefined) this.#sequence = packet.sequence + 1;
    if (this.#channel.receivedBytes - this.#bytesBefore > loginBytesMax)
      throw badHandshake('too many bytes before login');
    return packet;
  }
}

const badHandshake = (what: string): ObError =>
  new ObError('OBS_SQL_BAD_HANDSHAKE', { what, plugins: authenticationPlugins.join(' or ') });
