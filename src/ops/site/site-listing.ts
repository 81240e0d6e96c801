/** The request in which a site asks a paired one for its tenants, and the response. */
import { z } from 'zod';
import { pinSchema } from '../../api/proxy/proxy-access.ts';
import { parseAddress } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import { promiseMessage } from '../../role/fencing/archive-promise.ts';
import { sharedArchiveIds } from './archive-keeper.ts';
import { listingMax, listingPageMax } from './limits.ts';
import { listedObstacle } from './listed-tenants.ts';
import { sharedPolicy } from './protection-policy.ts';

/** These texts become parts of a restore source, where a space would start another item. */
const word = z
  .string()
  .max(2048)
  .regex(/^[^\s"']+$/);
export const addresses = word.refine(text =>
  text.split(/[;,]/).every(part => parseAddress(part) !== undefined),
);
export const tenantName = z.string().regex(/^[\w-]{1,64}$/);

export const listingRequest = z.object({
  from: addresses.nullable(),
  pattern: z.string().max(128),
  after: z.string(),
  omitsTenants: z.boolean().optional(),
  /** The response may be `isPutOff`. */
  mayPutOff: z.boolean().optional(),
  protection: sharedPolicy.optional(),
});
const listing = z.object({
  id: z.string().max(128).optional(),
  site: z.string().max(128),
  archive: word.nullable(),
  archiveIds: sharedArchiveIds.optional(),
  pin: pinSchema.optional(),
  revision: z.string().max(128).optional(),
  protection: sharedPolicy.optional(),
  /** Absent until that site knows the id of this one. */
  promise: promiseMessage.optional(),
  /** The site is recovering, and has left out its tenants. */
  isPutOff: z.boolean().optional(),
  tenants: z.array(
    z.object({
      name: tenantName,
      incarnation: z.string(),
      role: z.enum(['PRIMARY', 'STANDBY']).nullable(),
      epoch: z.int().optional(),
      obstacle: listedObstacle,
    }),
  ),
});
export type Listing = z.output<typeof listing>;

/** Reads all pages. `pageAfter` requests the one that follows a tenant's name. Throws OBS_PEER_PROTOCOL. */
export async function readListing(
  address: string,
  pageAfter: (name: string) => Promise<unknown>,
): Promise<Listing> {
  const tenants: Listing['tenants'] = [];
  // Later pages are cut from the list that was made for the first.
  let revision: string | undefined;
  for (;;) {
    const page = listing.safeParse(await pageAfter(tenants.at(-1)?.name ?? ''));
    if (!page.success || tenants.length >= listingMax)
      throw new ObError('OBS_PEER_PROTOCOL', {
        address,
        what: 'its list of tenants is malformed or too long',
      });
    revision ??= page.data.revision;
    tenants.push(...page.data.tenants);
    if (page.data.tenants.length < listingPageMax) return { ...page.data, revision, tenants };
  }
}
