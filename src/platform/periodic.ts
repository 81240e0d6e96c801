/** Repeats a task until it is stopped. The pause counts from the end of each run, so runs never overlap. */
import type { Clock, Timer } from './clock.ts';

/** Milliseconds, or null to wait for `wake` or `start`. */
type Pause = number | null;

/** A task may return the pause before its next run, which replaces the interval. */
type Task = () => void | Pause | Promise<void | Pause>;

export class Periodic {
  readonly #clock: Pick<Clock, 'after'>;
  readonly #interval: Pause | (() => Pause);
  readonly #task: Task;
  readonly #onError: ((error: unknown) => void) | undefined;
  #timer: Timer | undefined;
  #isStopped = false;
  #isRunning = false;
  #isDue = false;

  /** A failed run ends the repetition for good. `onError` receives the rejection of an asynchronous task. */
  constructor(
    clock: Pick<Clock, 'after'>,
    interval: Pause | (() => Pause),
    task: Task,
    onError?: (error: unknown) => void,
  ) {
    this.#clock = clock;
    this.#interval = interval;
    this.#task = task;
    this.#onError = onError;
  }

  /** Unless a run is scheduled or in progress, runs after one interval, or within this call if `runNow`. */
  start({ runNow = false } = {}): this {
    this.#isStopped = false;
    if (this.#isRunning || this.#timer !== undefined) return this;
    if (runNow) this.wake();
    else this.#schedule();
    return this;
  }

  /** Runs the task now, or again as soon as the present run has ended. Does nothing after `stop`. */
  wake(): void {
    if (this.#isStopped) return;
    this.#isDue = this.#isRunning;
    if (this.#isRunning) return;
    this.#cancel();
    this.#isRunning = true;
    const result = this.#task();
    if (result instanceof Promise) void result.then(pause => this.#schedule(pause), this.#onError);
    else this.#schedule(result);
  }

  /** Cancels the next run, but does not wait for one in progress. The task itself may call this. */
  stop(): void {
    this.#isStopped = true;
    this.#isDue = false;
    this.#cancel();
  }

  #schedule(chosen?: void | Pause): void {
    this.#isRunning = false;
    if (this.#isDue) return this.wake();
    if (this.#isStopped || chosen === null) return;
    const interval = typeof chosen === 'number' ? chosen : this.#interval;
    const ms = typeof interval === 'function' ? interval() : interval;
    if (ms !== null) this.#timer = this.#clock.after(ms, () => this.wake());
  }

  #cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
