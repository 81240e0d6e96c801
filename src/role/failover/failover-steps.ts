/**
 * F2 to F5 of a recorded failover: ends the log, claims the epoch, and stores the decision.
 *
 * The loss is reported exactly: the fork point is recorded with the decision (W4), and the report is
 * completed once the old primary's log can be read.
 */
import { must } from '../../base/assert.ts';
import { isObError } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import type { Scn } from '../../base/scalars.ts';
import { claimForFailover, claimLater, type FailoverClaim } from './failover-claim.ts';
import { refuseUnapplied } from './failover-loss.ts';
import { giveUpFailover } from './failover-rollback.ts';
import { afterGroupCut } from '../group/cut.ts';
import { GroupWait } from '../group/membership.ts';
import { leaderAwaitedMs } from '../limits.ts';
import { pauseForElection } from '../protocol/site-request.ts';
import { awaitRevocation, certifiedByPromise } from '../observer/manual-failover.ts';
import { notEligible } from '../observer/promotion.ts';
import { decide } from '../opening.ts';
import { isOverridden, skips } from './overrides.ts';
import { refuseAlive } from './primary-probe.ts';
import { mayPromoteFirst } from './promote-first.ts';
import { isStopProved, stopUnproven } from './stop-proof.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { afterFailover, beforeFailover, protectionOf } from '../protection/record.ts';
import { verdictAtCut } from '../protection/verdict.ts';
import type { LossCertificate, RoleOperation, RoleRow } from '../row.ts';
import type { StepId } from '../steps.ts';
import { waivePromisedEpoch } from '../switchover/seal-promise.ts';
import { advance, claimLost, current } from '../transition.ts';
import { isOrdered, looksForPrimary, refuseReturnedPrimary } from './failover.ts';

/** Ends a failover that has claimed nothing. The site remains a standby. */
function* abandon(context: RoleContext, row: RoleRow): Procedure<void> {
  const { operation } = current(row);
  const given = yield* advance(context, row, 'V1', each => ({
    ...each,
    operation: { ...operation, kind: 'undo-activate' },
  }));
  yield* giveUpFailover(context, given);
}

/** Abandons the failover if the primary's site may still hold its lease. */
function* requireRevocation(context: RoleContext, row: RoleRow): Procedure<void> {
  const { automatic, forced } = current(row).operation;
  // The command may be late. The row is stored by now, so a revocation that is still in force lasts until the
  // old primary is fenced.
  if (automatic !== undefined && !forced && !(yield* call('lease', 'confirm', automatic))) {
    yield* abandon(context, row);
    throw notEligible(row, 'the other site has returned');
  }
  const refusal =
    automatic === undefined || forced ? yield* awaitRevocation(context, current(row).operation) : null;
  if (refusal !== null) {
    yield* abandon(context, row);
    throw refusal;
  }
}

/** F1 and F2 judge this separately, because a failover may be resumed much later. */
function* promotesFirst(context: RoleContext, operation: RoleOperation): Procedure<boolean> {
  const { automatic, forced, leastEpoch, pairedArchive, contact } = operation;
  if (automatic === undefined || forced || (leastEpoch ?? pairedArchive) !== undefined) return false;
  return yield* mayPromoteFirst(context, contact?.time ?? null);
}

/** F2: all replicas stop accepting log. With nothing to truncate or to claim first, it is also F3 to F5. */
export function* stopTakingLog(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  if (!isOrdered(context)) yield* requireRevocation(context, row);
  yield* call('local', 'stopPulling');
  const operation = yield* certifiedByPromise(current(row).operation);
  const { end, accessMode, appliedLsn, replayableScn } = yield* call('local', 'observe');
  const isWhole = accessMode === 'RAW_WRITE' && appliedLsn === end.lsn && replayableScn >= end.scn;
  if (isWhole && (yield* promotesFirst(context, operation)))
    return yield* activate(context, row, end, yield* claimLater(context), ['F3', 'F4', 'F5']);
  // A former primary may have stopped before it closed its engine, or before its log left APPEND.
  if (accessMode === 'APPEND' || operation.seal !== null) yield* call('local', 'demote');
  if (accessMode === 'APPEND') yield* call('local', 'changeMode', 'RAW_WRITE', end.scn);
  yield* call('local', 'changeMode', 'FLASHBACK', end.scn);
  return yield* advance(context, row, 'F3', each => ({
    ...each,
    ...beforeFailover(each),
    switchoverStatus: 'FLASHBACK',
    operation,
  }));
}

/** F3: truncates the log after the last whole transaction, where the new history starts. */
export function* cutLog(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  const { reach, groupCut } = operation;
  if (reach !== undefined) {
    if (groupCut === undefined && row.group !== undefined) throw new GroupWait(null);
    // Without a cut, the group has been dropped.
    yield* call('local', 'applyUntil', groupCut?.scn ?? reach.completeScn);
  }
  // A new leader that resumes this failover must apply the received log before it truncates.
  yield* call('local', 'stopPulling');
  const before = yield* call('local', 'observe');
  if (!skips(operation, 'unapplied')) refuseUnapplied(before);
  // A stored log can be in PREPARE_FLASHBACK at this step.
  if (before.accessMode !== 'FLASHBACK') yield* call('local', 'changeMode', 'FLASHBACK', before.end.scn);
  const cut = yield* flashBack(context, before.replayableScn);
  return yield* advance(
    context,
    row,
    'F4',
    each => ({ ...each, operation: { ...operation, ...afterGroupCut(row, before, cut.scn), cut } }),
    `truncated at LSN ${cut.lsn}, SCN ${cut.scn}`,
  );
}

/** With an arbiter, a new leader cannot truncate until the dead one has been degraded. */
function* flashBack(context: RoleContext, to: Scn): Procedure<LogPosition> {
  for (let waitedMs = 0; ; waitedMs += yield* pauseForElection(context, waitedMs)) {
    try {
      return yield* call('local', 'flashback', to);
    } catch (error) {
      if (!isObError(error, 'OBS_LOG_BUSY') || waitedMs >= leaderAwaitedMs) throw error;
    }
  }
}

/** F4 and F5: the epoch, then the decision with the draft of the loss certificate. */
export function* claimAndActivate(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  const cut = must(operation.cut, 'cut of a failover');
  // Probe again now that the row records the failover. A primary that returns later waits for its outcome,
  // and one that has already returned responds here.
  if (looksForPrimary(context, operation)) yield* requireStopped(context, operation);
  else if (!operation.forced) yield* refuseReturnedPrimary(context);
  // After an automatic failover, the other site gets no lease until it has learned the new epoch.
  if (operation.automatic === undefined || operation.forced) yield* waivePromisedEpoch(context);
  const claimed = yield* claimForFailover(context, operation, cut);
  if (claimed.lostTo !== null) {
    // Another site was promoted or reopened.
    yield* abandon(context, row);
    throw claimLost(row, claimed.lostTo);
  }
  return yield* activate(context, row, cut, claimed, ['F5']);
}

/** Stores the decision. `decided` lists the steps that end with it, after the row's own. */
function* activate(
  context: RoleContext,
  row: RoleRow,
  cut: LogPosition,
  { epoch, detail, unfenced }: FailoverClaim,
  decided: readonly StepId[],
): Procedure<RoleRow> {
  const { operation } = current(row);
  const { mode } = protectionOf(row);
  const certificate: LossCertificate = {
    tenant: row.tenant,
    incarnation: row.incarnation,
    oldEpoch: operation.fenced?.ownEpoch ?? row.epoch,
    newEpoch: epoch,
    cutLsn: cut.lsn,
    cutScn: cut.scn,
    knownEndLsn: operation.contact?.end?.lsn ?? null,
    knownEndScn: operation.contact?.end?.scn ?? null,
    lastContact: operation.contact?.time ?? null,
    lostTransactions: null,
    lostLsnEnd: null,
    lostScnEnd: null,
    ...(operation.protection === undefined
      ? {}
      : { protection: verdictAtCut(operation.protection, cut.scn) }),
    ...(operation.automatic === undefined
      ? { forced: isOverridden(operation) }
      : { forced: operation.forced, automatic: true }),
    ...(operation.groupCut && { groupCut: operation.groupCut }),
  };
  return yield* decide(context, row, {
    event: 'opened',
    epoch,
    cut,
    decided,
    next: 'F6',
    detail:
      mode === 'maximum-performance' ? detail : `${detail}; ${mode} returns once a standby has caught up`,
    also: each => ({
      ...afterFailover({ ...each, ...beforeFailover(each) }, context.now()),
      operation: { ...operation, cut },
      certificate,
      failoverTime: context.now(),
      unfenced: oldPrimaryOf(operation, row.site),
      ...(unfenced === null
        ? {}
        : { unfencedArchive: { ...unfenced, epoch, operationId: operation.id, cut } }),
    }),
  });
}

/** Judges the proof again, as the failover may have been recorded long ago. A restored copy needs none. */
function* requireStopped(context: RoleContext, { restsOnLease }: RoleOperation): Procedure<void> {
  const probed = yield* refuseAlive(context);
  if (probed.isUnanswered === true && !isStopProved({ ...probed, isLeased: restsOnLease === true }))
    throw stopUnproven(context.row().tenant);
}

function oldPrimaryOf(operation: RoleOperation, site: string): RoleRow['unfenced'] {
  if (operation.peer === null) return null;
  return {
    ...operation.peer,
    ...(operation.seal?.site === site ? { isPastOwnSeal: true } : {}),
    ...(isOverridden(operation) && !skips(operation, 'primary') ? { keptPrimaryGuard: true } : {}),
  };
}
