/** Background work that may fail: one run at a time for each key, with growing pauses after failures. */
import { backoffMs } from '../../base/backoff.ts';
import { isSurvivable, type ObError } from '../../base/errors.ts';
import type { Clock } from '../../platform/clock.ts';
import { catalogueTickMs, retryMsMax } from './limits.ts';

/** Resolves with the error of `work`, or null. */
export const failureOf = (work: Promise<unknown>): Promise<ObError | null> =>
  work.then(
    () => null,
    (error: unknown) => {
      if (!isSurvivable(error)) throw error;
      return error;
    },
  );

export class Attempts {
  readonly failures = new Map<
    string,
    { readonly error: ObError; readonly count: number; readonly at: number }
  >();
  readonly running = new Map<string, Promise<void>>();
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  isDue(key: string): boolean {
    const failure = this.failures.get(key);
    if (this.running.has(key)) return false;
    return (
      !failure || this.#clock.now() >= failure.at + backoffMs(failure.count - 1, catalogueTickMs, retryMsMax)
    );
  }

  /** Ends the pause after a failure. */
  hurry(key: string): void {
    const failure = this.failures.get(key);
    if (failure !== undefined) this.failures.set(key, { ...failure, at: Number.NEGATIVE_INFINITY });
  }

  /** Runs `work` after the run in progress, without a pause. Rejects only with a fatal error. */
  async run(key: string, work: () => Promise<unknown>): Promise<void> {
    while (this.running.has(key)) await this.running.get(key);
    const run = failureOf(work())
      .then(error => {
        const count = (this.failures.get(key)?.count ?? 0) + 1;
        if (error === null) this.failures.delete(key);
        else this.failures.set(key, { error, count, at: this.#clock.now() });
      })
      .finally(() => this.running.delete(key));
    this.running.set(key, run);
    return run;
  }
}
