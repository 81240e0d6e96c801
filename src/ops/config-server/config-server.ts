/**
 * The config server, a role of every server: it serves the root-service list and the route table to proxies
 * and clients. Servers and placement come from the sys tenant, through the topology; leaders and roles come
 * from the leaders themselves.
 */
import type { NodeId } from '../../base/scalars.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { Random } from '../../platform/random.ts';
import { housekeepingMs, onTick, tickMs } from '../../platform/tick.ts';
import type { FleetService } from '../fleet/fleet-service.ts';
import { ClusterRelay, type ClusterRelayOptions } from './cluster-relay.ts';
import { tenantSampleMsMax, tenantSampleMsPerTenant } from './limits.ts';
import type { ProxyList } from './proxy-list.ts';
import { type PublisherOptions, RoutePublisher } from './publisher.ts';
import { RouteFeed } from './route-feed.ts';
import { SiteLinks, type SiteLinksOptions } from './site-links.ts';

export type ConfigServerOptions = Omit<
  PublisherOptions & ClusterRelayOptions & SiteLinksOptions,
  'feed' | 'replicaLagMs' | 'measureLag' | 'onLeading'
> & {
  readonly random: Random;
  readonly fleets: FleetService;
  readonly proxies: ProxyList;
  readonly isProxyTokenRequired: () => boolean;
  /** The cluster's servers, used until the root service has sent a topology. */
  readonly knownServers: readonly NodeId[];
};

export class ConfigServer {
  readonly feed: RouteFeed;
  readonly links: SiteLinks;
  readonly publisher: RoutePublisher;
  readonly proxies: ProxyList;
  readonly fleets: FleetService;
  readonly isProxyTokenRequired: () => boolean;
  readonly #relay: ClusterRelay;
  readonly #options: ConfigServerOptions;
  readonly #samplers: Periodic[] = [];

  constructor(options: ConfigServerOptions) {
    const feed = new RouteFeed(options.clock, options.random.uuid());
    this.#options = options;
    this.feed = feed;
    this.fleets = options.fleets;
    this.isProxyTokenRequired = options.isProxyTokenRequired;
    this.proxies = options.proxies;
    this.links = new SiteLinks({ ...options, feed });
    this.#relay = new ClusterRelay({ ...options, feed });
    this.publisher = new RoutePublisher({
      ...options,
      feed,
      replicaLagMs: (tenantId, server) => this.#relay.lagMs(tenantId, server),
      measureLag: (led, others) => this.#relay.measureLag(led, others),
      onLeading: route => this.links.renew(route),
    });
  }

  start(): void {
    const { self, topology, knownServers } = this.#options;
    void this.proxies.load();
    this.#repeat(async () => {
      const servers = topology()?.servers.map(({ nodeId }) => nodeId) ?? knownServers;
      this.#relay.setServers(servers.filter(server => server !== self));
      this.publisher.sampleTopology();
      return tickMs;
    });
    this.#repeat(async () => {
      this.links.prune();
      const pauseMs = (await this.publisher.sampleTenants()) * tenantSampleMsPerTenant;
      return Math.min(tenantSampleMsMax, Math.max(housekeepingMs, pauseMs));
    });
  }

  stop(): void {
    for (const part of [...this.#samplers, this.publisher, this.#relay, this.links, this.feed]) part.stop();
  }

  /** `work` resolves with the pause before its next run. */
  #repeat(work: () => Promise<number>): void {
    const { clock, onFatal } = this.#options;
    this.#samplers.push(new Periodic(onTick(clock), null, work, onFatal).start({ runNow: true }));
  }
}
