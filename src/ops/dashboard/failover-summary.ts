/** Sums up the loss certificates of a site's recent failovers. Pure. */
import type { FailoverSummary } from '../../api/status/overview-types.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { failoverShownMs, losingTenantsShownMax } from '../limits.ts';

/** `now` is in microseconds since 1970. */
export function failoverSummaryOf(tenants: readonly TenantInfo[], now: number): FailoverSummary | undefined {
  const recent = tenants.flatMap(({ name, role, roleEpoch, followers, failover }) =>
    failover !== undefined && now - failover.time < failoverShownMs * 1_000
      ? {
          name,
          ...failover,
          isAlone:
            role === 'PRIMARY' && roleEpoch === failover.epoch && !followers.some(each => each.connected),
        }
      : [],
  );
  if (recent.length === 0) return undefined;
  const uncounted = recent.filter(({ lostTransactions }) => lostTransactions === null);
  const losing = recent
    .flatMap(({ name, lostTransactions }) => (lostTransactions ? { name, lostTransactions } : []))
    .sort((one, other) => other.lostTransactions - one.lostTransactions);
  return {
    time: recent.reduce((last, { time }) => Math.max(last, time), 0),
    tenants: recent.length,
    lostTransactions: losing.reduce((sum, each) => sum + each.lostTransactions, 0),
    losing: losing.length,
    worst: losing.slice(0, losingTenantsShownMax),
    unreinstated: recent.filter(({ lostTransactions, isAlone }) => lostTransactions && isAlone).length,
    uncounted: uncounted.length,
    keptUntil: uncounted.reduce<number | null>(
      (first, { keptScn }) => Math.min(first ?? keptScn, keptScn),
      null,
    ),
  };
}
