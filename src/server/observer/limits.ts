/** The observer's limits. */

/** Enrolments, including ended ones. */
export const pairsMax = 256;
/** An enrolment that neither site has renewed for this much uptime may be deleted to make room. */
export const abandonedAfterMs = 30 * 86_400_000;
/** Requests of one pair that wait for the journal. */
export const waitingPerPairMax = 64;
/** No waiver is accepted above this size of live values. The uncompacted journal is eight times as large. */
export const liveBytesMax = 128 * 1024 * 1024;
/** A renewal with the most waivers takes less than a third of this. */
export const bodyBytesMax = 256 * 1024;
export const connectionsMax = 2_048;
/** For the TLS handshake, and for receiving a request. */
export const receiveMs = 5_000;
/** A connection without traffic is closed. */
export const idleMs = 65_000;
/** Characters of `observer.secret`, which an operator may have supplied. */
export const secretLengthMin = 32;
