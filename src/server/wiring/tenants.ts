/**
 * Wires the components behind a server's listeners: the tenant host, the tenant registry, the sys tenant's
 * replica, the root service and the operations. A standalone server runs the same code as a cluster with one
 * member.
 */

import { join } from 'node:path';
import type { GroupOutcome } from '../../api/site/group-types.ts';
import { addressText, parseAddress } from '../../base/address.ts';
import { must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import { admitWaitMs } from '../../base/limits.ts';
import { type NodeId, sysTenantId, type TenantId, wallMicros } from '../../base/scalars.ts';
import { TaskLimiter } from '../../base/task-limiter.ts';
import { type ArbitrationSettings, noArbitration } from '../../cluster/arbitration.ts';
import type { ClusterServer } from '../../cluster/cluster-file.ts';
import { forgetLostServers } from '../../cluster/root/lost-servers.ts';
import type { ServerDescription } from '../../cluster/topology.ts';
import { Columnstores } from '../../columnstore/columnstores.ts';
import { proxyKeyOf } from '../../mysql/proxy-login.ts';
import { ApiTokens } from '../../ops/api-tokens.ts';
import { EventLog } from '../../ops/events/event-log.ts';
import { watchLeaderChanges } from '../../ops/events/leader-changes.ts';
import { roleEvents } from '../../ops/events/role-events.ts';
import type { GroupRequest } from '../../ops/group/group-control.ts';
import { TenantHandlers } from '../../ops/tenant-handlers.ts';
import type { Transfers } from '../../ops/transfer-routes.ts';
import { within } from '../../platform/clock.ts';
import { DurableEnds } from '../../logstream/durable-ends.ts';
import { LeaseCeiling } from '../../logstream/lease-ceiling.ts';
import { streamServices } from '../../logstream/stream-services.ts';
import { nodeRandom } from '../../platform/random.ts';
import { ClosedEndRequests, closedEndsOp, serveClosedEnds } from '../../replica/follower/follower-scns.ts';
import { SourceContacts } from '../../replica/sites/source-contacts.ts';
import type { ClusterPorts, TenantHost, TenantSettings } from '../../replica/host.ts';
import { comparedTenants } from '../../ops/cold/compared-tenants.ts';
import { StandbyArchives } from '../../ops/cold/standby-archives.ts';
import { protectionProbeOp } from '../../replica/leader/member-releases.ts';
import { RetryQueue } from '../../replica/leader/retry-queue.ts';
import { guideOp, serveGuide } from '../../replica/follower/leader-poll.ts';
import { returnsAtOnceMax, takeoversAtOnceMax } from '../../replica/limits.ts';
import { reclaimColdLog } from '../../replica/storage/cold-log.ts';
import { recycleOp, serveRecycle } from '../../replica/storage/log-recycler.ts';
import { checkpointInMinority } from '../../replica/storage/minority-checkpoints.ts';
import { PollScheduler } from '../../replica/follower/poll-scheduler.ts';
import { LocalProvisioner, type TenantDefaults } from '../../replica/creation/local-provisioner.ts';
import { copyStreamOp, serveCopy } from '../../replica/storage/rebuild.ts';
import { ReplicaSet } from '../../replica/lifecycle/replica-set.ts';
import { ArchiveIds } from '../../replica/sites/archive-ids.ts';
import { SiteLease } from '../../replica/sites/site-lease.ts';
import { SiteSightings } from '../../replica/sites/site-sightings.ts';
import { SysTenant, type SysTenantOptions } from '../../replica/sys-tenant.ts';
import { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import type { TenantReplica } from '../../replica/tenant-replica.ts';
import { verifyReplicaOp } from '../../replica/verify/messages.ts';
import { LoneCalls, type NodeCalls } from '../../rpc/node-calls.ts';
import type { NodeLinks } from '../../rpc/node-links.ts';
import { SecretBox } from '../../rpc/secret-box.ts';
import { storeTenantCollation } from '../../sql/database-statements.ts';
import { tenantTokens } from '../../sql/libsql/tokens.ts';
import { createInitialUsers, readUser } from '../../sql/users.ts';
import { LoginLimiter } from '../../standby/network/login-limiter.ts';
import { SiteMoves } from '../../standby/site-moves.ts';
import { serveSysRead, sysReadOp } from '../../sys/remote-engine.ts';
import { serveSysCall } from '../../sys/sys-calls.ts';
import { sysClient } from '../../sys/sys-client.ts';
import { SysSession } from '../../sys/sys-session.ts';
import type { SysTables } from '../../sys/sys-tables.ts';
import type { TenantEngine } from '../../tenant/engine.ts';
import type { ClusterIdentity } from '../directory/cluster-identity.ts';
import { catalogueCalls } from './catalogue.ts';
import { ClusterComponents } from './cluster.ts';
import { WitnessProbes } from '../../ops/opening/witness-probes.ts';
import { ColdComponents } from './cold.ts';
import { FailoverComponents } from './failover.ts';
import { GroupComponents } from './groups.ts';
import type { ProcessHost } from './process-host.ts';
import { createTransfers } from './transfers.ts';
import { SiteComponents } from './site.ts';
import { composeRejoin } from './rejoin.ts';
import type { ServerConfig } from '../config/schema.ts';
import { firstSysPassword } from '../config/server-config.ts';
import { ServerSettings } from '../config/shared-settings.ts';
import type { DataDirectory } from '../directory/data-directory.ts';
import { BindingRecorder } from '../inherited-binding.ts';
import { watchForReplacement } from '../survivor/replacement-watch.ts';
import { setSysPassword } from '../security/sys-password.ts';
import { templateStager } from '../sqlite/template-copy.ts';

export interface TenantComponentsOptions {
  readonly config: ServerConfig;
  readonly directory: DataDirectory;
  readonly settings: TenantSettings;
  readonly version: string;
  /** Null on a standalone server. */
  readonly cluster: { readonly identity: ClusterIdentity; readonly links: NodeLinks } | null;
  readonly host: ProcessHost;
  /** Returns this server's current description. */
  readonly description: () => Pick<
    ServerDescription,
    'startTime' | 'sqlAddress' | 'peerAddress' | 'httpAddress'
  >;
}

/** How long one call of the sys store looks for its leader before its caller looks again. */
const sysFindMs = 1_000;

export class TenantComponents {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly replicas: ReplicaSet;
  readonly control: ClusterComponents;
  readonly site: SiteComponents;
  readonly settings: ServerSettings;
  readonly failover: FailoverComponents;
  readonly groups: GroupComponents;
  readonly cold: ColdComponents;
  /** The operations and reports of this server's own replicas. */
  readonly local: TenantHandlers;
  /** Null on a standalone server. */
  readonly columnstores: Columnstores | null;
  readonly transfers: Transfers;
  readonly tokens: ApiTokens;
  readonly events: EventLog;
  readonly #bindings = new BindingRecorder(() => this.registry.userTenants);
  readonly #options: TenantComponentsOptions;
  /** Uses the same key on every server of the cluster. */
  readonly box: SecretBox;
  readonly proxyKey: string;
  readonly #lease: SiteLease;
  readonly #ceiling: LeaseCeiling;
  readonly #rejoin: ReturnType<typeof composeRejoin>;
  readonly #rootLed = Promise.withResolvers<void>();
  readonly #opened = Promise.withResolvers<void>();
  readonly #stops: (() => void)[] = [];

  constructor(options: TenantComponentsOptions) {
    const { config, directory, settings, cluster } = options;
    const { nodeId: self, siteId } = directory;
    this.#options = options;
    this.settings = new ServerSettings(config, directory);
    const sysPassword = firstSysPassword(config);
    this.box = new SecretBox(directory.secretKey, nodeRandom);
    this.proxyKey = proxyKeyOf(cluster?.identity.secret ?? directory.httpToken);
    const calls: NodeCalls = cluster?.links ?? new LoneCalls(self);
    const askRoot = (op: string, body: object, timeoutMs: number): Promise<unknown> =>
      this.control.node.leaders.ask(sysTenantId, 'the root service', op, body, {
        findMs: Math.min(timeoutMs, sysFindMs),
        timeoutMs,
        repeatable: true,
      });
    this.#lease = new SiteLease({ ...options.host, askRoot });
    this.#ceiling = new LeaseCeiling({ ...options.host, directory: config.dataDirectory });
    const store = sysClient({
      local: () => this.replicas.sys?.store ?? null,
      remote: (body, timeoutMs) => this.#askSysStore(body, timeoutMs),
      box: this.box,
      clock: options.host.clock,
      onRoleRow: (before, after) => {
        for (const event of roleEvents(before, after)) this.events.record(event);
      },
    });
    this.host = {
      ...options.host,
      siteLease: this.#lease,
      catalogue: catalogueCalls(this.box, askRoot),
      sightings: new SiteSightings(options.host.clock, askRoot),
      groups: () => this.groups,
      cold: () => this.cold.local,
      dataDirectory: config.dataDirectory,
      takeovers: new TaskLimiter(takeoversAtOnceMax),
      returns: new TaskLimiter(returnsAtOnceMax),
      forkCopies: new TaskLimiter(1),
      checkLogins: new LoginLimiter(),
      siteMoves: new SiteMoves(),
      roleRetries: new RetryQueue(options.host.clock),
      settings,
      self,
      siteId,
      cluster: cluster === null ? null : this.#ports(cluster.links),
      durableEnds: new DurableEnds({ ...options.host, dataDirectory: config.dataDirectory }),
      sourceContacts: new SourceContacts({ ...options.host, dataDirectory: config.dataDirectory }),
      store,
      archiveIds: new ArchiveIds({ ...options.host, store }),
    };
    this.registry = new TenantRegistry(this.host);
    this.transfers = createTransfers(this);
    this.replicas = new ReplicaSet({
      host: this.host,
      registry: this.registry,
      openSys: ({ tenant, ...birth }) =>
        SysTenant.open({
          host: this.host,
          tenant,
          birth,
          box: this.box,
          createUsers: engine => createSysUsers(engine, sysPassword),
          replicasOpened: this.#opened.promise,
          continuesRun: () => this.cold.view.head !== null,
          work: parts => this.#leadRoot(parts),
        }),
    });
    const address = cluster?.identity.address ?? addressText(config.cluster);
    const { host, registry } = this;
    const columnstores =
      cluster &&
      new Columnstores({
        host,
        registry,
        links: cluster.links,
        node: () => this.control.node,
        address,
        settings: config.columnstore,
      });
    this.columnstores = columnstores;
    const stageTemplate = templateStager(host, registry, this.transfers.staging);
    this.local = new TenantHandlers({ host, registry, tokens: tenantTokens, columnstores, stageTemplate });
    this.events = new EventLog({ ...this.host, address, topology: () => this.control.node.topology });
    this.tokens = new ApiTokens({
      ...this.host,
      clusterId: siteId,
      path: join(directory.path, 'tokens.json'),
      calls,
      servers: async () => {
        const servers = (await this.control.node.freshTopology())?.servers ?? directory.cluster?.servers;
        return servers ?? [{ nodeId: self, address }];
      },
    });
    this.control = this.#makeControl(calls, address);
    const { node, operations } = this.control;
    this.groups = new GroupComponents({
      host: this.host,
      registry: this.registry,
      cluster: this.control,
      calls,
      servers: () => directory.cluster?.servers ?? [],
    });
    const changeGroup = (request: GroupRequest): Promise<GroupOutcome> =>
      this.groups.control().change(request);
    this.site = new SiteComponents({
      whileAwake: this.local.whileAwake,
      settings: this.settings,
      setSchedule: (...change) => this.control.jobs.scheduler().setSchedule(...change),
      newListing: () =>
        comparedTenants(this.cold.view, ids => operations.tenantsExcept(ids), new StandbyArchives(this.host)),
      serveCold: (request, peer) => this.cold.serveSite(request, peer),
      changeGroup,
      coldRoles: () => this.cold.roles,
      host: this.host,
      registry: this.registry,
      node,
      operations,
      calls,
      box: this.box,
      config,
      tokens: this.tokens,
      proxyKey: this.proxyKey,
      secretKey: directory.secretKey,
      clusterSecret: cluster?.identity.secret ?? null,
      record: event => this.events.record(event),
      autoFailover: () => this.failover.control(),
    });
    this.failover = new FailoverComponents({
      changeGroup,
      coldRoles: () => this.cold.roles,
      host: this.host,
      lease: this.#lease,
      node,
      operations,
      calls,
      box: this.box,
      site: () => this.site.control(),
      record: event => this.events.record(event),
    });
    this.cold = new ColdComponents({
      host,
      registry,
      node,
      calls,
      box: this.box,
      site: this.site,
      coolAfterMs: config.tenant.coolAfterMs,
      table: () => this.#sysTables().cold,
    });
    this.#rejoin = composeRejoin(this, calls);
    if (cluster !== null) {
      watchForReplacement(cluster.links, directory, host.onFatal);
      checkpointInMinority(cluster.links, registry, host.onFatal);
    }
    // These handlers stay until the links close, because the new leaders of a stopping server's tenants need
    // its sys tenant.
    calls.onRequest('sys.store', async body => serveSysCall(this.#sysTables(), this.box, body));
    calls.onRequest(sysReadOp, body => this.#serveSysRead(body));
    calls.onRequest(protectionProbeOp, () => Promise.resolve({}));
    calls.onRequest(guideOp, body => Promise.resolve(serveGuide(id => this.#replica(id), body)));
    calls.onRequest(recycleOp, body => serveRecycle(id => this.#replica(id), body));
    calls.onRequest(closedEndsOp, body => Promise.resolve(serveClosedEnds(this.registry, body)));
    this.#stops.push(
      calls.onRequest(verifyReplicaOp, body =>
        this.local.verifier.serveReplica(id => this.#replica(id), body),
      ),
      () => this.local.verifier.close(),
      ...(cluster === null ? [] : [this.#serveCopies(cluster.links)]),
    );
  }

  /** Opens the local sys replica, then the others. On a standalone server all are open when this resolves. */
  async open(): Promise<void> {
    const { directory } = this.#options;
    const { cluster, nodeId, siteId } = directory;
    const members = cluster === null ? [nodeId] : cluster.firstSysNodes;
    const first = {
      replicaId: 0,
      tenant: {
        id: sysTenantId,
        name: 'sys',
        incarnation: `sys-${siteId}`,
        createTime: wallMicros(0),
        pageBytes: 4096,
      },
      blockBytes: this.host.settings.blockBytes,
      priority: 0,
      birth: { members: [...members], learners: [] },
    };
    await this.local.restoreTests.scratch.removeLeftovers();
    await this.local.rewinds.removeLeftovers();
    await this.transfers.staging.clear();
    await this.#rejoin.removeLeftovers();
    await this.host.sourceContacts.load();
    await this.#ceiling.load();
    await this.host.durableEnds?.load();
    await this.replicas.openSys(members.includes(nodeId) ? first : null);
    await this.registry.openAll();
    this.#opened.resolve();
    this.control.start();
    this.#rejoin.start();
    this.#stops.push(reclaimColdLog(this.host, this.registry));
    const coldRead = this.cold.start().catch(this.host.onFatal);
    // A starting standalone server waits for the root service, so that it reports no tenant as missing.
    if (cluster === null)
      await Promise.all([coldRead, within(this.host.clock, admitWaitMs, this.#rootLed.promise)]);
  }

  async #leadRoot(parts: Parameters<SysTenantOptions['work']>[0]): Promise<{ stop(): Promise<void> }> {
    const stops: (() => Promise<void>)[] = [];
    const stop = async (): Promise<void> => void (await Promise.all(stops.map(each => each())));
    const leads = (): boolean => {
      const log = this.replicas.sys?.replica.log;
      return log?.state().proposalId === parts.epoch && log.holdsLease();
    };
    try {
      if (this.#options.directory.cluster?.formerNodes !== undefined)
        await forgetLostServers(new SysSession(parts.engine), this.host.self);
      stops.push(this.groups.lead(parts.engine));
      // The site's lease must not lapse while this server opens its replicas.
      stops.push(await this.failover.lead(parts.engine, leads));
      await parts.replicasOpened();
      stops.push(await this.site.lead(parts));
      stops.push(this.cold.lead(parts.store));
      const root = await this.control.onLead(parts);
      stops.push(() => root.stop());
      this.#rootLed.resolve();
      return { stop };
    } catch (error) {
      await stop();
      throw error;
    }
  }

  /** Starts to record leader changes and to store events. Returns the function that stops both. */
  startEvents(): () => Promise<void> {
    const { events, replicas, control } = this;
    events.record({
      module: 'SERVER',
      event: 'START',
      tenant: null,
      detail: { version: this.#options.version },
    });
    events.start();
    const takeChanged = replicas.changes();
    const stopWatching = watchLeaderChanges({
      ...this.host,
      leaders: () => [...takeChanged()].map(id => [id, replicas.find(id)?.state().leader]),
      topology: () => control.node.topology,
      record: (event, time) => events.record(event, time),
    });
    return () => {
      stopWatching();
      return events.stop();
    };
  }

  async close(): Promise<void> {
    this.#opened.resolve();
    this.site.stop();
    this.cold.stop();
    this.control.stop();
    await Promise.all([
      this.control.jobs.stop(),
      this.local.restoreTests.scratch.close(),
      this.local.rewinds.close(),
      this.#rejoin.close(),
      this.columnstores?.close(),
    ]);
    for (const stop of this.#stops) stop();
    await this.replicas.close();
    await this.host.durableEnds?.close();
    this.#lease.stop();
    await this.transfers.staging.clear();
  }

  #makeControl(calls: NodeCalls, address: string): ClusterComponents {
    const { config, directory, cluster, version, host } = this.#options;
    return new ClusterComponents({
      self: directory.nodeId,
      clusterId: directory.siteId,
      clusterName: config.clusterName,
      calls,
      replicas: this.replicas,
      setSysPassword: password => setSysPassword(this.replicas, password, nodeRandom),
      works: new LocalProvisioner({
        staging: this.transfers.staging,
        host: this.host,
        registry: this.registry,
        createUsers: makeUsers,
      }),
      local: this.local,
      jobs: config.jobs,
      configuration: this.settings,
      site: () => this.site.control(),
      raiseDefaults: planOnly => this.site.defaults.raise(planOnly),
      autoFailover: () => this.failover.control(),
      groups: () => this.groups.control(),
      probes: new WitnessProbes(this.host),
      tokens: this.tokens,
      events: this.events,
      sysIncarnation: `sys-${directory.siteId}`,
      load: host.load,
      budget: host.pool.budget,
      clock: host.clock,
      random: host.random,
      logger: host.logger,
      box: this.box,
      proxyKey: this.proxyKey,
      joinKey: cluster === null ? null : { secret: cluster.identity.secret, key: directory.secretKey },
      description: () => ({
        nodeId: directory.nodeId,
        address,
        zone: config.zone,
        region: config.region,
        version,
        ...this.#options.description(),
      }),
      freeBytes: () => host.disk.freeBytes(directory.path),
      known: {
        servers: directory.cluster?.servers ?? [],
        sysNodes: directory.cluster?.sysNodes ?? [],
        firstSysNodes: directory.cluster?.firstSysNodes ?? [directory.nodeId],
        arbitration: directory.cluster?.arbitration ?? null,
      },
      onServers: async (servers, sysNodes, arbitration) => {
        if (cluster === null) return;
        cluster.links.setNodes(nodesOf(servers, arbitration));
        await directory.remember(servers, sysNodes, arbitration);
      },
      onTopology: topology => {
        this.columnstores?.follow(topology);
        this.#bindings.follow(topology).catch(host.onFatal);
      },
      version,
      leaseMs: config.palf.leaseMs,
      blockBytes: config.log.blockBytes,
      pageBytes: config.tenant.pageBytes,
      collation: config.tenant.collation ?? undefined,
      reached: host.reached,
      onFatal: host.onFatal,
    });
  }

  #ports(links: NodeLinks): ClusterPorts {
    const { leaseMs, renewMs, canvassMs, quiescence } = this.#options.config.palf;
    const { clock, logger, random } = this.#options.host;
    const timing = { leaseMs, renewMs, canvassMs, quiesceAfterMs: quiescence === 'on' ? leaseMs : null };
    const isConnected = (node: NodeId): boolean => links.connected(node);
    return {
      links,
      timing,
      isConnected,
      services: streamServices({
        clock,
        net: links,
        isConnected,
        boot: random.uuid(),
        ceiling: this.#ceiling,
        timing,
        logger,
      }),
      polls: new PollScheduler(clock),
      closedEnds: new ClosedEndRequests(links, clock),
      endpointsOf: node => this.control.node.endpointsOf(node),
      replicasOf: name => this.control.node.replicasOf(name),
    };
  }

  async #askSysStore(body: object, timeoutMs: number): Promise<unknown> {
    const options = { findMs: Math.min(timeoutMs, sysFindMs), timeoutMs, repeatable: false };
    try {
      return await this.control.node.leaders.ask(sysTenantId, 'the root service', 'sys.store', body, options);
    } catch (error) {
      // Every release has this operation, but 0.1.0 and 0.2.0 report it as unknown while they start or stop.
      const isMissing = isObError(error, 'OBS_NODE_BAD_REQUEST') && error.message.includes("'sys.store'");
      throw isMissing ? this.#sysElsewhere() : error;
    }
  }

  #sysTables(): SysTables {
    const store = this.replicas.sys?.store ?? null;
    if (store === null) throw this.#sysElsewhere();
    return store;
  }

  async #serveSysRead(body: unknown): Promise<unknown> {
    const { sys } = this.replicas;
    if (sys === null || !sys.replica.leads) throw this.#sysElsewhere();
    return serveSysRead(sys.replica.engine, this.box, body);
  }

  #sysElsewhere(): ObError {
    const { self } = this.host;
    const leader = this.control.node.leaders.leaderOf(sysTenantId);
    const node = leader === self ? null : leader;
    return new ObError('OBS_CLUSTER_NOT_LEADER', { what: 'the root service', self, node });
  }

  #replica(id: TenantId): TenantReplica | undefined {
    if (id === sysTenantId) return this.replicas.sys?.replica;
    return this.registry.replica(id)?.userTenant?.replica;
  }

  #serveCopies(links: NodeLinks): () => void {
    return links.onStream(copyStreamOp, (body, from, sink) =>
      serveCopy(
        id => {
          const replica = this.#replica(id);
          if (replica === undefined) return undefined;
          const { engine, log, tenant } = replica;
          return { engine, log, incarnation: tenant.incarnation };
        },
        this.host.clock,
        body,
        from,
        sink,
      ),
    );
  }
}

/** Lists the nodes for the links: the servers, any arbiter, and former arbiters that may yet have to vote. */
export function nodesOf(servers: readonly ClusterServer[], arbitration: ArbitrationSettings | null) {
  const { arbiter, replaced } = arbitration ?? noArbitration;
  return [...servers, ...(arbiter === null ? [] : [arbiter]), ...replaced].map(({ nodeId, address }) => ({
    id: nodeId,
    address: must(parseAddress(address), 'the address of a server'),
  }));
}

async function createSysUsers(engine: TenantEngine, password: string): Promise<void> {
  if (await hasUsers(engine)) return;
  await makeUsers(engine, password);
  // From here on a log that vanishes is missed, not begun anew.
  await engine.checkpoint();
}

async function hasUsers(engine: TenantEngine): Promise<boolean> {
  try {
    return (await readUser(engine, 'root')) !== undefined;
  } catch (error) {
    if (isObError(error, 'OBS_SQL_NO_SUCH_TABLE')) return false;
    throw error;
  }
}

async function makeUsers(
  engine: TenantEngine,
  password: string,
  defaults: TenantDefaults = {},
): Promise<void> {
  if (defaults.collation !== undefined) await storeTenantCollation(engine, defaults.collation);
  const session = engine.openSession({ internal: true });
  try {
    await createInitialUsers(session, password, nodeRandom, defaults.isAdopted);
  } finally {
    await session.close();
  }
}
