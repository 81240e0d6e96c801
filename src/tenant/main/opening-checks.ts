/**
 * Orders the page checks of the databases that a server has opened. A check that a leader or a request awaits
 * runs at once. The others, which only hold back a follower's replay, run one at a time in the gaps, oldest
 * first. This decides only when a check runs: its database does nothing until it is over.
 */
import { type Clock, Sleepers } from '../../platform/clock.ts';
import { openingCheckLookMs, openingCheckYieldMsMax } from '../limits.ts';

export interface OpeningCheck {
  readonly clock: Clock;
  readonly isAwaited: () => boolean;
  /** Verifies the next pages. Resolves to true if the check is over. */
  readonly step: () => Promise<boolean>;
}

export class OpeningChecks {
  readonly #checks = new Set<OpeningCheck>();
  readonly #sleepers = new Sleepers();
  #runningSteps = 0;
  /** The waiting checks share one timer. */
  #nextLook: Promise<void> | undefined;

  /** Rejects if a step does. */
  async run(check: OpeningCheck): Promise<void> {
    const { clock, isAwaited, step } = check;
    const yieldsUntil = clock.now() + openingCheckYieldMsMax;
    this.#checks.add(check);
    try {
      for (let isOver = false; !isOver;) {
        while (!this.#isNext(check) && !isAwaited() && clock.now() < yieldsUntil) await this.#look(clock);
        this.#runningSteps += 1;
        try {
          isOver = await step();
        } finally {
          this.#runningSteps -= 1;
        }
      }
    } finally {
      this.#checks.delete(check);
      this.#sleepers.wake();
    }
  }

  #isNext(check: OpeningCheck): boolean {
    return this.#runningSteps === 0 && this.#checks.values().next().value === check;
  }

  /** No event announces that a check has become awaited. */
  #look(clock: Clock): Promise<void> {
    this.#nextLook ??= this.#sleepers.sleep(clock, openingCheckLookMs).then(() => {
      this.#nextLook = undefined;
    });
    return this.#nextLook;
  }
}

const ofPool = new WeakMap<object, OpeningChecks>();

/** The databases of a server share its pool. */
export const openingChecksOf = (pool: object): OpeningChecks =>
  ofPool.getOrInsertComputed(pool, () => new OpeningChecks());
