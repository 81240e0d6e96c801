/**
 * Fences an archive that a forced failover could not use, or that an automatic one did not wait for. The role
 * row records the missing claim, and the site retries it in the background, also after a restart. Until then
 * the archive does not stop the old primary.
 *
 * Must never create a manifest chain: an empty location is a missing mount, and a claim there would fence
 * nothing.
 */
import { isObError } from '../../base/errors.ts';
import { isArchiveFailure } from '../archive-failure.ts';
import { lateFencePauses } from '../limits.ts';
import { briefError, call, type EpochSign, type Procedure, type RoleContext } from '../procedure.ts';
import { searchLeader } from '../protocol/site-request.ts';
import { holdsWrites, type RoleRow, supersedes, type UnfencedArchive } from '../row.ts';
import { probeSite } from '../switchover/seal-search.ts';
import { change } from '../transition.ts';

/** The reason that a missing claim has until an attempt has failed. */
export const notTriedYet = 'the claim follows the promotion';

/** The archive that this site still has to fence. A site that is fenced itself has no right to. */
export const archiveToFence = (row: RoleRow): UnfencedArchive | null =>
  row.fenced === null ? (row.unfencedArchive ?? null) : null;

/** Retries until the archive is fenced or unconfigured. Returns any evidence in it of a newer primary. */
export function* fenceArchive(context: RoleContext): Procedure<EpochSign | null> {
  for (let owed = archiveToFence(context.row()); owed !== null; owed = archiveToFence(context.row())) {
    try {
      const newer = yield* tryFence(context, owed);
      if (newer !== null) return newer;
      if (archiveToFence(context.row()) === null) break;
    } catch (error) {
      if (!isObError(error)) throw error;
    }
    yield* call('timer', 'sleep', context.settings.fenceRetryMs * lateFencePauses);
  }
  return null;
}

/**
 * Claims a decided failover's epoch in the paired primary's archive, and returns a note for the journal. This
 * site may have only read access there, so a failure stops nothing.
 */
export function* fencePairedArchive({ operation, opening, site }: RoleRow): Procedure<string> {
  const archive = operation?.pairedArchive;
  if (archive === undefined || opening === null) return '';
  try {
    yield* call(
      'archives',
      'claim',
      archive,
      { epoch: opening.epoch, site, operationId: opening.operationId },
      opening.cut,
    );
    return `; archive ${archive} is fenced`;
  } catch (error) {
    if (!isArchiveFailure(error)) throw error;
    return `; archive ${archive} was not fenced: ${briefError(error)}`;
  }
}

/**
 * Whether the site that has claimed this site's epoch has stopped. Nothing may ever tell it of the tie,
 * so this one yields otherwise. A yes is stored, because a later outage of that site must not stop this one.
 */
function* hasStopped(context: RoleContext, rival: string): Procedure<boolean> {
  const { unfencedArchive, unfenced, replaced, siblings = [], epoch, incarnation } = context.row();
  if (unfencedArchive?.stopped?.includes(rival) === true) return true;
  const known = [...(yield* call('peers', 'followers')), ...siblings].find(({ site }) => site === rival);
  // A failover that never reached its old primary knows that site's address, but not its id.
  const address = (known ?? unfenced ?? replaced)?.address ?? null;
  if (address === null) return false;
  const theirs = (yield* searchLeader(context, () => probeSite(address))).found?.description;
  if (theirs?.site !== rival || theirs.incarnation !== incarnation || theirs.epoch > epoch) return false;
  if (theirs.role !== 'STANDBY' || theirs.switchoverStatus !== 'NORMAL' || theirs.sealed !== null)
    return false;
  yield* change(
    context,
    () => {},
    row => withStopped(row, rival),
  );
  return true;
}

/** Notes a site that has stopped, if an archive in which it may have a claim is still to be fenced. */
export function withStopped(row: RoleRow, site: string): RoleRow {
  const { unfencedArchive: owed = null } = row;
  if (owed === null || owed.stopped?.includes(site) === true) return row;
  return { ...row, unfencedArchive: { ...owed, stopped: [...(owed.stopped ?? []), site] } };
}

function* tryFence(context: RoleContext, owed: UnfencedArchive): Procedure<EpochSign | null> {
  const { archive, epoch, operationId, cut } = owed;
  const known = yield* call('archives', 'list');
  // This site may have only read access to its old primary's archive, so that gets a single attempt.
  const isOwed = known.some(each => each.name === archive && (each.isConfigured || owed.why === notTriedYet));
  if (!isOwed) return yield* record(context, owed, null);
  try {
    let head = yield* call('archives', 'inspect', archive, false);
    // This site's own claim may have been stored without its notices.
    if (head.epoch < epoch || head.site === context.row().site) {
      yield* call('archives', 'claim', archive, { epoch, site: context.row().site, operationId }, cut);
      head = yield* call('archives', 'inspect', archive, false);
    }
    if (head.epoch < epoch) return null;
    const isRival = head.epoch === epoch && head.site !== context.row().site;
    const isTie = isRival && holdsWrites(context.row()) && context.row().epoch === epoch;
    const winsTie = isTie && !(yield* hasStopped(context, head.site));
    const row = context.row();
    const sign: EpochSign = {
      epoch: head.epoch,
      site: head.site,
      address: null,
      certainty: 'claimed',
      openings: head.openings,
      ...(winsTie && { winsTie }),
    };
    if (head.site !== row.site && holdsWrites(row) && supersedes(sign, row)) return sign;
    // Any later epoch fences the old primary too. An equal one of another site cannot be outbid.
    return yield* record(
      context,
      owed,
      isRival ? `site ${head.site} has claimed the same epoch there` : null,
    );
  } catch (error) {
    if (!isArchiveFailure(error)) throw error;
    // Messages may differ between attempts, so only a new error code is stored.
    return owed.why.startsWith(error.code) ? null : yield* record(context, owed, briefError(error));
  }
}

/** Stores why the archive is still not fenced, or with null that nothing is left to do. */
function* record(context: RoleContext, owed: UnfencedArchive, why: string | null): Procedure<null> {
  if (why === owed.why) return null;
  yield* change(
    context,
    () => {},
    row =>
      row.unfencedArchive?.epoch === owed.epoch
        ? { ...row, unfencedArchive: why === null ? null : { ...row.unfencedArchive, why } }
        : row,
  );
  return null;
}
