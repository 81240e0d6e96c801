/**
 * The time after the start of a server with many replicas, until the tenants that clients wait for serve.
 * Two kinds of work wait for its end, because they cost as much as that recovery and no client needs them:
 * the databases of followers, and the archivers of tenants whose standbys have responded.
 *
 * It decides only the order of work. It must end in bounded time, also without a majority (N16).
 */
import { TaskLimiter } from '../../base/task-limiter.ts';
import { type Clock, sleep, within } from '../../platform/clock.ts';
import { lateOpensMax, startPhaseMsMax, startPhasePollMs } from '../limits.ts';

export class StartPhase {
  readonly #clock: Clock;
  readonly #opens = new TaskLimiter(lateOpensMax);
  #ended: Promise<void> | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Resolves when the phase ends. Null unless it is running. */
  get ended(): Promise<void> | null {
    return this.#ended;
  }

  /** Until `isKnown` resolves, clients may not have been able to ask for their tenants. */
  begin(isKnown: Promise<unknown>, isAwaited: () => boolean): Promise<void> {
    const clock = this.#clock;
    const end = clock.now() + startPhaseMsMax;
    const run = async (): Promise<void> => {
      await within(clock, startPhaseMsMax, isKnown);
      while (clock.now() < end && isAwaited()) await sleep(clock, startPhasePollMs);
      this.#ended = null;
    };
    this.#ended = run();
    return this.#ended;
  }

  /** Runs `open` after the phase, a few at a time, so that the first statements do not queue behind all. */
  async openLater(open: () => Promise<unknown>): Promise<void> {
    await this.#ended;
    await this.#opens.run(open);
  }
}

const phases = new WeakMap<object, StartPhase>();

export const startPhaseOf = (host: { readonly clock: Clock }): StartPhase =>
  phases.getOrInsertComputed(host, () => new StartPhase(host.clock));
