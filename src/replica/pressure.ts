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
  /** The wakes and takeovers that are running. */
  readonly #recoveries = new Set<{ readonly urgency: Urgency }>();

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

  /** A client waits for a wake or a takeover on this server. */
  get isRecovering(): boolean {
    for (const { urgency } of this.#recoveries) if (urgency.rank === 'client') return true;
    return false;
  }

  /** Notes the start of a wake or a takeover. Returns the function that notes its end. */
  beginRecovery(urgency: Urgency): () => void {
    const recovery = { urgency };
    this.#recoveries.add(recovery);
    return () => void this.#recoveries.delete(recovery);
  }

  /**
   * Returns undefined if a tenant's statement may start at once. On a busy server, a recovery goes before the
   * statements of the tenants that already serve.
   */
  pace(urgency: Urgency): Promise<void> | undefined {
    const yields = this.loop.isBusy && this.isRecovering && urgency.rank !== 'client';
    return this.loop.pace(yields);
  }
}
