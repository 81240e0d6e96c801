/**
 * Samples the status of all tenants of the site, records their lag, and serves overviews. All viewers
 * share one sample, and the interval grows with the number of tenants, so the cost of watching stays bounded.
 * If a sample fails, viewers see their data go stale.
 */
import { setTimeout as delay } from 'node:timers/promises';
import { lagsOf, largestLags } from '../../api/status/lags.ts';
import type { ServerOperations } from '../../api/operations.ts';
import type {
  HistoryRange,
  LagChart,
  Overview,
  SiteLoad,
  TenantActivity,
  TenantDetail,
} from '../../api/status/overview-types.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { type Clock, type Timer, within } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import type { TenantLags } from '../cluster-status.ts';
import {
  historySaveMs,
  historySaveMsPerTenant,
  idleSampleMs,
  sampleMsWithoutViewers,
  watchedSampleMs,
  watchedSampleMsPerTenant,
} from '../limits.ts';
import type { LagHistory } from './lag-history.ts';
import type { LoadMeter } from './load.ts';
import { overviewOf, replicasOf, type SiteStatus } from './overview.ts';
import type { PastFailovers } from './past-failovers.ts';
import { withAbsentStandbys } from '../../api/status/absent-standbys.ts';

export interface MonitorOptions {
  readonly operations: Pick<ServerOperations, 'tenants' | 'cluster' | 'jobs' | 'site'>;
  /** This call is much cheaper than getting the tenants' status. */
  readonly lags: () => Promise<readonly TenantLags[]>;
  readonly siteNames: () => Overview['siteNames'];
  readonly proxies: () => Overview['proxies'];
  readonly registered: () => SiteStatus['registered'];
  readonly pastFailovers: Pick<PastFailovers, 'read'>;
  readonly meter: Pick<LoadMeter, 'site' | 'tenant' | 'stop'>;
  readonly history: LagHistory;
  readonly save: (history: LagHistory) => Promise<void>;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Sample {
  readonly status: SiteStatus;
  readonly overview: Overview;
  /** The expiry time on the monotonic clock. */
  readonly expires: number;
}

/** A tenant that is dropped and created again starts a new history. */
const keyOf = ({ name, tenantId }: Pick<TenantInfo, 'name' | 'tenantId'>): string => `${tenantId}/${name}`;

/** The history of the largest lags among all tenants. No tenant has this key. */
const siteKey = 'site';

export class Monitor {
  readonly #options: MonitorOptions;
  #latest: Sample | null = null;
  #sampling: Promise<Sample> | null = null;
  #root: (Required<Pick<SiteStatus, 'jobs' | 'site' | 'pastFailovers'>> & { readonly at: number }) | null =
    null;
  #askingRoot: Promise<void> | null = null;
  #saving: Promise<void> | null = null;
  #savedAt: number;
  #tenantCount = 0;
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(options: MonitorOptions) {
    this.#options = options;
    this.#savedAt = options.clock.now();
    this.#schedule(idleSampleMs);
  }

  async overview(): Promise<Overview> {
    return (this.#fresh() ?? (await this.#sample())).overview;
  }

  /** Throws OBS_SERVER_NO_SUCH_TENANT. */
  async tenant(name: string, range: HistoryRange): Promise<TenantDetail> {
    const { status, overview } = this.#fresh() ?? (await this.#sample());
    const info = withAbsentStandbys(status.tenants, status.site).find(tenant => tenant.name === name);
    const summary = overview.tenants.find(tenant => tenant.name === name);
    if (info === undefined || summary === undefined)
      throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
    const lag = this.#options.history.chart(keyOf(info), range);
    return {
      info,
      summary,
      cause: overview.causes?.[summary.cause ?? -1],
      replicas: replicasOf(status.cluster, info),
      lags: { ...lagsOf(info), atRisk: summary.atRisk },
      // The history counts any archive, also one that is lost with this site.
      lag:
        summary.trend.length > 0
          ? lag
          : { ...lag, series: { ...lag.series, atRisk: lag.series.atRisk.map(() => null) } },
    };
  }

  /** A new sample that waits longer for the root service, whose absence would change the causes. */
  async status(rootMs: number): Promise<SiteStatus> {
    await within(this.#options.clock, rootMs, this.#askRoot());
    return (await this.#read(Promise.resolve())).status;
  }

  siteLag(range: HistoryRange): LagChart {
    return this.#options.history.chart(siteKey, range);
  }

  load(): Promise<SiteLoad> {
    return this.#options.meter.site();
  }

  activity(name: string): Promise<TenantActivity> {
    return this.#options.meter.tenant(name);
  }

  async close(): Promise<void> {
    this.#options.meter.stop();
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#saving;
    await this.#options.save(this.#options.history);
  }

  #fresh(): Sample | null {
    return this.#latest !== null && this.#options.clock.now() < this.#latest.expires ? this.#latest : null;
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel();
    if (!this.#isClosed) this.#timer = this.#options.clock.after(delayMs, () => void this.#tick());
  }

  async #tick(): Promise<void> {
    const { lags, clock, history, logger, save } = this.#options;
    try {
      this.#record(await lags());
    } catch (error) {
      // A monitoring error must not stop the server.
      if (!isSurvivable(error))
        logger.error({ error: String(error) }, 'cannot sample the status of the site');
    }
    if (this.#isClosed) return;
    const saveMs = Math.max(historySaveMs, this.#tenantCount * historySaveMsPerTenant);
    if (this.#saving === null && clock.now() - this.#savedAt >= saveMs) {
      this.#savedAt = clock.now();
      this.#saving = save(history).then(() => {
        this.#saving = null;
      });
    }
    this.#schedule(sampleMsWithoutViewers(this.#tenantCount));
  }

  #sample(): Promise<Sample> {
    this.#sampling ??= this.#collect().finally(() => {
      this.#sampling = null;
    });
    return this.#sampling;
  }

  async #collect(): Promise<Sample> {
    const { history, clock } = this.#options;
    const { status, intervalMs } = await this.#read(
      this.#askingRoot === null ? this.#askRoot() : Promise.resolve(),
    );
    const overview = {
      time: status.time,
      intervalMs,
      ...overviewOf(status, info => history.trend(keyOf(info))),
    };
    this.#latest = { status, overview, expires: clock.now() + intervalMs };
    return this.#latest;
  }

  /** `asked` resolves when the root service has responded. */
  async #read(asked: Promise<void>): Promise<{ readonly status: SiteStatus; readonly intervalMs: number }> {
    const { operations, siteNames, proxies, registered, clock } = this.#options;
    const started = clock.now();
    const [tenants, cluster] = await Promise.all([operations.tenants(), operations.cluster()]);
    const intervalMs = Math.max(watchedSampleMs, tenants.length * watchedSampleMsPerTenant);
    const isRootKnown = (): boolean => this.#root !== null && started - this.#root.at < 3 * intervalMs;
    if (!isRootKnown()) await Promise.race([asked, delay(watchedSampleMs)]);
    const root = isRootKnown() ? this.#root : null;
    const time = this.#record(tenants.map(info => ({ ...info, lags: lagsOf(info) })));
    const status = {
      time,
      jobs: root?.jobs ?? null,
      site: root?.site ?? null,
      pastFailovers: this.#root?.pastFailovers ?? [],
      tenants,
      cluster,
      registered: registered(),
      siteNames: siteNames(),
      proxies: proxies(),
    };
    return { status, intervalMs };
  }

  /** No sample waits long for this: the root service may be unreachable just when the lag matters most. */
  #askRoot(): Promise<void> {
    this.#askingRoot ??= this.#readRoot().finally(() => {
      this.#askingRoot = null;
    });
    return this.#askingRoot;
  }

  async #readRoot(): Promise<void> {
    const { operations, clock } = this.#options;
    const [jobs, site, pastFailovers] = await Promise.all([
      operations.jobs({ tenant: null, problemsOnly: true }).catch(() => null),
      operations.site().catch(() => null),
      this.#options.pastFailovers.read(clock.wall()).catch(() => []),
    ]);
    this.#root = { jobs, site, pastFailovers, at: clock.now() };
  }

  /** Returns the time of the sample. */
  #record(tenants: readonly TenantLags[]): number {
    const { history, clock } = this.#options;
    const time = Math.floor(clock.wall() / 1_000);
    const cold = new Set(tenants.filter(each => each.cold).map(keyOf));
    const samples = new Map(tenants.map(each => [keyOf(each), each.lags]));
    history.record(time, samples.set(siteKey, largestLags([...samples.values()])), cold);
    this.#tenantCount = tenants.length;
    return time;
  }
}
