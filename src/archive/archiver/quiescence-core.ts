/** Tracks for how long an archiver's log has stood still, and whether the archiver is quiet. Pure. */
import { type MonoMs, monoMs } from '../../base/scalars.ts';

export class Quiescence {
  readonly #afterMs: number;
  #stillSince = monoMs(0);
  #isOn = false;

  /** Without `afterMs`, the archiver never goes quiet. */
  constructor(afterMs = Number.POSITIVE_INFINITY) {
    this.#afterMs = afterMs;
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  get dueAt(): MonoMs | null {
    return this.#isOn || !Number.isFinite(this.#afterMs) ? null : monoMs(this.#stillSince + this.#afterMs);
  }

  hasStoodStill(now: MonoMs): boolean {
    return now >= this.#stillSince + this.#afterMs;
  }

  restart(now: MonoMs): void {
    this.#stillSince = now;
  }

  begin(now: MonoMs): boolean {
    if (this.#isOn || !this.hasStoodStill(now)) return false;
    this.#isOn = true;
    return true;
  }

  end(now: MonoMs): void {
    this.#isOn = false;
    this.restart(now);
  }
}
