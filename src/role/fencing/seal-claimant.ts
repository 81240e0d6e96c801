/**
 * Finds the site that may have opened on a seal in the archive, when a failover has bypassed that seal. Such
 * a site needs no grant, so the sealed site may never have heard of it.
 *
 * Must never take the sealed site's count for the whole loss if another site may have opened (W4).
 */
import { isObError } from '../../base/errors.ts';
import { call, type EpochSign, type Procedure, type RoleContext } from '../procedure.ts';
import type { ArchivedSeal, EpochStart, RoleRow, SiteAddress } from '../row.ts';

type Claim = Pick<EpochStart, 'epoch' | 'site'>;

export function archivedSealOf({ sealed, sealRequest }: RoleRow): ArchivedSeal | null {
  if (sealed?.arbiter !== 'archive') return null;
  const requester = sealRequest?.operationId === sealed.operationId ? sealRequest.address : null;
  return { epoch: sealed.epoch, archiveName: sealed.archiveName, requester };
}

/**
 * Returns the site outside the history of `newer` that has claimed an epoch after the seal, or null if there
 * is none. Without the archive, that is the site that asked for the seal, or else one with no address.
 */
export function* findClaimant(
  context: RoleContext,
  seal: ArchivedSeal,
  newer: Pick<EpochSign, 'site' | 'address' | 'openings'>,
): Procedure<SiteAddress | null> {
  const claims = yield* claimsAfter(context, seal);
  const followers = yield* call('peers', 'followers');
  if (claims === null) {
    const { requester: address } = seal;
    const site = followers.find(each => each.address === address)?.site ?? 'unknown';
    return site === newer.site || (address !== null && address === newer.address) ? null : { site, address };
  }
  const site = claims
    .filter(claim => claim.site !== context.row().site && claim.site !== newer.site)
    .find(
      claim => !newer.openings.some(each => each.epoch === claim.epoch && each.site === claim.site),
    )?.site;
  if (site === undefined) return null;
  return followers.find(each => each.site === site) ?? { site, address: null };
}

/** Returns null if the archive cannot be read, or no longer lists all those claims. */
function* claimsAfter(context: RoleContext, seal: ArchivedSeal): Procedure<readonly Claim[] | null> {
  if (seal.archiveName === null) return null;
  try {
    const head = yield* call('archives', 'inspect', seal.archiveName, false, true);
    const claims = [...head.openings, head];
    const isComplete = claims.some(({ epoch }) => epoch <= seal.epoch + 1);
    return isComplete ? claims.filter(({ epoch }) => epoch > seal.epoch) : null;
  } catch (error) {
    if (isObError(error)) return null;
    throw error;
  }
}
