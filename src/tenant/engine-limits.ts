/** The settings of a tenant's engine. Each has a default, which the server configuration can override. */

export interface EngineLimits {
  /** how long a write waits for the tenant's writer (MySQL's error 1205 after that) */
  readonly lockWaitMs: number;
  /** a transaction idle for longer is rolled back */
  readonly idleInTransactionMs: number;
  /** an idle leader appends a keep-alive this often, so that its SCN follows the clock */
  readonly keepAliveMs: number;
  /**
   * Keep-alives stop this long after the last other entry; 0: never. The default leaves time for one, whose group records that
   * the last write was durable (L10).
   */
  readonly quiesceAfterMs: number;
  /** WAL size from which a checkpoint is due */
  readonly checkpointWalBytes: number;
  /**
   * checkpoints by size are at least this far apart, while the WAL is below its limit: each stops the writer until
   * nothing is in flight, and its flush of the file competes with the log's. A start after a crash replays so much of a busy tenant's log
   */
  readonly checkpointSpacingMs: number;
  /** a checkpoint is due this long after the last one, if anything was written */
  readonly checkpointIntervalMs: number;
  /** or if the log has grown by so much: even keep-alives are recycled only behind a checkpoint */
  readonly checkpointLogBytes: number;
  /**
   * A WAL of this size is copied into the file between checkpoints, without a flush, and starts over. Nobody needs a WAL on the disk,
   * but the system writes it out in one go, on Linux twice a minute, and commits wait behind that.
   * A copy holds the writer, or a standby's apply, for 1 to 2 ms a MiB.
   */
  readonly copyWalBytes: number;
  /** such copies are at least this far apart: a load, or a standby that catches up, gains more by copying each page once */
  readonly copySpacingMs: number;
  /** above this size a checkpoint is due at once, and waits for readers */
  readonly walBytesMax: number;
  /** how long such a checkpoint blocks its worker thread for readers to end */
  readonly readersWaitMs: number;
  /** without a statement for this long, page caches and readers are given back: soon, as it is cheap to fill them again */
  readonly restAfterMs: number;
  /** without a statement or new log for this long, the database is closed until it is needed; 0: never */
  readonly closeAfterMs: number;
}

export const engineLimitsDefault: EngineLimits = {
  lockWaitMs: 10_000,
  idleInTransactionMs: 30_000,
  keepAliveMs: 500,
  quiesceAfterMs: 1_000,
  checkpointWalBytes: 4_194_304,
  checkpointSpacingMs: 30_000,
  checkpointIntervalMs: 60_000,
  checkpointLogBytes: 4_194_304,
  copyWalBytes: 4_194_304,
  copySpacingMs: 200,
  walBytesMax: 134_217_728,
  readersWaitMs: 20,
  restAfterMs: 2_000,
  closeAfterMs: 60_000,
};
