/**
 * One server as a member of its cluster. It sends heartbeats to the root service, stores the topology it
 * receives, sets the election priority of its replicas, recycles their logs when disk space is low, and runs
 * the root service while it leads the sys tenant. A standalone server is a cluster of one and uses the same
 * code.
 */
import { isSurvivable, ObError } from '../base/errors.ts';
import type { NodeId, TenantId } from '../base/scalars.ts';
import { unfitPriority } from '../palf/settings.ts';
import type { Timer } from '../platform/clock.ts';
import { isNoRoom } from '../platform/disk.ts';
import type { ServicePorts } from '../platform/service-ports.ts';
import type { NodeEndpoints } from '../replica/host.ts';
import type { LocalReplicas } from '../replica/lifecycle/local-replicas.ts';
import { toRoot } from '../rpc/call-table.ts';
import { LeaderCalls } from '../rpc/leader-calls.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import { type ArbitrationSettings, noArbitration } from './arbitration.ts';
import { ArbitrationWatch } from './arbitration-watch.ts';
import { clusterCalls } from './calls.ts';
import { DegradeHistory } from './degrade-history.ts';
import type { ClusterServer } from './cluster-file.ts';
import { HeartbeatSender } from './heartbeat.ts';
import { heartbeatMs, leaderDiskRoomBytes, logDiskRoomBytes } from './limits.ts';
import { NodeAgent } from './node-agent.ts';
import { notRootLeader } from './not-leader.ts';
import type { RootService } from './root/root-service.ts';
import { replicaPriority, sysTenant } from './root/root-state.ts';
import type { ServerDescription, TenantEntry, Topology } from './topology.ts';
import { type TopologyCopy, tenantChanges, tenantEntry } from './topology-copy.ts';

/** A server with a full disk still ranks before a stopped one. */
const fullDiskPriority = unfitPriority;

export interface ClusterNodeOptions extends ServicePorts {
  readonly self: NodeId;
  readonly calls: NodeCalls;
  readonly replicas: LocalReplicas;
  /** Returns this server's current description. */
  readonly description: () => ServerDescription;
  readonly leaseMs: number;
  /** Returns the free space on the replicas' disk. */
  readonly freeBytes: () => Promise<number>;
  /** The stored cluster state, used until the first topology arrives. */
  readonly known: {
    readonly servers: readonly ClusterServer[];
    readonly sysNodes: readonly NodeId[];
    readonly arbitration: ArbitrationSettings | null;
  };
  /** Called with the current servers and arbitration settings. */
  readonly onServers: (
    servers: readonly ClusterServer[],
    sysNodes: readonly NodeId[],
    arbitration: ArbitrationSettings,
  ) => Promise<void>;
  /** Called after every heartbeat that the root service has answered. */
  readonly onTopology?: ((topology: Topology) => void) | undefined;
}

export class ClusterNode {
  readonly leaders: LeaderCalls;
  readonly #options: ClusterNodeOptions;
  readonly #agent: NodeAgent;
  readonly #watch: ArbitrationWatch;
  readonly #history: DegradeHistory;
  readonly #stops: (() => void)[];
  readonly #sender: HeartbeatSender;
  readonly #takeChanged: () => Iterable<TenantId>;
  /** The replicas that changed since their priorities were set. */
  readonly #unplaced = new Set<TenantId>();
  /** The inputs from which the priorities were last computed. */
  #placedBy: { readonly tenants: readonly TenantEntry[]; readonly server: string } = {
    tenants: [],
    server: '',
  };
  /** The topology that `#news` was last taken from. */
  #taken: Topology | null = null;
  #root: RootService | null = null;
  #timer: Timer | null = null;
  #problem: string | null = 'no response from the root service yet';
  /** A scheduled heartbeat is awaiting its response. */
  #isSendingHeartbeat = false;
  /** Another heartbeat must follow the current one at once. */
  #isHurried = false;
  #stopped = false;
  /** The latest server list, until it has been saved. */
  #news: {
    readonly servers: readonly ClusterServer[];
    readonly sysNodes: readonly NodeId[];
    readonly arbitration: ArbitrationSettings;
  } | null = null;
  #isForgetful = false;
  /** The disk is nearly full, so writes could fail here that another server can accept. */
  #isFull = false;

  constructor(options: ClusterNodeOptions) {
    const { self, calls, replicas, clock } = options;
    this.#options = options;
    this.#agent = new NodeAgent({ self, calls, replicas });
    this.#sender = new HeartbeatSender(replicas);
    this.#takeChanged = replicas.changes();
    this.#watch = new ArbitrationWatch({
      ...options,
      settings: () => this.arbitration,
      stopped: () => this.#stoppedServers(),
      servers: () => (this.topology?.servers ?? options.known.servers).map(({ nodeId }) => nodeId),
      isFull: () => this.#isFull,
      isRootReachable: () => this.problem === null,
    });
    this.#history = new DegradeHistory({ ...options, verdictOn: node => this.#watch.verdictOnServer(node) });
    this.leaders = new LeaderCalls({
      calls,
      clock,
      localLeader: tenant => replicas.find(tenant)?.state().leader,
      replicaNodes: tenant => this.#nodesOf(tenant),
    });
    this.#stops = [
      () => this.#agent.stop(),
      () => this.#watch.stop(),
      clusterCalls.serve(calls, {
        'root.report': report => this.root().report(report),
        'root.topology': request => this.root().feed.nextPage(request),
      }),
    ];
  }

  start(): void {
    this.#watch.start();
    this.#schedule(0);
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#root?.stop();
    this.#root = null;
    for (const stop of this.#stops) stop();
  }

  /** Sets the root service when this server begins to lead the sys tenant, and null when it stops. */
  lead(root: RootService | null): void {
    this.#root?.stop();
    this.#root = root;
    if (root !== null) this.#hurry();
  }

  get leadsRoot(): boolean {
    return this.#root !== null;
  }

  /** Throws OBS_CLUSTER_NOT_LEADER, with the known leader, if the root service runs elsewhere. */
  root(): RootService {
    if (this.#root !== null) return this.#root;
    throw notRootLeader(this.#options.self, this.leaders);
  }

  /** The newest topology on this server, or null before the first arrives. */
  get topology(): Topology | null {
    return this.#topologyCopy.current;
  }

  get #topologyCopy(): TopologyCopy {
    return this.#root?.rootState.topologyCopy ?? this.#sender.topology;
  }

  tenantNamed(name: string): TenantEntry | undefined {
    return this.#topologyCopy.named(name);
  }

  get hearsArbiter(): boolean {
    return this.#watch.hearsArbiter;
  }

  /** The last known arbitration settings. */
  get arbitration(): ArbitrationSettings {
    return this.topology?.arbitration ?? this.#options.known.arbitration ?? noArbitration;
  }

  #stoppedServers(): ReadonlySet<NodeId> {
    const stopped = (this.topology?.servers ?? []).filter(({ stopTime }) => stopTime !== null);
    return new Set(stopped.map(({ nodeId }) => nodeId));
  }

  /** Why the topology may be stale, or null. */
  get problem(): string | null {
    return this.#root === null ? this.#problem : null;
  }

  /** Returns the root service's current topology, or the local copy if it is unreachable. */
  async freshTopology(): Promise<Topology | null> {
    if (this.#root !== null) return this.#root.rootState.topology;
    await this.#sendHeartbeat();
    return this.topology;
  }

  /** Reports this server's addresses now. Waits for the result only if the root service is here. */
  async report(): Promise<void> {
    if (this.#root === null) this.#hurry();
    else await this.#sendHeartbeat();
  }

  /** Throws OBS_SERVER_NO_SUCH_TENANT, or OBS_CLUSTER_NO_LEADER if the root service cannot be asked. */
  async tenantId(name: string): Promise<TenantId> {
    if (this.tenantNamed(name) === undefined) await this.freshTopology();
    const id = this.tenantNamed(name)?.tenantId;
    if (id !== undefined) return id;
    const { problem } = this;
    if (problem !== null)
      throw new ObError('OBS_CLUSTER_NO_LEADER', { what: 'the root service', why: problem });
    throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
  }

  endpointsOf(node: NodeId): NodeEndpoints | null {
    const server = this.topology?.servers.find(({ nodeId }) => nodeId === node);
    return server === undefined
      ? null
      : { sql: server.sqlAddress, peer: server.peerAddress, cluster: server.address };
  }

  /** Lists the tenant's servers, those with full replicas first. */
  replicasOf(tenantName: string): readonly NodeId[] {
    const tenant = this.tenantNamed(tenantName);
    return tenant === undefined ? [] : this.#nodesOf(tenant.tenantId);
  }

  #nodesOf(tenant: TenantId): readonly NodeId[] {
    const { known } = this.#options;
    const replicas = tenantEntry(this.topology, tenant)?.replicas ?? [];
    const nodes = [...replicas]
      .sort((one, other) => (one.type < other.type ? -1 : 1))
      .map(({ node }) => node);
    if (tenant !== sysTenant.id) return nodes;
    // Any server can name the root service's leader, or a server that knows it.
    const others = (this.topology?.servers ?? known.servers).map(({ nodeId }) => nodeId);
    return [...new Set([...nodes, ...known.sysNodes, ...others])];
  }

  #schedule(ms: number): void {
    const { clock } = this.#options;
    this.#timer = clock.after(ms, () => {
      this.#isSendingHeartbeat = true;
      // The routes and the current election priorities wait for the first response.
      const findMs = this.#taken === null ? heartbeatMs : 0;
      const began = clock.now();
      this.#sendHeartbeat(findMs).then(() => {
        this.#isSendingHeartbeat = false;
        const isHurried = this.#isHurried;
        this.#isHurried = false;
        if (!this.#stopped)
          this.#schedule(isHurried ? 0 : heartbeatMs - Math.min(findMs, clock.now() - began));
      }, this.#options.onFatal);
    });
  }

  /** Sends the next heartbeat at once, or directly after the one in progress. */
  #hurry(): void {
    if (this.#stopped) return;
    if (this.#isSendingHeartbeat) {
      this.#isHurried = true;
      return;
    }
    this.#timer?.cancel();
    this.#schedule(0);
  }

  async #sendHeartbeat(findMs = 0): Promise<void> {
    const { description, leaseMs } = this.#options;
    await this.#lookAtDisk();
    for (const id of this.#takeChanged()) {
      this.#sender.mayHaveChanged(id);
      this.#unplaced.add(id);
    }
    const heartbeat = { server: description(), leaseMs, events: this.#history.events };
    const root = toRoot(this.leaders);
    try {
      await this.#sender.send((name, body, limits) => root(name, body, { ...limits, findMs }), heartbeat);
      this.#problem = null;
      this.#history.forget(heartbeat.events);
      this.#take(this.#sender.topology.current);
      this.#place();
      if (this.topology !== null) this.#options.onTopology?.(this.topology);
      await this.#remember();
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      this.#problem = error.message;
    }
  }

  #take(topology: Topology | null): void {
    const before = this.#taken;
    if (topology === null || topology === before) return;
    this.#taken = topology;
    if (tenantChanges(before?.tenants ?? [], topology.tenants).removed.length > 0)
      this.leaders.keepOnly(new Set(topology.tenants.map(({ tenantId }) => tenantId)));
    // If two servers share an address, only the newer one is there.
    const servers = topology.servers
      .filter(({ address, id }) =>
        topology.servers.every(other => other.address !== address || other.id <= id),
      )
      .map(({ nodeId, address, zone, region }) => ({ nodeId, address, zone, region }));
    const sys = topology.tenants.find(({ tenantId }) => tenantId === sysTenant.id);
    const sysNodes = sys?.replicas.map(({ node }) => node) ?? [];
    this.#news = { servers, sysNodes, arbitration: topology.arbitration };
  }

  /** Saves the server list. A full disk only postpones this, since the list just helps the next start. */
  async #remember(): Promise<void> {
    const news = this.#news;
    if (news === null) return;
    try {
      await this.#options.onServers(news.servers, news.sysNodes, news.arbitration);
      if (this.#news === news) this.#news = null;
      this.#isForgetful = false;
    } catch (error) {
      if (!isNoRoom(error)) throw error;
      if (!this.#isForgetful)
        this.#options.logger.warn({}, 'not enough disk space to save the addresses of the other servers');
      this.#isForgetful = true;
    }
  }

  async #lookAtDisk(): Promise<void> {
    const before = this.#isFull;
    // A failure to read the free space is not treated as a full disk.
    const free = await this.#options.freeBytes().catch(() => Number.POSITIVE_INFINITY);
    // Each log knows only its own quota, and a database on a full disk cannot free space itself.
    if (free < logDiskRoomBytes) for (const replica of this.#options.replicas.all()) replica.recycle();
    this.#isFull = free < leaderDiskRoomBytes * (before ? 2 : 1);
    if (this.#isFull === before) return;
    this.#options.logger.warn(
      { freeBytes: free },
      this.#isFull
        ? 'the disk is nearly full; moving leaders away if possible'
        : 'disk space is available again',
    );
    this.#place();
  }

  /** Sets each election priority that may have changed, including those of reopened replicas. */
  #place(): void {
    const { self, replicas } = this.#options;
    const { topology } = this;
    if (topology === null) return;
    const { zone, stopTime, status } = topology.servers.find(({ nodeId }) => nodeId === self) ?? {};
    const server = [zone, stopTime, status === 'DELETING', this.#isFull].join();
    const { tenants } = topology;
    const placed = server === this.#placedBy.server ? this.#placedBy.tenants : [];
    if (placed !== tenants)
      for (const { tenantId } of tenantChanges(placed, tenants).tenants) this.#unplaced.add(tenantId);
    this.#placedBy = { tenants, server };
    for (const id of this.#unplaced) {
      // A new replica keeps the priority that it was created with until the topology has its tenant.
      const priority = replicaPriority(topology, self, id);
      if (priority !== undefined)
        replicas.find(id)?.setPriority(priority + (this.#isFull ? fullDiskPriority : 0));
    }
    this.#unplaced.clear();
  }
}
