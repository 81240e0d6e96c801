/**
 * First half of a switchover, on the primary: stops writes, records the exact end of the log and leaves
 * APPEND mode.
 *
 * Must never publish a seal before the log has left APPEND and the row records that; the log could otherwise
 * grow past the seal. One compare-and-set changes the row to STANDBY and publishes the seal (W1, W2).
 */

import { assert, must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { archiveSealMs } from '../../base/limits.ts';
import { roleEpoch } from '../../base/scalars.ts';
import { refuseAlone } from '../group/membership.ts';
import { call, type Procedure, type RoleContext } from '../procedure.ts';
import { awaitLeaseEnd } from '../protection/record.ts';
import { confirmSeal } from '../fencing/restart-check.ts';
import {
  newOperation,
  primarySiteOf,
  primarySiteText,
  type RoleOperation,
  type RoleRow,
  type SealRecord,
  type SiteAddress,
} from '../row.ts';
import {
  advance,
  begin,
  claimLost,
  current,
  finish,
  load,
  refuseFenced,
  refuseUnconfirmed,
  refuseUnfinished,
  rowChanged,
} from '../transition.ts';
import { hasPromisedTo, type TargetPromise } from './seal-promise.ts';

export interface SealOrder {
  readonly operationId: string;
  /** The requesting site, or null if an operator runs this half by hand. */
  readonly target: SiteAddress | null;
  readonly group?: string | undefined;
  /** What the requesting site has said of itself. */
  readonly asks?: TargetPromise & { readonly archiveName: string | null };
}

/**
 * A target that cannot claim in the deciding archive gets a grant, and this site claims on its behalf. So
 * does one that promises, because no other site may then open.
 */
export const asksForGrant = (asks: NonNullable<SealOrder['asks']>, archive: string | null): boolean =>
  asks.archiveName !== archive || asks.promisedIn !== undefined;

/** Checks whether this site can be sealed; leaves no trace. */
export function* checkSealable(context: RoleContext, order: SealOrder | null): Procedure<string> {
  const row = context.row();
  refuseFenced(context, row);
  if (order !== null && row.cancelled.includes(order.operationId)) {
    throw new ObError('OBS_ROLE_OPERATION_CANCELLED', { operation: order.operationId, site: row.site });
  }
  refuseUnfinished(row);
  if (row.role !== 'PRIMARY') {
    const nextStep = `Run the command at ${primarySiteText(primarySiteOf(row))}.`;
    throw new ObError('OBS_ROLE_NOT_PRIMARY', { tenant: row.tenant, role: row.role, nextStep });
  }
  refuseUnconfirmed(context);
  const { accessMode, end } = yield* call('local', 'observe');
  if (accessMode !== 'APPEND') {
    throw new ObError('OBS_ROLE_NOT_PRIMARY', { tenant: row.tenant, role: `in ${accessMode}` });
  }
  // An unusable archive could not store the seal, and by then the tenant would be closed.
  const archive = yield* call('archive', 'configured');
  if (archive !== null) {
    // Opening the store for a claim tests it with many requests, which must precede the pause.
    yield* call('archive', 'head', order?.asks !== undefined && asksForGrant(order.asks, archive));
    // A readable chain may still refuse writes: it may be deferred, on a full disk, or of another history.
    yield* call('archive', 'mustTakeSeal');
  }
  return `epoch ${row.epoch}, log at LSN ${end.lsn}`;
}

/** Records the start of the first half, which its steps then carry out. */
export function* beginSeal(context: RoleContext, order: SealOrder): Procedure<RoleRow> {
  yield* load(context);
  const found = yield* checkSealable(context, order);
  if (context.settings.isStopping === true) throw new ObError('OBS_SQL_SERVER_SHUTDOWN');
  const archive = yield* call('archive', 'configured');
  const { target, asks } = order;
  const isForPeer = target !== null && target.site === context.settings.heldLease?.peer;
  const keepsPromise = (row: RoleRow): boolean => isForPeer && hasPromisedTo(row, target.site, asks ?? {});
  const promisedIn = keepsPromise(context.row()) ? asks?.promisedIn : undefined;
  // Any other seal is written to the archive, where any standby can find it, whichever site requested it.
  const chainDecides = archive !== null && promisedIn === undefined;
  const operation: RoleOperation = {
    ...newOperation(order.operationId, 'to-standby', context.now()),
    peer: order.target,
    seal: {
      operationId: order.operationId,
      epoch: context.row().epoch,
      site: context.row().site,
      // This is a placeholder until the log has left APPEND (S4).
      position: must(context.row().opening, 'opening of a primary').cut,
      arbiter: chainDecides ? 'archive' : 'network',
      archiveName: archive,
      target: chainDecides ? null : order.target,
      ...(promisedIn && { promisedIn }),
    },
  };
  return yield* begin(context, {
    operation,
    checked: [
      { step: 'S1', detail: found },
      { step: 'S2', detail: '' },
    ],
    next: 'S3',
    guard: row => {
      refuseFenced(context, row);
      refuseUnfinished(row);
      refuseAlone(row, order.group, 'switchover');
      if (row.cancelled.includes(order.operationId)) {
        throw new ObError('OBS_ROLE_OPERATION_CANCELLED', { operation: order.operationId, site: row.site });
      }
      if (row.role !== 'PRIMARY') {
        throw new ObError('OBS_ROLE_NOT_PRIMARY', { tenant: row.tenant, role: row.role });
      }
      if (promisedIn !== undefined && !keepsPromise(row)) throw rowChanged(row);
    },
    build: row => ({
      ...row,
      switchoverStatus: 'PREPARE SWITCHING TO STANDBY',
      ...(order.target && { sealRequest: { operationId: order.operationId, address: order.target.address } }),
      ...(promisedIn && { promisedEpoch: row.epoch }),
    }),
  });
}

/** S3: no write is running any more, and the last entry of the log says that the history ends here. */
export function* drainAndSeal(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  const seal = must(operation.seal, 'seal under way');
  refuseUnconfirmed(context);
  // Ending the lease needs a stored change at each site. Writes continue, and still await the standby (P4).
  yield* awaitLeaseEnd(context);
  // A site that knows nothing of the seal must not promote its standby beside the next primary (X1).
  if (context.settings.isEnrolled === true && seal.promisedIn === undefined)
    yield* call('lease', 'waiveEpoch', row.epoch);
  yield* call('local', 'drainWrites', `switchover ${operation.id}`, context.settings.drainMs);
  const { accessMode, end } = yield* call('local', 'observe');
  if (accessMode !== 'APPEND') return yield* advance(context, row, 'S4', each => each, `at LSN ${end.lsn}`);
  refuseFenced(context, context.row());
  const sealed = yield* call('local', 'appendRoleEntry', {
    event: 'sealed',
    epoch: row.epoch,
    site: row.site,
    operationId: operation.id,
    arbiter: seal.arbiter,
    ...(seal.target === null ? {} : { target: seal.target.site }),
  });
  return yield* advance(context, row, 'S4', each => each, `at LSN ${sealed.lsn}`);
}

/** S4: Appends are no longer possible. The log end becomes the seal, and the role changes with it. */
export function* leaveAppend(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  refuseUnconfirmed(context);
  const before = yield* call('local', 'observe');
  yield* call('local', 'changeMode', 'RAW_WRITE', before.end.scn);
  const { accessMode, end, writable } = yield* call('local', 'observe');
  assert(accessMode === 'RAW_WRITE', 'a sealed log is not in APPEND');
  assert(!writable || end.lsn >= before.end.lsn, 'the end of the log does not go back');
  const seal: SealRecord = { ...must(operation.seal, 'seal under way'), position: end };
  return yield* advance(
    context,
    row,
    'S5',
    each => ({
      ...each,
      role: 'STANDBY',
      switchoverStatus: 'SWITCHING TO STANDBY',
      sealed: seal,
      operation: { ...operation, seal },
    }),
    `sealed at LSN ${end.lsn}, SCN ${end.scn}`,
  );
}

/** S5: the engine follows, and the archive holds everything up to the seal, and the seal or a claim. */
export function* archiveSeal(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  const { operation } = current(row);
  const seal = must(operation.seal, 'seal under way');
  yield* call('local', 'demote');
  if (seal.archiveName === null) return yield* advance(context, row, 'S6', each => each, 'no archive');
  if ((yield* call('archive', 'configured')) !== seal.archiveName) {
    const left = `${seal.archiveName} is no longer configured; the seal is stored only at this site`;
    return yield* advance(context, row, 'S6', each => each, left);
  }
  if (seal.promisedIn !== undefined) return yield* claimForTarget(context, row, seal);
  let detail = `seal written to ${seal.archiveName}`;
  try {
    // Any site that finds the seal in the archive may open on it.
    yield* confirmSeal(context, seal);
    yield* call('archive', 'seal', seal);
  } catch (error) {
    // Another site has claimed the chain, so its contents are final and this site cannot reopen through it.
    if (!isObError(error) || error.kind !== 'fenced') throw error;
    detail = `${seal.archiveName} belongs to a newer epoch`;
  }
  return yield* advance(context, row, 'S6', each => each, detail);
}

/**
 * A seal in the archive would let a third site open while the target fails over. So the archive gets the log,
 * and the target's claim in place of the seal.
 */
function* claimForTarget(context: RoleContext, row: RoleRow, seal: SealRecord): Procedure<RoleRow> {
  const { site } = must(seal.target, 'target of a promised seal');
  yield* confirmSeal(context, seal);
  try {
    yield* call('archive', 'flushTo', seal.position.lsn, archiveSealMs);
  } catch (error) {
    // The chain has a newer claim, which may be from an earlier run of this step.
    if (!isObError(error) || error.kind !== 'fenced') throw error;
  }
  const epoch = roleEpoch(seal.epoch + 1);
  const answer = yield* call('archive', 'claim', { epoch, site, operationId: seal.operationId });
  if (answer.kind === 'lost') throw claimLost(row, answer.to);
  const detail = `epoch ${epoch} claimed for site ${site} in ${seal.archiveName}`;
  return yield* advance(context, row, 'S6', each => each, detail);
}

/** S6: the site becomes a standby, and keeps its seal until it follows the new primary. */
export function* enterStandby(context: RoleContext, row: RoleRow): Procedure<RoleRow> {
  return yield* finish(context, row, each => ({ ...each, role: 'STANDBY', switchoverStatus: 'NORMAL' }));
}
