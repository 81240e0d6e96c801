/**
 * What a site tells the paired sites about each of its tenants, as numbered changes. Unlike the catalogue's
 * records, these include standbys and readiness, and are neither stored nor archived. Pure.
 */
import { isDeepStrictEqual } from 'node:util';
import { obstacleOf } from '../../../api/status/readiness.ts';
import { knowsRole } from '../../../api/status/tenant-state.ts';
import type { TenantInfo } from '../../../api/tenant-types.ts';
import { goneTenantsMax, listingPageMax } from '../limits.ts';
import { type Listing, type ListedTenant, type ListingCursor, problemLengthMax } from './site-listing.ts';

/** A full page of tenants with obstacles must fit one message, so only the first ones have their text. */
const problemsMax = 100;

export function listed(info: TenantInfo): ListedTenant {
  const { tenantId: id, name, incarnation, role, status, roleEpoch: epoch } = info;
  const obstacle = obstacleOf(info);
  const isKnown = status === 'NORMAL' && knowsRole(info) && (role === 'PRIMARY' || role === 'STANDBY');
  return {
    id,
    name,
    incarnation,
    role: isKnown ? role : null,
    epoch,
    ...(obstacle && { obstacle: { ...obstacle, problem: obstacle.problem.slice(0, problemLengthMax) } }),
  };
}

function fitted(tenants: readonly ListedTenant[]): ListedTenant[] {
  let problems = 0;
  return tenants.map(each =>
    each.obstacle !== undefined && ++problems > problemsMax
      ? { ...each, obstacle: { ...each.obstacle, problem: 'it is not ready' } }
      : each,
  );
}

export class ListedTenants {
  readonly #term: string;
  readonly #unfinished: () => readonly number[];
  /** The changes that have no number yet, by tenant id. */
  readonly #pending = new Map<number, ListedTenant | undefined>();
  /** The last change of each tenant, in the order of their numbers. A tenant that is gone is undefined. */
  readonly #changes = new Map<
    number,
    { readonly number: number; readonly tenant: ListedTenant | undefined }
  >();
  #cursor: ListingCursor;
  #gone = 0;

  /**
   * `term` must differ for each root service. `unfinished` returns the tenants whose creation or removal has
   * not ended. They are listed without a role, so that the paired site creates no standby of them. Their own
   * status is not enough: a replica that has restarted does not know that its tenant's creation was
   * interrupted. The root service removes such a tenant, and a standby would block its name.
   */
  constructor(term: string, unfinished: () => readonly number[]) {
    this.#term = term;
    this.#unfinished = unfinished;
    this.#cursor = { series: term, number: 0 };
  }

  note(id: number, info: TenantInfo | undefined): void {
    if (info === undefined && !this.#changes.has(id)) this.#pending.delete(id);
    else this.#pending.set(id, info && listed(info));
  }

  /** One page of changes. A cursor of another series gets the list from its start. */
  changesAfter(cursor: ListingCursor | null): Pick<Listing, 'tenants' | 'changes'> {
    this.#numberPending();
    const { series, number: end } = this.#cursor;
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

  // Until 0.10: a site of 0.8.0 reads the whole list, in pages by name.
  namedAfter(name: string): ListedTenant[] {
    this.#numberPending();
    const later = [...this.#changes.values()].flatMap(({ tenant }) =>
      tenant !== undefined && tenant.name > name ? tenant : [],
    );
    return fitted(later.sort((one, other) => (one.name < other.name ? -1 : 1)).slice(0, listingPageMax));
  }

  #numberPending(): void {
    const unfinished = new Set(this.#unfinished());
    let { series, number } = this.#cursor;
    for (const [id, found] of this.#pending) {
      const tenant = found && unfinished.has(id) ? { ...found, role: null } : found;
      if (tenant === found) this.#pending.delete(id);
      if (isDeepStrictEqual(tenant, this.#changes.get(id)?.tenant)) continue;
      this.#changes.delete(id);
      this.#changes.set(id, { number: ++number, tenant });
      if (tenant === undefined) this.#gone += 1;
    }
    // A reader may have missed a removal that is forgotten here, so all readers start again.
    if (this.#gone > goneTenantsMax) {
      for (const [id, { tenant }] of this.#changes) if (tenant === undefined) this.#changes.delete(id);
      [series, this.#gone] = [`${this.#term} ${number}`, 0];
    }
    this.#cursor = { series, number };
  }
}
