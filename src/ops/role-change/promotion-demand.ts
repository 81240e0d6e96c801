/** Collects the standbys that this server's clients request in a site failover, for `promotion-queue.ts`. */
import { z } from 'zod';
import { admitWaitMs } from '../../base/limits.ts';
import type { Clock } from '../../platform/clock.ts';
import { demandNamesMax, demandValidMs } from '../site/limits.ts';

export const demandPoll = z.object({
  /** Identifies the running failover. Null once it has ended. */
  batch: z.number().nullable(),
  /** The tenants of the last response whose promotion has ended, or that have none. */
  ended: z.array(z.string()).readonly(),
});
export type DemandPoll = z.output<typeof demandPoll>;

/** Twice the default interval of a proxy's probes. */
const askedBeforeMs = 1_000;

export class PromotionDemand {
  readonly #clock: Clock;
  /** When each tenant was last named, the oldest first. */
  readonly #asked = new Map<string, number>();
  readonly #ended = new Set<string>();
  readonly #waits = new Map<string, { readonly over: Promise<void>; readonly end: () => void }>();
  #batch: number | null = null;
  #polledAt = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A login or a probe has named the tenant. A proxy's last probe may have come just before the failover. */
  ask(name: string): void {
    this.#asked.delete(name);
    this.#asked.set(name, this.#clock.now());
    this.#forgetOld();
  }

  #forgetOld(): void {
    for (const [name, at] of this.#asked) {
      if (this.#clock.now() - at < askedBeforeMs) return;
      this.#asked.delete(name);
    }
  }

  /** Resolves when the tenant's promotion ends, or after a bounded wait. Undefined if none is expected. */
  wait(name: string): Promise<void> | undefined {
    if (!this.mayBeQueued(name)) return undefined;
    const known = this.#waits.get(name);
    if (known !== undefined) return known.over;
    const { promise: over, resolve } = Promise.withResolvers<void>();
    const end = (): void => {
      timer.cancel();
      this.#waits.delete(name);
      resolve();
    };
    const timer = this.#clock.after(admitWaitMs, end);
    this.#waits.set(name, { over, end });
    return over;
  }

  answer({ batch, ended }: DemandPoll): string[] {
    for (const name of batch === null ? this.#waits.keys() : ended) {
      this.#ended.add(name);
      this.#waits.get(name)?.end();
    }
    if (batch !== this.#batch) this.#ended.clear();
    this.#batch = batch;
    this.#polledAt = this.#clock.now();
    this.#forgetOld();
    const asked = this.#asked.keys().filter(name => this.mayBeQueued(name));
    const names = [...new Set([...this.#waits.keys(), ...asked])].slice(0, demandNamesMax);
    this.#asked.clear();
    return names;
  }

  /** A failover is running at this site, and has not reported the end of the tenant's promotion. */
  mayBeQueued(name: string): boolean {
    return (
      this.#batch !== null && this.#clock.now() - this.#polledAt < demandValidMs && !this.#ended.has(name)
    );
  }
}
