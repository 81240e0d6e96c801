/**
 * Second half of a switchover, on the standby, and the command that runs both halves from the standby.
 *
 * Must never promote unless the log ends exactly at the seal, checksum included (W2), and the seal's arbiter
 * chose this site: by a grant from the sealing site, or by the claim of the next epoch in the archive chain
 * (W1). A cancellation recorded in the row wins until the decision (O5) and is rejected afterwards. Must
 * never seal a primary whose log is not reaching this standby, or for a standby whose disks are full.
 */
import { must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { LogPosition } from '../../base/log-access.ts';
import { roleEpoch, scnUnlimited } from '../../base/scalars.ts';
import { onBehalfOf } from '../group/membership.ts';
import { announceTarget } from './target-notice.ts';
import { decide, refuseShorterLog } from '../opening.ts';
import type { EpochClaim } from '../ports.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { confirmSeal } from '../fencing/restart-check.ts';
import { newOperation, type RoleRow, type SealRecord, type SiteAddress } from '../row.ts';
import { hearObjection, isJudge, obtainGrant } from './seal-grant.ts';
import { enrolmentToPromiseIn, withPromiseOn } from './seal-promise.ts';
import { describeSource, findSeal, unexpected } from './seal-search.ts';
import type { ControlReply } from '../protocol/control-ops.ts';
import { askLeader, searchLeader } from '../protocol/site-request.ts';
import {
  advance,
  begin,
  claimLost,
  current,
  finish,
  load,
  refuseFenced,
  refuseUnfinished,
} from '../transition.ts';

/** A failed pull retries within 5 s, so one that still fails after this long will not recover by itself. */
const pullAwaitedMs = 8_000;

/** Throws unless this site is a standby that can become primary. */
function refuseNoStandby(context: RoleContext, row: RoleRow): void {
  refuseFenced(context, row);
  refuseUnfinished(row);
  if (row.role !== 'STANDBY') {
    throw new ObError('OBS_ROLE_NOT_STANDBY', { tenant: row.tenant, role: row.role });
  }
  if (row.sealed !== null) {
    throw new ObError('OBS_ROLE_OPERATION_UNFINISHED', {
      status: row.switchoverStatus,
      operation: row.sealed.operationId,
      step: 'S6',
    });
  }
  if (row.recoveryUntilScn !== scnUnlimited) {
    throw new ObError('OBS_ROLE_RECOVERY_BOUNDED', { tenant: row.tenant, until: row.recoveryUntilScn });
  }
}

/** Checks the standby and finds the seal; leaves no trace. */
export function* checkOpenable(
  context: RoleContext,
): Procedure<{ readonly seal: SealRecord; readonly peer: SiteAddress | null }> {
  refuseNoStandby(context, context.row());
  return yield* findSeal(context);
}

/** Begins the second half of a switchover whose first half was run on the other site. */
export function* beginToPrimary(context: RoleContext): Procedure<RoleRow> {
  yield* load(context);
  const { seal, peer } = yield* checkOpenable(context);
  return yield* beginOnSeal(context, seal, peer, 'to-primary');
}

function* beginOnSeal(
  context: RoleContext,
  seal: SealRecord,
  peer: SiteAddress | null,
  kind: 'to-primary' | 'switchover',
): Procedure<RoleRow> {
  return yield* begin(context, {
    operation: { ...newOperation(seal.operationId, kind, context.now()), seal, peer },
    checked: [{ step: 'O1', detail: '' }],
    next: 'O2',
    guard: row => {
      refuseNoStandby(context, row);
      if (row.cancelled.includes(seal.operationId)) {
        throw new ObError('OBS_ROLE_OPERATION_CANCELLED', { operation: seal.operationId, site: row.site });
      }
    },
    build: row => ({ ...row, switchoverStatus: 'PREPARE SWITCHING TO PRIMARY' }),
  });
}

/**
 * O2: notifies the other standbys, but only after the row records the switchover. With a seal this site may
 * need no further permission, and a failover that found it idle would assume that it had cancelled.
 */
export function* tellStandbys(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  const seal = must(operation.seal, 'seal to open on');
  const untold = yield* announceTarget(context, operation.peer, seal.epoch);
  const found = `sealed at LSN ${seal.position.lsn} by ${seal.site}`;
  return yield* advance(context, row, 'O3', each => each, untold === '' ? found : `${found}; ${untold}`);
}

export interface SwitchoverPlan {
  readonly peer: SiteAddress;
  /** The primary's existing seal, from a manual first half or an earlier attempt. */
  readonly seal: SealRecord | null;
  readonly finding: string;
  /** The end of the source's log. */
  readonly end: LogPosition;
}

/** Checks both sides before a switchover is recorded; leaves no trace. */
export function* checkSwitchover(context: RoleContext): Procedure<SwitchoverPlan> {
  const row = context.row();
  refuseNoStandby(context, row);
  const { found, failure } = yield* searchLeader(context, describeSource);
  if (found === null) {
    if (failure !== null) throw failure;
    throw new ObError('OBS_ROLE_NO_SOURCE', { tenant: row.tenant });
  }
  const { description, address } = found;
  const { end } = description;
  const peer = { site: description.site, address };
  if (description.role === 'PRIMARY') {
    if (description.switchoverStatus !== 'NORMAL') {
      throw new ObError('OBS_ROLE_SOURCE_NOT_NORMAL', { status: description.switchoverStatus });
    }
    yield* refuseNotFollowing(context, address, end);
    const finding = `primary ${description.site} in epoch ${description.epoch} at LSN ${end.lsn}`;
    return { peer, seal: null, finding, end };
  }
  if (description.sealed === null) {
    throw new ObError('OBS_ROLE_SOURCE_IS_STANDBY', { site: description.site, epoch: description.epoch });
  }
  const { seal } = yield* findSeal(context);
  const finding = `site ${description.site} is already sealed at LSN ${seal.position.lsn}`;
  return { peer, seal, finding, end };
}

/** Waits for a reconnect, since a standby that cannot follow or write would leave the primary sealed. */
function* refuseNotFollowing(context: RoleContext, source: string, end: LogPosition): Procedure<void> {
  const { fenceRetryMs } = context.settings;
  for (let leftMs = pullAwaitedMs; ; leftMs -= fenceRetryMs) {
    const { pullProblem: why, noRoom } = yield* call('local', 'observe', true);
    if (noRoom) throw noRoom;
    if (why === null) break;
    if (leftMs <= 0) throw new ObError('OBS_ROLE_NOT_FOLLOWING', { source, why });
    yield* call('local', 'startPulling');
    yield* call('timer', 'sleep', fenceRetryMs);
  }
  yield* refuseForked(context, source, end);
}

/** An archive may keep supplying log of a history other than the primary's. */
function* refuseForked(context: RoleContext, source: string, end: LogPosition): Procedure<void> {
  const here = (yield* call('local', 'observe')).end;
  if (here.lsn < end.lsn || (yield* call('local', 'holds', end))) return;
  const why = `the logs differ at LSN ${end.lsn}`;
  throw new ObError('OBS_ROLE_NOT_FOLLOWING', { source, why });
}

/** Catches up while the primary still serves, so that little is left for O3. */
export function* catchUpBefore(context: RoleContext, { peer, end }: SwitchoverPlan): Procedure<void> {
  try {
    yield* call('local', 'startPulling');
    yield* call('local', 'caughtUpTo', end.lsn, context.settings.catchUpMs);
    yield* refuseForked(context, peer.address ?? peer.site, end);
  } catch (error) {
    // Catching up lifted any apply delay. Restarting the pull restores it.
    yield* call('local', 'startPulling');
    throw error;
  }
}

/** Begins a full switchover. The intent and its id are durable here before the primary gets them. */
export function* beginSwitchover(context: RoleContext, operationId: string): Procedure<RoleRow> {
  yield* load(context);
  const plan = yield* checkSwitchover(context);
  if (plan.seal !== null) return yield* beginOnSeal(context, plan.seal, plan.peer, 'switchover');
  yield* catchUpBefore(context, plan);
  // Notify while the primary still serves, so that an unresponsive standby does not lengthen the write
  // outage.
  const untold = yield* announceTarget(context, plan.peer, context.row().epoch, { operationId });
  const promisedIn = enrolmentToPromiseIn(context.row(), plan.peer.site, context.settings);
  return yield* begin(context, {
    operation: {
      ...newOperation(operationId, 'switchover', context.now()),
      peer: plan.peer,
      ...(promisedIn && { promisedIn, previousPromisedEpoch: context.row().promisedEpoch }),
    },
    checked: [
      { step: 'O1', detail: untold === '' ? plan.finding : `${plan.finding}; ${untold}` },
      { step: 'T0', detail: '' },
    ],
    next: 'T1',
    guard: row => refuseNoStandby(context, row),
    build: row => ({
      ...row,
      switchoverStatus: 'PREPARE SWITCHING TO PRIMARY',
      ...(promisedIn && { promisedEpoch: roleEpoch(row.epoch + 1) }),
    }),
  });
}

/** T1: the primary runs its half. A repeated request returns the same seal. */
export function* sealPrimary(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  const peer = must(operation.peer, 'peer of a switchover');
  const address = must(peer.address, 'address of the primary');
  const { promisedIn } = operation;
  const archiveName = yield* call('archive', 'configured');
  // Opening the store for the claim at O4 tests it with many requests, which must precede the pause.
  if (archiveName !== null && promisedIn !== undefined) yield* call('archive', 'head', true);
  const request = {
    op: 'seal',
    operationId: operation.id,
    epoch: row.epoch,
    target: { site: row.site, address: context.settings.address },
    archiveName,
    ...onBehalfOf(row),
  } as const;
  let reply: ControlReply;
  try {
    const promise = promisedIn && { promisedIn, promisedBy: row.tenant };
    reply = yield* askLeader(context, address, { ...request, ...promise });
  } catch (error) {
    // Until 0.10: a primary of 0.8.0 refuses the promise. This site then opens with one that it ignores.
    if (promisedIn === undefined || !isObError(error, 'OBS_ROLE_REQUEST_INVALID')) throw error;
    reply = yield* askLeader(context, address, request);
  }
  if (reply.kind !== 'sealed') throw unexpected(address, reply.kind, 'sealed');
  // A repeat of the request may still arrive, so this site is bound whatever the reply says.
  const seal = { ...reply.seal, ...(promisedIn && { promisedIn }) };
  if (seal.operationId !== operation.id) throw unexpected(address, seal.operationId, operation.id);
  return yield* advance(
    context,
    row,
    'O3',
    each => ({ ...each, operation: { ...operation, seal } }),
    `sealed at LSN ${seal.position.lsn} by ${seal.site}`,
  );
}

/**
 * O3: this log ends where the primary's ended, byte for byte, and all of it is applied. A member of a group
 * applies the last of it when it opens, because until the decision the other members may never get as far.
 */
export function* catchUp(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const seal = must(current(row).operation.seal, 'seal to catch up with');
  const end = seal.position;
  yield* call('local', 'startPulling');
  yield* call('local', 'caughtUpTo', end.lsn, context.settings.catchUpMs);
  yield* call('local', 'stopPulling');
  const local = yield* call('local', 'observe');
  if (local.end.lsn !== end.lsn || local.end.checksum !== end.checksum) {
    throw new ObError('OBS_ROLE_SEAL_MISMATCH', { at: local.end.lsn, end: end.lsn });
  }
  if (local.appliedLsn < end.lsn && (row.group === undefined || local.applyProblem !== null)) {
    throw new ObError('OBS_ROLE_NOT_SYNCED', { at: local.appliedLsn, end: end.lsn });
  }
  return yield* advance(context, row, 'O4', each => each, `at LSN ${end.lsn}`);
}

/** A primary claims the epoch for a target that has promised. Reading that is quicker than repeating it. */
function* isClaimedBySource(seal: SealRecord, archive: string, claim: EpochClaim): Procedure<boolean> {
  if (seal.promisedIn === undefined || seal.archiveName !== archive) return false;
  const { epoch, site, operationId } = yield* call('archive', 'head');
  return epoch === claim.epoch && site === claim.site && operationId === claim.operationId;
}

/** O4 and O5: get the right to continue this history, then decide. */
export function* claimAndDecide(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  const seal = must(operation.seal, 'seal to open on');
  const epoch = roleEpoch(seal.epoch + 1);
  const archive = yield* call('archive', 'configured');
  const { peer } = operation;
  const details: string[] = [];
  yield* refuseShorterLog(context, seal.position);
  const archiveDecides = yield* isJudge(seal, archive);
  if (archiveDecides) yield* hearObjection(context, seal, peer);
  else details.push(yield* obtainGrant(context, row, seal, peer));
  yield* confirmSeal(context, seal);
  // The old primary knows the other standbys and may be promoted, so a restart check must ask it even before
  // it follows.
  if (peer !== null && peer.address !== null) {
    yield* call('peers', 'expectFollower', { site: peer.site, address: peer.address });
  }
  if (archive !== null) {
    const claim = { epoch, site: row.site, operationId: operation.id };
    if (!(yield* isClaimedBySource(seal, archive, claim))) {
      const answer = yield* call('archive', 'claim', claim, !archiveDecides);
      if (answer.kind === 'lost') throw claimLost(row, answer.to);
    }
    details.push(`claimed in ${archive}`);
  }
  return yield* decide(context, row, {
    event: 'opened',
    epoch,
    cut: seal.position,
    decided: 'O5',
    next: 'O6',
    detail: [`epoch ${epoch}`, ...details].join(', '),
    also: each => withPromiseOn(seal, each),
  });
}

/** O8 makes the old primary follow. If it fails, the switchover is still complete, and O8 can resume. */
export function* repointOldPrimary(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  const address = operation.peer?.address ?? null;
  const own = context.settings.address;
  if (address === null || own === null) {
    return yield* finish(
      context,
      row,
      each => each,
      'set its LOG_RESTORE_SOURCE manually: no address is known',
    );
  }
  try {
    const reply = yield* askLeader(context, address, {
      op: 'follow',
      operationId: operation.id,
      epoch: row.epoch,
      site: row.site,
      address: own,
      openings: row.openings,
    });
    if (reply.kind !== 'following') throw unexpected(address, reply.kind, 'following');
  } catch (error) {
    if (!(error instanceof ObError)) throw error;
    throw new ObError('OBS_ROLE_INCOMPLETE', { step: 'O8', why: error.message }, error);
  }
  return yield* finish(context, row, each => each, `${operation.peer?.site} follows`);
}
