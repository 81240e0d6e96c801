/**
 * Measures how long a source's messages were queued on their way. On a slow link, a chunk reports a log end
 * that is seconds old, so dating it by its arrival would hide that much lag. Pure.
 *
 * A source's closed SCN follows its clock, so a message is as late as its SCN is behind that of the quickest
 * one. The two sites' clocks need not agree. Round trips correct for drift, and for a clock that was set
 * back.
 */
import { transitIgnoredMs } from './limits.ts';

export const countedDelayMicros = (ms: number): number =>
  ms > transitIgnoredMs ? Math.round(ms * 1_000) : 0;

export class TransitMeter {
  /** The local time minus the source's, for a message that was not queued. */
  #offsetMs = Number.POSITIVE_INFINITY;
  #askedAt = Number.NEGATIVE_INFINITY;
  #sourceMicros = 0;
  #subscribedAt: number | null = null;

  /**
   * The first message has no quicker one to be compared with. If it comes long after the request, it may have
   * been on its way all that time.
   */
  subscribing(now: number): void {
    this.#subscribedAt = now;
  }

  /** A response has arrived, so every later message was sent after its request. */
  answered(askedAt: number): void {
    this.#askedAt = Math.max(this.#askedAt, askedAt);
  }

  /** The delay of a message that arrives `now`, and was sent at `sourceMicros` of the primary's time. */
  delayMicros(sourceMicros: number, now: number, hasLog: boolean): number {
    // The SCN of a source that cannot commit stands still.
    if (!hasLog && sourceMicros === this.#sourceMicros) return 0;
    this.#sourceMicros = sourceMicros;
    const sourceMs = sourceMicros / 1_000;
    if (this.#subscribedAt !== null && now - this.#subscribedAt > transitIgnoredMs)
      this.#offsetMs = this.#subscribedAt - sourceMs;
    this.#subscribedAt = null;
    const sentAt = Math.min(now, Math.max(sourceMs + this.#offsetMs, this.#askedAt));
    this.#offsetMs = sentAt - sourceMs;
    return countedDelayMicros(now - sentAt);
  }
}
