/**
 * Decides whether an automatic failover may open without the archive, and leave its claim to `late-fence.ts`.
 * The promise shows that the archive has no acknowledged commit that this standby lacks, and the old primary
 * is stopped by its site's lease. That leaves only a third site's claim to be found there.
 *
 * Must never allow it for an operator's failover (W19), or where a third site is known or has had time to
 * take over (X13).
 */
import type { WallMicros } from '../../base/scalars.ts';
import { promptFailoverSlackMs } from '../limits.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { isSynchronous, protectionOf } from '../protection/record.ts';
import { decidedOrder, type RoleRow } from '../row.ts';
import { possibleTargets } from '../switchover/target-notice.ts';

/** A failover that was rolled back may have left a claim of the next epoch, and so may a seal. */
function isPlainPair(row: RoleRow): boolean {
  const { mode, promise } = protectionOf(row);
  return (
    isSynchronous(mode) &&
    promise?.maxLagMs === 0 &&
    row.group === undefined &&
    (row.sealed ?? row.operation?.seal ?? null) === null &&
    decidedOrder(row) === undefined &&
    row.lastOperation?.kind !== 'undo-activate' &&
    (row.siblings ?? []).length + possibleTargets(row).length === 0
  );
}

/** Only for an automatic failover. `heardAt` is the last contact with the primary. */
export function* mayPromoteFirst(context: RoleContext, heardAt: WallMicros | null): Procedure<boolean> {
  const promptMs = (context.settings.heldLease?.failoverMs ?? 0) + promptFailoverSlackMs;
  if (heardAt === null || Math.abs(context.now() - heardAt) > promptMs * 1_000) return false;
  // The row can owe a claim in only one archive.
  return isPlainPair(context.row()) && (yield* call('archives', 'list')).length <= 1;
}
