/** Errors of the role manager: switchover, failover, fencing. */
import type { CatalogueRow } from '../error-kind.ts';

export const roleErrors = {
  OBS_ROLE_EPOCH_STALE: {
    kind: 'fenced',
    message: 'role epoch {mine} of tenant {tenant} was superseded by epoch {newer} of site {site}',
    hint: 'Another site is now primary; connect to it. Run obstandby status TENANT to see how to make this site its standby.',
  },
  OBS_ROLE_FENCE_PENDING: {
    kind: 'unavailable',
    message:
      'tenant {tenant} does not accept writes yet: it has not confirmed that no newer primary exists (waiting for {waiting})',
    hint: 'Start the listed sites or the archive. If a site is permanently gone, run obstandby standby forget TENANT --site SITE here and at each site it is listed as following. If you are sure that no standby was promoted, run obstandby tenant open TENANT.',
  },
  OBS_ROLE_DECISIONS_FULL: {
    message: '{max} decisions to open tenants without their standby or archive stand already',
    hint: 'Replace them with one for all tenants: obstandby tenant open --all',
  },
  OBS_ROLE_SEAL_UNCONFIRMED: {
    kind: 'unavailable',
    message:
      'tenant {tenant} stays sealed: site {site} restarted during the switchover and has not confirmed that no newer primary exists (waiting for {waiting})',
    hint: 'Start the listed sites or the archive, then run the command again. If a site is permanently gone, run obstandby standby forget TENANT --site SITE at the restarted site and at each site it is listed as following.',
  },
  OBS_ROLE_GRANT_UNCONFIRMED: {
    kind: 'unavailable',
    message:
      'the former primary, site {site}, must confirm the promotion of this site but did not respond: {why}',
    hint: 'Start that site, then run obstandby resume TENANT. If it is permanently gone, run obstandby failover TENANT here; this site has all its log up to the seal.',
  },
  OBS_ROLE_DATA_OLDER: {
    kind: 'unavailable',
    message:
      'tenant {tenant} does not accept writes: its standbys have more log ({ahead}), so its data is an older copy',
    hint: "To keep the standbys' data, run obstandby failover TENANT --force at the site with the most log. To discard that data, run obstandby tenant open TENANT here; then run obstandby reinstate TENANT at those standbys.",
  },
  OBS_ROLE_ARCHIVE_NEWER: {
    kind: 'unavailable',
    message:
      'tenant {tenant} does not accept writes: archive {archive} has log up to LSN {archived} that is not in the local log, which ends at LSN {end}, so its data is an older copy',
    hint: "To keep the archived commits, put the current data directory back, or restore them under a new name: obstandby restore TENANT_restored --from '{archive}'; obstandby failover TENANT_restored. To discard them, run obstandby tenant open TENANT, then archive to a new destination.",
  },
  OBS_ROLE_LOG_SHORTER: {
    message:
      'tenant {tenant} cannot be promoted at site {site}: its log reached LSN {had} during this role change but now ends at LSN {end}, so its data is an older copy',
    hint: 'If this standby is still pulling log, let it catch up, then run obstandby resume TENANT. Otherwise promote the site with the most log: run obstandby switchover TENANT --to-primary there or, if that is refused, obstandby failover TENANT --force. To discard the missing log, run obstandby failover TENANT --force here or, if that is refused, obstandby tenant open TENANT; the other sites must then be re-created.',
  },
  OBS_ROLE_STANDBY_DENIES: {
    kind: 'unavailable',
    message:
      'tenant {tenant} does not accept writes yet: it cannot check whether a standby was promoted, because the user or password that the standbys logged in with has changed ({denying})',
    hint: 'Set the current password at each listed site: obstandby standby source TENANT --from HOST:PORT --user root@TENANT --password-file FILE, where HOST:PORT is the source of that site. The tenant then opens automatically.',
  },
  OBS_ROLE_SEALED: {
    kind: 'unavailable',
    message: 'tenant {tenant} does not accept writes: role change {operation} stopped at step {step}',
    hint: 'Finish the role change by repeating the command or with obstandby resume, or undo it with obstandby rollback.',
  },
  OBS_ROLE_NO_STANDBY: {
    message: 'tenant {tenant} has no standby and no archive, so no site could take over',
    hint: 'Nothing was changed. First create a standby at another site: obstandby standby create TENANT --from HOST:PORT --user root@TENANT --password-file FILE.',
  },
  OBS_ROLE_OPERATION_RUNNING: {
    kind: 'unavailable',
    message: 'role change {operation} of tenant {tenant} is in progress',
    hint: 'Wait for it to finish; obstandby status shows its steps.',
  },
  OBS_ROLE_OPERATION_UNFINISHED: {
    message: 'switchover status not match, {status}: role change {operation} stopped at step {step}',
    hint: 'First finish it with obstandby resume, or undo it with obstandby rollback.',
  },
  OBS_ROLE_OPERATION_CANCELLED: {
    kind: 'fenced',
    message: 'role change {operation} was cancelled on site {site}',
    hint: 'Run obstandby rollback on both sites, then start a new switchover.',
  },
  OBS_ROLE_ROW_CHANGED: {
    kind: 'unavailable',
    message: 'the role of tenant {tenant} was changed by another operation: it is now {role}, {status}',
    hint: 'Check obstandby status, then run the command again if it is still needed.',
  },
  OBS_ROLE_NOT_PRIMARY: {
    message: 'tenant {tenant} is {role} here, not PRIMARY, switchover to standby is not allowed',
    hint: 'Run the command at the primary site; obstandby status shows which site that is.',
  },
  OBS_ROLE_NOT_STANDBY: {
    message: 'tenant {tenant} is {role} here, not STANDBY',
    hint: 'Run the command at the standby site; obstandby status shows which site that is.',
  },
  OBS_ROLE_FENCED: {
    kind: 'fenced',
    message: 'tenant {tenant} was primary in epoch {mine} and is fenced by epoch {newer} of site {site}',
    hint: 'Make this site a standby of the new primary before changing its role; obstandby status TENANT shows how.',
  },
  OBS_ROLE_NO_SOURCE: {
    message: 'tenant {tenant} has no network source to switch over with',
    hint: "If the sites share only an archive, run obstandby switchover {tenant} --to-standby at the primary's site, and then obstandby switchover {tenant} --to-primary here; both also take --all. Otherwise set the source with obstandby standby source {tenant}.",
  },
  OBS_ROLE_SOURCE_IS_PRIMARY: {
    message: 'log restore source is primary, switchover to primary is not allowed',
    hint: 'Run SWITCHOVER TO STANDBY on the primary first, or run obstandby switchover, which changes both roles.',
  },
  OBS_ROLE_SOURCE_NOT_NORMAL: {
    kind: 'unavailable',
    message: 'log restore source is not in normal switchover status, {status}',
    hint: 'Finish the role change at the source first: run obstandby resume on that site.',
  },
  OBS_ROLE_SOURCE_NOT_SEALED: {
    message:
      'the sealed log end of tenant {tenant} was not found: neither its source nor its archive has a seal for this epoch',
    hint: "First run obstandby switchover {tenant} --to-standby at the primary's site. If the primary is lost, run obstandby failover {tenant}.",
  },
  OBS_ROLE_SOURCE_IS_STANDBY: {
    message: 'log restore source {site} is a standby of epoch {epoch}, switchover is not allowed',
    hint: 'Set LOG_RESTORE_SOURCE to the primary itself.',
  },
  OBS_ROLE_OTHER_TENANT: {
    kind: 'diverged',
    message: 'the tenant at {address} is a different tenant: it has incarnation {theirs}, expected {mine}',
    hint: 'Correct the LOG_RESTORE_SOURCE of this tenant.',
  },
  OBS_ROLE_RECOVERY_BOUNDED: {
    message: 'recovery_until_scn of tenant {tenant} is {until}: the standby would stop before the sealed end',
    hint: 'Run RECOVER STANDBY UNTIL UNLIMITED first.',
  },
  OBS_ROLE_RECOVERY_PASSED: {
    message: 'tenant {tenant} is already at SCN {sync} and cannot stop recovery at {until}',
    hint: 'Specify a later SCN, or use CANCEL to stop at the current position.',
  },
  OBS_ROLE_NOT_SYNCED: {
    kind: 'unavailable',
    message: 'not sync to latest: the standby is at LSN {at} of {end}',
    hint: 'Run the command again when the standby has caught up; obstandby status shows the lag and its cause.',
    mysql: { number: 4179, sqlState: 'HY000' },
  },
  OBS_ROLE_NOT_FOLLOWING: {
    message: 'this standby is not receiving log from {source}, switchover is not allowed: {why}',
    hint: 'The primary was not changed. Run obstandby status TENANT to see how to fix this standby; if its log has diverged, run obstandby reinstate TENANT.',
  },
  OBS_ROLE_SEAL_MISMATCH: {
    kind: 'diverged',
    message:
      'the log of this standby does not match the sealed end of the primary: it ends at LSN {at}, the seal is at LSN {end}',
    hint: 'Run obstandby rollback, then rebuild this standby.',
  },
  OBS_ROLE_NOT_GRANTED: {
    kind: 'fenced',
    message: 'role change {operation} granted the promotion to site {site}',
    hint: 'Resume the switchover on that site, or roll it back there.',
  },
  OBS_ROLE_CLAIM_LOST: {
    kind: 'fenced',
    message: 'site {site} has already claimed epoch {epoch} of tenant {tenant} in the archive',
    hint: 'Resume or roll back the role change on that site, or make this site its standby.',
  },
  OBS_ROLE_ROLLBACK_REFUSED: {
    message: 'role change {operation} cannot be rolled back: {why}',
    hint: 'Run obstandby resume on both sites to finish it.',
  },
  OBS_ROLE_ROLLBACK_UNSAFE: {
    kind: 'unavailable',
    message:
      'role change {operation} was not rolled back: site {site} may become primary and did not respond',
    hint: 'Start that site and run obstandby rollback again, or finish the switchover there. If it is permanently gone, run obstandby failover --force here.',
  },
  OBS_ROLE_NOTHING_TO_DO: {
    message: 'tenant {tenant} has no unfinished role change',
    hint: 'Run obstandby status to see the current role.',
  },
  OBS_ROLE_PRIMARY_ALIVE: {
    message: 'the source at {address} is still alive: site {site}, {role}, epoch {epoch}{evidence}',
    hint: 'Use obstandby switchover, which loses no data. To promote this standby anyway, add --force.',
  },
  OBS_ROLE_HEIR_ALIVE: {
    message:
      'a switchover to site {site} was started, and that site is reachable at {address}: {role}, {status}, epoch {epoch}',
    hint: 'If that site is not primary yet, run obstandby resume TENANT there or, if the old primary is lost, obstandby failover TENANT. Then point this site at the new primary with obstandby standby source TENANT. To promote this site instead, first run obstandby rollback TENANT there, or add --force.',
  },
  OBS_ROLE_PRIMARY_UNCLEAR: {
    message: 'the primary site is reachable, but its role could not be determined: {why}',
    hint: '{advice} If no primary is running there, add --force.',
  },
  OBS_ROLE_PRIMARY_UNKNOWN: {
    message: 'this standby cannot rule out that another site is primary: {why}',
    hint: 'If another site is primary, follow it: obstandby standby source {tenant} --from HOST:PORT --user root@{tenant} --password-file FILE. If none is: obstandby failover {tenant} --force',
  },
  OBS_ROLE_STOP_UNPROVEN: {
    message:
      'the primary may still be running: this site cannot tell whether it has stopped or is only cut off',
    hint: 'Make sure that it has stopped, or that no client can reach it. Then run the failover with --primary-down (in SQL: PRIMARY_DOWN).',
  },
  OBS_ROLE_LAG_EXCEEDED: {
    message:
      "this standby may be missing up to {lagMs} ms of the primary's log; the limit is {maxLagMs} ms{parts?}",
    hint: 'To accept that loss, repeat the command with a higher --max-lag. If the primary has an archive that this site does not know, name it first: obstandby standby source TENANT --location URI',
  },
  OBS_ROLE_APPLY_STOPPED: {
    message: 'this standby received log up to LSN {end} but could apply it only up to LSN {applied}: {why}',
    hint: 'A failover would discard the unapplied log. Rebuild this standby or restart its server, or add --force to promote it with only the applied log.',
  },
  OBS_ROLE_ARCHIVE_AHEAD: {
    message:
      "archive {archive} has the primary's log up to LSN {archived}, but this standby only up to LSN {end}{why}",
    hint: 'Fix the cause and run the command again. To promote this site without that log: obstandby failover {tenant} --force',
  },
  OBS_ROLE_LAG_UNKNOWN: {
    message: 'the lag behind the primary is unknown: {why}',
    hint: 'If the primary has an archive that this site cannot read or does not know, name it: obstandby standby source TENANT --location URI. Otherwise add --force to accept the possible loss.',
  },
  OBS_ROLE_INCOMPLETE: {
    kind: 'unavailable',
    message: 'the role was changed, but step {step} did not complete: {why}',
    hint: 'Run obstandby resume when the other site is reachable.',
  },
  OBS_ROLE_REQUEST_INVALID: {
    message: 'invalid role {where} from a remote site: {what}',
    hint: 'Both sites must run compatible versions of obstandby.',
  },
  OBS_ROLE_ANSWER_UNEXPECTED: {
    kind: 'unavailable',
    message: 'unexpected response from site {address}: got {got}, expected {wanted}',
    hint: 'Both sites must run compatible versions of obstandby.',
  },
  OBS_ROLE_WAITS_FOR_SPACE: {
    kind: 'unknown',
    message:
      'the role change has made no progress for {seconds} s, and the disk of its server has {free} free',
    hint: 'Free disk space at this site. The role change then continues by itself; obstandby status shows its result.',
  },
  OBS_ROLE_STOPPED: {
    kind: 'unavailable',
    retry: ['next-leader', 'resume'],
    message: 'this site stopped before the role change of tenant {tenant} finished',
    hint: 'Start the site again and run obstandby resume.',
  },
  OBS_ROLE_BUSY: {
    kind: 'unavailable',
    message: 'other role requests for tenant {tenant} ran at the same time',
    hint: 'Try again in a moment.',
  },
} as const satisfies Record<string, CatalogueRow>;
