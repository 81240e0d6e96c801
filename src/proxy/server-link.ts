/**
 * One connection from the proxy to a server: logs in as a proxy, then sends one command at a time and passes
 * the frames of its response to the owner. Whatever goes wrong, the link closes and says why; nothing here
 * throws.
 *
 * At a peer port, a session's link is a stream of a shared connection. A probe always has its own connection.
 */
import { connect, Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { netAddress } from '../base/address.ts';
import { assert } from '../base/assert.ts';
import { catalogue } from '../base/catalogue.ts';
import { isObError } from '../base/errors.ts';
import type { Member } from '../client/routing.ts';
import { loginBytesMax } from '../mysql/limits.ts';
import { PacketReader } from '../mysql/packet-reader.ts';
import type { PacketWriter } from '../mysql/packet-writer.ts';
import {
  type Frame,
  FrameReader,
  type FrameSink,
  frameFlag,
  noBytes,
  refusalSchema,
} from '../mysql/proxy-frames.ts';
import {
  type ClientClaim,
  decodeGreeting,
  decodeJson,
  decodeProxyAccepted,
  encodeProxyLogin,
  encodeSslRequest,
  type ProxyLogin,
  signClaim,
  tokenProofOf,
} from '../mysql/proxy-login.ts';
import { SharedStream } from '../platform/multiplexer.ts';
import { type ClientTls, tlsNames } from '../platform/net.ts';
import { connectService } from '../platform/pinned-tls.ts';
import { type ByteSocket, copyingTo, onChunk } from '../platform/socket-reading.ts';
import type { SharedConnections, StreamUser } from './shared-connections.ts';

export interface LinkOptions {
  /** The proxy keys, by site id, or by `site id/identity` for the key of one tenant. */
  readonly siteKeys: ReadonlyMap<string, string>;
  /** The hash of the proxy's API token, by site id. */
  readonly tokenHashes?: ReadonlyMap<string, string>;
  /** If set, every link uses TLS. */
  readonly serverTls: ClientTls | null;
  readonly sharedConnections: SharedConnections;
  readonly writer: PacketWriter;
}

export interface LinkOwner {
  /** A frame of a response that is not a refusal; see `FrameSink`. */
  frame(link: ServerLink, frame: Frame, body: Buffer): void;
  body(link: ServerLink, bytes: Buffer): void;
  /** The link closed between commands. `last` is the server error packet that ended the session for good. */
  closed(link: ServerLink, last: Buffer | null): void;
}

export type Outcome =
  | { readonly kind: 'answered'; readonly flags: number }
  | {
      readonly kind: 'refused';
      readonly why: string;
      readonly leader: string | null;
      readonly lastSequence?: number | undefined;
      readonly wasBound: boolean;
      /** The command to send instead, if part of this one has run. */
      readonly rest: Buffer;
    }
  | {
      readonly kind: 'closed';
      readonly why: string;
      readonly isInBody: boolean;
      readonly isPartial: boolean;
    };

export const isSuccess = (outcome: Outcome): boolean =>
  outcome.kind === 'answered' && (outcome.flags & frameFlag.failed) === 0;

export class ServerLink implements FrameSink, StreamUser {
  readonly member: Member;
  /** The server's limit, which is known after the login. */
  statementBytesMax = 0;
  /** Whether the server takes request ids, which is also known after the login. */
  offersContinuity = false;
  /** The session state that the server has, compared by identity. */
  state: Buffer | null = null;
  /** The SCN that the server requires for a read. */
  scnMin = 0;
  /** The prepared statements that the server has, with the parameter types that it knows. */
  readonly statements = new Map<number, Uint8Array>();
  readonly #owner: LinkOwner;
  readonly #frames = new FrameReader(this);
  #socket: ByteSocket | undefined;
  /** Receives the bytes that precede the first frame. */
  #handshake: ((chunk: Buffer) => void) | undefined;
  #settle: ((outcome: Outcome) => void) | undefined;
  #isClosed = false;
  /** True once the first frames of a response have been sent to the client. */
  #isPartial = false;

  constructor(member: Member, owner: LinkOwner) {
    this.member = member;
    this.#owner = owner;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Connects. The outcome is that of the client's login. */
  open(
    options: LinkOptions,
    login: ProxyLogin,
    client: ClientClaim | { purpose: 'probe' },
  ): Promise<Outcome> {
    const outcome = this.#nextOutcome();
    const { site, identity } = this.member;
    const key = options.siteKeys.get(site) ?? options.siteKeys.get(`${site}/${identity}`);
    const claim = {
      ...client,
      collation: login.collation,
      identity,
      signedWith: options.siteKeys.has(site) ? 'site-key' : 'tenant-key',
    } as const;
    if (key === undefined) {
      this.close(
        `the proxy has no key for site ${this.member.cluster}; run obstandby proxy init with that site`,
      );
      return outcome;
    }
    const packets = new PacketReader(loginBytesMax);
    let isGreeted = false;
    this.#handshake = chunk => {
      packets.push(chunk);
      const payload = packets.next()?.payload;
      if (payload === undefined) return;
      if (payload[0] === 0xff) this.close(refusalText(payload));
      else if (isGreeted) this.#accepted(payload, packets.takeRest());
      else {
        isGreeted = true;
        const { challenge, offersTls } = decodeGreeting(payload);
        const hash = options.tokenHashes?.get(site);
        const tokenProof = hash === undefined ? undefined : tokenProofOf(hash, challenge);
        this.#logIn(options, offersTls, login, signClaim(key, challenge, { ...claim, tokenProof }));
      }
    };
    this.#guarded(() => {
      const address = { ...netAddress(this.member.address), noDelay: true, keepAlive: true };
      const received = (chunk: Buffer): void => this.#received(chunk);
      const { pin } = this.member;
      if (pin === undefined) {
        if (options.serverTls === null) this.#watch(connect({ ...address, onread: copyingTo(received) }));
        else this.#watch(connect(address).on('data', received));
      } else if (client.purpose === 'probe') {
        const socket = connectService(address, pin, 'obstandby-sql', () => onChunk(socket, received));
        // What has ended the probe's connection may have ended the sessions' too, or nobody needs the server.
        this.#watch(socket.on('close', () => options.sharedConnections.retire(this.member)));
      } else options.sharedConnections.connect(this.member, pin, this);
    });
    return outcome;
  }

  connected(socket: ByteSocket): void {
    onChunk(socket, chunk => this.#received(chunk));
    this.#watch(socket);
  }

  /** `bytes` end with the one command that has a response. */
  exchange(bytes: Buffer): Promise<Outcome> {
    const outcome = this.#nextOutcome();
    this.send(bytes);
    return outcome;
  }

  /** Sends commands that have no response. */
  send(bytes: Buffer): void {
    if (this.#socket !== undefined && !this.#isClosed) this.#socket.write(bytes);
  }

  /** Reads nothing until the client has taken what it was sent. */
  pauseUntil(drained: Promise<void>): void {
    this.#socket?.pause();
    void drained.then(() => this.#socket?.resume());
  }

  close(why: string, last: Buffer | null = null): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#socket?.destroy();
    if (this.#settle === undefined) this.#owner.closed(this, last);
    else this.#finish({ kind: 'closed', why, isInBody: this.#frames.isInBody, isPartial: this.#isPartial });
  }

  /** The server had closed the connection as idle before the running command arrived. */
  refuseAsIdle(): void {
    this.#finish({
      kind: 'refused',
      why: 'the connection was idle',
      leader: null,
      wasBound: false,
      rest: noBytes,
    });
    this.close('the connection was idle');
  }

  frame(frame: Frame, body: Buffer): void {
    if (this.#isClosed) return;
    if (this.#settle === undefined) {
      this.close('the server ended the connection', (frame.flags & frameFlag.ended) === 0 ? null : body);
    } else if ((frame.flags & frameFlag.refused) === 0) {
      this.#owner.frame(this, frame, body);
    } else {
      const refusal = decodeJson(refusalSchema, frame.note, 'refusal');
      this.#finish({
        kind: 'refused',
        ...refusal,
        wasBound: (frame.flags & frameFlag.bound) !== 0,
        rest: body,
      });
    }
  }

  body(bytes: Buffer): void {
    if (!this.#isClosed) this.#owner.body(this, bytes);
  }

  end({ flags }: Frame): void {
    this.#isPartial = (flags & frameFlag.more) !== 0;
    if (!this.#isPartial) this.#finish({ kind: 'answered', flags });
  }

  #logIn({ serverTls, writer }: LinkOptions, offersTls: boolean, login: ProxyLogin, claim: Buffer): void {
    const sendLogin = (sequence: number): void => {
      encodeProxyLogin(writer.start(sequence), login, claim);
      this.send(writer.take());
    };
    const plain = this.#socket;
    if (serverTls === null || this.member.pin !== undefined || !(plain instanceof Socket))
      return sendLogin(1);
    if (!offersTls) return this.close('the server does not offer TLS');
    encodeSslRequest(writer.start(1));
    this.send(writer.take());
    plain.removeAllListeners('data');
    const secure = connectTls({
      socket: plain,
      ...tlsNames(netAddress(this.member.address).host),
      ...(serverTls.authorities === undefined ? {} : { ca: serverTls.authorities }),
    });
    secure.once('secureConnect', () => sendLogin(2));
    onChunk(secure, chunk => this.#received(chunk));
    this.#watch(secure);
  }

  #accepted(payload: Buffer, rest: Buffer): void {
    // A server that does not know the proxy's authentication method asks for another.
    if (payload[0] !== 0) return this.close('the server is too old for this proxy; upgrade it');
    Object.assign(this, decodeProxyAccepted(payload));
    this.#handshake = undefined;
    if (this.#socket instanceof SharedStream) this.#socket.trust();
    this.#frames.push(rest);
  }

  #watch(socket: ByteSocket): void {
    this.#socket = socket;
    socket.on('error', (error: Error) => this.close(error.message));
    socket.on('end', () => this.close('the server closed the connection'));
    socket.on('close', () => this.close('the connection was closed'));
  }

  #received(chunk: Buffer): void {
    this.#guarded(() => (this.#handshake === undefined ? this.#frames.push(chunk) : this.#handshake(chunk)));
  }

  #guarded(work: () => void): void {
    try {
      work();
    } catch (error) {
      if (!isObError(error)) throw error;
      this.close(error.message);
    }
  }

  #nextOutcome(): Promise<Outcome> {
    assert(this.#settle === undefined && !this.#isClosed, 'an open link runs one command at a time');
    return new Promise(resolve => {
      this.#settle = resolve;
    });
  }

  #finish(outcome: Outcome): void {
    const settle = this.#settle;
    this.#settle = undefined;
    settle?.(outcome);
  }
}

const refusalText = (error: Buffer): string =>
  error.length > 2 && error.readUInt16LE(1) === catalogue.OBS_SQL_TLS_REQUIRED.mysql.number
    ? "the server requires TLS; set servers.tls in the proxy's configuration"
    : error.toString('utf8', 3).replace(/^#\w{5}/, '');
