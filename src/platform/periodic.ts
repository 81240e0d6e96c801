/** Repeats a task until it is stopped. The interval counts from the end of each run, so runs never overlap. */
import type { Clock, Timer } from './clock.ts';

type Task = () => void | Promise<void>;

export class Periodic {
  readonly #clock: Clock;
  readonly #intervalMs: number;
  readonly #task: Task;
  readonly #onError: ((error: unknown) => void) | undefined;
  #timer: Timer | undefined;
  #isStarted = false;
  #isRunning = false;

  /** A failed run ends the repetition for good. `onError` receives the rejection of an asynchronous task. */
  constructor(clock: Clock, intervalMs: number, task: Task, onError?: (error: unknown) => void) {
    this.#clock = clock;
    this.#intervalMs = intervalMs;
    this.#task = task;
    this.#onError = onError;
  }

  /** The first run comes after one interval, or within this call if `runNow`. Does nothing if already started. */
  start({ runNow = false } = {}): this {
    const isIdle = !this.#isStarted && !this.#isRunning;
    this.#isStarted = true;
    if (isIdle && runNow) this.#run();
    else if (isIdle) this.#schedule();
    return this;
  }

  /** Cancels the next run, but does not wait for one in progress. The task itself may call this. */
  stop(): void {
    this.#isStarted = false;
    this.#timer?.cancel();
  }

  #run(): void {
    this.#isRunning = true;
    const result = this.#task();
    if (result instanceof Promise) void result.then(() => this.#schedule(), this.#onError);
    else this.#schedule();
  }

  #schedule(): void {
    this.#isRunning = false;
    if (this.#isStarted) this.#timer = this.#clock.after(this.#intervalMs, () => this.#run());
  }
}
