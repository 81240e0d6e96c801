/**
 * The standby's side of one subscription: delivers its messages, and chooses the connection that they travel
 * on.
 *
 * An idle tenant moves to the link that all tenants of this pair of servers share, where its subscription
 * goes quiet. Its next commits arrive there at once, and small ones leave it quiet. It gets a connection of
 * its own again when it has much to send, so that its log does not delay the others.
 */
import { isSurvivable, type ObError } from '../../base/errors.ts';
import type { LogChunk, LogPosition } from '../../base/log-access.ts';
import type { RoleEpoch, Scn, WallMicros } from '../../base/scalars.ts';
import type { PeerMessageOf } from '../../codec/peer-message.ts';
import type { Clock } from '../../platform/clock.ts';
import { type ClosedEnd, laterScn } from '../closed-scn.ts';
import { moveRetryMs, sharedLinkBytesMax } from '../limits.ts';
import { isIdle, statementFor } from '../quiet-rule.ts';
import { TransitMeter } from '../transit-meter.ts';
import type { SessionChannel } from './session-channel.ts';
import type { DatedLinkHeartbeat, SourceLink } from './source-link.ts';

/** A source's log end, and how long the primary may have continued beyond it when the report arrives. */
export interface SourceDatum {
  /** The SCN of this position is the closed SCN. */
  readonly end: LogPosition;
  readonly staleMicros: number;
  /** Heartbeats carry the epoch; it is null with chunks. */
  readonly epoch: RoleEpoch | null;
}

export interface SubscriptionEvents {
  onChunk(chunk: LogChunk, datum: SourceDatum): void;
  onHeartbeat(datum: SourceDatum): void;
  /** Called after the last heartbeat before a quiet period. */
  onQuiet?(): void;
  /**
   * Reports that a shared heartbeat confirmed this stream's last heartbeat as of `wall`. Called on `refresh`,
   * and before the quiet period ends.
   */
  onLinkHeartbeat?(end: ClosedEnd, staleMicros: number, wall: WallMicros): void;
  /** Called once, when the source refuses or times out, or the connection closes. */
  onEnded(error: ObError): void;
}

/** The links to one server of the source's site. */
export interface ServerLinks {
  /** The sessions that have a connection of their own. Each adds and removes itself. */
  readonly separate: Set<object>;
  /** True if no further session should keep a connection of its own. */
  readonly isCrowded: boolean;
  open(isShared: boolean): Promise<SourceLink>;
  readonly onFatal: (error: unknown) => void;
}

interface Quiet {
  /** The end of the log that has arrived, which every later link heartbeat confirms. */
  end: ClosedEnd;
  readonly isRelayed: boolean;
  /** The last link heartbeat that was reported, or that came too early to cover this subscription. */
  seen: DatedLinkHeartbeat | null;
}

export class PullStream {
  readonly id: number;
  /** The closed SCN that the source last reported. */
  sourceScn: Scn;
  readonly transit = new TransitMeter();
  readonly #events: SubscriptionEvents;
  readonly #channel: SessionChannel;
  readonly #clock: Clock;
  /** Null while the session cannot move: the source has not accepted yet. */
  #links: ServerLinks | null = null;
  #shared: SourceLink | null = null;
  #received: LogPosition;
  #quiet: Quiet | null = null;
  /** The log bytes received on the shared link since the last quiet period. */
  #sharedBytes = 0;
  /** The earliest time of the next move. It is infinite during a move. */
  #moveAt = 0;

  constructor(
    id: number,
    from: LogPosition,
    events: SubscriptionEvents,
    channel: SessionChannel,
    clock: Clock,
  ) {
    this.id = id;
    this.#received = from;
    this.sourceScn = from.scn;
    this.#events = events;
    this.#channel = channel;
    this.#clock = clock;
  }

  get isQuiet(): boolean {
    return this.#quiet !== null;
  }

  /** The source has accepted the subscription, and supports links. */
  useLinks(links: ServerLinks, sourceEnd: LogPosition): void {
    const { isCrowded } = links;
    this.#links = links;
    links.separate.add(this);
    if (isCrowded) this.#move(true);
    else this.#shareIfIdle(sourceEnd);
  }

  /** Adds its time on the way to the age of a report that has just arrived. */
  dated(end: LogPosition, staleMicros: number, hasLog: boolean): Omit<SourceDatum, 'epoch'> {
    const now = this.#clock.now();
    const heartbeat = this.#shared?.heartbeat ?? null;
    if (heartbeat !== null)
      this.transit.answered(now - Math.abs(this.#clock.wall() - heartbeat.wall) / 1_000);
    return { end, staleMicros: staleMicros + this.transit.delayMicros(end.scn + staleMicros, now, hasLog) };
  }

  chunk({ chunk, sourceEnd, staleMicros }: PeerMessageOf<'chunk'>): void {
    // A link heartbeat that came before this chunk says nothing about its end.
    this.refresh();
    if (this.#quiet !== null) this.#quiet.end = chunk.end;
    this.#received = chunk.end;
    this.sourceScn = sourceEnd.scn;
    this.#events.onChunk(chunk, { ...this.dated(sourceEnd, staleMicros, true), epoch: null });
    if (this.#shared === null || this.#quiet !== null) return;
    this.#sharedBytes += chunk.bytes.length;
    if (this.#sharedBytes > sharedLinkBytesMax && this.#links?.isCrowded === false) this.#move(false);
  }

  heartbeat({ sourceEnd, staleMicros, epoch }: Omit<PeerMessageOf<'heartbeat'>, 'kind'>): void {
    this.#wake();
    this.sourceScn = sourceEnd.scn;
    this.#events.onHeartbeat({ ...this.dated(sourceEnd, staleMicros, false), epoch });
    this.#shareIfIdle(sourceEnd);
  }

  /** The source's last heartbeat: from here on, the heartbeats of the shared link repeat it. */
  quiet({ sourceEnd, isRelayed, peer }: PeerMessageOf<'quiet'>): void {
    this.heartbeat({ sourceEnd, staleMicros: peer.staleMicros, epoch: peer.roleEpoch });
    if (this.#shared === null || !this.#channel.open) return;
    this.#quiet = { end: sourceEnd, isRelayed, seen: this.#shared.heartbeat };
    this.#sharedBytes = 0;
    this.#events.onQuiet?.();
  }

  /** Reports the link's last heartbeat, if it is new and covers this subscription. */
  refresh(): void {
    const quiet = this.#quiet;
    const heartbeat = this.#shared?.heartbeat ?? null;
    if (quiet === null || heartbeat === null || heartbeat === quiet.seen) return;
    quiet.seen = heartbeat;
    const stated = statementFor(heartbeat, quiet.isRelayed);
    if (stated === null) return;
    const end = { lsn: quiet.end.lsn, scn: laterScn(quiet.end.scn, stated.closedScn) };
    this.sourceScn = end.scn;
    this.#events.onLinkHeartbeat?.(end, stated.staleMicros, heartbeat.wall);
  }

  end(error: ObError): void {
    this.#wake();
    this.#links?.separate.delete(this);
    this.#links = null;
    this.#events.onEnded(error);
  }

  #wake(): void {
    this.refresh();
    this.#quiet = null;
  }

  #shareIfIdle(sourceEnd: LogPosition): void {
    const received = this.#received;
    if (this.#shared === null && sourceEnd.lsn === received.lsn && isIdle(received.scn, sourceEnd.scn))
      this.#move(true);
  }

  /** A move that fails leaves the session where it is, and is tried again later. */
  #move(isShared: boolean): void {
    const links = this.#links;
    if (links === null || this.#clock.now() < this.#moveAt) return;
    this.#moveAt = Number.POSITIVE_INFINITY;
    if (!isShared) links.separate.add(this);
    links
      .open(isShared)
      .then(link => this.#channel.moveTo(link, isMoved => this.#settle(links, isMoved ? link : null)))
      .catch((error: unknown) => {
        if (!isSurvivable(error)) links.onFatal(error);
        this.#settle(links, null);
      });
  }

  /** `link` is null if the move failed. */
  #settle(links: ServerLinks, link: SourceLink | null): void {
    this.#moveAt = link === null ? this.#clock.now() + moveRetryMs : 0;
    if (link !== null) {
      this.#wake();
      this.#shared = link.isShared ? link : null;
      this.#sharedBytes = 0;
    }
    if (this.#shared !== null) links.separate.delete(this);
  }
}
