/**
 * The standby's end of a link. It pings the source and keeps the last link heartbeat, which quiet
 * subscriptions read when a caller asks for their lag. A link heartbeat is dated by its ping, so neither a
 * queue on the way nor the source's clock makes it look newer.
 */
import type { NetAddress } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import type { WallMicros } from '../../base/scalars.ts';
import type { LinkHeartbeat, PeerMessage } from '../../codec/peer-message.ts';
import type { Clock } from '../../platform/clock.ts';
import type { ClientTls, Net } from '../../platform/net.ts';
import type { Random } from '../../platform/random.ts';
import { peerHandshakeTimeoutMs } from '../limits.ts';
import { beginKeyExchange, Link, type LinkStream, type StreamOwner } from './link.ts';
import { notConnected, shown } from './login-failure.ts';
import { PeerChannel } from './peer-channel.ts';

export interface DatedLinkHeartbeat extends LinkHeartbeat {
  /** The time at which its ping was sent. */
  readonly wall: WallMicros;
}

export interface SourceLinkOptions {
  readonly net: Net;
  readonly clock: Clock;
  readonly random: Random;
  readonly address: NetAddress;
  readonly tls?: ClientTls | undefined;
}

export class SourceLink extends Link {
  #heartbeat: DatedLinkHeartbeat | null = null;
  #pingedAt: WallMicros | null = null;
  #lastStream = 0;

  /** Throws OBS_PEER_*. The link closes itself when it carries no session. */
  static async open(options: SourceLinkOptions, isShared: boolean): Promise<SourceLink> {
    const { net, clock, random, address, tls } = options;
    const timeoutMs = peerHandshakeTimeoutMs;
    const connection = await net
      .connect(address, { timeoutMs, ...(tls === undefined ? {} : { tls }) })
      .catch((error: unknown) => {
        throw notConnected(address, error);
      });
    const exchange = beginKeyExchange(random, 'client');
    const opened = Promise.withResolvers<SourceLink>();
    let link: SourceLink | null = null;
    const channel: PeerChannel = new PeerChannel(
      connection,
      {
        onMessage: message => {
          if (link !== null) {
            link.message(message);
            return;
          }
          const keys = message.kind === 'link-hello' ? exchange.agree(message.key) : undefined;
          if (keys === undefined) {
            const what = message.kind === 'error' ? message.message : 'an invalid response to a link request';
            channel.close(new ObError('OBS_PEER_PROTOCOL', { address: shown(address), what }));
            return;
          }
          link = new SourceLink(channel, clock, keys.id, isShared);
          channel.sealWith(keys, 'client');
          channel.verifyWith(keys, 'server');
          opened.resolve(link);
        },
        onClosed: error => (link === null ? opened.reject(error) : link.closed(error)),
      },
      clock,
    );
    const timer = clock.after(timeoutMs, () =>
      channel.close(new ObError('OBS_PEER_TIMEOUT', { address: shown(address), what: 'a link', timeoutMs })),
    );
    channel.send({ kind: 'link-hello', key: exchange.key, isShared });
    return opened.promise.finally(() => timer.cancel());
  }

  /** The last link heartbeat; a new object for each. */
  get heartbeat(): DatedLinkHeartbeat | null {
    return this.#heartbeat;
  }

  openStream(owner: StreamOwner): LinkStream | undefined {
    this.#lastStream += 1;
    return this.attach(this.#lastStream, owner);
  }

  protected take(message: PeerMessage): boolean {
    const wall = this.#pingedAt;
    if (message.kind !== 'link-heartbeat' || wall === null) return false;
    this.#pingedAt = null;
    this.#heartbeat = { direct: message.direct, relayed: message.relayed, wall };
    return true;
  }

  protected override tick(): void {
    if (this.streams.size === 0) this.channel.close(this.closedError('no session uses the link'));
    else if (this.#pingedAt === null) {
      this.#pingedAt = this.clock.wall();
      this.send({ kind: 'link-ping' });
    } else {
      // The link heartbeat may be queued behind log, and the source must not assume that this end is down.
      this.send({ kind: 'link-alive' });
    }
  }
}
