/**
 * Removes returned rows from a leader's stored outcomes (`stored-outcomes.ts`), so that they do not outlive
 * their originals. It has a timer only while the worker reports such rows, and so wakes no other tenant.
 */
import type { Clock, Timer } from '../../platform/clock.ts';
import type { TenantEngine } from '../engine.ts';
import { outcomeRowsMs } from '../limits.ts';
import { expireOutcomeRows } from '../stored-outcomes.ts';

export class OutcomeExpiry {
  readonly #engine: Pick<TenantEngine, 'leads' | 'openSession'>;
  readonly #clock: Clock;
  readonly #onFailure: (error: unknown) => void;
  #timer: Timer | undefined;

  constructor(
    engine: Pick<TenantEngine, 'leads' | 'openSession'>,
    clock: Clock,
    onFailure: (error: unknown) => void,
  ) {
    this.#engine = engine;
    this.#clock = clock;
    this.#onFailure = onFailure;
  }

  schedule(): void {
    this.#timer ??= this.#clock.after(outcomeRowsMs, () => void this.#expire());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  async #expire(): Promise<void> {
    this.#timer = undefined;
    if (!this.#engine.leads) return;
    let isDone = false;
    try {
      const session = this.#engine.openSession({ internal: true });
      try {
        isDone = await expireOutcomeRows(session);
      } finally {
        await session.close();
      }
    } catch (error) {
      this.#onFailure(error);
    }
    if (!isDone && this.#engine.leads) this.schedule();
  }
}
