/** Judges from a standby's archive whether its primary is alive, for `status`. Pure. */
import type { ArchivedLife } from '../../api/tenant-types.ts';
import { watermarkLateMs, watermarkRoundMs } from '../../archive/limits.ts';
import { type WallMicros, wallMicros } from '../../base/scalars.ts';
import { type LastMessage, outlivesSubscription } from '../../role/failover/signs-of-life.ts';
import type { StandbyStatus } from '../../standby/puller.ts';

/** A watermark may be late, and a server with many standbys reads it only once a round. */
const overdueMs = watermarkLateMs + watermarkRoundMs;
/** The time that a sign which is on schedule may take to be stored and read. */
const transitMs = 5_000;

/**
 * Undefined unless the standby reads the archive. `lagTargetMs`: how long a busy primary may collect log.
 * `lastMessage`: the last one from the network source, if there is such a source.
 */
export function archivedLife(
  { archiveSign, linkStatus, lag }: Pick<StandbyStatus, 'archiveSign' | 'linkStatus' | 'lag'>,
  lastMessage: LastMessage | null,
  lagTargetMs: number,
  now: WallMicros,
): ArchivedLife | undefined {
  if (archiveSign === null) return undefined;
  // An SCN is ahead of the time if a clock was. The last contact is then the better measure.
  const isAhead = archiveSign.scn > now + watermarkLateMs * 1_000;
  const time = wallMicros(Math.max(lag.datumTime ?? 0, isAhead ? 0 : Math.min(archiveSign.scn, now)));
  const expectedAt = time + Math.max(watermarkRoundMs, archiveSign.renewMs, lagTargetMs) * 1_000;
  const dueAt = expectedAt + overdueMs * 1_000;
  const isOnTime = archiveSign.asOf <= expectedAt + transitMs * 1_000;
  const isStoreSilent = now - archiveSign.asOf > overdueMs * 1_000;
  // A primary that died a moment ago has left recent signs too, but none after its last message.
  const recent =
    outlivesSubscription(archiveSign.scn, lastMessage) && isOnTime && !isStoreSilent ? 'alive' : 'unknown';
  const unconfirmed = isStoreSilent && now > dueAt ? 'unreadable' : recent;
  const isLinkDown = linkStatus === 'CHECK NETWORK' || linkStatus === 'FETCH LOG TIMEOUT';
  return {
    state: archiveSign.asOf > dueAt ? 'silent' : unconfirmed,
    time,
    ...(isLinkDown && { isLinkDown }),
  };
}
