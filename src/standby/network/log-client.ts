/**
 * Connects to a remote site's log server and logs in. Nothing from the server is trusted until it proves that
 * it holds the user's verifier. If neither a pin nor a CA identifies the server, the login does: its proofs
 * cover the TLS connection's binding, which the server compares with its own.
 */
import type { NetAddress } from '../../base/address.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { RoleEpoch } from '../../base/scalars.ts';
import { drawNonce, transcriptOf } from '../../codec/handshake-transcript.ts';
import type { Hello, PeerDescription, PeerMessage } from '../../codec/peer-message.ts';
import { deriveScramKeys, type ScramKeys } from '../../codec/scram.ts';
import type { Clock } from '../../platform/clock.ts';
import type { ClientTls, Connection, Net } from '../../platform/net.ts';
import type { Random } from '../../platform/random.ts';
import { peerHandshakeTimeoutMs } from '../limits.ts';
import {
  addressRefusal,
  answerChallenge,
  challengeProblem,
  keysFitChallenge,
  type PeerCredential,
  peerVersionMax,
  peerVersionMin,
} from './handshake.ts';
import { notConnected, notLoggedIn, shown } from './login-failure.ts';
import { PeerChannel } from './peer-channel.ts';
import { PeerConnection, peerError } from './peer-connection.ts';
import type { Tunnel } from './tunnel.ts';

export interface PeerConnectOptions {
  readonly net: Net;
  readonly clock: Clock;
  readonly random: Random;
  readonly address: NetAddress;
  readonly tls?: ClientTls;
  /** The identity of this side. */
  readonly cluster: string;
  readonly site: string;
  /** This site's peer address as host:port, or null. */
  readonly advertise: string | null;
  readonly localTenant: string;
  /** The tenant's name at the remote site. */
  readonly tenant: string;
  /** The tenant is known to be at another site than this one. */
  readonly isRemote?: boolean;
  readonly credential: PeerCredential;
  /** The expected incarnation. Null accepts any, for a standby that is being created. */
  readonly incarnation: string | null;
  /** The highest role epoch known here. Sending it fences a primary with a lower one. */
  readonly knownEpoch: RoleEpoch;
  readonly timeoutMs?: number;
  /** Returns true if nothing waits for this login, so that it should not wake a dormant tenant. */
  readonly mayWait?: () => boolean;
  /** Returns the tunnel that a login at that address should use, if any. */
  readonly tunnelTo?: (address: NetAddress) => Tunnel | null;
  /** The connection will carry log, so a login in the tunnel only tests whether the server accepts it. */
  readonly carriesLog?: boolean;
  /** Called with the server's identity once it is authenticated. */
  readonly onPeer?: (peer: { readonly site: string; readonly cluster: string }) => void;
}

/** Deriving keys is slow by design, and a role change logs in many times with the same password. */
const derivedKeys = new WeakMap<PeerCredential, ScramKeys>();

/** Buffers the messages of a login for a single reader. */
class LoginInbox {
  #arrived: { message: PeerMessage; payload: Uint8Array }[] = [];
  #failure: ObError | null = null;
  #wake: (() => void) | null = null;

  push(message: PeerMessage, payload: Uint8Array): void {
    this.#arrived.push({ message, payload });
    this.#wake?.();
  }

  fail(error: ObError): void {
    this.#failure ??= error;
    this.#wake?.();
  }

  /** Passes the messages that followed the login, and any close, to the connection. */
  handOver(connection: PeerConnection): void {
    for (const { message } of this.#arrived.splice(0)) connection.channel.received(null, message);
    if (this.#failure !== null) connection.channel.lost(null, this.#failure);
  }

  async take(): Promise<{ message: PeerMessage; payload: Uint8Array }> {
    for (;;) {
      const next = this.#arrived.shift();
      if (next !== undefined) return next;
      if (this.#failure !== null) throw this.#failure;
      await new Promise<void>(resolve => {
        this.#wake = resolve;
      });
      this.#wake = null;
    }
  }
}

/**
 * Throws OBS_PEER_UNREACHABLE, OBS_PEER_TIMEOUT or OBS_PEER_CLOSED if there was no response. Otherwise throws
 * OBS_PEER_TLS, OBS_PEER_BROKE_OFF, OBS_PEER_ACCESS_DENIED, OBS_PEER_NO_SUCH_TENANT, OBS_PEER_VERSION,
 * OBS_PEER_INCARNATION, OBS_PEER_ADDRESS_LOCAL, OBS_PEER_PROTOCOL or the server's refusal.
 */
export async function connectPeer(options: PeerConnectOptions): Promise<PeerConnection> {
  const { net, clock, address, tls, timeoutMs = peerHandshakeTimeoutMs } = options;
  const deadline = clock.now() + timeoutMs;
  let leftMs = timeoutMs;
  const tunnel = options.tunnelTo?.(address) ?? null;
  if (tunnel !== null) {
    try {
      const tunnelled = await logInOn(tunnel.connect(), options);
      if (options.carriesLog !== true) return tunnelled;
      tunnelled.close();
    } catch (error) {
      // The loss of a shared connection says nothing about the site.
      leftMs = Math.floor(deadline - clock.now());
      if (tunnel.isOpen || !isObError(error) || leftMs <= 0) throw error;
    }
  }
  const connection = await net
    .connect(address, { timeoutMs: leftMs, ...(tls === undefined ? {} : { tls }) })
    .catch((error: unknown) => {
      throw notConnected(address, error);
    });
  return logInOn(connection, options);
}

async function logInOn(connection: Connection, options: PeerConnectOptions): Promise<PeerConnection> {
  const { clock, address, timeoutMs = peerHandshakeTimeoutMs } = options;
  const inbox = new LoginInbox();
  let peerConnection: PeerConnection | null = null;
  const channel = new PeerChannel(
    connection,
    {
      onMessage: (message, payload) => {
        if (peerConnection !== null) peerConnection.channel.received(null, message);
        else inbox.push(message, payload);
      },
      onClosed: error => {
        if (peerConnection !== null) peerConnection.channel.lost(null, error);
        else inbox.fail(error);
      },
    },
    clock,
  );
  const timer = clock.after(timeoutMs, () =>
    channel.close(new ObError('OBS_PEER_TIMEOUT', { address: shown(address), what: 'the login', timeoutMs })),
  );
  try {
    const beganAt = clock.now();
    const peer = await login(options, channel, inbox);
    options.onPeer?.(peer);
    peerConnection = new PeerConnection(channel, clock, peer, clock.now() - beganAt);
    inbox.handOver(peerConnection);
    return peerConnection;
  } catch (error) {
    channel.close(
      isObError(error)
        ? error
        : new ObError('OBS_PEER_CLOSED', { address: shown(address), why: 'the login failed' }),
    );
    if (!isObError(error)) throw error;
    throw notLoggedIn(options, error, channel.receivedBytes > 0);
  } finally {
    timer.cancel();
  }
}

async function login(
  options: PeerConnectOptions,
  channel: PeerChannel,
  inbox: LoginInbox,
): Promise<PeerDescription> {
  const { credential, address } = options;
  const hello: Hello = {
    versionMin: peerVersionMin,
    versionMax: peerVersionMax,
    cluster: options.cluster,
    site: options.site,
    address: options.advertise,
    localTenant: options.localTenant,
    tenant: options.tenant,
    user: credential.user,
    incarnation: options.incarnation,
    knownEpoch: options.knownEpoch,
    nonce: drawNonce(options.random),
    binding: channel.binding,
    ...(options.isRemote === true ? { isRemote: true } : {}),
    ...(options.mayWait?.() === true ? { mayWait: true } : {}),
  };
  const protocolProblem = (what: string): ObError =>
    new ObError('OBS_PEER_PROTOCOL', { address: shown(address), what });
  const denied = (): ObError =>
    new ObError('OBS_PEER_ACCESS_DENIED', {
      user: credential.user,
      tenant: options.tenant,
      address: shown(address),
    });

  const helloPayload = channel.send({ kind: 'hello', ...hello });
  const { message: challenge, payload: challengePayload } = await inbox.take();
  if (challenge.kind === 'error') throw refusal(challenge, shown(address));
  if (challenge.kind !== 'challenge')
    throw protocolProblem(`expected a challenge, got a ${challenge.kind} message`);
  const wrong = challengeProblem(hello, challenge);
  if (wrong !== undefined) throw protocolProblem(`invalid challenge: ${wrong}`);

  let keys: ScramKeys;
  if (credential.kind === 'password') {
    const known = derivedKeys.get(credential);
    keys =
      known !== undefined && keysFitChallenge(known, challenge)
        ? known
        : await deriveScramKeys(
            credential.password,
            Buffer.from(challenge.salt, 'base64'),
            challenge.iterations,
          );
    derivedKeys.set(credential, keys);
  } else {
    // Keys that do not fit were learned before a password change, and are no longer valid.
    if (!keysFitChallenge(credential, challenge)) throw denied();
    keys = credential;
  }
  const answer = answerChallenge(keys, transcriptOf(helloPayload, challengePayload));
  channel.send({ kind: 'proof', nonce: challenge.nonce, proof: answer.proof });

  const { message: welcome } = await inbox.take();
  if (welcome.kind === 'error') throw refusal(welcome, shown(address));
  if (welcome.kind !== 'welcome') throw protocolProblem(`expected a welcome, got a ${welcome.kind} message`);
  if (!answer.isServer(welcome.signature))
    throw protocolProblem('invalid server signature in the welcome message');
  channel.sealWith(answer.channelKeys, 'client');
  channel.verifyWith(answer.channelKeys, 'server');
  const { message: described } = await inbox.take();
  if (described.kind === 'error') throw refusal(described, shown(address));
  if (described.kind !== 'described')
    throw protocolProblem(`unexpected ${described.kind} message after login`);
  const unreachable = addressRefusal(described.peer, channel);
  if (unreachable !== undefined) throw unreachable;
  return described.peer;
}

/** The server's refusal, with the address this side used for it. */
function refusal(message: Extract<PeerMessage, { kind: 'error' }>, address: string): ObError {
  return peerError({ ...message, details: { ...message.details, address } });
}
