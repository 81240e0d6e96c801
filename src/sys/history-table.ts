/**
 * The cluster's event history in the sys tenant: audit records, leader changes, role changes and server
 * starts. Each module has its own retention, so a burst in one does not evict another's events. Degrades and
 * upgrades have a table of their own, which the root service writes.
 */
import { degradeFoldMicros, historyPerModuleMax } from '../base/limits.ts';
import { sysTenantId, type TenantId, tenantId } from '../base/scalars.ts';
import type { Draft } from './sys-plan.ts';
import type { SysRow, SysSession } from './sys-session.ts';

export interface HistoryEvent {
  readonly time: number;
  readonly address: string;
  readonly tenantId: TenantId;
  /** The tenant's name at that time, or null if the event is not about one tenant. */
  readonly tenant: string | null;
  readonly module: string;
  readonly event: string;
  readonly detail: Readonly<Record<string, string | number | null>>;
}

/** An event that is sent twice is stored once, because of `uuid`. */
export type NewHistoryEvent = HistoryEvent & { readonly uuid: string };
export type StoredHistoryEvent = HistoryEvent & { readonly id: number };

/** A null field matches every event. */
export interface HistoryQuery {
  readonly module: string | null;
  readonly tenant: string | null;
  readonly beforeId: number | null;
  readonly limit: number;
}

export function insertHistory({ write }: Draft, lists: readonly (readonly NewHistoryEvent[])[]): undefined[] {
  const events = lists.flat();
  write(
    `INSERT OR IGNORE INTO __obs_history (uuid, time, address, tenant_id, tenant, module, event, detail)
     SELECT value ->> 'uuid', value ->> 'time', value ->> 'address', value ->> 'tenantId', value ->> 'tenant',
       value ->> 'module', value ->> 'event', value -> 'detail'
     FROM json_each(?) ORDER BY key`,
    JSON.stringify(events),
  );
  for (const module of new Set(events.map(each => each.module)))
    write(
      `DELETE FROM __obs_history WHERE module = ?
       AND id <= (SELECT id FROM __obs_history WHERE module = ? ORDER BY id DESC LIMIT 1 OFFSET ?)`,
      module,
      module,
      historyPerModuleMax,
    );
  return [];
}

/** Newest first. */
export async function readHistory(session: SysSession, query: HistoryQuery): Promise<StoredHistoryEvent[]> {
  const rows = await session.query(
    `SELECT * FROM __obs_history WHERE id < ? AND module = coalesce(?, module) AND tenant IS coalesce(?, tenant)
     ORDER BY id DESC LIMIT ?`,
    query.beforeId ?? Number.MAX_SAFE_INTEGER,
    query.module,
    query.tenant,
    query.limit,
  );
  return rows.map(eventOf);
}

/**
 * Degrades and upgrades, newest first. A server that fails is degraded in all its tenants at about the same
 * time. Those events are folded into one, with the count in `detail.tenants`.
 */
export async function readDegrades(session: SysSession, query: HistoryQuery): Promise<StoredHistoryEvent[]> {
  const rows = await session.query(
    `SELECT * FROM (
       SELECT max(id) AS id, time, address, tenant_id, tenant, module, event, detail, count(DISTINCT tenant_id) AS tenants
       FROM (SELECT e.*, iif(e.tenant_id = ${sysTenantId}, 'sys', t.name) AS tenant
             FROM __obs_server_event e LEFT JOIN __obs_tenant t ON t.id = e.tenant_id)
       WHERE module = coalesce(?, module) AND tenant IS coalesce(?, tenant)
       GROUP BY event, detail ->> 'replica', CAST(time / ? AS INTEGER))
     WHERE id < ? ORDER BY id DESC LIMIT ?`,
    query.module,
    query.tenant,
    degradeFoldMicros,
    query.beforeId ?? Number.MAX_SAFE_INTEGER,
    query.limit,
  );
  return rows.map(row => {
    const [event, tenants] = [eventOf(row), Number(row['tenants'])];
    if (tenants === 1) return event;
    return { ...event, tenantId: sysTenantId, tenant: null, detail: { ...event.detail, tenants } };
  });
}

const eventOf = (row: SysRow): StoredHistoryEvent => ({
  id: Number(row['id']),
  time: Number(row['time']),
  address: String(row['address']),
  tenantId: tenantId(Number(row['tenant_id'])),
  tenant: row['tenant'] === null ? null : String(row['tenant']),
  module: String(row['module']),
  event: String(row['event']),
  detail: JSON.parse(String(row['detail'])) as HistoryEvent['detail'],
});
