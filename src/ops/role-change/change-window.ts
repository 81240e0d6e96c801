/**
 * Finds how many switchovers should run together. Each pauses its tenant's clients. If they wait for the
 * network or the archive, more of them end the whole change sooner. If they wait for the CPU, more of them
 * only lengthen each pause. So the window grows while switchovers stay nearly as quick as the quickest.
 */
import type { TaskLimiter } from '../../base/task-limiter.ts';
import type { Clock } from '../../platform/clock.ts';

const sizeMin = 2;
const slowdownMax = 1.5;
/** A switchover that takes longer may be waiting for a lagging standby, and must not hold up the others. */
const stalledMs = 3_000;

export class ChangeWindow {
  readonly #slots: TaskLimiter;
  readonly #clock: Clock;
  readonly #sizeMax: number;
  #size = sizeMin;
  #stalled = 0;
  #quickestMs = Number.POSITIVE_INFINITY;

  constructor(slots: TaskLimiter, clock: Clock, sizeMax: number) {
    this.#slots = slots;
    this.#clock = clock;
    this.#sizeMax = sizeMax;
    this.#apply();
  }

  /** `isDone` resolves with false if the change has failed or was skipped, so that its time says nothing. */
  async watch(isDone: Promise<boolean>): Promise<void> {
    const [startedAt, startedWith] = [this.#clock.now(), this.#size];
    let hasStalled = false;
    const timer = this.#clock.after(stalledMs, () => {
      hasStalled = true;
      this.#stalled += 1;
      this.#apply();
    });
    if (await isDone) this.#measure(this.#clock.now() - startedAt, Math.max(startedWith, this.#size));
    timer.cancel();
    if (hasStalled) this.#stalled -= 1;
    this.#apply();
  }

  #measure(ms: number, size: number): void {
    // The smallest window measures again, or one unusually quick tenant would keep it small.
    this.#quickestMs = size === sizeMin ? ms : Math.min(this.#quickestMs, ms);
    const step = ms <= this.#quickestMs * slowdownMax ? 1 : -1;
    this.#size = Math.max(sizeMin, Math.min(this.#size + step, this.#sizeMax));
  }

  #apply(): void {
    this.#slots.resize(Math.min(this.#size + this.#stalled, this.#sizeMax));
  }
}
