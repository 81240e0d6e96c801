/**
 * Leaves an old primary's count of its lost commits in the archive, for a new primary that it cannot reach.
 */
import type { LogPosition } from '../../base/log-access.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import type { FencedRecord, LogSuffix } from '../row.ts';

/** A failed write is logged, and leaves the certificate without its count until `reinstate` stores it. */
export function* archiveLoss(
  context: RoleContext,
  { by, heir, ownEpoch }: FencedRecord,
  fork: LogPosition,
  suffix: LogSuffix,
): Procedure<void> {
  if (by.address !== null || heir !== null) return;
  // A site that has logged in here asks for the count with its fence notice.
  if ((yield* call('peers', 'followers')).some(({ site }) => site === by.site)) return;
  const name = yield* call('archive', 'configured');
  const loss = { ownEpoch, epoch: context.row().epoch, forkLsn: fork.lsn, suffix };
  if (name !== null) yield* call('archives', 'reportLoss', name, loss);
}
