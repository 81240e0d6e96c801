/**
 * The catalogue in the sys tenant, on the root service's leader. It derives this site's records from the rows
 * of its tenants, so it opens none of them. Triggers note which rows have changed.
 */
import { isDeepStrictEqual } from 'node:util';
import {
  type CatalogueRecord,
  keyOf,
  type SharedSettings,
  type SiteRecord,
  supersedes,
} from '../../archive/catalogue/records.ts';
import { locationUri } from '../../base/location.ts';
import { type NodeId, tenantId } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import type { Clock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import { originOf, type ProtectionSetting, wantedOf } from '../../role/protection/record.ts';
import type { TenantRole } from '../../role/row.ts';
import { decryptJson, encryptJson } from '../../rpc/encrypted-json.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import { catalogueSchema, putBackId } from '../../sys/catalogue-schema.ts';
import type { SysRow, SysSession } from '../../sys/sys-session.ts';
import { readTokens } from '../../sys/token-table.ts';
import type { SiteState } from '../site/site-store.ts';
import {
  archivedEntry,
  type Copy,
  type Drop,
  droppedRecord,
  type Entry,
  endedIn,
  hasOvertakenMove,
  isEndedBy,
  isUnconfirmed,
  movedMark,
  ownTenantOf,
  primaryEntry,
  receivedEntry,
  type Settings,
  tenantOf,
  unseenDrop,
  withdrawnTarget,
  withFollowedArchive,
  withWindow,
} from './entries.ts';
import { catalogueRowsMax, windowDisputeMs } from './limits.ts';
import { TenantList } from './tenant-list.ts';
import { editedWindow, primaryWindow, type SiteLookup } from './window-core.ts';

export interface CatalogueStoreOptions {
  readonly session: SysSession;
  readonly box: SecretBox;
  readonly self: NodeId;
  readonly siteId: string;
  readonly clusterName: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called when an archiver has reported that its archive lost objects. */
  readonly onArchiveLoss?: () => void;
  /** The names of the tokens of invited proxies. */
  readonly proxyTokens: () => readonly string[];
  readonly site: () => Pick<SiteState, 'pairings' | 'defaultArchive' | 'archiving'>;
  /** Returns the same object until the configuration changes. */
  readonly config: () => SharedSettings;
  /** The window in effect, which replaces that of `config`. */
  readonly retentionMs: number;
  /** Whether all other servers of the site run with this value. */
  readonly allConfigure: (key: string, value: unknown) => Promise<boolean>;
}

/** `number` grows with every change of a record, so a reader can ask for the changes since it last read. */
export type StoredEntry = Entry & { readonly number: number };

/** The site at the other end of a pairing, and the number up to which its changes are stored here. */
export interface Link {
  readonly id: string;
  readonly received: number;
}

const context = 'catalogue';

const settingsOf = (id: string): string => `
  (SELECT json_group_array(json_object('kind', kind, 'schedule', s.row -> 'schedule', 'paused', s.row -> 'paused'))
   FROM __obs_schedule s WHERE s.tenant_id = ${id} AND (s.row ->> 'schedule' IS NOT NULL OR s.row ->> 'paused')) AS jobs,
  (SELECT json_group_object(p.name, p.value) FROM __obs_parameter p WHERE p.tenant_id = ${id}) AS parameters`;

const copiesQuery = `
  SELECT t.id, t.name, t.incarnation, t.create_time, r.role, r.epoch, r.step, r.row ->> '$.fenced.ownEpoch' AS fenced,
    r.row ->> 'droppedIn' AS dropped, r.row ->> '$.group.name' AS grp, r.row -> 'protection' AS protection, d.sealed,
    iif(r.row ->> '$.order.isDecided' AND r.row ->> '$.order.oldEpoch' = r.epoch, r.row ->> '$.order.epoch', NULL) AS ordered,
    r.row ->> 'unfenced' AS unfenced, l.locality, l.primary_zone, l.arbitration, ${settingsOf('t.id')}
  FROM __obs_tenant t JOIN __obs_role r ON r.tenant_id = t.id
  LEFT JOIN __obs_archive_dest d ON d.tenant_id = t.id LEFT JOIN __obs_ls l ON l.tenant_id = t.id
  WHERE t.status = 'NORMAL' AND t.id IN (SELECT value FROM json_each(?))`;

const parsed = <Value>(row: SysRow | undefined, column: string): Value =>
  JSON.parse(String(row?.[column])) as Value;

/** Reads a site's record without loading the catalogue, whose table may not exist yet. */
export async function storedSite(
  session: SysSession,
  box: SecretBox,
  siteId: string,
): Promise<SiteRecord | undefined> {
  const tables = await session.query("SELECT 1 FROM sqlite_schema WHERE name = '__obs_catalogue'");
  if (tables.length === 0) return undefined;
  const [row] = await session.query('SELECT sealed FROM __obs_catalogue WHERE key = ?', `site ${siteId}`);
  return row && ((decryptJson(box, context, String(row['sealed'])) as StoredEntry).record as SiteRecord);
}

export class CatalogueStore {
  /** The drops in progress, by incarnation. Each is recorded when its tenant's rows are gone. */
  readonly drops = new Map<string, Drop>();
  /** The incarnations that are being undropped, or moved here from another pair. */
  readonly returning = new Set<string>();
  /** Those of them whose move sets the drop mark of their standby. */
  readonly arriving = new Set<string>();
  /** By pairing. */
  readonly links = new Map<string, Link>();
  readonly list: TenantList;
  /** The highest number of an entry. */
  number = 0;
  /** Grows whenever an entry or a copy has changed. */
  revision = 0;
  /** The sys tenant may have lost changes: `cluster recover` has run, or an archive shows later ones. */
  wasRecovered = false;
  /** An archive may have been replaced by an older copy since the catalogues were last compared. */
  wasArchivePutBack = false;
  /** Grows when an archiver reports that its archive has lost objects. */
  archiveLosses = 0;
  readonly #options: CatalogueStoreOptions;
  readonly #turns = new SerialQueue();
  readonly #entries = new Map<string, StoredEntry>();
  readonly #copies = new Map<string, readonly Copy[]>();
  readonly #incarnations = new Map<number, string>();
  /**
   * The incarnations that have changed, and whose entries and drop marks (see `mark`) are not updated yet.
   */
  readonly #stale = new Set<string>();
  /** The number of the last row read from `__obs_catalogue_change`. If null, the next scan reads all rows. */
  #scanned: number | null = null;
  #rescanAt = Number.POSITIVE_INFINITY;
  #scannedConfig: SharedSettings | null = null;
  /** A site's record has changed. Retention windows depend on it, so the next scan revisits every tenant. */
  #isSiteChanged = false;

  constructor(options: CatalogueStoreOptions) {
    this.#options = options;
    this.list = new TenantList(`${options.self} ${options.clock.wall()}`);
  }

  get entries(): StoredEntry[] {
    return [...this.#entries.values()];
  }

  get copies(): Copy[] {
    return [...this.#copies.values()].flat();
  }

  /**
   * Each site admits invited proxies by itself, so their tokens are not for another site to take over. The
   * catalogue may have one even so, if it was scanned between the token's creation and the admission.
   */
  isProxyToken(name: string): boolean {
    return this.#options.proxyTokens().includes(name);
  }

  entry(key: string): StoredEntry | undefined {
    return this.#entries.get(key);
  }

  /** The configuration has changed since the last update. */
  get isReconfigured(): boolean {
    return this.#scannedConfig !== this.#options.config() || this.#options.clock.now() >= this.#rescanAt;
  }

  readonly site = (id: string): SiteRecord | undefined => {
    const record = this.entry(`site ${id}`)?.record;
    return record?.kind === 'site' ? record : undefined;
  };

  copiesOf(incarnation: string): readonly Copy[] {
    return this.#copies.get(incarnation) ?? [];
  }

  /** Brings the entries up to date with the rows, and then stores those that `change` returns. */
  update(change: () => readonly Entry[] = () => []): Promise<void> {
    return this.#turns.run(async () => {
      try {
        await this.#scan();
        await this.#save(change());
        await this.#markCopies();
      } catch (error) {
        // A write may have been committed although it failed.
        this.#scanned = null;
        throw error;
      }
    });
  }

  /** Stores the records of another site that are newer than those here. */
  learn(origin: string, records: readonly CatalogueRecord[], via?: 'archive'): Promise<void> {
    return this.update(() =>
      records.flatMap(record => {
        const before = this.entry(keyOf(record));
        const entry =
          via === 'archive'
            ? archivedEntry(before, record, origin)
            : receivedEntry(before, record, origin, this.copiesOf(keyOf(record)));
        if (entry !== undefined && before?.record.kind === 'erased' && record.kind === 'tenant')
          this.#options.logger.error(
            { tenant: record.name, site: origin },
            'another site had opened an erased tenant; erase it there',
          );
        if (entry !== undefined && record.kind === 'site') return [entry, ...this.#repeatedFor(record)];
        return entry === undefined
          ? []
          : withFollowedArchive(entry, this.copiesOf(keyOf(record)), this.#options.site());
      }),
    );
  }

  /**
   * A site whose stored record has no configuration has also stored this site's record without one. When its
   * record gains one, this site raises the version of its own, so that the other receives and stores it
   * again.
   */
  #repeatedFor({ site, config }: SiteRecord): Entry[] {
    const [own, known] = [this.site(this.#options.siteId), this.site(site)];
    const isUpgraded = known !== undefined && known.config === undefined && config !== undefined;
    return own && isUpgraded ? [{ record: { ...own, version: own.version + 1 }, origin: null }] : [];
  }

  amend(key: string, change: (entry: Entry) => Partial<Entry>): Promise<void> {
    return this.update(() => {
      const entry = this.entry(key);
      return entry === undefined ? [] : [{ ...entry, ...change(entry) }];
    });
  }

  async setLink(pairing: string, link: Link): Promise<void> {
    if (isDeepStrictEqual(link, this.links.get(pairing))) return;
    const sql = 'INSERT OR REPLACE INTO __obs_catalogue_link VALUES (?, ?, ?)';
    await this.#options.session.run(sql, pairing, link.id, link.received);
    this.links.set(pairing, link);
  }

  /**
   * Records in a copy's role row the epoch in which its tenant was dropped or erased. Null clears the mark.
   * The role manager opens a marked copy only by force, and then above that epoch.
   */
  async mark(copy: Copy, droppedIn: number | null): Promise<void> {
    if (copy.droppedIn !== droppedIn) await this.#changeRow(copy, droppedIn, droppedIn ?? 0);
  }

  /**
   * Clears a copy's drop mark, and makes the copy open above `epoch`. The caller takes that epoch from the
   * tenant's record, because the archive may show only an earlier one.
   */
  unmark(copy: Copy, epoch: number): Promise<void> {
    return this.#changeRow(copy, null, epoch);
  }

  /** Removes the switchover notices of `site` from a standby's role row. */
  async forgetTarget({ id }: Pick<Copy, 'id'>, site: string): Promise<void> {
    await this.#options.session.run(
      `UPDATE __obs_role SET revision = revision + 1, row = json_set(row, '$.revision', revision + 1, '$.heirs',
       json((SELECT json_group_array(json(value)) FROM json_each(row, '$.heirs') WHERE value ->> 'site' != ?)))
       WHERE tenant_id = ?`,
      site,
      id,
    );
  }

  /** The new revision makes the role manager read the row again. */
  async #changeRow({ id }: Copy, droppedIn: number | null, ceded: number): Promise<void> {
    await this.#options.session.run(
      `UPDATE __obs_role SET revision = revision + 1, row = json_set(row, '$.revision', revision + 1,
       '$.droppedIn', ?, '$.ceded', max(row ->> 'ceded', ?)) WHERE tenant_id = ?`,
      droppedIn,
      ceded,
      id,
    );
  }

  async addParameters(id: number, parameters: Settings['parameters']): Promise<void> {
    const sql = 'INSERT OR IGNORE INTO __obs_parameter SELECT ?, key, value FROM json_each(?)';
    await this.#options.session.run(sql, id, JSON.stringify(parameters));
  }

  async setParameter(id: number, name: string, value: string): Promise<void> {
    await this.#options.session.run(
      'INSERT OR REPLACE INTO __obs_parameter VALUES (?, ?, ?)',
      id,
      name,
      value,
    );
  }

  close(): Promise<void> {
    return this.#options.session.close();
  }

  async #load(): Promise<void> {
    const { session, box } = this.#options;
    const lost = await session.query("SELECT 1 FROM sqlite_schema WHERE name = '__obs_lost_node'");
    this.wasRecovered ||= lost.length > 0;
    for (let after = '', isFull = true; isFull;) {
      const sql = 'SELECT key, sealed FROM __obs_catalogue WHERE key > ? ORDER BY key LIMIT ?';
      const rows = await session.query(sql, after, catalogueRowsMax);
      for (const row of rows) this.#keep(decryptJson(box, context, String(row['sealed'])) as StoredEntry);
      [after, isFull] = [String(rows.at(-1)?.['key']), rows.length === catalogueRowsMax];
    }
    for (const { pairing, id, received } of await session.query('SELECT * FROM __obs_catalogue_link'))
      this.links.set(String(pairing), { id: String(id), received: Number(received) });
  }

  /** Returns the ids that it has read. */
  async #readChanges(): Promise<number[]> {
    const { session } = this.#options;
    const isFirst = this.#scanned === null;
    const missing = isFirst ? await session.withoutExisting(catalogueSchema) : [];
    if (missing.length > 0)
      await session.transaction(async ({ run }) => {
        for (const sql of missing) await run(sql);
      });
    const [changes] = await session.query(
      'SELECT max(number) AS last, json_group_array(tenant_id) AS ids FROM __obs_catalogue_change WHERE number > ?',
      this.#scanned ?? 0,
    );
    let ids = parsed<number[]>(changes, 'ids');
    if (ids.includes(putBackId)) {
      this.wasArchivePutBack = true;
      this.archiveLosses += 1;
      this.#options.onArchiveLoss?.();
    }
    if (isFirst) {
      await this.#load();
      const [all] = await session.query('SELECT json_group_array(id) AS ids FROM __obs_tenant');
      ids = [...new Set([0, ...parsed<number[]>(all, 'ids'), ...this.#incarnations.keys()])];
    }
    for (let at = 0; at < ids.length; at += catalogueRowsMax)
      await this.#readCopies(ids.slice(at, at + catalogueRowsMax));
    this.list.isComplete = true;
    this.#scanned = Number(changes?.['last'] ?? this.#scanned ?? 0);
    return ids;
  }

  async #scan(): Promise<void> {
    const ids = await this.#readChanges().catch((error: unknown) => {
      this.list.isComplete = false;
      throw error;
    });
    const shared = ids.includes(0) || this.isReconfigured ? await this.#siteEntries() : [];
    const own = shared.map(({ record }) => record).find(record => record.kind === 'site');
    if (own !== undefined) await this.#applyEdit(own);
    const sites: SiteLookup = id => (id === own?.site ? own : this.site(id));
    if (own !== undefined || this.#isSiteChanged)
      for (const incarnation of this.#copies.keys()) this.#stale.add(incarnation);
    this.#isSiteChanged = false;
    await this.#save([
      ...shared,
      ...[...this.#stale].flatMap(incarnation => this.#entryOf(incarnation, sites) ?? []),
    ]);
  }

  /**
   * Applies an edit of `jobs.retentionMs` to the windows of this site's tenants. The edit shows only as a
   * difference between the site's stored record and its new one. This therefore runs before the new record is
   * stored, or a crash in between would lose the edit.
   */
  #applyEdit(own: SiteRecord): Promise<void> {
    return this.#save(
      this.entries.flatMap(entry => {
        const record = ownTenantOf(entry);
        const window = record && editedWindow(record, this.site(own.site), own);
        return window === undefined ? [] : withWindow(entry, window);
      }),
    );
  }

  async #readCopies(ids: readonly number[]): Promise<void> {
    const rows = await this.#options.session.query(copiesQuery, JSON.stringify(ids));
    const put = (incarnation: string, copies: readonly Copy[]): void => {
      if (copies.length === 0) this.#copies.delete(incarnation);
      else this.#copies.set(incarnation, copies);
      this.#stale.add(incarnation);
    };
    for (const id of ids) {
      if (id > 0) this.list.reread.add(tenantId(id));
      const incarnation = this.#incarnations.get(id);
      this.#incarnations.delete(id);
      if (incarnation !== undefined)
        put(
          incarnation,
          this.copiesOf(incarnation).filter(copy => copy.id !== id),
        );
    }
    for (const row of rows) {
      const copy = copyOf(row, this.#options.box);
      const { id, name, incarnation, epoch } = copy;
      this.#incarnations.set(id, incarnation);
      put(incarnation, [...this.copiesOf(incarnation), copy]);
      const role = copy.isPrimary ? 'PRIMARY' : (row['role'] as TenantRole);
      this.list.set(id, { id, name, incarnation, epoch, role: role === 'RESTORE' ? null : role });
    }
    for (const id of ids) if (!this.#incarnations.has(id)) this.list.set(id, undefined);
    this.revision += 1;
  }

  #entryOf(incarnation: string, sites: SiteLookup): Entry | undefined {
    const { clock } = this.#options;
    const [before, copies] = [this.entry(incarnation), this.copiesOf(incarnation)];
    const [primary] = copies
      .filter(({ isPrimary }) => isPrimary)
      .sort((one, other) => other.epoch - one.epoch);
    if (primary !== undefined) {
      // After a recovery, the rows may still show a primary that the archive records as dropped or erased.
      // The archived record stays, because a record derived from those rows would undo the drop.
      if (before && isUnconfirmed(before) && isEndedBy(before.record, primary)) return undefined;
      // If a drop was interrupted and the primary still exists, it accepts writes again. The stored terms of
      // the drop, such as "all commits are archived", no longer hold. They stay only while a drop is running.
      const terms = before?.dropping && { dropping: this.drops.get(incarnation) };
      const next = { ...this.#primaryEntry(before, primary, sites), ...terms };
      // A stale primary leaves the newer record as it is.
      return next.record === before?.record || supersedes(next.record, before?.record) ? next : undefined;
    }
    const known = tenantOf(before);
    if (before === undefined || known === undefined) return undefined;
    if (before.isHeld !== true) {
      const followed = withFollowedArchive(before, copies, this.#options.site());
      return followed === before ? undefined : followed;
    }
    const drop =
      this.drops.get(incarnation) ?? (copies.length === 0 ? (before.dropping ?? unseenDrop) : null);
    return {
      ...before,
      isHeld: false,
      record: drop === null ? known : droppedRecord(known, drop, clock.wall()),
    };
  }

  #primaryEntry(before: Entry | undefined, copy: Copy, sites: SiteLookup): Entry {
    const { siteId: site } = this.#options;
    const { pairings, defaultArchive, archiving } = this.#options.site();
    const partner = pairings.find(({ id }) => id !== undefined && id !== site)?.id;
    const history = { known: tenantOf(before), isHeld: before?.isHeld === true, partner };
    const window = primaryWindow({ ...copy, ...history, site }, sites);
    const isSettingUp = copy.dest?.enabled === false && archiving.includes(copy.incarnation);
    const entry = primaryEntry(before, copy, site, window, isSettingUp);
    const defaults = [defaultArchive, ...pairings.map(each => each.archive ?? each.reportedArchive)];
    const location = copy.dest?.location;
    const isDefault = location !== undefined && defaults.some(each => locationUri(each ?? '') === location);
    return isDefault ? { ...entry, defaultLocation: location } : entry;
  }

  /**
   * A new retention window counts as an edit only once every server has it. Otherwise the election of a
   * server with an older file would look like an operator's order to shorten the window.
   */
  async #withAgreedWindow(config: SharedSettings, known: SiteRecord | undefined): Promise<SharedSettings> {
    const { allConfigure, clock, retentionMs } = this.#options;
    const key = 'jobs.retentionMs';
    const recorded = known?.config?.[key];
    this.#rescanAt = Number.POSITIVE_INFINITY;
    if (recorded === undefined || recorded === retentionMs || (await allConfigure(key, config[key])))
      return { ...config, [key]: retentionMs };
    this.#rescanAt = clock.now() + windowDisputeMs;
    return { ...config, [key]: recorded };
  }

  async #siteEntries(): Promise<Entry[]> {
    const { session, siteId: site, clusterName: name } = this.#options;
    const [[row], tokens] = await Promise.all([
      session.query(`SELECT ${settingsOf('0')}`),
      readTokens(session),
    ]);
    const known = this.site(site);
    const version = known?.version ?? 0;
    this.#scannedConfig = this.#options.config();
    const own: SiteRecord = {
      kind: 'site',
      site,
      name,
      version,
      config: await this.#withAgreedWindow(this.#scannedConfig, known),
      jobs: parsed(row, 'jobs'),
      parameters: parsed(row, 'parameters'),
    };
    const hashes = new Set(tokens.map(({ hash }) => hash));
    const added = tokens
      .filter(token => !this.isProxyToken(token.name))
      .map((token): Entry => {
        const record = { kind: 'token', ...token, site, isRevoked: false } as const;
        return { record, ...this.entry(keyOf(record)), origin: null, isHeld: true };
      });
    const revoked = this.entries.flatMap(({ record, isHeld }) =>
      record.kind === 'token' && isHeld === true && !hashes.has(record.hash)
        ? { record: { ...record, isRevoked: true }, origin: null }
        : [],
    );
    const changed = isDeepStrictEqual(own, known)
      ? []
      : [{ record: { ...own, version: version + 1 }, origin: null }];
    return [...changed, ...added, ...revoked];
  }

  async #save(entries: readonly Entry[]): Promise<void> {
    const { session, box } = this.#options;
    let { number } = this;
    const changed = entries.flatMap((entry): StoredEntry[] => {
      const before = this.entry(keyOf(entry.record));
      const isSame = before?.record === entry.record && before.origin === entry.origin;
      if (!isSame) number += 1;
      const next = { ...entry, number: isSame ? before.number : number };
      return isDeepStrictEqual(next, before) ? [] : [next];
    });
    for (let at = 0; at < changed.length; at += catalogueRowsMax) {
      const part = changed.slice(at, at + catalogueRowsMax);
      const rows = part.map(entry => [keyOf(entry.record), encryptJson(box, context, entry)]);
      await session.change(({ write }) => {
        write(
          'INSERT OR REPLACE INTO __obs_catalogue SELECT value ->> 0, value ->> 1 FROM json_each(?)',
          JSON.stringify(rows),
        );
        write('DELETE FROM __obs_catalogue_change WHERE number <= ?', this.#scanned ?? 0);
      });
      for (const entry of part) this.#keep(entry);
    }
  }

  #keep(entry: StoredEntry): void {
    this.#entries.set(keyOf(entry.record), entry);
    this.#stale.add(keyOf(entry.record));
    this.#isSiteChanged ||= entry.record.kind === 'site';
    this.number = Math.max(this.number, entry.number);
    this.revision += 1;
  }

  async #markCopies(): Promise<void> {
    for (const key of this.#stale) {
      const entry = this.entry(key);
      if (entry?.record.kind !== 'tenant' && entry?.record.kind !== 'erased') continue;
      if (this.arriving.has(key)) continue;
      const { record } = entry;
      for (const copy of this.copiesOf(key)) {
        const [moved, target] = [movedMark(entry, copy), withdrawnTarget(entry, copy)];
        // This precedes the removal of the mark, so that it is repeated after a crash.
        if (target !== undefined) await this.forgetTarget(copy, target);
        if (hasOvertakenMove(entry, copy)) await this.mark(copy, null);
        if (moved !== undefined || (!copy.isPrimary && copy.epoch <= record.epoch))
          await this.mark(copy, this.returning.has(key) ? null : (moved ?? endedIn(record)));
      }
    }
    this.#stale.clear();
  }
}

function copyOf(row: SysRow, box: SecretBox): Copy {
  const { sealed, ordered, fenced, dropped, grp, locality, arbitration } = row;
  const id = tenantId(Number(row['id']));
  // A standby whose failover is decided counts as the primary, while it is cold and while it opens.
  const isPromoted = ordered !== null || row['step'] === 'F6' || row['step'] === 'F7';
  const setting = parsed<ProtectionSetting | null>(row, 'protection');
  return {
    id,
    name: String(row['name']),
    incarnation: String(row['incarnation']),
    createTime: Number(row['create_time']),
    epoch: Number(ordered ?? row['epoch']),
    isPrimary: (row['role'] === 'PRIMARY' || isPromoted) && fenced === null,
    isFenced: fenced !== null,
    owesFence: ordered !== null || row['unfenced'] !== null,
    isChangingRole: row['step'] !== null,
    droppedIn: dropped === null ? null : Number(dropped),
    group: grp === null ? null : String(grp),
    protection: setting && {
      ...wantedOf(setting),
      timeoutMs: setting.timeoutMs,
      provisionalReads: setting.provisionalReads === true,
      origin: originOf(setting),
    },
    dest:
      sealed instanceof Uint8Array ? (JSON.parse(box.open(sealed, `archive ${id}`)) as Copy['dest']) : null,
    placement:
      locality === null
        ? {}
        : {
            locality: String(locality),
            primaryZone: String(row['primary_zone']),
            arbitration: arbitration === 'ENABLED',
          },
    jobs: parsed(row, 'jobs'),
    parameters: parsed(row, 'parameters'),
  };
}
