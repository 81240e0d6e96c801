/** Runs a limited number of asynchronous tasks at a time, in order of submission unless one is hurried. */

interface Waiting {
  readonly key: number | undefined;
  readonly start: () => void;
}

export class TaskLimiter {
  readonly #tasksMax: number;
  #running = 0;
  readonly #waiting: Waiting[] = [];

  constructor(tasksMax: number) {
    this.#tasksMax = tasksMax;
  }

  get running(): number {
    return this.#running;
  }

  async run<Value>(work: () => Promise<Value>, key?: number): Promise<Value> {
    if (this.#running < this.#tasksMax) this.#running += 1;
    else await new Promise<void>(start => this.#waiting.push({ key, start }));
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#running -= 1;
      else next.start();
    }
  }

  /** Moves a waiting task with this key to the front. */
  hurry(key: number): void {
    const index = this.#waiting.findIndex(each => each.key === key);
    if (index > 0) this.#waiting.unshift(...this.#waiting.splice(index, 1));
  }
}
