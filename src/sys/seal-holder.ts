/**
 * A seal is granted to a site, which may have several copies of the tenant, such as a delayed one. The site's
 * store applies these rules in the transaction that begins the second half, or cancels it. Pure.
 *
 * Must never let two copies at one site open on one seal, or one copy give back a seal on which another can
 * open (W1).
 */
import { ObError } from '../base/errors.ts';
import type { RoleRow } from '../role/row.ts';
import type { RowChange } from '../role/transition.ts';

const preparesOn = ({ switchoverStatus, operation }: RoleRow): string | undefined =>
  switchoverStatus === 'PREPARE SWITCHING TO PRIMARY' ? operation?.id : undefined;

type Change = Pick<RowChange, 'expected' | 'next'>;

/** Whether the change begins a second half, on a seal that this copy has not asked for. */
function beginsOnSeal({ expected, next: { operation } }: Change): boolean {
  const isSecondHalf = operation?.kind === 'to-primary' || operation?.kind === 'switchover';
  return isSecondHalf && operation.seal !== null && operation.id !== expected.operation?.id;
}

/** The switchover that the change cancels, if this copy has no part in it. */
const cancelsForSite = ({ expected, next }: Change): string | undefined =>
  next.cancelled.find(
    id =>
      !expected.cancelled.includes(id) &&
      id !== expected.operation?.id &&
      id !== expected.sealed?.operationId,
  );

/** Whether `sealRefusal` needs the rows of the site's other copies. */
export const concernsCopies = (change: Change): boolean =>
  beginsOnSeal(change) || cancelsForSite(change) !== undefined;

/** Why the other rows of the site forbid the change, or null. */
export function sealRefusal(change: Change, others: readonly RoleRow[]): ObError | null {
  const copies = others.filter(({ incarnation }) => incarnation === change.next.incarnation);
  if (beginsOnSeal(change)) return sealTaken(change.next, copies);
  const operation = cancelsForSite(change);
  return operation === undefined ? null : sealInUse(operation, copies);
}

/** The refusal if another copy has asked for the seal, opened on it or given it back. */
function sealTaken(row: RoleRow, copies: readonly RoleRow[]): ObError | null {
  const operation = preparesOn(row);
  const holder = copies.find(other =>
    [preparesOn(other), other.opening?.operationId, ...other.cancelled].includes(operation),
  );
  if (holder === undefined) return null;
  const nextStep = `This switchover belongs to ${holder.tenant}, another copy of the tenant at this site. See how it stands: obstandby history ${holder.tenant}`;
  return new ObError('OBS_ROLE_NOT_GRANTED', { operation, site: row.site, nextStep });
}

/**
 * The sealed site sends its cancellation to the copy that has logged in last, and takes the reply for that of
 * the whole site. A copy that has opened again since, or is failing over, no longer names the switchover.
 */
function sealInUse(operation: string, copies: readonly RoleRow[]): ObError | null {
  const mayOpen = (other: RoleRow): boolean =>
    other.operation?.kind !== 'reopen' &&
    !other.cancelled.includes(operation) &&
    [preparesOn(other), other.opening?.operationId].includes(operation);
  const holder = copies.find(
    other => mayOpen(other) || other.role === 'PRIMARY' || other.operation?.kind === 'activate',
  );
  if (holder === undefined) return null;
  const { tenant, site, role, switchoverStatus, epoch } = holder;
  return new ObError('OBS_ROLE_ROLLBACK_REFUSED', {
    operation,
    why: `the copy ${tenant} at site ${site} is ${role}, ${switchoverStatus}, in epoch ${epoch}`,
    nextStep: `Finish or roll back the role change at that site. See how it stands there: obstandby history ${tenant}`,
  });
}
