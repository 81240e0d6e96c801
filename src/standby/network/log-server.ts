/**
 * The listener for remote sites: authenticates each connection and hands it to a session.
 *
 * Unauthenticated connections are limited in number, frame size and duration, and nothing they send is acted
 * on. A report of a newer role epoch is trusted only after login, and is then passed to the tenant (W6). A
 * link counts as unauthenticated until a session has moved to it, and a tunnel until a login inside it has
 * succeeded.
 */
import type { NetAddress } from '../../base/address.ts';
import { refuseEpochLeap } from '../../base/epoch-leap.ts';
import { isFatal, ObError } from '../../base/errors.ts';
import { isLeaderless } from '../../base/silence.ts';
import { drawNonce, transcriptOf } from '../../codec/handshake-transcript.ts';
import { peerHandshakeFrameBytesMax } from '../../codec/limits.ts';
import type {
  Challenge,
  Hello,
  PeerDescription,
  PeerMessage,
  PeerMessageOf,
} from '../../codec/peer-message.ts';
import { isReaderUser } from '../../codec/pinned-user.ts';
import { type ScramVerifier, scramIterationsMin } from '../../codec/scram.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import type { Connection, Listener, ListenOptions, Net, ServerTls } from '../../platform/net.ts';
import type { Random } from '../../platform/random.ts';
import {
  followerHoldBytesDefault,
  peerAcceptors,
  peerConnectionsMax,
  peerHandshakesMax,
  peerHandshakeTimeoutMs,
  peerSnapshotsMax,
} from '../limits.ts';
import { FollowerRegistry } from './follower-registry.ts';
import { acceptProof, addressRefusal, agreeVersion, decoyVerifier, ownSiteRefusal } from './handshake.ts';
import { beginKeyExchange } from './link.ts';
import { PeerChannel } from './peer-channel.ts';
import type { FollowerView, PeerDirectory, PeerIdentity, PeerTenant } from './peer-tenant.ts';
import { readerDescription, readerIdentity, readerView } from './reader-view.ts';
import { ReaderSessions } from './reader-sessions.ts';
import { ServedLink } from './served-link.ts';
import { ServerSession } from './server-session.ts';
import { Tunnel } from './tunnel.ts';

export interface LogServerOptions {
  readonly net: Net;
  readonly address: NetAddress;
  readonly tls?: ServerTls;
  /** The site's own keys and the services for proxies, which invited machines use. */
  readonly invited?: Pick<ListenOptions, 'keys' | 'services'>;
  readonly cluster: string;
  readonly site: string;
  /** Returns this site's peer address as host:port, or null. */
  readonly advertise: () => string | null;
  readonly directory: PeerDirectory;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /**
   * The log retained for a lagging standby, well below the size of a tenant's log disk. Call `holdLess` if it
   * falls.
   */
  readonly followerHoldBytesMax?: () => number;
  /** Called on a broken invariant or a disk failure while serving a remote site. The process must exit. */
  readonly onFatal: (error: unknown) => void;
}

type Login =
  | { readonly kind: 'hello' }
  | { readonly kind: 'verifying' }
  | {
      readonly kind: 'proof';
      readonly hello: Hello;
      readonly nonce: string;
      readonly transcript: Uint8Array;
      readonly verifier: ScramVerifier;
      readonly known: boolean;
    }
  | { readonly kind: 'tunnel'; readonly tunnel: Tunnel }
  | { readonly kind: 'link'; readonly link: ServedLink }
  | { readonly kind: 'done'; readonly session: ServerSession };

export class LogServer {
  readonly readers = new ReaderSessions(() => this.#newRegistry());
  readonly #options: LogServerOptions;
  readonly #decoySecret: Uint8Array;
  readonly #channels = new Set<PeerChannel>();
  /** Keyed by incarnation, because a tenant that is dropped and recreated has different standbys. */
  readonly #followers = new Map<string, FollowerRegistry>();
  readonly #links = new Map<string, ServedLink>();
  #listener: Listener | null = null;
  /** The unauthenticated connections, oldest first. */
  readonly #strangers = new Set<PeerChannel>();
  #snapshots = 0;

  constructor(options: LogServerOptions) {
    this.#options = options;
    this.#decoySecret = options.random.bytes(32);
  }

  /** Resolves with the address bound. */
  async start(): Promise<NetAddress> {
    const { net, address, tls, invited } = this.#options;
    const listener = await net.listen(
      address,
      // The extra capacity lets connections beyond the limit receive an error.
      {
        connectionsMax: peerConnectionsMax + peerHandshakesMax,
        acceptors: peerAcceptors,
        ...(tls === undefined ? {} : { tls }),
        ...invited,
      },
      connection => this.#accept(connection),
    );
    this.#listener = listener;
    return listener.address;
  }

  /** Stops listening and closes every connection. */
  async stop(): Promise<void> {
    const closing = this.#listener?.close();
    this.#listener = null;
    for (const channel of this.#channels) {
      channel.close(
        new ObError('OBS_PEER_CLOSED', {
          address: channel.remoteAddress,
          why: 'this server is shutting down',
        }),
      );
    }
    for (const followers of this.#registries) followers.close();
    await closing;
  }

  /** Standbys that pull, or lately pulled, from the tenant of this incarnation. */
  followers(incarnation: string): FollowerView[] {
    return this.#followers.get(incarnation)?.view() ?? [];
  }

  /** Disconnects the standbys of a closed or dropped tenant, and releases the log retained for them. */
  forget(incarnation: string): void {
    this.#followers.get(incarnation)?.close();
    this.#followers.delete(incarnation);
    this.readers.forget(incarnation);
  }

  forgetSite(incarnation: string, site: string): void {
    this.#followers.get(incarnation)?.forget(site);
  }

  /** Releases the log beyond `followerHoldBytesMax`. Call when that limit may have fallen. */
  holdLess(): void {
    for (const followers of this.#registries) followers.holdLess();
  }

  get #registries(): FollowerRegistry[] {
    return [...this.#followers.values(), ...this.readers.registries];
  }

  /** `onLogin` is given for a connection inside a tunnel. */
  #accept(connection: Connection, onLogin?: () => void): void {
    const { clock, logger } = this.#options;
    if (this.#channels.size >= peerConnectionsMax) {
      const channel = new PeerChannel(connection, { onMessage: () => {}, onClosed: () => {} });
      channel.refuse(
        new ObError('OBS_PEER_BUSY', { what: 'the number of peer connections', limit: peerConnectionsMax }),
      );
      return;
    }
    this.#makeRoom();
    let login: Login = { kind: 'hello' };
    const finishHandshake = (): void => {
      this.#strangers.delete(channel);
      timer.cancel();
    };
    const channel: PeerChannel = new PeerChannel(connection, {
      onMessage: (message, payload) => {
        if (login.kind === 'done') {
          login.session.channel.received(null, message);
          return;
        }
        if (login.kind === 'link') {
          login.link.message(message);
          return;
        }
        if (login.kind === 'hello' && message.kind === 'tunnel' && onLogin === undefined) {
          login = {
            kind: 'tunnel',
            tunnel: new Tunnel(channel, clock, inner => this.#accept(inner, finishHandshake)),
          };
          channel.send({ kind: 'tunnel', parts: [] });
        }
        if (login.kind === 'tunnel') {
          login.tunnel.message(message);
          return;
        }
        if (login.kind === 'hello' && message.kind === 'link-hello') {
          login = this.#acceptLink(channel, message, finishHandshake);
          return;
        }
        const before = login;
        login = { kind: 'verifying' };
        this.#continueLogin(channel, before, message, payload)
          .then(next => {
            if (!channel.open) {
              if (next.kind === 'done') next.session.dismiss('closed during the login');
              return;
            }
            login = next;
            if (next.kind !== 'done') return;
            finishHandshake();
            onLogin?.();
          })
          .catch((error: unknown) => {
            if (isFatal(error)) this.#options.onFatal(error);
            channel.refuse(remoteError(error));
          });
      },
      onClosed: error => {
        this.#channels.delete(channel);
        finishHandshake();
        if (login.kind === 'done') login.session.channel.lost(null, error);
        else if (login.kind === 'tunnel') login.tunnel.closed();
        else if (login.kind === 'link') {
          this.#links.delete(login.link.id);
          login.link.closed(error);
        } else {
          // Non-leaders refuse a login during every search for the leader, so that is logged at debug level.
          const level = isLeaderless(error) || error.details['isOwnSite'] === true ? 'debug' : 'info';
          const context = { remote: channel.remoteAddress, code: error.code, error: error.message };
          logger[level](context, 'peer login failed');
        }
      },
    });
    const timer = clock.after(peerHandshakeTimeoutMs, () =>
      channel.close(
        new ObError('OBS_PEER_TIMEOUT', {
          address: channel.remoteAddress,
          what: 'the login',
          timeoutMs: peerHandshakeTimeoutMs,
        }),
      ),
    );
    this.#channels.add(channel);
    this.#strangers.add(channel);
  }

  #acceptLink(channel: PeerChannel, hello: PeerMessageOf<'link-hello'>, onTrusted: () => void): Login {
    const { random, clock, advertise } = this.#options;
    const { isShared } = hello;
    const exchange = beginKeyExchange(random, 'server');
    const keys = exchange.agree(hello.key);
    if (keys === undefined) {
      channel.refuse(
        new ObError('OBS_PEER_PROTOCOL', { address: channel.remoteAddress, what: 'an invalid link key' }),
      );
      return { kind: 'verifying' };
    }
    channel.send({ kind: 'link-hello', key: exchange.key, isShared });
    channel.frameBytesMax = peerHandshakeFrameBytesMax;
    channel.sealWith(keys, 'server');
    channel.verifyWith(keys, 'client');
    const link = new ServedLink({
      channel,
      clock,
      id: keys.id,
      isShared,
      advertise,
      onTrusted: () => {
        channel.frameBytesMax = Number.POSITIVE_INFINITY;
        onTrusted();
      },
    });
    this.#links.set(link.id, link);
    return { kind: 'link', link };
  }

  /** A login takes milliseconds, so under a flood evicting the oldest one lets legitimate sites through. */
  #makeRoom(): void {
    if (this.#strangers.size < peerHandshakesMax) return;
    const [oldest] = this.#strangers;
    oldest?.refuse(
      new ObError('OBS_PEER_BUSY', { what: 'the number of logins in progress', limit: peerHandshakesMax }),
    );
  }

  async #continueLogin(
    channel: PeerChannel,
    login: Exclude<Login, { kind: 'done' | 'link' | 'tunnel' }>,
    message: PeerMessage,
    payload: Uint8Array,
  ): Promise<Login> {
    if (login.kind === 'hello' && message.kind === 'hello') return this.#hello(channel, message, payload);
    if (login.kind === 'proof' && message.kind === 'proof') return this.#proof(channel, login, message);
    throw new ObError('OBS_PEER_PROTOCOL', {
      address: channel.remoteAddress,
      what: `unexpected ${message.kind} message`,
    });
  }

  async #hello(channel: PeerChannel, hello: Hello, payload: Uint8Array): Promise<Login> {
    const version = agreeVersion(hello);
    if (version instanceof ObError) throw version;
    const misdirected = ownSiteRefusal(hello, this.#options.site, 'this site');
    if (misdirected !== undefined) throw misdirected;
    if (hello.binding !== undefined && hello.binding !== channel.binding)
      throw new ObError('OBS_PEER_TLS', {
        address: 'this site',
        why: 'something between the sites decrypts the connection',
      });
    // No tenant calls a reader when it has new log, so a reader's login cannot wait for that.
    this.#options.directory.want?.(
      hello.tenant,
      isReaderUser(hello.user) ? { ...hello, mayWait: false } : hello,
    );
    // A missing tenant is reported before login, so that a standby can tell that its source was dropped.
    if (this.#options.directory.find(hello.tenant) === undefined) {
      throw new ObError('OBS_PEER_NO_SUCH_TENANT', { tenant: hello.tenant, address: 'this site' });
    }
    const found = await this.#options.directory.verifier(hello.tenant, hello.user, channel.loopback);
    const verifier = found ?? decoyVerifier(this.#decoySecret, hello.tenant, hello.user, scramIterationsMin);
    const challenge: Challenge = {
      version,
      nonce: hello.nonce + drawNonce(this.#options.random),
      salt: Buffer.from(verifier.salt).toString('base64'),
      iterations: verifier.iterations,
    };
    const sent = channel.send({ kind: 'challenge', ...challenge });
    return {
      kind: 'proof',
      hello,
      nonce: challenge.nonce,
      transcript: transcriptOf(payload, sent),
      verifier,
      known: found !== undefined,
    };
  }

  async #proof(
    channel: PeerChannel,
    login: Extract<Login, { kind: 'proof' }>,
    message: { nonce: string; proof: string },
  ): Promise<Login> {
    const { directory, clock, logger } = this.#options;
    const { hello } = login;
    const accepted = acceptProof(login.verifier, message.proof, login.transcript);
    if (accepted === undefined || !login.known || message.nonce !== login.nonce) {
      throw new ObError('OBS_PEER_ACCESS_DENIED', {
        user: hello.user,
        tenant: hello.tenant,
        address: 'this site',
      });
    }
    const found = directory.find(hello.tenant);
    if (found === undefined) {
      throw new ObError('OBS_PEER_NO_SUCH_TENANT', { tenant: hello.tenant, address: 'this site' });
    }
    const isReader = isReaderUser(hello.user);
    const tenant = isReader ? readerView(found, () => this.readers.isRevoked(hello.user)) : found;
    channel.send({ kind: 'welcome', signature: accepted.signature });
    channel.sealWith(accepted.channelKeys, 'server');
    channel.verifyWith(accepted.channelKeys, 'client');
    const refusal = isReader ? undefined : addressRefusal(hello, channel);
    const claimed: PeerIdentity = {
      cluster: hello.cluster,
      site: hello.site,
      address: refusal === undefined ? hello.address : null,
      localTenant: hello.localTenant,
      tenant: hello.tenant,
      user: hello.user,
      knownEpoch: hello.knownEpoch,
      remoteAddress: channel.remoteAddress,
    };
    const peer = isReader ? readerIdentity(claimed) : claimed;
    if (hello.incarnation !== null && hello.incarnation !== tenant.incarnation) {
      throw new ObError('OBS_PEER_INCARNATION', {
        tenant: hello.tenant,
        theirs: tenant.incarnation,
        ours: hello.incarnation,
      });
    }
    const { roleEpoch } = tenant.state();
    refuseEpochLeap(hello.knownEpoch, roleEpoch);
    const describe = (): PeerDescription =>
      isReader ? readerDescription(this.#describe(tenant)) : this.#describe(tenant);
    const described = describe();
    if (hello.knownEpoch > roleEpoch && !isReader) {
      logger.warn(
        { site: peer.site, tenant: peer.tenant, epoch: roleEpoch, theirs: hello.knownEpoch },
        'peer reported a newer role epoch',
      );
      tenant.epochSeen(hello.knownEpoch, peer);
    }
    // The refused site's epoch still counts, because it may have been promoted.
    if (refusal !== undefined) throw refusal;
    channel.send({ kind: 'described', id: 0, peer: described });
    const isKnown = tenant.peerSeen(peer, { kind: 'keys', user: hello.user, ...accepted.keys });
    const session = new ServerSession(channel, {
      findLink: id => this.#links.get(id),
      peer,
      tenant,
      followers: isReader
        ? this.readers.registryOf(tenant.incarnation, peer.user)
        : this.#followersOf(tenant.incarnation),
      clock,
      logger,
      describe,
      enterSnapshot: () => this.#enterSnapshot(),
      onFatal: this.#options.onFatal,
    });
    isKnown.catch((error: unknown) => session.refuse(error));
    return { kind: 'done', session };
  }

  #describe(tenant: PeerTenant): PeerDescription {
    const { cluster, site, advertise, clock } = this.#options;
    const state = tenant.log?.state() ?? null;
    return {
      cluster,
      site,
      address: advertise(),
      tenant: tenant.name,
      incarnation: tenant.incarnation,
      ...tenant.state(),
      wall: clock.wall(),
      log: state === null ? null : { ...state, proposalHistory: [...state.proposalHistory] },
    };
  }

  #followersOf(incarnation: string): FollowerRegistry {
    return this.#followers.getOrInsertComputed(incarnation, () => this.#newRegistry());
  }

  #newRegistry(): FollowerRegistry {
    const { clock, followerHoldBytesMax = () => followerHoldBytesDefault } = this.#options;
    return new FollowerRegistry(clock, followerHoldBytesMax);
  }

  #enterSnapshot(): () => void {
    if (this.#snapshots >= peerSnapshotsMax) {
      throw new ObError('OBS_PEER_BUSY', {
        what: 'the number of snapshots in progress',
        limit: peerSnapshotsMax,
      });
    }
    this.#snapshots += 1;
    return () => {
      this.#snapshots -= 1;
    };
  }
}

const remoteError = (error: unknown): ObError =>
  error instanceof ObError
    ? error
    : new ObError(
        'OBS_PEER_FAILED',
        { why: error instanceof Error ? error.message : 'unknown failure' },
        error,
      );
