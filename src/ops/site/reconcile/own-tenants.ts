/**
 * The root service's copy of the status of this site's tenants. The catalogue says whose rows have changed,
 * so a change is followed without reading the other tenants.
 *
 * A fault changes no row. To find those, each read includes the unsettled tenants, and a periodic round
 * includes all. It asks no server about a healthy cold tenant, whose status `TenantStatuses` reuses.
 */
import { isDeepStrictEqual } from 'node:util';
import { obstacleOf } from '../../../api/status/readiness.ts';
import { isLed } from '../../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../../api/tenant-types.ts';
import { coalesced } from '../../../base/coalesced.ts';
import type { TenantId } from '../../../base/scalars.ts';
import type { Clock } from '../../../platform/clock.ts';
import type { TenantStatuses } from '../../cold/tenant-statuses.ts';
import { settleMs, smallSiteTenants, statusRoundMs, statusRoundMsPerTenant } from '../limits.ts';
import { listed } from './listed-tenants.ts';

export interface OwnTenantsOptions {
  readonly clock: Clock;
  readonly statuses: TenantStatuses;
  readonly catalogue: {
    /** The tenants whose rows have changed. This class removes those that it has taken. */
    readonly changedTenants: Set<TenantId>;
    /** Adds the latest changes to those. False if that has failed. */
    catchUp(): Promise<boolean>;
  };
  /** Called when the entry of a tenant in the list for paired sites has changed. Undefined if it is gone. */
  readonly onChange: (id: TenantId, info: TenantInfo | undefined) => void;
}

/** Whether the status will stay as it is until a row changes or something fails. */
const isSettled = (info: TenantInfo): boolean =>
  info.status === 'NORMAL' &&
  isLed(info) &&
  !info.settling &&
  info.switchoverStatus === 'NORMAL' &&
  info.writesRefused === null &&
  info.archive?.fault === undefined &&
  (info.standby?.syncStatus ?? 'NORMAL') === 'NORMAL' &&
  !info.protection?.pending &&
  obstacleOf(info) === null;

export class OwnTenants {
  /** Grows with each read, except one at a large site that has found all as it was. */
  revision = 0;
  readonly #options: OwnTenantsOptions;
  readonly #infos = new Map<TenantId, TenantInfo>();
  /** The tenants that every read includes, each at least until its time. */
  readonly #watched = new Map<TenantId, number>();
  readonly #reads = coalesced<boolean, void>(
    wishes => this.#read(wishes.includes(true)),
    Number.POSITIVE_INFINITY,
  );
  /** When the last complete read began. */
  #roundAt = Number.NEGATIVE_INFINITY;

  constructor(options: OwnTenantsOptions) {
    this.#options = options;
  }

  get all(): TenantInfo[] {
    return [...this.#infos.values()];
  }

  get count(): number {
    return this.#infos.size;
  }

  /** No read has succeeded yet, or rows have changed since the last one began. */
  get lacksChanges(): boolean {
    return this.revision === 0 || this.#options.catalogue.changedTenants.size > 0;
  }

  /** Whether a site at rest must read. A fault that the plan reports ends the rest by itself. */
  get isStale(): boolean {
    return this.lacksChanges || this.#isRoundDue(statusRoundMs);
  }

  /** Resolves after a read that began after this call. */
  read(isComplete: boolean): Promise<void> {
    return this.#reads(isComplete);
  }

  #isRoundDue(leastMs: number): boolean {
    const spacingMs = Math.max(leastMs, this.count * statusRoundMsPerTenant);
    return this.#options.clock.now() >= this.#roundAt + spacingMs;
  }

  async #read(mustBeComplete: boolean): Promise<void> {
    const { catalogue, statuses, clock } = this.#options;
    const isLarge = this.count > smallSiteTenants;
    const mayBePartial = !mustBeComplete && isLarge && !this.#isRoundDue(0) && (await catalogue.catchUp());
    const now = clock.now();
    // They count as watched until the read has succeeded, so that a failure loses none.
    for (const id of catalogue.changedTenants) this.#watched.set(id, now + settleMs);
    catalogue.changedTenants.clear();
    const due = new Set(this.#watched.keys());
    if (mayBePartial && due.size < smallSiteTenants / 2) {
      if (due.size === 0) return;
      this.#store(due, await statuses.among([...due].sort((one, other) => one - other)));
    } else {
      const infos = await statuses.all();
      this.#roundAt = now;
      const isSame = (info: TenantInfo): boolean => isDeepStrictEqual(info, this.#infos.get(info.tenantId));
      if (isLarge && due.size === 0 && infos.length === this.count && infos.every(isSame)) return;
      this.#store(due.union(this.#infos), infos);
    }
    this.revision += 1;
  }

  /** The tenants of `asked` that `infos` lacks are gone. */
  #store(asked: ReadonlySet<TenantId>, infos: readonly TenantInfo[]): void {
    const { clock, onChange } = this.#options;
    const now = clock.now();
    const found = new Map(infos.map(info => [info.tenantId, info]));
    for (const id of asked.union(found)) {
      const [before, info] = [this.#infos.get(id), found.get(id)];
      if (info === undefined) this.#infos.delete(id);
      else this.#infos.set(id, info);
      if (!isDeepStrictEqual(before && listed(before), info && listed(info))) {
        this.#watched.set(id, now + settleMs);
        onChange(id, info);
      }
      const until = this.#watched.get(id) ?? now;
      if (info !== undefined && !isSettled(info)) this.#watched.set(id, until);
      // The status of a cold tenant follows from its rows, so it needs no time to settle.
      else if (info?.cold === true || now >= until) this.#watched.delete(id);
    }
  }
}
