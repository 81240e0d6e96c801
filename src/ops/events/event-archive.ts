/**
 * Copies the events that an auditor needs from the site's history to its archive, and reads those of all
 * sites there. Runs on the root service's leader. The history is the queue, and the archive's keys show how
 * far it has been copied, so this stores nothing at the site, and repairs an archive that has lost its end.
 *
 * Must never make a request while no event is new or due to be deleted, or delay an operation.
 */
import type { EventFilter } from '../../api/cluster/event-filter.ts';
import type { ArchivedEvents } from '../../api/cluster/event-types.ts';
import type { ErasedPlace } from '../../api/site/catalogue-types.ts';
import type { SiteFinding } from '../../api/site/site-types.ts';
import { readCatalogue } from '../../archive/catalogue/objects.ts';
import { keyOf } from '../../archive/catalogue/records.ts';
import {
  digestOfId,
  type EventObject,
  EventObjects,
  type EventRecord,
} from '../../archive/events/objects.ts';
import { isSameArchive, publicLocation, type StoreAccess } from '../../archive/store/location.ts';
import { failureOf } from '../../base/errors.ts';
import { tenantId } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { BackgroundWork } from '../../platform/background-work.ts';
import { earliestWall } from '../../platform/clock.ts';
import type { ObjectStore } from '../../platform/object-store.ts';
import type { HistoryEvent, HistoryRow } from '../../sys/history-table.ts';
import type { ArchiveExchange } from '../catalogue/archive-exchange.ts';
import { type Entry, nameOf, tenantOf } from '../catalogue/entries.ts';
import { auditMs, expiryGraceMs, refreshWaitMs, retryPause } from '../catalogue/limits.ts';
import type { CataloguePorts } from '../catalogue/ports.ts';
import { ownKeepMs } from '../catalogue/window-core.ts';
import { stuckFindings } from '../stuck-findings.ts';
import {
  type EventLocation,
  eventLocations,
  eventsKeptMs,
  formerDefaults,
  longestWindowMs,
} from './archive-choice.ts';
import { digestOfName, namesIn, withoutNames, wordsIn } from './erased-names.ts';
import { erasedNamesKeptMs, eventArchiveDelayMs } from './limits.ts';

export class EventArchive {
  readonly #ports: CataloguePorts;
  readonly #archives: Pick<ArchiveExchange, 'siteLocations'>;
  readonly #work: BackgroundWork;
  /** An erasure must not overlap a write, which could store the name again. */
  readonly #turns = new SerialQueue();
  readonly #startedAt: number;
  /** The records whose names have been removed once, while other places were pending. */
  readonly #erased = new WeakSet<object>();
  /**
   * How far the history has been searched for erased names: its `additions`, and the last id. An event of an
   * operation that overlaps an erasure may have one. At the wall time `until`, it is searched anyway.
   */
  readonly #searched = { additions: 0, id: 0, until: 0 };
  #chosen = { state: '', locations: [] as readonly EventLocation[] };
  /** The `#state` as of which the archive is complete, or has refused this standby site. */
  #written = '';
  #dueAt: number | null = null;
  /** In microseconds since 1970. */
  #expiredAt = 0;
  /** No archived event is older. Null while this site has no events, and so leaves the archive alone. */
  #oldest: number | null = null;
  #objectsWritten = 0;

  constructor(ports: CataloguePorts, archives: Pick<ArchiveExchange, 'siteLocations'>) {
    this.#ports = ports;
    this.#archives = archives;
    this.#startedAt = ports.clock.now();
    const kind = { subject: 'events', what: 'write them to the archive', pause: retryPause };
    this.#work = new BackgroundWork(ports, kind);
  }

  /** A standby site need not have write access. `events` tells its operator. */
  get findings(): SiteFinding[] {
    const isInUse = (location: string): boolean =>
      this.#ports.store.copies.some(
        ({ isPrimary, dest }) =>
          isPrimary && dest?.enabled === true && isSameArchive(dest.location, location),
      );
    return stuckFindings(this.#work, isInUse);
  }

  /**
   * Writes the new events once they have waited for others, or `now`, and deletes the old ones. Rejects only
   * with a fatal error.
   */
  async send(when: 'due' | 'now'): Promise<void> {
    const { clock, history, failures } = this.#ports;
    if (this.#searched.additions !== history.additions || this.#searched.until < earliestWall(clock))
      await failures.attempt('remove erased names from new events', this.#cleanHistory());
    const { location, isOwn } = this.#locations[0] ?? {};
    this.#work.retain(each => each === location);
    // A paired site's directory may be an unrelated one here, or an empty mount point.
    const access =
      isOwn === false && publicLocation(location ?? '').startsWith('file:') ? 'existing' : 'read';
    if (when === 'due' && location !== undefined && this.#isExpiryDue) {
      this.#expiredAt = earliestWall(clock);
      const expire = () =>
        this.#using(location, (objects, archive) => this.#expire(objects, archive), access);
      await failures.attempt('delete old events', this.#turns.run(expire));
    }
    if (this.#written === this.#state) return;
    if (location === undefined) {
      [history.archivedId, this.#written] = [Number.MAX_SAFE_INTEGER, this.#state];
      return;
    }
    this.#dueAt ??= clock.now() + eventArchiveDelayMs;
    if (when === 'due' && (clock.now() < this.#dueAt || !this.#work.isDue(location))) return;
    const state = this.#state;
    await this.#work.run(location, () => this.#turns.run(() => this.#write(location, access)));
    // A standby site's keys may only read, so it tries again only with its next event.
    if (isOwn === false && this.#work.failures.get(location)?.error.code === 'OBS_ARCHIVE_DENIED')
      [this.#written, this.#dueAt] = [state, null];
  }

  /** The newest archived events that match, without those that this site's history has. */
  async read({ module, tenant, since = 0, until = Infinity, limit }: EventFilter): Promise<ArchivedEvents> {
    const { store, stores, history } = this.#ports;
    if (store.number === 0) await store.update();
    const matches = (each: EventRecord): boolean =>
      each.module === (module ?? each.module) &&
      (tenant === null ||
        each.tenant === tenant ||
        (each.event === 'COLD_PROMOTION' && namesIn(each).includes(tenant)));
    const found = new Map<string, EventRecord>();
    const problems = new Set<string>();
    const readAt = async ({ location }: EventLocation): Promise<void> => {
      const reading = this.#using(location, async objects => {
        const onDamaged = ({ message }: Error): void => void problems.add(message);
        for (const event of await objects.newest({ since, until, limit, matches }, onDamaged))
          found.set(event.id, event);
      });
      const ended = failureOf(reading).then(error => ({ error }));
      const result = await stores.whileAnswered(location, refreshWaitMs, ended);
      if (result === undefined) problems.add(`archive ${publicLocation(location)} does not respond`);
      else if (result.error !== null) problems.add(result.error.message);
    };
    await Promise.all(this.#locations.map(readAt));
    const newest = [...found.values()].sort((one, other) => one.time - other.time).slice(-limit);
    const local = await history.known(newest.map(({ id }) => id));
    const events = newest
      .filter(({ id }) => !local.has(id))
      .map(({ time, address, tenantId: id, tenant: name, module: of, event, detail, siteName }) => {
        return {
          time,
          address,
          tenantId: tenantId(id),
          tenant: name,
          module: of,
          event,
          detail,
          site: siteName,
        };
      });
    const [failure] = this.#work.failures.values();
    const keptSince = this.#locations.length === 0 ? 0 : this.#keptSince;
    return { events, keptSince, problems: [...problems], writeProblem: failure?.error.message ?? null };
  }

  /**
   * Removes an erased tenant's names from the history and the archives, and returns the archives at which
   * that has not succeeded. `others` is the state of the erasure's other places. While one is pending, a
   * paired site may still archive the name, so the work is done once at first, and again at the end.
   * `isLast` says that no attempt will follow.
   */
  async erase(entry: Entry, others: readonly ErasedPlace[], isLast: boolean): Promise<ErasedPlace[]> {
    const { store, history, failures, siteId, clock } = this.#ports;
    const { record, cleanup, locations: used = [] } = entry;
    const pending = new Set(others.flatMap(({ place, state }) => (state === 'pending' ? place : [])));
    const names = cleanup?.names ?? [];
    if (names.length === 0 || (!isLast && pending.size > 0 && this.#erased.has(record))) return [];
    const digests = names.map(name => digestOfName(siteId, name));
    const erasedNames = { digests, until: clock.wall() + erasedNamesKeptMs * 1_000 };
    // An erasure that is retried for long renews them daily.
    if ((entry.erasedNames?.until ?? 0) < erasedNames.until - auditMs * 1_000)
      await store.amend(keyOf(record), () => ({ erasedNames }));
    this.#searched.until = Math.min(this.#searched.until, erasedNames.until);
    const namesakes = store.entries
      .flatMap(each => tenantOf(each) ?? [])
      .filter(({ incarnation, name }) => incarnation !== keyOf(record) && names.includes(name));
    const isTaken = (name: string, time: number): boolean =>
      namesakes.some(
        each =>
          each.name === name && each.periods.some(({ from, to }) => from <= time && time <= (to ?? time)),
      );
    const change = <Event extends Pick<HistoryEvent, 'time' | 'tenant' | 'detail'>>(event: Event): Event =>
      withoutNames(
        event,
        names.filter(name => !isTaken(name, event.time)),
      );
    // A location of the tenant may be an earlier default of the site.
    const locations = [...this.#locations];
    const include = (location: string): boolean => {
      const isNew = !locations.some(each => isSameArchive(each.location, location));
      if (isNew) locations.push({ location, isOwn: true });
      return isNew;
    };
    for (const location of used) include(location);
    // An archive that only other tenants have used may be gone for good, so the erasure does not wait for it.
    const retired = new Set(formerDefaults(store.entries).values().filter(include));
    return this.#turns.run(async () => {
      for (const name of names) await history.rewrite(name, change);
      const places: ErasedPlace[] = [];
      let isSkipped = false;
      for (const { location, isOwn } of locations) {
        const place = `archive ${publicLocation(location)}`;
        isSkipped ||= pending.has(place);
        if (pending.has(place)) continue;
        const onDamaged = ({ message }: Error): void =>
          void places.push({ place, state: 'manual', detail: `its events may have the name: ${message}` });
        const erasing = this.#using(location, async (objects, archive) => {
          const isWanted = await this.#mayHaveTenant(archive, await objects.list(), names);
          if (isWanted !== null) await objects.rewrite(isWanted, change, onDamaged);
        });
        // The site that archives its tenants there removes the name from the events of all sites.
        const error = isOwn ? await failureOf(erasing) : await failures.attempt('erase events', erasing);
        if (error && retired.has(location)) onDamaged(error);
        else if (error) places.push({ place, state: 'pending', detail: `its events: ${error.message}` });
      }
      // A retry lists only what it visits, so it may be left out only if there is nothing to list.
      if (!isSkipped && places.length === 0) this.#erased.add(record);
      return places;
    });
  }

  /**
   * Tells which objects may name this site's tenant, or returns null if there are none. A site that this one
   * does not know may be its lost predecessor, or an unrelated site with a tenant of the same name.
   */
  async #mayHaveTenant(
    archive: ObjectStore,
    listed: readonly EventObject[],
    names: readonly string[],
  ): Promise<((object: EventObject) => boolean) | null> {
    const { store } = this.#ports;
    if (listed.length === 0) return null;
    const isKnown = ({ site }: EventObject): boolean => store.site(site) !== undefined;
    const tenants = listed.every(isKnown) ? [] : ((await readCatalogue(archive))?.tenants ?? []);
    const isShared = tenants.some(each => names.includes(each.name) && !store.entry(each.incarnation));
    return isShared ? isKnown : () => true;
  }

  get #locations(): readonly EventLocation[] {
    const { store, site } = this.#ports;
    const [{ siteLocations }, { pairings }] = [this.#archives, site()];
    const state = `${store.revision} ${pairings.length} ${siteLocations.join()}`;
    if (state !== this.#chosen.state)
      this.#chosen = { state, locations: eventLocations(siteLocations, store.entries, pairings) };
    return this.#chosen.locations;
  }

  /** Changes when the archive may lack an event. */
  get #state(): string {
    const { history, store } = this.#ports;
    return `${history.additions} ${store.archiveLosses} ${this.#locations[0]?.location}`;
  }

  get #keepMs(): number | null {
    const site = this.#ports.store.site(this.#ports.siteId);
    return eventsKeptMs(site, ownKeepMs(site));
  }

  /** Retention may have deleted this site's earlier events. */
  get #keptSince(): number {
    const keepMs = this.#keepMs;
    return keepMs === null ? 0 : Math.max(0, earliestWall(this.#ports.clock) - keepMs * 1_000);
  }

  async #write(location: string, access: StoreAccess): Promise<void> {
    const { history, siteId } = this.#ports;
    // Retention would delete older events again.
    const [state, since] = [this.#state, this.#keptSince];
    const write = async (objects: EventObjects): Promise<void> => {
      let listed = await objects.list(siteId);
      history.archivedId = await this.#archivedId(listed);
      for (let isFirst = true; ; isFirst = false) {
        const rows = await history.evidenceAfter(history.archivedId, since);
        const last = rows.at(-1);
        if (last === undefined) break;
        if (!isFirst) listed = await objects.list(siteId);
        await objects.append(siteId, listed, this.#recordsOf(rows));
        history.archivedId = last.id;
        this.#oldest = Math.min(this.#oldest ?? 0, ...rows.map(({ time }) => time));
      }
    };
    const newest = this.#written === state ? null : await history.newestEvidence();
    if (newest !== null) this.#oldest ??= 0;
    if (newest !== null && newest >= since) await this.#using(location, write, access);
    [this.#written, this.#dueAt] = [state, null];
  }

  /** A site that was recovered from an older copy has other events under the numbers in the archive. */
  async #archivedId(listed: readonly EventObject[]): Promise<number> {
    const uuids = await this.#ports.history.uuidsOf(listed.map(({ lastNumber }) => lastNumber));
    const isOwn = ({ lastNumber, lastDigest }: EventObject): boolean =>
      digestOfId(uuids.get(lastNumber) ?? '') === lastDigest;
    return listed.filter(isOwn).reduce((id, { lastNumber }) => Math.max(id, lastNumber), 0);
  }

  /** An event may be recorded after its tenant was erased, as that of the erasure itself is. */
  #recordsOf(rows: readonly HistoryRow[]): EventRecord[] {
    const { store, siteId: site } = this.#ports;
    const siteName = store.site(site)?.name ?? site;
    const isGone = this.#goneTest();
    const erased = this.#erasedIn(rows);
    return rows.map(({ id: number, uuid: id, ...event }) =>
      withoutNames({ id, number, site, siteName, ...event }, [...namesIn(event).filter(isGone), ...erased]),
    );
  }

  #goneTest(): (name: string) => boolean {
    const { store, root } = this.#ports;
    const recorded = new Set(store.entries.map(nameOf));
    return name => name !== 'sys' && !recorded.has(name) && root().rootState.named(name) === undefined;
  }

  /** The words of the rows that are names of recently erased tenants. */
  #erasedIn(rows: readonly HistoryRow[]): string[] {
    const { store, siteId } = this.#ports;
    const digests = new Set(store.entries.flatMap(({ erasedNames }) => erasedNames?.digests ?? []));
    if (digests.size === 0) return [];
    return [...wordsIn(rows)]
      .filter(word => digests.has(digestOfName(siteId, word)))
      .filter(this.#goneTest());
  }

  /** Removes the erased names from the events that the history has got since the last call. */
  async #cleanHistory(): Promise<void> {
    const { history, store, clock } = this.#ports;
    const searched = this.#searched;
    const kept = store.entries.flatMap(({ record, erasedNames }) =>
      erasedNames === undefined ? [] : { key: keyOf(record), until: erasedNames.until },
    );
    searched.additions = history.additions;
    searched.until = kept.reduce((first, { until }) => Math.min(first, until), Number.POSITIVE_INFINITY);
    const clean = async (): Promise<void> => {
      for (;;) {
        const rows = await history.evidenceAfter(searched.id, 0);
        const last = rows.at(-1);
        if (last === undefined) break;
        for (const name of this.#erasedIn(rows)) {
          const change = (row: HistoryRow): HistoryRow => withoutNames(row, [name]);
          if (rows.some(row => change(row) !== row)) await history.rewrite(name, change);
        }
        searched.id = last.id;
      }
      for (const { key, until } of kept)
        if (until < earliestWall(clock)) await store.amend(key, () => ({ erasedNames: undefined }));
    };
    try {
      if (kept.length > 0) await this.#turns.run(clean);
    } catch (error) {
      searched.until = 0;
      throw error;
    }
  }

  /** At most once a day, and only if an event in the archive may have passed this site's limit. */
  get #isExpiryDue(): boolean {
    const { clock } = this.#ports;
    if (this.#oldest === null || Math.abs(earliestWall(clock) - this.#expiredAt) < auditMs * 1_000)
      return false;
    const keepMs = this.#keepMs;
    const isSettled = keepMs !== null && clock.now() - this.#startedAt >= Math.min(keepMs, expiryGraceMs);
    return isSettled && this.#oldest < this.#keptSince;
  }

  async #expire(objects: EventObjects, archive: ObjectStore): Promise<void> {
    const { clock, store, siteId } = this.#ports;
    const now = earliestWall(clock);
    const listOldest = async (): Promise<number> =>
      (await objects.list()).reduce<number>((time, { oldest }) => Math.min(time, oldest), now);
    this.#oldest = await listOldest();
    if (this.#oldest >= this.#keptSince) return;
    // A damaged part of the catalogue may have the longest window.
    const catalogue = await readCatalogue(archive, error => {
      throw error;
    });
    const windowMs = catalogue && longestWindowMs(catalogue, ownKeepMs(store.site(siteId)));
    await objects.expire(site => {
      const keepMs = eventsKeptMs(store.site(site) ?? catalogue?.site(site), windowMs);
      return keepMs === null ? 0 : now - keepMs * 1_000;
    });
    this.#oldest = await listOldest();
  }

  #using(
    location: string,
    use: (objects: EventObjects, archive: ObjectStore) => Promise<void>,
    access: StoreAccess = 'read',
  ): Promise<void> {
    const { withArchive, clock } = this.#ports;
    const unique = (): string => {
      this.#objectsWritten += 1;
      return `${clock.wall()}-${this.#objectsWritten}`;
    };
    return withArchive(location, archive => use(new EventObjects(archive, unique), archive), access);
  }
}
