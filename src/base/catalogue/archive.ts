/** Errors of the archive: destinations, manifests, segments, base backups. */
import type { CatalogueRow } from '../error-kind.ts';

export const archiveErrors = {
  OBS_ARCHIVE_FENCED: {
    kind: 'fenced',
    message: 'archive {dest} belongs to role epoch {epoch} of another site',
    hint: 'This site is no longer the primary: run obstandby status, then make it a standby.',
  },
  OBS_ARCHIVE_SEALED: {
    kind: 'fenced',
    message: 'archive {dest} is sealed at LSN {lsn} by switchover {switchoverId}',
    hint: 'Finish the switchover on the other site, or run obstandby rollback here.',
  },
  OBS_ARCHIVE_UNAVAILABLE: {
    kind: 'unavailable',
    message: 'archive {dest} is unavailable: {why}',
    hint: 'Check that the store is running and reachable from this server; archiving resumes automatically.',
  },
  OBS_ARCHIVE_OUTCOME_UNKNOWN: {
    kind: 'unknown',
    message: 'archive {dest} may or may not have stored {key}: {why}',
    hint: 'Run the same command again; it checks what was stored before it writes.',
  },
  OBS_ARCHIVE_FULL: {
    kind: 'unavailable',
    message: 'archive {dest} has no space left: {why}',
    hint: 'Add space or quota, or delete old backups and log: obstandby archive purge TENANT --keep DURATION. Archiving resumes automatically.',
  },
  OBS_ARCHIVE_PURGE_UNRECORDED: {
    kind: 'unavailable',
    message:
      'the purge has deleted what it could, but archive {dest} is still too full to record that, so its manifests may list deleted log before LSN {below}',
    hint: 'Purge other tenants or add space, then run this purge again. Every time within its window can still be restored.',
  },
  OBS_ARCHIVE_COLD_STORAGE: {
    message: '{key} in archive {dest} is in a cold storage class, and cannot be read',
    hint: "Restore the tenant's objects to a readable class (aws s3api restore-object), and remove the lifecycle rule that moves them.",
  },
  OBS_ARCHIVE_DENIED: {
    message: 'access to archive {dest} was denied: {why}',
    hint: 'Check the credentials or the owner and mode of the directory, then set LOG_ARCHIVE_DEST again.',
  },
  OBS_ARCHIVE_READ_ONLY: {
    message: 'archive {dest} is a past state of its bucket, and cannot be written',
    hint: 'Copy it to an empty location, and use that: obstandby archive copy --from URI --to URI.',
  },
  OBS_ARCHIVE_COPY_REFUSED: {
    message: 'the archive cannot be copied to {dest}: {why}',
    hint: 'Copy to an empty location outside the source. If a site still writes to the source, stop it, or add as_of=TIME for a versioned bucket.',
  },
  OBS_ARCHIVE_WRONG_REGION: {
    message: 'archive {dest} is not in region {region}: {why}',
    hint: "Add the bucket's region to the location (region=NAME), or set AWS_REGION for the server.",
  },
  OBS_ARCHIVE_CLOCK_SKEW: {
    kind: 'unavailable',
    message: 'archive {dest} refuses requests because its clock differs from that of this server: {why}',
    hint: 'Synchronize both clocks, for example with NTP.',
  },
  OBS_ARCHIVE_KEY_FILE: {
    message: 'archive key file {path} cannot be used: {why}',
    hint: 'Copy the key file to this path on every server. To create a key for a new archive: openssl rand -hex 32.',
  },
  OBS_ARCHIVE_KEY_MISMATCH: {
    message: 'archive {dest} is {found}, but the location has {given}',
    hint: 'Use the key_file that the archive was started with. To change the encryption, archive to an empty location.',
  },
  OBS_ARCHIVE_KEY_REQUIRED: {
    message: 'tenant {tenant} has been encrypted in {archive}, so it needs a location with key_file',
    hint: "Give it one: obstandby archive dest {tenant} 'URI?key_file=PATH'; obstandby archive start {tenant}. To end its encryption instead, add --unencrypted to the first command, at the primary's site.",
  },
  OBS_ARCHIVE_NOT_INHERITED: {
    message: 'this site cannot archive tenant {tenant} to {archive}: {why}',
    hint: 'Make that location and its key file available on every server of this site. To supply credentials, or another location: obstandby archive dest {tenant} URI; obstandby archive start {tenant}',
  },
  OBS_RESTORE_NO_SPACE: {
    message: 'the copy of tenant {tenant} does not fit on the disk: {why}',
    hint: 'Free disk space or raise the limit that is named, then run the command again. A newer base backup needs less log.',
  },
  OBS_ARCHIVE_NO_DESTINATION: {
    message: 'archive {dest} is not there: its location is missing or empty',
    hint: 'Check that the file system is mounted. Create the directory or bucket, or add create=true to the location.',
  },
  OBS_ARCHIVE_URI_INVALID: {
    message: 'archive location {location} is not valid: {why}',
    hint: 'Use file:///absolute/directory or s3://bucket/prefix?endpoint=http://host:port&access_id=…&access_key=….',
  },
  OBS_ARCHIVE_PROXY_INVALID: {
    message: 'the variable {variable} is not the URL of an HTTP proxy',
    hint: 'Set it to http://[user:password@]host:port, with special characters percent-encoded, or unset it.',
  },
  OBS_ARCHIVE_IN_DATA_DIRECTORY: {
    message: "archive {dest} overlaps this server's data directory",
    hint: 'Choose a directory that neither contains the data directory nor is inside it, preferably on another disk.',
  },
  OBS_ARCHIVE_PREFLIGHT_FAILED: {
    message: 'archive {dest} cannot be used: {call} of {path} failed: {why}',
    hint: 'The file system must support exclusive creation, hard links and fsync. Fix the mount or choose another location.',
  },
  OBS_ARCHIVE_NO_CONDITIONAL_WRITES: {
    message: 'store {dest} does not honour conditional writes: {why}',
    hint: 'Use a store that supports If-None-Match on PUT (AWS S3, Ceph, MinIO); the archive needs it to fence an old primary.',
  },
  OBS_ARCHIVE_BUCKET_VERSIONED: {
    message: 'the bucket of {dest} is versioned, and the store does not honour conditional writes in it',
    hint: 'Move the archive to a bucket that never had versioning (obstandby archive dest); it needs conditional writes to fence an old primary.',
  },
  OBS_ARCHIVE_FOREIGN: {
    message: 'archive {dest} holds {found}, not {wanted}',
    hint: 'Specify the archive of this tenant, or use an empty location.',
    mysql: { number: 9081, sqlState: 'HY000' },
  },
  OBS_ARCHIVE_NO_TENANT: {
    message: 'archive {dest} holds no log of {wanted}',
    hint: 'Check the location, and that ARCHIVELOG is on at the primary.',
    mysql: { number: 9080, sqlState: 'HY000' },
  },
  OBS_ARCHIVE_NO_SUCH_SITE: {
    message: "archive {dest} has no site '{site}', or several of that name; its sites are: {found}",
    hint: 'Give --site the name or the id (shown in brackets) of one of those sites.',
  },
  OBS_ARCHIVE_TENANT_AMBIGUOUS: {
    message: 'archive {dest} holds several tenants: {found}',
    hint: 'Add tenant=NAME to the location. If two tenants have the same name, add tenant=INCARNATION (shown in brackets).',
  },
  OBS_ARCHIVE_FORMAT_NEWER: {
    message:
      '{key} in archive {dest} has format version {version}, which is newer than this release supports',
    hint: 'Upgrade this server.',
  },
  OBS_ARCHIVE_CORRUPT: {
    kind: 'corrupt',
    message: '{key} in archive {dest} is corrupt or truncated: {why}',
    hint: 'Restore the object from a copy of the archive, or take a new base backup and start a new round.',
  },
  OBS_ARCHIVE_UNSOUND: {
    kind: 'corrupt',
    message: 'the archive of tenant {tenant} is damaged, {count} problem(s) found: {first}',
    hint: 'Take a new base backup (obstandby backup TENANT); restores from it need no older objects. Or restore the damaged objects from a copy of the archive.',
  },
  OBS_ARCHIVE_OBJECT_MISSING: {
    kind: 'corrupt',
    message: '{key} is listed in the manifests of archive {dest} but is missing',
    hint: 'Restore the object from a copy of the archive, or take a new base backup and start a new round.',
  },
  OBS_ARCHIVE_GAP: {
    message: 'archive {dest} has no log from LSN {from}; the next archived log starts at {next}',
    hint: 'Start from a base backup taken after the gap, or rebuild over the network.',
    mysql: { number: 9077, sqlState: 'HY000' },
  },
  OBS_ARCHIVE_DIVERGED: {
    kind: 'diverged',
    message: 'archive {dest} and the local log diverged before LSN {lsn}',
    hint: 'The archive holds a different log history. Use an empty location, or rebuild this tenant from the archive.',
  },
  OBS_ARCHIVE_STOPPED: {
    kind: 'unavailable',
    message: 'archiving to {dest} is {state}',
    hint: 'Set LOG_ARCHIVE_DEST_STATE=ENABLE (obstandby archive enable TENANT). If archiving is off, also run ALTER SYSTEM ARCHIVELOG (obstandby archive start TENANT).',
  },
  OBS_ARCHIVE_BACKUP_MISSING: {
    message: 'archive {dest} has no complete base backup {backup}',
    hint: 'Take a base backup at the primary: obstandby backup TENANT.',
  },
  OBS_ARCHIVE_NO_BACKUP: {
    message: 'archive {dest} has no base backup with the log needed to restore it',
    hint: 'Take a base backup at the primary: obstandby backup TENANT.',
    mysql: { number: 4018, sqlState: 'HY000' },
  },
  OBS_ARCHIVE_NOT_RESTORABLE: {
    kind: 'corrupt',
    message: 'backup {backup} was written to archive {dest} but cannot be restored: {why}',
    hint: 'The archive has lost objects. Check its storage, then take the backup again: obstandby backup TENANT.',
  },
  OBS_ARCHIVE_PURGE_REFUSED: {
    kind: 'corrupt',
    message: 'nothing was purged, because base backup {backup} would be the oldest one and is damaged: {why}',
    hint: 'Check the storage, and take a new backup: obstandby backup TENANT. Purging works again once an intact backup predates the window.',
  },
  OBS_ARCHIVE_INSIDE_ADOPTION: {
    message: 'archive {dest} ends inside the adoption of its tenant, so it has only a part of the database',
    hint: 'Wait until obstandby archive status shows that the archive has caught up. If the tenant is lost, adopt its file again.',
  },
  OBS_ARCHIVE_NOT_ENOUGH_LOG: {
    message:
      'archive {dest} cannot restore to {untilTime} (SCN {until}): it covers {fromTime} to {toTime} (SCN {from} to {to})',
    hint: 'Choose a time or an SCN in that range. obstandby archive list shows all ranges.',
    mysql: { number: 4018, sqlState: 'HY000' },
  },
  OBS_ARCHIVE_DEST_INVALID: {
    message: 'the archive destination is not valid: {problems}',
    hint: 'Use LOCATION=file:///dir or LOCATION=s3://bucket/prefix, optionally with BINDING=, PIECE_SWITCH_INTERVAL= and LAG_TARGET=.',
    mysql: { number: 1210, sqlState: 'HY000' },
  },
  OBS_ARCHIVE_NOT_CONFIGURED: {
    message: 'tenant {tenant} has no archive destination',
    hint: "Set one: ALTER SYSTEM SET LOG_ARCHIVE_DEST = 'LOCATION=…', or obstandby archive dest.",
    mysql: { number: 9086, sqlState: 'HY000' },
  },
  OBS_ARCHIVE_NOT_RUNNING: {
    message: 'this site is not archiving the log of tenant {tenant}: {why}',
    hint: 'A backup can be restored only with the log that follows it. Run obstandby archive start TENANT at the primary, then take the backup.',
  },
  OBS_ARCHIVE_ALREADY_ON: {
    message: 'log archiving of tenant {tenant} is already on',
    hint: 'To change the destination, first turn archiving off: obstandby archive stop TENANT, or ALTER SYSTEM NOARCHIVELOG.',
    mysql: { number: 9091, sqlState: 'HY000' },
  },
  OBS_ARCHIVE_ALREADY_OFF: {
    message: 'log archiving of tenant {tenant} is already off',
    hint: 'No action is needed.',
    mysql: { number: 9092, sqlState: 'HY000' },
  },
} as const satisfies Record<string, CatalogueRow>;
