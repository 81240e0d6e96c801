/** The request in which a site asks a paired one for the changes of its tenants, and the response. */
import { z } from 'zod';
import { pinSchema } from '../../../api/proxy/proxy-access.ts';
import { obstacleKinds } from '../../../api/status/readiness.ts';
import { parseAddress } from '../../../base/address.ts';
import { ObError } from '../../../base/errors.ts';
import { promiseMessage } from '../../../role/fencing/archive-promise.ts';
import { sharedArchiveIds } from '../archives/archive-keeper.ts';
import { goneTenantsMax, listingMax, listingPageMax, pairingsMax, problemLengthMax } from '../limits.ts';
import { sharedPolicy } from './protection-policy.ts';
import { readWholeList, wholeListFields } from './whole-list.ts';

/** These texts become parts of a restore source, where a space would start another item. */
const word = z
  .string()
  .max(2048)
  .regex(/^[^\s"']+$/);
export const addresses = word.refine(text =>
  text.split(/[;,]/).every(part => parseAddress(part) !== undefined),
);
export const tenantName = z.string().regex(/^[\w-]{1,64}$/);

const listedTenant = z.object({
  // Until 0.10: a site of 0.8.0 sends no id.
  id: z.int().optional(),
  name: tenantName,
  incarnation: z.string(),
  role: z.enum(['PRIMARY', 'STANDBY']).nullable(),
  epoch: z.int().optional(),
  /** An obstacle of a kind that a later release adds is ignored. */
  obstacle: z
    .object({ kind: z.enum(obstacleKinds), problem: z.string().max(problemLengthMax) })
    .optional()
    .catch(undefined),
});
export type ListedTenant = z.output<typeof listedTenant>;

/** The number of a change. A site begins a new series of numbers with each root service. */
const listingCursor = z.object({ series: z.string().max(128), number: z.int().min(0) });
export type ListingCursor = z.output<typeof listingCursor>;

export const listingRequest = z.object({
  from: addresses.nullable(),
  pattern: z.string().max(128),
  /** The last change that the sender has. */
  since: listingCursor.nullable().optional(),
  /** A command waits at the sender, so the receiver reads the status of every tenant first. */
  isWanted: z.boolean().optional(),
  /** The sender has nothing to do, so the receiver reads no status for its sake. */
  isAtRest: z.boolean().optional(),
  /** The response may be `isPutOff`. */
  mayPutOff: z.boolean().optional(),
  ...wholeListFields,
  protection: sharedPolicy.optional(),
});
export type ListingRequest = z.output<typeof listingRequest>;

const listing = z.object({
  id: z.string().max(128).optional(),
  site: z.string().max(128),
  archive: word.nullable(),
  archiveIds: sharedArchiveIds.optional(),
  pin: pinSchema.optional(),
  protection: sharedPolicy.optional(),
  /** Absent until that site knows the id of this one. */
  promise: promiseMessage.optional(),
  /** For a third site: the ids of the other sites of the pair. */
  partners: z.array(z.string().max(128)).max(pairingsMax).optional(),
  /** For a reader, which the site never calls: its current peer addresses. */
  from: addresses.nullish(),
  /** The site is recovering, and has left out its tenants. */
  isPutOff: z.boolean().optional(),
  /** The tenants that have changed. */
  tenants: z.array(listedTenant),
  changes: z.object({ cursor: listingCursor, gone: z.array(z.int()), isLast: z.boolean() }).optional(),
});
export type Listing = z.output<typeof listing>;
export type TenantChanges = Pick<Listing, 'tenants' | 'changes'>;

/** A paired site's tenants, by their ids there, as of the change `cursor`. */
export interface KnownTenants {
  readonly cursor: ListingCursor | null;
  readonly tenants: ReadonlyMap<number | undefined, ListedTenant>;
}

export const noTenants: KnownTenants = { cursor: null, tenants: new Map() };

export const tenantsOf = ({ tenants }: KnownTenants): ListedTenant[] =>
  [...tenants.values()].sort((one, other) => (one.name < other.name ? -1 : 1));

const pagesMax = (listingMax + goneTenantsMax) / listingPageMax;

/**
 * Reads all pages of changes, so that the result never lacks a tenant. Its `known` is `before` itself if
 * there are none, or if the site has put them off. Throws OBS_PEER_PROTOCOL.
 */
export async function readListing(
  address: string,
  before: KnownTenants,
  ask: (position: Pick<ListingRequest, 'since' | 'after'>) => Promise<unknown>,
): Promise<Omit<Listing, keyof TenantChanges> & { readonly known: KnownTenants }> {
  const refuse = (): never => {
    throw new ObError('OBS_PEER_PROTOCOL', { address, what: 'its list of tenants is malformed or too long' });
  };
  const read: (...position: Parameters<typeof ask>) => Promise<Listing> = async position =>
    listing.safeParse(await ask(position)).data ?? refuse();
  let known = before;
  for (let pages = 0; pages < pagesMax && known.tenants.size <= listingMax; pages++) {
    const { tenants: changed, changes, ...site } = await read({ since: known.cursor, after: '' });
    if (site.isPutOff === true) return { ...site, known: before };
    // Until 0.10: a site of 0.8.0 sends no changes.
    if (changes === undefined) {
      const whole = await readWholeList(changed, async after => (await read({ after })).tenants);
      return { ...site, known: whole ?? refuse() };
    }
    const { cursor, gone, isLast } = changes;
    const isContinued = cursor.series === known.cursor?.series;
    if (!isContinued || cursor.number !== known.cursor?.number) {
      const tenants = new Map(isContinued ? known.tenants : []);
      for (const id of gone) tenants.delete(id);
      for (const each of changed) tenants.set(each.id, each);
      known = { cursor, tenants };
    }
    if (isLast) return { ...site, known };
  }
  return refuse();
}
