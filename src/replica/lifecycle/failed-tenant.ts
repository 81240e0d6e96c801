/** A tenant whose local replica failed to open: the error, the automatic retry rule and operator advice. */
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { ErrorKind } from '../../base/error-kind.ts';
import type { ObError } from '../../base/errors.ts';
import type { RoleRow } from '../../role/row.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import { leadRetryHopelessMs } from '../limits.ts';
import { damageStep, isLostFile, lostFileStep } from '../storage/page-damage.ts';

export interface FailedTenant {
  readonly record: StoredTenant;
  /** The role row from when it was last open, or null if that is unavailable. */
  readonly row: RoleRow | null;
  readonly failure: ObError;
}

/** Each of these retries opens the log and writes a log line. */
const costlyRetryMs = 60_000;

/** These failures can clear by themselves: a full disk gets space, and an unreachable node returns. */
const passingKinds: ReadonlySet<ErrorKind> = new Set(['disk', 'unavailable', 'unknown', 'not-leader']);

/**
 * Returns the delay before the next attempt to open, or null if an operator must act. Damaged or unknown
 * files are not retried, because they could be opened in the middle of a repair.
 */
export function retryMsOf({ code, kind }: ObError): number | null {
  if (code === 'OBS_TENANT_FILE_IN_USE' || code === 'OBS_SERVER_EXHAUSTED') return leadRetryHopelessMs;
  return passingKinds.has(kind) ? costlyRetryMs : null;
}

/** Describes the failure and the next step, for the status on any server. */
export const failureInfo = (tenant: string, failure: ObError): NonNullable<TenantInfo['failure']> => ({
  code: failure.code,
  kind: failure.kind,
  message: failure.message,
  hint: adviceOn(tenant, failure),
});

export function adviceOn(tenant: string, failure: ObError): string {
  if (failure.code === 'OBS_TENANT_PAGE_DAMAGED') return damageStep(tenant, failure, 'closed');
  const again = `run on its server: obstandby tenant open ${tenant}`;
  const replace = isLostFile(failure) ? ` ${lostFileStep(tenant)}.` : '';
  if (retryMsOf(failure) === null)
    return `${failure.hint}${replace} Its files are unchanged. After repairing them, ${again}`;
  // The catalogue's hint assumes that a disk error ended the process, which it does not here.
  const cure = failure.kind === 'disk' ? 'Check the disk and its free space.' : failure.hint;
  return `${cure} The tenant then opens automatically within a minute. To open it immediately, ${again}`;
}
