/** Fixed limits of `verify`. */

/** One range of pages, which each replica holds in memory while the copies agree on an LSN. */
export const rangeBytesMax = 33_554_432;
export const rangePagesMax = 8_192;
/** Ranges that one server holds at once: one for each verification in progress. */
export const heldRangesMax = 4;
/** The most log that a replica redoes over one range, and how much of it is read at once. */
export const redoBytesMax = 268_435_456;
export const redoReadBytes = 1_048_576;
/** The longest wait for a lagging copy's log to reach the agreed LSN, and how often it is checked. */
export const catchUpMsMax = 60_000;
export const catchUpPollMs = 10;
/** Time allowed for a request beyond its rate-limited reading. Covers a checkpoint that waits for readers. */
export const requestSlackMs = 30_000;
/** The timeout of a login at another site. It is long, because one failure excludes the site from the run. */
export const loginMs = 10_000;
/** Sites in one verification, replicas of one site, and sites that relay one request. */
export const sitesMax = 128;
export const siteReplicasMax = 64;
export const relaysMax = 8;
/** Differing pages that are listed for one copy; the rest are only counted. */
export const listedPagesMax = 20;
/** Length of a name, an address or an error message in a request or response. */
export const textLengthMax = 4_096;
