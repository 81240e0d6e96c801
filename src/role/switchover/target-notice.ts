/**
 * Tells the standbys that are not part of a switchover which site is its target. They know only their source,
 * which is often shut down right after the switchover, so a later failover would find no site to probe. When
 * a switchover starts, the target therefore notifies its source, which forwards the notice to all cascaded
 * standbys. A notice also stops automatic failover, so it is withdrawn if the primary was never sealed.
 *
 * Must never let a withdrawal remove the notice of another switchover (W17). An unreachable standby does not
 * stop the switchover; it is listed in the journal.
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { RoleEpoch } from '../../base/scalars.ts';
import type { ControlReply, ControlRequest } from '../protocol/control-ops.ts';
import { roleProbesMax, roleSitesMax } from '../limits.ts';
import type { Follower } from '../ports.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import type { AnnouncedTarget, RoleRow, SiteAddress } from '../row.ts';
import { unexpected } from './seal-search.ts';
import { askLeader } from '../protocol/site-request.ts';
import { change, load } from '../transition.ts';

type TargetNotice = Extract<ControlRequest, { op: 'heir-notice' }>;

/**
 * Announces this site as successor to the primary of `sealEpoch`. Returns a journal line, empty if all were
 * notified.
 */
export function* announceTarget(
  context: RoleContext,
  source: SiteAddress | null,
  sealEpoch: RoleEpoch,
  { operationId, withdraws }: { readonly operationId?: string; readonly withdraws?: string } = {},
): Procedure<string> {
  const { address } = context.settings;
  if (address === null || source === null || source.address === null) return '';
  const { site } = context.row();
  const untold = yield* tell(
    context,
    { site: source.site, address: source.address },
    {
      op: 'heir-notice',
      heir: { site, address, sealEpoch, ...(operationId && { operationId }) },
      told: [{ site }, { site: source.site }],
      ...(withdraws && { withdraws }),
    },
  );
  const named = untold.map(each => `site ${each.site} at ${each.address}`);
  return named.length === 0 ? '' : `not notified: ${named.join(', ')}, and any downstream standbys`;
}

/** Stores the switchover target, then forwards the notice to the standbys that no other site notifies. */
export function* storeTargetNotice(context: RoleContext, notice: TargetNotice): Procedure<ControlReply> {
  const { role, sealed, epoch } = yield* load(context);
  // This site may lag by one epoch. A target for an epoch further ahead would be probed indefinitely.
  if (notice.heir.sealEpoch > epoch + 1) {
    const what = `the switchover target is for epoch ${notice.heir.sealEpoch}, but this site is in epoch ${epoch}`;
    throw new ObError('OBS_ROLE_REQUEST_INVALID', { where: 'request', what });
  }
  // The primary that is switching over uses its seal instead.
  if (role !== 'PRIMARY' && sealed === null) {
    yield* change(
      context,
      () => {},
      row => ({ ...row, heirs: targetsAfter(row, notice) }),
    );
  }
  const followers = (yield* call('peers', 'followers'))
    .filter(({ site }) => !notice.told.some(each => each.site === site))
    .slice(0, roleProbesMax);
  const told = [...notice.told, ...followers.map(({ site }) => ({ site }))];
  if (told.length > roleSitesMax) return { kind: 'told', untold: followers };
  const untold: Follower[] = [];
  for (const follower of followers) untold.push(...(yield* tell(context, follower, { ...notice, told })));
  return { kind: 'told', untold: untold.slice(0, roleProbesMax) };
}

/** The announced switchover targets that may be primary, since no newer primary is known. */
export const possibleTargets = ({ heirs = [], primary, opening }: RoleRow): readonly AnnouncedTarget[] =>
  heirs.filter(({ sealEpoch }) => sealEpoch >= Math.max(primary?.epoch ?? 0, opening?.epoch ?? 0));

/** Several sites may compete for one seal, so a notice never replaces another. */
function targetsAfter(row: RoleRow, { heir: target, withdraws }: TargetNotice): readonly AnnouncedTarget[] {
  const known = possibleTargets(row);
  if (withdraws !== undefined)
    return known.filter(each => each.operationId !== withdraws || each.sealEpoch !== target.sealEpoch);
  const same = known.find(each => each.address === target.address && each.sealEpoch >= target.sealEpoch);
  if (same === undefined) return [...known, target].slice(-roleProbesMax);
  // An entry that stands for two switchovers must outlast the withdrawal of either.
  return same.operationId === target.operationId ? known : known.with(known.indexOf(same), permanent(same));
}

const permanent = ({ site, address, sealEpoch }: AnnouncedTarget): AnnouncedTarget => ({
  site,
  address,
  sealEpoch,
});

/** Returns the sites that did not accept the notice: this one, or some of its downstream standbys. */
function* tell(context: RoleContext, site: Follower, notice: TargetNotice): Procedure<readonly Follower[]> {
  try {
    const reply = yield* askLeader(context, site.address, notice);
    if (reply.kind !== 'told') throw unexpected(site.address, reply.kind, 'told');
    return reply.untold;
  } catch (error) {
    if (!isObError(error)) throw error;
    return [site];
  }
}
