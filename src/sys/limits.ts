/** Fixed limits of the sys tenant's tables. */

/**
 * The sys tenant repeats a cold tenant's waiver for this long, and a leader uses one for this long.
 * Together they must be shorter than `leaderAwaitedMs`, after which a failover takes a tenant for dead.
 */
export const restartCheckWaiverMs = 5_000;

/** The texts, parameters and rows of changes that are sent whole. Larger ones go statement by statement. */
export const wholeChangesBytesMax = 4_194_304;

/** How long one scan of the tenants' archive destinations is reused. */
export const archiveUsersKeptMs = 60_000;
/** An archive without an id is recognized by one of this many primaries. */
export const namedPrimariesMax = 8;
/** The locations whose failed test is kept. Another one replaces the oldest. */
export const failedStoresMax = 4_096;
/** Archive ids in one message to a paired site. */
export const sharedArchiveIdsMax = 16;

/** The events that one query or transaction of the root service takes from the history. */
export const historyPageMax = 500;
