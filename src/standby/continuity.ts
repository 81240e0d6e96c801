/**
 * Checks whether a standby's log is a prefix of the source's log, from the end that the standby reports (LSN,
 * chained checksum, proposal history). A diverged log is rejected, never merged (D7). Recycled log is
 * distinguished from log that never existed.
 */
import { ObError } from '../base/errors.ts';
import type { LogPosition, LogReader, ProposalEra } from '../base/log-access.ts';
import { type Lsn, lsn } from '../base/scalars.ts';

/** Returns the era in which a byte was written, or undefined if the history does not reach back that far. */
function eraAt(history: readonly ProposalEra[], at: number): ProposalEra | undefined {
  let found: ProposalEra | undefined;
  for (const era of history) {
    if (era.startLsn > at) break;
    found = era;
  }
  return found;
}

/** Returns the first LSN below `end` at which the two histories overlap and name different eras, if any. */
export function firstEraConflict(
  mine: readonly ProposalEra[],
  theirs: readonly ProposalEra[],
  end: Lsn,
): Lsn | undefined {
  const myFirst = mine[0];
  const theirFirst = theirs[0];
  if (myFirst === undefined || theirFirst === undefined) return undefined;
  const known = Math.max(myFirst.startLsn, theirFirst.startLsn);
  // Eras change only at their starts, so it is enough to compare those and the start of the overlap.
  const places = [known, ...[...mine, ...theirs].map(era => Number(era.startLsn))]
    .filter(place => place >= known && place < end)
    .sort((a, b) => a - b);
  const conflict = places.find(place => eraAt(mine, place)?.proposalId !== eraAt(theirs, place)?.proposalId);
  return conflict === undefined ? undefined : lsn(conflict);
}

/**
 * Checks that a log whose end is `from` continues in `log`. `source` names that log in errors.
 * Throws OBS_STANDBY_AHEAD, OBS_LOG_RECYCLED, OBS_STANDBY_DIVERGED.
 */
export async function assertContinues(
  log: LogReader,
  from: LogPosition,
  history: readonly ProposalEra[],
  source: string,
): Promise<void> {
  const state = log.state();
  const conflict = firstEraConflict(state.proposalHistory, history, from.lsn);
  if (conflict !== undefined) throw new ObError('OBS_STANDBY_DIVERGED', { source, lsn: conflict });
  if (from.lsn > state.end.lsn) {
    throw new ObError('OBS_STANDBY_AHEAD', { source, lsn: from.lsn, end: state.end.lsn });
  }
  if (from.lsn < state.beginLsn) {
    throw new ObError('OBS_LOG_RECYCLED', { from: from.lsn, begin: state.beginLsn });
  }
  const here = from.lsn === state.end.lsn ? state.end : (await log.read(from.lsn, 1)).start;
  if (here.lsn !== from.lsn || here.checksum !== from.checksum) {
    throw new ObError('OBS_STANDBY_DIVERGED', { source, lsn: from.lsn });
  }
}
