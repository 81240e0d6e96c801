/**
 * A link: a connection between two servers that carries the sessions of many tenants, each as a numbered
 * stream. This file has what both ends share.
 *
 * A link has no login. Its frames are authenticated with keys from an ephemeral key exchange, and its id is
 * derived from the same secret. An authenticated session names that id when it moves here, which proves to
 * both ends that there is no man in the middle (channel binding). Each tenant's messages are thus as
 * authentic as on its own connection. The session also names the link's TLS binding, if the link has one,
 * which proves that nobody reads them.
 */
import { createECDH } from 'node:crypto';
import { ObError } from '../../base/errors.ts';
import type { PeerMessage } from '../../codec/peer-message.ts';
import { sessionKey } from '../../codec/scram.ts';
import type { Clock } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { Random } from '../../platform/random.ts';
import { peerHeartbeatMs, peerSilenceMs } from '../limits.ts';
import type { ChannelKeys } from './handshake.ts';
import type { PeerChannel } from './peer-channel.ts';

export interface LinkKeys extends ChannelKeys {
  readonly id: string;
}

/** One end of the key exchange. `agree` returns undefined for a key that is not on the curve. */
export function beginKeyExchange(
  random: Random,
  side: 'client' | 'server',
): { readonly key: string; agree(theirs: string): LinkKeys | undefined } {
  const ecdh = createECDH('prime256v1');
  // 31 bytes are always below the order of the curve.
  ecdh.setPrivateKey(random.bytes(31));
  const key = ecdh.getPublicKey('base64');
  return {
    key,
    agree(theirs) {
      let secret: Buffer;
      try {
        secret = ecdh.computeSecret(theirs, 'base64');
      } catch {
        return undefined;
      }
      const transcript = Buffer.from(side === 'client' ? `${key} ${theirs}` : `${theirs} ${key}`);
      return {
        id: sessionKey(secret, transcript, 'link id').toString('base64'),
        fromClient: sessionKey(secret, transcript, 'link frames from the client'),
        fromServer: sessionKey(secret, transcript, 'link frames from the server'),
      };
    },
  };
}

/** The session that a stream belongs to. */
export interface StreamOwner {
  received(from: LinkStream, message: PeerMessage): void;
  lost(from: LinkStream, error: ObError): void;
}

export class LinkStream {
  readonly link: Link;
  readonly id: number;
  readonly owner: StreamOwner;

  constructor(link: Link, id: number, owner: StreamOwner) {
    this.link = link;
    this.id = id;
    this.owner = owner;
  }

  send(message: PeerMessage): void {
    this.link.send({ kind: 'carried', stream: this.id, message });
  }

  close(): void {
    this.link.release(this);
    this.link.send({ kind: 'stream-closed', stream: this.id });
  }
}

export abstract class Link {
  readonly id: string;
  /** False for a link that is dedicated to one busy tenant. */
  readonly isShared: boolean;
  protected readonly channel: PeerChannel;
  protected readonly clock: Clock;
  protected readonly streams = new Map<number, LinkStream>();
  readonly #ticker: Periodic;
  #heardBytes = 0;
  #silentTicks = 0;

  constructor(channel: PeerChannel, clock: Clock, id: string, isShared: boolean) {
    this.channel = channel;
    this.clock = clock;
    this.id = id;
    this.isShared = isShared;
    this.#ticker = new Periodic(clock, peerHeartbeatMs, () => this.#tick()).start();
  }

  get open(): boolean {
    return this.channel.open;
  }

  get binding(): string | undefined {
    return this.channel.binding;
  }

  get heardAt(): number {
    return this.channel.heardAt;
  }

  send(message: PeerMessage): void {
    this.channel.send(message);
  }

  /** Undefined if the link has ended or the number is in use. */
  attach(id: number, owner: StreamOwner): LinkStream | undefined {
    if (!this.open || this.streams.has(id)) return undefined;
    const stream = new LinkStream(this, id, owner);
    this.streams.set(id, stream);
    return stream;
  }

  /** Forgets a stream without notifying the other end. */
  release(stream: LinkStream): void {
    this.streams.delete(stream.id);
  }

  /** The channel's owner calls this for each message. */
  message(message: PeerMessage): void {
    if (message.kind === 'carried') {
      const stream = this.streams.get(message.stream);
      // A session that ended while it moved may be attached at the other end only.
      if (stream === undefined) this.send({ kind: 'stream-closed', stream: message.stream });
      else stream.owner.received(stream, message.message);
    } else if (message.kind === 'stream-closed') {
      const stream = this.streams.get(message.stream);
      this.streams.delete(message.stream);
      stream?.owner.lost(stream, this.closedError('closed by the remote side'));
    } else if (!this.take(message)) {
      const what = `unexpected ${message.kind} message on a link`;
      this.channel.close(new ObError('OBS_PEER_PROTOCOL', { address: this.channel.remoteAddress, what }));
    }
  }

  /** The channel's owner calls this when it closes. */
  closed(error: ObError): void {
    this.#ticker.stop();
    const streams = [...this.streams.values()];
    this.streams.clear();
    for (const stream of streams) stream.owner.lost(stream, error);
  }

  protected closedError(why: string): ObError {
    return new ObError('OBS_PEER_CLOSED', { address: this.channel.remoteAddress, why });
  }

  /** Handles a message of the link itself; false if this end expects none of that kind. */
  protected abstract take(message: PeerMessage): boolean;

  /** Called every `peerHeartbeatMs`. */
  protected tick(): void {}

  /** Silence is counted in ticks, so that a pause of this process does not end every tenant's session. */
  #tick(): void {
    const { receivedBytes, remoteAddress: address } = this.channel;
    this.#silentTicks = receivedBytes === this.#heardBytes ? this.#silentTicks + 1 : 0;
    this.#heardBytes = receivedBytes;
    if (this.#silentTicks * peerHeartbeatMs >= peerSilenceMs) {
      const what = 'the log subscription';
      this.channel.close(new ObError('OBS_PEER_TIMEOUT', { address, what, timeoutMs: peerSilenceMs }));
      return this.#ticker.stop();
    }
    this.tick();
  }
}
