/**
 * The root service's tables on the sys tenant's leader. Credentials are encrypted before they get here.
 * Results have the guarantees of the sys tenant's engine: reads return only while the log's lease is valid,
 * and writes only once committed.
 */
import { must } from '../base/assert.ts';
import { coalesced } from '../base/coalesced.ts';
import { ObError } from '../base/errors.ts';
import { followersMax, sysEventsMax } from '../base/limits.ts';
import type { LogPosition } from '../base/log-access.ts';
import { type TenantId, tenantId, wallMicros } from '../base/scalars.ts';
import { type Clock, nodeClock } from '../platform/clock.ts';
import type { RoleStore } from '../role/ports.ts';
import type { RoleRow } from '../role/row.ts';
import type { JournalEntry, StepId } from '../role/steps.ts';
import type { SecretBox } from '../rpc/secret-box.ts';
import type { TenantEngine } from '../tenant/engine.ts';
import {
  ArchiveIdTable,
  type ArchiveUsers,
  type StoredArchiveId,
  type TenantDestination,
} from './archive-id-table.ts';
import { FailedStoreTable, type StoreFailure } from './failed-store-table.ts';
import type { ArchivePromises } from '../role/fencing/archive-promise.ts';
import { ColdTable } from './cold-table.ts';
import {
  type HistoryQuery,
  HistoryTable,
  type NewHistoryEvent,
  readDegrades,
  readHistory,
  type StoredHistoryEvent,
} from './history-table.ts';
import { type PastFailoverRow, readPastFailovers } from './past-failover-table.ts';
import { followerRoutes, isSameLogin, routeFromJson, routeToJson } from './peer-route.ts';
import { excusedFor } from './open-decisions.ts';
import { PolledQueries } from './polled-queries.ts';
import { markGroups, SysRoleStore, unmarkGroups } from './role-store.ts';
import type { Draft } from './sys-plan.ts';
import {
  coldVersion,
  enrolledVersion,
  groupsVersion,
  sysAdditions,
  sysMigrations,
  tenantTables,
} from './sys-schema.ts';
import { type SysRow, SysSession } from './sys-session.ts';
import type {
  KnownFollower,
  RoleSummary,
  StoredArchiveDest,
  StoredEvent,
  StoredFollower,
  StoredRestoreSource,
  StoredSourceEnd,
  StoredTenant,
  SysStore,
  TenantStartState,
} from './sys-store.ts';
import { deleteToken, insertToken, readTokens, type StoredToken } from './token-table.ts';

const firstUserTenant = 1002;
const roleSummariesMax = 1_000;
const sourceEndsPerWriteMax = 500;

export class SysTables implements SysStore {
  readonly cold: ColdTable;
  readonly failedStores: FailedStoreTable;
  readonly historyTable: HistoryTable;
  readonly #archiveIds: ArchiveIdTable;
  readonly #session: SysSession;
  readonly #polled: PolledQueries;
  /**
   * Every request to another site first reads its credentials. That read must not queue behind other tenants'
   * role changes.
   */
  readonly #followerReads: SysSession;
  /**
   * When a source fails, all its standbys store their last contact at once. Its restart checks must not queue
   * behind those writes.
   */
  readonly #sourceEnds: SysSession;
  readonly #storeSourceEnds = coalesced(async (ends: readonly (readonly [TenantId, string])[]) => {
    await this.#sourceEnds.run(
      `INSERT OR REPLACE INTO __obs_source_end (tenant_id, source_end)
       SELECT value ->> 0, value ->> 1 FROM json_each(?) ORDER BY key`,
      JSON.stringify(ends),
    );
  }, sourceEndsPerWriteMax);
  readonly #isEnrolled = coalesced<null, boolean>(async () => {
    const rows = await this.#session.query('SELECT 1 FROM __obs_version WHERE version = ?', enrolledVersion);
    return rows.length > 0;
  }, Number.POSITIVE_INFINITY);
  readonly #box: SecretBox;
  /** Caches the stored routes, so that not every login of a standby causes a write. */
  readonly #knownFollowers = new Map<string, string>();

  private constructor(
    session: SysSession,
    engine: TenantEngine,
    box: SecretBox,
    cold: ColdTable,
    polled: PolledQueries,
    clock: Clock,
  ) {
    this.#archiveIds = new ArchiveIdTable(session, clock, () => this.#destinations());
    this.failedStores = new FailedStoreTable(session);
    this.historyTable = new HistoryTable(session);
    this.#polled = polled;
    this.cold = cold;
    this.#followerReads = new SysSession(engine);
    this.#sourceEnds = new SysSession(engine);
    this.#session = session;
    this.#box = box;
  }

  /** Opens the tables, bringing them to this version. Throws OBS_SERVER_FORMAT_NEWER. */
  static async open(
    engine: TenantEngine,
    box: SecretBox,
    clock: Clock = nodeClock,
    continuesUptimePeriod = false,
    holdsLease: () => boolean = () => false,
  ): Promise<SysTables> {
    const session = new SysSession(engine);
    await session.run('CREATE TABLE IF NOT EXISTS __obs_version (version INTEGER NOT NULL)');
    const [row] = await session.query(
      'SELECT max(version) AS version FROM __obs_version WHERE version NOT IN (?, ?, ?)',
      enrolledVersion,
      groupsVersion,
      coldVersion,
    );
    const version = Number(row?.['version'] ?? 0);
    if (version > sysMigrations.length) {
      throw new ObError('OBS_SERVER_FORMAT_NEWER', {
        path: 'the sys tenant',
        found: version,
        known: sysMigrations.length,
      });
    }
    for (let step = version; step < sysMigrations.length; step += 1) {
      await session.transaction(async statements => {
        for (const sql of must(sysMigrations[step], 'a migration')) await statements.run(sql);
        await statements.run('INSERT INTO __obs_version (version) VALUES (?)', step + 1);
      });
    }
    for (const sql of await session.withoutExisting(sysAdditions)) await session.run(sql);
    const polled = new PolledQueries({ session, engine, clock, holdsLease });
    const cold = new ColdTable(session, clock, polled);
    await cold.load(continuesUptimePeriod);
    const tables = new SysTables(session, engine, box, cold, polled, clock);
    await tables.#archiveIds.load();
    await tables.failedStores.load();
    return tables;
  }

  async close(): Promise<void> {
    await Promise.all([this.#session.close(), this.#followerReads.close(), this.#sourceEnds.close()]);
  }

  // --- tenants ---

  async tenants(ids?: readonly TenantId[]): Promise<StoredTenant[]> {
    return (await this.#session.tenantRows('__obs_tenant', ids, 'id')).map(storedTenant);
  }

  async addTenant(tenant: Omit<StoredTenant, 'id' | 'status'>): Promise<StoredTenant> {
    return this.#session.change(async ({ query, write }) => {
      const [taken] = await query('SELECT * FROM __obs_tenant WHERE name = ?', tenant.name);
      // A repeat of a call whose answer was lost.
      const isOwn = taken?.['incarnation'] === tenant.incarnation && taken['status'] === 'CREATING';
      if (taken !== undefined && isOwn) return storedTenant(taken);
      if (taken !== undefined) throw new ObError('OBS_SERVER_TENANT_EXISTS', { tenant: tenant.name });
      // This is not max(id). A dropped tenant's id is never reused, as its directory may not be removed yet.
      const [last] = await query("SELECT seq AS id FROM sqlite_sequence WHERE name = '__obs_tenant'");
      const id = tenantId(Math.max(firstUserTenant, Number(last?.['id'] ?? 0) + 1));
      write(
        "INSERT INTO __obs_tenant (id, name, incarnation, status, create_time, page_bytes) VALUES (?, ?, ?, 'CREATING', ?, ?)",
        id,
        tenant.name,
        tenant.incarnation,
        tenant.createTime,
        tenant.pageBytes,
      );
      return { ...tenant, id, status: 'CREATING' };
    });
  }

  async updateTenant(
    id: TenantId,
    change: Pick<StoredTenant, 'status' | 'incarnation' | 'pageBytes'>,
  ): Promise<void> {
    await this.#session.run(
      'UPDATE __obs_tenant SET status = ?, incarnation = ?, page_bytes = ? WHERE id = ?',
      change.status,
      change.incarnation,
      change.pageBytes,
      id,
    );
  }

  async removeTenant(id: TenantId): Promise<void> {
    await this.#session.change(async draft => {
      await this.cold.forget(draft, id);
      for (const table of tenantTables) {
        draft.write(`DELETE FROM ${table} WHERE ${table === '__obs_tenant' ? 'id' : 'tenant_id'} = ?`, id);
      }
      unmarkGroups(draft);
    });
  }

  // --- roles ---

  async insertRole(id: TenantId, row: RoleRow): Promise<void> {
    await this.#session.change(draft => {
      draft.write(
        'INSERT OR REPLACE INTO __obs_role (tenant_id, revision, role, switchover_status, epoch, step, row) VALUES (?, ?, ?, ?, ?, ?, ?)',
        id,
        row.revision,
        row.role,
        row.switchoverStatus,
        row.epoch,
        row.step,
        JSON.stringify(row),
      );
      if (row.group !== undefined) markGroups(draft);
    });
  }

  role(id: TenantId): Promise<RoleRow> {
    return this.roleStore(id, () => {}).load();
  }

  async roleSummaries(after: TenantId): Promise<readonly RoleSummary[]> {
    const rows = await this.#session.query(
      `SELECT tenant_id, role, switchover_status, row ->> '$.protection.mode' AS mode, row ->> '$.group.name' AS grp
       FROM __obs_role WHERE tenant_id > ? ORDER BY tenant_id LIMIT ?`,
      after,
      roleSummariesMax,
    );
    return rows.map(row => ({
      id: tenantId(Number(row['tenant_id'])),
      role: row['role'] as RoleRow['role'],
      switchoverStatus: row['switchover_status'] as RoleRow['switchoverStatus'],
      isProtected: (row['mode'] ?? 'maximum-performance') !== 'maximum-performance' || row['grp'] !== null,
    }));
  }

  /** Those of the tenants with these incarnations that are primary, or have decided to become so. */
  async primariesOf(
    incarnations: readonly string[],
  ): Promise<{ id: TenantId; incarnation: string; epoch: number }[]> {
    const rows = await this.#session.query(
      `SELECT id, incarnation, coalesce(row ->> '$.order.epoch', epoch) AS epoch
       FROM __obs_tenant JOIN __obs_role ON id = tenant_id
       WHERE (role = 'PRIMARY' OR switchover_status = 'SWITCHING TO PRIMARY' OR row ->> '$.order.isDecided')
         AND incarnation IN (SELECT value FROM json_each(?))`,
      JSON.stringify(incarnations),
    );
    return rows.map(row => ({
      id: tenantId(Number(row['id'])),
      incarnation: String(row['incarnation']),
      epoch: Number(row['epoch']),
    }));
  }

  roleStore(id: TenantId, onStep: (step: StepId) => void): RoleStore {
    return new SysRoleStore(this.#session, id, onStep);
  }

  latestRoleJournals(id: TenantId): Promise<readonly JournalEntry[]> {
    return new SysRoleStore(this.#session, id, () => {}).latestJournals();
  }

  async startState(id: TenantId, leads = false): Promise<TenantStartState> {
    const wakeInfo = leads ? await this.cold.removeForLeader(id) : null;
    const [row, [source], [end], archiveDest, isEnrolled] = await Promise.all([
      this.role(id),
      this.#session.rowsOf('__obs_restore_source', id),
      this.#sourceEnds.rowsOf('__obs_source_end', id),
      this.archiveDest(id),
      this.#isEnrolled(null),
    ]);
    return {
      ...(isEnrolled ? { needsLease: true } : {}),
      ...(row.group === undefined ? {} : { isMember: true }),
      ...(wakeInfo && { thaw: wakeInfo }),
      excused: excusedFor(this.cold.decisions.all, id),
      ...(!leads && (await this.cold.has(id)) && { isCold: true }),
      epoch: row.epoch,
      recoveryUntilScn: row.recoveryUntilScn,
      restoreSource: source === undefined ? null : this.#openSource(id, source),
      sourceEnd: end === undefined ? null : (JSON.parse(String(end['source_end'])) as StoredSourceEnd),
      archiveDest,
    };
  }

  // --- sources, destinations, followers ---

  archivePromises(): Promise<readonly ArchivePromises[]> {
    return Promise.resolve(this.cold.promises.all);
  }

  setRestoreSource(id: TenantId, source: StoredRestoreSource | null): Promise<void> {
    const json =
      source && JSON.stringify({ ...source, service: source.service && routeToJson(source.service) });
    const hex = json && Buffer.from(this.#box.seal(json, `source ${id}`)).toString('hex');
    return this.#session.batched(storeSources, [id, hex], id);
  }

  setSourceEnd(id: TenantId, end: StoredSourceEnd): Promise<void> {
    return this.#storeSourceEnds([id, JSON.stringify(end)]);
  }

  async archiveDest(id: TenantId): Promise<StoredArchiveDest | null> {
    const [row] = await this.#session.rowsOf('__obs_archive_dest', id);
    return row ? this.#openDest(id, row) : null;
  }

  /** The enabled archive locations of the tenants that are not settled standbys, apart from `except`. */
  async primaryArchives(except: readonly TenantId[]): Promise<{ id: TenantId; location: string }[]> {
    const rows = await this.#session.query(
      `SELECT tenant_id, sealed FROM __obs_role JOIN __obs_archive_dest USING (tenant_id)
       WHERE tenant_id NOT IN (SELECT value FROM json_each(?))
         AND NOT (role = 'STANDBY' AND switchover_status = 'NORMAL') ORDER BY tenant_id`,
      JSON.stringify(except),
    );
    return rows.flatMap(row => {
      const id = tenantId(Number(row['tenant_id']));
      const { location, enabled } = this.#openDest(id, row);
      return enabled ? { id, location } : [];
    });
  }

  archiveId(place: string): Promise<StoredArchiveId | null> {
    return Promise.resolve(this.#archiveIds.get(place));
  }

  archiveIds(first: readonly string[]): Promise<StoredArchiveId[]> {
    return Promise.resolve(this.#archiveIds.shared(first));
  }

  offerArchiveId(offered: StoredArchiveId): Promise<StoredArchiveId> {
    return this.#archiveIds.offer(offered);
  }

  archiveUsers(place: string): Promise<ArchiveUsers> {
    return this.#archiveIds.users(place);
  }

  storeFailure(place: string): Promise<StoreFailure | null> {
    return Promise.resolve(this.failedStores.get(place));
  }

  addStoreFailure(failure: StoreFailure): Promise<void> {
    return this.failedStores.add(failure);
  }

  clearStoreFailure(place: string): Promise<boolean> {
    return this.failedStores.remove(place);
  }

  /** Skips the tenants that have a destination, or no longer exist. */
  async addArchiveDests(dests: readonly (readonly [TenantId, StoredArchiveDest])[]): Promise<void> {
    if (dests.length === 0) return;
    const rows = dests.map(([id, dest]) => [
      id,
      Buffer.from(this.#box.seal(JSON.stringify(dest), `archive ${id}`)).toString('hex'),
    ]);
    await this.#session.run(
      `INSERT INTO __obs_archive_dest SELECT value ->> 0, unhex(value ->> 1) FROM json_each(?)
       WHERE value ->> 0 IN (SELECT id FROM __obs_tenant) ON CONFLICT DO NOTHING`,
      JSON.stringify(rows),
    );
  }

  async setArchiveDest(id: TenantId, dest: StoredArchiveDest | null): Promise<void> {
    if (dest === null) {
      await this.#session.run('DELETE FROM __obs_archive_dest WHERE tenant_id = ?', id);
      return;
    }
    const sealed = this.#box.seal(JSON.stringify(dest), `archive ${id}`);
    await this.#session.run(
      'INSERT OR REPLACE INTO __obs_archive_dest (tenant_id, sealed) VALUES (?, ?)',
      id,
      sealed,
    );
  }

  async setArchiveFork(id: TenantId, forkedAt: LogPosition): Promise<void> {
    const [row] = await this.#session.rowsOf('__obs_archive_dest', id);
    if (row === undefined) return;
    await this.#session.run(
      'UPDATE __obs_archive_dest SET sealed = ? WHERE tenant_id = ? AND sealed = ?',
      this.#box.seal(JSON.stringify({ ...this.#openDest(id, row), forkedAt }), `archive ${id}`),
      id,
      bytesOf(row),
    );
  }

  async followers(id: TenantId): Promise<KnownFollower[]> {
    const rows = await this.#followerReads.rowsOf('__obs_follower', id);
    return rows.map(row => {
      const site = String(row['site']);
      const json: unknown = JSON.parse(this.#box.open(bytesOf(row), `follower ${id} ${site}`));
      return { site, address: String(row['address']), ...followerRoutes(json) };
    });
  }

  async rememberFollower(id: TenantId, follower: StoredFollower): Promise<void> {
    const { site, address, route } = follower;
    const json = JSON.stringify(routeToJson(route));
    const key = `${id} ${site}`;
    if (this.#knownFollowers.get(key) === json) return;
    const before = (await this.followers(id)).find(each => each.site === site);
    const isKnown = before !== undefined && isSameLogin(before.route, route);
    const former = (isKnown ? before.former : before?.route) ?? null;
    const routes =
      former === null ? json : JSON.stringify({ ...routeToJson(route), former: routeToJson(former) });
    // Every standby logs in again after a leader change, and a new leader of the sys tenant has no cache.
    if (before?.address === address && JSON.stringify(routeToJson(before.route)) === json) {
      this.#knownFollowers.set(key, json);
      return;
    }
    // A restart check asks every standby, so their number is bounded. A known one stays, since it may have
    // been promoted.
    const stored = await this.#session.runFor(
      id,
      `INSERT OR REPLACE INTO __obs_follower (tenant_id, site, address, sealed) SELECT ?, ?, ?, ?
       WHERE EXISTS (SELECT 1 FROM __obs_follower WHERE tenant_id = ? AND site = ?)
       OR (SELECT count(*) FROM __obs_follower WHERE tenant_id = ?) < ?`,
      id,
      site,
      address,
      this.#box.seal(routes, `follower ${key}`),
      id,
      site,
      id,
      followersMax,
    );
    if (stored === 0) throw new ObError('OBS_SERVER_FOLLOWERS_FULL', { site, count: followersMax });
    this.#knownFollowers.set(key, json);
  }

  async forgetFollower(id: TenantId, site: string): Promise<boolean> {
    this.#knownFollowers.delete(`${id} ${site}`);
    return (
      (await this.#session.run('DELETE FROM __obs_follower WHERE tenant_id = ? AND site = ?', id, site)) > 0
    );
  }

  // --- events ---

  addEvent(id: TenantId, event: StoredEvent): Promise<void> {
    return this.#session.batched(insertEvents, { ...event, id }, null);
  }

  async events(id: TenantId): Promise<StoredEvent[]> {
    const rows = await this.#session.query('SELECT * FROM __obs_event WHERE tenant_id = ? ORDER BY id', id);
    return rows.map(row => ({
      time: wallMicros(Number(row['time'])),
      module: String(row['module']),
      event: String(row['event']),
      detail: JSON.parse(String(row['detail'])) as StoredEvent['detail'],
    }));
  }

  addHistory(events: readonly NewHistoryEvent[]): Promise<void> {
    return this.historyTable.add(events);
  }

  history(query: HistoryQuery): Promise<StoredHistoryEvent[]> {
    return readHistory(this.#session, query);
  }

  degrades(query: HistoryQuery): Promise<StoredHistoryEvent[]> {
    return readDegrades(this.#session, query);
  }

  pastFailovers(afterId: number): Promise<PastFailoverRow[]> {
    return readPastFailovers(this.#session, afterId);
  }

  // --- API tokens ---

  apiTokens(): Promise<StoredToken[]> {
    return readTokens(this.#polled);
  }

  addApiToken(token: StoredToken): Promise<void> {
    return insertToken(this.#session, token);
  }

  removeApiToken(hash: string): Promise<void> {
    return deleteToken(this.#session, hash);
  }

  async #destinations(): Promise<TenantDestination[]> {
    const rows = await this.#session.query(
      `SELECT id, incarnation, role, sealed FROM __obs_tenant JOIN __obs_archive_dest ON id = __obs_archive_dest.tenant_id
       JOIN __obs_role ON id = __obs_role.tenant_id ORDER BY id`,
    );
    return rows.map(row => {
      const { location, enabled } = this.#openDest(tenantId(Number(row['id'])), row);
      const isArchiving = enabled && row['role'] === 'PRIMARY';
      return { incarnation: String(row['incarnation']), location, isArchiving };
    });
  }

  #openDest(id: TenantId, row: SysRow): StoredArchiveDest {
    return JSON.parse(this.#box.open(bytesOf(row), `archive ${id}`)) as StoredArchiveDest;
  }

  #openSource(id: TenantId, row: SysRow): StoredRestoreSource {
    const stored = JSON.parse(this.#box.open(bytesOf(row), `source ${id}`)) as StoredRestoreSource & {
      service: unknown;
    };
    return { ...stored, service: stored.service === null ? null : routeFromJson(stored.service) };
  }
}

const bytesOf = (row: SysRow): Uint8Array => row['sealed'] as Uint8Array;

const storedTenant = (row: SysRow): StoredTenant => ({
  id: tenantId(Number(row['id'])),
  name: String(row['name']),
  incarnation: String(row['incarnation']),
  status: String(row['status']) as StoredTenant['status'],
  createTime: wallMicros(Number(row['create_time'])),
  pageBytes: Number(row['page_bytes']),
});

function insertEvents({ write }: Draft, events: readonly (StoredEvent & { id: TenantId })[]): undefined[] {
  write(
    `INSERT INTO __obs_event (tenant_id, time, module, event, detail)
     SELECT value ->> 'id', value ->> 'time', value ->> 'module', value ->> 'event', value -> 'detail'
     FROM json_each(?) ORDER BY key`,
    JSON.stringify(events),
  );
  write('DELETE FROM __obs_event WHERE id <= (SELECT max(id) FROM __obs_event) - ?', sysEventsMax);
  return [];
}

/** Takes each tenant's encrypted source in hexadecimal, or null to remove it. */
function storeSources({ write }: Draft, sources: readonly [TenantId, string | null][]): undefined[] {
  const json = JSON.stringify([...new Map(sources)]);
  if (sources.some(([, hex]) => hex === null))
    write('DELETE FROM __obs_restore_source WHERE tenant_id IN (SELECT value ->> 0 FROM json_each(?))', json);
  write(
    `INSERT OR REPLACE INTO __obs_restore_source (tenant_id, sealed)
     SELECT value ->> 0, unhex(value ->> 1) FROM json_each(?) WHERE value ->> 1 IS NOT NULL`,
    json,
  );
  return [];
}
