/**
 * The one measure of a server's load by which recoveries are paced. It combines the delay of the event loop,
 * the delay of calls to `sys`, and the recoveries that clients wait for.
 */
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

export class Pressure {
  readonly loop: LoadShedder;
  readonly sysCalls: CallDelays;
  /** The wakes and takeovers that are running, and those whose clients have yet to be served. */
  readonly #recoveries = new Set<{ readonly urgency: Urgency; hasEnded: boolean }>();

  constructor(clock: Clock, loop: LoadShedder) {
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

  /** A client waits for a wake or a takeover on this server, or for its first statement after that. */
  get isRecovering(): boolean {
    let isAwaited = false;
    for (const recovery of this.#recoveries)
      if (recovery.urgency.has('client')) isAwaited = true;
      else if (recovery.hasEnded) this.#recoveries.delete(recovery);
    return isAwaited;
  }

  /**
   * Notes the start of a wake or a takeover. Returns the function that notes its end, and takes whether it
   * has succeeded.
   */
  beginRecovery(urgency: Urgency): (hasSucceeded?: boolean) => void {
    const recovery = { urgency, hasEnded: false };
    this.#recoveries.add(recovery);
    return (hasSucceeded = false) => {
      recovery.hasEnded = true;
      if (!hasSucceeded || !this.isRecovering) this.#recoveries.delete(recovery);
    };
  }

  /**
   * Returns undefined if a tenant's statement may start at once. On a busy server, a recovery goes before the
   * statements of the tenants that already serve.
   */
  pace(urgency: Urgency): Promise<void> | undefined {
    const yields = this.loop.isBusy && !urgency.has('client') && this.isRecovering;
    urgency.noteServed();
    return this.loop.pace(yields);
  }
}
