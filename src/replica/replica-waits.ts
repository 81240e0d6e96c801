/**
 * Bounded waits for a replica's state. The replica reports each change of its log, engine, leadership and
 * role here, and every waiter then tests its own condition.
 */
import type { Clock, Timer } from '../platform/clock.ts';
import { waitRecheckMs } from './limits.ts';

export class ReplicaWaits {
  readonly #clock: Clock;
  readonly #listeners = new Set<() => void>();
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Waiters resume in a microtask, so this may be called in the middle of a step. */
  changed(): void {
    for (const listener of this.#listeners) listener();
  }

  /** Ends every `until`, now and later. */
  close(): void {
    this.#isClosed = true;
    this.changed();
  }

  /** Resolves at the next change, or after `ms`. */
  next(ms = waitRecheckMs): Promise<void> {
    return new Promise(resolve => {
      const listener = (): void => {
        timer.cancel();
        this.#listeners.delete(listener);
        resolve();
      };
      const timer = this.#clock.after(ms, listener);
      this.#listeners.add(listener);
    });
  }

  /**
   * Resolves with true when the condition holds, and with false when the time is up or the replica closes.
   * Rejects if the condition throws. `recheckMs` is for the parts of a condition that raise no event.
   */
  async until(withinMs: number, isMet: () => boolean, recheckMs = waitRecheckMs): Promise<boolean> {
    const clock = this.#clock;
    const deadline = clock.now() + withinMs;
    let resume = (): void => {};
    const listener = (): void => resume();
    let timer: Timer | undefined;
    this.#listeners.add(listener);
    try {
      while (!isMet()) {
        const leftMs = deadline - clock.now();
        if (this.#isClosed || leftMs <= 0) return false;
        timer ??= clock.after(Math.min(leftMs, recheckMs), () => {
          timer = undefined;
          resume();
        });
        await new Promise<void>(resolve => (resume = resolve));
      }
      return true;
    } finally {
      timer?.cancel();
      this.#listeners.delete(listener);
    }
  }
}
