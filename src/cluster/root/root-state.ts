/**
 * The root service leader's view of the cluster: its rows, reloaded tenant by tenant after each change, and
 * which servers are alive. Builds the topology that is sent to all servers, and the server list used for
 * placement. Makes no decisions.
 */
import type { ArbitrationState } from '../../api/cluster/parameters.ts';
import { coalesced } from '../../base/coalesced.ts';
import { parseDuration } from '../../base/duration.ts';
import { ObError } from '../../base/errors.ts';
import { type NodeId, type TenantId, tenantId, wallMicros } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import {
  type ArbiterPlace,
  type ArbitrationSettings,
  degradationPolicies,
  noArbitration,
} from '../arbitration.ts';
import { tenantRowsBatchMax, tenantsMax } from '../limits.ts';
import { type PrimaryZone, parsePrimaryZone, zonePriority } from '../locality.ts';
import type { ReplicaReport, ServerEntry, TenantEntry, Topology } from '../topology.ts';
import { TopologyCopy, tenantEntry } from '../topology-copy.ts';
import type { ArbitrationService, ArbitrationStore, StoredParameter } from './arbitration-store.ts';
import type { SeenServer } from './locality-core.ts';
import type { PlacedReplica, RootJob, RootStore, StreamRow } from './root-store.ts';
import type { ServerWatch } from './server-watch.ts';

export const sysTenant: Pick<StoredTenant, 'id' | 'name'> = { id: tenantId(1), name: 'sys' };

/** A stopped server leads only if no other can. */
const stoppedPriority = 1_000;

export interface RootStateOptions {
  readonly clusterId: string;
  readonly self: NodeId;
  readonly epoch: number;
  readonly store: RootStore;
  readonly arbitration: ArbitrationStore;
  readonly tenants: (ids?: readonly TenantId[]) => Promise<readonly StoredTenant[]>;
  /** The sys tenant's row, which is in no table. */
  readonly sys: StoredTenant;
  readonly watch: ServerWatch;
  readonly clock: Clock;
  /** Called for each tenant whose rows were read again. */
  readonly onChange: (tenant: TenantId) => void;
}

interface TenantRows {
  readonly tenant: StoredTenant;
  readonly stream: StreamRow | undefined;
  readonly replicas: readonly PlacedReplica[];
  readonly jobs: readonly RootJob[];
  readonly supersedes: string[] | undefined;
}

/** What to read again. `cluster` is the rows that belong to no tenant. */
type Part = TenantId | 'cluster' | 'all';

export class RootState {
  readonly #options: RootStateOptions;
  readonly topologyCopy = new TopologyCopy();
  servers: readonly ServerEntry[] = [];
  /** The cluster's arbiter, or null if it has none. */
  arbitration: ArbitrationService | null = null;
  /** The earlier arbiters whose vote a log stream may still count. */
  replacedArbiters: readonly ArbiterPlace[] = [];
  parameters: readonly StoredParameter[] = [];
  readonly #rows = new Map<TenantId, TenantRows>();
  #tenants: readonly StoredTenant[] | null = null;
  /** The tenants that are being created or dropped, or have a running task. */
  readonly #inProgress = new Set<TenantId>();
  /** The number of replicas on each server. */
  readonly #loads = new Map<NodeId, number>();
  /** The parts whose last read failed. */
  readonly #stale = new Set<Part>();
  /** The number of running restores and failovers. */
  #takeovers = 0;
  /** The requests for new standbys that are running. */
  readonly #newStandbys = new Set<{ readonly name: string }>();
  readonly #refresh = coalesced((parts: readonly Part[]) => this.#read(parts), tenantRowsBatchMax);

  constructor(options: RootStateOptions) {
    this.#options = options;
  }

  /** Reads all rows again. The cost grows with the number of tenants. */
  refresh(): Promise<void> {
    return this.#refresh('all');
  }

  /** Reads the servers, the arbiter and the parameters again. */
  refreshCluster(): Promise<void> {
    return this.#refresh('cluster');
  }

  refreshTenant(id: TenantId): Promise<void> {
    return this.#refresh(id);
  }

  /** Tells all servers, until `work` has ended, that tenants with credentials of their own are arriving. */
  async whileReceiving<Result>(work: () => Promise<Result>): Promise<Result> {
    this.#takeovers += 1;
    this.#publish([]);
    try {
      return await work();
    } finally {
      this.#takeovers -= 1;
      this.#publish([]);
    }
  }

  /** The same for one standby. The revisions that add and complete its row carry the news. */
  async whileCopyingStandby(name: string, work: () => Promise<void>): Promise<void> {
    const request = { name };
    this.#newStandbys.add(request);
    try {
      await work();
    } finally {
      this.#newStandbys.delete(request);
      this.#publish([]);
    }
  }

  #receives(): Topology['receives'] {
    if (this.#takeovers > 0) return 'tenants';
    const names = new Set([...this.#newStandbys].map(({ name }) => name));
    const isCopied = (id: TenantId): boolean => {
      const tenant = this.withId(id);
      return tenant?.status === 'CREATING' && names.has(tenant.name);
    };
    return names.size > 0 && [...this.#inProgress].some(isCopied) ? 'standbys' : undefined;
  }

  async retryFailedReads(): Promise<void> {
    await Promise.all([...this.#stale].map(this.#refresh));
  }

  /** Nothing changes until everything is read. The topology gets a new revision if anything in it changed. */
  async #read(parts: readonly Part[]): Promise<void> {
    const { store, arbitration, tenants, sys } = this.#options;
    for (const part of parts) this.#stale.add(part);
    const ids = new Set(parts.filter(part => typeof part === 'number'));
    const all = parts.includes('all') ? new Map((await tenants()).map(row => [row.id, row])) : null;
    if (all !== null) for (const id of [sys.id, ...all.keys(), ...this.#rows.keys()]) ids.add(id);
    const rows = await this.#readTenants([...ids], all);
    if (parts.some(part => typeof part === 'string'))
      [this.servers, this.arbitration, this.replacedArbiters, this.parameters] = await Promise.all([
        store.servers(),
        arbitration.service(),
        arbitration.replaced(),
        arbitration.parameters(),
      ]);
    for (const id of ids) this.#put(id, rows.get(id));
    for (const part of parts) this.#stale.delete(part);
    this.#publish(ids);
  }

  /** `known` has the row of every tenant, if those have just been read. */
  async #readTenants(
    all: readonly TenantId[],
    known: ReadonlyMap<TenantId, StoredTenant> | null,
  ): Promise<ReadonlyMap<TenantId, TenantRows>> {
    const { store, tenants, sys } = this.#options;
    const byTenant = async <Row extends { readonly tenantId: TenantId }>(rows: Promise<Row[]>) =>
      Map.groupBy(await rows, row => row.tenantId);
    const rows = new Map<TenantId, TenantRows>();
    for (let start = 0; start < all.length; start += tenantRowsBatchMax) {
      const ids = all.slice(start, start + tenantRowsBatchMax);
      // The tenant's row first: it becomes NORMAL after its other rows are written.
      const stored = known === null ? await tenants(ids) : ids.flatMap(id => known.get(id) ?? []);
      const [streams, replicas, jobs, successions] = await Promise.all([
        byTenant(store.streams(ids)),
        byTenant(store.replicas(ids)),
        byTenant(store.jobs(ids)),
        store.successions(ids),
      ]);
      for (const tenant of ids.includes(sys.id) ? [sys, ...stored] : stored) {
        const { id } = tenant;
        const [stream] = streams.get(id) ?? [];
        rows.set(id, {
          tenant,
          stream,
          replicas: replicas.get(id) ?? [],
          jobs: jobs.get(id) ?? [],
          supersedes: successions.get(id),
        });
      }
    }
    return rows;
  }

  #put(id: TenantId, rows: TenantRows | undefined): void {
    const count = (change: number): void => {
      for (const { node } of this.replicasOf(id))
        this.#loads.set(node, (this.#loads.get(node) ?? 0) + change);
    };
    const before = this.#rows.get(id);
    if (JSON.stringify(before?.tenant) !== JSON.stringify(rows?.tenant)) this.#tenants = null;
    count(-1);
    if (rows === undefined) this.#rows.delete(id);
    else this.#rows.set(id, rows);
    count(1);
    if (rows !== undefined && (rows.tenant.status !== 'NORMAL' || this.runningJob(id) !== undefined))
      this.#inProgress.add(id);
    else this.#inProgress.delete(id);
    this.#options.onChange(id);
  }

  #publish(ids: Iterable<TenantId>): void {
    const before = this.topologyCopy.current;
    const tenants: TenantEntry[] = [];
    const removed: TenantId[] = [];
    for (const id of ids) {
      const entry = this.#entry(id);
      if (JSON.stringify(tenantEntry(before, id)) === JSON.stringify(entry)) continue;
      if (entry === undefined) removed.push(id);
      else tenants.push(entry);
    }
    const head = this.#head();
    const isSame =
      JSON.stringify({ ...before, revision: undefined, tenants: undefined }) === JSON.stringify(head);
    if (isSame && tenants.length + removed.length === 0) return;
    const revision = { epoch: this.#options.epoch, number: (before?.revision.number ?? 0) + 1 };
    this.topologyCopy.apply({ ...head, revision }, { tenants, removed });
  }

  get topology(): Topology {
    const { current } = this.topologyCopy;
    if (current === null)
      throw new ObError('OBS_BUG', { what: 'the topology was requested before the rows were read' });
    return current;
  }

  /** Ordered by id; the same array until a tenant's row changes. */
  get tenants(): readonly StoredTenant[] {
    this.#tenants ??= [...this.#rows.values()]
      .map(({ tenant }) => tenant)
      .sort((one, other) => one.id - other.id);
    return this.#tenants;
  }

  /** Ordered by id. */
  get jobs(): readonly RootJob[] {
    return [...this.#rows.values()].flatMap(({ jobs }) => jobs).sort((one, other) => one.id - other.id);
  }

  get runningJobs(): readonly RootJob[] {
    return [...this.#inProgress].flatMap(id => this.runningJob(id) ?? []);
  }

  /** The tenants that are being created or dropped. */
  get unfinishedTenants(): readonly TenantId[] {
    return [...this.#inProgress].filter(id => this.withId(id)?.status !== 'NORMAL');
  }

  jobsOf(tenant: TenantId): readonly RootJob[] {
    return this.#rows.get(tenant)?.jobs ?? [];
  }

  runningJob(tenant: TenantId): RootJob | undefined {
    return this.jobsOf(tenant).find(({ status }) => status === 'INPROGRESS');
  }

  /** Throws OBS_CLUSTER_FULL. */
  mustHaveRoom(): void {
    if (this.#rows.size > tenantsMax) throw new ObError('OBS_CLUSTER_FULL', { limit: tenantsMax });
  }

  /** Throws OBS_CLUSTER_NO_SUCH_SERVER. */
  serverAt(address: string): ServerEntry {
    const server = this.servers.findLast(entry => entry.address === address);
    if (server === undefined) throw new ObError('OBS_CLUSTER_NO_SUCH_SERVER', { address });
    return server;
  }

  server(node: NodeId): ServerEntry | undefined {
    return this.servers.find(({ nodeId }) => nodeId === node);
  }

  /** Throws OBS_SERVER_NO_SUCH_TENANT. */
  tenant(name: string): StoredTenant {
    const tenant = this.named(name);
    if (tenant === undefined) throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
    return tenant;
  }

  named(name: string): StoredTenant | undefined {
    const entry = this.topologyCopy.named(name);
    return entry === undefined ? undefined : this.withId(entry.tenantId);
  }

  withId(tenant: TenantId): StoredTenant | undefined {
    return this.#rows.get(tenant)?.tenant;
  }

  stream(tenant: TenantId): StreamRow | undefined {
    return this.#rows.get(tenant)?.stream;
  }

  arbitrationOf(tenant: TenantId): ArbitrationState {
    return this.stream(tenant)?.arbitration ?? 'DISABLED';
  }

  /** Returns the newest leader report of the stream from a live server. */
  leaderReport(tenant: TenantId): ReplicaReport | undefined {
    const { watch } = this.#options;
    let newest: { readonly report: ReplicaReport; readonly at: number } | undefined;
    for (const { nodeId } of this.servers) {
      const report = watch.replicas(nodeId).get(tenant);
      if (report?.leads !== true || !this.isAlive(nodeId)) continue;
      const at = watch.reportedAt(nodeId) ?? 0;
      if (newest === undefined || at > newest.at) newest = { report, at };
    }
    return newest?.report;
  }

  /** Returns the existing and planned replicas, without those being dropped. */
  replicasOf(tenant: TenantId): readonly PlacedReplica[] {
    return this.allReplicasOf(tenant).filter(row => !row.dropping);
  }

  allReplicasOf(tenant: TenantId): readonly PlacedReplica[] {
    return this.#rows.get(tenant)?.replicas ?? [];
  }

  tenantsOn(node: NodeId): readonly StoredTenant[] {
    return this.tenants.filter(({ id }) => this.replicasOf(id).some(row => row.node === node));
  }

  zones(): ReadonlySet<string> {
    return new Set(this.servers.filter(({ status }) => status !== 'DELETING').map(({ zone }) => zone));
  }

  /** How many servers of each zone may hold a replica. */
  serversOfZones(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { zone, status } of this.servers)
      if (status !== 'DELETING') counts.set(zone, (counts.get(zone) ?? 0) + 1);
    return counts;
  }

  /** True if every server has reported or has timed out. */
  heardFromAll(): boolean {
    const nodes = this.servers.map(({ nodeId }) => nodeId);
    return this.#options.watch.knows(nodes, this.#options.clock.now());
  }

  isAlive(node: NodeId): boolean {
    return this.#options.watch.isAlive(node, this.#options.clock.now());
  }

  /** The servers as placement and tasks of a tenant see them. */
  seenServers(tenant: TenantId | null): readonly SeenServer[] {
    const primaryZone = this.#primaryZone(tenant);
    return this.servers.map(({ nodeId: node, zone, status, stopTime }) => {
      const alive = this.isAlive(node);
      return {
        node,
        zone,
        alive,
        takes: alive && status !== 'DELETING' && stopTime === null,
        keeps: status !== 'DELETING',
        load: this.#loads.get(node) ?? 0,
        priority: zonePriority(primaryZone, zone) + (stopTime === null ? 0 : stoppedPriority),
      };
    });
  }

  #primaryZone(tenant: TenantId | null): PrimaryZone {
    const stream = tenant === null ? undefined : this.stream(tenant);
    return primaryZoneOf(stream?.primaryZone ?? 'RANDOM');
  }

  #arbitrationSettings(): ArbitrationSettings {
    const policy = this.parameters.find(({ name }) => name === 'arbitration_degradation_policy')?.value;
    const timeouts = this.parameters.filter(({ name }) => name === 'arbitration_timeout');
    const { arbitration } = this;
    return {
      arbiter: arbitration === null ? null : { nodeId: arbitration.nodeId, address: arbitration.address },
      replaced: [...this.replacedArbiters],
      policy: degradationPolicies.find(known => known === policy) ?? noArbitration.policy,
      timeouts: timeouts.flatMap(({ tenantId: id, value }) => {
        const timeoutMs = parseDuration(value);
        return timeoutMs === null ? [] : [{ tenantId: id, timeoutMs }];
      }),
    };
  }

  #head(): Omit<Topology, 'revision' | 'tenants'> {
    const { clusterId, self, watch } = this.#options;
    const receives = this.#receives();
    return {
      clusterId,
      root: self,
      ...(this.parameters.some(({ name }) => name === 'binds_integers') && { bindsIntegers: true }),
      ...(receives && { receives }),
      arbitration: this.#arbitrationSettings(),
      servers: this.servers.map(server => {
        const leaseMs = watch.leaseMs(server.nodeId);
        return leaseMs === undefined ? server : { ...server, leaseMs };
      }),
    };
  }

  #entry(id: TenantId): TenantEntry | undefined {
    const rows = this.#rows.get(id);
    if (rows === undefined) return undefined;
    const { tenant, stream, supersedes } = rows;
    return {
      tenantId: id,
      name: tenant.name,
      incarnation: tenant.incarnation,
      status: tenant.status,
      locality: stream?.locality ?? '',
      previousLocality: stream?.previousLocality ?? null,
      primaryZone: stream?.primaryZone ?? 'RANDOM',
      arbitration: stream?.arbitration ?? 'DISABLED',
      replicas: this.replicasOf(id).map(({ node, type, replicaId }) =>
        type === 'C' ? { node, type: 'R', columnstore: true, replicaId } : { node, type, replicaId },
      ),
      ...(supersedes && { supersedes }),
    };
  }
}

/** A stored primary zone; its zones were checked when it was set and may be gone since. */
const primaryZoneOf = (text: string): PrimaryZone => parsePrimaryZone(text, new Set(text.split(/[;,]/)));

/** A replica's election priority; lower is better. Undefined if the topology lacks the server or tenant. */
export function replicaPriority(topology: Topology, node: NodeId, tenant: TenantId): number | undefined {
  const server = topology.servers.find(({ nodeId }) => nodeId === node);
  const entry = tenantEntry(topology, tenant);
  if (server === undefined || entry === undefined) return undefined;
  const base = server.stopTime === null && server.status !== 'DELETING' ? 0 : stoppedPriority;
  return base + zonePriority(primaryZoneOf(entry.primaryZone), server.zone);
}

/** The row of the sys tenant, which the tables do not have. */
export const sysRow = (incarnation: string): StoredTenant => ({
  ...sysTenant,
  incarnation,
  status: 'NORMAL',
  createTime: wallMicros(0),
  pageBytes: 4096,
});
