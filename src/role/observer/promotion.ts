/** The checks that replace the probe of the primary when a failover is automatic. */
import { ObError } from '../../base/errors.ts';
import type { WallMicros } from '../../base/scalars.ts';
import type { LocalObservation } from '../ports.ts';
import { protectionOf } from '../protection/record.ts';
import type { ProtectionVerdict } from '../protection/verdict.ts';
import type { RoleRow } from '../row.ts';
import { type AutomaticOrder, eligibilityOf } from './eligibility.ts';
import { byKeptPromise } from './kept-promise.ts';

export const notEligible = ({ tenant }: RoleRow, why: string): ObError =>
  new ObError('OBS_FAILOVER_NOT_ELIGIBLE', { tenant, why });

/** Returns what the promotion loses. Pulling must be stopped. Throws OBS_FAILOVER_NOT_ELIGIBLE. */
export function judgeAutomatic(
  row: RoleRow,
  order: AutomaticOrder,
  local: Pick<LocalObservation, 'applyProblem' | 'isDelayed' | 'replayableScn'>,
  now: WallMicros,
): { readonly loss: string; readonly protection: ProtectionVerdict | undefined } {
  const found = eligibilityOf(row, order, order.waiver);
  if (found?.kind !== 'promote') throw notEligible(row, found?.why ?? 'its primary is not at the lost site');
  if (local.applyProblem !== null) throw notEligible(row, local.applyProblem);
  if (local.isDelayed === true) throw notEligible(row, 'it applies log with a delay');
  const { maxLossMs } = found;
  if (maxLossMs === null) return { loss: 'the last commits may be missing', protection: undefined };
  if (maxLossMs > 0)
    return { loss: `at most ${maxLossMs} ms of acknowledged commits is missing`, protection: undefined };
  const { mode } = protectionOf(row);
  return {
    loss: 'no acknowledged commit is missing',
    protection: byKeptPromise({ mode, asOf: now, keptScn: local.replayableScn }),
  };
}
