/** Drives `warm-set.ts`: samples the use of this server's tenants, and cools the primaries that are due. */
import { isTight } from '../../base/resource-plan.ts';
import { TaskLimiter } from '../../base/task-limiter.ts';
import type { TenantHost } from '../host.ts';
import type { TenantRegistry } from '../lifecycle/tenant-registry.ts';
import type { UserTenant } from '../user-tenant.ts';
import { coolingsAtOnceMax, rankingMs } from './limits.ts';
import { type CoolingPolicy, dueAfterMs, dueToCool, hasWarmSet } from './warm-set.ts';

export interface CoolingSweepOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly policy: CoolingPolicy;
  /** How many tenants of the site are not cold. */
  readonly warmTenants: () => number;
  /** The `visits` of those other servers that respond. */
  readonly visitsElsewhere: () => Promise<readonly number[]>;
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

  /** The `unvisitedMs` of the primaries that this server leads, and that may be in the warm set. */
  visits(): number[] {
    const { registry, policy } = this.#options;
    return registry.userTenants
      .filter(tenant => serves(tenant) && tenant.unvisitedMs < policy.coolAfterMs)
      .map(({ unvisitedMs }) => Math.round(unvisitedMs));
  }

  async run(): Promise<void> {
    const { host, registry, policy } = this.#options;
    const { clock } = host;
    let hasIdlePrimary = false;
    for (const tenant of registry.userTenants) {
      if (tenant.idleMs < dueAfterMs(policy) || tenant.leadership === null)
        tenant.staysWarm = idleClientOf(tenant);
      else hasIdlePrimary ||= serves(tenant);
    }
    if (!hasIdlePrimary || clock.now() < this.#rankAt) return;
    if (hasWarmSet(policy)) this.#rankAt = clock.now() + Math.min(rankingMs, dueAfterMs(policy));
    const due = (await this.#due()).filter(tenant => clock.now() >= (this.#retryAt.get(tenant) ?? 0));
    await Promise.all(due.reverse().map(tenant => this.#turns.run(() => this.#cool(tenant))));
  }

  async #cool(tenant: UserTenant): Promise<void> {
    const { host, policy, cool } = this.#options;
    // A client may have come while the others cooled.
    if (tenant.idleMs < dueAfterMs(policy)) return;
    await cool(tenant);
    this.#retryAt.set(tenant, host.clock.now() + dueAfterMs(policy) / 4);
  }

  async #due(): Promise<UserTenant[]> {
    const { host, registry, policy, warmTenants, visitsElsewhere } = this.#options;
    const { budget } = host.pool;
    // A closed database has no descriptors, so only memory counts.
    const hasRoom = budget === undefined || !isTight({ ...budget.resources, descriptors: null });
    const mayBeFull = hasWarmSet(policy) && warmTenants() > policy.warmMax;
    const elsewhere = hasRoom && mayBeFull ? await visitsElsewhere() : [];
    const primaries = registry.userTenants.filter(serves);
    const due = new Set(dueToCool(policy, primaries, { elsewhere, hasRoom }));
    for (const tenant of primaries) if (!due.has(tenant)) tenant.staysWarm = idleClientOf(tenant);
    return [...due];
  }
}

const serves = ({ leadership }: UserTenant): boolean => leadership?.serves === true;

/** A client that uses the tenant needs no explanation, but one that only stays connected does. */
function idleClientOf({ replica, leadership }: UserTenant): string | null {
  if (leadership === null || !replica.hasEngine) return null;
  const { isSuspended, sessions } = replica.engine.state();
  return isSuspended && sessions > 0 ? 'a client or a proxy keeps a connection open' : null;
}
