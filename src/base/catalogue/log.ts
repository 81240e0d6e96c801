/** Errors of the clog: blocks, groups, palf, log streams. */
import type { CatalogueRow } from '../error-kind.ts';

export const logErrors = {
  OBS_LOG_NOT_APPENDABLE: {
    kind: 'not-leader',
    message: 'log stream {stream} does not accept new entries: {why}',
    hint: 'Write to the current primary; obstandby status shows it.',
  },
  OBS_LOG_NOT_LEADER: {
    kind: 'not-leader',
    message: 'this node is not the leader of log stream {stream}; the leader is {leader}',
    hint: 'Connect to the leader; obstandby status shows it.',
    mysql: { number: 4038, sqlState: 'HY000' },
  },
  OBS_LOG_LEASE_LOST: {
    kind: 'not-leader',
    retry: ['resume'],
    message:
      'the leader lease of log stream {stream} expired on this node: a majority of the members did not respond',
    hint: 'Try again. A leader is elected as soon as a majority of the members can reach each other.',
    mysql: { number: 4038, sqlState: 'HY000' },
  },
  OBS_LOG_CHANGE_UNKNOWN: {
    kind: 'unknown',
    retry: ['next-leader'],
    message: 'log stream {stream} lost its leader while trying to {what}; the outcome is unknown',
    hint: 'Check the state on the current leader before you retry.',
  },
  OBS_LOG_CONFIG_CONFLICT: {
    message: 'the configuration of log stream {stream} has version {actual}, not {expected}',
    hint: 'The configuration was changed concurrently. Check the members in GV$OB_LOG_STAT before you retry.',
  },
  OBS_LOG_CONFIG_REFUSED: {
    message: 'log stream {stream} rejected the membership change: {why}',
    hint: 'Check the current members in GV$OB_LOG_STAT, then request a change that is valid for them.',
  },
  OBS_LOG_LAST_MEMBER: {
    message: 'log stream {stream} would be left without an F replica',
    hint: 'Add another F replica first.',
  },
  OBS_LOG_NOT_CAUGHT_UP: {
    kind: 'unavailable',
    message:
      'the replica of log stream {stream} on node {node} has not caught up: its log ends at LSN {end} and must reach {needed}',
    hint: 'Wait until it has caught up; GV$OB_LOG_STAT shows its progress.',
  },
  OBS_LOG_NO_QUORUM: {
    kind: 'unavailable',
    message:
      'after this change, log stream {stream} would not have a majority of reachable, up-to-date members',
    hint: 'Start the other members first, or choose a different change.',
  },
  OBS_LOG_TRANSFERRING: {
    kind: 'unavailable',
    retry: ['next-leader'],
    message: 'the leadership of log stream {stream} is being transferred to another member',
    hint: 'Try again in a moment, on the new leader.',
  },
  OBS_LOG_IMPAIRED: {
    kind: 'unavailable',
    message: 'the replica of log stream {stream} on this node is damaged or being rebuilt',
    hint: 'Wait until it has been repaired from the other replicas; the server log shows the progress.',
  },
  OBS_LOG_OTHER_NODE: {
    message: 'the log in {directory} belongs to node {found}, but this is node {self}',
    hint: 'A data directory cannot be moved to another node. Add this node as a new server; it then receives its own copy.',
  },
  OBS_LOG_RECYCLED: {
    message: 'the log at LSN {from} has been recycled; the oldest available LSN is {begin}',
    hint: 'Read it from the archive, or rebuild from a snapshot.',
  },
  OBS_LOG_OUTCOME_UNKNOWN: {
    kind: 'unknown',
    retry: ['next-leader'],
    message: 'the log stream lost its leader before the entry at LSN {lsn} was known to be committed',
    hint: 'Check whether the transaction took effect before you retry it.',
  },
  OBS_LOG_WINDOW_FULL: {
    kind: 'unavailable',
    message: 'log stream {stream} has {bytes} bytes waiting to be flushed and cannot accept more',
    hint: 'Try again. If this persists, the log disk is too slow or has stalled.',
  },
  OBS_LOG_ENTRY_TOO_LARGE: {
    message: 'the transaction changes more than the {limit} bytes that one log entry holds',
    hint: 'Nothing was changed. Change fewer rows in each transaction, for example by ranges of the primary key. If another program has opened the database file, stop it: a large transaction cannot be split beside it.',
  },
  OBS_LOG_DISK_FULL: {
    kind: 'unavailable',
    message: 'the log disk of log stream {stream} is full: {why}',
    hint: 'Free disk space or raise log.diskBytesMax. The log is retained for: {holders}.',
    mysql: { number: 1021, sqlState: 'HY000' },
  },
  OBS_LOG_HOLDS_FULL: {
    kind: 'unavailable',
    message:
      'log stream {stream} cannot retain log for {name}: the limit of {limit} readers has been reached',
    hint: 'Try again when a reader has finished. Standbys, backups and rebuilds in progress each retain log.',
  },
  OBS_LOG_DISK_FAILED: {
    kind: 'disk',
    message: 'log stream {stream} could not {what}: {why}',
    hint: 'The server exits so that it never acknowledges a write that is not durable. Check the disk, then restart the server.',
  },
  OBS_LOG_CORRUPT: {
    kind: 'corrupt',
    message: 'the log of log stream {stream} is damaged at LSN {lsn}: {what}',
    hint: 'Keep the files. Rebuild this replica from the other site or the archive; it must not become primary. To save the intact commits as SQLite files first, stop the server and run obstandby cluster recover --export FOLDER.',
  },
  OBS_LOG_TAIL_CORRUPT: {
    kind: 'corrupt',
    message: 'the uncommitted log of log stream {stream} is damaged on this node at LSN {lsn}: {what}',
    hint: 'The server exits. Check the disk and restart the server: it discards the damaged log and fetches the log from the other replicas.',
  },
  OBS_LOG_FOREIGN: {
    message: 'the log in {directory} belongs to log stream {stream} of incarnation {incarnation}',
    hint: 'The data directory was copied or belongs to another tenant. Give this tenant its own directory.',
  },
  OBS_LOG_FORMAT_NEWER: {
    message:
      'log stream {stream} in {directory} has format version {found}; this release supports versions up to {known}',
    hint: 'Nothing was changed. Run the release that wrote the log, or a newer one.',
  },
  OBS_LOG_POSITION_INVALID: {
    message: 'LSN {lsn} is not a valid position in log stream {stream}, which ends at {end}',
    hint: 'Read the state of the log stream and continue from its end.',
  },
  OBS_LOG_BLOCK_MISMATCH: {
    message:
      'the log group at LSN {lsn} does not fit the block size of log stream {stream} ({blockBytes} bytes)',
    hint: 'Create the standby with the same block size as its source.',
  },
  OBS_LOG_MODE_CONFLICT: {
    message: 'the access mode of log stream {stream} has version {actual}, not {expected}',
    hint: 'The access mode was changed concurrently. Check obstandby status before you retry.',
  },
  OBS_LOG_MODE_TRANSITION: {
    message: 'log stream {stream} cannot change its access mode from {from} to {to}',
    hint: 'A primary must change to RAW_WRITE first. The log can be truncated only in FLASHBACK mode.',
  },
  OBS_LOG_INCOMPLETE: {
    message: 'log stream {stream} ends at LSN {end}, but its database is already at LSN {checkpoint}',
    hint: 'Let this standby catch up before it becomes primary.',
  },
  OBS_LOG_BUSY: {
    kind: 'unavailable',
    retry: ['next-leader'],
    message: 'another change of log stream {stream} is in progress',
    hint: 'Try again when it has finished.',
  },
  OBS_LOG_FLASHBACK_REFUSED: {
    message: 'log stream {stream} cannot be truncated at SCN {scn}: its base is LSN {base}',
    hint: 'The database file already contains later changes. Rebuild from a snapshot instead.',
  },
} as const satisfies Record<string, CatalogueRow>;
