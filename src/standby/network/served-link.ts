/**
 * The source's end of a link. It answers each ping with one link heartbeat for all quiet subscriptions.
 *
 * A subscription that the link heartbeat cannot cover is woken first. Its own heartbeat then precedes the
 * link heartbeat on the same connection, so the standby never applies a link heartbeat to it (D8).
 */
import { areOutliers } from '../../base/outliers.ts';
import type { WallMicros } from '../../base/scalars.ts';
import type { PeerMessage } from '../../codec/peer-message.ts';
import type { Clock } from '../../platform/clock.ts';
import { linkHeartbeatWakesMax } from '../limits.ts';
import { LinkHeartbeatBuilder } from '../quiet-rule.ts';
import { Link, type LinkStream, type StreamOwner } from './link.ts';
import type { PeerChannel } from './peer-channel.ts';

export interface QuietSubscription {
  /** Adds itself to the link heartbeat, or wakes. */
  joinLinkHeartbeat(builder: LinkHeartbeatBuilder): void;
  wake(): void;
}

export interface ServedLinkOptions {
  readonly channel: PeerChannel;
  readonly clock: Clock;
  readonly id: string;
  readonly isShared: boolean;
  /** Returns this site's addresses. Standbys must be notified when they change. */
  readonly advertise: () => string | null;
  /** Called when an authenticated session moves to this link. */
  readonly onTrusted: () => void;
}

export class ServedLink extends Link {
  readonly quiet = new Set<QuietSubscription>();
  readonly #options: ServedLinkOptions;
  #advertised: string | null;
  #pingedAt: WallMicros;

  constructor(options: ServedLinkOptions) {
    super(options.channel, options.clock, options.id, options.isShared);
    this.#options = options;
    this.#advertised = options.advertise();
    this.#pingedAt = options.clock.wall();
  }

  /** When the standby's server last asked for a link heartbeat. */
  get pingedAt(): WallMicros {
    return this.#pingedAt;
  }

  get awakeStreams(): number {
    return this.streams.size - this.quiet.size;
  }

  override attach(id: number, owner: StreamOwner): LinkStream | undefined {
    const stream = super.attach(id, owner);
    if (stream !== undefined) this.#options.onTrusted();
    return stream;
  }

  protected take(message: PeerMessage): boolean {
    if (message.kind !== 'link-ping') return message.kind === 'link-alive';
    const advertised = this.#options.advertise();
    if (advertised !== this.#advertised) for (const subscription of this.quiet) subscription.wake();
    this.#advertised = advertised;
    this.#pingedAt = this.clock.wall();
    let builder = this.#collectHeartbeat(0);
    if (builder.lagging > 0 && areOutliers(builder.lagging, this.quiet.size, linkHeartbeatWakesMax))
      builder = this.#collectHeartbeat(linkHeartbeatWakesMax);
    this.send({ kind: 'link-heartbeat', ...builder.build() });
    return true;
  }

  #collectHeartbeat(wakesMax: number): LinkHeartbeatBuilder {
    const builder = new LinkHeartbeatBuilder(this.#pingedAt, wakesMax);
    for (const subscription of this.quiet) subscription.joinLinkHeartbeat(builder);
    return builder;
  }
}
