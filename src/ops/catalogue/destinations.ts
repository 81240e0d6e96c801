/**
 * Makes a tenant's archive destination follow it between sites, as `destination-core.ts` decides. A standby
 * loses a destination that its primary has left, a switchover is refused if this site cannot use the next
 * one, and a new primary gets it from the reconciler.
 */
import { matchesGlob } from '../../api/tenant-batch.ts';
import { findTenant, mustHaveKey } from '../../archive/archive-format.ts';
import type { TenantRecord } from '../../archive/catalogue/records.ts';
import { checkKeptMs } from '../../archive/limits.ts';
import {
  encryptedName,
  isEncrypted,
  isSameArchive,
  publicLocation,
  type StoreAccess,
} from '../../archive/store/location.ts';
import { failureOf, ObError } from '../../base/errors.ts';
import { placeOf } from '../../base/location.ts';
import { archiveOptionsText } from '../../sys/archive-dest.ts';
import {
  type ArchiveSetting,
  defaultAfter,
  type PlannedDestination,
  planDestination,
  settingOf,
  withCredentials,
} from './destination-core.ts';
import {
  type Copy,
  type Entry,
  hasOutdatedDest,
  isSettledStandby,
  tenantOf,
  withLocation,
} from './entries.ts';
import { askWaitMs } from './limits.ts';
import type { CataloguePorts } from './ports.ts';
import type { SiteExchange } from './site-exchange.ts';

/** The text for LOG_ARCHIVE_DEST, and whether archiving stays off. */
export interface NextDestination {
  readonly text: string;
  readonly isStopped: boolean;
}

const keyCodes: ReadonlySet<string> = new Set(['OBS_ARCHIVE_KEY_FILE', 'OBS_ARCHIVE_KEY_MISMATCH']);

export class Destinations {
  readonly #ports: CataloguePorts;
  readonly #sites: SiteExchange;
  /** When each location last passed its check. The tenants of one command share a check. */
  readonly #passedAt = new Map<string, number>();

  constructor(ports: CataloguePorts, sites: SiteExchange) {
    this.#ports = ports;
    this.#sites = sites;
  }

  /** Whether a primary is owed a location of its own, which it gets even at a site without a default. */
  hasOwn(incarnation: string): boolean {
    const entry = this.#ports.store.entry(incarnation);
    return entry?.owedArchive !== undefined && this.#plan(entry, entry.owedArchive, null) !== null;
  }

  /** The options of the destination that a standby's primary has. */
  optionsOf(incarnation: string): string {
    return tenantOf(this.#ports.store.entry(incarnation))?.archiveOptions ?? '';
  }

  /**
   * The destination for a primary that has none. `encrypted` is an archive that only its leader knows of.
   * Throws OBS_ARCHIVE_NOT_INHERITED or OBS_ARCHIVE_KEY_REQUIRED.
   */
  async next(
    { name: tenant, incarnation }: Pick<Copy, 'name' | 'incarnation'>,
    fallback: string | null,
    encrypted: string | null = null,
  ): Promise<NextDestination | null> {
    const { store } = this.#ports;
    await store.update();
    const entry = store.entry(incarnation);
    const setting = withKeyOf(entry?.owedArchive ?? this.#ofOriginal(entry), encrypted);
    const planned = this.#plan(entry, setting, fallback);
    if (planned === null) return null;
    const { location, options, isOwn, isStopped } = planned;
    if (location === null)
      throw new ObError('OBS_ARCHIVE_KEY_REQUIRED', {
        tenant,
        archive: publicLocation(setting?.location ?? ''),
      });
    if (isOwn && !isStopped) await this.#mustUse({ name: tenant, incarnation }, location, true);
    return { text: `LOCATION=${location} ${options}`, isStopped };
  }

  /**
   * Refuses a switchover of these standbys, unless this site can archive them as their primaries do.
   * `encrypted` is as in `next`. Throws OBS_ARCHIVE_NOT_INHERITED.
   */
  async mustContinue(incarnations: readonly string[], encrypted: string | null = null): Promise<void> {
    const { store, site } = this.#ports;
    const origins = new Set(incarnations.map(each => store.entry(each)?.origin));
    const pairings = site().pairings.filter(each => origins.has(each.site));
    await Promise.all(pairings.map(pairing => this.#sites.ask(pairing, askWaitMs, false)));
    await store.update();
    // A tenant that arrives from another pair gets this site's default, which its move has checked.
    for (const incarnation of incarnations.filter(each => !store.returning.has(each))) {
      const before = store.entry(incarnation);
      await (before && this.choreOf(before))?.();
      const entry = store.entry(incarnation);
      const record = tenantOf(entry);
      const recorded = record?.drop === null ? (settingOf(record) ?? this.#ofOriginal(entry)) : null;
      const setting = withKeyOf(recorded, encrypted);
      const planned = this.#plan(entry, setting, defaultAfter(site(), entry?.origin));
      const { location = null, isOwn = false, isStopped = false } = planned ?? {};
      if (location === null || isStopped) continue;
      for (const copy of store.copiesOf(incarnation).filter(isSettledStandby)) {
        const own = copy.dest?.location;
        // An operator's choice for this standby counts, unless it would end the encryption.
        const used = own !== undefined && (isEncrypted(own) || !isEncrypted(location)) ? own : location;
        await this.#mustUse(copy, used, isOwn && isSameArchive(used, location));
      }
    }
  }

  /** As `mustContinue`, for a switchover of many tenants, before it changes any of them. */
  mustContinueAll(pattern: string): Promise<void> {
    const standbys = this.#ports.store.copies.filter(
      copy => isSettledStandby(copy) && matchesGlob(pattern, copy.name),
    );
    return this.mustContinue(standbys.map(({ incarnation }) => incarnation));
  }

  /** The work that brings a standby's destination in line with its primary's, if there is any. */
  choreOf(entry: Entry): (() => Promise<void>) | null {
    const { store, site, askLeader, logger } = this.#ports;
    const record = entry.origin === null ? undefined : tenantOf(entry);
    if (record?.drop !== null) return null;
    const { incarnation, archiveOptions = '', epoch } = record;
    const setting = settingOf(record);
    for (const copy of store.copiesOf(incarnation)) {
      const { dest } = copy;
      if (dest === null || setting === null || !isSettledStandby(copy) || copy.epoch > epoch) continue;
      const isOutdated = hasOutdatedDest(entry, copy, site());
      const isShared = isSameArchive(dest.location, setting.location);
      if (!isOutdated && (!isShared || archiveOptionsText(dest) === archiveOptions)) continue;
      return async () => {
        // The tenant may return to that location, which then needs its credentials.
        if (isOutdated && dest.location !== publicLocation(dest.location))
          await store.amend(incarnation, ({ locations = [] }) => ({
            locations: withLocation(locations, dest.location),
          }));
        if (await askLeader(copy, { kind: 'archive', options: isOutdated ? null : archiveOptions }))
          logger.info({ tenant: copy.name }, "a standby's archive destination has followed its primary's");
        await store.update();
      };
    }
    return null;
  }

  /** The encrypted archive that a primary of this site has or is owed, if any. */
  async encryptedArchiveOf(tenant: string): Promise<string | undefined> {
    const { store } = this.#ports;
    await store.update();
    const copy = store.copies.find(({ name }) => name === tenant);
    const entry = copy && store.entry(copy.incarnation);
    const setting = copy?.dest ?? entry?.owedArchive ?? this.#ofOriginal(entry);
    return encryptedName(setting?.location ?? null) ?? undefined;
  }

  /**
   * Throws OBS_ARCHIVE_KEY_REQUIRED for a copy of an encrypted tenant that has never had a destination. Once
   * it has one, its leader knows whether it needs a key.
   */
  async mustAllowPlain(incarnation: string): Promise<void> {
    const { store } = this.#ports;
    await store.update();
    const record = tenantOf(store.entry(incarnation));
    if (record !== undefined && (record.archives.length > 0 || settingOf(record) !== null)) return;
    for (const { name: tenant, parameters } of record ? [record] : store.copiesOf(incarnation)) {
      const archive = parameters['copied_from_archive'];
      if (archive !== undefined) throw new ObError('OBS_ARCHIVE_KEY_REQUIRED', { tenant, archive });
    }
  }

  /** A copy joins its original's archive only at a site that writes there. Another may be a rehearsal. */
  #ofOriginal(entry: Entry | undefined): ArchiveSetting | null {
    const original = tenantOf(entry)?.parameters['copied_from_archive'];
    if (original === undefined) return null;
    const used = this.#ports.store.entries
      .flatMap(({ locations = [] }) => locations)
      .find(each => isSameArchive(each, original));
    const use = used === undefined ? 'key' : 'default';
    return { location: used ?? original, options: '', isStopped: false, use };
  }

  #plan(
    entry: Entry | undefined,
    setting: ArchiveSetting | null,
    fallback: string | null,
  ): PlannedDestination | null {
    const site = this.#ports.site();
    const planned = planDestination(
      site,
      setting,
      entry?.origin ?? entry?.previous?.origin ?? null,
      fallback,
    );
    if (planned === null || planned.location === null || planned.location === fallback) return planned;
    const known = [
      site.defaultArchive,
      ...site.pairings.map(({ archive }) => archive),
      ...(entry?.locations ?? []),
    ];
    return {
      ...planned,
      location: withCredentials(
        planned.location,
        known.filter(each => each !== null),
      ),
    };
  }

  /**
   * The tenant's own location must hold its history, because the same path may be another directory here. Of
   * a site's default, only the key is checked: the site may not have used it yet.
   */
  async #mustUse(
    { name: tenant, incarnation }: Pick<Copy, 'name' | 'incarnation'>,
    location: string,
    isOwn: boolean,
  ): Promise<void> {
    const { withArchive, clock } = this.#ports;
    for (const [key, at] of this.#passedAt) if (clock.now() - at >= checkKeptMs) this.#passedAt.delete(key);
    if ((!isOwn && !isEncrypted(location)) || this.#passedAt.has(`${isOwn} ${location}`)) return;
    const open = (access: StoreAccess, use: Parameters<typeof withArchive>[1]) =>
      failureOf(withArchive(location, use, access));
    const error = isOwn
      ? ((await open('read', store => findTenant(store, { incarnation }))) ??
        (await open('write', async () => {})))
      : await open('read', store => mustHaveKey(store, incarnation));
    if (error !== null && (isOwn || keyCodes.has(error.code))) {
      const details = { tenant, archive: publicLocation(location), why: error.message };
      throw new ObError('OBS_ARCHIVE_NOT_INHERITED', details, error);
    }
    this.#passedAt.set(`${isOwn} ${location}`, clock.now());
  }
}

/** A tenant's leader learns of an encryption before its log, and so before the catalogue. */
function withKeyOf(setting: ArchiveSetting | null, encrypted: string | null): ArchiveSetting | null {
  if (encrypted === null || (setting !== null && isEncrypted(setting.location))) return setting;
  return { location: encrypted, options: setting?.options ?? '', isStopped: false };
}

/**
 * What a takeover from the location `from` owes a tenant. If the tenant has moved elsewhere since, that
 * archive has log which the restored tenant lacks, and is not continued.
 */
export function settingAfterTakeover(record: TenantRecord, from: string): ArchiveSetting {
  const setting = settingOf(record);
  const isElsewhere = setting !== null && placeOf(setting.location) !== placeOf(from);
  const needsKey = setting !== null && isEncrypted(setting.location) && !isEncrypted(from);
  return {
    location: needsKey ? setting.location : from,
    options: setting?.options ?? '',
    isStopped: setting?.isStopped === true && !isElsewhere,
    use: needsKey ? 'key' : 'default',
  };
}
