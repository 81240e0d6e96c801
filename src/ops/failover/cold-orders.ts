/**
 * Promotes the cold standbys of an automatic failover, a page at a time. Each page delays the `sys` commits
 * of tenants that clients wait for, so those go between the pages.
 */
import { type Clock, within } from '../../platform/clock.ts';
import type { RoleRow } from '../../role/row.ts';
import type { ColdStandby } from '../site/cold-standby.ts';
import { coldRolesPageMax } from '../site/limits.ts';
import { coldPageDelayMsMax } from './limits.ts';

/** Returns the rows of those standbys that it has promoted. */
type StoreOrders = (standbys: readonly ColdStandby[], isLast: boolean) => Promise<readonly RoleRow[]>;

interface Page {
  readonly standbys: Map<string, ColdStandby>;
  isBegun: boolean;
  promoted?: Promise<ReadonlySet<string>>;
}

export class ColdOrders {
  readonly #clock: Clock;
  readonly #store: StoreOrders;
  readonly #pages = new Map<string, Page>();
  readonly #running = new Set<Promise<void>>();
  #pagesLeft = 0;

  constructor(clock: Clock, standbys: readonly ColdStandby[], store: StoreOrders) {
    this.#clock = clock;
    this.#store = store;
    for (let start = 0; start < standbys.length; start += coldRolesPageMax) {
      const members = standbys.slice(start, start + coldRolesPageMax);
      const page = { standbys: new Map(members.map(each => [each.row.tenant, each])), isBegun: false };
      for (const name of page.standbys.keys()) this.#pages.set(name, page);
      this.#pagesLeft += 1;
    }
  }

  /**
   * Promotes a tenant with its page. Calls `alone` if that fails, or if it is warm or demanded before then.
   */
  async promote(name: string, isDemanded: boolean, alone: () => Promise<void>): Promise<void> {
    const page = this.#pages.get(name);
    if (page !== undefined) {
      if (isDemanded && !page.isBegun) page.standbys.delete(name);
      else if ((await (page.promoted ??= this.#order(page))).has(name)) return;
    }
    const promotion = alone();
    this.#running.add(promotion);
    await promotion.finally(() => this.#running.delete(promotion));
  }

  async #order(page: Page): Promise<ReadonlySet<string>> {
    if (this.#pages.size > coldRolesPageMax)
      await within(this.#clock, coldPageDelayMsMax, Promise.allSettled(this.#running));
    page.isBegun = true;
    this.#pagesLeft -= 1;
    const rows = await this.#store([...page.standbys.values()], this.#pagesLeft === 0);
    return new Set(rows.map(({ tenant }) => tenant));
  }
}
