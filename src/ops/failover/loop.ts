/** Background tasks: repeats one, a run at a time, and tolerates the failures that a later run may not have. */
import { isSurvivable } from '../../base/errors.ts';
import type { Clock, Timer } from '../../platform/clock.ts';

export class Loop {
  readonly #clock: Clock;
  readonly #task: () => Promise<number | null>;
  readonly #onFatal: (error: unknown) => void;
  #timer: Timer | null = null;
  #isRunning = false;
  #isDue = false;
  #isStopped = false;

  /** `task` resolves with the pause before its next run, or with null to wait for `wake`. */
  constructor(clock: Clock, task: () => Promise<number | null>, onFatal: (error: unknown) => void) {
    this.#clock = clock;
    this.#task = task;
    this.#onFatal = onFatal;
  }

  /** Runs the task now, or again as soon as the present run has ended. */
  wake(): void {
    if (this.#isStopped) return;
    this.#isDue = this.#isRunning;
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#timer?.cancel();
    this.#task().then(pauseMs => {
      this.#isRunning = false;
      if (this.#isDue) this.wake();
      else if (pauseMs !== null && !this.#isStopped)
        this.#timer = this.#clock.after(pauseMs, () => this.wake());
    }, this.#onFatal);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }
}

export const unlessFailed = <Value>(work: Promise<Value>): Promise<Value | undefined> =>
  work.catch((error: unknown) => {
    if (!isSurvivable(error)) throw error;
    return undefined;
  });
