/**
 * Promotion, the final steps of every way to become primary. Once the new role epoch is durable in the row,
 * the log enters APPEND mode, the role entry is appended and the engine accepts writes.
 *
 * Must never promote before the row says SWITCHING TO PRIMARY under the new epoch (W5), after a newer epoch
 * was seen (W6), or with less log than the row recorded.
 */
import { assert, must } from '../base/assert.ts';
import { ObError } from '../base/errors.ts';
import type { LogPosition } from '../base/log-access.ts';
import { type RoleEpoch, scnUnlimited } from '../base/scalars.ts';
import { GroupWait } from './group/membership.ts';
import { fencePairedArchive } from './fencing/late-fence.ts';
import { call, type Procedure, type RoleContext } from './procedure.ts';
import { protectionOf, withoutPromise } from './protection/record.ts';
import {
  holdsWrites,
  type OpeningRecord,
  ownOpenings,
  type RoleRow,
  withCancelled,
  withOpening,
} from './row.ts';
import type { StepId } from './steps.ts';
import { advance, current, finish, propose, refuseFenced, rowChanged } from './transition.ts';

/**
 * Returns the log's end, or throws if it is before `had`. The log is stored apart from the row and may have
 * been replaced by an older copy, which would lose acknowledged commits. Only the LSN is compared, because
 * the log at `had` may be recycled.
 */
export function* refuseShorterLog(context: RoleContext, had: LogPosition): Procedure<LogPosition> {
  const { end } = yield* call('local', 'observe');
  if (end.lsn >= had.lsn || context.settings.wasJustServed || context.openAnyway()) return end;
  const { tenant, site } = context.row();
  throw new ObError('OBS_ROLE_LOG_SHORTER', { tenant, site, had: had.lsn, end: end.lsn });
}

/** Stores the decision to open, after which no rollback is possible. A group member only proposes it. */
export function* decide(
  context: RoleContext,
  row: RoleRow,
  decision: {
    readonly event: OpeningRecord['event'];
    readonly epoch: RoleEpoch;
    readonly cut: OpeningRecord['cut'];
    /** The ids of the steps that the decision itself makes, and of the following step. */
    readonly decided: StepId | readonly StepId[];
    readonly next: StepId;
    readonly detail: string;
    readonly also?: (row: RoleRow) => Partial<RoleRow>;
  },
): Procedure<RoleRow> {
  const { operation } = current(row);
  const opening: OpeningRecord = {
    event: decision.event,
    epoch: decision.epoch,
    operationId: operation.id,
    kind: operation.kind,
    cut: decision.cut,
    time: context.now(),
    archiveBefore: operation.kind === 'activate' ? null : (operation.seal?.archiveName ?? null),
  };
  const build = (each: RoleRow): RoleRow => {
    if (each.epoch >= decision.epoch) throw rowChanged(each);
    return {
      ...each,
      switchoverStatus: 'SWITCHING TO PRIMARY',
      epoch: decision.epoch,
      opening,
      openings: withOpening(
        // An epoch that began after the fork point is known, but is not part of this history.
        ownOpenings(each).filter(({ cut }) => cut.lsn <= opening.cut.lsn),
        { ...opening, site: each.site },
      ),
      sealed: null,
      ...(each.order && { order: undefined }),
      // The mode in force depends on the opening that this one replaces.
      ...(each.protection === undefined ? {} : { protection: withoutPromise(protectionOf(each)) }),
      ...decision.also?.(each),
    };
  };
  const { event, next, detail } = decision;
  const decided = [decision.decided].flat();
  // A member may reopen by itself: from then on, no other site can have the proposals of all.
  if (event === 'opened' && context.row().group !== undefined)
    throw new GroupWait(propose(context, row, next, build, detail, decided));
  return yield* advance(context, row, next, build, detail, decided);
}

/** Enters APPEND and writes the role entry, whose end it returns. Can be run again from any point inside. */
export function* enterAppend(context: RoleContext, opening: OpeningRecord): Procedure<LogPosition> {
  const refuseReplaced = (row: RoleRow): void => {
    refuseFenced(context, row);
    // A fence leaves no mark on a site that has written nothing.
    if (!holdsWrites(row)) throw rowChanged(row);
  };
  yield* refuseShorterLog(context, opening.cut);
  refuseReplaced(context.row());
  yield* call('local', 'changeMode', 'APPEND', opening.cut.scn);
  refuseReplaced(context.row());
  return yield* call('local', 'appendRoleEntry', {
    event: opening.event,
    epoch: opening.epoch,
    site: context.row().site,
    operationId: opening.operationId,
    cutLsn: opening.cut.lsn,
    cutScn: opening.cut.scn,
  });
}

export function* openLog(context: RoleContext, row: RoleRow, next: StepId): Procedure<RoleRow> {
  assert(row.switchoverStatus === 'SWITCHING TO PRIMARY', 'the decision to open is durable');
  const opening = must(row.opening, 'opening record of a decided row');
  assert(opening.epoch === row.epoch, 'the epoch to open under is the decided one');
  const fenced = yield* fencePairedArchive(row);
  const end = yield* enterAppend(context, opening);
  return yield* advance(
    context,
    row,
    next,
    each => each,
    `epoch ${opening.epoch} from LSN ${opening.cut.lsn}, first entry ends at ${end.lsn}${fenced}`,
  );
}

/**
 * Opens the engine and stores role PRIMARY, status NORMAL. A site that crashed after opening repeats both.
 * The operation continues with `next`, or ends if that is null.
 */
export function* enterPrimary(
  context: RoleContext,
  row: RoleRow,
  next: StepId | null,
  also: Partial<RoleRow> = {},
): Procedure<RoleRow> {
  assert(row.switchoverStatus === 'SWITCHING TO PRIMARY', 'the decision to open is durable');
  refuseFenced(context, context.row());
  yield* call('local', 'promote');
  const build = (each: RoleRow): RoleRow => ({
    ...each,
    role: 'PRIMARY',
    switchoverStatus: 'NORMAL',
    recoveryUntilScn: scnUnlimited,
    ...also,
  });
  return next === null ? yield* finish(context, row, build) : yield* advance(context, row, next, build);
}

/** Returns a row update that bars the operation of a superseded seal from being used again. */
export const cancelling =
  (operationId: string) =>
  (row: RoleRow): Partial<RoleRow> => ({ cancelled: withCancelled(row, operationId) });
