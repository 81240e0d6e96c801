/**
 * The router of direct mode. As in the proxy, the route table names the servers, probes say which of them
 * leads, and the routing core decides. The probes use the application's login, because a client has no proxy
 * key.
 */
import { procedureCall } from '../../api/client-protocol.ts';
import { ObError } from '../../base/errors.ts';
import { replicaReportSchema } from '../../mysql/proxy-frames.ts';
import { nodeClock } from '../../platform/clock.ts';
import type { Logger } from '../../platform/logger.ts';
import { RouteWatcher } from '../route-watcher.ts';
import {
  chooseReader,
  decideRouting,
  findTarget,
  isReplacedPrimary,
  type Member,
  membersOf,
  type Observation,
  onlyStandby,
  type Routing,
  type RoutingSettings,
  type Target,
} from '../routing.ts';
import { Endpoint } from './endpoint.ts';
import { newTenantMs } from './limits.ts';
import type { Settings } from './options.ts';
import type { Need, Router } from './router.ts';

export class DirectRouter implements Router {
  readonly #settings: Settings;
  readonly #routingSettings: RoutingSettings;
  readonly #watcher: RouteWatcher;
  /** The endpoints, by member key. */
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #hints = new Map<string, string>();
  #target: Target = { identity: '', copy: null };
  #members: readonly Member[] = [];
  #routing: Routing | undefined;
  /** The tenant's leaders according to the last route table. */
  #leadership = '';

  private constructor(settings: Settings) {
    const { sites, cacheFile = null, probeTimeoutMs, readZones, onWarning } = settings;
    this.#settings = settings;
    // Each read has its own lag bound.
    this.#routingSettings = { probeTimeoutMs, readZones, readWeights: {}, readLagMsMax: Infinity };
    const warn = (context: object, message: string): void => onWarning?.(message, context);
    const logger: Logger = { debug() {}, info() {}, warn, error: warn, child: () => logger };
    this.#watcher = new RouteWatcher({ sites, cacheFile, ignoreLocalConfig: true, clock: nodeClock, logger });
  }

  /** Throws if neither a config server nor the cache knows the tenant. */
  static async start(settings: Settings): Promise<DirectRouter> {
    const { tenant, timeoutMs } = settings;
    const router = new DirectRouter(settings);
    const watcher = router.#watcher;
    const began = performance.now();
    const find = () => findTarget(watcher.table(), tenant, null);
    await watcher.start();
    while (find() === 'unknown' && performance.now() - began < (watcher.isLoading ? timeoutMs : newTenantMs))
      await new Promise(resolve => setTimeout(resolve, 50));
    const target = find();
    if (typeof target === 'string') {
      await watcher.stop();
      const cause = watcher.lastError;
      const why =
        cause?.message ?? (target === 'unknown' ? 'no site has it' : 'unrelated tenants share the name');
      throw new ObError('OBS_CLIENT_NO_ROUTE', { tenant, why }, cause);
    }
    watcher.onChange(() => router.#readTable());
    router.#readTable();
    return router;
  }

  get endpoints(): readonly Endpoint[] {
    return [...this.#endpoints.values()];
  }

  get absence(): string | undefined {
    if (findTarget(this.#watcher.table(), this.#settings.tenant, null) === 'unknown') return 'no site has it';
    const standby = this.#routing && onlyStandby(this.#routing);
    return standby && `only its standby at ${standby.address} is known; add the primary's site, or fail over`;
  }

  choose(need: Need): Endpoint | undefined {
    const routing = this.#routing;
    if (routing === undefined) return undefined;
    if (typeof need === 'number') {
      const readers = routing.readers.filter(({ key }) => (routing.lagMs.get(key) ?? Infinity) <= need);
      const fit = { ...routing, readers };
      const reader = chooseReader(fit, this.#target, this.#routingSettings, undefined, Math.random());
      if (reader !== null) return this.#endpoints.get(reader.key);
    }
    const { primary } = routing;
    if (primary === null || (need === 'write' && !primary.answersWrites)) return undefined;
    return this.#endpoints.get(primary.member.key);
  }

  refresh(): void {
    this.#watcher.refresh();
    for (const endpoint of this.#endpoints.values()) endpoint.hurry();
    this.#decide();
  }

  async close(): Promise<void> {
    for (const endpoint of this.#endpoints.values()) endpoint.close();
    await this.#watcher.stop();
  }

  #readTable(): void {
    const settings = this.#settings;
    const table = this.#watcher.table();
    const target = findTarget(table, settings.tenant, null);
    if (typeof target === 'object' && target.identity !== this.#target.identity) {
      // The epochs of a dropped tenant say nothing about a new one of the same name.
      this.#target = target;
      this.#routing = undefined;
    }
    this.#members = membersOf(table, this.#target.identity, this.#hints);
    for (const [key, endpoint] of this.#endpoints) {
      if (this.#members.some(member => member.key === key)) continue;
      endpoint.close();
      this.#endpoints.delete(key);
    }
    for (const member of this.#members) {
      if (this.#endpoints.has(member.key)) continue;
      const endpoint = new Endpoint({
        address: member.address,
        login: `${settings.user}@${member.tenant}`,
        settings,
        setupSql: [procedureCall('require_primary'), ...settings.sessionSql],
        probeSql: procedureCall('routing_status'),
        onProbe: () => this.#probed(member),
      });
      this.#endpoints.set(member.key, endpoint);
    }
    // Most changes concern other tenants, or only the lag.
    const routes = table.tenants.filter(({ identity }) => identity === this.#target.identity);
    const leadership = routes
      .map(({ leader, term, epoch, writable }) => [leader, term, epoch, writable])
      .join();
    if (leadership !== this.#leadership) for (const endpoint of this.#endpoints.values()) endpoint.hurry();
    this.#leadership = leadership;
    this.#decide();
  }

  /** With every config server down, only the replicas can name a leader that the table lacks. */
  #probed(member: Member): void {
    const observation = this.#observationOf(member);
    const leader = typeof observation === 'object' ? observation.leader : null;
    const isListed = this.#members.some(({ copy, address }) => copy === member.copy && address === leader);
    if (leader === null || isListed) return this.#decide();
    this.#hints.set(member.copy, leader);
    this.#readTable();
  }

  #observationOf({ key, identity }: Member): Observation | undefined {
    const state = this.#endpoints.get(key)?.state;
    if (typeof state !== 'object') return state;
    const { data } = replicaReportSchema.safeParse(JSON.parse(String(state[0]?.['report'])));
    // A stale route may lead to another tenant of the same name.
    return data?.identity === identity ? data : 'dead';
  }

  #decide(): void {
    const observations = new Map<string, Observation>();
    for (const member of this.#members) {
      const observation = this.#observationOf(member);
      if (observation !== undefined) observations.set(member.key, observation);
    }
    const epochs = this.#routing?.epochs;
    const routing = decideRouting(
      this.#members,
      observations,
      this.#routingSettings,
      nodeClock.wall(),
      epochs,
    );
    this.#routing = routing;
    if (routing.primary === null) {
      // Statements may be waiting at a hung leader, and only a probe can find its successor.
      if ([...observations.values()].includes('hung')) for (const each of this.endpoints) each.hurry();
      return;
    }
    for (const [key, observation] of observations)
      if (observation === 'hung' || isReplacedPrimary(routing, observation))
        this.#endpoints.get(key)?.disconnect();
  }
}
