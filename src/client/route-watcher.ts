/**
 * Keeps a route table current. It watches every config server of the configured sites at once, so a dead or
 * hung one delays nothing, and it follows their tenants' links to other sites. What a site last reported
 * stays until that site reports again.
 */
import { isNewerSite, SiteRoutes } from '../api/proxy/route-core.ts';
import {
  type RouteChanges,
  type RouteLink,
  ticketWatchPath,
  type WatchResponse,
  watchPath,
  watchResponseSchema,
} from '../api/proxy/route-protocol.ts';
import {
  type RouteSource,
  type RouteTable,
  refreshIntervalMs,
  type SiteRecord,
} from '../api/proxy/route-types.ts';
import { backoffMs } from '../base/backoff.ts';
import { isObError, type ObError } from '../base/errors.ts';
import { type Clock, sleep, type Timer } from '../platform/clock.ts';
import type { Logger } from '../platform/logger.ts';
import { movedSite } from './moved-site.ts';
import { type CachedSite, readRouteCache, writeRouteCache } from './route-cache.ts';
import { askConfigServer } from './route-request.ts';
import { routeTableOf, seenFrom } from './route-table-core.ts';

/** How long a config server holds a request, and how much longer the watcher waits for the response. */
const waitMs = 5_000;
const responseMs = 3_000;
const retryMsMin = 50;
const retryMsMax = 2_000;
/** How long `start` waits for a site that neither responds nor refuses. */
const startMs = 2_000;
const cacheIntervalMs = 1_000;
const watchesMax = 256;
/**
 * Building the table, saving it and presenting tickets take time in proportion to the number of records. The
 * pause after each grows likewise, so that a burst of changes costs a fixed share of a core.
 */
const tableMsPerRoute = 0.025;
const cacheMsPerRoute = 1;
const requestMsPerTicket = 0.2;
/** Adding a link restarts a watch, so new links form small groups, which merge at these sizes. */
const linkGroupSizes = [1_024, 32, 1];
/** The tickets of a group must fit one request. */
const linkGroupMax = 8_192;

interface WatchedSite {
  /** At least one config server. The others are discovered through it. */
  readonly urls: readonly string[];
  /** The token is never logged. */
  readonly token: string;
  /** With these, the watcher ignores what the sites of one pair say about a site of another. */
  readonly id?: string | undefined;
  readonly pair?: string | undefined;
}

export interface RouteWatcherOptions {
  readonly sites: readonly WatchedSite[];
  readonly cacheFile: string | null;
  /**
   * If true, config servers are queried first, and the cache is used for sites that do not respond. If false,
   * the watcher starts from the cache.
   */
  readonly ignoreLocalConfig: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Site extends WatchedSite {
  routes: SiteRoutes;
  /** Its first routes take several responses, and the last has not arrived. */
  isPartial: boolean;
  /** Where other sites say that it is now, until it reports that revision itself. */
  moved?: SiteRecord | undefined;
  /** Resolves when one config server has sent everything, or all have failed. */
  readonly settled: PromiseWithResolvers<void>;
}

interface Target {
  readonly site: Site;
  readonly url: string;
  /** The site's links that lead to this URL. Null for one of the site's own config servers. */
  readonly links: RouteLink[] | null;
}

interface Watch extends Target {
  readonly ended: AbortController;
  cursor: string | null;
  /** Undefined before the first response. */
  error?: ObError | null;
}

export class RouteWatcher implements RouteSource {
  readonly #options: RouteWatcherOptions;
  readonly #sites: readonly Site[];
  readonly #watches = new Map<string, Watch>();
  readonly #listeners = new Set<(table: RouteTable) => void>();
  /** Maps the function that ends each pause to whether the pause follows a failure. */
  readonly #paused = new Map<() => void, boolean>();
  #table: RouteTable = { sites: [], tenants: [] };
  /** Runs until the next table may be built. */
  #tablePause: Timer | null = null;
  #isTableStale = false;
  #refreshedAt = Number.NEGATIVE_INFINITY;
  #state: 'starting' | 'running' | 'stopped' = 'starting';
  #saving: Promise<void> | null = null;
  #isUnsaved = false;
  #hasSaveFailed = false;

  constructor(options: RouteWatcherOptions) {
    this.#options = options;
    this.#sites = options.sites.map(site => ({
      ...site,
      routes: new SiteRoutes(),
      isPartial: false,
      settled: Promise.withResolvers<void>(),
    }));
  }

  /** Resolves when the table is as complete as it can be now. Never rejects: a site may be down. */
  async start(): Promise<void> {
    const { ignoreLocalConfig, clock } = this.#options;
    const cache = await this.#readCache();
    const cached = ({ urls }: Site) =>
      cache.find(entry => entry.urls.some(url => urls.includes(url)))?.routes;
    if (!ignoreLocalConfig) for (const site of this.#sites) site.routes.merge(cached(site) ?? {});
    this.#rebuild();
    const unknown = this.#sites.filter(({ routes }) => routes.site === null);
    await Promise.race([Promise.all(unknown.map(({ settled }) => settled.promise)), sleep(clock, startMs)]);
    for (const site of unknown) {
      const routes = cached(site);
      if (site.routes.site === null) site.routes.merge(routes ?? {});
      // A restarted site has no links until they are renewed.
      else if (site.routes.site.id === routes?.catalog?.site.id) site.routes.merge({ links: routes.links });
    }
    if (this.#state === 'starting') this.#state = 'running';
    this.#rebuild();
  }

  async stop(): Promise<void> {
    if (this.#isTableStale) this.#rebuild();
    this.#state = 'stopped';
    this.#tablePause?.cancel();
    for (const { ended } of this.#watches.values()) ended.abort();
    for (const resume of this.#paused.keys()) resume();
    await this.#saving;
  }

  table(): RouteTable {
    return this.#table;
  }

  onChange(listener: (table: RouteTable) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Changes are pushed, so all that is left to do is to retry the failed config servers now. */
  refresh(): void {
    const now = this.#options.clock.now();
    if (now - this.#refreshedAt < refreshIntervalMs) return;
    this.#refreshedAt = now;
    for (const [resume, isRetry] of this.#paused) if (isRetry) resume();
  }

  /** A configured site has sent no routes yet, and one of its config servers has not failed. */
  get isLoading(): boolean {
    return [...this.#watches.values()].some(({ site, error }) => site.routes.site === null && !error);
  }

  /** Why a configured site has sent no routes. A refusal says more than a server that is down. */
  get lastError(): ObError | undefined {
    const errors = [...this.#watches.values()].flatMap(({ site, error }) =>
      site.routes.site === null && error ? [error] : [],
    );
    return errors.find(({ code }) => code !== 'OBS_API_UNREACHABLE') ?? errors[0];
  }

  /** The config servers of the configured sites, with their tokens. */
  configServers(): {
    readonly site: string | undefined;
    readonly url: string;
    readonly token: string;
    readonly isUp: boolean;
  }[] {
    return [...this.#watches.values()]
      .filter(({ links }) => links === null)
      .map(({ url, site, error }) => ({
        site: site.routes.site?.id,
        url,
        token: site.token,
        isUp: error === null,
      }));
  }

  #changed(): void {
    this.#isTableStale = true;
    if (this.#tablePause === null) this.#rebuild();
  }

  #routesOf({ routes, pair, isPartial }: Site): RouteChanges {
    const { catalog, tenants, links } = routes.all();
    // A link to a site that has not responded yet would decide where the proof of that site's key is sent.
    const unrelated = new Set(this.#sites.filter(other => other.pair !== pair).map(({ id }) => id));
    return {
      catalog: isPartial && catalog ? { ...catalog, site: { ...catalog.site, isReceiving: true } } : catalog,
      tenants,
      links: links.filter(({ site }) => !unrelated.has(site.id)),
    };
  }

  #rebuild(): void {
    if (this.#state === 'stopped') return;
    const known = this.#sites.map(site => this.#routesOf(site));
    this.#table = routeTableOf(known);
    this.#isTableStale = false;
    this.#tablePause?.cancel();
    const pauseMs = Math.floor(this.#table.tenants.length * tableMsPerRoute);
    const resume = (): void => {
      this.#tablePause = null;
      if (this.#isTableStale) this.#rebuild();
    };
    this.#tablePause = pauseMs === 0 ? null : this.#options.clock.after(pauseMs, resume);
    for (const listener of this.#listeners) listener(this.#table);
    for (const { links } of known) this.#noteMoves(links);
    const targets = this.#targets(known);
    for (const [key, { ended }] of this.#watches) {
      if (targets.has(key)) continue;
      ended.abort();
      this.#watches.delete(key);
    }
    for (const [key, target] of targets) {
      if (this.#watches.has(key) || this.#watches.size >= watchesMax) continue;
      const watch: Watch = { ...target, ended: new AbortController(), cursor: null };
      this.#watches.set(key, watch);
      void this.#watch(watch);
    }
    // Earlier, it would replace the cached sites that have not responded with nothing.
    if (this.#state !== 'running' || this.#options.cacheFile === null) return;
    this.#isUnsaved = true;
    this.#saving ??= this.#save(this.#options.cacheFile);
  }

  /** Returns true if the links show that a configured site has moved. */
  #noteMoves(links: readonly RouteLink[]): boolean {
    let hasMoved = false;
    for (const site of this.#sites) {
      const own = site.routes.site;
      if (site.moved && (own?.id !== site.moved.id || !isNewerSite(site.moved, own))) site.moved = undefined;
      for (const link of links) {
        const moved = movedSite(site.moved ?? own, link.site);
        if (moved === null) continue;
        site.moved = seenFrom(site.urls[0] ?? '', moved);
        hasMoved = true;
      }
    }
    return hasMoved;
  }

  /** What to watch. A watch starts over when its key changes. */
  #targets(known: readonly RouteChanges[]): Map<string, Target> {
    const targets = new Map<string, Target>();
    for (const [index, site] of this.#sites.entries())
      for (const url of [...site.urls, ...((site.moved ?? site.routes.site)?.configServers ?? [])])
        targets.set(`${index} ${url}`, { site, url, links: null });
    const direct = new Set(known.map(({ catalog }) => catalog?.site.id));
    for (const [index, site] of this.#sites.entries()) {
      const byUrl = new Map<string, RouteLink[]>();
      for (const link of known[index]?.links.filter(each => !direct.has(each.site.id)) ?? [])
        for (const url of link.site.configServers) if (!byUrl.get(url)?.push(link)) byUrl.set(url, [link]);
      for (const [url, all] of byUrl)
        for (const links of linkGroups(all))
          targets.set(`${index} ${url} ${links.map(({ ticket }) => ticket).join()}`, { site, url, links });
    }
    return targets;
  }

  async #watch(watch: Watch): Promise<void> {
    const { site, url, links, ended } = watch;
    const request =
      links === null
        ? { url, path: watchPath, token: site.token }
        : { url, path: ticketWatchPath, token: null };
    const tickets = links?.map(({ route, ticket }) => ({ tenantId: route.tenantId, ticket }));
    for (let failures = 0; !ended.signal.aborted;) {
      const signal = AbortSignal.any([ended.signal, AbortSignal.timeout(waitMs + responseMs)]);
      const body = { cursor: watch.cursor, waitMs, tickets, deltas: true };
      const response = await askConfigServer({ ...request, body, signal }, watchResponseSchema).catch(
        (error: ObError) => error,
      );
      if (ended.signal.aborted) return;
      this.#note(watch, isObError(response) ? response : null);
      if (isObError(response)) {
        await this.#pause(backoffMs(failures++, retryMsMin, retryMsMax), true);
        continue;
      }
      failures = 0;
      const { routes, isPartial } = site;
      const { version } = routes;
      if (links !== null) followLinks(routes, watch, response);
      watch.cursor = links !== null || this.#receive(site, response) ? response.cursor : null;
      const hasChanged = site.routes !== routes || routes.version !== version || site.isPartial !== isPartial;
      if (this.#noteMoves(response.links) || hasChanged) this.#changed();
      const pauseMs = response.more ? 0 : Math.floor((tickets?.length ?? 0) * requestMsPerTicket);
      if (pauseMs > 0 && !ended.signal.aborted) await this.#pause(pauseMs);
    }
  }

  /** False if the config server must send everything again. */
  #receive(site: Site, response: WatchResponse): boolean {
    const id = response.catalog?.site.id;
    if (id !== undefined && id !== (site.routes.site?.id ?? id)) {
      // The site was reinstalled at the same address.
      site.routes = new SiteRoutes();
      for (const watch of this.#watches.values()) if (watch.site === site) watch.cursor = null;
    }
    const wasIncomplete = site.isPartial || site.routes.site === null;
    if (!site.routes.merge(localised(site.urls[0] ?? '', response))) return false;
    site.isPartial = wasIncomplete && response.more;
    site.routes.expireLinks(response.time);
    if (!response.more && site.routes.site !== null) site.settled.resolve();
    return true;
  }

  #note(watch: Watch, error: ObError | null): void {
    const { logger } = this.#options;
    const { url, site } = watch;
    if (error !== null && error.code !== watch.error?.code)
      logger.warn({ url, ...error.toJSON() }, 'config server is unavailable');
    else if (error === null && watch.error) logger.info({ url }, 'config server is available again');
    watch.error = error;
    if (error !== null && [...this.#watches.values()].every(other => other.site !== site || other.error))
      site.settled.resolve();
  }

  async #pause(ms: number, isRetry = false): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#options.clock.after(ms, resolve);
    this.#paused.set(resolve, isRetry);
    await promise;
    timer.cancel();
    this.#paused.delete(resolve);
  }

  async #readCache(): Promise<readonly CachedSite[]> {
    const { cacheFile, logger } = this.#options;
    if (cacheFile === null) return [];
    return readRouteCache(cacheFile).catch((error: ObError) => {
      logger.warn(error.toJSON(), 'ignoring the route cache');
      return [];
    });
  }

  async #save(path: string): Promise<void> {
    const { logger } = this.#options;
    while (this.#isUnsaved) {
      this.#isUnsaved = false;
      try {
        // The next start would take a part of a site's routes for all of them.
        await writeRouteCache(
          path,
          this.#sites
            .filter(({ isPartial }) => !isPartial)
            .map(({ urls, routes }) => ({ urls: [...urls], routes: routes.all() })),
        );
        this.#hasSaveFailed = false;
      } catch (error) {
        if (!this.#hasSaveFailed) logger.warn((error as ObError).toJSON(), 'failed to write the route cache');
        this.#hasSaveFailed = true;
        this.#isUnsaved = this.#state !== 'stopped';
      }
      const pauseMs = Math.max(cacheIntervalMs, this.#table.tenants.length * cacheMsPerRoute);
      if (this.#state !== 'stopped') await this.#pause(pauseMs);
    }
    this.#saving = null;
  }
}

function localised(url: string, response: WatchResponse): WatchResponse {
  const seen = <Item extends { readonly site: SiteRecord }>(item: Item): Item => ({
    ...item,
    site: seenFrom(url, item.site),
  });
  const { catalog, catalogDelta, links } = response;
  return {
    ...response,
    catalog: catalog && seen(catalog),
    catalogDelta: catalogDelta && seen(catalogDelta),
    links: links.map(link => ({ ...link, site: seenFrom(url, link.site, true) })),
  };
}

/** `links` are oldest first. */
function linkGroups(links: readonly RouteLink[]): RouteLink[][] {
  if (links.length > linkGroupMax)
    return [links.slice(0, linkGroupMax), ...linkGroups(links.slice(linkGroupMax))];
  const ends = linkGroupSizes.map(size => links.length - (links.length % size));
  return ends.map((end, index) => links.slice(ends[index - 1] ?? 0, end)).filter(group => group.length > 0);
}

/** Applies what a linked site reports, each record only to the tenant whose link led there. */
function followLinks(routes: SiteRoutes, { url, links: followed }: Target, response: WatchResponse): void {
  const { catalog, tenants } = localised(url, response);
  // A server that has just started may not list its own address yet.
  const site = catalog && {
    ...catalog.site,
    configServers: [...new Set([...catalog.site.configServers, url])],
  };
  const live = new Set(catalog?.tenantIds);
  const reported = new Map(tenants.map(route => [route.tenantId, route]));
  for (const link of followed ?? []) {
    const { tenantId, identity } = link.route;
    if (catalog === null ? !reported.has(tenantId) : catalog.site.id !== link.site.id) continue;
    if (catalog !== null && isNewerSite(catalog.site, link.site) && !live.has(tenantId)) {
      routes.removeLinks(link.tenantId, other => other.ticket === link.ticket);
      continue;
    }
    const route = reported.get(tenantId) ?? link.route;
    // Without a key, the merge keeps the newest one that the link's own site has sent.
    if (route.identity === identity)
      routes.merge({ links: [{ ...link, site: site ?? link.site, route, key: null }] });
  }
}
