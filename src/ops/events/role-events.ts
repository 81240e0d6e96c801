/** Turns changes of a tenant's role row into events. */

import { roleChangeKinds } from '../../role/history.ts';
import { isDegraded, protectionOf } from '../../role/protection/record.ts';
import type { RoleRow } from '../../role/row.ts';
import type { NewEvent } from './event-log.ts';

/** Most changes of the row are steps of an operation, and yield no event. */
export function roleEvents(before: RoleRow, after: RoleRow): NewEvent[] {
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
    events.push({
      module: 'ROLE',
      event: 'ROLE_CHANGE',
      tenant,
      detail: { from: before.role, to: role, epoch, operation, ...(automatic && { trigger: 'automatic' }) },
    });
  }
  return [...events, ...protectionEvents(before, after)];
}

function protectionEvents(before: RoleRow, after: RoleRow): NewEvent[] {
  const [was, is] = [protectionOf(before), protectionOf(after)];
  const event = (name: string, detail: NewEvent['detail']): NewEvent[] => [
    { module: 'ROLE', event: name, tenant: after.tenant, detail },
  ];
  if (was.mode !== is.mode) return event('PROTECTION_MODE', { from: was.mode, to: is.mode });
  if (isDegraded(was) === isDegraded(is)) return [];
  return event(isDegraded(is) ? 'PROTECTION_DEGRADED' : 'PROTECTION_RESTORED', {
    standby: is.standby?.site ?? null,
  });
}
