/**
 * Carries the promise of automatic failover across a switchover, so that either site can take over if the
 * other is lost.
 *
 * The target makes its first promise with the request for the seal, and opens with it. The sealed site has
 * the whole log, and is then a standby like any other that holds a promise (W44). The primary grants such a
 * seal as it makes it. No third site can then open, so its own promise stands without a waiver (W45). The
 * request for a cold tenant carries the same promise.
 *
 * Must never let a site open in another way before those promises are waived or the other site's lease is
 * revoked, or open on such a seal without the promise (X2).
 */
import { type RoleEpoch, roleEpoch } from '../../base/scalars.ts';
import type { EpochClaim } from '../ports.ts';
import { call, type Procedure, type RoleContext, type RoleSettings } from '../procedure.ts';
import { type FailoverPromise, protectionOf, type StandbyId, withoutPromise } from '../protection/record.ts';
import type { RoleRow, SealRecord } from '../row.ts';

/** What a target says of its promise in the request for the seal. */
export interface TargetPromise {
  readonly promisedIn?: string;
  readonly promisedBy?: string;
}

/** The enrolment in which a target promises: that in which it holds its primary's synchronous promise. */
export function enrolmentToPromiseIn(
  row: RoleRow,
  primary: string,
  { heldLease }: RoleSettings,
): string | undefined {
  return row.group === undefined && heldLease?.peer === primary ? synchronousEnrolmentOf(row) : undefined;
}

export function synchronousEnrolmentOf(row: RoleRow): string | undefined {
  const { promise } = protectionOf(row);
  return promise?.maxLagMs === 0 ? promise.enrolment : undefined;
}

/** `promisedEpoch`, or the epoch of an unanswered request for the cold tenant that came with a promise. */
export const lastPromisedEpoch = ({ promisedEpoch, handover }: RoleRow): RoleEpoch =>
  roleEpoch(Math.max(promisedEpoch ?? 0, handover?.promisedIn === undefined ? 0 : handover.epoch));

/**
 * Whether the primary's own promise is to the copy that asks for the seal. That copy may hold an outdated
 * promise, and the holder of the current one could then be promoted beside it.
 */
export function hasPromisedTo(
  row: RoleRow,
  site: string,
  { promisedIn, promisedBy }: TargetPromise,
): boolean {
  const { promise } = protectionOf(row);
  if (promise === undefined || promise.enrolment !== promisedIn) return false;
  return promise.standby.site === site && promise.standby.tenant === promisedBy;
}

/**
 * Call before a rollback or an operator's failover claims its epoch. The failover may still be rolled back,
 * so the waiver must cover no promise of the other site. Throws OBS_FAILOVER_NO_CONSENT.
 */
export function* waivePromisedEpoch(context: RoleContext): Procedure<void> {
  if (context.settings.isEnrolled !== true) return;
  const row = context.row();
  const { promisedEpoch, epoch, opening } = row;
  // The giver of a cold tenant is already in the taker's epoch.
  if (promisedEpoch === epoch && opening?.epoch !== epoch)
    yield* call('lease', 'waiveEpoch', roleEpoch(epoch - 1));
  const last = lastPromisedEpoch(row);
  if (last >= epoch) yield* call('lease', 'waiveEpoch', last, last !== opening?.epoch);
}

/** What a seal and the handover of a cold tenant have in common. */
type Ending = Pick<SealRecord, 'site' | 'epoch'> & { readonly promisedIn?: string | undefined };

/** Both sites derive the same promise. Its version is below that of every later one. */
export function promiseOn(seal: Ending, { site, tenant }: StandbyId): FailoverPromise | undefined {
  const { promisedIn: enrolment, epoch } = seal;
  if (enrolment === undefined) return undefined;
  return { enrolment, standby: { site, tenant }, maxLagMs: 0, epoch: roleEpoch(epoch + 1), version: 0 };
}

/** The change to either site's row as it enters the epoch that the target has opened on `seal`. */
export function withPromiseOn(seal: Ending, row: RoleRow): Pick<RoleRow, 'protection'> {
  const record = withoutPromise(protectionOf(row));
  const named = record.standby?.site === seal.site ? record.standby : null;
  const promise = promiseOn(seal, row.site === seal.site ? row : (named ?? { ...row, site: seal.site }));
  return promise === undefined ? {} : { protection: { ...record, promise } };
}

/** Whether this site made the claim itself, for a target that has promised. A failover may open above it. */
export function isPromisedClaim({ sealed, operation, site }: RoleRow, claim: EpochClaim): boolean {
  const seal = sealed ?? operation?.seal;
  return (
    seal?.promisedIn !== undefined &&
    seal.site === site &&
    claim.epoch === seal.epoch + 1 &&
    claim.operationId === seal.operationId &&
    claim.site === seal.target?.site
  );
}
