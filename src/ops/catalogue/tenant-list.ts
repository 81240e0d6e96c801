/**
 * The catalogue's list of this site's tenants, as numbered changes for the paired sites. Pure.
 *
 * Only a primary has a record, so the list is built from the rows of all copies. It adds their obstacles,
 * which must never be stored or archived.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Obstacle } from '../../api/status/readiness.ts';
import type { TenantId } from '../../base/scalars.ts';
import { goneTenantsMax, listingPageMax, problemLengthMax, problemsMax } from '../site/limits.ts';
import type { ListedTenant, ListingCursor, TenantChanges } from '../site/reconcile/site-listing.ts';

/** A full page of tenants with obstacles must fit one message, so only the first ones have their text. */
export function fitted(tenants: readonly ListedTenant[]): ListedTenant[] {
  let problems = 0;
  return tenants.map(each =>
    each.obstacle !== undefined && ++problems > problemsMax
      ? { ...each, obstacle: { ...each.obstacle, problem: 'it is not ready' } }
      : each,
  );
}

export class TenantList {
  /** The last scan has read all changed rows. A paired site would take a missing tenant for dropped. */
  isComplete = false;
  cursor: ListingCursor;
  /** The tenants whose rows have been read again. The reader of their statuses empties this set. */
  readonly reread = new Set<TenantId>();
  readonly #term: string;
  /** The last change of each tenant, in the order of their numbers. A tenant that is gone is undefined. */
  readonly #changes = new Map<
    number,
    { readonly number: number; readonly tenant: ListedTenant | undefined }
  >();
  /** A status may be read before the tenant's rows are. */
  readonly #obstacles = new Map<number, Obstacle>();
  #gone = 0;

  /** `term` must differ for each root service. */
  constructor(term: string) {
    this.#term = term;
    this.cursor = { series: term, number: 0 };
  }

  get tenants(): ListedTenant[] {
    return [...this.#changes.values()].flatMap(({ tenant }) => tenant ?? []);
  }

  get hasObstacles(): boolean {
    return this.#obstacles.size > 0;
  }

  /** `copy` is undefined if the tenant is gone, or is being created or dropped. */
  set(id: number, copy: ListedTenant | undefined): void {
    const tenant = copy && { ...copy, obstacle: this.#obstacles.get(id) };
    if (isDeepStrictEqual(tenant, this.#changes.get(id)?.tenant)) return;
    const number = this.cursor.number + 1;
    this.cursor = { ...this.cursor, number };
    this.#changes.delete(id);
    this.#changes.set(id, { number, tenant });
    if (tenant !== undefined || ++this.#gone <= goneTenantsMax) return;
    // A reader may have missed a removal that is forgotten here, so all readers start again.
    for (const [key, change] of this.#changes) if (change.tenant === undefined) this.#changes.delete(key);
    [this.cursor, this.#gone] = [{ series: `${this.#term} ${number}`, number }, 0];
  }

  setObstacle(id: number, obstacle: Obstacle | null): void {
    if (obstacle === null) this.#obstacles.delete(id);
    else this.#obstacles.set(id, { ...obstacle, problem: obstacle.problem.slice(0, problemLengthMax) });
    this.set(id, this.#changes.get(id)?.tenant);
  }

  /** One page of changes. A cursor of another series gets the list from its start. */
  changesAfter(cursor: ListingCursor | null): TenantChanges {
    const { series, number: end } = this.cursor;
    const after = cursor?.series === series ? cursor.number : 0;
    const page =
      after === end
        ? []
        : this.#changes
            .entries()
            .filter(([, { number }]) => number > after)
            .take(listingPageMax)
            .toArray();
    const isLast = page.length < listingPageMax;
    return {
      tenants: fitted(page.flatMap(([, { tenant }]) => tenant ?? [])),
      changes: {
        cursor: { series, number: isLast ? end : (page.at(-1)?.[1].number ?? end) },
        gone: page.flatMap(([id, { tenant }]) => (tenant === undefined ? id : [])),
        isLast,
      },
    };
  }
}
