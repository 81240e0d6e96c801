/** Follows the table of failovers that no tenant's status shows any longer. Reads each row once. */
import { isSurvivable } from '../../base/errors.ts';
import { failoverInfo } from '../../replica/status/replica-state.ts';
import { asPromoted } from '../../role/deferred.ts';
import type { SysStore } from '../../sys/sys-store.ts';
import { isRecent, type TenantFailover } from './failover-summary.ts';

export class PastFailovers {
  readonly #store: Pick<SysStore, 'pastFailovers'>;
  #known: readonly TenantFailover[] = [];
  #lastId = 0;

  constructor(store: Pick<SysStore, 'pastFailovers'>) {
    this.#store = store;
  }

  /** Oldest first. While the sys tenant does not respond, it returns those that it has read before. */
  async read(now: number): Promise<readonly TenantFailover[]> {
    try {
      for (;;) {
        const page = await this.#store.pastFailovers(this.#lastId);
        const added = page.flatMap(({ row }) => {
          const { failover } = failoverInfo(asPromoted(row));
          return failover === undefined
            ? []
            : { ...failover, name: row.tenant, incarnation: row.incarnation };
        });
        this.#known = [...this.#known, ...added].filter(each => isRecent(each, now));
        const last = page.at(-1);
        if (last === undefined) break;
        this.#lastId = last.id;
      }
    } catch (error) {
      if (!isSurvivable(error)) throw error;
    }
    return this.#known;
  }
}
