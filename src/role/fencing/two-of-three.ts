/**
 * Gathers what lets the restart check pass with an answer from either the paired standby or the archive,
 * where that standby's site has made the archive promise (`archive-promise.ts`).
 *
 * Must never open a tenant whose failover has finished without an override (W19). Such a failover has claimed
 * its epoch in the archive, or has named the cold tenant in a notice there.
 */
import { isArchiveFailure } from '../archive-failure.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { holdsWrites } from '../row.ts';

/** A site in a role change always needs both answers. */
export function* sitesThatPromised(context: RoleContext): Procedure<readonly string[]> {
  return holdsWrites(context.row()) ? yield* call('archives', 'promisedBy') : [];
}

/**
 * The archive is read again, because the wait for the standby may have been long. It confirms only with a
 * chain that belongs to this tenant's own history: a failover need not claim an empty one. An older copy of
 * the archive may lack the claim.
 */
export function* archiveConfirms(context: RoleContext): Procedure<boolean> {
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
