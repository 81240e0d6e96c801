/**
 * Tenant and cluster status. Collects what every reachable server reports about its own replicas, and serves
 * this server's reports to the others, in pages.
 */
import { setImmediate } from 'node:timers/promises';
import type { ChangedTenants } from '../api/changed-tenants.ts';
import type { ClusterInfo, PlacedTenant, ReplicaInfo } from '../api/cluster/cluster-types.ts';
import type { ColumnstoreInfo } from '../api/columnstore-types.ts';
import { lagsOf } from '../api/status/lags.ts';
import type { LimitWarning } from '../api/status/limit-warnings.ts';
import type { Lags } from '../api/status/overview-types.ts';
import { isLed, stateOf, type TenantState } from '../api/status/tenant-state.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import { isObError, ObError, unlessFailed } from '../base/errors.ts';
import { type NodeId, type Scn, type TenantId, wallMicros } from '../base/scalars.ts';
import type { ClusterNode } from '../cluster/cluster-node.ts';
import { sysTenant } from '../cluster/root/root-state.ts';
import type { ServerEntry, TenantEntry, Topology } from '../cluster/topology.ts';
import { tenantEntry } from '../cluster/topology-copy.ts';
import type { LocalReplica, LocalReplicas } from '../replica/lifecycle/local-replicas.ts';
import { tenantJson } from '../replica/status/tenant-json.ts';
import { type RequestOf, type ResponseOf, toServer } from '../rpc/call-table.ts';
import type { NodeCalls } from '../rpc/node-calls.ts';
import { opsCalls } from './calls.ts';
import { changedSince } from './changed-tenants.ts';
import { noReplicaStep } from './cluster-steps.ts';
import { nodeTenantsBytes, nodeTenantsMax } from './limits.ts';

type PageRequest = RequestOf<typeof opsCalls, 'node.tenants'>;
type Listing = 'node.tenants' | 'node.lags' | 'node.replicas';
type InfoOf<Name extends Listing> = ResponseOf<typeof opsCalls, Name>['infos'][number];

interface Report<Info> {
  readonly info: Info;
  /** Null if no server reported it. */
  readonly from: NodeId | null;
}

export interface Page<Info> {
  readonly infos: readonly Info[];
  readonly isLast: boolean;
  /** Comes with the first page of a server's replicas. */
  readonly limits?: readonly LimitWarning[];
}

export interface TenantLags extends Pick<TenantInfo, 'tenantId' | 'name' | 'cold'> {
  readonly lags: Lags;
}

const unknownLags: Lags = { atRisk: null, transport: null, flush: null, apply: null, archive: null };

export interface LocalTenants {
  /** Undefined if the tenant has no replica here, or if that is a follower and `withFollowers` is false. */
  tenantInfo(id: TenantId, withFollowers: boolean): TenantInfo | undefined;
  /** Reads the end of the log, without opening the database. Undefined if the replica is not open. */
  changeScn(id: TenantId): Promise<Scn | undefined>;
  columnstoreInfo?(id: TenantId): ColumnstoreInfo | undefined;
}

export interface ClusterStatusOptions {
  readonly node: ClusterNode;
  readonly self: NodeId;
  readonly calls: NodeCalls;
  readonly replicas: LocalReplicas;
  readonly local: LocalTenants;
  readonly clusterId: string;
  readonly clusterName: string;
  readonly limits?: () => readonly LimitWarning[];
}

export class ClusterStatus {
  readonly #options: ClusterStatusOptions;
  /** The local replicas in ascending order, as of the start of the latest listing. */
  #ids: readonly TenantId[] | null = null;

  constructor(options: ClusterStatusOptions) {
    this.#options = options;
    opsCalls.serve(options.calls, {
      'node.tenants': request => this.#serveTenants(request),
      'node.lags': request => this.#serveLags(request),
    });
  }

  /** Call once all local replicas are known. A replica missing from an earlier report would count as lost. */
  reportReplicas(): void {
    opsCalls.serve(this.#options.calls, { 'node.replicas': request => this.#serveReplicas(request) });
  }

  tenants(except?: ReadonlySet<TenantId>): Promise<readonly TenantInfo[]> {
    return this.#infos(undefined, except);
  }

  /** `ids` must be in ascending order. */
  tenantsAmong(ids: readonly TenantId[]): Promise<readonly TenantInfo[]> {
    return this.#infos(ids);
  }

  /** `time` is the present, and `ownStart` when this server started. Throws OBS_CLUSTER_NO_LEADER. */
  async changedTenants(since: string, time: number, ownStart: number): Promise<ChangedTenants> {
    const { node, clusterId, self } = this.#options;
    const topology = await node.freshTopology();
    if (topology === null || node.problem !== null)
      throw new ObError('OBS_CLUSTER_NO_LEADER', { what: 'the root service', why: node.problem ?? '' });
    const reports = await this.#bestReports(topology, { withFollowers: false, withChanges: true }, new Set());
    const entries = topology.tenants.filter(({ tenantId }) => tenantId !== sysTenant.id);
    const tenants = entries.map(entry => {
      const { info = tenantJson(unreachableState(entry)) } = reports.get(entry.tenantId) ?? {};
      return entry.status === 'NORMAL' ? info : { ...info, status: entry.status };
    });
    // The topology may still have the start times that were stored before a restart.
    const startTime = Math.max(ownStart, ...topology.servers.map(server => server.startTime ?? 0));
    return changedSince(since, { id: clusterId, server: self, startTime, time, tenants });
  }

  /** The status of all tenants but the exceptions, or of those with these ids. */
  async #infos(
    ids?: readonly TenantId[],
    except: ReadonlySet<TenantId> = new Set(),
  ): Promise<readonly TenantInfo[]> {
    const topology = await this.#options.node.freshTopology();
    const all = ids?.flatMap(id => tenantEntry(topology, id) ?? []) ?? topology?.tenants ?? [];
    const entries = all.filter(({ tenantId }) => !except.has(tenantId));
    const lost = new Set<NodeId>();
    const wanted = except.size === 0 ? undefined : entries.map(({ tenantId }) => tenantId);
    const first =
      ids === undefined
        ? { withFollowers: topology === null, only: wanted }
        : { withFollowers: true, only: [...ids] };
    const best = await this.#bestReports(topology, first, lost);
    // The reports of followers matter only for a tenant that has no leader.
    const hasLeader = ({ tenantId }: TenantEntry): boolean => {
      const report = best.get(tenantId);
      return tenantId === sysTenant.id || (report !== undefined && isLed(report.info));
    };
    const only = entries.filter(entry => !hasLeader(entry)).map(({ tenantId }) => tenantId);
    if (!first.withFollowers && only.length > 0)
      for (const [unled, report] of await this.#bestReports(topology, { withFollowers: true, only }, lost))
        best.set(unled, report);
    // No server reports a tenant whose servers are all down. One being created or dropped may lack replicas.
    for (const entry of entries) {
      const { tenantId, status } = entry;
      const report = best.get(tenantId);
      if (status !== 'NORMAL') {
        // Only the topology knows that a tenant is being created or dropped. Its replica may report NORMAL
        // and still be removed, so the topology's status replaces the reported one.
        if (report?.info.status === 'NORMAL')
          best.set(tenantId, { ...report, info: { ...report.info, status } });
      } else if (tenantId !== sysTenant.id && report === undefined)
        best.set(tenantId, { info: tenantJson(unreachableState(entry)), from: null });
    }
    return [...best.values()]
      .sort((one, other) => one.info.tenantId - other.info.tenantId)
      .map(each => this.#withPlace(each, topology));
  }

  async #bestReports(
    topology: Topology | null,
    request: Pick<PageRequest, 'withFollowers' | 'only' | 'withChanges'>,
    lost: Set<NodeId>,
  ): Promise<Map<TenantId, Report<TenantInfo>>> {
    const best = new Map<TenantId, Report<TenantInfo>>();
    for (const each of await this.#gather(topology, 'node.tenants', request, lost)) {
      const before = best.get(each.info.tenantId);
      if (before === undefined || rank(each.info) < rank(before.info)) best.set(each.info.tenantId, each);
    }
    return best;
  }

  /** Each tenant's lag, unknown with no leader. Throws OBS_CLUSTER_NO_LEADER. */
  async lags(): Promise<readonly TenantLags[]> {
    const { topology, problem } = this.#options.node;
    if (topology === null)
      throw new ObError('OBS_CLUSTER_NO_LEADER', { what: 'the root service', why: problem ?? '' });
    const reports = await this.#gather(topology, 'node.lags', {}, new Set());
    const known = new Map(reports.map(({ info }) => [info.tenantId, info]));
    return topology.tenants
      .filter(({ tenantId }) => tenantId !== sysTenant.id)
      .map(({ tenantId, name }) => ({ tenantId, name, lags: unknownLags, ...known.get(tenantId) }));
  }

  async tenant(name: string): Promise<TenantInfo> {
    const { node, calls } = this.#options;
    const id = await node.tenantId(name).catch((error: unknown) => {
      if (isObError(error, 'OBS_SERVER_NO_SUCH_TENANT')) return null;
      throw error;
    });
    const leader = id === null ? null : node.leaders.leaderOf(id);
    const led = leader === null || id === null ? null : await this.#ask(calls, leader, id);
    if (led !== null) return this.#withPlace({ info: led, from: leader }, node.topology);
    const info = (await this.#infos(id === null ? undefined : [id])).find(entry => entry.name === name);
    if (info === undefined) throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
    return info;
  }

  /** One server's report of one tenant; null if the server is unreachable or is not the leader. */
  async #ask(calls: NodeCalls, server: NodeId, id: TenantId): Promise<TenantInfo | null> {
    try {
      const body = { after: id - 1, max: 1, only: [id] };
      const [info] = (await opsCalls.ask(toServer(calls, server), 'node.tenants', body)).infos;
      return info !== undefined && info.tenantId === id && isLed(info) ? info : null;
    } catch (error) {
      if (isObError(error)) return null;
      throw error;
    }
  }

  async cluster(): Promise<ClusterInfo> {
    const { node, self, clusterId, clusterName } = this.#options;
    const topology = await node.freshTopology();
    const unreachable = new Set<NodeId>();
    const limits = new Map<string, LimitWarning>();
    const replicas = await this.#gather(topology, 'node.replicas', {}, unreachable, page => {
      for (const each of page.limits ?? []) limits.set(each.problem, each);
    });
    return {
      clusterId,
      clusterName,
      self,
      servers: (topology?.servers ?? []).map(entry =>
        serverInfo(entry, node.problem === null ? topology : null),
      ),
      tenants: (topology?.tenants ?? []).map(placedTenant),
      arbiter: node.arbitration.arbiter,
      isArbiterActive: node.hearsArbiter,
      replicas: typedByLeader(replicas.map(({ info }) => info)).sort(
        (one, other) => one.tenantId - other.tenantId,
      ),
      ...(limits.size > 0 && { limits: [...limits.values()] }),
      silent: [...unreachable],
      problem: node.problem,
    };
  }

  /** Fetches all pages from every server that is not in `lost`, and adds those to it that do not respond. */
  async #gather<Name extends Listing>(
    topology: Topology | null,
    name: Name,
    request: Partial<PageRequest>,
    lost: Set<NodeId>,
    onPage?: (page: Page<unknown>) => void,
  ): Promise<readonly Report<InfoOf<Name>>[]> {
    const { calls, self } = this.#options;
    const nodes = new Set([self, ...(topology?.servers ?? []).map(({ nodeId }) => nodeId)]);
    for (const node of lost) nodes.delete(node);
    const end = request.only?.at(-1) ?? Number.POSITIVE_INFINITY;
    const ask = async (node: NodeId): Promise<readonly InfoOf<Name>[]> => {
      const all: InfoOf<Name>[] = [];
      for (let after = 0; ;) {
        const only = request.only?.filter(id => id > after).slice(0, nodeTenantsMax);
        const page = await opsCalls.ask<Listing>(toServer(calls, node), name, { ...request, only, after });
        const { infos, isLast } = page;
        onPage?.(page);
        all.push(...infos);
        after = (isLast ? only?.at(-1) : infos.at(-1)?.tenantId) ?? end;
        if (after >= end) return all;
        // A request to this server itself involves no I/O, so the loop would never yield. It yields between
        // pages, so that the server can renew its leases.
        if (node === self) await setImmediate();
      }
    };
    const responses = await Promise.allSettled([...nodes].map(ask));
    return responses.flatMap((response, index) => {
      const from = [...nodes][index] ?? self;
      if (response.status === 'fulfilled') return response.value.map(info => ({ info, from }));
      if (!isObError(response.reason)) throw response.reason;
      lost.add(from);
      return [];
    });
  }

  #withPlace({ info, from }: Report<TenantInfo>, topology: Topology | null): TenantInfo {
    const entry = tenantEntry(topology, info.tenantId);
    if (entry === undefined) return info;
    // The cached leader may have failed since it was last polled.
    const leader = isLed(info) ? from : this.#options.node.leaders.leaderOf(info.tenantId);
    const server = topology?.servers.find(({ nodeId }) => nodeId === leader && info.dormant === undefined);
    const { locality, previousLocality, primaryZone, arbitration } = entry;
    return {
      ...info,
      placement: {
        locality,
        previousLocality,
        primaryZone,
        arbitration,
        leader: server?.address ?? null,
        leaderSql: server?.sqlAddress ?? null,
      },
    };
  }

  #idsFor({ only, after, max }: PageRequest): readonly TenantId[] {
    if (only !== undefined) return only;
    if (after === 0 || max !== undefined) this.#ids = null;
    return (this.#ids ??= this.#options.replicas.ids().toSorted((one, other) => one - other));
  }

  #serveTenants(request: PageRequest): Page<TenantInfo> | Promise<Page<TenantInfo>> {
    const { local } = this.#options;
    const page = pageOf(this.#idsFor(request), request, id => local.tenantInfo(id, request.withFollowers));
    return request.withChanges === true ? this.#withChanges(page) : page;
  }

  /** The log is read after the status, so it has every commit up to the status's readable SCN. */
  async #withChanges(page: Page<TenantInfo>): Promise<Page<TenantInfo>> {
    const infos: TenantInfo[] = [];
    for (const info of page.infos) {
      const changeScn = info.changeScn ?? (await unlessFailed(this.#options.local.changeScn(info.tenantId)));
      infos.push(changeScn === undefined ? info : { ...info, changeScn });
    }
    return { ...page, infos };
  }

  #serveLags(request: PageRequest): Page<Omit<TenantLags, 'name'>> {
    const { local } = this.#options;
    return pageOf(this.#idsFor(request), request, tenantId => {
      const info = local.tenantInfo(tenantId, false);
      return info === undefined || !isLed(info)
        ? undefined
        : { tenantId, lags: lagsOf(info), ...(info.cold && { cold: true }) };
    });
  }

  #serveReplicas(request: PageRequest): Page<ReplicaInfo> {
    const { replicas, self, local } = this.#options;
    const page = pageOf(this.#idsFor(request), request, id => {
      const [replica, columnstore] = [replicas.find(id), local.columnstoreInfo?.(id)];
      return replica && { ...replicaInfo(replica, self), ...(columnstore && { columnstore }) };
    });
    const limits = request.after === 0 ? (this.#options.limits?.() ?? []) : [];
    return limits.length === 0 ? page : { ...page, limits };
  }
}

function unreachableState({ tenantId, name, incarnation, status, replicas }: TenantEntry): TenantState {
  const tenant = { tenantId, name, incarnation, status };
  // `cluster recover` has given up all servers that had its replicas.
  if (replicas.length === 0)
    return {
      kind: 'unreachable',
      tenant,
      why: 'it has no replica left',
      advice: { code: 'no-replica', text: noReplicaStep(name) },
    };
  return {
    kind: 'unreachable',
    tenant,
    why: 'no replica is reachable, so the role is unknown',
    advice: {
      code: 'servers-unreachable',
      text: 'Start the servers that host its replicas; obstandby cluster status lists them.',
    },
  };
}

/** One page of the ordered `ids`, limited in count and bytes. */
function pageOf<Info>(
  ids: readonly TenantId[],
  { after, max = nodeTenantsMax }: Pick<PageRequest, 'after' | 'max'>,
  infoOf: (id: TenantId) => Info | undefined,
): Page<Info> {
  const infos: Info[] = [];
  let bytes = 0;
  for (const id of ids) {
    if (id <= after) continue;
    if (infos.length >= max || bytes >= nodeTenantsBytes) return { infos, isLast: false };
    const info = infoOf(id);
    if (info === undefined) continue;
    infos.push(info);
    bytes += Buffer.byteLength(JSON.stringify(info));
  }
  return { infos, isLast: true };
}

/** Several servers report each tenant. The report with the lowest rank is the most complete. */
const ranks: Record<TenantState['kind'], number> = {
  leading: 0,
  cold: 0,
  following: 1,
  dormant: 2,
  failed: 3,
  unreachable: 4,
};
const rank = (info: TenantInfo): number => ranks[stateOf(info)];

function replicaInfo(replica: LocalReplica, self: NodeId): ReplicaInfo {
  const state = replica.state();
  const { config, end } = state;
  const { damage = null, cold } = replica;
  return {
    tenantId: replica.tenantId,
    stream: state.stream,
    nodeId: self,
    role: (cold?.speaks ?? state.isActive) ? 'LEADER' : 'FOLLOWER',
    type: config.learners.includes(self) ? 'READONLY' : 'FULL',
    leader: cold?.speaker ?? state.leader,
    proposalId: state.proposalId,
    configVersion: config.version,
    accessMode: state.accessMode,
    members: config.members,
    learners: config.learners,
    degraded: config.degraded,
    arbiter: config.arbiter,
    isImpaired: state.isImpaired,
    ...(replica.isDormant === true ? { dormant: true } : {}),
    ...(cold && { cold: true }),
    ...(replica.wasJustCold === true && !state.isActive && { waking: true }),
    failure: replica.failure,
    ...(damage === null ? {} : { damage }),
    baseLsn: state.baseLsn,
    beginLsn: state.beginLsn,
    endLsn: end.lsn,
    endScn: end.scn,
    maxLsn: state.maxLsn,
    maxScn: state.maxScn,
  };
}

/** A new learner does not know its replica type yet, so take the type from the leader's membership. */
function typedByLeader(replicas: readonly ReplicaInfo[]): ReplicaInfo[] {
  const leaders = new Map(
    replicas.flatMap(replica => (replica.role === 'LEADER' ? [[replica.tenantId, replica] as const] : [])),
  );
  return replicas.map(replica => {
    const leader = leaders.get(replica.tenantId);
    if (leader === undefined) return replica;
    return { ...replica, type: leader.learners.includes(replica.nodeId) ? 'READONLY' : 'FULL' };
  });
}

const serverInfo = (entry: ServerEntry, topology: Topology | null) => ({
  ...entry,
  stopTime: entry.stopTime === null ? null : wallMicros(entry.stopTime),
  createTime: wallMicros(entry.createTime),
  startTime: entry.startTime === null ? null : wallMicros(entry.startTime),
  leaseMs: entry.leaseMs ?? null,
  isRoot: topology?.root === entry.nodeId,
});

const placedTenant = ({
  tenantId,
  name,
  status,
  locality,
  previousLocality,
  primaryZone,
  arbitration,
  replicas,
}: TenantEntry): PlacedTenant => ({
  tenantId,
  name,
  status,
  locality,
  previousLocality,
  primaryZone,
  arbitration,
  replicas: replicas.map(({ node, type, columnstore }) => ({
    nodeId: node,
    type: type === 'F' ? 'FULL' : 'READONLY',
    ...(columnstore && { columnstore }),
  })),
});
