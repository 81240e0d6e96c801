/**
 * Finds epochs that an archive has no record of, because the tenant was primary elsewhere and did not archive
 * here. If one began with a failover, the archive may end on the abandoned branch, which the current log
 * cannot continue.
 *
 * Must never return an epoch whose claim would truncate log that the local log also has. A log's list of
 * epochs may be wrong, so only an epoch start that the archived log passes through counts, and the newest of
 * those is used.
 */
import { isObError } from '../../base/errors.ts';
import type { LogPosition, LogReader } from '../../base/log-access.ts';
import type { RoleEpoch } from '../../base/scalars.ts';
import { samePosition } from '../../codec/clog.ts';
import type { ArchiveHead } from '../chain/archive-head.ts';
import type { ArchiveReader } from '../restore-reader.ts';

export interface OpenedEpoch {
  readonly epoch: RoleEpoch;
  readonly site: string;
  readonly cut: LogPosition;
}

export interface OwnHistory {
  readonly log: LogReader;
  /** The log's known epochs, oldest first. */
  readonly openings: readonly OpenedEpoch[];
}

/**
 * Returns the epochs to claim, in order, before `next`. There are none if the archive is part of this log's
 * history, or will be once `next` has truncated it.
 */
export async function missedEpochs(
  reader: ArchiveReader,
  { epoch: known, end }: Pick<ArchiveHead, 'epoch' | 'end'>,
  { log, openings }: OwnHistory,
  next: { readonly epoch: RoleEpoch; readonly cut: LogPosition | null },
): Promise<readonly OpenedEpoch[]> {
  const missed = openings.filter(({ epoch }) => epoch > known && epoch < next.epoch);
  if (end === null || missed.length === 0 || (await compareHistory(log, end)) !== 'diverged') return [];
  const passes = (at: LogPosition) => at.lsn <= end.lsn && isArchived(reader, at);
  if (next.cut !== null && (await passes(next.cut))) return [];
  for (const [index, { cut }] of [...missed.entries()].reverse())
    if (await passes(cut)) return missed.slice(index);
  return [];
}

/**
 * Where a claim must truncate the archive for a log that ends at `cut`. That is `cut`, unless the archive
 * continues on a branch that left this log earlier: then it is the start of that branch.
 */
export async function sharedCut(
  reader: ArchiveReader,
  { epochs, end }: Pick<ArchiveHead, 'epochs' | 'end'>,
  { log, openings }: OwnHistory,
  cut: LogPosition,
): Promise<LogPosition> {
  const branches = epochs
    .filter(({ epoch, siteId }) => !openings.some(own => own.epoch === epoch && own.site === siteId))
    .flatMap(({ cut: start }) => (start !== null && start.lsn < cut.lsn ? [start] : []));
  if (end === null || branches.length === 0 || (await compareHistory(log, end)) !== 'diverged') return cut;
  if (cut.lsn <= end.lsn && (await isArchived(reader, cut))) return cut;
  for (const start of branches.reverse()) if ((await compareHistory(log, start)) === 'same') return start;
  return cut;
}

/** A position that is permanently unreadable does not count as archived. */
async function isArchived(reader: ArchiveReader, position: LogPosition): Promise<boolean> {
  try {
    await reader.read(position, 1);
    return true;
  } catch (error) {
    if (!isObError(error) || error.kind === 'unavailable') throw error;
    return false;
  }
}

export async function compareHistory(
  log: LogReader,
  archived: LogPosition,
): Promise<'same' | 'diverged' | 'unknown'> {
  const { end } = log.state();
  if (archived.lsn >= end.lsn) return samePosition(archived, end) ? 'same' : 'diverged';
  try {
    const { start } = await log.read(archived.lsn, 1);
    return samePosition(start, archived) ? 'same' : 'diverged';
  } catch (error) {
    if (isObError(error, 'OBS_LOG_RECYCLED')) return 'unknown';
    throw error;
  }
}
