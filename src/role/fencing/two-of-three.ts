/**
 * Lets the restart check pass with an answer from either the paired standby or the archive, where that
 * standby's site has made the archive promise (`archive-promise.ts`).
 *
 * Must never open a tenant whose failover has finished without an override (W19). Such a failover has claimed
 * its epoch in the archive, or has named the cold tenant in a notice there.
 */
import { isArchiveFailure } from '../archive-failure.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import type { SilentSite } from '../protocol/control-ops.ts';
import { holdsWrites } from '../row.ts';

/** What one round of the restart check still lacks, after the waivers that need no promise. */
export interface Missing {
  readonly archive: boolean;
  readonly sites: readonly SilentSite[];
}

/** What that round has learned. */
export interface Round {
  /** The sites that have made the promise for this tenant's archive. */
  readonly promisedBy: readonly string[];
  /** Whether a standby site has itself confirmed that it has promoted nothing. */
  readonly hasConfirmed: (site: string) => boolean;
  /** The archive is unreadable, but the root service has read it for this cold tenant since the restart. */
  readonly wasArchiveCleared: boolean;
}

/** A site in a role change always needs both answers. */
export function* sitesThatPromised(context: RoleContext): Procedure<readonly string[]> {
  return holdsWrites(context.row()) ? yield* call('archives', 'promisedBy') : [];
}

export function* hasTwoOfThree(context: RoleContext, missing: Missing, round: Round): Procedure<boolean> {
  const { promisedBy, hasConfirmed, wasArchiveCleared } = round;
  if (promisedBy.length === 0) return false;
  if (missing.archive) {
    if (missing.sites.length > 0) return false;
    const followers = yield* call('peers', 'followers');
    return followers.some(({ site }) => promisedBy.includes(site) && hasConfirmed(site));
  }
  // A site that responds without a problem is a rival, or has more log. Any other failure is no answer.
  const own = context.row().site;
  const isCovered = ({ site, knownTo, problem }: SilentSite): boolean =>
    problem !== null && knownTo === own && promisedBy.includes(site);
  // An automatic failover needs no archive. It revokes the site lease instead.
  const lacksLease = context.settings.isEnrolled === true && (context.settings.heldLease ?? null) === null;
  if (lacksLease || !missing.sites.every(isCovered)) return false;
  return wasArchiveCleared || (yield* archiveConfirms(context));
}

/**
 * The archive is read again, because the wait for the standby may have been long. It confirms only with a
 * chain that belongs to this tenant's own history: a failover need not claim an empty one. An older copy of
 * the archive may lack the claim.
 */
function* archiveConfirms(context: RoleContext): Procedure<boolean> {
  try {
    const head = yield* call('archive', 'head');
    const { openings, epoch } = context.row();
    if (!openings.some(each => each.epoch === head.epoch && each.site === head.site)) return false;
    if (!(yield* call('archives', 'hasLatestStamps'))) return false;
    // The root service acts on the notice, by handing the tenant over or fencing it (Z10).
    return (
      context.settings.uptimePeriod === undefined || !(yield* call('archives', 'hasFailoverNotice', epoch))
    );
  } catch (error) {
    if (!isArchiveFailure(error)) throw error;
    // The next round reports the failure.
    return false;
  }
}
