/** Formats the lag in force and the request rate of archives in S3, for `status`. */
import type { TenantInfo } from '../../api/tenant-types.ts';
import { countText } from '../../base/quantities.ts';

/** Null if none of the tenants archives to a store that bills its requests. */
export function archiveCostText(tenants: readonly Pick<TenantInfo, 'archive'>[]): string | null {
  const billed = tenants.flatMap(({ archive }) => (archive?.requestsPerMinute === undefined ? [] : archive));
  if (billed.length === 0) return null;
  const rate = billed.reduce((sum, { requestsPerMinute = 0 }) => sum + requestsPerMinute, 0);
  const targets = Map.groupBy(
    billed,
    ({ lagTargetMs = 0, holdsLogBack }) =>
      `${lagTargetMs / 1_000} s${holdsLogBack ? ' while a standby has the log' : ''}`,
  );
  const lags = [...targets].map(([lag, { length }]) =>
    targets.size > 1 ? `${lag} (${countText(length, 'tenant')})` : lag,
  );
  return `${rate.toFixed(1)} PUT and LIST requests a minute; lag target ${lags.join(', ')}`;
}

export function archiveCostLines(tenants: readonly Pick<TenantInfo, 'archive'>[]): string[] {
  const text = archiveCostText(tenants);
  return text === null ? [] : [`Log archiving: ${text}`];
}
