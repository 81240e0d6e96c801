/**
 * What a tenant's leader does about the role changes that were stored while the tenant was cold
 * (`deferred.ts`).
 *
 * Must never open over another site's claim, or below the end of an archive that it can read (Z4).
 */
import { must } from '../base/assert.ts';
import { isObError, ObError } from '../base/errors.ts';
import { samePosition } from '../codec/clog.ts';
import { isArchiveFailure } from './archive-failure.ts';
import { type CommandResult, runCommand } from './commands.ts';
import { type FailoverOrder, type Handover, hasGiven, taken } from './deferred.ts';
import { heedEpoch } from './fencing/fence.ts';
import { clearedWhileCold } from './fencing/restart-check.ts';
import { sitesThatPromised } from './fencing/two-of-three.ts';
import { enterAppend, refuseShorterLog } from './opening.ts';
import { runOperation } from './operation.ts';
import type { ChainHead } from './ports.ts';
import { searches } from './fencing/primary-search.ts';
import { call, type Procedure, type RoleContext } from './procedure.ts';
import { decidedOrder, holdsWrites, newOperation, type RoleRow, supersedes } from './row.ts';
import { describeSource } from './switchover/seal-search.ts';
import { searchLeader } from './protocol/site-request.ts';
import type { JournalEntry } from './steps.ts';
import { begin, change, claimLost, journalEntry, load, rowChanged } from './transition.ts';

const handedOver = 'handed over while idle, with equal logs at both sites';

const clear = (
  context: RoleContext,
  field: 'order' | 'handover' | 'unopened' | 'unfollowed',
  journal: readonly JournalEntry[] = [],
): Procedure<RoleRow> =>
  change(
    context,
    () => {},
    row => ({ ...row, [field]: undefined }),
    journal,
  );

/**
 * Runs first in a leader term. After a handover the old primary becomes a standby, and the new primary's
 * restart check will query it.
 */
export function* meetOtherSite(context: RoleContext): Procedure<void> {
  const { unfollowed, unopened } = context.row();
  if (unopened !== undefined && unopened.address !== null)
    yield* call('peers', 'expectFollower', { site: unopened.site, address: unopened.address });
  if (unfollowed === undefined) return;
  const { end } = yield* call('local', 'observe');
  yield* call('local', 'changeMode', 'RAW_WRITE', end.scn);
  yield* call('local', 'follow', unfollowed);
  yield* clear(context, 'unfollowed');
}

/** Opens the log of a primary that took over a cold tenant. It can be rerun from any point. */
export function* openTakenLog(context: RoleContext): Procedure<void> {
  const row = context.row();
  if (row.unopened === undefined || !holdsWrites(row)) return;
  const opening = must(row.opening, 'the opening of a primary');
  yield* claimArchive(context, row);
  yield* enterAppend(context, opening);
  const { operationId: id, kind } = opening;
  const step = kind === 'activate' ? 'F6' : 'O6';
  yield* clear(context, 'unopened', [
    journalEntry(context, { id, kind }, row.site, step, 'done', handedOver),
  ]);
}

/** An unusable archive does not block opening: it may have been lost with the consenting old primary. */
function* claimArchive(context: RoleContext, primary: RoleRow): Procedure<void> {
  const { epoch, operationId, cut } = must(primary.opening, 'the opening of a primary');
  yield* refuseShorterLog(context, cut);
  // A cold tenant is handed over only to a site that has its archive as the destination.
  const archive = yield* call('archive', 'configured');
  const isOptional =
    clearedWhileCold(context).archive ||
    context.settings.excused?.archive === true ||
    (yield* sitesThatPromised(context)).length > 0;
  try {
    if (archive === null || (yield* isClaimed(context, primary, archive, isOptional))) return;
    const answer = yield* call(
      'archive',
      'claim',
      { epoch, site: primary.site, operationId },
      false,
      isOptional,
    );
    if (answer.kind === 'lost') yield* isClaimed(context, primary, archive, false);
  } catch (error) {
    if (!isArchiveFailure(error)) throw error;
  }
}

/** Whether the archive has this primary's claim. Throws if it shows a history unknown to the handover. */
function* isClaimed(
  context: RoleContext,
  primary: RoleRow,
  archive: string,
  isOptional: boolean,
): Procedure<boolean> {
  const head = yield* call('archive', 'head', false, isOptional);
  if (head.epoch === primary.epoch && head.site === primary.site) return true;
  const conflict = context.openAnyway() ? null : conflictWith(head, primary, archive);
  if (conflict === null) return false;
  if (supersedes(head, primary)) yield* heedEpoch(context, { ...head, address: null, certainty: 'claimed' });
  throw conflict;
}

/** Handovers claim nothing, so a rival's claim may have a lower epoch than this primary. */
function conflictWith(head: ChainHead, primary: RoleRow, archive: string): ObError | null {
  const { tenant, openings } = primary;
  const end = must(primary.opening, 'the opening of a primary').cut.lsn;
  if (head.epoch < (openings.findLast(({ cut }) => cut.lsn < end)?.epoch ?? 0)) return null;
  if (!openings.some(({ epoch, site }) => epoch === head.epoch && site === head.site))
    return claimLost(primary, head);
  const archived = head.log?.end.lsn ?? 0;
  return archived > end ? new ObError('OBS_ROLE_ARCHIVE_NEWER', { tenant, archive, archived, end }) : null;
}

/** Whether `finishDeferred` has work. An operator's role change goes before an unanswered request. */
export const isOwed = (row: RoleRow): boolean =>
  row.order !== undefined ||
  (row.handover !== undefined && row.operation === null) ||
  (row.unopened !== undefined && !holdsWrites(row));

/** Tries once to carry out the row's command or request, or to remove an obsolete one. Runs in the lane. */
export function* finishDeferred(context: RoleContext): Procedure<CommandResult> {
  const row = yield* load(context);
  if (row.order !== undefined) yield* carryOutOrder(context, row);
  else if (row.handover !== undefined) yield* settleHandover(context, row.handover);
  else if (isOwed(row)) yield* clear(context, 'unopened');
  return { row: context.row(), operationId: null, steps: [] };
}

function* carryOutOrder(context: RoleContext, row: RoleRow): Procedure<void> {
  const order = decidedOrder(row);
  try {
    if (
      row.operation?.kind !== 'undo-activate' &&
      order !== undefined &&
      (yield* stillStands(context, order))
    ) {
      const guards = { maxLagMs: null, force: false, verify: false };
      yield* runCommand(context, { kind: 'activate', operationId: order.id, ...guards });
      return;
    }
  } catch (error) {
    if (!isObError(error, 'OBS_ROLE_CLAIM_LOST')) throw error;
  }
  if (context.row().operation?.kind === 'undo-activate') yield* runOperation(context, context.row());
  if (searches(yield* clear(context, 'order'))) yield* call('local', 'startPulling');
}

/**
 * The restart check of an order. While this site was down, the old one may have taken back a tenant that it
 * had given for the order. As after any failover, that site is asked but not waited for.
 */
function* stillStands(context: RoleContext, order: FailoverOrder): Procedure<boolean> {
  if (order.run === context.settings.uptimePeriod) return true;
  const { found } = yield* searchLeader(context, describeSource);
  if (found === null || found.description.epoch < order.epoch) return true;
  const { epoch, site, openings, switchoverStatus, fencedBy, end } = found.description;
  if (epoch === order.epoch && switchoverStatus !== 'NORMAL')
    throw new ObError('OBS_ROLE_SOURCE_NOT_NORMAL', { status: switchoverStatus });
  yield* heedEpoch(context, { epoch, site, openings, address: found.address, certainty: 'opened' });
  // A standby with log of the order's epoch shows that this site's data is an older copy.
  const isOlder = fencedBy === null && end.lsn > (yield* call('local', 'observe')).end.lsn;
  return decidedOrder(context.row()) !== undefined && !isOlder;
}

/**
 * The response to the request was lost, or it was a refusal. A source that describes itself is awake, so no
 * copy of the request can still be granted there.
 */
function* settleHandover(context: RoleContext, request: Handover): Procedure<void> {
  const { id, epoch, cut, from } = request;
  const applies = (row: RoleRow): boolean => searches(row) && row.epoch <= epoch;
  if (applies(context.row())) {
    const { found } = yield* searchLeader(context, describeSource);
    // A role change there may still be rolled back.
    if (found?.description.switchoverStatus !== 'NORMAL') return;
    const { description: giver } = found;
    const start = { epoch, site: context.row().site, cut };
    if (giver.site === from.site && hasGiven(giver, start) && samePosition(giver.end, cut)) {
      yield* call('peers', 'expectFollower', { site: from.site, address: found.address });
      yield* claimArchive(context, taken(context.row(), request));
      yield* call('local', 'stopPulling');
      const decided = yield* begin(context, {
        operation: { ...newOperation(id, 'switchover', context.now()), peer: from },
        checked: [{ step: 'O5', detail: handedOver }],
        next: 'O6',
        guard: row => {
          if (!applies(row)) throw rowChanged(row);
        },
        build: row => ({
          ...taken(row, request),
          role: 'STANDBY',
          switchoverStatus: 'SWITCHING TO PRIMARY',
          unopened: undefined,
        }),
      });
      yield* runOperation(context, decided);
      return;
    }
  }
  yield* clear(context, 'handover');
}
