/** Turns changes of a tenant's role row into events. */

import { sysTenantId } from '../../base/scalars.ts';
import { asPromoted } from '../../role/deferred.ts';
import { roleChangeKinds } from '../../role/history.ts';
import { isDegraded, protectionOf } from '../../role/protection/record.ts';
import type { RoleRow } from '../../role/row.ts';
import type { NewHistoryEvent } from '../../sys/history-table.ts';
import type { NewEvent } from './event-log.ts';
import { eventTextMax } from './limits.ts';

/** The detail `key` with the milliseconds from one time in microseconds to another, if the first is known. */
const span = (key: string, from: number | null | undefined, to: number): NewEvent['detail'] =>
  typeof from === 'number' ? { [key]: Math.max(0, Math.round((to - from) / 1_000)) } : {};

/** Most changes of the row are steps of an operation, and yield no event. */
export function roleEvents(before: RoleRow, after: RoleRow, now: number): NewEvent[] {
  const { tenant, role, epoch, fenced } = after;
  const events: NewEvent[] = [];
  if (fenced !== null && before.fenced === null)
    events.push({
      module: 'ROLE',
      event: 'FENCED',
      tenant,
      detail: { by: fenced.by.site, epoch: fenced.by.epoch },
    });
  const { kind, automatic } = after.operation ?? before.operation ?? {};
  // A new tenant is a standby until it first opens.
  if (role !== before.role && kind !== 'bootstrap') {
    const operation = kind === undefined ? null : roleChangeKinds[kind];
    const change = {
      from: before.role,
      to: role,
      epoch,
      operation,
      ...(automatic && { trigger: 'automatic' }),
    };
    const outage = role === 'PRIMARY' && span('outageMs', outageStart(before), now);
    events.push({ module: 'ROLE', event: 'ROLE_CHANGE', tenant, detail: { ...change, ...outage } });
  }
  return [...events, ...protectionEvents(before, after, now)];
}

/**
 * The earliest time from which the tenant of a standby that is about to open may have had no primary. Null if
 * this site cannot tell, as when another command has sealed the old primary.
 */
function outageStart({ operation, certificate, order }: RoleRow): number | null {
  if (operation?.kind === 'switchover')
    return operation.seal?.operationId === operation.id ? operation.startTime : null;
  // The outage of a tenant that could stay cold has ended with its order, perhaps days before this wake.
  if (operation?.kind !== 'activate' || order?.isArchived === true) return null;
  return certificate?.lastContact ?? null;
}

/**
 * The cold tenants that one transaction promotes share as few events as their names need. Each has the
 * longest of the transaction's outages.
 */
export function coldPromotionEvents(
  changes: readonly (readonly [before: RoleRow, after: RoleRow])[],
  address: string,
  time: number,
): NewHistoryEvent[] {
  const promoted = changes.flatMap(([before, after]) => {
    if (asPromoted(before).role === 'PRIMARY' || asPromoted(after).role !== 'PRIMARY') return [];
    const { tenant, order } = after;
    const request = order ?? before.handover;
    return { tenant, order, id: request?.id, start: order === undefined ? request?.time : order.heardAt };
  });
  const [first] = promoted;
  if (first === undefined) return [];
  const starts = promoted.flatMap(({ start }) => start ?? []);
  const parts: string[][] = [];
  for (const { tenant } of promoted) {
    const last = parts.at(-1);
    if (last !== undefined && [...last, tenant].join(' ').length <= eventTextMax) last.push(tenant);
    else parts.push([tenant]);
  }
  const detail = {
    operation: first.order === undefined ? 'switchover' : 'failover',
    ...(first.order?.automatic && { trigger: 'automatic' }),
    ...span('outageMs', starts.length === promoted.length ? Math.min(...starts) : null, time),
  };
  const event = { module: 'ROLE', event: 'COLD_PROMOTION', tenantId: sysTenantId, tenant: null };
  return parts.map((names, index) => ({
    uuid: `promotion ${first.id} ${time} ${index}`,
    time,
    address,
    ...event,
    detail: { tenants: names.length, changed: names.join(' '), ...detail },
  }));
}

function protectionEvents(before: RoleRow, after: RoleRow, now: number): NewEvent[] {
  const [was, is] = [protectionOf(before), protectionOf(after)];
  const event = (name: string, detail: NewEvent['detail']): NewEvent[] => [
    { module: 'ROLE', event: name, tenant: after.tenant, detail },
  ];
  const ended = isDegraded(was) && !isDegraded(is) && span('unprotectedMs', was.degraded.at(-1)?.from, now);
  if (was.mode !== is.mode) return event('PROTECTION_MODE', { from: was.mode, to: is.mode, ...ended });
  if (isDegraded(was) === isDegraded(is)) return [];
  return event(isDegraded(is) ? 'PROTECTION_DEGRADED' : 'PROTECTION_RESTORED', {
    standby: is.standby?.site ?? null,
    ...ended,
  });
}
