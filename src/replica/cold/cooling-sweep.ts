/** Drives `warm-set.ts`: samples the use of this server's tenants, and cools the primaries that are due. */
import { isTight } from '../../base/resource-plan.ts';
import { TaskLimiter } from '../../base/task-limiter.ts';
import { protectionOf, wantsStandby } from '../../role/protection/record.ts';
import type { TenantHost } from '../host.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';
import type { UserTenant } from '../user-tenant.ts';
import { coolingsAtOnceMax, rankingMs } from './limits.ts';
import {
  type CoolingPolicy,
  dueAfterMs,
  dueToCool,
  hasWarmSet,
  placesFor,
  type Visit,
  warmSetOf,
} from './warm-set.ts';

export interface CoolingSweepOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly policy: CoolingPolicy;
  /** How many tenants of the site are not cold. */
  readonly warmTenants: () => number;
  /** The `visits` of those other servers that respond. */
  readonly visitsElsewhere: () => Promise<readonly Visit[]>;
  readonly cool: (tenant: UserTenant) => Promise<unknown>;
}

export class CoolingSweep {
  readonly #options: CoolingSweepOptions;
  readonly #retryAt = new WeakMap<UserTenant, number>();
  readonly #turns = new TaskLimiter(coolingsAtOnceMax);
  #rankAt = 0;

  constructor(options: CoolingSweepOptions) {
    this.#options = options;
  }

  /** A follower's visits count too, because a tenant often moves to its primary zone just after a wake. */
  visits(): Visit[] {
    const { registry, policy } = this.#options;
    const visits = registry.userTenants
      .filter(({ log }) => log.state().accessMode === 'APPEND')
      .map(({ record, unvisitedMs }): Visit => [record.id, Math.round(unvisitedMs)]);
    return warmSetOf(policy, visits);
  }

  async run(): Promise<void> {
    const { host, registry, policy } = this.#options;
    const { clock } = host;
    const idle: UserTenant[] = [];
    for (const tenant of registry.userTenants) {
      if (tenant.idleMs < dueAfterMs(policy) || tenant.leadership === null)
        tenant.staysWarm = idleClientOf(tenant);
      else if (tenant.leadership.serves) idle.push(tenant);
    }
    if (idle.length === 0 || clock.now() < this.#rankAt) return;
    const due = hasWarmSet(policy) ? await this.#outsideWarmSet(idle) : idle;
    const ready = due.filter(tenant => clock.now() >= (this.#retryAt.get(tenant) ?? 0));
    await Promise.all(ready.reverse().map(tenant => this.#turns.run(() => this.#cool(tenant))));
  }

  async #cool(tenant: UserTenant): Promise<void> {
    const { host, policy, cool } = this.#options;
    // A client may have come while the others cooled.
    if (tenant.idleMs < dueAfterMs(policy)) return;
    await cool(tenant);
    this.#retryAt.set(tenant, host.clock.now() + dueAfterMs(policy) / 4);
  }

  async #outsideWarmSet(idle: readonly UserTenant[]): Promise<UserTenant[]> {
    const { host, policy, warmTenants, visitsElsewhere } = this.#options;
    this.#rankAt = host.clock.now() + Math.min(rankingMs, dueAfterMs(policy));
    const places = new Map(
      idle.map(({ record, role }) => [
        record.id,
        placesFor(policy, wantsStandby(protectionOf(role.view().row))),
      ]),
    );
    const areAllMembers =
      warmTenants() <= Math.min(...places.values()) &&
      idle.every(({ unvisitedMs }) => unvisitedMs < policy.coolAfterMs);
    const elsewhere = areAllMembers ? [] : await visitsElsewhere();
    const { budget } = host.pool;
    // A closed database has no descriptors, so only memory counts.
    const hasRoom = budget === undefined || !isTight({ ...budget.resources, descriptors: null });
    const warmSet = warmSetOf(policy, [...this.visits(), ...elsewhere]);
    const due = dueToCool(places, warmSet, hasRoom);
    for (const tenant of idle) if (!due.has(tenant.record.id)) tenant.staysWarm = null;
    return idle.filter(({ record }) => due.has(record.id));
  }
}

/** A client that uses the tenant needs no explanation, but one that only stays connected does. */
function idleClientOf({ replica, leadership }: UserTenant): string | null {
  if (leadership === null || !replica.hasEngine) return null;
  const { isSuspended, sessions } = replica.engine.state();
  return isSuspended && sessions > 0 ? 'a client or a proxy keeps a connection open' : null;
}
