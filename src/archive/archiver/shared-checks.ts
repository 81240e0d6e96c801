/** Runs the periodic checks of all tenants at a destination from one timer, while there are any. */
import type { Clock } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';

export class SharedChecks {
  static readonly #known = new WeakMap<object, SharedChecks>();

  /** The interval is a setting of the server, so all callers give the same. */
  static of(owner: object, clock: Clock, intervalMs: number): SharedChecks {
    const checks = this.#known.get(owner) ?? new SharedChecks(clock, intervalMs);
    this.#known.set(owner, checks);
    return checks;
  }

  readonly #checks = new Set<() => void>();
  readonly #rounds: Periodic;

  constructor(clock: Clock, intervalMs: number) {
    this.#rounds = new Periodic(clock, intervalMs, () => {
      for (const check of this.#checks) check();
    });
  }

  /** Returns the function that removes the check. */
  add(check: () => void): () => void {
    this.#checks.add(check);
    this.#rounds.start();
    return () => {
      this.#checks.delete(check);
      if (this.#checks.size === 0) this.#rounds.stop();
    };
  }
}
