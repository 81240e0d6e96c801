/** Decides from an idle tenant's status alone which scheduled archive jobs it does not need. Pure. */
import type { TenantInfo } from '../../api/tenant-types.ts';
import { backupLagSecondsMax, idleJobRepeatMs, idleTenantMs } from './limits.ts';
import type { Assignment } from './schedule-core.ts';

/** The newest base backup is usable, and was completed after the last log entry. */
export const isBackupCurrent = ({ role, standby, archive, log }: TenantInfo): boolean =>
  archive?.fault === undefined &&
  (archive?.lastBackupTime ?? 0) > log.endScn &&
  // The log of a lagging standby ends before the tenant's last entry.
  (role === 'PRIMARY' || (isInSync(standby, 'flush') && standby?.lag.flush.bytes === 0));

/** The standby follows its source, and that stage has a known, small lag. */
export const isInSync = (standby: TenantInfo['standby'], stage: 'flush' | 'apply'): boolean =>
  standby?.syncStatus === 'NORMAL' && (standby.lag[stage].seconds ?? Infinity) <= backupLagSecondsMax;

/** Why the run is skipped; null if it is needed. */
export function idleReason(
  tenant: TenantInfo,
  { kind, keepMs, reuse, scheduled }: Assignment,
): string | null {
  const now = reuse.since;
  if (scheduled === undefined || !isBackupCurrent(tenant) || now - tenant.log.endScn < idleTenantMs * 1_000)
    return null;
  const { lastSuccessTime, isBuiltIn } = scheduled;
  const backupTime = tenant.archive?.lastBackupTime ?? now;
  const succeededAfter = (time: number): boolean =>
    lastSuccessTime !== null && lastSuccessTime > time && now - lastSuccessTime < idleJobRepeatMs * 1_000;
  if (kind === 'backup') return 'the tenant has not changed since its last backup';
  if (kind === 'retention' && succeededAfter(backupTime + (keepMs ?? 0) * 1_000))
    return 'the archive has not changed since the last purge';
  if (kind === 'archive-verify' && isBuiltIn && succeededAfter(backupTime))
    return 'the archive has not changed since it was last verified';
  return null;
}
