/**
 * Publishes the routes of the tenants that this server leads. Only a leader writes a tenant's route, so its
 * term and a counter order the records. A route is sampled at each change of leader or role, a few more times
 * while its effects settle, once a second while the tenant is written or a replica lags, and otherwise in a
 * slow rotation.
 */
import type { TenantRoute } from '../../api/proxy/route-types.ts';
import { ChangeCursor } from '../../base/change-cursor.ts';
import { type NodeId, sysTenantId } from '../../base/scalars.ts';
import type { TenantEntry, Topology } from '../../cluster/topology.ts';
import { type TenantChanges, tenantChanges } from '../../cluster/topology-copy.ts';
import { type Clock, sleep, type Timer } from '../../platform/clock.ts';
import { signUrls } from '../../platform/signed-urls.ts';
import { changeSamplePausesMs, sampledAtOnceMax, sweptTenants, topologyMsPerTenant } from './limits.ts';
import { isSameRoute, siteRecordOf, unreportedRoute } from './records-core.ts';
import type { RouteFeed } from './route-feed.ts';

/** This many unannounced changes in one round suggest a common cause, such as a failed server or source. */
const commonCauseChanges = 3;

/** The state that a tenant's leader reports. */
export interface LeaderState extends Pick<TenantRoute, 'role' | 'writable' | 'epoch' | 'term'> {
  /** The lag behind the primary, or null if unknown. */
  readonly lagMs: number | null;
}

export interface PublisherOptions {
  readonly self: NodeId;
  readonly clusterName: string;
  /** The scheme of this server's HTTP listener. The other servers are assumed to use the same. */
  readonly scheme: 'http' | 'https';
  /** Returns undefined unless every server's peer port serves proxies. */
  readonly pin?: () => string | undefined;
  /** The cluster's secret key. */
  readonly key: Uint8Array;
  readonly feed: RouteFeed;
  readonly clock: Clock;
  readonly topology: () => Topology | null;
  /** Returns null unless this server leads the tenant. */
  readonly leaderState: (tenant: TenantEntry) => LeaderState | null;
  /** Whether the tenant's first report may wait. Its route names all replicas meanwhile. */
  readonly isPutOff?: (tenantId: number) => boolean;
  /** How far a replica lags behind this server's, or null if unknown. */
  readonly replicaLagMs: (tenantId: number, server: string) => number | null;
  /** Measures the replica lag of the tenants in `led`, and discards that of `others`. */
  readonly measureLag: (led: readonly number[], others: readonly number[]) => Promise<void>;
  /** Called with each new route and each periodic sample of a tenant that this server leads. */
  readonly onLeading: (route: TenantRoute) => void;
}

export class RoutePublisher {
  readonly #options: PublisherOptions;
  #topology: Topology | null = null;
  /** The earliest time at which a changing tenant triggers another sample of the topology. */
  #topologyDueAt = 0;
  /** The tenants in the catalog, and the subset that has routes. */
  readonly #listed = new Set<number>();
  readonly #tenants = new Map<number, TenantEntry>();
  readonly #cursor = new ChangeCursor(() => this.#tenants.keys(), sweptTenants, { slowsDown: true });
  /** The recently changed tenants, each with its next sample. */
  readonly #changing = new Map<number, { readonly index: number; readonly timer: Timer }>();
  readonly #putOff = new Set<number>();
  #stopped = false;

  constructor(options: PublisherOptions) {
    this.#options = options;
  }

  /** The tenant's leader or role is changing on this server. */
  changed(tenantId: number): void {
    if (this.#stopped) return;
    this.#cursor.mark(tenantId);
    const next = this.#changing.get(tenantId);
    if (next?.index === 0) return;
    next?.timer.cancel();
    this.#scheduleSample(tenantId, 0);
  }

  /** The tenant's log has grown, or its state has changed. */
  touched(tenantId: number): void {
    this.#cursor.mark(tenantId);
  }

  /** Cheap if the topology is unchanged. */
  sampleTopology(): void {
    const { topology, feed, clock } = this.#options;
    const next = topology();
    if (next === null || next === this.#topology) return;
    const { tenants, removed } = tenantChanges(this.#topology?.tenants ?? [], next.tenants);
    this.#topology = next;
    this.#topologyDueAt = clock.now() + Math.floor(next.tenants.length * topologyMsPerTenant);
    for (const tenantId of [...removed, ...tenants.map(tenant => tenant.tenantId)]) {
      this.#tenants.delete(tenantId);
      this.#cursor.mark(tenantId);
    }
    // A standby that is being created does not know its identity yet.
    const served = tenants.filter(({ status }) => status === 'NORMAL');
    for (const tenant of served) this.#tenants.set(tenant.tenantId, tenant);
    this.#publishCatalog(next, { tenants, removed });
    feed.merge({ tenants: served.map(tenant => unreportedRoute(next.clusterId, tenant)) });
    for (const { tenantId } of served) this.#sample(tenantId);
  }

  /** Samples the tenants that may have changed, and a few others. Resolves with their number. */
  async sampleTenants(): Promise<number> {
    const { self, feed, clock, measureLag, isPutOff } = this.#options;
    for (const id of this.#putOff) if (!isPutOff?.(id) && this.#putOff.delete(id)) this.#cursor.mark(id);
    // Nothing announces the changes of the sys tenant.
    this.#cursor.mark(sysTenantId);
    const { marked } = this.#cursor;
    const due = [...this.#cursor.take()];
    const unannounced: number[] = [];
    for (let start = 0; start < due.length; start += sampledAtOnceMax) {
      if (start > 0) await sleep(clock, 0);
      const part = due.slice(start, start + sampledAtOnceMax);
      const { led = [], others = [] } = Object.groupBy(part, tenantId =>
        feed.routes.route(tenantId)?.leader === self ? 'led' : 'others',
      );
      await measureLag(led, others);
      if (this.#stopped) return 0;
      unannounced.push(...part.filter(tenantId => this.#sample(tenantId) && !marked.has(tenantId)));
    }
    const suspects = unannounced.length >= commonCauseChanges ? this.#tenants.keys() : unannounced;
    for (const tenantId of suspects) this.#cursor.mark(tenantId);
    return due.length;
  }

  stop(): void {
    this.#stopped = true;
    for (const { timer } of this.#changing.values()) timer.cancel();
  }

  #publishCatalog(topology: Topology, changes: TenantChanges): void {
    const { feed, clusterName, scheme } = this.#options;
    const added: number[] = [];
    const removed: number[] = [...changes.removed];
    for (const { tenantId, status } of changes.tenants)
      (status === 'DROPPING' ? removed : added).push(tenantId);
    for (const id of added) this.#listed.add(id);
    for (const id of removed) this.#listed.delete(id);
    const record = siteRecordOf(topology, clusterName, scheme);
    const site = {
      ...record,
      pin: this.#options.pin?.(),
      signed: signUrls(this.#options.key, record.revision, record.configServers),
    };
    if (!feed.merge({ catalogDelta: { site, added, removed, count: this.#listed.size } }))
      feed.merge({ catalog: { site, tenantIds: [...this.#listed] } });
  }

  #scheduleSample(tenantId: number, index: number): void {
    const { clock } = this.#options;
    const pauseMs = changeSamplePausesMs[index];
    if (pauseMs === undefined) return;
    const timer = clock.after(pauseMs, () => {
      this.#changing.delete(tenantId);
      this.#scheduleSample(tenantId, index + 1);
      if (clock.now() >= this.#topologyDueAt) this.sampleTopology();
      this.#sample(tenantId, 'if changed');
    });
    this.#changing.set(tenantId, { index, timer });
  }

  /** True if the route changed. */
  #sample(tenantId: number, notify: 'always' | 'if changed' = 'always'): boolean {
    const { self, feed, leaderState, replicaLagMs, onLeading, isPutOff } = this.#options;
    const tenant = this.#tenants.get(tenantId);
    if (tenant === undefined || this.#topology === null) return false;
    const known = feed.routes.route(tenantId);
    if (known?.epoch === 0 && isPutOff?.(tenantId) === true) {
      this.#putOff.add(tenantId);
      return false;
    }
    const state = leaderState(tenant);
    if (state === null) {
      if (known?.leader !== self) return false;
      feed.merge({ tenants: [{ ...known, leader: null, writable: false, sequence: known.sequence + 1 }] });
      return true;
    }
    const { lagMs, ...leading } = state;
    const lagMsOf = (server: string): number | null => {
      const behindMs = server === self ? 0 : replicaLagMs(tenantId, server);
      return lagMs === null || behindMs === null ? null : lagMs + behindMs;
    };
    const route: TenantRoute = {
      ...unreportedRoute(this.#topology.clusterId, tenant, lagMsOf),
      ...leading,
      leader: self,
      sequence: known?.sequence ?? 0,
    };
    const { version } = feed.routes;
    if (known === undefined || !isSameRoute(route, known))
      feed.merge({ tenants: [{ ...route, sequence: route.sequence + 1 }] });
    if (route.replicas.some(replica => (replica.lagMs ?? 0) > 0)) this.#cursor.mark(tenantId);
    const isChanged = feed.routes.version !== version;
    if (isChanged || notify === 'always') onLeading(route);
    return isChanged;
  }
}
