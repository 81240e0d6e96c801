/**
 * Handlers for role requests from the tenant's other sites (`control-ops.ts`). A request may arrive twice,
 * late, or during a local role change; the role row determines the outcome.
 *
 * Must never grant a seal to a second site, accept a cancellation after this site committed to its promotion,
 * or reopen without the caller's durable cancellation (W1).
 */
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { roleEpoch } from '../../base/scalars.ts';
import type { ControlReply, ControlRequest } from './control-ops.ts';
import { describe } from './description.ts';
import { hasRoleChangeIn, heedEpoch, heedReport, releaseSeal, staleEpoch } from '../fencing/fence.ts';
import { answerNotice } from '../fencing/fence-notice.ts';
import { refuseAlone } from '../group/membership.ts';
import { storeTargetNotice } from '../switchover/target-notice.ts';
import { runOperation } from '../operation.ts';
import { call, type EpochSign, type Procedure, type RoleContext } from '../procedure.ts';
import { confirmSeal, vouch } from '../fencing/restart-check.ts';
import { beginReopen } from '../switchover/rollback.ts';
import {
  cededAfter,
  holdsWrites,
  isFailingOver,
  isUnfinished,
  type RoleRow,
  type SealRecord,
  withCancelled,
} from '../row.ts';
import { asksForGrant, beginSeal } from '../switchover/switchover-to-standby.ts';
import { change, claimLost, load, refuseFenced, refuseUnfinished, rowChanged } from '../transition.ts';

type Request<Op extends ControlRequest['op']> = Extract<ControlRequest, { op: Op }>;

/** True for requests that run a role change, and so need the lane (the serial queue of role changes). */
export const needsLane = (request: ControlRequest): boolean =>
  request.op === 'seal' || request.op === 'unseal' || request.op === 'follow';

export function* handleControl(
  context: RoleContext,
  request: Exclude<ControlRequest, Request<'sibling-notice'>>,
): Procedure<ControlReply> {
  switch (request.op) {
    case 'describe':
      return { kind: 'description', description: yield* describe(context) };
    case 'vouch':
      return yield* vouch(context, request);
    case 'heir-notice':
      return yield* storeTargetNotice(context, request);
    case 'seal':
      return yield* seal(context, request);
    case 'grant':
      return yield* grant(context, request);
    case 'confirm':
      return { kind: 'sealed', seal: yield* standingSeal(context, request.operationId, null) };
    case 'cancel':
      return yield* cancel(context, request);
    case 'unseal':
      return yield* unseal(context, request);
    case 'follow':
      return yield* follow(context, request);
    case 'fence-notice':
      return yield* answerNotice(context, request);
    case 'report-suffix':
      yield* heedReport(context, request);
      return { kind: 'noted' };
  }
}

function* seal(context: RoleContext, request: Request<'seal'>): Procedure<ControlReply> {
  let row = yield* load(context);
  const { operationId, target, group } = request;
  refuseAlone(row, group, 'switchover');
  if (row.cancelled.includes(operationId)) throw cancelledHere(row, operationId);
  if (request.epoch > row.epoch) {
    throw staleEpoch(row, { epoch: request.epoch, site: target.site });
  }
  if (row.operation?.id === operationId && row.operation.kind === 'to-standby') {
    row = yield* runOperation(context, row);
  } else if (row.sealed?.operationId !== operationId) {
    // A late request promises nothing for the epoch after this one.
    const asks = request.epoch === row.epoch ? request : { archiveName: request.archiveName };
    row = yield* beginSeal(context, { operationId, target, group, asks });
    row = yield* runOperation(context, row);
  }
  const sealed = row.sealed;
  if (sealed?.operationId !== operationId || isUnfinished(row)) throw rowChanged(row);
  yield* confirmSeal(context, sealed, target.site);
  const needsGrant =
    sealed.arbiter === 'network'
      ? sealed.target?.site !== target.site
      : asksForGrant(request, sealed.archiveName);
  if (needsGrant) {
    return { kind: 'sealed', seal: yield* grantTo(context, sealed, target) };
  }
  return { kind: 'sealed', seal: sealed };
}

function* grant(context: RoleContext, request: Request<'grant'>): Procedure<ControlReply> {
  const sealed = yield* standingSeal(context, request.operationId, request.target.site);
  refuseAlone(context.row(), request.group, 'switchover');
  return { kind: 'sealed', seal: yield* grantTo(context, sealed, request.target) };
}

/** Returns the operation's seal, unless it was cancelled or a failover has superseded it. */
function* standingSeal(
  context: RoleContext,
  operationId: string,
  asker: string | null,
): Procedure<SealRecord> {
  const row = yield* load(context);
  refuseFenced(context, row);
  if (row.sealed?.operationId !== operationId) throw cancelledHere(row, operationId);
  yield* confirmSeal(context, row.sealed, asker);
  return row.sealed;
}

/** Grants one site the right to open, once. If the archive decides, the site's epoch is claimed first. */
function* grantTo(
  context: RoleContext,
  sealed: SealRecord,
  target: Request<'grant'>['target'],
): Procedure<SealRecord> {
  const refuse = (row: RoleRow): void => {
    refuseFenced(context, row);
    if (row.sealed?.operationId !== sealed.operationId || isUnfinished(row)) throw rowChanged(row);
    const holder = row.sealed.target;
    if (holder !== null && holder.site !== target.site) {
      throw new ObError('OBS_ROLE_NOT_GRANTED', { operation: sealed.operationId, site: holder.site });
    }
  };
  refuse(context.row());
  if (sealed.target?.site === target.site) return sealed;
  if (sealed.arbiter === 'archive') {
    const epoch = roleEpoch(sealed.epoch + 1);
    const claim = { epoch, site: target.site, operationId: sealed.operationId };
    const answer = yield* call('archive', 'claim', claim);
    if (answer.kind === 'lost') throw claimLost(context.row(), answer.to);
  }
  const row = yield* change(context, refuse, each => ({
    ...each,
    sealed: { ...must(each.sealed, 'seal to grant'), arbiter: 'network', target },
  }));
  return must(row.sealed, 'granted seal');
}

/** Handles the sealed primary's request to reopen. After replying, this site can never open on that seal. */
function* cancel(context: RoleContext, request: Request<'cancel'>): Procedure<ControlReply> {
  yield* load(context);
  const { operationId, epoch } = request;
  const row = yield* change(
    context,
    each => {
      if (each.epoch > epoch || holdsWrites(each) || each.operation?.kind === 'activate') {
        throw new ObError('OBS_ROLE_ROLLBACK_REFUSED', {
          operation: operationId,
          why: `site ${each.site} is ${each.role}, ${each.switchoverStatus}, in epoch ${each.epoch}`,
        });
      }
    },
    each => {
      const given = { cancelled: withCancelled(each, operationId), ceded: cededAfter(each, epoch) };
      const underWay =
        each.operation?.id === operationId && each.switchoverStatus === 'PREPARE SWITCHING TO PRIMARY';
      if (!underWay) return { ...each, ...given };
      return { ...each, ...given, switchoverStatus: 'NORMAL', operation: null, step: null };
    },
  );
  if (row.role === 'STANDBY' && row.fenced === null) yield* call('local', 'startPulling');
  return { kind: 'cancelled' };
}

function* unseal(context: RoleContext, request: Request<'unseal'>): Procedure<ControlReply> {
  let row = yield* load(context);
  refuseFenced(context, row);
  const { operationId, site } = request;
  const mine = row.sealed?.operationId === operationId || row.operation?.id === operationId;
  if (!mine || (row.operation?.id === operationId && row.operation.kind === 'bootstrap')) {
    // This site never sealed for the operation, or has reopened. Only prevent a later seal for it.
    row = yield* change(
      context,
      each => {
        const now = each.sealed?.operationId === operationId || each.operation?.id === operationId;
        if (now) throw rowChanged(each);
      },
      each => ({ ...each, cancelled: withCancelled(each, operationId) }),
    );
    return { kind: 'writable', epoch: row.epoch };
  }
  if (row.operation === null || row.operation.kind === 'to-standby') {
    const target = row.sealed?.target ?? row.operation?.seal?.target ?? null;
    // The caller cancels only for itself. The archive or another site may still hold the right to open.
    row = yield* beginReopen(context, target !== null && target.site === site);
  }
  row = yield* runOperation(context, row);
  return { kind: 'writable', epoch: row.epoch };
}

/** Starts pulling from the new primary, if it opened on this site's seal or this site is a plain standby. */
function* follow(context: RoleContext, request: Request<'follow'>): Procedure<ControlReply> {
  const row = yield* load(context);
  const seen = context.fencing();
  // The caller's login has just reported this same epoch, so only a newer one blocks the request.
  if (row.fenced !== null || (seen !== null && seen.epoch > request.epoch)) refuseFenced(context, row);
  const { epoch, site, address, openings } = request;
  const sign: EpochSign = { epoch, site, address, certainty: 'opened', openings };
  if (epoch < row.epoch) throw staleEpoch({ ...row, epoch }, { epoch: row.epoch, site: row.site });
  if (holdsWrites(row)) {
    const after = yield* heedEpoch(context, sign);
    refuseFenced(context, after);
    throw rowChanged(after);
  }
  const onOurSeal = row.sealed === null || row.sealed.operationId === request.operationId;
  if (!onOurSeal) throw rowChanged(row);
  // W24: the request is late, and this site has since begun to take the tenant back.
  // If the epoch is news here, the failover becomes its own rollback.
  if (isFailingOver(row)) refuseUnfinished(epoch > row.epoch ? yield* heedEpoch(context, sign) : row);
  if (hasRoleChangeIn(row, epoch)) return { kind: 'following' };
  yield* call('local', 'follow', address);
  yield* releaseSeal(context, sign);
  return { kind: 'following' };
}

const cancelledHere = (row: RoleRow, operation: string): ObError =>
  new ObError('OBS_ROLE_OPERATION_CANCELLED', { operation, site: row.site });
