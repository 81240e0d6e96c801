/**
 * The time that a server adds to its liveness timeouts while it, or a server that it depends on, is
 * overloaded (compare the local health multiplier of Lifeguard). A leader change costs as much as hundreds of
 * commits, so replacing leaders that are only late would keep the overload going. Pure.
 *
 * The server also asks for leases that are this much longer (`lease.ts`). Patience alone must never lengthen
 * one: a leader whose lease has expired serves nothing, however long it keeps its term.
 */
import type { MonoMs } from '../base/scalars.ts';
import { patienceHalfLifeMs, patienceMsMax, patiencePerDelay, serverLeaseGapMsMax } from './limits.ts';

export class Patience {
  readonly #delayMsMin: number;
  #delayMs = 0;
  #notedAt = 0;

  /** @param delayMsMin shorter delays endanger no lease */
  constructor(delayMsMin: number) {
    this.#delayMsMin = delayMsMin;
  }

  /** Records the round trip of a heartbeat, or how late a timer was. */
  note(delayMs: number, now: MonoMs): void {
    // A pause that ends all terms anyway says nothing of the load.
    if (delayMs < this.#delayMsMin || delayMs > serverLeaseGapMsMax) return;
    this.#delayMs = Math.max(this.#recentDelayMs(now), Math.min(delayMs, patienceMsMax / patiencePerDelay));
    this.#notedAt = now;
  }

  ms(now: MonoMs): number {
    const delayMs = this.#recentDelayMs(now);
    return delayMs < this.#delayMsMin ? 0 : Math.floor(delayMs * patiencePerDelay);
  }

  #recentDelayMs(now: MonoMs): number {
    return this.#delayMs === 0 ? 0 : this.#delayMs / 2 ** ((now - this.#notedAt) / patienceHalfLifeMs);
  }
}
