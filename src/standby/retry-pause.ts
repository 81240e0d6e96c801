/**
 * Backoff before a standby retries its source: exponential up to a limit, with jitter so that hundreds of
 * standbys do not reconnect at once. Pure: the jitter comes from a seed.
 */
import { backoffMs } from '../base/backoff.ts';
export const retryFirstMs = 100;
const retryMaxMs = 5_000;

export class RetryPause {
  #state: number;

  constructor(seed: number) {
    this.#state = seed >>> 0;
  }

  /** Returns the delay in milliseconds after that many consecutive failures. */
  after(failures: number): number {
    return this.spread(backoffMs(failures - 1, retryFirstMs, retryMaxMs));
  }

  /** Adds jitter of up to a quarter in either direction. */
  spread(ms: number): number {
    this.#state = (Math.imul(this.#state, 1_664_525) + 1_013_904_223) >>> 0;
    return ms * (0.75 + (this.#state / 0x1_0000_0000) * 0.5);
  }
}
