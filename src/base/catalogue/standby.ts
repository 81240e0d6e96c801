/** Errors of a standby: restore source, continuity, apply. */
import type { CatalogueRow } from '../error-kind.ts';

export const standbyErrors = {
  OBS_STANDBY_DIVERGED: {
    kind: 'diverged',
    message: 'the logs of {source} and this standby diverged before LSN {lsn}',
    hint: 'This standby has a different log history. Save its data and rewind it with obstandby reinstate TENANT.',
  },
  OBS_STANDBY_AHEAD: {
    kind: 'diverged',
    message: 'this standby has log up to LSN {lsn}, but {source} only up to {end}',
    hint: 'If the source is a new primary after a failover, this standby must be truncated or rebuilt. If the source is a standby, wait for it to catch up.',
  },
  OBS_STANDBY_SOURCE_STALE: {
    kind: 'fenced',
    message: '{source} is at role epoch {theirs}; this standby has seen {known}',
    hint: 'The source is no longer the primary. Set the log restore source to the current primary.',
  },
  OBS_STANDBY_SOURCE_INVALID: {
    message: 'the log restore source is not valid: {problems}',
    hint: "Use SERVICE=host:port;host:port USER=user@tenant PASSWORD=secret, LOCATION=uri, both, or '' for no source.",
  },
  OBS_STANDBY_UNTIL_PASSED: {
    message: 'this standby already has log up to SCN {sync} and cannot stop at SCN {until}',
    hint: 'Specify a later SCN, or restore a new tenant to that point from the archive.',
  },
  OBS_STANDBY_NOT_CAUGHT_UP: {
    kind: 'unavailable',
    message:
      'log up to LSN {lsn} was not received and applied in time: flushed {flushed}, applied {applied}, {status}',
    hint: 'Check the sync status with obstandby status, fix the cause and run the command again.',
  },
  OBS_STANDBY_STOPPED: {
    kind: 'unavailable',
    message: 'the standby stopped pulling log',
    hint: 'The tenant is closing or changing its role; run the command again afterwards.',
  },
  OBS_STANDBY_SNAPSHOT_BROKEN: {
    kind: 'unavailable',
    message: 'the snapshot from {source} is incomplete: {what}',
    hint: 'Run obstandby standby create again.',
  },
} as const satisfies Record<string, CatalogueRow>;
