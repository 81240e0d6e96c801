/** Passes committed log to a tenant's worker: any range of it, and all that a database needs to recover. */
import { ObError } from '../../base/errors.ts';
import type { LogChunk, LogPosition, LogReader } from '../../base/log-access.ts';
import { type Lsn, lsn, scn } from '../../base/scalars.ts';
import type { Logger } from '../../platform/logger.ts';
import { applyChunkBytesMax } from '../limits.ts';
import type { WorkerChannel } from './worker-pool.ts';

export interface RecoveryOptions {
  /** The tenant's directory, which contains `db/tenant.db`. */
  readonly directory: string;
  readonly tenant: string;
  readonly incarnation: string;
  readonly log: LogReader;
  readonly logger: Logger;
  /** Stops replay at the group that reaches this LSN, if a follower's log may be truncated or is delayed. */
  readonly replayTo?: Lsn;
}

const logStart: LogPosition = { lsn: lsn(0), scn: scn(0), checksum: 0 };

/** Recovers the database file to the log's committed end. Returns the checkpoint that it started from. */
export async function recoverFile(
  channel: WorkerChannel,
  { directory, incarnation, log, logger, replayTo, tenant }: RecoveryOptions,
): Promise<LogPosition | undefined> {
  const redoTo = lsn(Math.min(replayTo ?? Number.POSITIVE_INFINITY, log.state().end.lsn));
  const request = { directory, tenantName: tenant, incarnation, redoTo };
  const { checkpoint, hasChecksums, isNewCopy, mayBeAhead } = await channel.ask('recover', request);
  const from = checkpoint ?? logStart;
  const { end } = log.state();
  if (end.lsn < from.lsn) {
    throw new ObError('OBS_TENANT_LOG_SHORT', { tenant, end: end.lsn, checkpoint: from.lsn });
  }
  if (checkpoint !== undefined && !hasChecksums && !isNewCopy)
    logger.warn({ tenant }, 'no usable page checksums; computing them from the database file as it is');
  if (mayBeAhead) {
    await feedLog(log, from, chunk => channel.ask('lookAhead', { chunk }), end.lsn);
    await channel.ask('lookAhead', { chunk: null });
  }
  await feedLog(log, from, chunk => channel.ask('redo', { chunk }), replayTo);
  return checkpoint;
}

/**
 * Passes the committed log from `from` to `take` in chunks, reading one ahead, until a group reaches `to`. No
 * call of `take` is still running when it returns.
 */
export async function feedLog(
  log: LogReader,
  from: LogPosition,
  take: (chunk: LogChunk) => Promise<unknown>,
  to: number = Number.POSITIVE_INFINITY,
): Promise<void> {
  let position = from.lsn;
  let taking: Promise<unknown> = Promise.resolve();
  try {
    while (position < to) {
      const reading = log.read(position, Math.min(applyChunkBytesMax, to - position));
      // Either may fail first.
      const [chunk] = await Promise.all([reading, taking]);
      if (chunk.bytes.length === 0) return;
      position = chunk.end.lsn;
      taking = take(chunk);
    }
  } finally {
    await taking;
  }
}
