/**
 * Decides which idle tenants are due to cool. Pure.
 *
 * A wake costs several times as much as a login to a warm tenant, but every warm tenant makes a restart and a
 * failover slower. So a site keeps a *warm set*: the tenants that clients have used most recently, up to a
 * number. Operations and jobs are *guests*. They keep a tenant warm while they run, but do not count as use,
 * so a migration of all tenants leaves the set as it was.
 */
import type { TenantId } from '../../base/scalars.ts';
import { coolingsAtOnceMax, protectedWarmShare, stillMsMax } from './limits.ts';

/** These are the keys under `tenant` in the configuration. */
export interface CoolingPolicy {
  readonly coolAfterMs: number;
  readonly coolOthersAfterMs: number;
  readonly warmMax: number;
}

/** A tenant, and the time since a client last used one of its replicas. */
export type Visit = readonly [id: TenantId, agoMs: number];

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

/** The latest visit of each tenant in the warm set, newest first. Several servers may list a tenant. */
export function warmSetOf(policy: CoolingPolicy, visits: readonly Visit[]): Visit[] {
  const latest = new Map<TenantId, number>();
  for (const [id, agoMs] of visits.toSorted((one, other) => one[1] - other[1]))
    if (agoMs < policy.coolAfterMs && !latest.has(id)) latest.set(id, agoMs);
  return [...latest].slice(0, policy.warmMax);
}

/**
 * An idle tenant stays warm while it is among this many most recently used ones. After a fault, most idle
 * tenants stay dormant until the servers have time for them. One with a protection mode is woken by its
 * standby and competes with the tenants in use, so far fewer of those may be warm.
 */
export const placesFor = ({ warmMax }: CoolingPolicy, hasProtectionMode: boolean): number =>
  hasProtectionMode ? Math.ceil(warmMax * protectedWarmShare) : warmMax;

/**
 * Returns those of a server's idle primaries that are due. `idle` has the `placesFor` of each. `hasRoom` is
 * false if the server is short of memory.
 */
export function dueToCool(
  idle: ReadonlyMap<TenantId, number>,
  warmSet: readonly Visit[],
  hasRoom: boolean,
): Set<TenantId> {
  const members = warmSet.flatMap(([id], rank) => (rank < (idle.get(id) ?? 0) ? id : []));
  // A shortage may be brief, so each ranking gives up only the oldest few.
  const kept = new Set(hasRoom ? members : members.slice(0, -coolingsAtOnceMax));
  return new Set([...idle.keys()].filter(id => !kept.has(id)));
}
