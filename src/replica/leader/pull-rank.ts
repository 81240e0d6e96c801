/**
 * The rank by which a standby's logins at its source wait (`standby/network/source-servers.ts`). It is the
 * tenant's own, corrected by what the standby knows of its source.
 *
 * A source that was being written to when it was last heard may have log that this site lacks, however long
 * ago that was.
 */
import { writtenMs } from '../../base/limits.ts';
import type { Ranked } from '../../base/ranked-queue.ts';
import type { Scn } from '../../base/scalars.ts';
import { precedes, type Rank, type Urgency } from '../../base/urgency.ts';
import type { Clock } from '../../platform/clock.ts';

export interface PullRankOptions {
  readonly clock: Clock;
  readonly urgency: Urgency;
  /** The end of the log when this leadership began, which may have been a write. */
  readonly firstScn: Scn;
  /** When the source was last heard, as a wall time. */
  readonly heardAt: () => number | null;
  /** True if the primary's commits, or the other members of a group, wait for this standby. */
  readonly isProtecting: () => boolean;
}

export class PullRank implements Ranked {
  readonly #options: PullRankOptions;
  /** Another site has sent a request since the last login that succeeded. */
  #wasCalled = false;

  constructor(options: PullRankOptions) {
    this.#options = options;
  }

  get rank(): Rank {
    const { clock, urgency, firstScn, heardAt, isProtecting } = this.#options;
    if (precedes(urgency.rank, 'peer')) return urgency.rank;
    const heard = heardAt();
    const writtenAt = Math.max(firstScn, clock.wall() - urgency.writtenAgoMs * 1_000);
    const mayLack = heard === null || heard - writtenAt < writtenMs * 1_000 || isProtecting();
    if (mayLack) return 'unshipped';
    return this.isCalled ? 'peer' : 'idle';
  }

  /** The source has probably just become ready. */
  get isCalled(): boolean {
    return this.#wasCalled && this.#options.urgency.has('peer');
  }

  watch(listener: () => void): () => void {
    return this.#options.urgency.watch(listener);
  }

  noteCall(): void {
    this.#wasCalled = true;
    this.#options.urgency.ask('peer');
  }

  noteConnected(): void {
    this.#wasCalled = false;
  }
}
