/** Exponential backoff. Pure: callers add jitter from their own source of randomness. */

/** The delay before a retry, counted from 0. It starts at `firstMs` and doubles up to `maxMs`. */
export const backoffMs = (retry: number, firstMs: number, maxMs: number): number =>
  Math.min(maxMs, firstMs * 2 ** retry);

/** A separate backoff for each of several tasks, so that one that keeps failing cannot delay the others. */
export class KeyedBackoff<Key> {
  readonly #firstMs: number;
  readonly #pauses = new Map<Key, { readonly count: number; readonly until: number }>();

  constructor(firstMs: number) {
    this.#firstMs = firstMs;
  }

  isDue(key: Key, now: number): boolean {
    return now >= (this.#pauses.get(key)?.until ?? now);
  }

  /** The number of the key's pauses since its last reset. */
  count(key: Key): number {
    return this.#pauses.get(key)?.count ?? 0;
  }

  keys(): Iterable<Key> {
    return this.#pauses.keys();
  }

  pause(key: Key, now: number, maxMs: number): void {
    const count = this.count(key);
    this.#pauses.set(key, { count: count + 1, until: now + backoffMs(count, this.#firstMs, maxMs) });
  }

  /** Ends the present pause. The next one is still longer. */
  hurry(key: Key): void {
    const pause = this.#pauses.get(key);
    if (pause !== undefined) this.#pauses.set(key, { ...pause, until: Number.NEGATIVE_INFINITY });
  }

  reset(key: Key): void {
    this.#pauses.delete(key);
  }
}
