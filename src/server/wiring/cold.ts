/** Connects the parts of cold tenants to the sys tenant, to the other servers and to paired sites. */
import type { SiteFinding } from '../../api/site/site-types.ts';
import { isSurvivable } from '../../base/errors.ts';
import { storePreflightMs, storePreflightRequestMs } from '../../base/limits.ts';
import type { TenantId } from '../../base/scalars.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { opsCalls } from '../../ops/calls.ts';
import { serveColdCalls } from '../../ops/cold/call-handlers.ts';
import { ColdKeeper } from '../../ops/cold/keeper.ts';
import { LocalColdTenants } from '../../ops/cold/local-tenants.ts';
import { coldVoters } from '../../ops/cold/placement.ts';
import { Vouching } from '../../ops/cold/vouching.ts';
import { ColdArchives } from '../../ops/role-change/cold-archives.ts';
import { ColdRoles } from '../../ops/role-change/cold-roles.ts';
import { stuckFindings } from '../../ops/stuck-findings.ts';
import { Periodic } from '../../platform/periodic.ts';
import { housekeepingMs, onTick } from '../../platform/tick.ts';
import { Cooler } from '../../replica/cold/cooler.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { CoolingSweep } from '../../replica/cold/cooling-sweep.ts';
import { coldPollMs, scrubPollMs } from '../../replica/cold/limits.ts';
import { ColdScrub } from '../../replica/cold/scrub.ts';
import { ColdView } from '../../replica/cold/view.ts';
import { type CoolingPolicy, dueAfterMs, hasWarmSet, type Visit } from '../../replica/cold/warm-set.ts';
import { lackOfRoom } from '../../replica/disk-room.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { recoveryFromNow } from '../../replica/put-off.ts';
import { openHostStore } from '../../replica/sites/host-store.ts';
import type { RootTerm } from '../../replica/sys-tenant.ts';
import { toLeader, toRoot, toServer } from '../../rpc/call-table.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { ColdTable } from '../../sys/cold-table.ts';
import { siteOps } from './paired-site.ts';
import type { Service, StepDown } from './services.ts';
import type { SiteComponents } from './site.ts';

export interface ColdComponentsOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly node: ClusterNode;
  readonly calls: NodeCalls;
  readonly site: SiteComponents;
  readonly policy: CoolingPolicy;
  /** This server's cluster address. */
  readonly address: string;
  /** Throws OBS_CLUSTER_NOT_LEADER unless this server leads the sys tenant. */
  readonly table: () => ColdTable;
}

const storeTiming = { requestMs: storePreflightRequestMs, operationMs: storePreflightMs };

export class ColdComponents implements Service {
  readonly view: ColdView;
  readonly local: LocalColdTenants;
  /** Whether this server has just started, and work for its cold replicas should wait. */
  readonly isRecovering: () => boolean;
  /** Null unless this server leads the root service, and tenants become cold. */
  roles: ColdRoles | null = null;
  readonly #options: ColdComponentsOptions;
  readonly #failures: FailureLog;
  readonly #loops: readonly Periodic[];
  readonly #fileChecks: Periodic;
  readonly #vouching: Vouching;
  readonly #cooler: Cooler;
  readonly #sweep: CoolingSweep;
  #keeper: ColdKeeper | null = null;
  /** The replicas whose files have not been checked since the start. */
  readonly #unchecked = new Set<TenantId>();
  #isStarted = false;

  constructor(options: ColdComponentsOptions) {
    const { host, registry, node, calls, policy } = options;
    const { clock, onFatal } = host;
    this.#options = options;
    this.#failures = new FailureLog(host, 'cold tenants');
    const root = toRoot(node.leaders);
    const view = new ColdView({
      clock,
      read: after => opsCalls.ask(root, 'cold.changes', [after, null]),
      onRefresh: changed => this.#review(changed),
    });
    this.view = view;
    const topology = () => node.topology;
    const isEnabled = policy.coolAfterMs > 0;
    const isRecovering = recoveryFromNow(host, () => !isEnabled || view.head !== null);
    this.isRecovering = isRecovering;
    this.local = new LocalColdTenants({ host, registry, view, topology, isEnabled, isRecovering });
    const votersOf = (id: TenantId) => coldVoters(node.topology, id);
    this.#vouching = new Vouching({
      host,
      registry,
      votersOf,
      ask: (to, periods) => opsCalls.ask(toServer(calls, to), 'cold.vouch', periods),
    });
    this.#cooler = new Cooler({
      ...options,
      view,
      votersOf,
      propose: intent => opsCalls.ask(root, 'cold.propose', intent),
      settle: (entry, outcome) => opsCalls.ask(root, `cold.${outcome}`, entry),
      askReplica: (to, request) => opsCalls.ask(toServer(calls, to), 'cold.replica', request),
      askStandby: (site, request) => this.askSite(site, { kind: 'cool', ...request }),
      onCold: id => this.#review([id]),
    });
    this.#sweep = new CoolingSweep({
      ...options,
      // The topology also lists the sys tenant.
      warmTenants: () => (node.topology?.tenants.length ?? 1) - 1 - view.entries.size,
      visitsElsewhere: () => this.#visitsElsewhere(),
      cool: tenant => this.#cooler.cool(tenant),
    });
    const scrub = new ColdScrub(host, registry);
    this.#fileChecks = new Periodic(onTick(clock), null, () => this.#checkFiles(), onFatal);
    this.#loops = [
      new Periodic(onTick(clock), scrubPollMs, () => scrub.run(), onFatal),
      new Periodic(onTick(clock), coldPollMs, () => this.#poll(), onFatal),
      new Periodic(onTick(clock), housekeepingMs, () => this.#sweep.run(), onFatal),
    ];
    serveColdCalls({
      ...options,
      cooler: this.#cooler,
      sweep: this.#sweep,
      vouching: this.#vouching,
      poll: () => this.#poll(),
      leading: () => {
        options.site.control();
        return { roles: this.roles, keeper: this.#keeper };
      },
    });
  }

  /** Call once the local replicas are known. Resolves after the first attempt to read the records. */
  async start(): Promise<void> {
    this.#isStarted = true;
    if (this.#options.policy.coolAfterMs === 0) return this.#review([]);
    for (const loop of this.#loops) loop.start();
    await this.#poll();
    for (const id of this.#options.registry.ids()) this.#unchecked.add(id);
    this.#fileChecks.start({ runNow: true });
  }

  /**
   * Checks the files of the cold replicas after a start, because files are most often lost while a server is
   * down, and `status` must show that. No client waits for this check, since a wake or a role change makes
   * its own. It therefore waits for the recovery of the tenants in use. Resolves with when to continue.
   */
  async #checkFiles(): Promise<number | null> {
    for (const id of this.#unchecked) {
      if (!this.#isStarted) break;
      if (this.isRecovering()) return coldPollMs;
      this.#unchecked.delete(id);
      await this.#vouching.check(id);
    }
    return null;
  }

  stop(): void {
    this.#isStarted = false;
    for (const loop of [...this.#loops, this.#fileChecks]) loop.stop();
  }

  findings(): readonly SiteFinding[] {
    return [this.#keeper?.reviews, this.roles?.settlements].flatMap(work =>
      work ? stuckFindings(work) : [],
    );
  }

  /** Cold tenants have no leaders, so the root service polls the paired site and changes their roles. */
  lead({ store }: RootTerm): StepDown {
    const { cold: table } = store;
    const { host, node, site, policy } = this.#options;
    const control = site.control();
    const [topology, pairings] = [() => node.topology, () => control.pairings];
    if (policy.coolAfterMs === 0) return async () => {};
    const { view } = this;
    const keeper = new ColdKeeper({
      host,
      store,
      table,
      view,
      topology,
      pairings,
      client: site.client(),
      op: siteOps.cold,
      losses: () => control.catalogue.archives.losses,
      heedFailover: async notice => (await this.roles?.heedFailover(notice)) === true,
    });
    this.#keeper = keeper;
    this.roles = new ColdRoles({
      ...host,
      store,
      table,
      view,
      address: this.#options.address,
      askSite: (peer, request) => keeper.askSite(peer, request),
      idleAfterMs: hasWarmSet(policy) ? dueAfterMs(policy) : null,
      nextSitePoll: peer => keeper.nextSitePoll(peer),
      archives: new ColdArchives({
        ...host,
        store,
        defaultArchive: peer => control.archiveAfter(peer),
        optionsOf: incarnation => control.catalogue.destinations.optionsOf(incarnation),
        openStore: (location, access) => openHostStore(host, location, access, storeTiming),
      }),
      vouching: this.#vouching,
      votersOf: id => coldVoters(node.topology, id) ?? [],
      lackOfRoom: voters => lackOfRoom(host, voters),
      addressOf: peer =>
        pairings()
          .find(({ id }) => id === peer)
          ?.from?.replaceAll(',', ';') ?? null,
      fence: (id, claim) => opsCalls.ask(toLeader(node.leaders, id), 'cold.fence', [id, claim]),
      publish: () => site.tellServers(server => opsCalls.ask(server, 'cold.poll', null)),
      areKept: promises => host.siteLease.areKept(promises),
      hasLease: () => host.siteLease.isHeldAfterRenewal(),
    });
    return async () => {
      this.roles?.stop();
      this.roles = null;
      this.#keeper?.stop();
      this.#keeper = null;
    };
  }

  /** Sends a request to a paired site on the root service's connection, so it needs no login. */
  askSite(site: string, request: object): Promise<unknown> {
    return opsCalls.ask(toRoot(this.#options.node.leaders), 'cold.site', [site, request]);
  }

  async #visitsElsewhere(): Promise<Visit[]> {
    const { host, node, calls } = this.#options;
    const asks = (node.topology?.servers ?? [])
      .filter(({ nodeId, status }) => nodeId !== host.self && status === 'ACTIVE')
      .map(({ nodeId }) => opsCalls.ask(toServer(calls, nodeId), 'cold.visits', null))
      .map(visits => this.#failures.attempt('ask a server about its warm tenants', visits));
    return (await Promise.all(asks)).flatMap(visits => visits ?? []);
  }

  #review(changed: Iterable<TenantId>): void {
    if (this.#isStarted) this.local.review(changed);
  }

  async #poll(): Promise<void> {
    try {
      await this.view.refresh();
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      // At a start, the root service is not expected to respond yet.
      if (this.view.cursor > 0) this.#failures.note('read their records', error);
      this.#review([]);
    }
  }
}
