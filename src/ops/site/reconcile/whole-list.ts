/**
 * Until 0.10: both ends of a poll with a site of 0.8.0, which knows no numbered changes. It reads and sends
 * all tenants, in pages by name, and asks for them only when the `revision` in a response has changed.
 */
import { z } from 'zod';
import { fitted, type TenantList } from '../../catalogue/tenant-list.ts';
import { listingMax, listingPageMax } from '../limits.ts';
import type { KnownTenants, ListedTenant, ListingRequest } from './site-listing.ts';

export const wholeListFields = {
  /** The last name of the previous page. */
  after: z.string(),
  omitsTenants: z.boolean().optional(),
};

/** Whether a command waits at the sender. */
export const wantsWholeList = ({ after, omitsTenants, mayPutOff }: ListingRequest): boolean =>
  after === '' && omitsTenants !== true && mayPutOff !== true;

export function pageOfWholeList(
  list: TenantList,
  { after, omitsTenants }: ListingRequest,
): { revision: string; tenants: ListedTenant[] } {
  const later = omitsTenants === true ? [] : list.tenants.filter(({ name }) => name > after);
  later.sort((one, other) => (one.name < other.name ? -1 : 1));
  const { series, number } = list.cursor;
  return { revision: `${series} ${number}`, tenants: fitted(later.slice(0, listingPageMax)) };
}

/** Returns null if the list is too long. */
export async function readWholeList(
  first: readonly ListedTenant[],
  pageAfter: (name: string) => Promise<readonly ListedTenant[]>,
): Promise<KnownTenants | null> {
  const tenants = [...first];
  for (let page = first; page.length >= listingPageMax; tenants.push(...page)) {
    if (tenants.length > listingMax) return null;
    page = await pageAfter(tenants.at(-1)?.name ?? '');
  }
  return { cursor: null, tenants: new Map(tenants.entries()) };
}
