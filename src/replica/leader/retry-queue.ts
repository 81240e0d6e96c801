/**
 * Paces the retries of a server's role managers: restart checks, fence notices and searches for a primary.
 * Each repeats every second, so thousands of tenants that wait for the same site would take all the CPU time
 * of both ends.
 *
 * The queue only delays. A tenant that a client, an operator or another site asks for does not wait in it.
 */
import type { Urgency } from '../../base/urgency.ts';
import { type Clock, sleep, type Timer } from '../../platform/clock.ts';
import { roleRetryGapMs } from '../limits.ts';

type Start = () => void;

/** A server has one queue. It holds at most one entry for each sleeping procedure. */
export class RetryQueue {
  readonly #clock: Clock;
  readonly #waiting = new Set<Start>();
  #gap: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  enter(start: Start): void {
    this.#waiting.add(start);
    this.#admit();
  }

  leave(start: Start): void {
    this.#waiting.delete(start);
  }

  /** Starts the next retry now. Call it after a success: only failures need pacing. */
  startNext(): void {
    const [start] = this.#waiting;
    if (start === undefined) return;
    this.#waiting.delete(start);
    start();
  }

  #admit(): void {
    if (this.#gap !== null || this.#waiting.size === 0) return;
    this.#gap = this.#clock.after(roleRetryGapMs, () => {
      this.#gap = null;
      this.#admit();
    });
    this.startNext();
  }
}

/** The timer port of one role manager. */
export class RetryTimer {
  readonly #clock: Clock;
  readonly #queue: RetryQueue;
  readonly #urgency: Urgency;
  readonly #queued = new Set<Start>();
  #isPaced = true;

  constructor(clock: Clock, queue: RetryQueue, urgency: Urgency) {
    this.#clock = clock;
    this.#queue = queue;
    this.#urgency = urgency;
  }

  async sleep(ms: number): Promise<void> {
    await sleep(this.#clock, ms);
    if (!this.#isPaced || this.#urgency.isAwaited) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#queued.add(resolve);
    this.#queue.enter(resolve);
    const unwatch = this.#urgency.watch(() => this.#urgency.isAwaited && this.#release());
    await promise;
    unwatch();
    this.#queued.delete(resolve);
  }

  /** Pacing is off during a role change, and when the manager has closed. */
  setPaced(isPaced: boolean): void {
    this.#isPaced = isPaced;
    if (!isPaced) this.#release();
  }

  #release(): void {
    for (const start of this.#queued) {
      this.#queue.leave(start);
      start();
    }
  }
}
