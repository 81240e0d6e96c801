/**
 * Decides which idle tenants are due to cool. Pure.
 *
 * A wake costs several times as much as a login to a warm tenant, but every warm tenant makes a restart and a
 * failover slower. So a site keeps a *warm set*: the tenants that clients have used most recently, up to a
 * number. Operations and jobs are *guests*. They keep a tenant warm while they run, but do not count as use,
 * so a migration of all tenants leaves the set as it was.
 */
import { coolingsAtOnceMax, stillMsMax } from './limits.ts';

/** These are the keys under `tenant` in the configuration. */
export interface CoolingPolicy {
  readonly coolAfterMs: number;
  readonly coolOthersAfterMs: number;
  readonly warmMax: number;
}

export interface TenantUse {
  /** The time since anything last used the tenant. */
  readonly idleMs: number;
  /** The time since a client did. It is infinite if only guests have come since the tenant woke. */
  readonly unvisitedMs: number;
}

export const hasWarmSet = ({ coolAfterMs, warmMax }: CoolingPolicy): boolean =>
  warmMax > 0 && coolAfterMs > 0;

/** The idle time after which a tenant cools, unless it is in the warm set. */
export const dueAfterMs = (policy: CoolingPolicy): number =>
  hasWarmSet(policy) ? Math.min(policy.coolOthersAfterMs, policy.coolAfterMs) : policy.coolAfterMs;

/**
 * The idle time after which a replica agrees to close. With a warm set it is short, so that a command that
 * has only looked at a tenant, such as the plan of a switchover, does not keep it from cooling on request.
 */
export const stillAfterMs = (policy: CoolingPolicy): number =>
  hasWarmSet(policy) ? Math.min(stillMsMax, dueAfterMs(policy)) : policy.coolAfterMs;

/**
 * Returns those of a server's primaries that are due, the most recently used first. `elsewhere` has the
 * `unvisitedMs` of the primaries that the site's other servers lead.
 */
export function dueToCool<Tenant extends TenantUse>(
  policy: CoolingPolicy,
  tenants: readonly Tenant[],
  { elsewhere, hasRoom }: { readonly elsewhere: readonly number[]; readonly hasRoom: boolean },
): Tenant[] {
  const ranked = [
    ...tenants.map(tenant => ({ tenant, ms: Math.min(tenant.unvisitedMs, policy.coolAfterMs) })),
    ...elsewhere.map(ms => ({ tenant: null, ms })),
  ].sort((one, other) => one.ms - other.ms);
  // A shortage of memory may be brief, so each ranking gives up only a few places.
  const affordable = hasRoom ? ranked.length : ranked.length - coolingsAtOnceMax;
  const places = hasWarmSet(policy) ? Math.min(policy.warmMax, affordable) : 0;
  return ranked.flatMap(({ tenant, ms }, rank) => {
    const isKept = rank < places && ms < policy.coolAfterMs;
    return tenant === null || isKept || tenant.idleMs < dueAfterMs(policy) ? [] : [tenant];
  });
}
