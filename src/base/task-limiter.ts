/** Runs a limited number of asynchronous tasks at a time, by rank and then in order of submission. */
import { type Ranked, RankedQueue } from './ranked-queue.ts';

export class TaskLimiter {
  readonly #tasksMax: number;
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
      const [start] = this.#waiting.take();
      if (start === undefined) this.#running -= 1;
      else start();
    }
  }
}
