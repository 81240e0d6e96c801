/**
 * The error that stops a standby from pulling, as the pull core sees it: a catalogued error reduced to the
 * fields that decide the next step, and the V$OB_LS_LOG_RESTORE_STATUS state that it maps to.
 */
import type { ErrorCode } from '../base/catalogue.ts';
import { isObError, type ObError } from '../base/errors.ts';
import { type Lsn, lsn } from '../base/scalars.ts';
import type { SyncStatus } from './sync-status.ts';

export interface PullProblem {
  readonly code: ErrorCode;
  readonly message: string;
  /** For OBS_LOG_RECYCLED, the oldest LSN that the source still has. */
  readonly begin: Lsn | null;
}

export function pullProblem(error: unknown): PullProblem {
  if (!isObError(error)) {
    return {
      code: 'OBS_PEER_FAILED',
      message: error instanceof Error ? error.message : 'unknown failure',
      begin: null,
    };
  }
  return { code: error.code, message: error.message, begin: beginOf(error) };
}

function beginOf(error: ObError): Lsn | null {
  const begin = error.details['begin'];
  return error.code === 'OBS_LOG_RECYCLED' &&
    typeof begin === 'number' &&
    Number.isSafeInteger(begin) &&
    begin >= 0
    ? lsn(begin)
    : null;
}

/** Maps an error to the sync status that is shown for it. */
export function statusOf(problem: PullProblem): SyncStatus {
  switch (problem.code) {
    case 'OBS_LOG_RECYCLED':
    case 'OBS_ARCHIVE_GAP':
    case 'OBS_ARCHIVE_OBJECT_MISSING':
    case 'OBS_ARCHIVE_CORRUPT':
      return 'SOURCE HAS A GAP';
    case 'OBS_STANDBY_DIVERGED':
    case 'OBS_STANDBY_AHEAD':
    case 'OBS_STANDBY_SOURCE_STALE':
    case 'OBS_ARCHIVE_DIVERGED':
    case 'OBS_ARCHIVE_FOREIGN':
      return 'STANDBY LOG NOT MATCH';
    case 'OBS_PEER_ACCESS_DENIED':
    case 'OBS_ARCHIVE_DENIED':
      return 'CHECK USER OR PASSWORD';
    case 'OBS_PEER_TIMEOUT':
      return 'FETCH LOG TIMEOUT';
    case 'OBS_PEER_VERSION':
    case 'OBS_PEER_ERROR':
    case 'OBS_ARCHIVE_FORMAT_NEWER':
      return 'STANDBY NEED UPGRADE';
    case 'OBS_PEER_NO_SUCH_TENANT':
    // The tenant was recreated under the same name, and shares no data with this standby.
    case 'OBS_PEER_INCARNATION':
      return 'PRIMARY TENANT DROPPED';
    case 'OBS_PEER_NOT_READY':
      return 'WAIT LOG STREAM CREATED';
    case 'OBS_LOG_DISK_FULL':
      return 'STANDBY LOG DISK IS FULL';
    case 'OBS_PEER_UNREACHABLE':
    case 'OBS_PEER_CLOSED':
    case 'OBS_PEER_TLS':
    case 'OBS_PEER_BROKE_OFF':
    case 'OBS_PEER_PROTOCOL':
    case 'OBS_PEER_BUSY':
    case 'OBS_ARCHIVE_UNAVAILABLE':
      return 'CHECK NETWORK';
    default:
      return 'NOT AVAILABLE';
  }
}

/** True if an immediate retry cannot help, because an operator must change something first. */
export function needsSomebody(problem: PullProblem): boolean {
  switch (statusOf(problem)) {
    case 'CHECK NETWORK':
    case 'FETCH LOG TIMEOUT':
    case 'WAIT LOG STREAM CREATED':
    case 'NOT AVAILABLE':
      return false;
    default:
      return true;
  }
}
