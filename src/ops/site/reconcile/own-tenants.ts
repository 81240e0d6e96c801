/**
 * The root service's copy of the status of this site's tenants. The catalogue says whose rows have changed,
 * so a change is followed without reading the other tenants. The catalogue's list gets their obstacles.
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
import type { SiteCatalogue } from '../../catalogue/site-catalogue.ts';
import type { TenantStatuses } from '../../cold/tenant-statuses.ts';
import { partialReadMax, settleMs, statusRoundMs, statusRoundMsPerTenant } from '../limits.ts';

export interface OwnTenantsOptions {
  readonly clock: Clock;
  readonly statuses: TenantStatuses;
  readonly catalogue: Pick<SiteCatalogue, 'catchUp' | 'list'>;
  readonly isRecovering: () => boolean;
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

/** The fields of a status that change with time alone. No plan depends on them. */
const clockField = /(Scn|Time)$|^(lag|usage|requestsPerMinute)$/;
const withoutClocks = (info: TenantInfo | undefined): string =>
  JSON.stringify(info, (key, value: unknown) => (clockField.test(key) ? undefined : value));

export class OwnTenants {
  /** Grows whenever a status has changed. */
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

  /** Whether a poll must read, even at rest. An obstacle may end at any moment. */
  get isStale(): boolean {
    const { catalogue, isRecovering } = this.#options;
    const { reread, hasObstacles } = catalogue.list;
    return !isRecovering() && (reread.size > 0 || hasObstacles || this.#isRoundDue(statusRoundMs));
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
    const mayBePartial = !mustBeComplete && !this.#isRoundDue(0) && (await catalogue.catchUp());
    const now = clock.now();
    // They count as watched until the read has succeeded, so that a failure loses none.
    for (const id of catalogue.list.reread) this.#watched.set(id, now + settleMs);
    catalogue.list.reread.clear();
    const due = [...this.#watched.keys()].sort((one, other) => one - other);
    if (!mayBePartial || due.length > partialReadMax) {
      this.#store([...due, ...this.#infos.keys()], await statuses.all());
      this.#roundAt = now;
    } else if (due.length > 0) this.#store(due, await statuses.among(due));
  }

  /** The tenants of `asked` that `infos` lacks are gone. */
  #store(asked: readonly TenantId[], infos: readonly TenantInfo[]): void {
    const { clock, catalogue } = this.#options;
    const now = clock.now();
    const found = new Map(infos.map(info => [info.tenantId, info]));
    for (const id of new Set(asked).union(found)) {
      const [before, info] = [this.#infos.get(id), found.get(id)];
      if (info === before && !this.#watched.has(id)) continue;
      if (info === undefined) this.#infos.delete(id);
      else this.#infos.set(id, info);
      const obstacle = info === undefined ? null : obstacleOf(info);
      if (!isDeepStrictEqual(obstacle, before === undefined ? null : obstacleOf(before))) {
        catalogue.list.setObstacle(id, obstacle);
        this.#watched.set(id, now + settleMs);
        this.revision += 1;
      } else if (info !== before && withoutClocks(info) !== withoutClocks(before)) this.revision += 1;
      const until = this.#watched.get(id) ?? now;
      if (info !== undefined && !isSettled(info)) this.#watched.set(id, until);
      // The status of a cold tenant follows from its rows, so it needs no time to settle.
      else if (info?.cold === true || now >= until) this.#watched.delete(id);
    }
  }
}
