/**
 * Tracks a session's read in progress so that KILL QUERY can cancel it. The client gets its error at once. A
 * read without interrupt checks runs to completion, and its result is discarded.
 *
 * Must never be used for a statement that may write, because the client could not be told whether the write
 * happened.
 */
import { ObError } from '../base/errors.ts';
import type { StatementResult } from '../tenant/engine.ts';
import type { EnginePlan } from './plan.ts';

export const takesWriter = (plan: EnginePlan): boolean =>
  plan.locking === true || (plan.class !== 'select' && plan.class !== 'show');

export class RunningRead {
  #giveUp: (() => void) | undefined;
  #left: Promise<unknown> | undefined;

  /** What the read answers, or OBS_SQL_INTERRUPTED. */
  answer(reading: Promise<StatementResult>): Promise<StatementResult> {
    return new Promise((resolve, reject) => {
      const giveUp = () => {
        this.#giveUp = undefined;
        this.#left = reading.then(
          result => (result.kind === 'rows' ? result.rest?.close() : undefined),
          (error: unknown) => error,
        );
        reject(new ObError('OBS_SQL_INTERRUPTED'));
      };
      this.#giveUp = giveUp;
      const ended = () => {
        if (this.#giveUp === giveUp) this.#giveUp = undefined;
      };
      reading.then(
        result => {
          ended();
          resolve(result);
        },
        (error: unknown) => {
          ended();
          reject(error);
        },
      );
    });
  }

  /** False: no read is under way. */
  interrupt(): boolean {
    const giveUp = this.#giveUp;
    giveUp?.();
    return giveUp !== undefined;
  }

  /** Resolves when a cancelled read ends, with its error if any. Returns undefined if none was cancelled. */
  takeLeft(): Promise<unknown> | undefined {
    const left = this.#left;
    this.#left = undefined;
    return left;
  }
}
