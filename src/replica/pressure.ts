/**
 * The one measure of a server's load by which recoveries are paced. It combines the delay of the event loop,
 * the delay of calls to `sys`, and the recoveries that clients wait for.
 */
import { askedMs } from '../base/limits.ts';
import type { MonoMs } from '../base/scalars.ts';
import type { Urgency } from '../base/urgency.ts';
import type { Clock } from '../platform/clock.ts';
import type { LoadShedder } from '../platform/load-shedder.ts';
import { CallDelays } from '../sys/call-delays.ts';

/**
 * - `busy`: the event loop is late, so further work lengthens all other work.
 * - `behind`: it is late enough to endanger leases, or `sys` is slow here or at another site. Further work
 *   would time out, and its repetitions would keep it so.
 */
export type PressureLevel = 'calm' | 'busy' | 'behind';

interface Recovery {
  readonly urgency: Urgency;
  endedAt: MonoMs | null;
}

export class Pressure {
  readonly loop: LoadShedder;
  readonly sysCalls: CallDelays;
  readonly #clock: Clock;
  /** The wakes and takeovers that are running, and those whose clients have yet to be served. */
  readonly #recoveries = new Set<Recovery>();

  constructor(clock: Clock, loop: LoadShedder) {
    this.#clock = clock;
    this.loop = loop;
    this.sysCalls = new CallDelays(clock);
  }

  get level(): PressureLevel {
    const { loop, sysCalls } = this;
    if (loop.wasSaturated || sysCalls.isSlow || sysCalls.isLateAtOtherSite) return 'behind';
    return loop.isBusy ? 'busy' : 'calm';
  }

  /** The level for work that no client waits for. */
  get backgroundLevel(): PressureLevel {
    return this.isRecovering ? 'behind' : this.level;
  }

  /**
   * A client waits for a wake or a takeover on this server, or for its first statement after that. The wait
   * for the statement is bounded, because a proxy may keep asking for a tenant without ever sending one.
   */
  get isRecovering(): boolean {
    let isAwaited = false;
    for (const recovery of this.#recoveries) {
      const { urgency, endedAt } = recovery;
      const isCurrent = endedAt === null || this.#clock.now() - endedAt < askedMs;
      if (isCurrent && urgency.has('client')) isAwaited = true;
      else if (endedAt !== null) this.#recoveries.delete(recovery);
    }
    return isAwaited;
  }

  /**
   * Notes the start of a wake or a takeover. Returns the function that notes its end, and takes whether it
   * has succeeded.
   */
  beginRecovery(urgency: Urgency): (hasSucceeded?: boolean) => void {
    const recovery: Recovery = { urgency, endedAt: null };
    this.#recoveries.add(recovery);
    return (hasSucceeded = false) => {
      recovery.endedAt ??= this.#clock.now();
      if (!hasSucceeded || !this.isRecovering) this.#recoveries.delete(recovery);
    };
  }

  /** Notes that a tenant has a statement. Returns undefined if that may start at once. */
  pace(urgency: Urgency): Promise<void> | undefined {
    urgency.noteServed();
    return this.loop.pace();
  }
}
