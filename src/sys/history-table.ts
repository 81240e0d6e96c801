/**
 * The cluster's event history in the sys tenant: audit records, leader changes, role changes and server
 * starts. Each module has its own retention, so a burst in one does not evict another's events. Degrades and
 * upgrades have a table of their own, which the root service writes.
 *
 * Some modules are *evidence*, which the root service also copies to the archive.
 */
import { degradeFoldMicros, historyPerModuleMax, unarchivedPerModuleMax } from '../base/limits.ts';
import { sysTenantId, type TenantId, tenantId } from '../base/scalars.ts';
import { historyPageMax } from './limits.ts';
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
export type HistoryRow = NewHistoryEvent & StoredHistoryEvent;

/** A null field matches every event. */
export interface HistoryQuery {
  readonly module: string | null;
  readonly tenant: string | null;
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  readonly beforeId: number | null;
  readonly limit: number;
}

const evidenceModules: readonly string[] = ['AUDIT', 'ROLE', 'DRILL', 'RESTORE'];
// The plus makes SQLite scan by id, which is the order that a page needs.
const isEvidence = `+module IN (${evidenceModules.map(module => `'${module}'`).join(', ')})`;

/** Adds events as part of another change. Call `HistoryTable.noteAdded` once that is committed. */
export function insertHistory({ write }: Draft, events: readonly NewHistoryEvent[]): void {
  write(
    `INSERT OR IGNORE INTO __obs_history (uuid, time, address, tenant_id, tenant, module, event, detail)
     SELECT value ->> 'uuid', value ->> 'time', value ->> 'address', value ->> 'tenantId', value ->> 'tenant',
       value ->> 'module', value ->> 'event', value -> 'detail'
     FROM json_each(?) ORDER BY key`,
    JSON.stringify(events),
  );
}

export class HistoryTable {
  /** Evidence with a higher id is not known to be archived, and is kept beyond its module's usual limit. */
  archivedId = 0;
  /** Grows whenever evidence has been added under this leader. */
  additions = 0;
  readonly #session: SysSession;

  constructor(session: SysSession) {
    this.#session = session;
  }

  async add(events: readonly NewHistoryEvent[]): Promise<void> {
    await this.#session.batched(this.#addAll, events, null);
    if (events.some(({ module }) => evidenceModules.includes(module))) this.noteAdded();
  }

  noteAdded(): void {
    this.additions += 1;
  }

  /** The latest time among the last page of evidence, or null if there is none. */
  async newestEvidence(): Promise<number | null> {
    const page = `SELECT time FROM __obs_history WHERE ${isEvidence} ORDER BY id DESC LIMIT ?`;
    const [row] = await this.#session.query(`SELECT max(time) AS time FROM (${page})`, historyPageMax);
    return row?.['time'] === null ? null : Number(row?.['time']);
  }

  /** The next page, in the order of the ids. Empty at the end. */
  evidenceAfter(id: number, since: number): Promise<HistoryRow[]> {
    return this.#page(id, 'time >= ?', since);
  }

  /** Leaves out the ids that no event has. */
  async uuidsOf(ids: readonly number[]): Promise<Map<number, string>> {
    const rows = await this.#among('id', ids);
    return new Map(rows.map(({ id, uuid }) => [Number(id), String(uuid)]));
  }

  /** Those of the uuids that the history has. */
  async known(uuids: readonly string[]): Promise<Set<string>> {
    return new Set((await this.#among('uuid', uuids)).map(({ uuid }) => String(uuid)));
  }

  /** Gives the evidence that contains `name` the tenant and the details that `change` returns. */
  async rewrite(name: string, change: (event: HistoryRow) => HistoryRow): Promise<void> {
    for (let after = 0, isFull = true; isFull;) {
      const rows = await this.#page(after, "instr(coalesce(tenant, '') || ' ' || detail, ?)", name);
      const changed = rows.map(change).filter((row, at) => row !== rows[at]);
      if (changed.length > 0)
        await this.#session.run(
          `UPDATE __obs_history SET tenant = value ->> 'tenant', detail = value -> 'detail'
           FROM json_each(?) WHERE uuid = value ->> 'uuid'`,
          JSON.stringify(changed),
        );
      [after, isFull] = [rows.at(-1)?.id ?? after, rows.length === historyPageMax];
    }
  }

  readonly #addAll = (draft: Draft, lists: readonly (readonly NewHistoryEvent[])[]): undefined[] => {
    const events = lists.flat();
    insertHistory(draft, events);
    const newest = 'SELECT id FROM __obs_history WHERE module = ? ORDER BY id DESC LIMIT 1 OFFSET ?';
    for (const module of new Set(events.map(each => each.module)))
      draft.write(
        `DELETE FROM __obs_history WHERE module = ?
         AND id <= min((${newest}), max(?, coalesce((${newest}), 0)))`,
        module,
        module,
        historyPerModuleMax,
        evidenceModules.includes(module) ? this.archivedId : Number.MAX_SAFE_INTEGER,
        module,
        unarchivedPerModuleMax,
      );
    return [];
  };

  async #page(after: number, condition: string, value: string | number): Promise<HistoryRow[]> {
    const sql = `SELECT * FROM __obs_history WHERE id > ? AND ${isEvidence} AND ${condition} ORDER BY id LIMIT ?`;
    const rows = await this.#session.query(sql, after, value, historyPageMax);
    return rows.map(row => ({ ...eventOf(row), uuid: String(row['uuid']) }));
  }

  async #among(column: 'id' | 'uuid', values: readonly (number | string)[]): Promise<SysRow[]> {
    const sql = `SELECT id, uuid FROM __obs_history WHERE ${column} IN (SELECT value FROM json_each(?))`;
    const rows: SysRow[] = [];
    for (let at = 0; at < values.length; at += historyPageMax)
      rows.push(...(await this.#session.query(sql, JSON.stringify(values.slice(at, at + historyPageMax)))));
    return rows;
  }
}

/** Newest first. */
export async function readHistory(session: SysSession, query: HistoryQuery): Promise<StoredHistoryEvent[]> {
  const rows = await session.query(
    `SELECT * FROM __obs_history WHERE id < ? AND module = coalesce(?, module)
     AND (tenant IS coalesce(?, tenant)
       OR event = 'COLD_PROMOTION' AND instr(' ' || (detail ->> 'changed') || ' ', ' ' || ? || ' '))
     AND time BETWEEN ? AND ? ORDER BY id DESC LIMIT ?`,
    query.beforeId ?? Number.MAX_SAFE_INTEGER,
    query.module,
    query.tenant,
    query.tenant,
    query.since ?? 0,
    query.until ?? Number.MAX_SAFE_INTEGER,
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
