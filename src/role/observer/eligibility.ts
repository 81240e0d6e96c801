/**
 * Which standbys an automatic failover may promote, judged from their role rows and the primary's waivers.
 * Pure.
 *
 * Must never rely on a promise that is waived, or that was made in another epoch or enrolment (X2).
 */
import { scnUnlimited } from '../../base/scalars.ts';
import { isMember, missingMembers } from '../group/membership.ts';
import { promiseOn } from '../switchover/seal-promise.ts';
import { possibleTargets } from '../switchover/target-notice.ts';
import { protectionOf } from '../protection/record.ts';
import { decidedOrder, holdsWrites, isDropped, type RoleRow } from '../row.ts';
import type { Enrolment, Waiver } from './protocol.ts';
import type { Revocation } from './site-core.ts';
import { covers, wholeEpoch } from './waivers.ts';

export interface FailoverTerms {
  readonly enrolment: Pick<Enrolment, 'id' | 'others' | 'observeOnly'>;
  /** The id of the site that would be replaced. */
  readonly peer: string;
}

/** The order to promote one tenant. Its leader judges the row again once it has stopped pulling. */
export interface AutomaticOrder extends FailoverTerms {
  readonly generation: number;
  readonly waiver: Waiver | null;
}

export type Eligibility =
  /** `maxLossMs` is 0 for a synchronous tenant, and null for one without a bound. */
  | { readonly kind: 'promote'; readonly maxLossMs: number | null }
  | { readonly kind: 'stays'; readonly why: string };

export const revocationOf = ({ enrolment, generation }: AutomaticOrder): Revocation => ({
  enrolment: enrolment.id,
  generation,
});

const openerOf = ({ openings, primary }: RoleRow, epoch: number): string | undefined =>
  (openings.find(each => each.epoch === epoch) ?? (primary?.epoch === epoch ? primary : undefined))?.site;

/** A standby that has read an epoch from an archive may not know its opener, and assumes its last primary. */
export const presumedOpenerOf = (row: RoleRow, epoch: number): string | undefined =>
  openerOf(row, epoch) ?? row.primary?.site;

const stays = (why: string): Eligibility => ({ kind: 'stays', why });

/** Null for a tenant whose primary is not at the other site. */
export function eligibilityOf(row: RoleRow, terms: FailoverTerms, waiver: Waiver | null): Eligibility | null {
  const { enrolment, peer } = terms;
  const { mode, maxLagMs, promise = null } = protectionOf(row);
  const isPromised =
    promise?.enrolment === enrolment.id &&
    promise.epoch === row.epoch &&
    promise.standby.site === row.site &&
    promise.standby.tenant === row.tenant;
  const granted = row.sealed?.target?.site === peer ? promiseOn(row.sealed, row) : undefined;
  const isSealed = row.operation === null || row.operation.kind === 'to-standby';
  if (granted?.enrolment === enrolment.id && isSealed && row.fenced === null)
    return covers(waiver, granted)
      ? stays('its new primary has stopped waiting for it')
      : { kind: 'promote', maxLossMs: 0 };
  const isPaused = row.recoveryUntilScn !== scnUnlimited && row.operation?.kind !== 'activate';
  if (holdsWrites(row) || row.role !== 'STANDBY' || (isPaused && row.primary === null && !isPromised))
    return null;
  if (isDropped(row) || (!isPromised && openerOf(row, row.epoch) !== peer)) return null;
  if (row.fenced !== null) return stays('it is fenced and has not been reinstated');
  const isSwitching = row.switchoverStatus === 'PREPARE SWITCHING TO PRIMARY';
  if (row.sealed !== null || (row.operation !== null && !isSwitching))
    return stays('it has an unfinished role change');
  if (isPaused) return stays('it stops at a recovery target');
  const { handover } = row;
  if (isPromised && !covers(waiver, promise) && (handover === undefined || handover.keepsPromise === true))
    return { kind: 'promote', maxLossMs: promise.maxLagMs };
  // A cold primary gives its tenant away without a waiver, so the request counts as one.
  if (handover !== undefined || covers(waiver, { epoch: row.epoch, version: wholeEpoch }))
    return stays('its primary began a switchover');
  if (mode !== 'maximum-performance')
    // No promises are made in observe-only mode.
    return enrolment.observeOnly
      ? { kind: 'promote', maxLossMs: maxLagMs ?? 0 }
      : stays('it is degraded, still catching up, or not the standby that commits wait for');
  if (enrolment.others !== 'promote') return stays('it is in maximum performance');
  if (possibleTargets(row).length > 0) return stays('its primary may have switched over to a third site');
  return { kind: 'promote', maxLossMs: null };
}

export interface FailoverPlan {
  readonly promote: readonly { readonly row: RoleRow; readonly maxLossMs: number | null }[];
  readonly stay: readonly { readonly row: RoleRow; readonly why: string }[];
  /** Some tenant would be promoted, and the setting allows those that would not. */
  readonly isPossible: boolean;
}

export function planFailover(
  rows: readonly RoleRow[],
  terms: FailoverTerms,
  waiverOf: (row: RoleRow) => Waiver | null,
): FailoverPlan {
  const copies = Map.groupBy(rows, ({ incarnation }) => incarnation);
  const promote: FailoverPlan['promote'][number][] = [];
  const stay: FailoverPlan['stay'][number][] = [];
  for (const row of rows) {
    const found = eligibilityOf(row, terms, waiverOf(row));
    if (found === null || decidedOrder(row) !== undefined) continue;
    if (found.kind === 'stays') stay.push({ row, why: found.why });
    else if (found.maxLossMs === null && copies.get(row.incarnation)?.length !== 1)
      stay.push({ row, why: 'this site has several copies of it' });
    else promote.push({ row, maxLossMs: found.maxLossMs });
  }
  const whole = wholeGroups(rows, promote, terms);
  stay.push(...whole.stay);
  const isBlocked = terms.enrolment.others === 'block' && stay.length > 0;
  return { promote: whole.promote, stay, isPossible: whole.promote.length > 0 && !isBlocked };
}

/** A group is promoted only as a whole. Truncation keeps a member's promise only if all are synchronous. */
function wholeGroups(
  rows: readonly RoleRow[],
  eligible: FailoverPlan['promote'],
  { enrolment }: FailoverTerms,
): Pick<FailoverPlan, 'promote' | 'stay'> {
  const losses = new Map(eligible.map(({ row, maxLossMs }) => [row, maxLossMs]));
  const groups = Map.groupBy(rows.filter(isMember), ({ group }) => group?.name);
  const promote: FailoverPlan['promote'][number][] = [];
  const stay: FailoverPlan['stay'][number][] = [];
  for (const each of eligible) {
    const { row } = each;
    if (row.group === undefined) {
      promote.push(each);
      continue;
    }
    const { name } = row.group;
    const members = groups.get(name) ?? [];
    const ready = members.filter(member => losses.has(member) || isMidFailover(member));
    const [absent] = isMember(row) ? missingMembers(row.group, ready) : [row.tenant];
    const isSynchronous = members.every(member => !losses.has(member) || losses.get(member) === 0);
    if (absent !== undefined)
      stay.push({ row, why: `member ${absent} of its group ${name} cannot be promoted` });
    else if (isSynchronous) promote.push(each);
    else if (enrolment.others === 'promote') promote.push({ row, maxLossMs: null });
    else stay.push({ row, why: `not all members of its group ${name} are synchronous` });
  }
  return { promote, stay };
}

/**
 * Waives the epochs that have ended or are ending at this site. A new enrolment has no waivers, and a standby
 * without a promise may have missed the switchover that ended its epoch.
 */
export const pastWaivers = (rows: readonly RoleRow[]): Waiver[] =>
  rows.flatMap(({ incarnation, epoch, sealed, operation, switchoverStatus }) => {
    const isSealing = operation?.kind === 'to-standby' || operation?.kind === 'reopen';
    const isEnding = sealed !== null || (isSealing && switchoverStatus !== 'SWITCHING TO PRIMARY');
    return isEnding || epoch > 1
      ? { incarnation, epoch: isEnding ? epoch : epoch - 1, version: wholeEpoch }
      : [];
  });

/** The tenant has an automatic failover, or the rollback of one, to finish. */
export const isMidFailover = ({ operation }: RoleRow): boolean => operation?.automatic !== undefined;

/**
 * A late order may begin a failover after the root service has stopped looking for any. It never passes F2,
 * so the tenant itself repeats that step and the rollback.
 */
export const isUnconfirmed = (row: RoleRow): boolean =>
  isMidFailover(row) && (row.step === 'F2' || row.step === 'V1');

/** The other site may still take this tenant for its own, although it is or may become primary here. */
export function blocksReturn(row: RoleRow, peer: string): boolean {
  const { operation, fenced, unfenced, certificate } = row;
  if (operation?.kind === 'activate' || row.order?.from.site === peer) return true;
  if (fenced !== null || unfenced === null || certificate === null) return false;
  return certificate.automatic === true || presumedOpenerOf(row, certificate.oldEpoch) === peer;
}

/** As `blocksReturn`, but also for a failover that has no address at which to notify its old primary. */
export const mayUseRevocation = (row: RoleRow, peer: string): boolean =>
  blocksReturn(row, peer) || row.certificate?.lostTransactions === null;

/** An operator's failover replaces, or has replaced, a primary at the other site that is not fenced yet. */
export function replacesManually(row: RoleRow, peer: string): boolean {
  const { operation, certificate, order } = row;
  if (order !== undefined) return order.automatic === undefined && order.from.site === peer;
  if (operation?.kind !== 'activate') return blocksReturn(row, peer) && certificate?.automatic !== true;
  return (
    operation.automatic === undefined && operation.peer !== null && presumedOpenerOf(row, row.epoch) === peer
  );
}

/** As `blocksReturn`, but also for a failover that was forced past this site's own seal or fence. */
export const blocksAssurance = (row: RoleRow, peer: string): boolean =>
  blocksReturn(row, peer) || (row.fenced === null && row.unfenced?.site === peer);
