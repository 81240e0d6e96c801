/**
 * Counts the time that a tenant's work occupies a worker thread or a long-read process. The worker writes to
 * shared memory, so counting needs no message, and a statement counts while it runs, even if it cannot be
 * interrupted.
 *
 * The shared value is the total of the finished turns. During a turn it is that total minus the turn's start
 * time, and so negative. Times are those of `performance.now()`, which all threads of a process share.
 */

/** The worker's side. A tenant has one worker at a time. */
export class TurnTimer {
  readonly #shared: Float64Array;

  constructor(memory: SharedArrayBuffer) {
    this.#shared = new Float64Array(memory);
  }

  begin(nowMs: number): void {
    this.#shared[0] = (this.#shared[0] as number) - nowMs;
  }

  end(nowMs: number): void {
    this.#shared[0] = (this.#shared[0] as number) + nowMs;
  }
}

/** The main thread's side. */
export class BusyTime {
  readonly memory = new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT);
  readonly #shared = new Float64Array(this.memory);
  readonly #now: () => number;
  #longReads = 0;
  /** The total of the finished long reads, minus the start times of the running ones. */
  #longReadMs = 0;
  #reportedMs = 0;

  constructor(now: () => number = () => performance.now()) {
    this.#now = now;
  }

  /** Never decreases, although a worker stores the end of a turn a moment after it has read the clock. */
  get ms(): number {
    const nowMs = this.#now();
    const turnsMs = this.#shared[0] as number;
    const running = this.#longReads + Number(turnsMs < 0);
    this.#reportedMs = Math.max(this.#reportedMs, turnsMs + this.#longReadMs + running * nowMs);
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
