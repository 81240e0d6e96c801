/** Connects the parts of cold tenants to the sys tenant, to the other servers and to paired sites. */
import { z } from 'zod';
import type { SiteFinding } from '../../api/site/site-types.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { storePreflightMs, storePreflightRequestMs } from '../../base/limits.ts';
import { lsn, type NodeId, scn, sysTenantId, type TenantId, wallMicros } from '../../base/scalars.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import { sitePollPageOf } from '../../ops/cold/site-poll.ts';
import { ColdKeeper } from '../../ops/cold/keeper.ts';
import { LocalColdTenants } from '../../ops/cold/local-tenants.ts';
import { coldVoters } from '../../ops/cold/placement.ts';
import { Vouching } from '../../ops/cold/vouching.ts';
import { ColdArchives } from '../../ops/role-change/cold-archives.ts';
import { ColdRoles, coolingRequest, handoverRequest } from '../../ops/role-change/cold-roles.ts';
import { stuckFindings } from '../../ops/stuck-findings.ts';
import { Periodic } from '../../platform/periodic.ts';
import { housekeepingMs, onTick } from '../../platform/tick.ts';
import { Cooler } from '../../replica/cold/cooler.ts';
import { FailureLog } from '../../platform/failure-log.ts';
import { CoolingSweep } from '../../replica/cold/cooling-sweep.ts';
import { coldCallMs, coldPollMs, scrubPollMs } from '../../replica/cold/limits.ts';
import { ColdScrub } from '../../replica/cold/scrub.ts';
import { ColdView } from '../../replica/cold/view.ts';
import { type CoolingPolicy, dueAfterMs, hasWarmSet, type Visit } from '../../replica/cold/warm-set.ts';
import { lackOfRoom } from '../../replica/disk-room.ts';
import type { TenantHost } from '../../replica/host.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import { recoveryFromNow } from '../../replica/put-off.ts';
import { openHostStore } from '../../replica/sites/host-store.ts';
import type { RootTerm } from '../../replica/sys-tenant.ts';
import { parseBody } from '../../rpc/node-body.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import type { PeerIdentity } from '../../standby/network/peer-tenant.ts';
import type { ColdPage } from '../../sys/cold-record.ts';
import type { ColdTable } from '../../sys/cold-table.ts';
import { EncryptedCalls, type Send, toLeader, toServer } from './encrypted-calls.ts';
import { siteOps } from './paired-site.ts';
import type { Service, StepDown } from './services.ts';
import type { SiteComponents } from './site.ts';

export interface ColdComponentsOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly node: ClusterNode;
  readonly calls: NodeCalls;
  readonly box: SecretBox;
  readonly site: SiteComponents;
  readonly policy: CoolingPolicy;
  /** Throws OBS_CLUSTER_NOT_LEADER unless this server leads the sys tenant. */
  readonly table: () => ColdTable;
}

const storeTiming = { requestMs: storePreflightRequestMs, operationMs: storePreflightMs };
const whole = z.int().min(0);
const text = z.string().max(128);
const changesBody = z.tuple([whole, z.string().nullable()]);
const siteRequest = z.discriminatedUnion('kind', [
  // A site poll, under its released wire name.
  z.object({ kind: z.literal('beat'), after: whole }),
  z.object({ kind: z.literal('routes'), name: text, message: z.unknown() }),
  z.object({
    kind: z.literal('cool'),
    name: text,
    incarnation: text,
    epoch: whole,
    end: z.object({ lsn: whole.transform(lsn), scn: whole.transform(scn), checksum: whole }),
    token: z.string().max(64).nullable(),
    archived: z
      .object({
        location: z.string().max(2048),
        lastBackupTime: whole.transform(wallMicros).nullable(),
        restorableFromScn: whole.transform(scn).nullable(),
        purgeableFromScn: whole.transform(scn).nullish(),
      })
      .optional(),
    owes: z.object({ archive: z.literal(true) }).optional(),
  }),
  coolingRequest,
  handoverRequest,
]);

export class ColdComponents implements Service {
  readonly view: ColdView;
  readonly local: LocalColdTenants;
  /** Whether this server has just started, and work for its cold replicas should wait. */
  readonly isRecovering: () => boolean;
  /** The config server sets this. It takes a paired site's routes of a tenant, and returns this site's. */
  exchangeRoutes: ((id: TenantId, message: unknown) => object) | null = null;
  /** Null unless this server leads the root service, and tenants become cold. */
  roles: ColdRoles | null = null;
  readonly #options: ColdComponentsOptions;
  readonly #encrypted: EncryptedCalls;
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
    const view = new ColdView({
      clock,
      read: after => this.#changes(after),
      onRefresh: changed => this.#review(changed),
    });
    this.view = view;
    const topology = () => node.topology;
    const isEnabled = policy.coolAfterMs > 0;
    const isRecovering = recoveryFromNow(host, () => !isEnabled || view.head !== null);
    this.isRecovering = isRecovering;
    this.local = new LocalColdTenants({ host, registry, view, topology, isEnabled, isRecovering });
    const votersOf = (id: TenantId) => coldVoters(node.topology, id);
    const encrypted = new EncryptedCalls(options.box);
    this.#encrypted = encrypted;
    const server = (to: NodeId): Send => toServer(calls, to, coldCallMs);
    const root = this.#leaderOf(sysTenantId);
    this.#vouching = new Vouching({
      host,
      registry,
      votersOf,
      ask: (to, periods) => encrypted.ask(server(to), 'cold.vouch', periods),
    });
    this.#cooler = new Cooler({
      ...options,
      view,
      votersOf,
      propose: intent => encrypted.ask(root, 'cold.propose', intent),
      settle: (entry, outcome) => encrypted.ask(root, `cold.${outcome}`, entry),
      askReplica: (to, request) => encrypted.ask(server(to), 'cold.replica', request),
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
  }

  registerCalls(calls: NodeCalls): void {
    const { registry, table } = this.#options;
    const encrypted = this.#encrypted;
    const mustLeadRoot = (): void => void this.#options.site.control();
    // The records hold no secrets, and are too many to encrypt.
    calls.onRequest('cold.changes', async body => table().changes(...parseBody(changesBody, body)));
    encrypted.serve(calls, 'cold.propose', async intent => table().propose(intent));
    encrypted.serve(calls, 'cold.confirm', async entry => table().confirm([entry]));
    encrypted.serve(calls, 'cold.release', async entry => table().release([entry]));
    encrypted.serve(calls, 'cold.replica', request => this.#cooler.serveReplica(request));
    encrypted.serve(calls, 'cold.standby', ([site, request]) => this.#cooler.serveStandby(site, request));
    encrypted.serve(calls, 'cold.primary', ([site, name]) => this.#cooler.coolForHandover(site, name));
    encrypted.serve(calls, 'cold.visits', async () => this.#sweep.visits());
    encrypted.serve(calls, 'cold.vouch', periods => this.#vouching.vouch(periods));
    encrypted.serve(calls, 'cold.fence', async ([id, claim]) => {
      // The tenant may still be waking and miss this call. The root service repeats it until the role row
      // shows the fence.
      registry.want(id, 'owed');
      const sign = { ...claim, address: null, certainty: 'claimed', openings: [] } as const;
      registry.replica(id)?.userTenant?.role.epochSeen(sign);
    });
    encrypted.serve(calls, 'cold.poll', () => this.#poll());
    encrypted.serve(calls, 'cold.give', async ([site, request]) => {
      mustLeadRoot();
      return this.roles?.give(site, request);
    });
    encrypted.serve(calls, 'cold.site', async ([site, request]) => {
      mustLeadRoot();
      return this.#keeper?.askSite(site, request);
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
      fence: (id, claim) => this.#encrypted.ask(this.#leaderOf(id), 'cold.fence', [id, claim]),
      publish: () => site.tellServers(send => this.#encrypted.ask(send, 'cold.poll', null)),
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
    return this.#encrypted.ask(this.#leaderOf(sysTenantId), 'cold.site', [site, request]);
  }

  /** Answers a paired site. Throws OBS_PEER_BAD_REQUEST. */
  async serveSite(body: unknown, peer: PeerIdentity): Promise<unknown> {
    const { node, site } = this.#options;
    const request = siteRequest.safeParse(body).data;
    if (request === undefined || !(await site.isPaired(peer.user)))
      throw new ObError('OBS_PEER_BAD_REQUEST', {
        what: 'the request about cold tenants is malformed, or its credential was revoked',
      });
    if (request.kind === 'beat')
      return sitePollPageOf(await this.#changes(request.after, peer.site), peer.site);
    if (request.kind === 'hand-over')
      return this.#encrypted.ask(this.#leaderOf(sysTenantId), 'cold.give', [peer.site, request]);
    const id = await node.tenantId(request.name);
    if (id === sysTenantId) return false;
    if (request.kind === 'routes') return this.exchangeRoutes?.(id, request.message) ?? { links: [] };
    if (request.kind === 'cool-primary')
      return this.#encrypted.ask(this.#leaderOf(id), 'cold.primary', [peer.site, request.name]);
    return this.#encrypted.ask(this.#leaderOf(id), 'cold.standby', [peer.site, request]);
  }

  async #visitsElsewhere(): Promise<Visit[]> {
    const { host, node, calls } = this.#options;
    const asks = (node.topology?.servers ?? [])
      .filter(({ nodeId, status }) => nodeId !== host.self && status === 'ACTIVE')
      .map(({ nodeId }) => this.#encrypted.ask(toServer(calls, nodeId, coldCallMs), 'cold.visits', null))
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

  #changes(after: number, peer: string | null = null): Promise<ColdPage> {
    return this.#leaderOf(sysTenantId)('cold.changes', [after, peer]) as Promise<ColdPage>;
  }

  #leaderOf(id: TenantId): Send {
    return toLeader(this.#options.node, id, { findMs: coldPollMs, timeoutMs: coldCallMs });
  }
}
