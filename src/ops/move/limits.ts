/** Fixed limits of moving a tenant to another pair. */

/** The moves that a site takes part in at once. */
export const movesMax = 32;
/** How often a site looks at a move that is in progress. */
export const movePollMs = 200;
export const moveRetryPause = { firstMs: 500, maxMs: 5_000 };
export const copyAttemptsMax = 3;
/** A move that has not sealed the log is rolled back when the other site has been silent this long. */
export const moveSilenceMs = 30_000;
/** A move that makes no progress for this long, other than by a copy or a backup, is reported. */
export const moveStallMs = 120_000;
/** How long the old site tries to tell the new one that a move has succeeded. */
export const moveEndingMs = 600_000;
