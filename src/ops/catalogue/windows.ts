/** Applies the retention windows of the catalogue to this site's jobs, and records an operator's changes. */
import type { JobInfo, JobSchedule } from '../../api/cluster/job-types.ts';
import { backupIds, readRecord } from '../../archive/backup/base-backup.ts';
import { readCatalogue } from '../../archive/catalogue/objects.ts';
import {
  Catalogue,
  keyOf,
  type RetentionWindow,
  type TenantRecord,
} from '../../archive/catalogue/records.ts';
import { isObError } from '../../base/errors.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import { type Entry, ownTenantOf, tenantOf, withWindow } from './entries.ts';
import type { CataloguePorts } from './ports.ts';
import {
  hasSchedule,
  keptMs,
  ownKeepMs,
  unknownSite,
  unknownWindow,
  windowOf,
  withArchived,
} from './window-core.ts';

export class RetentionWindows {
  readonly #ports: CataloguePorts;

  constructor(ports: CataloguePorts) {
    this.#ports = ports;
  }

  /** The window of tenants to which no schedule applies, or 0 if the site keeps everything. */
  get siteMs(): number {
    return this.#ports.retentionMs;
  }

  /** What a retention job whose schedule says `ownMs` must keep. Null if it must delete nothing. */
  async keepMs(tenant: string, ownMs: number | null): Promise<number | null> {
    const { store } = this.#ports;
    await store.update();
    const entry = this.#entryOf(tenant);
    const record = entry?.isHeld === true ? tenantOf(entry) : undefined;
    return record === undefined ? null : keptMs(windowOf(record, store.site), ownMs);
  }

  /** The job with the window that is in force. */
  shown(job: JobInfo): JobInfo {
    const record = job.kind === 'retention' ? tenantOf(this.#entryOf(job.tenant)) : undefined;
    if (record === undefined) return job;
    const keepMs = keptMs(windowOf(record, this.#ports.store.site), job.schedule.keepMs);
    return { ...job, schedule: { ...job.schedule, keepMs } };
  }

  /** An operator's schedule replaces the windows of this site's tenants to which it applies. */
  async schedule(tenant: string | null, schedule: JobSchedule | null): Promise<void> {
    const { store, siteId, setSchedule } = this.#ports;
    await store.update();
    const before = tenant === null ? store.site(siteId) : tenantOf(this.#entryOf(tenant));
    await setSchedule('retention', tenant, schedule);
    if (schedule === null && !hasSchedule(before?.jobs)) return;
    await store.update(() =>
      (tenant === null ? store.entries : [this.#entryOf(tenant) ?? []].flat()).flatMap(entry => {
        const record = ownTenantOf(entry);
        if (record === undefined || (tenant === null && hasSchedule(record.jobs))) return [];
        return withWindow(entry, { keepMs: ownKeepMs(store.site(siteId), record.jobs) });
      }),
    );
  }

  /** Gives restored primaries the windows of their origins, even if they have new incarnations. */
  adopt(catalogue: Catalogue, origins: readonly TenantRecord[]): Promise<void> {
    return this.#ports.store.update(() =>
      origins.flatMap(origin => {
        const entry = this.#entryOf(origin.name);
        const own = entry && ownTenantOf(entry)?.window;
        if (entry === undefined || own === undefined || origin.site === this.#ports.siteId) return [];
        return withWindow(
          entry,
          withArchived(
            own,
            windowOf(origin, id => catalogue.site(id)),
          ),
        );
      }),
    );
  }

  /**
   * Looks up the unknown windows of `entries`, before their records replace those in the archive. Returns
   * the archive's catalogue if it had to be read.
   */
  async read(archive: ObjectStore, location: string, entries: readonly Entry[]): Promise<Catalogue | null> {
    const { store, siteId } = this.#ports;
    const unknown = entries.filter(entry => awaitedBy(entry) !== undefined);
    if (unknown.length === 0) return null;
    const catalogue = (await readCatalogue(archive)) ?? new Catalogue();
    const found = new Map<string, RetentionWindow | 'own'>();
    for (const entry of unknown) {
      const key = keyOf(entry.record);
      const record = catalogue.tenant(key);
      if (record !== undefined && record.site !== siteId)
        found.set(
          key,
          windowOf(record, id => catalogue.site(id)),
        );
      else if (awaitedBy(entry) === unknownSite && entry.dest?.location === location) {
        // The catalogue names no other primary, but it may be damaged, or may have been started after the
        // archive. The site that took the oldest backup shows whether the tenant had an earlier primary.
        const first = (await firstBackupSite(archive, key)) ?? siteId;
        found.set(key, first === siteId ? 'own' : unknownWindow(first));
      }
    }
    await store.update(() =>
      [...found].flatMap(([key, archived]) => {
        const entry = store.entry(key);
        const record = entry && ownTenantOf(entry);
        // An operator may have set the window meanwhile.
        if (entry === undefined || record?.window?.awaits === undefined) return [];
        if (archived !== 'own') return withWindow(entry, withArchived(record.window, archived));
        return withWindow(entry, { keepMs: windowOf(record, store.site).keepMs || null });
      }),
    );
    return catalogue;
  }

  #entryOf(tenant: string): Entry | undefined {
    const { store, root } = this.#ports;
    const { id, incarnation = '' } = root().rootState.named(tenant) ?? {};
    // A site can hold a primary and, under another name, a standby of it. They share an incarnation, and so
    // an entry. The standby gets no entry here, so that its schedule cannot change the primary's window.
    const isTwin = store.copiesOf(incarnation).some(copy => copy.isPrimary && copy.id !== id);
    return isTwin ? undefined : store.entry(incarnation);
  }
}

const awaitedBy = (entry: Entry): string | undefined => ownTenantOf(entry)?.window?.awaits;

/** The site that took the tenant's oldest readable backup. */
async function firstBackupSite(archive: ObjectStore, incarnation: string): Promise<string | undefined> {
  for await (const id of backupIds(archive, incarnation)) {
    try {
      const record = await readRecord(archive, incarnation, id);
      if (record !== undefined) return record.siteId;
    } catch (error) {
      // The archive-verify job reports the damage.
      if (!isObError(error, 'OBS_ARCHIVE_CORRUPT')) throw error;
    }
  }
  return undefined;
}
