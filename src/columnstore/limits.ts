/** Fixed limits of the columnstore. */

// --- following a replica ---
/** The pause between batches. Each has a fixed cost, and reads a page once however often it has changed. */
export const batchIntervalMs = 500;
/** Bounds of the backoff for restarting a store's process. */
export const restartMsMin = 250;
export const restartMsMax = 60_000;
/** A store's process reports this often. A silent one is killed, since it may hold back checkpoints. */
export const aliveMs = 5_000;
export const silenceMs = 120_000;
/** A table with more changed rows in one batch is loaded again. */
export const changedRowsMax = 500_000;
/** The loader lets queries proceed after this much uninterrupted work. */
export const loaderTurnMs = 10;
/** Rows of one DuckDB data chunk, and the bytes of text and blobs after which it is written early. */
export const chunkRowsMax = 2_048;
export const chunkBytesMax = 8_388_608;
/** SQLite allows 20 levels. A deeper b-tree has a cycle. */
export const treeDepthMax = 32;

// --- queries ---
/** Running and waiting queries per server. Each may take one of 16 byte streams, which rebuilds need too. */
export const serverQueriesMax = 8;
/** Running queries in one store. Each takes one of Node's four pool threads, and the loader needs one. */
export const runningQueriesMax = 2;
/** The text and the parameters of a query. In base64 they must fit into one message between servers. */
export const queryBytesMax = 524_288;
/** A result is decoded in one step, on the main thread of the session's server. */
export const resultBytesMax = 16_777_216;
export const queryMsMax = 3_600_000;
/** How long a query waits for a store that is starting. */
export const readyWaitMs = 3_000;
/** How often a query is checked for cancellation and memory. */
export const queryPollMs = 50;
/** The process exits if a query runs on for this long after it was interrupted. */
export const interruptGraceMs = 5_000;
/** Temporary files of queries, as a multiple of the memory limit. */
export const spillFactor = 4;
/**
 * DuckDB does not count all memory. Queries fail when the process has grown by this multiple of the limit,
 * and at twice that it exits.
 */
export const growthFactor = 1.5;
/** How long `verify` waits for one store. */
export const verifyMsMax = 1_800_000;
