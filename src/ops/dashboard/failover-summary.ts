/** Sums up the loss certificates of a site's recent failovers. Pure. */
import type { SiteInfo } from '../../api/site/site-types.ts';
import { standbyTestAt } from '../../api/status/absent-standbys.ts';
import type { FailoverSummary, Overview } from '../../api/status/overview-types.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { failoverShownMs } from '../../base/limits.ts';
import { failoverGapMs, losingTenantsShownMax } from '../limits.ts';

export type TenantFailover = NonNullable<TenantInfo['failover']> &
  Pick<TenantInfo, 'name' | 'incarnation'> & {
    /** It is still the primary that this failover made it, and no standby follows it. */
    readonly isAlone?: boolean;
  };

/** `now` is in microseconds since 1970. */
export const isRecent = ({ time }: TenantFailover, now: number): boolean =>
  now - time < failoverShownMs * 1_000;

/** `past`: the failovers that the tenants no longer report, oldest first. */
export function failoverSummariesOf(
  tenants: readonly TenantInfo[],
  site: SiteInfo | null,
  past: readonly TenantFailover[],
  now: number,
): Pick<Overview, 'failover' | 'earlierFailovers'> {
  const hasStandby = standbyTestAt(site);
  const current = tenants.flatMap(info => {
    const { name, incarnation, role, roleEpoch, failover } = info;
    if (failover === undefined) return [];
    const isAlone = role === 'PRIMARY' && roleEpoch === failover.epoch && !hasStandby(info);
    return { name, incarnation, ...failover, isAlone };
  });
  const newest = new Map<string, TenantFailover>(
    [...past, ...current].map(each => [`${each.name} ${each.incarnation} ${each.epoch}`, each]),
  );
  const recent = [...newest.values()].filter(each => isRecent(each, now));
  const [failover, ...earlier] = occasionsOf(recent).map(summaryOf).reverse();
  const earlierFailovers = earlier.filter(({ losing, uncounted }) => losing + uncounted > 0);
  return { ...(failover && { failover }), ...(earlierFailovers.length > 0 && { earlierFailovers }) };
}

/** Oldest first. A failover of the site ends at a long pause, or when one of its tenants fails over again. */
function occasionsOf(failovers: readonly TenantFailover[]): TenantFailover[][] {
  const occasions: Map<string, TenantFailover>[] = [];
  let lastTime = Number.NEGATIVE_INFINITY;
  for (const each of failovers.toSorted((one, other) => one.time - other.time)) {
    if (each.time - lastTime > failoverGapMs * 1_000 || occasions.at(-1)?.has(each.name) === true)
      occasions.push(new Map());
    occasions.at(-1)?.set(each.name, each);
    lastTime = each.time;
  }
  return occasions.map(occasion => [...occasion.values()]);
}

function summaryOf(promoted: readonly TenantFailover[]): FailoverSummary {
  const uncounted = promoted.filter(({ lostTransactions }) => lostTransactions === null);
  const losing = promoted
    .flatMap(({ name, lostTransactions }) => (lostTransactions ? { name, lostTransactions } : []))
    .sort((one, other) => other.lostTransactions - one.lostTransactions);
  return {
    time: promoted.reduce((last, { time }) => Math.max(last, time), 0),
    tenants: promoted.length,
    lostTransactions: losing.reduce((sum, each) => sum + each.lostTransactions, 0),
    losing: losing.length,
    worst: losing.slice(0, losingTenantsShownMax),
    unreinstated: promoted.filter(({ lostTransactions, isAlone }) => lostTransactions && isAlone).length,
    uncounted: uncounted.length,
    keptUntil: uncounted
      .filter(({ isCertified }) => !isCertified)
      .reduce<number | null>((first, { keptScn }) => Math.min(first ?? keptScn, keptScn), null),
  };
}
