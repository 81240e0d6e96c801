/**
 * Decides from a tenant's status alone whether a scheduled run has anything to do, so that a cold tenant is
 * woken only for real work. Pure. Must never hold back a manual run, or end a job's failure by a skipped
 * check.
 */
import { crc32 } from 'node:zlib';
import type { JobKind } from '../../api/cluster/job-types.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { type Assignment, failed, type JobRecord, type RunReport, skipped } from './assignment.ts';
import {
  backupLagSecondsMax,
  checkedTenantsPerWeek,
  checkRotationWeeksMin,
  checkTurnWeeks,
  failedRunsPerWakeMax,
  idleTenantMs,
  putOffMsMax,
} from './limits.ts';

const weekMicros = 7 * 86_400e6;

/** The jobs that only read, and so find the same result while nothing changes or decays. */
export const checkKinds: readonly JobKind[] = ['archive-verify', 'verify', 'restore-test'];

/** The newest base backup is usable, and was completed after the last change. */
export const isBackupCurrent = (tenant: TenantInfo): boolean =>
  tenant.archive?.fault === undefined && isBackedUp(tenant) && hasAllLog(tenant);

/** The tenant's data has not changed after this time. */
const changeTimeOf = ({ changeScn, log }: TenantInfo): number => changeScn ?? log.endScn;

const isBackedUp = (tenant: TenantInfo): boolean =>
  (tenant.archive?.lastBackupTime ?? 0) > changeTimeOf(tenant);

/** A lagging standby may lack the tenant's latest changes, so its log cannot show that the tenant is idle. */
const hasAllLog = ({ role, standby }: TenantInfo): boolean =>
  role === 'PRIMARY' || (isInSync(standby, 'flush') && standby?.lag.flush.bytes === 0);

/** The standby follows its source, and that stage has a known, small lag. */
export const isInSync = (standby: TenantInfo['standby'], stage: 'flush' | 'apply'): boolean =>
  standby?.syncStatus === 'NORMAL' && (standby.lag[stage].seconds ?? Infinity) <= backupLagSecondsMax;

/** The tenant has not changed for a while. */
const isIdle = (tenant: TenantInfo, now: number): boolean =>
  now - changeTimeOf(tenant) >= idleTenantMs * 1_000 &&
  (tenant.cold === true || tenant.waking === true || hasAllLog(tenant));

/** The report of a run that leaves the tenant alone; null if the run is needed. */
export function reportAtRest(tenant: TenantInfo, assignment: Assignment): RunReport | null {
  const { kind, scheduled, reuse } = assignment;
  if (scheduled === undefined) return null;
  const needless = isIdle(tenant, reuse.since) ? whyNeedless(tenant, assignment, scheduled) : null;
  if (needless !== null) return skipped(needless);
  if (tenant.cold !== true) return null;
  const { isBuiltIn, attemptError, failures } = scheduled;
  // The previous attempt failed at the archive, and the tenant has cooled since. Each retry would wake it
  // again, so the run ends with that attempt's error.
  if (attemptError?.code.startsWith('OBS_ARCHIVE_') === true) return failed(attemptError);
  if (!isBuiltIn) return null;
  const obstacle = whyPutOff(tenant, kind, reuse.since);
  if (failures === undefined) return obstacle === null ? null : skipped(obstacle);
  return obstacle === null && isRetried(failures.count) ? null : failed(failures.error);
}

/**
 * Whether a built-in job that has failed this many times in a row wakes its cold tenant again. The pauses
 * between such runs double, up to a limit. The runs in between only repeat the last error.
 */
const isRetried = (failures: number): boolean =>
  Number.isInteger(Math.log2(failures)) || failures % failedRunsPerWakeMax === 0;

function whyNeedless(tenant: TenantInfo, { kind, keepMs, reuse }: Assignment, job: JobRecord): string | null {
  const { role, archive, cold } = tenant;
  if (checkKinds.includes(kind))
    return job.isBuiltIn && job.failures === undefined ? whyUnchecked(tenant, kind, job, reuse.since) : null;
  if (
    (job.vainTime ?? 0) > changeTimeOf(tenant) &&
    (kind === 'expire-cells' || role !== 'PRIMARY') &&
    cold === true
  )
    return 'the tenant has not changed since this job last found nothing to do';
  // A fault in a warm tenant's archive makes the run necessary. For a cold tenant, a fault only means that
  // the archive is unreachable, which does not change what the archive holds.
  if (archive === null || (archive.fault !== undefined && cold !== true)) return null;
  if (kind === 'backup')
    return isBackedUp(tenant) ? 'the tenant has not changed since its last backup' : null;
  if (kind !== 'retention' || role !== 'PRIMARY' || keepMs === null) return null;
  const { purgeableFromScn } = archive;
  // A stored status may have only the newest backup.
  const isPurged =
    purgeableFromScn === undefined
      ? isBackedUp(tenant) && (job.lastSuccessTime ?? 0) - keepMs * 1_000 > (archive.lastBackupTime ?? 0)
      : reuse.since - keepMs * 1_000 < (purgeableFromScn ?? Infinity);
  return isPurged ? 'the archive has nothing outside the retention window' : null;
}

/**
 * A tenant that has changed is checked at every occurrence. The others take turns, so that a week's checks
 * stay within the site's budget. First checks use as short a rotation as that budget allows.
 */
function whyUnchecked(tenant: TenantInfo, kind: JobKind, job: JobRecord, now: number): string | null {
  const { name, archive, cold } = tenant;
  const checkTime = Math.max(job.lastSuccessTime ?? 0, job.vainTime ?? 0);
  const changeTime = Math.max(changeTimeOf(tenant), kind === 'verify' ? 0 : (archive?.lastBackupTime ?? 0));
  const isFirst = checkTime === 0;
  if (isFirst ? cold !== true : changeTime >= checkTime) return null;
  if (archive?.fault !== undefined && cold !== true) return null;
  const budgetWeeks = Math.ceil((job.tenants ?? 1) / checkedTenantsPerWeek);
  const weeks = isFirst ? budgetWeeks : Math.max(budgetWeeks, checkRotationWeeksMin);
  // The turn depends only on the name and the calendar, so it outlasts restarts and role changes.
  const period = weeks * weekMicros;
  const sinceTurn = (now + Math.floor((crc32(`${name}/turn`) / 2 ** 32) * period)) % period;
  if (sinceTurn < checkTurnWeeks * weekMicros && checkTime < now - sinceTurn) return null;
  return `${isFirst ? 'it is cold' : 'it has not changed since its last check'}, and its turn comes every ${weeks} weeks`;
}

/**
 * The reason to postpone a job of a cold tenant, or null. If the job woke the tenant while its archive or its
 * other site is unreachable, the tenant would have to wake a second time when that outage ends.
 */
function whyPutOff({ archive, followers, standby }: TenantInfo, kind: JobKind, now: number): string | null {
  // Retention needs no free space, and may end the fault.
  const makesRoom = kind === 'retention' && archive?.errorCode === 'OBS_ARCHIVE_FULL';
  if (archive?.fault === 'unavailable' && !makesRoom) return 'put off while the archive is unavailable';
  const silent = followers.find(({ connected }) => !connected);
  if (silent === undefined && (standby === null || standby.syncStatus === 'NORMAL')) return null;
  // The site may never return, and the primary must not go without backups and retention for ever.
  const isLost = silent !== undefined && now - (silent.ackedTime ?? 0) > putOffMsMax * 1_000;
  return isLost && !checkKinds.includes(kind) ? null : 'put off while the other site does not respond';
}
