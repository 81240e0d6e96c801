/**
 * Wires the cluster components of a server: the cluster node, the router that forwards each operation to the
 * server that must run it, and the root service, which runs while this server leads the sys tenant.
 */
import type { LimitWarning } from '../../api/status/limit-warnings.ts';
import type { MoveOperations } from '../../api/site/move-operations.ts';
import type { AutoFailoverOperations } from '../../api/site/auto-failover-types.ts';
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import { ClusterNode, type ClusterNodeOptions } from '../../cluster/cluster-node.ts';
import { sealedJoinKey } from '../../cluster/join/join-service.ts';
import { ArbitrationStore } from '../../cluster/root/arbitration-store.ts';
import { RootService } from '../../cluster/root/root-service.ts';
import { sysRow } from '../../cluster/root/root-state.ts';
import { RootStore } from '../../cluster/root/root-store.ts';
import type { ApiTokens } from '../../ops/api-tokens.ts';
import { serveTenantCalls } from '../../ops/call-handlers.ts';
import type { EventLog } from '../../ops/events/event-log.ts';
import type { FleetService } from '../../ops/fleet/fleet-service.ts';
import type { GroupControl } from '../../ops/group/group-control.ts';
import { JobService, type JobSettings } from '../../ops/jobs/job-service.ts';
import { RootHandlers, type RootHandlersOptions } from '../../ops/root-handlers.ts';
import { type LocalOperations, Router } from '../../ops/router.ts';
import type { SiteControl } from '../../ops/site/site-control.ts';
import { ServerConditions, type ServerConditionsOptions } from '../../ops/server-conditions.ts';
import type { LoadShedder } from '../../platform/load-shedder.ts';
import type { Random } from '../../platform/random.ts';
import type { ResourceBudget } from '../../platform/resource-budget.ts';
import type { Provisioner } from '../../replica/creation/provisioner.ts';
import { SiteOpening } from '../../ops/opening/site-opening.ts';
import type { WitnessProbes } from '../../ops/opening/witness-probes.ts';
import type { RootTerm } from '../../replica/sys-tenant.ts';
import { SysSession } from '../../sys/sys-session.ts';
import { createFleetService } from './fleet.ts';
import type { Service, StepDown } from './services.ts';
import { ProxyList, type ProxyListOptions } from '../../ops/config-server/proxy-list.ts';

export interface ClusterComponentsOptions extends ClusterNodeOptions {
  readonly clusterId: string;
  readonly clusterName: string;
  readonly works: Provisioner;
  readonly local: LocalOperations;
  readonly jobs: JobSettings;
  readonly configuration: ServerConditionsOptions['configuration'];
  readonly site: () => SiteControl;
  readonly news: RootHandlersOptions['news'];
  readonly findings: RootHandlersOptions['findings'];
  readonly moving: RootHandlersOptions['moving'];
  readonly autoFailover: () => AutoFailoverOperations;
  readonly groups: () => GroupControl;
  readonly moves: () => MoveOperations;
  readonly probes: WitnessProbes;
  readonly tokens: ApiTokens;
  readonly proxyFile: Pick<ProxyListOptions, 'disk' | 'path'>;
  readonly events: EventLog;
  readonly sysIncarnation: string;
  readonly setSysPassword: (password: string) => Promise<void>;
  readonly budget?: ResourceBudget | undefined;
  readonly load?: LoadShedder | undefined;
  readonly random: Random;
  readonly proxyKey: string;
  /** The cluster key for joining servers, protected by the cluster secret. Null if no server can join. */
  readonly joinKey: { readonly secret: string; readonly key: Uint8Array } | null;
  readonly known: ClusterNodeOptions['known'] & {
    /** The sys tenant's nodes when the cluster was created. */
    readonly firstSysNodes: readonly NodeId[];
  };
  readonly version: string;
  /** The block size of new tenants. */
  readonly blockBytes: number;
  readonly pageBytes: number;
  readonly collation: string | undefined;
  readonly reached: (point: string) => void;
}

export class ClusterComponents implements Service {
  readonly node: ClusterNode;
  readonly operations: Router;
  readonly jobs: JobService;
  readonly fleets: FleetService;
  readonly proxies: ProxyList;
  /** Returns this server's warnings about limits and expiries that are near. Set once its listeners run. */
  limits: (() => readonly LimitWarning[]) | undefined;
  readonly #conditions: ServerConditions;
  readonly #options: ClusterComponentsOptions;
  /** The `SiteOpening` of this server's latest term as leader of the root service. Null before the first. */
  #opening: SiteOpening | null = null;

  constructor(options: ClusterComponentsOptions) {
    const { self, calls, replicas } = options;
    this.#options = options;
    this.node = new ClusterNode(options);
    serveTenantCalls(options);
    const servers = () => this.node.topology?.servers ?? [];
    const proxies = new ProxyList({ ...options, ...options.proxyFile, servers });
    this.proxies = proxies;
    this.fleets = createFleetService({ ...options, proxies, leaders: this.node.leaders });
    this.#conditions = new ServerConditions({ ...options, servers });
    this.operations = new Router({
      conditions: this.#conditions,
      proxies,
      limits: () => this.limits?.() ?? [],
      node: this.node,
      self,
      calls,
      replicas,
      local: options.local,
      root: () =>
        Object.assign(
          new RootHandlers(this.node.root(), {
            ...options,
            scheduler: () => this.jobs.scheduler(),
            opening: () => must(this.#opening, 'the opening of a root service'),
            templates: this.operations,
          }),
          { ...this.fleets.operations, ...options.site().catalogue.operations, ...options.moves() },
          options.groups().operations,
        ),
      wakeAtRoot: (name, stage) => this.node.root().tenants.wake(name, stage),
      tokens: options.tokens,
      events: options.events,
      proxyKey: options.proxyKey,
      clock: options.clock,
      logger: options.logger,
      freeBytes: options.freeBytes,
      random: options.random,
      clusterId: options.clusterId,
      clusterName: options.clusterName,
    });
    this.jobs = new JobService({
      ...options,
      settings: options.jobs,
      onDamage: tenant => options.news().tell({ kind: 'damage', tenant }),
      retentionMs: () => options.site().catalogue.windows.siteMs,
      keepMs: (tenant, ownMs) => options.site().catalogue.windows.keepMs(tenant, ownMs),
      address: () => options.description().address,
      leaders: this.node.leaders,
      operations: this.operations,
    });
  }

  /** Call once each local replica has been found, because this reports them. */
  start(): void {
    this.operations.reportReplicas();
    this.node.start();
    this.jobs.start();
    this.#conditions.start();
  }

  stop(): Promise<void> {
    this.#conditions.stop();
    this.node.stop();
    return this.jobs.stop();
  }

  async lead(term: RootTerm): Promise<StepDown> {
    const { clusterId, self, calls, clock, logger, random, known, description, joinKey } = this.#options;
    const session = new SysSession(term.engine);
    const store = new RootStore(session);
    const now = description();
    const servers = known.servers.map(server => ({ ...server, version: now.version }));
    const start = RootService.start({
      clusterId,
      self,
      epoch: term.epoch,
      store,
      arbitration: new ArbitrationStore(session),
      tenants: term.store,
      sys: sysRow(this.#options.sysIncarnation),
      calls,
      leaders: this.node.leaders,
      clock,
      logger,
      first: {
        servers: servers.length === 0 ? [now] : servers,
        sysReplicas: known.firstSysNodes.map(node => ({
          node,
          type: 'F',
        })),
      },
      version: this.#options.version,
      leaseMs: this.#options.leaseMs,
      clusterName: this.#options.clusterName,
      sealJoinKey: () => {
        if (joinKey === null) throw new ObError('OBS_CLUSTER_OF_ONE');
        return sealedJoinKey(joinKey.secret, clusterId, joinKey.key, random);
      },
      blockBytes: this.#options.blockBytes,
      reached: this.#options.reached,
      onFatal: this.#options.onFatal,
    });
    // A failed start is repeated while the term lasts. Each attempt opens a session, which must not leak.
    const root = await start.catch(async (error: unknown) => {
      await store.close();
      throw error;
    });
    const opening = new SiteOpening({
      ...this.#options,
      decisions: term.store.cold.decisions,
      tenants: () => this.operations.tenants(),
    });
    this.#opening = opening;
    this.node.lead(root);
    const stopJobs = await this.jobs.lead(
      () => new SysSession(term.engine),
      () => root.rootState.tenants,
      term.isRecovering,
    );
    opening.start();
    const stopFleets = this.fleets.lead(new SysSession(term.engine));
    return async () => {
      this.node.lead(null);
      opening.stop();
      await stopFleets();
      await stopJobs();
      await store.close();
    };
  }
}
