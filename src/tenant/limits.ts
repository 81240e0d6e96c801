/** Fixed limits of the queues, windows, loops and messages in `tenant`. */

// --- pages: capture, redo, WAL injection (all per worker thread, shared by its tenants) ---
/** Bytes of WAL frames or database pages read in one call. */
export const pageReadBytesMax = 1_048_576;
/** Commits captured from their frames alone before SQLite's commit count is checked. */
export const uncountedCapturesMax = 64;
/** The most frames in a commit captured without the wal-index. They are read speculatively. */
export const provenFramesMax = 16;
/**
 * Bytes of page images that a thread holds while it applies a group of redo records. A larger group is
 * written in several batches. Unless it is applied in page order, a page changed in two of them is read and
 * written twice.
 */
export const pageImageBytesMax = 33_554_432;
/** Size of the cache of page images that capture compares against (a power of two). */
export const imageCacheBytes = 33_554_432;
/** The read attempts before a wal-index header counts as damaged. Another program may be changing it. */
export const indexHeaderReadsMax = 1_000;
/** An external reader holds SQLite's write lock for microseconds, so a longer wait means another writer. */
export const writeLockWaitMsMax = 5_000;

// --- page checksums ---
/** The checksum file is compacted when it exceeds twice its minimal size by this much. */
export const checksumFileSlackBytes = 4_194_304;
/** Bytes of a database that has just opened that a worker verifies for one request. */
export const openingCheckRunBytes = 33_554_432;
/** A follower's check yields to awaited ones for at most this long, and looks this often whether it must. */
export const openingCheckYieldMsMax = 30_000;
export const openingCheckLookMs = 50;
/** Rate of the pass that verifies a database before it leads, or after SQLite reported corruption. */
export const urgentCheckBytesPerSecond = 268_435_456;
/** Bytes searched for a damaged page, blocking the worker, when SQLite cannot open a database. */
export const failedOpenCheckBytesMax = 67_108_864;
/** How long a promotion waits for that pass. It adds to the time of a leader change. */
export const leadCheckWaitMs = 500;
/** A database up to this size is verified again before every promotion. */
export const leadCheckBytesMax = 16_777_216;
/** A server's total background scrub rate, and the least pause between two passes over one tenant. */
export const scrubBytesPerSecond = 4_194_304;
export const scrubPauseMs = 10_000;
/** A server starts one background pass in this time, however many databases are open. */
export const scrubTurnMs = 2_000;
/** The scrub reopens a suspended database after this long, at most one per server per `scrubPauseMs`. */
export const suspendedScrubMs = 3_600_000;
/** Bytes verified when a suspended database reopens, before it serves. */
export const reopenCheckBytes = 1_048_576;

// --- tenant engine ---
/** Prepared statements cached per connection, and SQL texts remembered as seen once. */
export const statementsCachedMax = 256;
/** Longer SQL texts are prepared on every use. */
export const statementTextCachedMax = 8_192;
/** The same for a text that reads SQLite's schema. Queries of `information_schema` become long. */
export const schemaQueryTextCachedMax = 32_768;
/** Results of up to this many rows are fetched in one call into SQLite. */
export const fastRowsMax = 512;
/** The column limit for that fast path, which checks each column of every row. */
export const fastColumnsMax = 100;
/** Memory that a result of that fast path may use. */
export const fastBytesMax = 33_554_432;
/** Column lists of results that the main thread keeps decoded, and the longest one as JSON. */
export const columnListsKeptMax = 512;
export const columnListTextMax = 8_192;
/** A larger result is streamed, if the caller can take it so. This much of it decides its column types. */
export const streamFromBytes = 2_097_152;
/** A worker reads a streamed result up to this size at once. A larger one runs again, as a cursor. */
export const heldResultBytesMax = 8_388_608;
/** While a worker's unsent results have this size, it reads no further one at once. */
export const heldResultsBytesMax = 33_554_432;
/** Rows of a streamed result that SQLite searches, in one call, for values that need a wider column type. */
export const sampledRowsMax = 1_000_000;
/** The size of its batches. Minor GCs free small ones, which keep the worker free for other tenants. */
export const streamBatchBytes = 131_072;
/** Memory that a result may use in a worker if it is not streamed. */
export const engineResultBytesMax = 536_870_912;
/** Sessions per tenant, including internal ones. */
export const engineSessionsMax = 65_536;
/** Concurrent read transactions per tenant. Each holds a connection and keeps the WAL from restarting. */
export const readTransactionsMax = 64;
/** REPEATABLE READ gets no snapshot beyond this many, which leaves room for dumps and streamed results. */
export const upgradableTransactionsMax = 48;
/** Limits on a REPEATABLE READ transaction's rechecked reads: count, text and parameter size and CPU time. */
export const readSetStatementsMax = 1_000;
export const readSetBytesMax = 1_048_576;
export const readSetMsMax = 200;
/** A comparison that is still in a long loop after this counts as a change. */
export const readSetCompareMsMax = 1_000;
/** CPU time of the statements of a whole or optimistic transaction. A slower one takes the writer. */
export const shortTransactionMsMax = 50;
/**
 * An optimistic transaction is replayed for each statement, so it takes the writer beyond these limits. The
 * byte limit includes results.
 */
export const optimisticWritesMax = 8;
export const optimisticStatementsMax = 32;
export const optimisticBytesMax = 65_536;
/** Writes and write transactions waiting for a tenant's writer. */
export const writersWaitingMax = 65_536;
/**
 * How many consecutive messages go to a worker immediately. A port delivers prompt replies without returning
 * to the event loop.
 */
export const ungatheredMessagesMax = 32;
/** This many reads go to an idle worker at once, so that it runs them while the event loop decodes more. */
export const readsGatheredMax = 8;
/** Statements that may share one SQLite commit. */
export const batchStatementsMax = 1_024;
/** Bytes of SQL and parameters in one batch; a larger statement runs alone. */
export const batchBytesMax = 8_388_608;
/** Captured commits, and their bytes, appended to the log but not yet committed; further writes wait. */
export const commitsInFlightMax = 64;
export const commitBytesInFlightMax = 33_554_432;
/** While this many writers wait, up to this many commits wait this long to share a log write. */
export const gatherWritersMin = 2;
export const gatherCommitsMax = 8;
export const gatherCommitsMs = 2;
/** Log bytes sent to a worker in one message during recovery and apply. */
export const applyChunkBytesMax = 4_194_304;
/** Above this many open databases, each closes as soon as it is idle. Each uses about seven descriptors. */
export const openDatabasesMax = 1_024;
/** The same limit for databases opened only for recovery, with no client use and no new log. */
export const recoveredDatabasesMax = 64;
/** How long a database must be idle to close beyond those limits. */
export const crowdedCloseAfterMs = 2_000;
/** Worker threads per process. */
export const workersMax = 64;
/**
 * The process limits for potentially unbounded reads, in total and per tenant. Each process runs one read,
 * and further reads wait.
 */
export const longReadProcessesMax = 6;
export const longReadProcessesPerTenantMax = 2;
/** Once a write has kept its worker busy for this long, its tenant's reads run in those processes too. */
export const divertReadsAfterMs = 200;
/** Such reads of one tenant that wait. */
export const longReadsWaitingMax = 64;
/** Idle time after which such a process is stopped. */
export const longReadRestMs = 600_000;
/** Messages in flight to or from one worker; exceeding this is a bug in the sender. */
export const workerRequestsMax = 1_048_576;
/**
 * Total page cache of the writers in one worker thread, divided equally within the per-writer bounds below.
 * Memory is allocated as pages are used.
 */
export const writerCachesKibibytes = 262_144;
export const writerCacheKibibytesMin = 16_384;
export const writerCacheKibibytesMax = 65_536;
/** Page cache of a reader. */
export const readerCacheKibibytes = 4_096;
/** Commits that a worker thread samples to determine which tenants are busy. */
export const busyWindowCommits = 1_024;
/** Tenants that can be busy at once: a busy tenant has at least 1/busyTenantsMax of the sampled commits. */
export const busyTenantsMax = 8;
/** Undo marks of captured commits kept in a worker; older commits are undone by recovery. */
export const undoMarksMax = 4_096;
/** With less free space than this, SQLITE_FULL means a full disk instead of a size limit. */
export const fullDiskBytes = 1_048_576;
/** The expiring tokens in a tenant's status. */
export const reportedTokensMax = 8;

// --- staged commits ---
/** A step compares or writes this share of `EngineLimits.stagedFromBytes`, and at least one page. */
export const stagedSliceShare = 1 / 16;
/** Bytes of the pages that a switch changes before it is avoided. A worker writes them without a pause. */
export const switchPageBytesMax = 2_147_483_648;

// --- lost workers ---
/** A request, or the opening of a database, fails once this many workers in a row were lost with it. */
export const workerLossesMax = 4;
/** The first attempt after a loss is immediate. Each further one in a row waits this much longer. */
export const workerRetryStepMs = 100;

// --- rewind ---
/** A larger database leaves a shared worker before it is rewound. */
export const sharedRewindBytesMax = 8_388_608;
/** Rewinds that a tenant remembers, to recognize a repeated command. */
export const rewindRecordsMax = 100;
/** Dropped, truncated and renamed tables whose last id a tenant remembers. */
export const counterNotesMax = 2_000;

// --- the client library's request ids and column families ---
/** Request slots of a tenant. Beyond this, an allocation evicts the least recently used one. */
export const requestSlotsMax = 10_000;
/** An allocation evicts the slots that have been unused for this long. */
export const requestSlotIdleMs = 86_400_000;
/** The slots for the outcomes of proxies' writes, and the size of the results that one stores. */
export const outcomeSlotsMax = 2_000;
export const outcomeBytesMax = 16_384;
/** The rows and warnings in an outcome stay at least this long, and at most twice as long. */
export const outcomeRowsMs = 120_000;
export const familiesPerTenantMax = 10_000;
/** Cells that one statement of the expiry job deletes. */
export const expiryBatchCells = 1_000;
/** The size (about 150 open databases) at which the machine's file lock list is cached, and for how long. */
export const lockListingKeepBytes = 16_384;
export const lockListingKeepMs = 60_000;
