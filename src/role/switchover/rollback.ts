/**
 * Rolls back a switchover, from either site, before the new primary has committed to its promotion.
 *
 * The sealed primary reopens only when no other site can be promoted at its seal: the seal was never
 * published, it was never granted, the grantee has durably cancelled the operation, or this site owns the
 * next epoch in the archive chain. Otherwise the rollback is refused, because having no primary for a while
 * is better than having two (W1, W3). Reopening is an ordinary promotion: it starts a new epoch, which is
 * durable before it takes effect (W5).
 */
import { assert, must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { type RoleEpoch, roleEpoch } from '../../base/scalars.ts';
import { blocksSwitchover, isArchiveFailure } from '../archive-failure.ts';
import { beginUndoActivate } from '../failover/failover-rollback.ts';
import { fence, heedEpoch } from '../fencing/fence.ts';
import { roleProbesMax } from '../limits.ts';
import { cancelling, decide, refuseShorterLog } from '../opening.ts';
import type { EpochClaim } from '../ports.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { confirmSeal } from '../fencing/restart-check.ts';
import {
  cededAfter,
  newOperation,
  type RoleOperation,
  type RoleRow,
  type SealRecord,
  withCancelled,
} from '../row.ts';
import { waivePromisedEpoch } from './seal-promise.ts';
import { describePeer, primaryToldBy, unexpected } from './seal-search.ts';
import { announceTarget } from './target-notice.ts';
import { askLeader } from '../protocol/site-request.ts';
import { roleSteps } from '../steps.ts';
import {
  advance,
  begin,
  change,
  claimLost,
  current,
  finish,
  load,
  refuseFenced,
  refuseUnconfirmed,
  rowChanged,
} from '../transition.ts';

/** Begins the rollback that fits this site's current step. */
export function* beginRollback(context: RoleContext, isRecovery: boolean): Procedure<RoleRow> {
  const row = yield* load(context);
  refuseFenced(context, row);
  const { operation, step } = row;
  if (operation !== null && step === 'O8') {
    throw new ObError('OBS_ROLE_ROLLBACK_REFUSED', {
      operation: operation.id,
      why: 'this site is already primary; only the old primary does not follow it yet (step O8)',
      nextStep: `Run obstandby resume ${row.tenant} when the old primary is reachable. To swap the roles back, then run obstandby switchover ${row.tenant} there.`,
    });
  }
  if (operation === null || step === null || row.switchoverStatus === 'NORMAL') {
    if (row.role === 'STANDBY' && row.sealed !== null) return yield* beginReopen(context, false);
    throw new ObError('OBS_ROLE_NOTHING_TO_DO', { tenant: row.tenant });
  }
  const { rollback } = roleSteps[step];
  const undone = isRecovery ? operation : { ...operation, undoneAt: context.now() };
  switch (rollback) {
    case 'continue':
      return row;
    case 'reopen':
      return yield* beginReopen(context, false);
    case 'undo':
      return yield* beginUndo(context, undone);
    case 'undo-activate':
      return yield* beginUndoActivate(context, undone);
    case 'refused':
      throw new ObError('OBS_ROLE_ROLLBACK_REFUSED', {
        operation: operation.id,
        why: `step ${step} is past the point of no return`,
        nextStep: `This site has committed to becoming primary. Finish the promotion: obstandby resume ${row.tenant}`,
      });
  }
}

/** Returns the seal that this primary would withdraw, and whether it was ever published. */
function sealToTakeBack(row: RoleRow): { readonly seal: SealRecord; readonly published: boolean } {
  if (row.sealed !== null) return { seal: row.sealed, published: true };
  const { operation } = current(row);
  assert(operation.kind === 'to-standby', 'only a switchover to standby leaves a seal');
  return { seal: must(operation.seal, 'seal under way'), published: false };
}

/** Runs R1 and records the intent. With `targetCancelled`, the seal's grantee asked for the rollback. */
export function* beginReopen(context: RoleContext, targetCancelled: boolean): Procedure<RoleRow> {
  const { seal, published } = sealToTakeBack(context.row());
  // This check comes first, because consent cannot be reversed.
  const end = yield* refuseShorterLog(context, seal.position);
  if (published && context.owesRestartCheck()) {
    if (!targetCancelled) yield* refuseSilentTarget(context, seal);
    yield* refuseUnwitnessed(context, seal);
    yield* confirmSeal(context, seal);
  }
  const consent = yield* askConsent(context, seal, published, targetCancelled);
  const guard = (row: RoleRow): void => {
    refuseFenced(context, row);
    const now = sealToTakeBack(row);
    const same = now.published === published && now.seal.operationId === seal.operationId;
    // A grant that was given while consent was being requested lets another site open.
    if (!same || now.seal.target?.site !== seal.target?.site || now.seal.arbiter !== seal.arbiter) {
      throw rowChanged(row);
    }
  };
  const operation: RoleOperation = {
    ...newOperation(seal.operationId, 'reopen', context.now()),
    // An unpublished seal has no position yet. The log must still reach this end when it reopens.
    seal: published ? seal : { ...seal, position: end },
    peer: seal.target,
    consent,
    sealComplete: context.row().switchoverStatus === 'NORMAL',
  };
  return yield* begin(context, {
    operation,
    checked: [{ step: 'R1', detail: consentText(consent, seal) }],
    next: 'R2',
    guard,
    build: row => ({
      ...row,
      role: 'STANDBY',
      switchoverStatus: 'PREPARE SWITCHING TO PRIMARY',
      ...(consent === 'archive' ? {} : { cancelled: withCancelled(row, seal.operationId) }),
    }),
  });
}

/** An unreachable switchover target gets its own error, because forgetting that standby would not help. */
function* refuseSilentTarget(context: RoleContext, seal: SealRecord): Procedure<void> {
  const { target } = seal;
  if (target === null || target.address === null) return;
  try {
    yield* askLeader(context, target.address, { op: 'describe' });
  } catch (error) {
    if (!isObError(error)) throw error;
    throw unsafe(seal, target.site, error);
  }
}

/**
 * After a restart, the row may be an older copy, from before the first standby connected and got the grant.
 * Without a standby or an archive to ask, nothing rules that out.
 */
function* refuseUnwitnessed(context: RoleContext, seal: SealRecord): Procedure<void> {
  if (seal.arbiter !== 'network' || seal.target !== null || (yield* call('peers', 'followers')).length > 0)
    return;
  throw new ObError('OBS_ROLE_ROLLBACK_REFUSED', {
    operation: seal.operationId,
    why: 'this site has restarted, and knows no standby or archive that could confirm that no other site was promoted',
    nextStep: `Make sure that no other site is primary. Then run obstandby failover ${context.row().tenant} --force, which keeps every commit.`,
  });
}

function* askConsent(
  context: RoleContext,
  seal: SealRecord,
  published: boolean,
  targetCancelled: boolean,
): Procedure<NonNullable<RoleOperation['consent']>> {
  if (!published) {
    refuseUnconfirmed(context);
    return 'unpublished';
  }
  if (targetCancelled) return 'target';
  if (seal.target === null) return seal.arbiter === 'archive' ? 'archive' : 'not-granted';
  const { site, address } = seal.target;
  if (address === null) throw unsafe(seal, site);
  try {
    const reply = yield* askLeader(context, address, {
      op: 'cancel',
      operationId: seal.operationId,
      epoch: seal.epoch,
    });
    if (reply.kind !== 'cancelled') throw unexpected(address, reply.kind, 'cancelled');
    return 'target';
  } catch (error) {
    if (!(error instanceof ObError)) throw error;
    if (error.code === 'OBS_ROLE_ROLLBACK_REFUSED') yield* learnSuccessor(context, address);
    if (error.code === 'OBS_ROLE_ROLLBACK_REFUSED' || error.kind === 'fenced') throw error;
    throw unsafe(seal, site, error);
  }
}

/**
 * Records the newer epoch of a target that opened or follows a new primary. This site follows too if its log
 * ends at its seal.
 */
function* learnSuccessor(context: RoleContext, address: string): Procedure<void> {
  try {
    const target = { address, description: yield* describePeer(context, address) };
    if (target.description.epoch <= context.row().epoch) return;
    const opener = yield* primaryToldBy(context, target);
    const { epoch, site, openings } = opener.description;
    const sign = { epoch, site, address: opener.address, openings } as const;
    yield* heedEpoch(context, { ...sign, certainty: 'opened' });
  } catch (error) {
    if (!isObError(error)) throw error;
  }
}

const unsafe = (seal: SealRecord, site: string, cause?: unknown): ObError =>
  new ObError('OBS_ROLE_ROLLBACK_UNSAFE', { operation: seal.operationId, site }, cause);

function consentText(consent: NonNullable<RoleOperation['consent']>, seal: SealRecord): string {
  switch (consent) {
    case 'unpublished':
      return 'the seal was never published';
    case 'not-granted':
      return 'the seal was never granted';
    case 'target':
      return `site ${seal.target?.site} cancelled`;
    case 'archive':
      return `the claim in archive ${seal.archiveName} decides`;
  }
}

/** R2 and R3: claims the next epoch in the archive chain, if there is one, then stores the decision. */
export function* claimAndReopen(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  const seal = must(operation.seal, 'seal to take back');
  const archive = yield* call('archive', 'configured');
  if (operation.consent === 'archive' && archive !== seal.archiveName) {
    yield* sealAgain(context, row, seal);
    throw new ObError('OBS_ROLE_ROLLBACK_REFUSED', {
      operation: operation.id,
      why: `it requires a claim in archive ${seal.archiveName}, which is no longer configured`,
    });
  }
  try {
    // The consent may be from before a restart.
    yield* confirmSeal(context, seal);
  } catch (error) {
    if (isObError(error, 'OBS_ROLE_CLAIM_LOST')) yield* giveWay(context, row, seal);
    throw error;
  }
  yield* waivePromisedEpoch(context);
  const claimed =
    archive === null
      ? { epoch: roleEpoch(seal.epoch + 1), detail: 'no archive' }
      : yield* claimAgain(context, row, operation, seal, archive);
  // The log keeps everything up to its end, including the seal entry. The new history starts there.
  const cut = yield* refuseShorterLog(context, seal.position);
  return yield* decide(context, row, {
    event: 'reopened',
    epoch: claimed.epoch,
    cut,
    decided: 'R3',
    next: 'R4',
    detail: `epoch ${claimed.epoch}, ${claimed.detail}`,
    also: cancelling(operation.id),
  });
}

function* claimAgain(
  context: RoleContext,
  row: RoleRow,
  operation: RoleOperation,
  seal: SealRecord,
  archive: string,
): Procedure<{ readonly epoch: RoleEpoch; readonly detail: string }> {
  const free = operation.consent !== 'archive';
  const mine = (epoch: RoleEpoch): EpochClaim => ({ epoch, site: row.site, operationId: operation.id });
  let epoch = roleEpoch(seal.epoch + 1);
  let lostTo: EpochClaim;
  try {
    const head = yield* call('archives', 'inspect', archive);
    // A read-only archive takes no claim, but it still shows a failover.
    const isTaken = head.epoch >= epoch && head.site !== row.site && head.operationId !== operation.id;
    const answer = isTaken
      ? ({ kind: 'lost', to: head } as const)
      : yield* call('archive', 'claim', mine(epoch));
    if (answer.kind === 'claimed') return { epoch, detail: `claimed in ${archive}` };
    const { to } = answer;
    lostTo = to;
    if (to.operationId === operation.id && to.site === row.site) {
      return { epoch: to.epoch, detail: `returned in ${archive}` };
    }
    // The target claimed, or was granted, before it cancelled: with its consent the next epoch is this
    // site's.
    if (to.operationId === operation.id && (free || (yield* ownerCancels(context, seal, to.site)))) {
      epoch = roleEpoch(to.epoch + 1);
      const again = yield* call('archive', 'claim', mine(epoch));
      if (again.kind === 'claimed') return { epoch, detail: `claimed in ${archive}` };
      lostTo = again.to;
    }
  } catch (error) {
    if (!isArchiveFailure(error)) throw error;
    if (!free) throw blocksSwitchover(error, row.tenant);
    // No other site can open on this seal, so an unusable archive does not keep the primary closed. This
    // site's claim may have been stored anyway, and so may one that the target made before it cancelled. An
    // epoch below either would look stale; the target ceded both to this site.
    if (operation.consent === 'target') epoch = roleEpoch(Math.max(epoch, seal.epoch + 2));
    return { epoch, detail: `the archiver will claim the epoch in ${archive}: ${error.message}` };
  }
  yield* giveWay(context, row, seal);
  throw claimLost(row, lostTo);
}

/**
 * Yields to another site's claim. If no site could open on the seal, the claim is from a failover, which may
 * know this site only through the archive and never send a notice. It fences this site like any primary.
 */
function* giveWay(context: RoleContext, row: RoleRow, seal: SealRecord): Procedure<void> {
  if (current(row).operation.consent === 'archive') return yield* sealAgain(context, row, seal);
  const archive = yield* call('archive', 'configured');
  if (archive === null) return;
  const head = yield* call('archives', 'inspect', archive);
  if (head.site !== row.site) yield* fence(context, { ...head, address: null, certainty: 'claimed' });
}

/**
 * Asks the owner of the chain's claim to cancel. It may have cancelled long ago, or never learned of the
 * claim: this site claims for its grantee, and may have crashed before it recorded the grant.
 */
function* ownerCancels(context: RoleContext, seal: SealRecord, owner: string): Procedure<boolean> {
  const { operationId, epoch } = seal;
  for (const { address } of (yield* call('peers', 'followers')).slice(0, roleProbesMax)) {
    try {
      if ((yield* describePeer(context, address)).site !== owner) continue;
      const reply = yield* call('peers', 'control', address, { op: 'cancel', operationId, epoch });
      return reply.kind === 'cancelled';
    } catch (error) {
      if (!isObError(error)) throw error;
    }
  }
  return false;
}

/** Returns to the sealed state, because the chain gave the epoch to another site. */
function* sealAgain(context: RoleContext, row: RoleRow, seal: SealRecord): Procedure<void> {
  const { operation } = current(row);
  yield* change(
    context,
    each => {
      refuseFenced(context, each);
      if (each.operation?.id !== operation.id || each.step !== 'R2') throw rowChanged(each);
    },
    each => ({
      ...each,
      role: 'STANDBY',
      sealed: seal,
      ...(operation.sealComplete
        ? { switchoverStatus: 'NORMAL', operation: null, step: null }
        : {
            switchoverStatus: 'SWITCHING TO STANDBY',
            operation: { ...operation, kind: 'to-standby', consent: null },
            step: 'S5',
          }),
    }),
  );
}

/** U1: the cancellation is durable; this site can never open on that seal. */
function* beginUndo(context: RoleContext, operation: RoleOperation): Procedure<RoleRow> {
  return yield* begin(context, {
    operation: { ...operation, kind: 'undo' },
    checked: [{ step: 'U1', detail: '' }],
    next: 'U2',
    guard: row => {
      refuseFenced(context, row);
      const open =
        row.operation?.id === operation.id && row.switchoverStatus === 'PREPARE SWITCHING TO PRIMARY';
      if (!open) throw rowChanged(row);
    },
    build: row => ({
      ...row,
      cancelled: withCancelled(row, operation.id),
      ceded: cededAfter(row, operation.seal?.epoch ?? row.epoch),
    }),
  });
}

/** U2: returns an epoch that this site claimed to the sealed site, which finds it when it rolls back. */
export function* handClaimBack(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  yield* call('local', 'startPulling');
  const seal = operation.seal;
  const archive = yield* call('archive', 'configured');
  if (archive === null || seal === null)
    return yield* advance(context, row, 'U3', each => each, 'nothing claimed');
  let detail: string;
  try {
    detail = yield* returnClaim(row, operation, seal);
  } catch (error) {
    // The cancellation is durable, so the sealed site can overrule a claim that stays in the archive.
    if (!isArchiveFailure(error)) throw error;
    detail = `no claim was returned: ${error.message}`;
  }
  return yield* advance(context, row, 'U3', each => each, detail);
}

function* returnClaim(row: RoleRow, operation: RoleOperation, seal: SealRecord): Procedure<string> {
  const head = yield* call('archive', 'head');
  if (head.operationId !== operation.id || head.site !== row.site) return 'nothing claimed';
  const epoch = roleEpoch(head.epoch + 1);
  const answer = yield* call('archive', 'claim', { epoch, site: seal.site, operationId: operation.id });
  return answer.kind === 'claimed' ? `epoch ${epoch} returned to ${seal.site}` : `lost to ${answer.to.site}`;
}

/**
 * U3: makes the primary reopen, or at least refuse to seal for this operation. If that fails, this site still
 * leaves the switchover, and the step reports that the primary may remain sealed.
 */
export function* unsealPrimary(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  const address = operation.peer?.address ?? null;
  const leave = (why: string): Procedure<RoleRow> => {
    const left = `${stillSealed(operation.peer?.site ?? operation.seal?.site ?? 'of the primary')}: ${why}`;
    return advance(context, row, 'U4', each => each, left, [], 'failed');
  };
  if (address === null) return yield* leave('its address is unknown');
  let epoch: RoleEpoch;
  try {
    const reply = yield* askLeader(context, address, {
      op: 'unseal',
      operationId: operation.id,
      site: row.site,
    });
    if (reply.kind !== 'writable') throw unexpected(address, reply.kind, 'writable');
    epoch = reply.epoch;
  } catch (error) {
    if (!isObError(error)) throw error;
    const isFinal = error.kind !== 'unavailable' && error.kind !== 'unknown';
    const { message, hint, kind } = error;
    if (isFinal && isArchiveFailure(error)) return yield* leave(`${message}. ${hint}`);
    if (kind !== 'fenced' && kind !== 'invalid') throw error;
    if (yield* isSealed(context, address)) return yield* leave(error.message);
    return yield* advance(context, row, 'U4', each => each, error.message);
  }
  // A primary that was sealed has reopened in a new epoch, which ends the notice by itself.
  const untold =
    operation.seal === null && epoch === row.epoch
      ? yield* announceTarget(context, operation.peer, epoch, { withdraws: operation.id })
      : '';
  return yield* advance(
    context,
    row,
    'U4',
    // The primary can no longer be sealed for this switchover, so it never relies on the promise made for it.
    each => ({ ...each, ...(operation.promisedIn && { promisedEpoch: operation.previousPromisedEpoch }) }),
    `primary in epoch ${epoch}${untold && `; ${untold}`}`,
  );
}

export const stillSealed = (site: string): string =>
  `also run rollback at site ${site}, which may still be sealed`;

/** True if the site is sealed or in a role change, or does not respond. */
function* isSealed(context: RoleContext, address: string): Procedure<boolean> {
  try {
    const { sealed, switchoverStatus } = yield* describePeer(context, address);
    return sealed !== null || switchoverStatus !== 'NORMAL';
  } catch (error) {
    if (!isObError(error)) throw error;
    return true;
  }
}

/** U4: the site becomes an ordinary standby again. */
export function* stayStandby(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  return yield* finish(context, row, each => ({ ...each, switchoverStatus: 'NORMAL' }));
}
