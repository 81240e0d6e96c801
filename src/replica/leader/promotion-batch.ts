/**
 * Tells when a server's automatic promotions have ended. Their claims, archivers and fence notices wait for
 * that, because they cost several times as much as a promotion, and no client waits for them.
 */
import type { Clock, Timer } from '../../platform/clock.ts';
import { promotionBatch } from '../../role/limits.ts';

interface Batch extends PromiseWithResolvers<void> {
  readonly endsBy: number;
}

export class PromotionBatch {
  readonly #clock: Clock;
  #batch: Batch | null = null;
  #timer: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call at each step of a promotion. Resolves when its batch has ended. */
  noteStep(): Promise<void> {
    const now = this.#clock.now();
    const batch = (this.#batch ??= { ...Promise.withResolvers<void>(), endsBy: now + promotionBatch.msMax });
    this.#timer?.cancel();
    this.#timer = this.#clock.after(Math.max(0, Math.min(promotionBatch.lullMs, batch.endsBy - now)), () => {
      this.#batch = null;
      batch.resolve();
    });
    return batch.promise;
  }
}

const batches = new WeakMap<object, PromotionBatch>();

export const promotionBatchOf = (host: { readonly clock: Clock }): PromotionBatch =>
  batches.getOrInsertComputed(host, () => new PromotionBatch(host.clock));
