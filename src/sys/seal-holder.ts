/**
 * A seal is granted to a site, which may have several copies of the tenant, such as a delayed one. The site's
 * store applies this rule in the transaction that begins the second half. Pure.
 *
 * Must never let two copies at one site open on one seal (W1).
 */
import { ObError } from '../base/errors.ts';
import type { RoleRow } from '../role/row.ts';
import type { RowChange } from '../role/transition.ts';

const preparesOn = ({ switchoverStatus, operation }: RoleRow): string | undefined =>
  switchoverStatus === 'PREPARE SWITCHING TO PRIMARY' ? operation?.id : undefined;

/** Whether the change begins a second half, on a seal that this copy has not asked for. */
export function beginsOnSeal({
  expected,
  next: { operation },
}: Pick<RowChange, 'expected' | 'next'>): boolean {
  const isSecondHalf = operation?.kind === 'to-primary' || operation?.kind === 'switchover';
  return isSecondHalf && operation.seal !== null && operation.id !== expected.operation?.id;
}

/** The refusal if another copy has asked for the seal, opened on it or given it back. Otherwise null. */
export function sealTaken(row: RoleRow, others: readonly RoleRow[]): ObError | null {
  const operation = preparesOn(row);
  const holder = others.find(
    other =>
      other.incarnation === row.incarnation &&
      [preparesOn(other), other.opening?.operationId, ...other.cancelled].includes(operation),
  );
  if (holder === undefined) return null;
  const nextStep = `This switchover belongs to ${holder.tenant}, another copy of the tenant at this site. See how it stands: obstandby history ${holder.tenant}`;
  return new ObError('OBS_ROLE_NOT_GRANTED', { operation, site: row.site, nextStep });
}
