/**
 * Time as one simulated machine sees it: a paused process runs nothing until it goes on, then everything that
 * fell due, in order. Its clocks go on meanwhile, unless the machine is suspended as a whole.
 */
import type { SimTime } from './event-loop.ts';

export class ProcessTime implements SimTime {
  readonly #time: SimTime;
  #pausedUntil = 0;
  /** Until this time, a timer may be late because of a pause. */
  lateUntil = 0;
  /** The clock reading during the last suspension, and the time at which the suspension ends. */
  #frozenAt = 0;
  #wakesAt = 0;

  constructor(time: SimTime) {
    this.#time = time;
  }

  get now(): number {
    return this.#time.now;
  }

  /** Time without that in which the machine was suspended: what its clocks count. */
  get awake(): number {
    return this.#frozenAt + Math.max(0, this.#time.now - this.#wakesAt);
  }

  get isPaused(): boolean {
    return this.#time.now < this.#pausedUntil;
  }

  pauseFor(ms: number): void {
    this.#pausedUntil = Math.max(this.#pausedUntil, this.#time.now + ms);
    this.lateUntil = Math.max(this.lateUntil, this.#pausedUntil);
  }

  suspendFor(ms: number): void {
    this.#frozenAt = this.awake;
    this.#wakesAt = this.#time.now + ms;
    this.pauseFor(ms);
  }

  /** Goes on now; what is due comes no later than it would have. */
  resume(): void {
    this.#pausedUntil = 0;
    this.#wakesAt = Math.min(this.#wakesAt, this.#time.now);
  }

  after(delayMs: number, run: () => void): () => void {
    let cancel = this.#time.after(delayMs, () => fire());
    const fire = (): void => {
      if (!this.isPaused) return run();
      cancel = this.#time.after(this.#pausedUntil - this.#time.now, fire);
    };
    return () => cancel();
  }
}
