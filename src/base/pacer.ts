/** Spaces events after an initial burst (a token bucket, kept as one time). Pure. */
export class Pacer {
  readonly #burstMs: number;
  /** The time by which all events so far would have happened, had each waited for its gap. */
  #pacedUntil = 0;

  constructor(burstMs: number) {
    this.#burstMs = burstMs;
  }

  /** How long the next event must wait. */
  waitMs(now: number): number {
    return Math.max(0, Math.ceil(this.#pacedUntil - now - this.#burstMs));
  }

  spend(now: number, gapMs: number): void {
    this.#pacedUntil = Math.max(this.#pacedUntil, now) + gapMs;
  }
}
