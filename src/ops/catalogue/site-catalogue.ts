/** The site catalogue's operations and update loop, which run while this server leads the root service. */
import type { CatalogueOperations, DropOptions } from '../../api/site/catalogue-types.ts';
import type { RoleChangeOutcome, SiteFinding, SiteRoleChange } from '../../api/site/site-types.ts';
import { matchesGlob, runBatch } from '../../api/tenant-batch.ts';
import {
  type Catalogue,
  type CatalogueRecord,
  keyOf,
  type TenantRecord,
} from '../../archive/catalogue/records.ts';
import { publicLocation } from '../../archive/store/location.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { placeOf } from '../../base/location.ts';
import { sleep, within } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import { housekeepingMs, onTick } from '../../platform/tick.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import { EventArchive } from '../events/event-archive.ts';
import { userOf } from '../site/pairing/credential.ts';
import { listedSources, type Observation, type RemoteTenant } from '../site/reconcile/reconcile-core.ts';
import type { Pairing } from '../site/site-store.ts';
import { readerOf } from '../site/pairing/third-site-core.ts';
import { ArchiveExchange } from './archive-exchange.ts';
import { Chores } from './chores.ts';
import { defaultArchiveAdvice } from './default-archive-advice.ts';
import { Destinations, settingAfterTakeover } from './destinations.ts';
import { configDifferences, settingDifferences } from './differences.ts';
import { droppedAmong, prepareDrop, undrop } from './drops.ts';
import {
  droppedRecord,
  dropTimeOf,
  endedIn,
  isEndedBy,
  isUnconfirmed,
  missingAt,
  nameOf,
  tenantOf,
  unseenDrop,
  wasPrimaryHere,
  withLocation,
} from './entries.ts';
import { Erasure } from './erasure.ts';
import { failedStoreFindings, unconfirmedFindings } from './findings.ts';
import { continuedArchive, offeredArchive } from './handovers.ts';
import { publishWaitMs, refreshWaitMs } from './limits.ts';
import {
  jointOutcome,
  type Missing,
  missingFinding,
  recoverMissing,
  unreadCatalogues,
  withReplaced,
} from './missing-tenants.ts';
import { wasDisplaced } from './name-core.ts';
import { Names } from './names.ts';
import { type ChangeSome, withNewcomers } from './newcomers.ts';
import type { CataloguePorts } from './ports.ts';
import { Recovery } from './recovery.ts';
import { applyRevocations, Revocations } from './revocations.ts';
import { applyParameters, applyToSite, applyToTenant, noteOn } from './settings.ts';
import { SilentSites } from './silent-sites.ts';
import { SiteExchange } from './site-exchange.ts';
import { Strangers } from './strangers.ts';
import type { TenantList } from './tenant-list.ts';
import { windowOf } from './window-core.ts';
import { RetentionWindows } from './windows.ts';

export class SiteCatalogue {
  readonly archives: ArchiveExchange;
  readonly windows: RetentionWindows;
  readonly names: Names;
  readonly destinations: Destinations;
  readonly strangers: Strangers;
  readonly #ports: CataloguePorts;
  readonly sites: SiteExchange;
  readonly #events: EventArchive;
  readonly #erasure: Erasure;
  readonly #chores: Chores;
  #isStopped = false;
  readonly #revocations: Revocations;
  readonly #recovery: Recovery;
  readonly #ticks: Periodic;
  readonly #silent: SilentSites;
  /** What the pairings that respond last listed. */
  #remote: Observation['remote'] = new Map();
  #sysEnd = -1;

  readonly operations: CatalogueOperations = {
    missingTenants: async () => {
      await this.#ports.store.update();
      return this.#missing().map(({ name, site }) => ({ name, site }));
    },
    droppedTenants: async wanted => {
      await this.#ports.store.update();
      return droppedAmong(this.#ports.store.entries, wanted).map(record => {
        const { name, incarnation, archives, drop } = record;
        const [dropTime, keepMs] = [dropTimeOf(record), this.#chores.keepMs(record)];
        const expireTime = keepMs === null ? null : dropTime + keepMs * 1_000;
        return {
          name,
          incarnation,
          dropTime,
          expireTime,
          archive: archives.at(-1) ?? null,
          isArchived: drop?.isArchived === true,
        };
      });
    },
    undropTenant: async (request, progress = () => {}) => {
      await this.names.untilTakenOver();
      const sites = await this.names.catchUp();
      await this.#ports.store.update();
      // The standby of the dropped tenant may be in the middle of its removal.
      await within(this.#ports.clock, publishWaitMs, this.#chores.settle());
      const reclaim = (record: TenantRecord): string[] => this.names.reclaim(record, sites);
      const notes = await undrop(this.#ports, this.archives, request, reclaim, progress);
      await this.#publish(this.#ports.store.copies.find(({ name }) => name === request.name)?.dest?.location);
      return { notes };
    },
    eraseTenant: request => this.#erasure.erase(request),
    archivedEvents: filter => this.#events.read(filter),
    publishRevocation: name => this.#revocations.publish(name),
    revokeInCopies: (tenant, token) =>
      this.#revocations.revokeInCopies(tenant, token, incarnation =>
        [...this.#remote].flatMap(([site, listed]) =>
          listed.some(each => each.incarnation === incarnation) ? site : [],
        ),
      ),
  };

  constructor(ports: CataloguePorts) {
    this.#ports = ports;
    this.sites = new SiteExchange(ports);
    this.destinations = new Destinations(ports, this.sites);
    this.windows = new RetentionWindows(ports);
    this.strangers = new Strangers(ports);
    this.archives = new ArchiveExchange(ports, this.windows, this.strangers);
    this.#silent = new SilentSites(ports, this.archives);
    this.#events = new EventArchive(ports, this.archives);
    this.#erasure = new Erasure(ports, this.sites, this.archives, this.#events);
    this.names = new Names(ports, this.sites, this.archives, async () => {
      // The next tick does this work anyway. Doing it at once would compete with the tenants' first writes.
      await sleep(ports.clock, housekeepingMs);
      if (!this.#isStopped && (await this.#tryUpdate()))
        await within(ports.clock, refreshWaitMs, this.#chores.settle());
    });
    this.#chores = new Chores(ports, this.#erasure, this.names, this.destinations);
    this.#revocations = new Revocations(ports, this.sites, this.archives);
    this.#recovery = new Recovery(ports);
    this.#ticks = new Periodic(
      onTick(ports.clock),
      housekeepingMs,
      () => this.#tick(),
      ports.onFatal,
    ).start();
  }

  get ports(): CataloguePorts {
    return this.#ports;
  }

  stop(): void {
    this.#isStopped = true;
    this.#ticks.stop();
  }

  /**
   * Archives the changes since the last update, before a clean stop. Waits at most `publishWaitMs`; the next
   * root service sends whatever has not arrived.
   */
  async flush(): Promise<void> {
    const publish = async (): Promise<void> => {
      await this.#tryUpdate();
      await Promise.all(this.archives.writes.running.values());
      await Promise.all([this.archives.send(), this.#events.send('now')]);
    };
    await within(this.#ports.clock, publishWaitMs, publish());
  }

  close(): Promise<void> {
    this.stop();
    return this.#ports.store.close();
  }

  /** Changes with the records, and with this site's tenants, standbys included. */
  get revision(): string {
    return `${this.#ports.store.number} ${this.#ports.store.revision}`;
  }

  get list(): TenantList {
    return this.#ports.store.list;
  }

  /** Reads the rows that have changed since the last tick. Returns whether the entries are current. */
  async catchUp(): Promise<boolean> {
    return this.#ports.sysEnd() === this.#sysEnd || this.#tryUpdate();
  }

  /** The names of the sites that have a record here, by id. */
  get siteNames(): Record<string, string> {
    const records = this.#ports.store.entries.map(({ record }) => record);
    return Object.fromEntries(
      records.flatMap(each => (each.kind === 'site' ? [[each.site, each.name]] : [])),
    );
  }

  get findings(): SiteFinding[] {
    const { store, siteId } = this.#ports;
    const silent = this.#silent.names;
    const missing = silent.size === 0 ? [] : this.#missing().filter(({ site }) => silent.has(site));
    return [
      ...missing.map(each => missingFinding(store, each)),
      ...failedStoreFindings(this.#ports.storeFailures(), () => this.#locationsInUse()),
      ...this.archives.findings,
      ...this.#events.findings,
      ...this.#silent.findings,
      ...this.sites.findings(silent),
      ...store.entries.flatMap(entry =>
        unconfirmedFindings(entry, store.copiesOf(keyOf(entry.record)), siteId),
      ),
      ...this.names.findings,
      ...this.strangers.findings,
      ...this.#recovery.findings,
      ...this.#chores.findings,
    ];
  }

  /** The settings that differ between the sites, or from the configuration. */
  get advice(): SiteFinding[] {
    const facts = { ...this.#ports, ...this.#ports.site() };
    return [...settingDifferences(facts), ...defaultArchiveAdvice(facts), ...this.strangers.advice];
  }

  async serve(user: string, request: unknown): Promise<object> {
    if (readerOf(this.#ports.site(), user) !== undefined) return this.sites.serveReader(user, request);
    const pairing = this.#ports
      .site()
      .pairings.find(({ secret }) => secret !== null && userOf(secret) === user);
    if (pairing === undefined) throw new ObError('OBS_PEER_BAD_REQUEST', { what: 'the site is not paired' });
    const response = await this.sites.serve(pairing, request);
    this.#chores.run().catch(this.#ports.onFatal);
    return response;
  }

  /** The drop of a primary ends the tenant everywhere. That of any other copy concerns this site alone. */
  async drop(tenant: StoredTenant, options: DropOptions): Promise<void> {
    const { store, root, failures } = this.#ports;
    const { id, incarnation } = tenant;
    // The update fails on a full disk. The drop continues anyway, because it is how an operator frees space.
    await this.#tryUpdate();
    const primary = store.copiesOf(incarnation).find(copy => copy.id === id && copy.isPrimary);
    // A recovered cluster may have read this tenant's drop in its archive. The primary here is then outdated,
    // and is removed like any other copy, without archiving its log or recording another drop.
    if (primary === undefined || isUnconfirmed(store.entry(incarnation)))
      return root().tenants.dropTenant(tenant);
    const drop = await prepareDrop(this.#ports, this.destinations, primary, options);
    await this.#tryUpdate();
    store.drops.set(incarnation, drop);
    try {
      await failures.attempt(
        'note a drop in progress',
        store.amend(incarnation, () => ({ dropping: drop })),
      );
      await root().tenants.dropTenant(tenant);
      await this.#tryUpdate();
    } finally {
      store.drops.delete(incarnation);
      await failures.attempt(
        'note the end of a drop',
        store.amend(incarnation, () => ({ dropping: undefined })),
      );
    }
    await this.#publish(store.entry(incarnation)?.dest?.location);
  }

  readonly restoreUsers: CataloguePorts['restoreUsers'] = (...call) => this.#ports.restoreUsers(...call);

  /**
   * A switchover of a cold tenant raises its epoch without writing to the archive. A tenant that is restored
   * from that archive must open above that epoch, or the other sites would ignore its records as outdated.
   */
  async openAbove({ incarnation, epoch }: TenantRecord): Promise<void> {
    const { store } = this.#ports;
    await store.update();
    for (const copy of store.copiesOf(incarnation))
      if (copy.epoch < epoch && !copy.isChangingRole && copy.droppedIn === null)
        await store.unmark(copy, epoch);
  }

  /** Stores a record as unconfirmed, so that it closes the copies here and deletes none. */
  learnFromArchive(location: string, record: CatalogueRecord): Promise<void> {
    return this.#ports.store.learn(publicLocation(location), [record], 'archive');
  }

  /** Remembers a backup outside the tenant's archive, so that an erase finds it. */
  async noteBackup(incarnation: string, location: string): Promise<void> {
    await this.#ports.store.amend(incarnation, ({ backups = [] }) => ({
      backups: withLocation(backups, location),
    }));
  }

  /** Learns the last changes of the followed sites from their archives. Every failover begins with this. */
  async refresh(retry?: 'now'): Promise<void> {
    const { site, store } = this.#ports;
    if (this.#sysEnd < 0) await store.update();
    await Promise.all(site().pairings.map(pairing => this.archives.refresh(pairing, retry)));
  }

  /** Whether this copy's primary was dropped or erased. It first asks the other sites for news. */
  async wasDropped({ id, incarnation }: StoredTenant): Promise<boolean> {
    const { store, clock } = this.#ports;
    await Promise.all([within(clock, refreshWaitMs, this.sites.send('reachable')), this.refresh()]);
    const entry = store.entry(incarnation);
    const copy = store.copiesOf(incarnation).find(each => each.id === id);
    // The news may have begun the removal of this copy, which is then no longer listed.
    if (copy === undefined) return entry !== undefined && endedIn(entry.record) !== null;
    return (copy.droppedIn ?? 0) >= copy.epoch || (entry !== undefined && isEndedBy(entry.record, copy));
  }

  /**
   * Called after the reconciler has listed the paired sites' tenants. Notes the sites that did not respond,
   * and marks the standbys whose primaries were dropped without a record.
   */
  async observe(observation: Observation): Promise<void> {
    const { store } = this.#ports;
    const silent = observation.state.pairings.filter(({ site }) => !observation.remote.has(site));
    // The archives are compared with the entries, so those must have been loaded.
    if (silent.length > 0 && this.#sysEnd < 0) await this.#tryUpdate();
    this.#silent.observe(silent);
    this.#remote = observation.remote;
    // A drop without a record shows only in the list of its site's tenants.
    for (const [incarnation, isThere] of listedSources(observation)) {
      const known = tenantOf(store.entry(incarnation));
      for (const copy of store.copiesOf(incarnation)) {
        const isRecorded =
          known === undefined ? store.entry(incarnation) !== undefined : known.epoch >= copy.epoch;
        if (!isRecorded && !copy.isPrimary) await store.mark(copy, isThere ? null : copy.epoch);
      }
    }
  }

  /**
   * Adds what the catalogue knows of another site's tenants. A stale site may still list a dropped tenant as
   * its primary, which must get no standby here.
   */
  withHistory(listed: readonly RemoteTenant[]): RemoteTenant[] {
    const { store } = this.#ports;
    // The tenants that were primary here are matched by name, because a restore can change the incarnation.
    const former = new Set(store.entries.filter(wasPrimaryHere).map(nameOf));
    const successors = new Set(
      store.copies.flatMap(copy => {
        const record = tenantOf(store.entry(copy.incarnation));
        const successor = this.names.successorOf(copy.incarnation);
        return record && successor && wasDisplaced(record, successor, [copy]) ? successor.incarnation : [];
      }),
    );
    return listed.map(each =>
      this.names.hasEnded(each.incarnation)
        ? { ...each, role: null }
        : { ...each, wasHere: former.has(each.name), isSuccessor: successors.has(each.incarnation) },
    );
  }

  /** The tenants of a followed archive, without the dropped and the replaced. */
  async living(location: string, found: readonly RemoteTenant[]): Promise<RemoteTenant[]> {
    const { store, site } = this.#ports;
    if (this.#sysEnd < 0) await store.update();
    const followedSite = site().pairings.find(({ archive }) => archive === location)?.followedSite;
    const source = { location, isChosen: true, isDefault: true };
    await this.archives.read({ site: publicLocation(location), secret: null }, source);
    const described = found.flatMap((each): RemoteTenant[] => {
      const entry = store.entry(each.incarnation);
      // An unrelated site may share the location. The catalogue has learned only the followed site's records.
      if (entry === undefined) return followedSite === undefined ? [each] : [];
      return [
        entry.origin === null ? { ...each, isOwn: entry.isHeld } : { ...each, epoch: tenantOf(entry)?.epoch },
      ];
    });
    return [...Map.groupBy(described, ({ name }) => name).values()].flatMap(named => {
      const unended = named.filter(each => !this.names.hasEnded(each.incarnation));
      const recorded = unended.filter(({ incarnation }) => store.entry(incarnation) !== undefined);
      const living = recorded.length > 0 ? recorded : unended;
      return living.length === 1 && named.length > 1
        ? living.map(each => ({ ...each, isNameReused: true }))
        : living;
    });
  }

  /** Runs a bulk role change, and adds an outcome for each catalogued tenant that it did not find. */
  async account(request: SiteRoleChange, change: ChangeSome): Promise<readonly RoleChangeOutcome[]> {
    const { store, clock, root, site } = this.#ports;
    const { kind, pattern, parallel, planOnly } = request;
    if (kind === 'rollback') return change(() => true);
    const startedAt = clock.now();
    const isFailover = (kind === 'resume' ? site().journal?.request.kind : kind) === 'failover';
    await store.update();
    if (kind === 'switchover') await within(clock, refreshWaitMs, this.sites.send('reachable'));
    else await this.refresh('now');
    await within(clock, housekeepingMs, this.#chores.settle());
    // Each tenant is checked again in its turn. A stopping server gives those that pass.
    if (kind === 'switchover' && !('forStop' in request)) await this.destinations.mustContinueAll(pattern);
    const missing = (): Missing[] => this.#missing().filter(({ name }) => matchesGlob(pattern, name));
    const before = missing();
    const looksAgain = !planOnly && kind !== 'resume';
    // A standby that is still being created cannot switch over yet. The first round skips it, and
    // `withNewcomers` picks it up in a later round.
    const later = new Set(
      before.flatMap(({ name }) =>
        looksAgain && kind === 'switchover' && root().rootState.named(name)?.status !== 'NORMAL' ? name : [],
      ),
    );
    const first = await change(name => !later.has(name)).catch((error: unknown) => {
      // A resent command that matches nothing may have been cancelled, so it recovers no tenant either.
      const mayRecover = before.length > 0 && request.isResent !== true;
      if (!mayRecover || !isObError(error, 'OBS_SITE_NO_MATCH')) throw error;
      return [];
    });
    const outcomes = looksAgain
      ? await withNewcomers(this.#ports, this.names, { request, change, missing }, first)
      : first;
    // This comes before the last look for missing tenants, because a slow read may end at any moment.
    const unread = isFailover ? await unreadCatalogues(this.#ports, this, startedAt) : [];
    await this.#tryUpdate();
    const absent = new Map([...before, ...missing()].map(each => [each.record.incarnation, each]));
    const left = [...absent.values()].filter(
      ({ record }) => !store.copiesOf(record.incarnation).some(({ isPrimary }) => isPrimary),
    );
    // A missing tenant's name may still be held here by the standby of a dropped tenant. The chores remove
    // such standbys, so they run before the missing tenants are recovered.
    if (left.length > 0) await within(clock, refreshWaitMs, this.#chores.settle());
    const named = Map.groupBy(left, ({ name }) => name);
    const recover = (each: Missing): ReturnType<typeof recoverMissing> =>
      recoverMissing(this.#ports, this.archives, each, request, named.get(each.name)?.length !== 1);
    const added = await runBatch(left, recover, {
      parallel,
      now: () => clock.now(),
    });
    const byName = new Map(withReplaced(store, outcomes).map(outcome => [outcome.tenant, outcome]));
    for (const outcome of added) {
      const other = byName.get(outcome.tenant);
      const isBoth = other !== undefined && (outcome.state === 'incomplete' || outcome.state === 'failed');
      byName.set(outcome.tenant, isBoth ? jointOutcome(other, outcome) : outcome);
    }
    return [...byName.values(), ...unread];
  }

  /** The archive that this site reports to a paired one, with its credentials. */
  archiveFor(pairing: Pairing): string | null {
    const { store, site } = this.#ports;
    return offeredArchive(site(), pairing, () => store.entries);
  }

  /** The archive that this site has taken over from a paired one, if it has. */
  async archiveFrom(pairing: Pairing): Promise<string | null> {
    await this.#tryUpdate();
    return continuedArchive(pairing, this.#ports.store.entries);
  }

  /**
   * Gives the primaries that were restored from `catalogue` their settings, and this site those of their
   * sites. It also records that they have taken the place of `tenants`. Returns notes on what was refused.
   */
  async adopt(
    catalogue: Catalogue,
    tenants: readonly TenantRecord[],
    { location, stored }: { readonly location: string; readonly stored: ReadonlySet<string> },
  ): Promise<string[]> {
    const { store, operations, siteId, clock } = this.#ports;
    await store.update();
    const copies = new Map(store.copies.flatMap(copy => (copy.isPrimary ? [[copy.name, copy]] : [])));
    const notes: string[] = [];
    const bySite = [...Map.groupBy(tenants, ({ site }) => site)].sort(
      ([, one], [, other]) => other.length - one.length,
    );
    const site = catalogue.site(bySite[0]?.[0] ?? '');
    if (site !== undefined) await applyParameters(this.#ports, 0, site);
    notes.push(...(await applyToSite(this.#ports, site, catalogue.tokens)));
    const keys = configDifferences(site?.config, store.site(siteId)?.config);
    if (keys !== '') notes.push(`The configuration of ${site?.name} differed in ${keys}.`);
    const restored: TenantRecord[] = [];
    for (const record of tenants) {
      const copy = copies.get(record.name);
      if (copy === undefined) continue;
      // Several records can have the same name. Only the first gives the restored primary its settings.
      copies.delete(record.name);
      restored.push(record);
      // Only the first takeover applies the revocations of a dropped tenant. When the command is repeated, an
      // operator may have issued a new token under one of those names, and that token must stay valid.
      const revokes = store.entry(record.incarnation) === undefined ? record.drop?.revokedTokens : undefined;
      if (revokes !== undefined) await store.amend(copy.incarnation, () => ({ revokes }));
      if (copy.dest === null)
        await store.amend(copy.incarnation, () => ({ owedArchive: settingAfterTakeover(record, location) }));
      await applyRevocations(this.#ports, copy.incarnation);
      notes.push(...(await applyToTenant(this.#ports, copy, record)));
    }
    await this.windows.adopt(catalogue, restored);
    for (const [name, records] of Map.groupBy(restored, ({ group }) => group)) {
      const members = records.map(record => record.name);
      if (name !== null)
        notes.push(...(await noteOn(`group ${name}`, operations.createGroup({ name, members }))));
    }
    // The restore may have read a copy of the archive that a record names, while the original is still in
    // use. The record then names only the copy, so that an erase or an expiry here cannot delete from the
    // original.
    const archivesOf = ({ incarnation, archives }: TenantRecord): string[] =>
      stored.has(incarnation) && !archives.map(placeOf).includes(placeOf(location))
        ? [publicLocation(location)]
        : archives;
    // This site now answers for the dropped tenants too, so that undrop, erase and retention find them.
    const passed = new Set(tenants.map(({ incarnation }) => incarnation));
    await store.update(() =>
      catalogue.tenants.flatMap(found => {
        const window = windowOf(found, id => catalogue.site(id));
        const record = { ...found, window, archives: archivesOf(found) };
        const { incarnation, periods, drop, epoch } = record;
        const entry = store.entry(incarnation);
        const own = entry?.isHeld === true ? tenantOf(entry) : undefined;
        const archives = (own?.archives ?? []).reduce(withLocation, record.archives);
        if (entry && own)
          return drop ? [] : { ...entry, record: { ...own, periods, archives, version: own.version + 1 } };
        if (
          entry?.origin === null ||
          store.copiesOf(incarnation).length > 0 ||
          (!drop && !passed.has(incarnation))
        )
          return [];
        const replaced = droppedRecord(
          { ...record, site: siteId, epoch: epoch + 1 },
          unseenDrop,
          clock.wall(),
        );
        return {
          origin: null,
          record: drop ? record : replaced,
          locations: stored.has(incarnation) ? [location] : [],
        };
      }),
    );
    return notes;
  }

  /** For work that can go on with the entries that it has. Returns whether they are current. */
  async #tryUpdate(): Promise<boolean> {
    const { store, failures } = this.#ports;
    const updated = store.update().then(() => true);
    return (await failures.attempt('update the catalogue', updated)) === true;
  }

  async #tick(): Promise<void> {
    const { store, sysEnd, onFatal } = this.#ports;
    const end = sysEnd();
    if ((end !== this.#sysEnd || store.isReconfigured) && !(await this.#tryUpdate())) return;
    this.#sysEnd = end;
    if (store.wasRecovered) this.#recovery.run().catch(onFatal);
    for (const work of [
      this.sites.send('due'),
      this.archives.send(),
      this.#events.send('due'),
      this.#chores.run(),
      this.strangers.run(),
    ])
      work.catch(onFatal);
  }

  /**
   * Sends this site's changes to the paired sites and to one archive, and waits at most `publishWaitMs`. The
   * update loop sends again whatever has not arrived.
   */
  async #publish(location: string | undefined): Promise<void> {
    const sent = Promise.all([this.sites.send('reachable'), location && this.archives.sendTo(location)]);
    await within(this.#ports.clock, publishWaitMs, sent);
  }

  #locationsInUse(): string[] {
    const own = this.#ports.store.copies.flatMap(({ dest }) => (dest?.enabled === true ? dest.location : []));
    return [...this.archives.siteLocations, ...new Set(own)];
  }

  #missing(): Missing[] {
    const { store, site } = this.#ports;
    const isHere = (incarnation: string): boolean => store.copiesOf(incarnation).length > 0;
    return site().pairings.flatMap(pairing =>
      missingAt(pairing, store.entries, isHere)
        .filter(({ incarnation }) => !this.names.successorOf(incarnation))
        .map(record => ({
          name: record.name,
          site: pairing.site,
          record,
          pairing,
        })),
    );
  }
}
