/**
 * Wires the components behind a server's listeners: the tenant host, the tenant registry, the sys tenant's
 * replica, the root service and the operations. A standalone server runs the same code as a cluster with one
 * member.
 */

import { isRoleCommand } from '../../api/cluster/event-types.ts';
import { join } from 'node:path';
import type { GroupOutcome } from '../../api/site/group-types.ts';
import { addressText, parseAddress } from '../../base/address.ts';
import { must } from '../../base/assert.ts';
import { admitWaitMs } from '../../base/limits.ts';
import type { LogState } from '../../base/log-access.ts';
import { type MonoMs, sysTenantId, wallMicros } from '../../base/scalars.ts';
import { type ArbitrationSettings, noArbitration } from '../../cluster/arbitration.ts';
import type { ClusterServer } from '../../cluster/cluster-file.ts';
import { notRootLeader } from '../../cluster/not-leader.ts';
import { forgetLostServers } from '../../cluster/root/lost-servers.ts';
import type { ServerDescription } from '../../cluster/topology.ts';
import { Columnstores } from '../../columnstore/columnstores.ts';
import { proxyKeyOf } from '../../mysql/proxy-login.ts';
import { ApiTokens } from '../../ops/api-tokens.ts';
import { EventLog, type NewEvent } from '../../ops/events/event-log.ts';
import { watchLeaderChanges } from '../../ops/events/leader-changes.ts';
import { StopService } from '../../ops/role-change/stop-service.ts';
import { serveReplicaCalls } from '../../replica/call-handlers.ts';
import { sealedCalls } from '../../rpc/sealed-calls.ts';
import type { WorkerLoss } from '../../tenant/main/worker-pool.ts';
import type { GroupRequest } from '../../ops/group/group-control.ts';
import { TenantHandlers } from '../../ops/tenant-handlers.ts';
import type { Transfers } from '../../ops/transfer-routes.ts';
import { within } from '../../platform/clock.ts';
import { LeaseCeiling } from '../../logstream/lease-ceiling.ts';
import { nodeRandom } from '../../platform/random.ts';
import type { TenantHost, TenantSettings } from '../../replica/host.ts';
import { flushArchives } from '../../replica/lifecycle/final-flush.ts';
import { tenantStatuses } from '../../ops/cold/tenant-statuses.ts';
import { StandbyArchives } from '../../ops/cold/standby-archives.ts';
import { reclaimColdLog } from '../../replica/storage/cold-log.ts';
import { checkpointInMinority } from '../../replica/storage/minority-checkpoints.ts';
import { LocalProvisioner } from '../../replica/creation/local-provisioner.ts';
import { ReplicaSet } from '../../replica/lifecycle/replica-set.ts';
import { SysTenant, type RootTerm } from '../../replica/sys-tenant.ts';
import { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { LoneCalls, type NodeCalls } from '../../rpc/node-calls.ts';
import type { NodeLinks } from '../../rpc/node-links.ts';
import { SecretBox } from '../../rpc/secret-box.ts';
import { tenantTokens } from '../../sql/libsql/tokens.ts';
import { SysSession } from '../../sys/sys-session.ts';
import type { ClusterIdentity } from '../directory/cluster-identity.ts';
import { ClusterComponents } from './cluster.ts';
import { WitnessProbes } from '../../ops/opening/witness-probes.ts';
import { ColdComponents } from './cold.ts';
import { FailoverComponents } from './failover.ts';
import { createSysUsers, createUsers } from './first-users.ts';
import { GroupComponents } from './groups.ts';
import type { ProcessHost } from './process-host.ts';
import { Services, type StepDown } from './services.ts';
import { createHost } from './tenant-host.ts';
import { createTransfers } from './transfers.ts';
import { SiteComponents } from './site.ts';
import { pairedSiteClient } from './paired-site.ts';
import { composeRejoin } from './rejoin.ts';
import type { ServerConfig } from '../config/schema.ts';
import { firstSysPassword } from '../config/server-config.ts';
import { ServerSettings } from '../config/shared-settings.ts';
import type { DataDirectory } from '../directory/data-directory.ts';
import { BindingRecorder } from '../inherited-binding.ts';
import { planNewestUsers } from '../live-users.ts';
import { watchForReplacement } from '../survivor/replacement-watch.ts';
import { setSysPassword } from '../security/sys-password.ts';
import { templateStager } from '../sqlite/template-copy.ts';

export interface TenantComponentsOptions {
  readonly config: ServerConfig;
  readonly directory: DataDirectory;
  /** When this process locked the directory. */
  readonly lockedAt: MonoMs;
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

export class TenantComponents {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly replicas: ReplicaSet;
  readonly control: ClusterComponents;
  readonly site: SiteComponents;
  readonly settings: ServerSettings;
  readonly failover: FailoverComponents;
  readonly handover: StopService;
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
  readonly proxyKey: string;
  readonly #services: Services;
  readonly #ceiling: LeaseCeiling;
  readonly #rejoin: ReturnType<typeof composeRejoin>;
  readonly #rootLed = Promise.withResolvers<void>();
  readonly #opened = Promise.withResolvers<void>();
  #stopReclaiming: (() => void) | undefined;

  constructor(options: TenantComponentsOptions) {
    const { config, directory, cluster } = options;
    const { nodeId: self, siteId } = directory;
    this.#options = options;
    this.settings = new ServerSettings(config);
    const sysPassword = firstSysPassword(config);
    // Its key is the same on every server of the cluster.
    const box = new SecretBox(directory.secretKey, nodeRandom);
    this.proxyKey = proxyKeyOf(cluster?.identity.secret ?? directory.httpToken);
    const calls: NodeCalls = cluster === null ? new LoneCalls(self) : sealedCalls(cluster.links, self, box);
    this.#ceiling = new LeaseCeiling({ ...options.host, directory: config.dataDirectory });
    this.host = createHost(this, options, this.#ceiling);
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
          box,
          createUsers: engine => createSysUsers(engine, sysPassword),
          replicasOpened: this.#opened.promise,
          continuesUptimePeriod: () => this.cold.view.head !== null,
          work: term => this.#leadRoot(term),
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
    const templates = templateStager(host, registry, this.transfers.staging);
    this.local = new TenantHandlers({
      host,
      registry,
      tokens: tenantTokens,
      columnstores,
      ...templates,
      onBackup: run => this.control.jobs.addToHistory(run),
    });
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
    const notLeading = (): never => {
      throw notRootLeader(self, node.leaders);
    };
    const shared = {
      host,
      registry,
      node,
      operations,
      calls,
      box,
      record: (event: NewEvent): void => this.events.record(event),
      changeGroup: (request: GroupRequest): Promise<GroupOutcome> => this.groups.control().change(request),
      coldRoles: (): ColdComponents['roles'] => this.cold.roles,
    };
    this.groups = new GroupComponents({
      ...shared,
      cluster: this.control,
      servers: () => directory.cluster?.servers ?? [],
    });
    this.site = new SiteComponents({
      ...shared,
      config,
      whileAwake: this.local.whileAwake,
      settings: this.settings,
      tokens: this.tokens,
      proxyKey: this.proxyKey,
      secretKey: directory.secretKey,
      clusterSecret: cluster?.identity.secret ?? null,
      setSchedule: (...change) => this.control.jobs.scheduler().setSchedule(...change),
      newStatuses: () => tenantStatuses(this.cold.view, operations, new StandbyArchives(host)),
      autoFailover: () => this.failover.control(),
    });
    this.failover = new FailoverComponents({
      ...shared,
      replicas: this.replicas,
      site: () => this.site.control(),
      isDiskStuck: () => this.isDiskStuck,
      startedSite: () => this.site.started,
    });
    this.cold = new ColdComponents({
      ...shared,
      site: this.site,
      policy: config.tenant,
      address,
      table: () => (this.replicas.sys?.store ?? notLeading()).cold,
    });
    this.handover = new StopService({
      ...shared,
      site: this.site,
      newClient: () => pairedSiteClient(host, () => true),
    });
    this.#rejoin = composeRejoin(this, calls);
    const stopReplicaCalls = serveReplicaCalls({
      ...shared,
      replicas: this.replicas,
      links: cluster?.links ?? null,
      verifier: this.local.verifier,
      notLeading,
    });
    this.#services = new Services([
      this.groups,
      // `failover` leads before `site`, which waits until this server has opened its replicas. That can take
      // minutes, in which the site lease would expire if `failover` had not begun to renew it.
      this.failover,
      this.site,
      // `cold` leads after `site`, because it uses that service's connections to the paired sites.
      this.cold,
      // `control` leads after the services above, because operations can reach them as soon as it does.
      this.control,
      this.#rejoin,
      { stop: stopReplicaCalls },
    ]);
    if (cluster !== null) {
      watchForReplacement(cluster.links, directory, host.onFatal);
      checkpointInMinority(cluster.links, registry, host.onFatal);
    }
  }

  /** Whether a log write has been pending for a whole leader lease. */
  get isDiskStuck(): boolean {
    return this.#stuckLogs.length > 0;
  }

  /** As `isDiskStuck`, but not for lack of space. A full disk still serves reads and commands. */
  get isDiskHung(): boolean {
    return this.#stuckLogs.some(({ noRoom }) => noRoom === null);
  }

  get #stuckLogs(): LogState[] {
    const logs = [this.replicas.sys?.replica.log, ...this.registry.userTenants.map(({ log }) => log)];
    return logs.flatMap(log => log?.state() ?? []).filter(({ isStuck }) => isStuck);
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
    this.#stopReclaiming = reclaimColdLog(this.host, this.registry);
    const coldRead = this.cold.start().catch(this.host.onFatal);
    // A starting standalone server waits for the root service, so that it reports no tenant as missing.
    if (cluster === null)
      await Promise.all([coldRead, within(this.host.clock, admitWaitMs, this.#rootLed.promise)]);
  }

  async #leadRoot(term: RootTerm): Promise<{ stop: StepDown }> {
    if (this.#options.directory.cluster?.formerNodes !== undefined)
      await forgetLostServers(new SysSession(term.engine), this.host.self);
    const stop = await this.#services.lead(term);
    this.#rootLed.resolve();
    return { stop };
  }

  /** Stores an audit record. The paired sites learn of those that concern their roles too. */
  audit(event: NewEvent): void {
    this.events.record(event);
    if (isRoleCommand(event.event)) this.site.tellCommand(event);
  }

  workerLost({ culprit, tenants: reopened, ...loss }: WorkerLoss): void {
    const detail = { ...loss, reopened };
    this.host.logger.warn({ tenant: culprit, ...detail }, 'a worker process has ended; its tenants reopen');
    this.events.record({ module: 'SERVER', event: 'WORKER_LOST', tenant: culprit, detail });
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

  /** Completes the archives before a clean stop. Call it after disconnecting the clients. */
  async flush(): Promise<void> {
    await Promise.all([flushArchives(this.registry, this.host.logger), this.site.flushCatalogue()]);
  }

  async close(): Promise<void> {
    this.#opened.resolve();
    await Promise.all([
      this.#services.stop(),
      this.local.restoreTests.scratch.close(),
      this.local.rewinds.close(),
      this.columnstores?.close(),
    ]);
    this.local.verifier.close();
    this.#stopReclaiming?.();
    await this.replicas.close();
    await this.host.durableEnds?.close();
    this.host.siteLease.stop();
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
        createUsers,
        planEdit: planNewestUsers({
          host: this.host,
          calls,
          control: () => this.control,
          whileAwake: this.local.whileAwake,
        }),
      }),
      local: this.local,
      jobs: config.jobs,
      configuration: this.settings,
      site: () => this.site.control(),
      news: () => this.site.news(),
      findings: () => this.#services.findings(),
      autoFailover: () => this.failover.control(),
      groups: () => this.groups.control(),
      moving: () => this.site.moves().moving,
      moves: () => this.site.moves().operations,
      probes: new WitnessProbes(this.host),
      tokens: this.tokens,
      proxyFile: { disk: host.disk, path: `${directory.path}/known-proxies` },
      events: this.events,
      sysIncarnation: `sys-${directory.siteId}`,
      load: host.load,
      budget: host.pool.budget,
      clock: host.clock,
      random: host.random,
      logger: host.logger,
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
}

/** Lists the nodes for the links: the servers, any arbiter, and former arbiters that may yet have to vote. */
export function nodesOf(servers: readonly ClusterServer[], arbitration: ArbitrationSettings | null) {
  const { arbiter, replaced } = arbitration ?? noArbitration;
  return [...servers, ...(arbiter === null ? [] : [arbiter]), ...replaced].map(({ nodeId, address }) => ({
    id: nodeId,
    address: must(parseAddress(address), 'the address of a server'),
  }));
}
