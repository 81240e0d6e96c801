/**
 * When the subscription of an idle tenant may go quiet, and what one heartbeat of a shared link then states
 * for all quiet subscriptions on it: their logs still end where their last messages said. Pure.
 *
 * A link heartbeat states the worst value of any subscription that it covers. One that would make it much
 * worse is woken first, and sends heartbeats of its own. A link heartbeat wakes only a few for that, and none
 * while most lag (`base/outliers.ts`).
 *
 * Must never state more than holds for each covered tenant, or cover one whose role or source has changed
 * (D8).
 */
import { type Scn, scn, type WallMicros } from '../base/scalars.ts';
import type { LinkHeartbeat, QuietStatement } from '../codec/peer-message.ts';
import {
  linkHeartbeatWakesMax,
  idleAfterMicros,
  quietClosedLagMicrosMax,
  quietRelayedLagMicrosMax,
  sourceSilenceMicros,
} from './limits.ts';

/** The state of a source tenant that each link heartbeat reads. The calls must be cheap. */
export interface QuietSource {
  /** The revision changes whenever a standby must be notified of something. */
  revision(): number;
  closedScn(): Scn;
  staleMicros(): number;
  /** False if commits or the members of a group wait for its standbys, which then get heartbeats. */
  isAsynchronous(): boolean;
}

/** What a subscription promised when it went quiet. */
export interface QuietPromise {
  readonly revision: number;
  /** The source is itself a standby. */
  readonly isRelayed: boolean;
}

/** The clock has moved on for some time without a log entry. */
export const isIdle = (lastScn: Scn, closedScn: Scn): boolean => closedScn - lastScn >= idleAfterMicros;

/**
 * Builds one link heartbeat. Relaying standbys are always a little stale, so they are stated apart from
 * primaries.
 */
export class LinkHeartbeatBuilder {
  readonly #wall: WallMicros;
  readonly #direct = { closedScn: Number.POSITIVE_INFINITY, staleMicros: 0 };
  readonly #relayed = { closedScn: Number.POSITIVE_INFINITY, staleMicros: 0 };
  readonly #wakesMax: number;
  #lagging = 0;

  constructor(wall: WallMicros, wakesMax = linkHeartbeatWakesMax) {
    this.#wall = wall;
    this.#wakesMax = wakesMax;
  }

  get lagging(): number {
    return this.#lagging;
  }

  /** Covers a subscription and returns its closed SCN. Null if it must be woken instead. */
  cover(source: QuietSource, promise: QuietPromise): Scn | null {
    if (source.revision() !== promise.revision) return null;
    const closedScn = source.closedScn();
    const staleMicros = source.staleMicros();
    const { isRelayed } = promise;
    const isLagging =
      staleMicros > (isRelayed ? sourceSilenceMicros : 0) ||
      this.#wall - closedScn > (isRelayed ? quietRelayedLagMicrosMax : quietClosedLagMicrosMax);
    if (isLagging && this.#lagging++ < this.#wakesMax) return null;
    const worst = isRelayed ? this.#relayed : this.#direct;
    worst.closedScn = Math.min(worst.closedScn, closedScn);
    worst.staleMicros = Math.max(worst.staleMicros, staleMicros);
    return closedScn;
  }

  build(): LinkHeartbeat {
    return { direct: statementOf(this.#direct), relayed: statementOf(this.#relayed) };
  }
}

const statementOf = ({
  closedScn,
  staleMicros,
}: {
  closedScn: number;
  staleMicros: number;
}): QuietStatement | null => (Number.isFinite(closedScn) ? { closedScn: scn(closedScn), staleMicros } : null);

/** What a link heartbeat states for a subscription that went quiet before it. */
export const statementFor = (heartbeat: LinkHeartbeat, isRelayed: boolean): QuietStatement | null =>
  isRelayed ? heartbeat.relayed : heartbeat.direct;
