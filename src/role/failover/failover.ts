/**
 * Failover ("activate"): promotes this standby with the log it has, because the primary is lost. This file
 * checks and records it (F1), and `failover-steps.ts` carries it out.
 *
 * Unless that guard is overridden, must never promote without proof that the primary has stopped (W42), when
 * the possible loss exceeds the limit, when an archive has log that this standby lacks, or when received log
 * could not be applied. Unless forced, must never promote while the primary shows a sign of life. If forced,
 * must never be stopped by an archive (W8).
 */

import { isObError, ObError } from '../../base/errors.ts';
import { type RoleEpoch, roleEpoch, type WallMicros } from '../../base/scalars.ts';
import { isLeaderless } from '../../base/silence.ts';
import { isArchiveFailure } from '../archive-failure.ts';
import {
  type ArchiveSurvey,
  epochAboveHandovers,
  hasFollowed,
  mayCatchUp,
  missedEpoch,
  surveyArchives,
  takeArchivedLog,
} from './archived-log.ts';
import { refuseLongSilence } from './early-refusal.ts';
import { asOfDecision, judgeLoss, withArchived } from './failover-loss.ts';
import { asIfApplied, type Reach, reachOf } from '../group/cut.ts';
import { refuseAlone } from '../group/membership.ts';
import { automaticNote } from '../history.ts';
import { type AutomaticOrder, revocationOf } from '../observer/eligibility.ts';
import { heldPromiseOf } from '../observer/kept-promise.ts';
import { checkRevocable } from '../observer/manual-failover.ts';
import { judgeAutomatic, notEligible } from '../observer/promotion.ts';
import { type Failover, skips } from './overrides.ts';
import type { LocalObservation } from '../ports.ts';
import {
  isRelay,
  type Probe,
  refuseAlive,
  refuseReturned,
  refuseSeenAlive,
  refuseSiblings,
  refuseUnknownPrimary,
} from './primary-probe.ts';
import { knownPrimary } from '../fencing/primary-search.ts';
import { watchArchives } from './primary-watch.ts';
import { mayPromoteFirst } from './promote-first.ts';
import { isStopProved, stopUnproven } from './stop-proof.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { beforeFailover } from '../protection/record.ts';
import type { ProtectionVerdict } from '../protection/verdict.ts';
import {
  decidedOrder,
  type FailoverOverride,
  type FencedRecord,
  isDropped,
  newOperation,
  type RoleOperation,
  type RoleRow,
  type SiteAddress,
  type SourceContact,
  withCancelled,
} from '../row.ts';
import { lastPromisedEpoch } from '../switchover/seal-promise.ts';
import { describeSite, describeSource } from '../switchover/seal-search.ts';
import { begin, change, current, load, refuseFenced, rowChanged } from '../transition.ts';
import { needsPrimaryDown } from '../../base/catalogue/failover.ts';

export interface ActivateOrder {
  readonly operationId: string;
  /** The most milliseconds of the primary's log that may be lost, or null for no limit. */
  readonly maxLagMs: number | null;
  readonly force: boolean;
  readonly overrides?: readonly FailoverOverride[];
  /** The primary is not probed, as its lease is revoked. Comes with the `primary` and `archive` overrides. */
  readonly automatic?: AutomaticOrder;
  /** With the `primary` override: the caller has its own check of the primary, so no sign of life counts. */
  readonly skipsProbe?: boolean;
  /** In a dry run: the failover follows at once, so a missing proof is a refusal, and not a note. */
  readonly needsProof?: boolean;
  /** When the failover of the whole site was decided. The loss is judged as of then. */
  readonly decidedAt?: WallMicros;
  readonly group?: string;
}

interface ActivateFinding {
  readonly source: SiteAddress | null;
  readonly isSourceFound: boolean;
  /** There is a primary to replace, and nothing proves that it has stopped. */
  readonly lacksProof: boolean;
  readonly isLeased: boolean;
  readonly local: LocalObservation;
  readonly protection: ProtectionVerdict | undefined;
  readonly detail: string;
  /** The epoch of the local log at the time of the checks. */
  readonly epoch: RoleEpoch;
  /** Present for a member of a group. */
  readonly reach?: Reach;
  readonly pairedArchive: string | undefined;
  readonly promisedArchive: string | undefined;
  readonly leastEpoch: RoleEpoch | undefined;
}

/**
 * The states a failover may start from: a plain standby, or one whose switchover got stuck before its
 * decision. With `--force`, also a former primary that is sealed, is fenced or cannot reopen. An automatic
 * failover may also pass a seal whose target has promised (`seal-promise.ts`).
 */
function refuseNoActivation(context: RoleContext, row: RoleRow, { force, automatic }: ActivateOrder): void {
  refuseFenced(context, force ? { ...row, fenced: null } : row);
  if (row.role !== 'STANDBY') {
    throw new ObError('OBS_ROLE_NOT_STANDBY', { tenant: row.tenant, role: row.role });
  }
  if (isDropped(row) && !force) throw new ObError('OBS_SITE_TENANT_DROPPED', { tenant: row.tenant });
  const isPromised = automatic !== undefined && row.sealed?.promisedIn !== undefined;
  if (row.sealed !== null && !force && !isPromised) {
    // The site that holds the right to open on this seal may do so at any moment.
    throw new ObError('OBS_ROLE_OPERATION_UNFINISHED', {
      status: 'sealed',
      operation: row.sealed.operationId,
      step: 'S6',
    });
  }
  const { operation, step } = row;
  const stuck =
    row.switchoverStatus === 'PREPARE SWITCHING TO PRIMARY' &&
    (operation?.kind === 'switchover' || operation?.kind === 'to-primary' || operation?.kind === 'undo');
  const cannotReopen = step === 'S5' || step === 'S6' ? force || isPromised : force && step === 'R2';
  if (row.switchoverStatus === 'NORMAL' || stuck || cannotReopen) return;
  throw new ObError('OBS_ROLE_OPERATION_UNFINISHED', {
    status: row.switchoverStatus,
    operation: operation?.id,
    step,
  });
}

/** A decided order has probed the primary's site and revoked its lease, once for all tenants. */
export const isOrdered = (context: RoleContext): boolean => decidedOrder(context.row()) !== undefined;

export const looksForPrimary = (context: RoleContext, failover: Failover): boolean =>
  !skips(failover, 'primary') && !isOrdered(context);

/** The operator's word that the primary is down does not cover one that is seen to be alive. */
const heedsSigns = (context: RoleContext, { force, automatic, skipsProbe }: ActivateOrder): boolean =>
  !force && automatic === undefined && skipsProbe !== true && !isOrdered(context);

/** Every failover of a standby with a decided order carries out that order. An operator may add overrides. */
export function underOrder(row: RoleRow, command: ActivateOrder): ActivateOrder {
  const order = decidedOrder(row);
  if (order === undefined || command.force) return command;
  const { id: operationId, time: decidedAt, automatic } = order;
  const overrides = [...new Set([...order.overrides, ...(command.overrides ?? [])])];
  return { operationId, decidedAt, maxLagMs: null, force: false, overrides, ...(automatic && { automatic }) };
}

/** Runs only F1, for a dry run. It records nothing, and the standby resumes pulling whatever the result. */
export function* verifyActivation(context: RoleContext, order: ActivateOrder): Procedure<ActivateFinding> {
  refuseNoActivation(context, yield* load(context), order);
  try {
    const finding = yield* checkActivation(context, order);
    if (!finding.lacksProof) return finding;
    if (order.needsProof === true) throw stopUnproven(context.row().tenant);
    return {
      ...finding,
      detail: `${finding.detail}; ${needsPrimaryDown}`,
    };
  } finally {
    yield* resumePulling(context);
  }
}

/** A former primary that is fenced or still in its role change does not pull. */
function* resumePulling(context: RoleContext): Procedure<void> {
  const { operation, fenced } = context.row();
  if (isOrdered(context)) return;
  if (fenced === null && operation?.kind !== 'to-standby' && operation?.kind !== 'reopen')
    yield* call('local', 'startPulling');
}

/**
 * The site that fenced this one. Throws OBS_ROLE_FENCED if it responds with the newer history, even to a
 * forced failover, which would discard every commit since the fork.
 */
function* lostSuccessor(context: RoleContext, { by }: FencedRecord): Procedure<SiteAddress> {
  const followers = yield* call('peers', 'followers');
  const address = by.address ?? followers.find(({ site }) => site === by.site)?.address ?? null;
  if (address !== null) {
    const { found, failure } = yield* describeSite(context, address);
    if (found?.description.fencedBy === null || (failure !== null && isLeaderless(failure)))
      refuseFenced(context, context.row());
  }
  return { site: by.site, address };
}

/**
 * F1: probes for the primary, copies its archived log and stops pulling, so that the log that is checked is
 * the log that will be opened. A caller that does not record the failover must restart pulling.
 */
function* checkActivation(context: RoleContext, order: ActivateOrder): Procedure<ActivateFinding> {
  const row = context.row();
  const { found, addresses, waitedMs = 0, ...probed } = yield* probe(context, order);
  const successor = row.fenced === null ? null : yield* lostSuccessor(context, row.fenced);
  let survey = yield* surveyUnlessPrompt(context, order);
  // The watch would take the heartbeats of a source that only relays log for the primary's.
  const watchedMs =
    heedsSigns(context, order) && !isRelay(found) ? yield* watchArchives(context, survey.readable) : 0;
  // The primary's last write may have reached the archive during the watch.
  if (watchedMs > 0) survey = yield* surveyArchives(context, order);
  const isSourceFound = found !== null && !isRelay(found);
  const hasPrimary = addresses.length > 0 || knownPrimary(row) !== null;
  const waits =
    hasPrimary && !isSourceFound && looksForPrimary(context, order) ? yield* checkRevocable(context) : null;
  const isLeased = waits !== null;
  const evidence = { ...probed, isLeased, isDeclaredDown: !looksForPrimary(context, order) };
  yield* call('local', 'stopPulling');
  const pulled = context.row();
  // The probe holds for a newer epoch of the same primary, which the standby may have read from an archive.
  const isSamePrimary =
    pulled.epoch === row.epoch ||
    (mayCatchUp(row, order) && survey.readable.some(({ head }) => hasFollowed(row, pulled, head)));
  if (!isSamePrimary && !order.force) throw rowChanged(pulled);
  const archived = yield* takeArchivedLog(
    context,
    successor === null ? survey.readable : [],
    skips(order, 'archive'),
  );
  const { reopened } = survey;
  if (reopened !== undefined && context.row().epoch < reopened.epoch) throw missedEpoch(row, reopened);
  // Waits until the copied log is applied.
  yield* call('local', 'stopPulling');
  if (looksForPrimary(context, order)) yield* refuseUnknownPrimary(context, survey.readable);
  else if (heedsSigns(context, order)) yield* refuseSiblings(context);
  const observed = yield* call('local', 'observe');
  const contact = withArchived(context, observed.contact, archived.end);
  const { local, now } = asOfDecision({ ...observed, contact }, order.decidedAt, context.now());
  const { group } = row;
  const judged = group === undefined ? local : asIfApplied(local);
  const ownMs = now < context.now() ? 0 : Math.ceil(waitedMs + watchedMs);
  const { loss, protection } =
    order.automatic === undefined || isOrdered(context)
      ? judgeLoss(context.row(), { ...order, ownMs }, judged, successor, now)
      : judgeAutomatic(context.row(), order.automatic, judged, now);
  const isFinal =
    (order.automatic !== undefined && protection !== undefined) || isSealedHere(context.row(), order, local);
  const reach = group && reachOf(group, row.epoch, { local, protection, isFinal, now });
  const origin = order.automatic === undefined ? aliveNotes(found) : [automaticNote];
  const detail = [...origin, loss, ...archived.notes, ...survey.notes, ...(waits ?? [])].join('; ');
  const address = found?.address ?? addresses[0] ?? null;
  const site = found?.description.site ?? order.automatic?.peer ?? row.operation?.peer?.site ?? 'unknown';
  const source = address === null ? null : { site, address };
  const epoch = order.force ? context.row().epoch : (reopened?.epoch ?? pulled.epoch);
  const isOfPair =
    isOrdered(context) || (context.settings.uptimePeriod !== undefined && addresses.length > 0);
  return {
    source: successor ?? row.sealed?.target ?? knownPrimary(row) ?? source,
    isSourceFound,
    lacksProof: (hasPrimary || survey.isFollowed) && !isStopProved(evidence),
    isLeased,
    local,
    protection,
    detail,
    epoch,
    ...(reach && { reach }),
    pairedArchive: survey.readable.find(({ isPaired }) => isPaired)?.name,
    promisedArchive: survey.promised,
    leastEpoch: isOfPair ? undefined : epochAboveHandovers(survey.readable),
  };
}

/** Only a forced failover gets past a primary that responds, and must not hide it. */
function aliveNotes(found: Probe['found']): string[] {
  if (found?.description.role !== 'PRIMARY' || found.description.fencedBy !== null) return [];
  return [
    `the primary at site ${found.description.site} is alive: it accepts writes until it is fenced, and they are lost`,
  ];
}

function* surveyUnlessPrompt(context: RoleContext, order: ActivateOrder): Procedure<ArchiveSurvey> {
  if (order.automatic !== undefined) {
    const { contact } = yield* call('local', 'observe');
    if (yield* mayPromoteFirst(context, contact.time))
      return { readable: [], notes: [], promised: undefined, reopened: undefined, isFollowed: false };
  }
  return yield* surveyArchives(context, order);
}

/** The log ends at this site's stuck switchover's seal, and the primary cannot have reopened unnoticed. */
function isSealedHere({ operation }: RoleRow, order: ActivateOrder, { end }: LocalObservation): boolean {
  const seal = operation?.kind === 'switchover' || operation?.kind === 'to-primary' ? operation.seal : null;
  if (seal === null || seal.position.lsn !== end.lsn) return false;
  return seal.arbiter === 'network' ? seal.target !== null : !skips(order, 'archive');
}

function* probe(context: RoleContext, order: ActivateOrder): Procedure<Probe> {
  if (isOrdered(context)) return { found: null, addresses: [] };
  if (looksForPrimary(context, order)) return yield* refuseAlive(context, refuseLongSilence(context, order));
  try {
    if (heedsSigns(context, order)) return yield* refuseSeenAlive(context);
  } catch (error) {
    // The archive is read only for a primary that is fenced, and the survey decides whether it is needed.
    if (!isArchiveFailure(error)) throw error;
  }
  if (order.automatic === undefined) return yield* describeSource(context);
  const target = context.row().sealed?.target?.address ?? null;
  const addresses = target === null ? yield* call('peers', 'sourceAddresses') : [target];
  if (addresses.length === 0)
    throw notEligible(context.row(), 'it has no network source, so its primary could not be fenced');
  return { found: null, addresses };
}

type KnownEnd = NonNullable<SourceContact['end']>;

/** Returns the later of the end that the primary reported and the end of the local log. */
const laterOf = (told: KnownEnd | null, here: KnownEnd): KnownEnd =>
  told !== null && told.lsn > here.lsn ? told : { lsn: here.lsn, scn: here.scn };

/**
 * Runs F1 and records F2. `before` is the row that the command has just loaded. Pulling resumes if the
 * failover is refused or could not be recorded.
 */
export function* beginActivate(
  context: RoleContext,
  before: RoleRow,
  order: ActivateOrder,
): Procedure<RoleRow> {
  // This check comes first, because the handler below must not start pulling on a primary.
  refuseNoActivation(context, before, order);
  try {
    return yield* checkAndRecord(context, before, order);
  } catch (error) {
    if (!(yield* isRecorded(context, order.operationId))) yield* resumePulling(context);
    throw error;
  }
}

/** Checks whether the row records the failover, even if its write reported an error. */
function* isRecorded(context: RoleContext, operationId: string): Procedure<boolean> {
  try {
    yield* load(context);
  } catch (error) {
    // The row is unknown. Resuming is safer: F2 stops the pull itself, and nothing else would restart it.
    if (!isObError(error)) throw error;
  }
  return context.row().operation?.id === operationId;
}

function* checkAndRecord(context: RoleContext, before: RoleRow, order: ActivateOrder): Procedure<RoleRow> {
  const finding = yield* checkActivation(context, order);
  const { local, source } = finding;
  if (finding.lacksProof) throw stopUnproven(before.tenant);
  const mayCertify =
    finding.protection?.verdict !== 'certified' && local.applyProblem === null && local.isDelayed !== true;
  const promise = mayCertify && !isOrdered(context) ? heldPromiseOf(context.row()) : undefined;
  const operation: RoleOperation = {
    ...newOperation(order.operationId, 'activate', context.now()),
    peer: source,
    seal: before.sealed,
    ...(finding.protection === undefined ? {} : { protection: finding.protection }),
    ...(promise && { promise }),
    ...(finding.reach === undefined ? {} : { reach: finding.reach }),
    contact: { ...local.contact, end: laterOf(local.contact.end, local.end) },
    ...(finding.pairedArchive && { pairedArchive: finding.pairedArchive }),
    ...(finding.promisedArchive && { promisedArchive: finding.promisedArchive }),
    ...(finding.leastEpoch && { leastEpoch: finding.leastEpoch }),
    forced: order.force,
    ...(order.overrides?.length ? { overrides: order.overrides } : {}),
    ...(order.automatic === undefined ? {} : { automatic: revocationOf(order.automatic) }),
    ...(finding.isSourceFound || order.automatic !== undefined ? {} : { beganWithoutSource: true }),
    ...(finding.isLeased && { restsOnLease: true }),
    ...(before.fenced === null ? {} : { fenced: before.fenced }),
    previousRecoveryUntilScn: before.recoveryUntilScn,
  };
  return yield* begin(context, {
    operation,
    checked: [{ step: 'F1', detail: finding.detail }],
    next: 'F2',
    guard: row => {
      refuseNoActivation(context, row, order);
      refuseAlone(row, finding.reach && order.group, 'failover');
      // A fence that arrived during the checks is not the one that the operator has overridden.
      if (row.fenced?.by.epoch !== before.fenced?.by.epoch) throw rowChanged(row);
      if (row.epoch !== finding.epoch || row.sealed?.target?.site !== before.sealed?.target?.site)
        throw rowChanged(row);
    },
    build: row => ({
      ...row,
      // An order that F2 does not confirm leaves the promise for the next one.
      ...(order.automatic === undefined ? beforeFailover(row) : {}),
      switchoverStatus: 'PREPARE FLASHBACK',
      recoveryUntilScn: local.end.scn,
      sealed: null,
      fenced: null,
      ceded: cededByFailover(row),
      // The failover cancels a stuck switchover and this site's own seal. A rollback restores the seal.
      cancelled: cancelledBy(row),
    }),
  });
}

/**
 * Before an undecided failover is continued by a command that is not forced. The recorded override was given
 * for a primary that did not respond, and does not cover one that has returned since (W10).
 */
export function* refuseReturnedPrimary(context: RoleContext): Procedure<void> {
  const { operation, switchoverStatus, tenant } = context.row();
  if (operation?.kind !== 'activate' || switchoverStatus === 'SWITCHING TO PRIMARY') return;
  if (operation.beganWithoutSource !== true || !skips(operation, 'primary') || isOrdered(context)) return;
  try {
    yield* refuseReturned(context);
  } catch (error) {
    // The archive is read only for a primary that is fenced.
    if (isArchiveFailure(error)) return;
    if (!(error instanceof ObError)) throw error;
    const nextStep =
      `The primary has returned since the failover began. To keep it: obstandby rollback ${tenant}. ` +
      `To promote this standby anyway, stop the primary and run obstandby resume ${tenant}`;
    throw new ObError(error.code, { ...error.details, nextStep }, error);
  }
}

/** Overrides given to a failover that began without them apply to the steps before its decision. */
export function* forceActivate(
  context: RoleContext,
  begun: RoleRow,
  order: ActivateOrder,
): Procedure<RoleRow> {
  const { operation } = current(begun);
  const added = (order.overrides ?? []).filter(guard => !skips(operation, guard));
  const more = order.force ? { forced: true } : { overrides: [...(operation.overrides ?? []), ...added] };
  if (
    operation.forced ||
    (!order.force && added.length === 0) ||
    begun.switchoverStatus === 'SWITCHING TO PRIMARY'
  )
    return begun;
  return yield* change(
    context,
    row => {
      refuseFenced(context, row);
      if (row.operation?.id !== operation.id || row.step !== begun.step) throw rowChanged(row);
    },
    row => ({ ...row, operation: { ...operation, ...more } }),
  );
}

const mayHaveSuccessor = ({ sealed, fenced }: RoleRow): boolean =>
  (fenced !== null && fenced.heir !== null) ||
  (sealed !== null && (sealed.target !== null || sealed.arbiter === 'archive'));

/**
 * A switchover's target may have opened under the next epoch, and must not win a tie when it returns. And the
 * target's own failover skips that epoch, because the sealed site would take it to have a promise.
 */
const cededByFailover = (row: RoleRow): RoleEpoch =>
  roleEpoch(Math.max(row.ceded, mayHaveSuccessor(row) ? row.epoch + 1 : 0, lastPromisedEpoch(row)));

function cancelledBy(row: RoleRow): readonly string[] {
  const first = row.operation === null ? row.cancelled : withCancelled(row, row.operation.id);
  return row.sealed === null ? first : withCancelled({ ...row, cancelled: first }, row.sealed.operationId);
}
