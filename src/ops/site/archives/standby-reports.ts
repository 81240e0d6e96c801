/**
 * Drives `standby-report-core.ts` on the root service's leader. A site writes one report for all its
 * standbys. It reads the other sites' reports only for `status`, and while a tenant here has been replaced.
 * A report that shows an old primary back makes the tenants here read their counts of lost transactions.
 */
import type { ServerOperations } from '../../../api/operations.ts';
import type { ArchiveStandbyInfo } from '../../../api/site/site-types.ts';
import {
  deleteStandbyReport,
  readStandbyReports,
  type StandbyReport,
  writeStandbyReport,
} from '../../../archive/site-reports.ts';
import { publicLocation } from '../../../archive/store/location.ts';
import { must } from '../../../base/assert.ts';
import { ObError } from '../../../base/errors.ts';
import { BackgroundWork } from '../../../platform/background-work.ts';
import { within } from '../../../platform/clock.ts';
import type { ObjectStore } from '../../../platform/object-store.ts';
import type { ServicePorts } from '../../../platform/service-ports.ts';
import { lossLookups, reconcileRefreshMs, standbyReportReadMs, standbyReportRetry } from '../limits.ts';
import type { Observation } from '../reconcile/reconcile-core.ts';
import type { SiteNews } from '../pairing/site-news.ts';
import type { SiteStore } from '../site-store.ts';
import {
  archivePairings,
  countableAmong,
  isDue,
  mayPairBack,
  pairedBack,
  replacedAmong,
  reportOf,
  standbyInfoOf,
  takerAmong,
} from './standby-report-core.ts';

export interface StandbyReportsOptions extends ServicePorts {
  readonly siteId: string;
  readonly siteName: string;
  readonly store: SiteStore;
  readonly operations: Pick<ServerOperations, 'lossCertificate'>;
  readonly openArchive: (location: string) => Promise<ObjectStore>;
  /** The names of the sites in the catalogue, by id. */
  readonly recordedNames: () => Record<string, string>;
  /** Tells every server of this site the names. */
  readonly publishNames: (names: Record<string, string>) => Promise<void>;
  readonly news: Pick<SiteNews, 'damage' | 'heed'>;
  readonly onPaired: () => void;
}

export class StandbyReports {
  /** Another site may have taken a tenant over through the archive, so `observe` must look for its report. */
  hasReplaced = false;
  readonly #options: StandbyReportsOptions;
  readonly #writes: BackgroundWork;
  readonly #reads: BackgroundWork;
  readonly #lookups: BackgroundWork;
  /** The lookups of a loss count that remain, by the stage that `countableAmong` names. */
  #attemptsLeft = new Map<string, number>();
  #local: Observation['local'] = [];
  /** By location. */
  readonly #written = new Map<string, StandbyReport>();
  readonly #read = new Map<string, { readonly reports: readonly StandbyReport[]; readonly at: number }>();
  #namedAt = Number.NEGATIVE_INFINITY;
  #isStopped = false;

  constructor(options: StandbyReportsOptions) {
    this.#options = options;
    // A site with read-only keys never succeeds, so these failures are logged and are no findings.
    const subject = 'standby reports';
    this.#writes = new BackgroundWork(options, { subject, what: 'write one', pause: standbyReportRetry });
    this.#reads = new BackgroundWork(options, { subject, what: 'read them' });
    this.#lookups = new BackgroundWork(options, { subject, what: 'look up the loss of a failover' });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Call after each comparison. It does not wait for an archive. */
  observe(observation: Observation): void {
    const { siteId: site, siteName: name, clock, news, onFatal } = this.#options;
    const pairings = archivePairings(observation.state);
    if (pairings.length > 0) this.#publishNames();
    this.#local = observation.local;
    for (const pairing of pairings) {
      const { archive } = pairing;
      if (!observation.remote.has(pairing.site) || !this.#writes.isDue(archive)) continue;
      const report = reportOf(pairing, observation, { site, name, time: clock.wall(), damage: news.damage });
      if (!isDue(report, this.#written.get(archive))) continue;
      this.#writes.run(archive, () => this.#write(archive, report)).catch(onFatal);
    }
    const replaced = replacedAmong(observation.local);
    const locations = replaced.length === 0 ? [] : this.#locations();
    this.hasReplaced = locations.length > 0;
    for (const location of locations) {
      if (!mayPairBack(observation.state, location) || !this.#reads.isDue(location)) continue;
      this.#reads.run(location, () => this.#pairBack(location, replaced)).catch(onFatal);
    }
  }

  /** The sites that report standbys in this site's archives. Waits briefly for their latest reports. */
  async standbys(): Promise<ArchiveStandbyInfo[]> {
    const { clock, onFatal } = this.#options;
    const due = this.#locations().filter(each => this.#fresh(each) === undefined && this.#reads.isDue(each));
    const awaited = due.flatMap(location => {
      const hasFailed = this.#reads.failures.has(location);
      const reading = this.#reads.run(location, () => this.#readAt(location)).catch(onFatal);
      return hasFailed ? [] : reading;
    });
    if (awaited.length > 0) await within(clock, reconcileRefreshMs, Promise.all(awaited));
    return this.#locations()
      .flatMap(location => this.#read.get(location)?.reports ?? [])
      .filter(({ ready, unready }) => ready.length + unready.length > 0)
      .map(report => standbyInfoOf(report, clock.wall()));
  }

  /** Deletes the report of a site that is gone. Throws OBS_SITE_NOT_PAIRED unless it has an overdue one. */
  async forget(name: string): Promise<void> {
    const { clock } = this.#options;
    const isGone = (report: StandbyReport): boolean =>
      report.name === name && !standbyInfoOf(report, clock.wall()).isCurrent;
    await this.standbys();
    const found = [...this.#read].filter(([, { reports }]) => reports.some(isGone));
    if (found.length === 0) throw new ObError('OBS_SITE_NOT_PAIRED', { site: publicLocation(name) });
    for (const [location, { reports }] of found) {
      for (const report of reports.filter(isGone))
        await this.#using(location, store => deleteStandbyReport(store, report));
      await this.#readAt(location);
    }
  }

  /** A site that is paired over the network hears its standbys there. */
  #locations(): string[] {
    const { store } = this.#options;
    const { defaultArchive, pairings } = store.state;
    if (pairings.some(({ from }) => from !== null)) return [];
    return defaultArchive === null
      ? archivePairings(store.state).map(each => each.archive)
      : [defaultArchive];
  }

  #fresh(location: string): readonly StandbyReport[] | undefined {
    const read = this.#read.get(location);
    return read && this.#options.clock.now() - read.at < standbyReportReadMs ? read.reports : undefined;
  }

  async #write(location: string, report: StandbyReport): Promise<void> {
    await this.#using(location, store => writeStandbyReport(store, report));
    this.#written.set(location, report);
  }

  async #readAt(location: string): Promise<readonly StandbyReport[]> {
    const { siteId, clock } = this.#options;
    const reports = (await this.#using(location, readStandbyReports)).filter(({ site }) => site !== siteId);
    this.#read.set(location, { reports, at: clock.now() });
    if (reports.length > 0) this.#publishNames();
    for (const report of reports) this.#options.news.heed(report);
    this.#countLosses();
    return reports;
  }

  /** One tenant at a time, because asking for its certificate wakes a cold one. */
  #countLosses(): void {
    if (this.#lookups.running.size > 0) return;
    const { operations, onFatal } = this.#options;
    const reports = [...this.#read.values()].flatMap(each => each.reports);
    const names = new Map(countableAmong(this.#local, reports).map(({ name, stage }) => [stage, name]));
    const left = new Map(
      [...names.keys()].map(stage => [stage, this.#attemptsLeft.get(stage) ?? lossLookups.attemptsMax]),
    );
    this.#attemptsLeft = left;
    this.#lookups.retain(stage => names.has(stage));
    const due = [...left.keys()].filter(stage => left.get(stage) !== 0).slice(0, lossLookups.perRead);
    const lookUp = async (stage: string): Promise<void> => {
      left.set(stage, (left.get(stage) ?? 1) - 1);
      const certificate = await operations.lossCertificate(must(names.get(stage), 'a tenant to look up'));
      if (certificate?.lostTransactions !== null) left.set(stage, 0);
    };
    this.#lookups
      .runDue(due.values(), 1, stage => (this.#isStopped ? null : () => lookUp(stage)))
      .catch(onFatal);
  }

  async #pairBack(location: string, replaced: Observation['local']): Promise<void> {
    const { store, logger, onPaired } = this.#options;
    const reports = this.#fresh(location) ?? (await this.#readAt(location));
    const taker = takerAmong(reports, store.state, replaced);
    if (taker === undefined || this.#isStopped) return;
    await store.update(state => pairedBack(state, location, taker));
    if (!store.state.pairings.some(({ followedSite }) => followedSite === taker.site)) return;
    logger.info({ site: taker.name }, 'following the archive, because another site has taken tenants over');
    onPaired();
  }

  /** Repeats the names, for servers that have restarted. */
  #publishNames(): void {
    const { clock, recordedNames, publishNames, onFatal } = this.#options;
    if (clock.now() - this.#namedAt < standbyReportReadMs) return;
    this.#namedAt = clock.now();
    const reports = [...this.#read.values()].flatMap(each => each.reports);
    const reported = Object.fromEntries(reports.map(({ site, name }) => [site, name]));
    publishNames({ ...reported, ...recordedNames() }).catch(onFatal);
  }

  async #using<Value>(location: string, use: (store: ObjectStore) => Promise<Value>): Promise<Value> {
    const store = await this.#options.openArchive(location);
    try {
      return await use(store);
    } finally {
      await store.close();
    }
  }
}
