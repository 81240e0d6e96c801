/**
 * A follower's request for a read index: the committed end of the log, as the leader sees it inside its lease
 * after the read began. No replica has shown log beyond it. Concurrent reads share requests, and at most one
 * request is in flight.
 */
import { isSurvivable } from '../../base/errors.ts';
import type { Lsn } from '../../base/scalars.ts';
import { askLeader, type LeaderPollOptions } from './leader-poll.ts';
import { memberRequestMs } from '../limits.ts';

type ReadIndexOptions = Pick<LeaderPollOptions, 'host' | 'links' | 'tenant' | 'onTold'> & {
  readonly log: Pick<LeaderPollOptions['log'], 'state'>;
};

export class ReadIndex {
  readonly #options: ReadIndexOptions;
  #inFlight: Promise<unknown> = Promise.resolve();
  #next: Promise<Lsn | null> | null = null;

  constructor(options: ReadIndexOptions) {
    this.#options = options;
  }

  /** Null if no leader with a lease responds. Never joins a request in flight, which may be too old. */
  request(): Promise<Lsn | null> {
    this.#next ??= this.#inFlight.then(() => {
      this.#next = null;
      const fetching = this.#fetch();
      this.#inFlight = fetching.catch(() => undefined);
      return fetching;
    });
    return this.#next;
  }

  async #fetch(): Promise<Lsn | null> {
    const { host, log, onTold } = this.#options;
    const { leader } = log.state();
    if (leader === null || leader === host.self) return null;
    try {
      const told = await askLeader(this.#options, leader, memberRequestMs);
      if (told === null) return null;
      // The response has the current apply delay, which decides how much of that log is shown.
      onTold(told.guidance, told.asked);
      return told.guidance.readIndex ?? null;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      return null;
    }
  }
}
