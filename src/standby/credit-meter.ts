/**
 * Credit-based flow control: how many bytes the source may send. Consumed credit is returned no faster than
 * the bandwidth limit, so throttled log is never received only to wait in memory. Pure.
 */
import { type MonoMs, monoMs } from '../base/scalars.ts';

/** The interval at which credit is returned under a bandwidth limit. */
const shareMs = 50;

export class CreditMeter {
  readonly #bytesPerMs: number;
  /** The bytes that were received and whose credit has not been returned. */
  #owedBytes = 0;
  /** The credit that may be returned now. At most one interval's worth carries over. */
  #allowedBytes = 0;
  #filledAt: MonoMs = monoMs(0);

  /** @param bytesPerSecond The bandwidth limit, or 0 for none. */
  constructor(bytesPerSecond: number) {
    this.#bytesPerMs = bytesPerSecond / 1_000;
  }

  /** Credit is being withheld. */
  get throttling(): boolean {
    return this.#bytesPerMs > 0 && this.#owedBytes > 0;
  }

  /** Call for a new subscription, which starts with its full credit. */
  reset(now: MonoMs): void {
    this.#owedBytes = 0;
    this.#allowedBytes = 0;
    this.#filledAt = now;
  }

  owe(bytes: number): void {
    this.#owedBytes += bytes;
  }

  /** Deducts and returns the credit that may be sent to the source now. */
  take(now: MonoMs): number {
    if (this.#bytesPerMs === 0) {
      const all = this.#owedBytes;
      this.#owedBytes = 0;
      return all;
    }
    const elapsedMs = now - this.#filledAt;
    if (elapsedMs < shareMs) return 0;
    this.#filledAt = now;
    this.#allowedBytes =
      Math.min(this.#allowedBytes, shareMs * this.#bytesPerMs) + elapsedMs * this.#bytesPerMs;
    const given = Math.floor(Math.min(this.#owedBytes, this.#allowedBytes));
    this.#owedBytes -= given;
    this.#allowedBytes -= given;
    return given;
  }

  /** Returns the time at which more credit is due, if any is owed. */
  dueAt(now: MonoMs): number[] {
    return this.throttling ? [Math.max(now, this.#filledAt + shareMs)] : [];
  }
}
