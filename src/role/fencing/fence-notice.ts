/**
 * Fence notices: after a failover the new primary notifies the site that wrote the abandoned history, and may
 * learn that it is itself the one to be fenced. It knows only its former source, which may since have
 * switched over. The notice is therefore forwarded along the sites that continued the history, and the last
 * one responds: only its log has all lost commits.
 *
 * Must never accept an older primary's loss count if another site continued its log, or send a notice as
 * primary after losing that role.
 */
import { isObError, ObError } from '../../base/errors.ts';
import type { ControlReply, ControlRequest } from '../protocol/control-ops.ts';
import { completeCertificate, heedEpoch, wroteHistory } from './fence.ts';
import { knownPrimary, searches } from './primary-search.ts';
import { findClaimant } from './seal-claimant.ts';
import { call, type EpochSign, type Procedure, type RoleContext } from '../procedure.ts';
import { fenceOf, forkPoint, handedTo, holdsWrites, type RoleRow, supersedes } from '../row.ts';
import { load } from '../transition.ts';

export type Notice = Extract<ControlRequest, { op: 'fence-notice' }>;

/** A site that is itself fenced no longer sends notices about the old history. */
export const owesNotice = (row: RoleRow): boolean =>
  row.fenced === null && row.unfenced !== null && row.unfenced.address !== null;

/**
 * Returns the primary that the notice speaks for: this site while it is primary, otherwise the primary that
 * it follows. Returns null if a standby does not know its primary yet, or is in a role change.
 */
function openerOf(context: RoleContext, row: RoleRow): Pick<Notice, 'epoch' | 'site' | 'address'> | null {
  const { epoch, site, openings } = row;
  if (holdsWrites(row)) return { epoch, site, address: context.settings.address };
  const primary = searches(row) ? knownPrimary(row) : null;
  const isOpened = openings.some(each => each.epoch === epoch && each.site === primary?.site);
  return primary !== null && isOpened ? { epoch, ...primary } : null;
}

/**
 * Repeats the fence notice until the old history has no primary. This continues after a later switchover,
 * because the loss certificate is stored here. Returns the sign of a primary that this site must yield to.
 */
export function* notifyOldPrimary(context: RoleContext): Procedure<EpochSign | null> {
  for (;;) {
    const row = context.row();
    const { unfenced, opening, certificate } = row;
    if (!owesNotice(row) || opening === null || certificate === null) return null;
    if (unfenced === null || unfenced.address === null) return null;
    const opener = openerOf(context, row);
    if (opener === null) {
      yield* call('timer', 'sleep', context.settings.fenceRetryMs);
      continue;
    }
    const { newEpoch, oldEpoch } = certificate;
    const isSourceOld = holdsWrites(row) && opening.epoch === newEpoch;
    const reply = yield* tell(context, unfenced.address, isSourceOld, {
      op: 'fence-notice',
      ...opener,
      oldEpoch,
      openings: row.openings,
      passed: [],
    });
    // A standby learns of a newer primary from its source.
    if (reply?.kind === 'superseded' && holdsWrites(row) && supersedes(reply, row)) {
      const { epoch, site, address, openings } = reply;
      return { epoch, site, address, openings, certainty: 'opened' };
    }
    if (reply?.kind === 'fenced' || reply?.kind === 'noted') {
      try {
        const counts =
          reply.kind === 'fenced' && (unfenced.isPastOwnSeal !== true || reply.ownEpoch >= oldEpoch);
        const suffix = counts ? reply.suffix : null;
        const after = yield* completeCertificate(context, newEpoch, suffix, unfenced.site);
        if (after.unfenced === null) return null;
      } catch (error) {
        if (!isObError(error)) throw error;
      }
    }
    yield* call('timer', 'sleep', context.settings.fenceRetryMs);
  }
}

/**
 * Sends the notice to the old primary or, failing that, to this site's source. Returns null if neither
 * responds. A site that has reopened since its failover skips its source, which may belong to the new
 * history.
 */
function* tell(
  context: RoleContext,
  primary: string,
  isSourceOld: boolean,
  notice: Notice,
): Procedure<ControlReply | null> {
  const sources = isSourceOld ? yield* call('peers', 'sourceAddresses') : [];
  for (const address of new Set([primary, ...sources])) {
    try {
      return yield* call('peers', 'control', address, notice);
    } catch (error) {
      if (!isObError(error)) throw error;
    }
  }
  return null;
}

/** True if the notice must first be forwarded to the site that was granted this site's seal. */
export const asksTargetFirst = (row: RoleRow, notice: Pick<Notice, 'site'>): boolean =>
  row.fenced === null && !holdsWrites(row) && handedTo(row, notice.site) !== null;

/**
 * Replies `noted` if neither this site nor its successors wrote the old history. Throws if a site that may
 * have continued it does not respond.
 */
export function* answerNotice(context: RoleContext, notice: Notice): Procedure<ControlReply> {
  let row = yield* load(context);
  // The notice has returned to the primary that it speaks for, by way of one of its standbys.
  if (notice.site === row.site && notice.epoch === row.epoch) return { kind: 'noted' };
  if (notice.passed.some(({ site }) => site === row.site)) return { kind: 'noted' };
  // A sealed primary waits for its switchover target's reply. If that site opened and prevails, this one
  // follows it.
  const targetFirst = asksTargetFirst(row, notice);
  if (!targetFirst) row = yield* heedNotice(context, notice);
  if (holdsWrites(row)) return superseded(context, row);
  let next: string | null = null;
  let answer: ControlReply | null = null;
  try {
    next = yield* nextOf(context, row, notice);
    if (next !== null) answer = yield* passOn(context, next, notice);
  } catch (error) {
    if (!isObError(error) || row.epoch <= notice.epoch) throw error;
  }
  if (answer?.kind === 'superseded') return answer;
  if (targetFirst) row = yield* heedNotice(context, notice);
  if (holdsWrites(row) || row.epoch > notice.epoch) return superseded(context, row);
  if (row.epoch === notice.epoch && wroteHistory(row)) return answerTie(context, row, notice);
  if (answer?.kind === 'fenced') return answer;
  const own = ownAnswer(row, notice, next);
  return own.kind === 'fenced' ? yield* askClaimant(context, notice, own) : own;
}

/**
 * Returns this site's own count only if no other site continued its log on a seal in the archive. If such a
 * site has no known address, the reply has no count.
 */
function* askClaimant(
  context: RoleContext,
  notice: Notice,
  own: Extract<ControlReply, { kind: 'fenced' }>,
): Procedure<ControlReply> {
  const row = context.row();
  if (handedTo(row, notice.site)?.address === null) return { ...own, suffix: null };
  const { archivedSeal } = row;
  if (archivedSeal === undefined || archivedSeal.epoch !== row.opening?.epoch) return own;
  const claimant = yield* findClaimant(context, archivedSeal, notice);
  if (claimant === null) return own;
  if (claimant.address === null) return { ...own, suffix: null };
  const answer = yield* passOn(context, claimant.address, notice);
  return answer.kind === 'noted' ? own : answer;
}

/**
 * Replies for a sealed primary of the sender's own epoch that could not yield. Its history may still be
 * opened, here or by its switchover target, so unless it wins the tie the sender must retry until that is
 * decided.
 */
function answerTie(context: RoleContext, row: RoleRow, notice: Notice): ControlReply {
  if (row.site > notice.site) return superseded(context, row);
  throw new ObError('OBS_ROLE_OPERATION_UNFINISHED', {
    status: row.switchoverStatus,
    operation: row.operation?.id ?? row.sealed?.operationId,
    step: row.step ?? 'S6',
  });
}

const heedNotice = (context: RoleContext, notice: Notice): Procedure<RoleRow> => {
  const { epoch, site, address, openings } = notice;
  return heedEpoch(context, { epoch, site, address, openings, certainty: 'opened' });
};

const superseded = (context: RoleContext, { epoch, site, openings }: RoleRow): ControlReply => ({
  kind: 'superseded',
  epoch,
  site,
  address: context.settings.address,
  openings,
});

/**
 * Returns the address of the site, other than the sender, that continued this site's log: its switchover
 * target, its source, or the primary that it has yet to follow.
 */
function* nextOf(context: RoleContext, row: RoleRow, notice: Notice): Procedure<string | null> {
  const target = handedTo(row, notice.site);
  if (target !== null || fenceOf(row) !== null) return target?.address ?? null;
  const { passedOver = null } = row;
  if (passedOver !== null && passedOver.sealEpoch >= notice.oldEpoch && passedOver.site !== notice.site) {
    return passedOver.address;
  }
  const [source] = yield* call('peers', 'sourceAddresses');
  if (source !== undefined) return source === notice.address ? null : source;
  const opener = row.primary?.site ?? row.openings.at(-1)?.site;
  if (opener === row.site || opener === notice.site) return null;
  if (row.primary !== null && row.primary.address !== null) return row.primary.address;
  const follower = (yield* call('peers', 'followers')).find(({ site }) => site === opener);
  if (follower !== undefined || opener === undefined) return follower?.address ?? null;
  throw new ObError('OBS_PEER_UNREACHABLE', {
    address: `site ${opener}`,
    why: 'it has never logged in to this site',
  });
}

function* passOn(context: RoleContext, address: string, notice: Notice): Procedure<ControlReply> {
  const passed = [...notice.passed, { site: context.row().site }];
  return yield* call('peers', 'control', address, { ...notice, passed });
}

function ownAnswer(row: RoleRow, notice: Notice, next: string | null): ControlReply {
  const { opening } = row;
  const fenced = fenceOf(row);
  if (fenced !== null) return { kind: 'fenced', ownEpoch: fenced.ownEpoch, suffix: fenced.suffix };
  // This may be the old epoch's primary, now a standby of the new one because its log did not pass the fork
  // point.
  const cut = forkPoint(notice.openings, notice.oldEpoch);
  // A bypassed switchover target with nothing to report did not continue this log.
  const wentOn = next !== null && next !== row.passedOver?.address;
  if (wentOn || cut === null || opening === null || opening.epoch < notice.oldEpoch) {
    return { kind: 'noted' };
  }
  // A site that became primary only after the failover cannot report that failover's loss.
  const isLater = notice.openings.some(
    ({ epoch, site }) => epoch > notice.oldEpoch && epoch === opening.epoch && site === row.site,
  );
  if (isLater) return { kind: 'noted' };
  return { kind: 'fenced', ownEpoch: row.epoch, suffix: { transactions: 0, end: cut } };
}
