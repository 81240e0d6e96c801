/** Limits of the site lease's rules. They follow from the threshold. */

/** Of the time between two answers of the observer, at most this much counts as watched. */
export const watchedGapMsMax = (thresholdMs: number): number => thresholdMs / 2;
/** The silence that a failover needs within the minimum interval after the last one. */
export const repeatedSuspicionMs = (thresholdMs: number): number => 3 * thresholdMs;
/** A site stays a reader of the archive's leases until it has reached the other site for this long. */
export const withdrawalCalmMs = (thresholdMs: number): number => thresholdMs / 2;
/** Entries are never deleted, so after a burst it withdraws only once in this interval. */
export const withdrawalGapMs = (thresholdMs: number): number => 20 * thresholdMs;
export const withdrawalBurst = 10;
