/**
 * Writes this site's records to the archives of its tenants, and reads the records of followed sites from
 * theirs.
 *
 * Must never write other records than a tenant's own to a location that only the tenant's administrator has
 * chosen.
 */
import type { SiteFinding } from '../../api/site/site-types.ts';
import { readCatalogue, readNewRecords, writeRecords } from '../../archive/catalogue/objects.ts';
import { Catalogue, type CatalogueRecord, keyOf } from '../../archive/catalogue/records.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { placeOf } from '../../base/location.ts';
import { BackgroundWork } from '../../platform/background-work.ts';
import type { Pairing } from '../site/site-store.ts';
import { stuckFindings } from '../stuck-findings.ts';
import type { StoredEntry } from './catalogue-store.ts';
import { endedIn, showsOlderCopy } from './entries.ts';
import { offeredArchive } from './handovers.ts';
import { archivesAtOnce, auditMs, refreshValidMs, refreshWaitMs, retryPause } from './limits.ts';
import { type PairedArchive, pairedArchives, speaksFor, usedArchives } from './paired-archives.ts';
import type { CataloguePorts } from './ports.ts';
import type { Strangers } from './strangers.ts';
import type { RetentionWindows } from './windows.ts';

interface LastRead {
  readonly keys: ReadonlySet<string>;
  /** The drops and erasures that count once the old primary here has become a standby. */
  readonly ignored: readonly CatalogueRecord[];
  readonly at: number;
  /** The new tenants of every other site were skipped. */
  readonly followedSite: string | undefined;
}

export class ArchiveExchange {
  /** By location. */
  readonly writes: BackgroundWork;
  /** By pairing and place. */
  readonly #reads: BackgroundWork;
  readonly #ports: CataloguePorts;
  readonly #windows: RetentionWindows;
  readonly #strangers: Strangers;
  /**
   * By location: the entry number up to which that archive has this site's records. If a location is not
   * listed, the next write first reads its catalogue and compares the records.
   */
  readonly #written = new Map<string, number>();
  /** By pairing and place: the objects that the last successful read found, and when it ended. */
  readonly #read = new Map<string, LastRead>();
  /** By pairing. A failover asks for these once for each tenant. */
  readonly #paired = new Map<string, { readonly state: string; readonly archives: PairedArchive[] }>();
  #owed = new Map<string, readonly StoredEntry[]>();
  #plannedFor = '';
  #auditedAt: number;
  readonly #onDamaged = ({ message }: Error): void =>
    this.#ports.logger.warn({ error: message }, 'skipping a damaged catalogue object');

  constructor(ports: CataloguePorts, windows: RetentionWindows, strangers: Strangers) {
    this.#ports = ports;
    this.#windows = windows;
    this.#strangers = strangers;
    this.writes = new BackgroundWork(ports, {
      subject: 'catalogue',
      what: 'write it to an archive',
      pause: retryPause,
    });
    this.#reads = new BackgroundWork(ports, {
      subject: 'catalogue',
      what: 'read it from the archive of a paired site',
      pause: retryPause,
    });
    this.#auditedAt = ports.clock.now();
  }

  get findings(): SiteFinding[] {
    const damaged = [...this.writes.failures].filter(([, { error }]) => error.kind === 'corrupt');
    // A record keeps its last destination after archiving there was stopped, and that may be gone for good.
    const isInUse = (location: string): boolean =>
      this.#ports.store.copies.some(
        ({ isPrimary, dest }) => isPrimary && dest?.enabled === true && dest.location === location,
      );
    return [
      ...damaged.map(([location, { error }]) => ({
        subject: publicLocation(location),
        problem: `the catalogue cannot be archived: ${error.message}`,
        nextStep: 'Delete that object. The site then writes its records again.',
      })),
      ...stuckFindings(this.writes, (location, { kind }) => kind !== 'corrupt' && isInUse(location)),
    ];
  }

  /** The locations that an operator of this site, or of a paired one, has chosen for all tenants. */
  get siteLocations(): string[] {
    const { defaultArchive, pairings } = this.#ports.site();
    const all = [
      defaultArchive,
      ...pairings.map(each => each.archive),
      ...pairings.map(each => each.reportedArchive),
    ];
    return all.filter(location => location !== null);
  }

  /**
   * Records name an archive without its credentials. Returns this site's own location for the same place,
   * which includes them, or the name unchanged if this site has none.
   */
  withKeys(name: string): string {
    return this.siteLocations.find(location => placeOf(location) === placeOf(name)) ?? name;
  }

  /** Writes to the locations that are due. */
  async send(): Promise<void> {
    this.#plan();
    await this.writes.runDue(this.#owed.keys(), archivesAtOnce, location => () => this.#write(location));
  }

  /** The locations that should have one of these records, and are not known to. */
  lacking(keys: readonly string[]): string[] {
    this.#plan();
    const wanted = new Set(keys);
    return [...this.#owed].flatMap(([location, entries]) => {
      const written = this.#written.get(location) ?? 0;
      return entries.some(({ record, number }) => number > written && wanted.has(keyOf(record)))
        ? location
        : [];
    });
  }

  get losses(): number {
    return this.#ports.store.archiveLosses;
  }

  /** Compares the archives' catalogues with this site's at the next update, and not only once a day. */
  auditSoon(): void {
    this.#ports.store.wasArchivePutBack = true;
  }

  sendTo(location: string): Promise<void> {
    return this.writes.run(location, () => this.#write(location));
  }

  async #write(location: string): Promise<void> {
    const { store, withArchive, random, siteId } = this.#ports;
    this.#plan();
    const [owed, { number }, written] = [this.#owed, store, this.#written.get(location)];
    const entries = owed.get(location);
    if (entries === undefined) return;
    // After a failure the location is compared again, since it may have been replaced or repaired.
    this.#written.delete(location);
    await withArchive(location, async archive => {
      const write = (news: readonly StoredEntry[]): Promise<boolean> | boolean =>
        news.length === 0 ||
        writeRecords(
          archive,
          news.map(({ record }) => record),
          () => random.uuid(),
        );
      const changed = entries.filter(entry => entry.number > (written ?? 0));
      const read = await this.#windows.read(archive, location, changed);
      if (written !== undefined && (await write(changed))) return;
      const there = read ?? (await readCatalogue(archive, this.#onDamaged)) ?? new Catalogue();
      this.#strangers.note(location, there);
      store.wasRecovered ||= there.records.some(each =>
        showsOlderCopy(each, store.entry(keyOf(each)), siteId),
      );
      await write(entries.filter(({ record }) => there.isNews(record)));
    });
    this.#written.set(location, number);
    owed.delete(location);
  }

  /** Learns what is new in an archive of a followed site. Throws the archive's errors. */
  async read(
    { site, id, secret }: Pick<Pairing, 'site' | 'id' | 'secret'>,
    source: PairedArchive,
  ): Promise<void> {
    const { store, withArchive, siteId, clock } = this.#ports;
    const { location } = source;
    const { followedSite } = this.#ports.site().pairings.find(each => each.site === site) ?? {};
    const last = this.#read.get(readKey(site, source));
    const seen = last !== undefined && last.followedSite === followedSite ? last.keys : new Set<string>();
    const { records, keys } = await withArchive(location, archive =>
      readNewRecords(archive, seen, this.#onDamaged),
    );
    const isFollowed = (writer: string): boolean => writer !== siteId && writer === (followedSite ?? writer);
    const ignored: CatalogueRecord[] = [];
    const news = [...(this.#read.get(readKey(site, source))?.ignored ?? []), ...records];
    const relevant = new Catalogue(news).records.filter(record => {
      if (!speaksFor(source, record, store.entry(keyOf(record)))) return false;
      // The archive may be this site's own too. `Recovery` compares this site's records with it.
      if ((record.kind === 'tenant' || record.kind === 'site') && record.site === siteId) return false;
      const copies = store.copiesOf(keyOf(record));
      const isKnown = copies.length > 0 || store.entry(keyOf(record)) !== undefined;
      // Anyone who can write to the archive can put a drop or an erasure there. This site ignores such a
      // record while it has the tenant's primary, even a fenced one.
      if (endedIn(record) !== null && copies.some(each => each.isPrimary || each.isFenced)) {
        ignored.push(record);
        return false;
      }
      if (record.kind === 'erased') return isKnown || secret === null;
      // Unrelated sites may share the location. For a pairing with a credential, this site therefore
      // learns only the paired site's records, and those that it already has an entry or a copy for.
      return (
        isKnown ||
        (secret === null ? isFollowed(record.site) : record.site === (id ?? store.links.get(site)?.id))
      );
    });
    if (relevant.length > 0) await store.learn(site, relevant, 'archive');
    this.#read.set(readKey(site, source), { keys, ignored, at: clock.now(), followedSite });
  }

  /**
   * Reads the archives of a paired site that may be lost, and waits while they answer requests. After a
   * read has failed, callers no longer wait unless `retry` is 'now', so that an unresponsive archive does not
   * delay the failover of every tenant.
   */
  async refresh(pairing: Pairing, retry: 'when-due' | 'now' = 'when-due'): Promise<void> {
    const { clock, stores, onFatal } = this.#ports;
    const reads = this.#reads;
    const awaited = this.#archivesOf(pairing).flatMap(source => {
      const key = readKey(pairing.site, source);
      const isFresh = clock.now() - (this.#read.get(key)?.at ?? Number.NEGATIVE_INFINITY) < refreshValidMs;
      if (retry === 'when-due' && isFresh) return [];
      if (retry === 'now' ? !reads.running.has(key) : reads.isDue(key))
        reads.run(key, () => this.read(pairing, source)).catch(onFatal);
      const running = reads.running.get(key);
      if (running === undefined || (retry !== 'now' && reads.failures.has(key))) return [];
      return stores.whileAnswered(
        source.location,
        refreshWaitMs,
        running.then(() => source),
      );
    });
    await Promise.all(awaited);
  }

  /**
   * Says why no archive has shown the paired site's new tenants since the monotonic time `since`. Null if one
   * has, or if that site has no archive.
   */
  whyUnread(pairing: Pairing, since: number): string | null {
    const all = this.#archivesOf(pairing);
    const defaults = all.filter(({ isDefault }) => isDefault);
    const isArchiving = usedArchives(pairing.site, this.#ports.store.entries).length > 0;
    const problems = (defaults.length > 0 ? defaults : all).map(source => {
      const key = readKey(pairing.site, source);
      const [read, name] = [this.#read.get(key), publicLocation(source.location)];
      if (read === undefined || read.at < since)
        return this.#reads.failures.get(key)?.error.message ?? `${name} did not respond in time`;
      // The same path may be another directory on this site's machines.
      return read.keys.size === 0 && isArchiving ? `${name} has no catalogue` : null;
    });
    return problems.length === 0 || problems.includes(null) ? null : problems.join('; ');
  }

  #archivesOf(pairing: Pairing): PairedArchive[] {
    const { store, site } = this.#ports;
    // An invitation or a credential that nobody has used yet stands for no site.
    if (pairing.secret !== null && pairing.from === null && !store.links.has(pairing.site)) return [];
    const state = `${store.number} ${pairing.archive} ${pairing.reportedArchive} ${this.siteLocations.join()}`;
    const cached = this.#paired.get(pairing.site);
    if (cached?.state === state) return cached.archives;
    const { entries } = store;
    const offered = offeredArchive(site(), pairing, () => entries);
    const archives = pairedArchives(pairing, offered, usedArchives(pairing.site, entries)).map(each =>
      each.location === pairing.archive ? each : { ...each, location: this.withKeys(each.location) },
    );
    this.#paired.set(pairing.site, { state, archives });
    return archives;
  }

  #plan(): void {
    const { store, clock } = this.#ports;
    // An archive that was replaced by an older copy may lack records, so all locations are compared again.
    // This waits until no write is running, because a write marks its location as up to date when it ends.
    const isSuspect = store.wasArchivePutBack && this.writes.running.size === 0;
    if (isSuspect || clock.now() - this.#auditedAt >= auditMs) {
      store.wasArchivePutBack &&= !isSuspect;
      this.#auditedAt = clock.now();
      this.#written.clear();
    }
    const shared = this.siteLocations.map(withKeyFile);
    const state = `${store.revision} ${this.#auditedAt} ${shared.join()}`;
    if (state === this.#plannedFor) return;
    this.#plannedFor = state;
    this.#owed = new Map();
    const { entries } = store;
    const byLocation = Map.groupBy(entries, ({ dest }) => dest?.location);
    // A default that all its tenants have left must still tell a takeover which of them need a key.
    const used = new Set([...byLocation.keys()].map(location => withKeyFile(location ?? '')));
    for (const location of new Set(
      entries.flatMap(({ origin, locations = [] }) => (origin === null ? locations : [])),
    ))
      if (shared.includes(withKeyFile(location)) && !used.has(withKeyFile(location)))
        byLocation.set(location, []);
    for (const [location, archived] of byLocation) {
      if (location === undefined) continue;
      const own = (shared.includes(withKeyFile(location)) ? entries : archived).filter(
        ({ origin }) => origin === null,
      );
      const written = this.#written.get(location) ?? 0;
      if (own.some(({ number }) => number > written)) this.#owed.set(location, own);
    }
    this.writes.retain(location => this.#owed.has(location));
  }
}

const readKey = (site: string, { location }: PairedArchive): string => `${site} ${placeOf(location)}`;

const withKeyFile = (location: string): string =>
  `${placeOf(location)} ${/key_file=[^&]*/.exec(location)?.[0]}`;
