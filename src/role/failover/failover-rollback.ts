/**
 * Rolls back a failover that has not reached its decision: the standby resumes pulling log from its source.
 *
 * Must never abandon an epoch that is claimed in the archive, except for a member of a group. The claim
 * fences the old primary, so no primary would remain.
 */
import { ObError } from '../../base/errors.ts';
import { isArchiveFailure } from '../archive-failure.ts';
import { promisedArchiveOf } from './failover-claim.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import type { RoleOperation, RoleRow } from '../row.ts';
import { begin, current, finish, refuseFenced, rowChanged } from '../transition.ts';

/** Begins V1. From here on the failover can only be rolled back. */
export function* beginUndoActivate(context: RoleContext, operation: RoleOperation): Procedure<RoleRow> {
  const doubt = context.row().step === 'F4' ? yield* refuseClaimed(context, operation) : null;
  return yield* begin(context, {
    operation: { ...operation, kind: 'undo-activate' },
    checked: doubt === null ? [] : [{ step: 'F4', detail: doubt }],
    next: 'V1',
    guard: row => {
      refuseFenced(context, row);
      const open = row.step === 'F2' || row.step === 'F3' || row.step === 'F4';
      if (row.operation?.id !== operation.id || !open) throw rowChanged(row);
    },
    build: row => row,
  });
}

/**
 * An unusable archive does not prevent the rollback. If it has the claim after all, the old primary stops
 * when it sees it, and this site's next failover continues from that claim.
 */
function* refuseClaimed(context: RoleContext, operation: RoleOperation): Procedure<string | null> {
  const own = yield* call('archive', 'configured');
  const doubts: (string | null)[] = [];
  for (const archive of [own, yield* promisedArchiveOf(context, operation)])
    if (typeof archive === 'string') doubts.push(yield* refuseClaimedIn(context, operation, archive));
  return doubts.find(doubt => doubt !== null) ?? null;
}

function* refuseClaimedIn(
  context: RoleContext,
  operation: RoleOperation,
  archive: string,
): Procedure<string | null> {
  try {
    const head = yield* call('archives', 'inspect', archive);
    if (head.operationId !== operation.id) return null;
    // The group may be unable to finish, because another member is lost.
    if (context.row().group !== undefined)
      return `cancelled; epoch ${head.epoch} stays claimed in ${archive}, which stops the old primary: run the failover again`;
    throw new ObError('OBS_ROLE_ROLLBACK_REFUSED', {
      operation: operation.id,
      why: `epoch ${head.epoch} is claimed in the archive, which fences the old primary`,
    });
  } catch (error) {
    if (!isArchiveFailure(error)) throw error;
    return `cancelled; archive ${archive} was not read (${error.message}): if it has the claim, the old primary stops; then run failover again`;
  }
}

/** Restores this site's seal that a forced failover overrode, unless a newer epoch ended the switchover. */
const withSealBack = (row: RoleRow, { seal }: RoleOperation): RoleRow =>
  seal?.epoch === row.epoch
    ? { ...row, sealed: seal, cancelled: row.cancelled.filter(id => id !== seal.operationId) }
    : row;

/** V1: the standby resumes pulling from its source, unless the site was fenced. */
export function* giveUpFailover(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { end } = yield* call('local', 'observe');
  yield* call('local', 'changeMode', 'RAW_WRITE', end.scn);
  const { operation } = current(row);
  const after = yield* finish(context, row, each => ({
    ...withSealBack(each, operation),
    switchoverStatus: 'NORMAL',
    fenced: operation.fenced ?? null,
    recoveryUntilScn: operation.previousRecoveryUntilScn,
  }));
  if (after.fenced === null) yield* call('local', 'startPulling');
  return after;
}
