/** Decides which scheduled archive jobs an idle tenant does not need. It uses only the tenant's status, so it makes no request. Pure. */
import type { TenantInfo } from '../../api/tenant-types.ts';
import { idleJobRepeatMs, idleTenantMs } from './limits.ts';
import type { Assignment } from './schedule-core.ts';

/** The newest base backup is usable, and was completed after the last log entry. */
export const isBackupCurrent = ({ archive, log }: TenantInfo): boolean =>
  archive?.fault === undefined && (archive?.lastBackupTime ?? 0) > log.endScn;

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
