/**
 * The records of cold tenants, on the sys tenant's leader. Every change has a number, and a woken tenant
 * keeps an empty row, so readers follow the table with a cursor that outlasts a change of leader. Row 0 has
 * the `ColdSite`.
 *
 * Every leadership of a tenant begins with `removeForLeader`. A record is first stored as pending, and
 * confirmed only if its leader still held the lease after that. Any later leader therefore finds it, however
 * late a write arrives (Z1).
 */
import { closedScnMarginMs } from '../base/limits.ts';
import { type Scn, scn, type TenantId, tenantId } from '../base/scalars.ts';
import type { Clock } from '../platform/clock.ts';
import type { HeldLease } from '../role/protection/verdict.ts';
import type { RoleRow } from '../role/row.ts';
import { ArchivePromiseTable } from './archive-promise-table.ts';
import {
  type ColdArchive,
  type RestartCheckWaiver,
  type ColdContact,
  type ColdEntry,
  type ColdFlags,
  type ColdIntent,
  type ColdPage,
  type ColdRecord,
  type ColdSite,
  restartCheckWaiverOf,
  coldRoleOf,
  type WakeInfo,
} from './cold-record.ts';
import { insertHistory, type NewHistoryEvent } from './history-table.ts';
import { restartCheckWaiverMs } from './limits.ts';
import { OpenDecisions } from './open-decisions.ts';
import type { PolledQueries } from './polled-queries.ts';
import { replaceRoles } from './role-store.ts';
import type { Draft } from './sys-plan.ts';
import { coldVersion } from './sys-schema.ts';
import type { SysRow, SysSession } from './sys-session.ts';

/** Records in one page, and in one transaction. */
const pageRecordsMax = 500;
/** With its protection and long names, an entry has over 1 KB, and a page of changes must fit one message. */
const pageChangesMax = 250;
const contactSaveMs = 10_000;
const siteRow = 0;

const withRoles = 'SELECT c.*, r.row FROM __obs_cold c LEFT JOIN __obs_role r USING (tenant_id)';

type Named = Pick<ColdRecord, 'id' | 'number'>;

interface Stored {
  readonly record: ColdRecord;
  readonly row: RoleRow;
}

/** The note of a woken tenant's row. */
interface Woken extends RestartCheckWaiver {
  readonly time: number;
}

type Removed = Stored & { readonly note?: Woken | null };

export class ColdTable {
  /** They travel with the records, because they decide whether a cold tenant could open. */
  readonly decisions: OpenDecisions;
  readonly promises: ArchivePromiseTable;
  /** The root service keeps this current. It is not stored. */
  readonly archives: Record<string, ColdArchive> = {};
  /** The lease that the last poll of each paired site gave a cold standby. The root service updates this. */
  readonly leases = new Map<string | null, (row: RoleRow, record: ColdRecord) => HeldLease | null>();
  /**
   * When each paired site last polled this one. The previous leader may have answered such a poll as
   * late as `#since`.
   */
  readonly #askedAt = new Map<string, number>();
  readonly #since: number;
  readonly #session: SysSession;
  readonly #polled: Pick<PolledQueries, 'query'>;
  readonly #clock: Clock;
  /** Numbers begin here, so that a sys tenant that was put back does not use any twice. */
  readonly #firstNumber: number;
  #site: ColdSite = { run: 0, contacts: {} };
  #savedAt = Number.NEGATIVE_INFINITY;
  #closedScn = scn(0);

  constructor(session: SysSession, clock: Clock, polled: Pick<PolledQueries, 'query'> = session) {
    this.decisions = new OpenDecisions(session);
    this.promises = new ArchivePromiseTable(session);
    this.#session = session;
    this.#polled = polled;
    this.#clock = clock;
    this.#since = clock.now();
    this.#firstNumber = Math.floor(clock.wall() / 100);
  }

  /**
   * Call this first. Begins a new uptime period, unless the previous leader is known to have served just now.
   */
  async load(continuesUptimePeriod: boolean): Promise<void> {
    await this.decisions.load();
    await this.promises.load();
    const [first] = await this.#session.query('SELECT * FROM __obs_cold ORDER BY tenant_id LIMIT 1');
    if (first === undefined) return;
    if (Number(first['tenant_id']) === siteRow) this.#site = parsed<ColdSite>(first, 'note') ?? this.#site;
    if (continuesUptimePeriod) return;
    this.#site = await this.#session.change(async draft => {
      const site = { contacts: this.#site.contacts, run: await this.#nextNumber(draft) };
      saveSite(draft, site);
      return site;
    });
  }

  get site(): ColdSite {
    return this.#site;
  }

  /** Whether an earlier leader of the sys tenant stored the record. */
  isInherited({ number }: Named): boolean {
    return number < Math.max(this.#firstNumber, this.#site.run);
  }

  /** The head is read first. The query succeeds only within the lease, so its cold tenants were cold then. */
  async changes(after: number, peer: string | null = null): Promise<ColdPage> {
    if (peer !== null) this.#askedAt.set(peer, this.#clock.now());
    const { all: decisions } = this.decisions;
    const head = {
      ...this.#site,
      scn: this.#close(),
      archives: { ...this.archives },
      ...(decisions.length > 0 && { decisions }),
      ...(this.promises.all.length > 0 && { promised: this.promises.received }),
    };
    const sql = `${withRoles} WHERE change > ? ORDER BY change LIMIT ?`;
    const rows = await this.#polled.query(sql, after, pageChangesMax);
    const entries: ColdEntry[] = [];
    const gone: TenantId[] = [];
    for (const each of rows) {
      const [stored, id] = [storedOf(each), Number(each['tenant_id'])];
      if (stored !== null) entries.push(entryOf(stored, Number(each['change'])));
      else if (id !== siteRow) gone.push(tenantId(id));
    }
    const cursor = Number(rows.at(-1)?.['change'] ?? after);
    return { entries, gone, cursor, head: rows.length < pageChangesMax ? head : null };
  }

  /** Stores a pending record. Null if the role row has changed, or if the tenant has a record. */
  propose(intent: ColdIntent): Promise<ColdEntry | null> {
    // It reads the next number, which every other change of this table raises.
    return this.#session.batched(this.#proposeAll, intent, intent.id, { goesFirst: true });
  }

  readonly #proposeAll = async (
    draft: Draft,
    intents: readonly ColdIntent[],
  ): Promise<(ColdEntry | null)[]> => {
    const [first, roles] = await Promise.all([
      this.#nextNumber(draft),
      draft.query(
        `SELECT tenant_id, row FROM __obs_role LEFT JOIN __obs_cold USING (tenant_id)
       WHERE tenant_id IN (SELECT value FROM json_each(?)) AND record IS NULL`,
        JSON.stringify(intents.map(({ id }) => id)),
      ),
    ]);
    const rows = new Map(roles.map(each => [Number(each['tenant_id']), parsed<RoleRow>(each, 'row')]));
    const added: { id: TenantId; record: ColdRecord }[] = [];
    const entries = intents.map(intent => {
      const { id, revision } = intent;
      const row = rows.get(id);
      if (row?.revision !== revision) return null;
      rows.delete(id);
      const record = { ...intent, number: first + added.length, time: this.#clock.wall(), isPending: true };
      added.push({ id, record });
      return entryOf({ record, row }, record.number);
    });
    if (added.length === 0) return entries;
    this.#put(draft, added);
    draft.write('INSERT INTO __obs_version SELECT ? EXCEPT SELECT version FROM __obs_version', coldVersion);
    return entries;
  };

  /** Makes pending records stand. One whose role row has changed meanwhile is removed instead. */
  confirm(records: readonly Named[]): Promise<void> {
    return this.#change(records, ({ record, row }) =>
      record.isPending === true && row.revision !== record.revision ? null : { ...record, isPending: false },
    );
  }

  flag(records: readonly Named[], flags: Omit<ColdFlags, 'isPending'>): Promise<void> {
    return this.#change(records, ({ record }) => ({ ...record, ...flags }));
  }

  /** Removes records. Their tenants wake, with the whole restart check. */
  release(records: readonly Named[]): Promise<void> {
    return this.#change(records, () => null);
  }

  /** Those of the tenants whose records stand. */
  async standing(ids: readonly TenantId[]): Promise<Stored[]> {
    const pages: Stored[][] = [];
    for (let start = 0; start < ids.length; start += pageRecordsMax)
      pages.push(await read(this.#session, ids.slice(start, start + pageRecordsMax)));
    return pages.flat().filter(({ record }) => record.isPending !== true);
  }

  /**
   * Changes the role rows of those tenants whose records stand, in one transaction. Returns the new rows.
   * If a tenant changes or wakes meanwhile, the results of `change` are discarded and it is called again, so
   * only the returned rows show what was stored. The same transaction stores the events of `eventsOf`.
   */
  rewrite(
    ids: readonly TenantId[],
    change: (row: RoleRow, record: ColdRecord) => RoleRow | null,
    keepsRole = false,
    eventsOf: (
      changes: readonly (readonly [before: RoleRow, after: RoleRow])[],
    ) => NewHistoryEvent[] = () => [],
  ): Promise<RoleRow[]> {
    return this.#session.changeFor(ids, async draft => {
      const rows = new Map<TenantId, RoleRow>();
      const kept: ColdRecord[] = [];
      const changes: [RoleRow, RoleRow][] = [];
      for (const { record, row } of await read(draft, ids)) {
        const changed = record.isPending === true ? null : change(row, record);
        if (changed === null) continue;
        const revision = row.revision + 1;
        rows.set(record.id, { ...changed, revision });
        changes.push([row, changed]);
        if (keepsRole && record.revision === row.revision) kept.push({ ...record, revision });
      }
      replaceRoles(draft, rows);
      this.#replace(draft, kept);
      const events = eventsOf(changes);
      if (events.length > 0) insertHistory(draft, events);
      return [...rows.values()];
    });
  }

  /**
   * As `rewrite`, a page at a time, for changes of protection. These cost a primary no restart check.
   *
   * A new root service reviews all cold tenants, and usually changes none. The leaders of recovering tenants
   * would wait for each of those transactions, so a plain query first finds the rows that need one.
   */
  async reprotect(ids: readonly TenantId[], change: Parameters<ColdTable['rewrite']>[1]): Promise<RoleRow[]> {
    const rows: RoleRow[] = [];
    for (let start = 0; start < ids.length; start += pageRecordsMax) {
      const page = await this.standing(ids.slice(start, start + pageRecordsMax));
      const due = page.flatMap(({ row, record }) => (change(row, record) === null ? [] : record.id));
      if (due.length > 0) rows.push(...(await this.rewrite(due, change, true)));
    }
    return rows;
  }

  async has(id: TenantId): Promise<boolean> {
    const [row] = await this.#session.rowsOf('__obs_cold', id);
    return typeof row?.['record'] === 'string';
  }

  /** Removes the tenant's record, if it has one. Null if it has never been cold. */
  async removeForLeader(id: TenantId): Promise<WakeInfo | null> {
    const [row] = await this.#session.rowsOf('__obs_cold', id);
    if (row === undefined) return null;
    const removed = row['record'] === null ? undefined : await this.#session.batched(this.#wake, id, id);
    const woken =
      removed?.note ??
      (row['record'] === null && Number(row['change']) > this.#site.run && parsed<Woken>(row, 'note'));
    const isValid = woken && Math.abs(this.#clock.wall() - woken.time) <= restartCheckWaiverMs * 1_000;
    return {
      floor: this.#close(),
      run: this.#site.run,
      clearance: isValid ? woken : null,
      ...(removed && this.#protectionOf(removed)),
    };
  }

  /** Call once the removal is committed, so that no later site poll lists the record. */
  #protectionOf({ record, row }: Stored): Pick<WakeInfo, 'standby' | 'lease'> {
    const { peer: site, end, isPending, owes } = record;
    if (site === null || isPending === true || owes?.standby) return {};
    if (row.role !== 'PRIMARY') return { lease: this.leases.get(site)?.(row, record) ?? null };
    return { standby: { site, end, silentMs: this.#clock.now() - (this.#askedAt.get(site) ?? this.#since) } };
  }

  /** Call first in the plan that removes the tenant. */
  async forget(draft: Draft, id: TenantId): Promise<void> {
    await this.#wake(draft, [id]);
  }

  /** Call once the records that this site poll does not cover are removed or doubted. */
  async heard(peer: string, contact: Omit<ColdContact, 'run'>, hasRecords: boolean): Promise<void> {
    const { run, contacts } = this.#site;
    this.#site = { ...this.#site, contacts: { ...contacts, [peer]: { ...contact, run } } };
    const now = this.#clock.now();
    if (!hasRecords || now - this.#savedAt < contactSaveMs) return;
    this.#savedAt = now;
    await this.#session.changeFor([], draft => saveSite(draft, this.#site));
  }

  /** Call once the records that this archive shows as claimed are removed, and the unlisted ones flagged. */
  async noteChecked(key: string): Promise<void> {
    const { run, checked = [] } = this.#site;
    if (run === 0 || checked.includes(key)) return;
    this.#site = { ...this.#site, checked: [...checked, key] };
    await this.#session.changeFor([], draft => saveSite(draft, this.#site));
  }

  #close(): Scn {
    this.#closedScn = scn(Math.max(this.#closedScn, this.#clock.wall() - closedScnMarginMs * 1_000));
    return this.#closedScn;
  }

  /** Removes the tenants' records. A tenant that is named twice gets its record the first time. */
  readonly #wake = async (draft: Draft, ids: readonly TenantId[]): Promise<(Removed | undefined)[]> => {
    const removed = (await read(draft, ids)).map(({ record, row }) => {
      const waiver = restartCheckWaiverOf(record, this.#site);
      // It has not served in a role that it was given while it was cold.
      const hasServed = waiver.hasServed && row.revision === record.revision;
      const note =
        coldRoleOf(row).role === 'PRIMARY' ? { ...waiver, hasServed, time: this.#clock.wall() } : null;
      return { record, row, note };
    });
    this.#remove(draft, removed);
    return ids.map((id, at) =>
      ids.indexOf(id) === at ? removed.find(({ record }) => record.id === id) : undefined,
    );
  };

  /** Skips a record that is gone, or was replaced by that of a later cold period. */
  async #change(records: readonly Named[], change: (stored: Stored) => ColdRecord | null): Promise<void> {
    for (let start = 0; start < records.length; start += pageRecordsMax) {
      const numbers = new Map(
        records.slice(start, start + pageRecordsMax).map(each => [each.id, each.number]),
      );
      await this.#session.changeFor(numbers.keys(), async draft => {
        const changed: ColdRecord[] = [];
        const removed: Stored[] = [];
        for (const stored of await read(draft, [...numbers.keys()])) {
          if (numbers.get(stored.record.id) !== stored.record.number) continue;
          const next = change(stored);
          if (next === null) removed.push(stored);
          else changed.push(next);
        }
        this.#replace(draft, changed);
        this.#remove(draft, removed);
      });
    }
  }

  #replace(draft: Draft, records: readonly ColdRecord[]): void {
    const rows = records.map(record => ({ id: record.id, record }));
    if (rows.length > 0) this.#put(draft, rows);
  }

  /**
   * A standby keeps the last site poll that covered it as its last contact. The marker in `__obs_version`
   * goes with the last record.
   */
  #remove(draft: Draft, removed: readonly Removed[]): void {
    if (removed.length === 0) return;
    const ends = removed.flatMap(({ record: { id, peer, end, isPending }, row: { role, epoch } }) => {
      const contact = this.#site.contacts[peer ?? ''];
      if (role !== 'STANDBY' || isPending === true || contact === undefined) return [];
      return [[id, { lsn: end.lsn, scn: Math.max(end.scn, contact.scn), wall: contact.time, epoch }]];
    });
    if (ends.length > 0)
      draft.write(
        `INSERT INTO __obs_source_end SELECT value ->> 0, value ->> 1 FROM json_each(?) WHERE true
         ON CONFLICT DO UPDATE SET source_end = json_patch(source_end, excluded.source_end)
         WHERE source_end ->> 'wall' < excluded.source_end ->> 'wall'`,
        JSON.stringify(ends),
      );
    const rows = removed.map(({ record: { id }, note = null }) => ({ id, note }));
    this.#put(draft, rows);
    draft.write(
      'DELETE FROM __obs_version WHERE version = ? AND NOT EXISTS (SELECT 1 FROM __obs_cold WHERE record IS NOT NULL)',
      coldVersion,
    );
  }

  /** Numbers the changes from `#nextNumber` on. SQL does that, so different tenants do not conflict. */
  #put({ write }: Draft, rows: readonly { id: number; record?: ColdRecord; note?: Woken | null }[]): void {
    write(
      `INSERT OR REPLACE INTO __obs_cold
       SELECT value ->> 'id', max(?, (SELECT coalesce(max(change), 0) + 1 FROM __obs_cold)) + key,
         value ->> 'record', value ->> 'note'
       FROM json_each(?)`,
      this.#firstNumber,
      JSON.stringify(rows),
    );
  }

  async #nextNumber({ query }: Draft): Promise<number> {
    const [last] = await query('SELECT max(change) AS change FROM __obs_cold');
    return Math.max(this.#firstNumber, Number(last?.['change'] ?? 0) + 1);
  }
}

function parsed<Value>(row: SysRow | undefined, column: string): Value | null {
  const text = row?.[column];
  return typeof text === 'string' ? (JSON.parse(text) as Value) : null;
}

function storedOf(joined: SysRow): Stored | null {
  const record = parsed<ColdRecord>(joined, 'record');
  const row = record && parsed<RoleRow>(joined, 'row');
  return record && row && { record, row };
}

/** A page of entries must fit one message. */
const withoutHistory = ({ degraded: _degraded, ...rest }: NonNullable<RoleRow['protection']>) => rest;

const entryOf = ({ record, row }: Stored, change: number): ColdEntry => ({
  ...record,
  ...coldRoleOf(row),
  ...(row.protection && { protection: withoutHistory(row.protection) }),
  change,
});

/** Leaves out the tenants that have woken, so that a plan does not conflict with their role changes. */
async function read(reader: Pick<Draft, 'query'>, ids: readonly TenantId[]): Promise<Stored[]> {
  const rows = await reader.query(
    `${withRoles} WHERE tenant_id IN (SELECT value FROM json_each(?)) AND record IS NOT NULL`,
    JSON.stringify(ids),
  );
  return rows.flatMap(row => storedOf(row) ?? []);
}

function saveSite({ write }: Draft, site: ColdSite): void {
  write('INSERT OR REPLACE INTO __obs_cold VALUES (?, ?, NULL, ?)', siteRow, site.run, JSON.stringify(site));
}
