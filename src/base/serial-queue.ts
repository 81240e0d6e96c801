/**
 * Runs asynchronous tasks one at a time, in submission order. A task's failure is reported only to its caller
 * and does not affect later tasks. A task must never wait for a later task of the same queue, which would
 * deadlock.
 */
export class SerialQueue {
  #last: Promise<unknown> = Promise.resolve();

  run<Value>(work: () => Promise<Value>): Promise<Value> {
    const turn = this.#last.then(work);
    this.#last = turn.catch(() => {});
    return turn;
  }

  /** Resolves when all tasks submitted so far have ended. Never rejects. */
  get settled(): Promise<unknown> {
    return this.#last;
  }
}
