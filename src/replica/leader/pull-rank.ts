/**
 * The rank by which a standby's logins at its source wait (`standby/network/source-servers.ts`). It is the
 * tenant's own, corrected by what the standby knows of its source.
 *
 * A source that was being written to when it was last heard may have log that this site lacks, however long
 * ago that was. One that is waking calls its standbys when it is ready, and logins until then would only take
 * its CPU time.
 */
import { writtenMs } from '../../base/limits.ts';
import type { Ranked } from '../../base/ranked-queue.ts';
import type { MonoMs, Scn } from '../../base/scalars.ts';
import { precedes, type Rank, type Urgency } from '../../base/urgency.ts';
import type { Clock } from '../../platform/clock.ts';
import { mayLoginWait } from '../../standby/network/source-servers.ts';
import { wakeStageMs } from '../limits.ts';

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
  /** When a login last woke the source. Null unless every login since has found it waking. */
  #wokeSourceAt: MonoMs | null = null;
  /** Another site has sent a request since the last login that succeeded. */
  #wasCalled = false;

  constructor(options: PullRankOptions) {
    this.#options = options;
  }

  get rank(): Rank {
    const { clock, urgency, firstScn, heardAt, isProtecting } = this.#options;
    const waiting = this.#wasCalled && urgency.has('peer') ? 'peer' : 'idle';
    // This ends, because the call may be lost, or a firewall may allow only the standby's direction.
    if (this.#wokeSourceAt !== null && clock.now() - this.#wokeSourceAt < wakeStageMs) return waiting;
    if (precedes(urgency.rank, 'peer')) return urgency.rank;
    const heard = heardAt();
    const writtenAt = Math.max(firstScn, clock.wall() - urgency.writtenAgoMs * 1_000);
    const mayLack = heard === null || heard - writtenAt < writtenMs * 1_000 || isProtecting();
    return mayLack ? 'unshipped' : waiting;
  }

  watch(listener: () => void): () => void {
    const { clock, urgency } = this.#options;
    const unwatch = urgency.watch(listener);
    // The rank also rises when the wait for the source's call ends.
    const leftMs = this.#wokeSourceAt === null ? 0 : this.#wokeSourceAt + wakeStageMs - clock.now();
    const endWait = (): void => {
      this.#wokeSourceAt = null;
      listener();
    };
    const timer = leftMs > 0 ? clock.after(Math.ceil(leftMs), endWait) : undefined;
    return () => {
      unwatch();
      timer?.cancel();
    };
  }

  noteCall(): void {
    this.#wasCalled = true;
    this.#options.urgency.ask('peer');
  }

  /** Notes the start of a login. Returns the function that notes its outcome. */
  beginLogin(): (outcome: 'connected' | 'waking' | 'failed') => void {
    const wakes = !mayLoginWait(this.rank);
    return outcome => {
      if (outcome === 'connected') this.#wasCalled = false;
      if (outcome !== 'waking') this.#wokeSourceAt = null;
      else if (wakes) this.#wokeSourceAt = this.#options.clock.now();
    };
  }
}
