/**
 * The root service's copy of the status of this site's tenants. The catalogue says whose rows have changed,
 * so the work of keeping it current grows with the changes and the tenants in use, not with the idle ones.
 *
 * A fault changes no row. To find those, each read includes the unsettled tenants and a sample of the others,
 * and a periodic round includes the tenants in use. A fault that many tenants share shows in the sample, and
 * the next read is then a complete one.
 */
import { isDeepStrictEqual } from 'node:util';
import { obstacleOf } from '../../api/status/readiness.ts';
import { isLed } from '../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { coalesced } from '../../base/coalesced.ts';
import type { TenantId } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import type { TenantStatuses } from '../cold/tenant-statuses.ts';
import { settleMs, statusRoundMs, statusSampleSize } from './limits.ts';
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
  /** Grows with each read, except one that has only sampled idle tenants and found them unchanged. */
  revision = 0;
  readonly #options: OwnTenantsOptions;
  readonly #infos = new Map<TenantId, TenantInfo>();
  /** The tenants that every read includes, each at least until its time. */
  readonly #watched = new Map<TenantId, number>();
  readonly #reads = coalesced<boolean, void>(
    wishes => this.#read(wishes.includes(true)),
    Number.POSITIVE_INFINITY,
  );
  #turn: Iterator<TenantId, undefined> = this.#infos.keys();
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

  /** Whether a read may find something new. */
  get isStale(): boolean {
    return this.lacksChanges || this.#watched.size > 0 || this.#options.clock.now() >= this.#roundAt;
  }

  /** Resolves after a read that began after this call. */
  read(isComplete: boolean): Promise<void> {
    return this.#reads(isComplete);
  }

  async #read(mustBeComplete: boolean): Promise<void> {
    const { catalogue, statuses, clock } = this.#options;
    const mayBePartial = !mustBeComplete && this.count > statusSampleSize && (await catalogue.catchUp());
    const now = clock.now();
    // They count as watched until the read has succeeded, so that a failure loses none.
    for (const id of catalogue.changedTenants) this.#watched.set(id, now + settleMs);
    catalogue.changedTenants.clear();
    const due = new Set(this.#watched.keys());
    const isRound = now >= this.#roundAt;
    if (mayBePartial && due.size < statusSampleSize / 2) {
      for (const { tenantId } of isRound ? await statuses.inUse() : []) due.add(tenantId);
      const ids = due.union(this.#sample());
      this.#store(ids, await statuses.among([...ids].sort((one, other) => one - other)));
      if (isRound) this.#roundAt = now + statusRoundMs;
      if (due.size + this.#watched.size > 0) this.revision += 1;
    } else {
      this.#store(due.union(this.#infos), await statuses.all());
      this.#roundAt = now + statusRoundMs;
      this.revision += 1;
    }
  }

  #sample(): Set<TenantId> {
    const ids = new Set<TenantId>();
    while (ids.size < statusSampleSize) {
      const { value } = this.#turn.next();
      if (value === undefined) this.#turn = this.#infos.keys();
      else ids.add(value);
    }
    return ids;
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
