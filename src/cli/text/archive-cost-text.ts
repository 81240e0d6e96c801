/** Formats the lag in force for archives, and their request rate in S3, for `status`. */
import type { TenantInfo } from '../../api/tenant-types.ts';
import { countText } from '../../base/quantities.ts';

/** Null if none of the tenants holds log back, or archives to a store that bills its requests. */
export function archiveCostText(tenants: readonly Pick<TenantInfo, 'archive'>[]): string | null {
  const archives = tenants.flatMap(({ archive }) => (archive?.lagTargetMs === undefined ? [] : archive));
  const billed = archives.filter(({ requestsPerMinute }) => requestsPerMinute !== undefined);
  const isHeld = archives.some(({ holdsLogBack }) => holdsLogBack);
  if (billed.length === 0 && !isHeld) return null;
  const rate = billed.reduce((sum, { requestsPerMinute = 0 }) => sum + requestsPerMinute, 0);
  const targets = Map.groupBy(
    archives,
    ({ lagTargetMs = 0, holdsLogBack }) =>
      `${lagTargetMs / 1_000} s${holdsLogBack ? ' while a standby has the log' : ''}`,
  );
  const lags = [...targets].map(([lag, { length }]) =>
    targets.size > 1 ? `${lag} (${countText(length, 'tenant')})` : lag,
  );
  return [
    ...(billed.length > 0 ? [`${rate.toFixed(1)} PUT and LIST requests a minute`] : []),
    `lag target ${lags.join(', ')}`,
    ...(isHeld ? ['if both sites are destroyed, the commits of that time are lost'] : []),
  ].join('; ');
}

export function archiveCostLines(tenants: readonly Pick<TenantInfo, 'archive'>[]): string[] {
  const text = archiveCostText(tenants);
  return text === null ? [] : [`Log archiving: ${text}`];
}
