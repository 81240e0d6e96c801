/** Exponential backoff. Pure: callers add jitter from their own source of randomness. */

/** The delay before a retry, counted from 0. It starts at `firstMs` and doubles up to `maxMs`. */
export const backoffMs = (retry: number, firstMs: number, maxMs: number): number =>
  Math.min(maxMs, firstMs * 2 ** retry);
