/** Passes a range of the committed log to a tenant's worker. */
import type { LogChunk, LogPosition, LogReader } from '../../base/log-access.ts';
import { applyChunkBytesMax } from '../limits.ts';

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
