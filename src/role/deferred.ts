/**
 * Role changes of a cold tenant, as changes of its role row alone. Pure. The root service stores them while
 * the tenant is cold, and its next leader does the work on the log and the archive (`deferred-steps.ts`).
 *
 * A handover requires equal logs. The giver becomes a standby first, so a crash leaves no primary rather than
 * two (Z2). A failover only stores an order, because the archive may have more log than the standby (Z4).
 */
import { ObError } from '../base/errors.ts';
import type { LogPosition } from '../base/log-access.ts';
import { type RoleEpoch, roleEpoch, scnUnlimited, type WallMicros } from '../base/scalars.ts';
import { withPromiseOn } from './switchover/seal-promise.ts';
import { possibleTargets } from './switchover/target-notice.ts';
import { unwrittenEpochsMax } from './limits.ts';
import type { AutomaticOrder } from './observer/eligibility.ts';
import { byKeptPromise } from './observer/kept-promise.ts';
import { judgeAutomatic } from './observer/promotion.ts';
import { hasPendingWork } from './pending-work.ts';
import { afterFailover, protectionOf, withoutPromise } from './protection/record.ts';
import { type HeldLease, judgeProtection, type ProtectionVerdict } from './protection/verdict.ts';
import {
  decidedOrder,
  isDropped,
  type EpochStart,
  type FailoverOverride,
  type LossCertificate,
  type RoleRow,
  type SiteAddress,
  withOpening,
} from './row.ts';

/** A standby's request to become primary of `epoch` where its log ends. */
export interface Handover {
  readonly id: string;
  readonly time: WallMicros;
  readonly oldEpoch: RoleEpoch;
  readonly epoch: RoleEpoch;
  readonly cut: LogPosition;
  readonly from: SiteAddress;
  /** This site's uptime period (`ColdSite`) in which it was made, under its stored name. */
  readonly run: number;
  /** Until 0.10: the giver has said that it keeps its promise, which a site of 0.8.0 drops. */
  readonly keepsPromise?: true;
  /** The enrolment in which the taker opens with a promise to the giver (`switchover/seal-promise.ts`). */
  readonly promisedIn?: string | undefined;
}

/** A cold standby's part in its site's failover. It also serves as the request to a returning primary. */
export interface FailoverOrder extends Handover {
  /** False while the primary's site is probed. A decided order neither lapses nor probes again. */
  readonly isDecided: boolean;
  /** The last contact with the primary's site. */
  readonly heardAt?: WallMicros;
  /** This site has found the tenant in the archive that it continues, so the tenant may stay cold. */
  readonly isArchived?: true;
  /**
   * That archive had no more log than this standby, and has the notice of the failover (Z9, Z10). `isLevel`
   * is the stored name for having caught up.
   */
  readonly isLevel?: true | undefined;
  readonly overrides: readonly FailoverOverride[];
  readonly automatic?: AutomaticOrder;
  /** As judged when the order was stored (Z6). */
  readonly protection?: ProtectionVerdict | undefined;
}

/** The row has nothing that only a leader could settle, and involves no third site. */
const isPlain = (row: RoleRow): boolean =>
  !hasPendingWork(row, 'leader') &&
  !isDropped(row) &&
  row.recoveryUntilScn === scnUnlimited &&
  (row.siblings ?? []).length + possibleTargets(row).length === 0;

/**
 * The request to the primary at `site` from a standby whose log ends at `cut`. Null if the standby must be
 * woken instead.
 */
export function requestOf(
  row: RoleRow,
  site: string | null,
  terms: Pick<Handover, 'id' | 'time' | 'cut' | 'run'>,
): Handover | null {
  const { role, epoch: oldEpoch, primary, openings } = row;
  if (role !== 'STANDBY' || !isPlain(row) || decidedOrder(row) !== undefined) return null;
  if (primary?.site !== site || primary.epoch !== oldEpoch || primary.address === null) return null;
  // The list of epochs is bounded, and must keep the one that wrote the end of the log.
  const unwritten = openings.filter(({ cut }) => cut.lsn >= terms.cut.lsn);
  if (openings.at(-1)?.epoch !== oldEpoch || unwritten.length >= unwrittenEpochsMax) return null;
  const epoch = roleEpoch(Math.max(oldEpoch, row.ceded) + 1);
  return { ...terms, oldEpoch, epoch, from: { site: primary.site, address: primary.address } };
}

/** The row of a standby with an undecided order. An automatic one must be eligible. */
export function ordered(
  row: RoleRow,
  order: Omit<FailoverOrder, 'isDecided'>,
  lease: HeldLease | null,
): RoleRow {
  const { cut, time, automatic } = order;
  const local = { end: cut, appliedLsn: cut.lsn, replayableScn: cut.scn, applyProblem: null, lease };
  const protection = automatic
    ? judgeAutomatic(row, automatic, local, time).protection
    : judgeProtection(row, local, time);
  return { ...row, order: { ...order, protection, isDecided: false } };
}

export function decided(order: FailoverOrder, isPromiseKept: boolean): FailoverOrder {
  const { protection } = order;
  return {
    ...order,
    isDecided: true,
    ...(isPromiseKept && protection && { protection: byKeptPromise(protection) }),
  };
}

/**
 * Only the taker can hold the old lease or promise. The site poll makes those of the new epoch, except for a
 * promise that came with the request.
 */
function withNewPromise(
  row: RoleRow,
  giver: string,
  { epoch, promisedIn }: Pick<Handover, 'epoch' | 'promisedIn'>,
): Pick<RoleRow, 'protection'> {
  if (row.protection === undefined) return {};
  const protection = { ...withoutPromise(protectionOf(row)), lease: null };
  const ending = { site: giver, epoch: roleEpoch(epoch - 1), promisedIn };
  return { protection, ...withPromiseOn(ending, { ...row, protection }) };
}

/** The row of a primary that hands the tenant to the site at `address`. Null if it cannot while cold. */
export function given(
  row: RoleRow,
  oldEpoch: RoleEpoch,
  start: EpochStart,
  address: string,
  promisedIn?: string,
): RoleRow | null {
  const { epoch, site } = start;
  // The other site has given the tenant for this order, and asks for it back before this site has heard so.
  if (row.order?.isLevel === true && row.order.epoch === oldEpoch)
    return given(taken(row, row.order), oldEpoch, start, address, promisedIn);
  if (row.role !== 'PRIMARY' || row.epoch !== oldEpoch || epoch <= oldEpoch) return null;
  if (!isPlain(row)) return null;
  return {
    ...row,
    ...withNewPromise(row, row.site, { epoch, promisedIn }),
    role: 'STANDBY',
    epoch,
    openings: withOpening(row.openings, start),
    primary: { epoch, site, address },
    unopened: undefined,
    unfollowed: address,
    // The taker may not learn of this, and may then fail over on the old promise or waive its own.
    ...((row.protection?.promise ?? promisedIn) && { promisedEpoch: epoch }),
  };
}

/** Whether a site has given the tenant away for `start`, and has not begun to take it back. */
export const hasGiven = (
  giver: Pick<RoleRow, 'role' | 'switchoverStatus' | 'epoch' | 'openings' | 'order'>,
  { epoch, site, cut }: EpochStart,
): boolean =>
  giver.role === 'STANDBY' &&
  giver.switchoverStatus === 'NORMAL' &&
  giver.order === undefined &&
  giver.epoch === epoch &&
  giver.openings.some(each => each.epoch === epoch && each.site === site && each.cut.lsn === cut.lsn);

/** Whether the standby has asked for the tenant, and does not know whether the other site has given it. */
export const awaitsHandover = ({ role, handover, order, operation }: RoleRow): boolean =>
  role === 'STANDBY' && handover !== undefined && order === undefined && operation === null;

/** The outcome of a command on such a standby. */
export const unsettledHandover = (tenant: string, cause?: ObError): ObError =>
  new ObError(
    'OBS_CLI_ROLE_CHANGE_STOPPED',
    {
      tenant,
      step: 'T1',
      why: 'the other site has not said whether it has given the idle tenant up, so neither site may be taking writes',
      isHandover: true,
      nextStep: `The handover ends by itself once the sites reach each other. Then repeat the switchover. If the other site is lost: obstandby failover ${tenant}`,
    },
    cause,
  );

/** The row of a standby whose request was granted. */
export function taken(row: RoleRow, request: Handover | FailoverOrder): RoleRow {
  const { id, time, epoch, cut, from, run } = request;
  const kind = 'isDecided' in request ? 'activate' : 'switchover';
  const primary: RoleRow = {
    ...row,
    ...withNewPromise(row, from.site, request),
    role: 'PRIMARY',
    epoch,
    opening: { event: 'opened', epoch, operationId: id, kind, cut, time },
    openings: withOpening(row.openings, { epoch, site: row.site, cut }),
    lastOperation: { id, kind },
    order: undefined,
    handover: undefined,
    unfollowed: undefined,
    unopened: { ...from, run },
    leaving: null,
  };
  if (!('isDecided' in request)) return primary;
  const loss = { lostTransactions: 0, lostLsnEnd: cut.lsn, lostScnEnd: cut.scn };
  const certificate = { ...draftCertificate(row, request), ...loss };
  return { ...primary, ...afterFailover(row, time), certificate, failoverTime: time, replaced: from };
}

/** Records that the standby of a decided order has everything that its archive has. */
export function asCaughtUp(row: RoleRow): RoleRow | null {
  const order = decidedOrder(row);
  return order === undefined ? null : { ...row, order: { ...order, isArchived: true, isLevel: true } };
}

/** Another site has claimed the archive, so the order cannot be carried out without reading it. */
export const asClaimed = (row: RoleRow): RoleRow | null =>
  row.order?.isLevel === true ? { ...row, order: { ...row.order, isLevel: undefined } } : null;

/** Lets a decided order skip an archive that has been lost since. */
export function skippingArchive(row: RoleRow): RoleRow | null {
  const order = decidedOrder(row);
  if (order === undefined || order.overrides.includes('archive')) return null;
  return { ...row, order: { ...order, overrides: [...order.overrides, 'archive'] } };
}

/** A row with a decided order, as clients and operators see it. */
export function asPromoted(row: RoleRow): RoleRow {
  const order = decidedOrder(row);
  return order === undefined ? row : { ...taken(row, order), certificate: draftCertificate(row, order) };
}

/** The promotion keeps at least this much, and more if the archive has it. */
const draftCertificate = ({ tenant, incarnation }: RoleRow, order: FailoverOrder): LossCertificate => ({
  tenant,
  incarnation,
  oldEpoch: order.oldEpoch,
  newEpoch: order.epoch,
  cutLsn: order.cut.lsn,
  cutScn: order.cut.scn,
  knownEndLsn: order.cut.lsn,
  knownEndScn: order.cut.scn,
  lastContact: order.heardAt ?? null,
  lostTransactions: null,
  lostLsnEnd: null,
  lostScnEnd: null,
  ...(order.protection && { protection: order.protection }),
  ...(order.automatic === undefined
    ? { forced: order.overrides.length > 0 }
    : { forced: false, automatic: true }),
});
