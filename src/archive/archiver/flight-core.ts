/**
 * Limits the log bytes in flight to the store. On a slow link a large batch would leave the archive without
 * progress for so long that it counts as stalled. Pure.
 */
import { flightBytesMin, segmentsInFlightMax, segmentTargetBytes, storeRequestMsDefault } from '../limits.ts';

const flightBytesMax = segmentsInFlightMax * segmentTargetBytes;

export class Flight {
  #bytesMax = flightBytesMax;

  get bytesMax(): number {
    return this.#bytesMax;
  }

  get chunkBytesMax(): number {
    return Math.min(segmentTargetBytes, this.#bytesMax);
  }

  failed(): void {
    this.#bytesMax = Math.max(flightBytesMin, this.#bytesMax / 2);
  }

  /** Doubles the limit after a fast upload that used more than half of it, and halves it after a slow one. */
  arrived(bytes: number, tookMs: number): void {
    if (tookMs > storeRequestMsDefault) this.failed();
    const wasFull = bytes > this.#bytesMax / 2;
    if (wasFull && tookMs < storeRequestMsDefault / 4)
      this.#bytesMax = Math.min(flightBytesMax, this.#bytesMax * 2);
  }
}
