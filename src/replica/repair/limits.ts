/** Fixed limits of the repair of a site's only replica. */

/** The interval of the search for damaged replicas, and the first pause after an attempt. */
export const repairPollMs = 5_000;
/** The longest pause after an attempt that reached no source, and after one that transferred a copy. */
export const repairRetryMsMax = { unreached: 60_000, copied: 3_600_000 };
/** The attempts (about 75 s) in which a standby waits for an archive that may bridge its damaged log. */
export const archiveWaitAttempts = 4;
/** The log that is added to a copy in one write. */
export const repairChunkBytes = 1_048_576;
