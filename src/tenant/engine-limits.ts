/** The settings of a tenant's engine. Each has a default, which the server configuration can override. */

export interface EngineLimits {
  /** How long a write waits for the tenant's writer before it fails with MySQL error 1205. */
  readonly lockWaitMs: number;
  /** A transaction that is idle for longer is rolled back. */
  readonly idleInTransactionMs: number;
  /** The interval of an engine's periodic work, and of keep-alives while a leader is held awake. */
  readonly keepAliveMs: number;
  /** A checkpoint is due when the WAL reaches this size. */
  readonly checkpointWalBytes: number;
  /**
   * Minimum time between size-triggered checkpoints while the WAL is below its limit. Each one stops the
   * writer until nothing is in flight, and its flush competes with the log's. Crash recovery replays this
   * much of a busy tenant's log.
   */
  readonly checkpointSpacingMs: number;
  /** A checkpoint is due this long after the last one, if anything was written. */
  readonly checkpointIntervalMs: number;
  /** A checkpoint is also due after this much log, because even keep-alives are recycled only after one. */
  readonly checkpointLogBytes: number;
  /**
   * A WAL of this size is copied into the file between checkpoints, without a flush, and restarts. The WAL
   * need not be durable, but the kernel writes it back in one burst (on Linux twice a minute), which delays
   * commits. A copy blocks the writer, or a standby's apply, for 1 to 2 ms a MiB.
   */
  readonly copyWalBytes: number;
  /** The minimum time between such copies. Bulk loads and standby catch-up gain from copying a page once. */
  readonly copySpacingMs: number;
  /** Above this WAL size a checkpoint starts at once and waits for readers. */
  readonly walBytesMax: number;
  /** How long such a checkpoint blocks its worker thread while it waits for readers. */
  readonly readersWaitMs: number;
  /** Page caches and readers are released after this long without a statement. Refilling them is cheap. */
  readonly restAfterMs: number;
  /** A smaller database has small caches, and keeps them until it closes. */
  readonly restFromBytes: number;
  /** The database is closed after this long without a statement or new log; 0 means never. */
  readonly closeAfterMs: number;
  /** Clients cannot grow the database beyond this, unless it has a limit of its own; 0 means no limit. */
  readonly sizeBytesMax: number;
  /** A commit with more bytes of pages is written as several log entries (`pages/staged-commit.ts`). */
  readonly stagedFromBytes: number;
}

export const engineLimitsDefault: EngineLimits = {
  lockWaitMs: 10_000,
  idleInTransactionMs: 30_000,
  keepAliveMs: 500,
  checkpointWalBytes: 4_194_304,
  checkpointSpacingMs: 30_000,
  checkpointIntervalMs: 300_000,
  checkpointLogBytes: 4_194_304,
  copyWalBytes: 4_194_304,
  copySpacingMs: 200,
  walBytesMax: 134_217_728,
  readersWaitMs: 20,
  restAfterMs: 2_000,
  restFromBytes: 2_097_152,
  closeAfterMs: 240_000,
  sizeBytesMax: 0,
  stagedFromBytes: 33_554_432,
};
