/**
 * Counts the time that a tenant's work occupies a worker or a long-read process. A worker reports each turn
 * with its replies. A statement also counts while it runs, even if it cannot be interrupted.
 */
export class BusyTime {
  readonly #now: () => number;
  #turnsMs = 0;
  #longReads = 0;
  /** The total of the finished long reads, minus the start times of the running ones. */
  #longReadMs = 0;
  #reportedMs = 0;

  constructor(now: () => number = () => performance.now()) {
    this.#now = now;
  }

  addTurn(ms: number): void {
    this.#turnsMs += ms;
  }

  /** Never decreases, although the running turn may have ended a moment before its report arrives. */
  total(runningTurnMs = 0): number {
    const ms = this.#turnsMs + runningTurnMs + this.#longReadMs + this.#longReads * this.#now();
    this.#reportedMs = Math.max(this.#reportedMs, ms);
    return this.#reportedMs;
  }

  /** Counts until the returned function is called. */
  beginLongRead(): () => void {
    this.#longReads += 1;
    this.#longReadMs -= this.#now();
    return () => {
      this.#longReads -= 1;
      this.#longReadMs += this.#now();
    };
  }
}
