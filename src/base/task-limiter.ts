/** Runs a limited number of asynchronous tasks at a time, by rank and then in order of submission. */
import { type Ranked, RankedQueue } from './ranked-queue.ts';

export class TaskLimiter {
  #tasksMax: number;
  #running = 0;
  readonly #waiting = new RankedQueue<() => void>();

  constructor(tasksMax: number) {
    this.#tasksMax = tasksMax;
  }

  async run<Value>(work: () => Promise<Value>, urgency?: Ranked): Promise<Value> {
    if (this.#running < this.#tasksMax) this.#running += 1;
    else await new Promise<void>(start => this.#waiting.add(start, urgency));
    try {
      return await work();
    } finally {
      this.#running -= 1;
      this.#startWaiting();
    }
  }

  /** Running tasks are not affected by a lower limit. */
  setLimit(tasksMax: number): void {
    this.#tasksMax = tasksMax;
    this.#startWaiting();
  }

  #startWaiting(): void {
    while (this.#running < this.#tasksMax) {
      const [start] = this.#waiting.take();
      if (start === undefined) return;
      this.#running += 1;
      start();
    }
  }
}
