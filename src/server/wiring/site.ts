/**
 * Connects the site-wide operations to the root service, to archives and to paired sites. A paired site logs
 * in to the name `sys` to list this site's tenants, and so does the holder of an invitation to use it. That
 * name gives them nothing else: the sys tenant's log and pages are never served.
 */
import { createHmac } from 'node:crypto';
import { z } from 'zod';
import type { ServerOperations } from '../../api/operations.ts';
import type { SiteAccess } from '../../api/proxy/proxy-access.ts';
import type { SiteFinding } from '../../api/site/site-types.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import { keyPartText, tenantsPrefix } from '../../archive/layout.ts';
import { listAll } from '../../archive/store/listing.ts';
import { addressText, splitAddresses } from '../../base/address.ts';
import { failureOf, isSurvivable, ObError } from '../../base/errors.ts';
import { storePreflightMs, storePreflightRequestMs } from '../../base/limits.ts';
import { type NodeId, roleEpoch } from '../../base/scalars.ts';
import { isSilence, wasReset } from '../../base/silence.ts';
import { notRootLeader } from '../../cluster/not-leader.ts';
import { isReaderUser } from '../../codec/pinned-user.ts';
import { scramIterationsMin, type ScramVerifier } from '../../codec/scram.ts';
import type { ClusterNode } from '../../cluster/cluster-node.ts';
import type { ApiTokens } from '../../ops/api-tokens.ts';
import { opsCalls } from '../../ops/calls.ts';
import { serveCatalogueCalls } from '../../ops/catalogue/call-handlers.ts';
import { serveColdSite } from '../../ops/cold/site-requests.ts';
import { siteRecordOf } from '../../ops/config-server/records-core.ts';
import type { NewEvent } from '../../ops/events/event-log.ts';
import type { Moves } from '../../ops/move/moves.ts';
import { ArchiveKeeper } from '../../ops/site/archives/archive-keeper.ts';
import { serveSiteCalls } from '../../ops/site/call-handlers.ts';
import { isSiteUser, SiteVerifiers, userOf } from '../../ops/site/pairing/credential.ts';
import { isInvitedUser } from '../../ops/site/pairing/invitation-text.ts';
import { KeyExchange } from '../../ops/site/pairing/key-exchange.ts';
import { invitationCallMs, movesMs, siteCallMs } from '../../ops/site/limits.ts';
import type { PairedSiteClient } from '../../ops/site/pairing/paired-site-client.ts';
import { PromotionDemand } from '../../ops/role-change/promotion-demand.ts';
import { PromotionQueue } from '../../ops/role-change/promotion-queue.ts';
import type { RemoteTenant } from '../../ops/site/reconcile/reconcile-core.ts';
import { SiteControl, type SitePorts } from '../../ops/site/site-control.ts';
import { SiteNews } from '../../ops/site/pairing/site-news.ts';
import { SiteStore } from '../../ops/site/site-store.ts';
import { Periodic } from '../../platform/periodic.ts';
import { onTick } from '../../platform/tick.ts';
import type { TenantHost } from '../../replica/host.ts';
import { acceptHostStore, openHostStore, storeOpener } from '../../replica/sites/host-store.ts';
import { PeerLink } from '../../replica/leader/peer-link.ts';
import type { TenantRegistry } from '../../replica/lifecycle/tenant-registry.ts';
import type { WhileAwake } from '../../ops/while-awake.ts';
import type { RootTerm } from '../../replica/sys-tenant.ts';
import { type Route, toRoot, toServer } from '../../rpc/call-table.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { SecretBox } from '../../rpc/secret-box.ts';
import type { PeerDirectory, PeerIdentity, PeerTenant } from '../../standby/network/peer-tenant.ts';
import { SysSession } from '../../sys/sys-session.ts';
import { certifies } from '../network/advertised.ts';
import { userRestorer } from '../restored-users.ts';
import type { Certificates } from '../security/certificates.ts';
import { memberSettings } from '../config/member-settings.ts';
import type { ServerConfig } from '../config/schema.ts';
import type { ServerSettings } from '../config/shared-settings.ts';
import { sealForFleet } from '../security/fleet-keys.ts';
import { keepNotifyUrl } from '../joining/inherited-url.ts';
import { callInviter, redeemOp } from '../joining/invitation-call.ts';
import { readSharedKey, storeSecret } from '../joining/private-file.ts';
import { leadPromises } from './archive-promises.ts';
import { leadCatalogue, retentionMsOf } from './catalogue.ts';
import { leadMoves, moveAccessOf } from './moves.ts';
import { pairedSiteClient, requestListing, serveListing, siteOps } from './paired-site.ts';
import type { Service, StepDown } from './services.ts';

export interface SiteComponentsOptions {
  readonly host: TenantHost;
  readonly registry: TenantRegistry;
  readonly whileAwake: WhileAwake;
  readonly node: ClusterNode;
  readonly operations: ServerOperations;
  readonly calls: NodeCalls;
  readonly box: SecretBox;
  readonly config: ServerConfig;
  readonly settings: ServerSettings;
  readonly setSchedule: ServerOperations['scheduleJob'];
  /** The key of `box`, which is the same on every server of the cluster. */
  readonly secretKey: Uint8Array;
  readonly tokens: ApiTokens;
  readonly proxyKey: string;
  readonly clusterSecret: string | null;
  readonly record: (event: NewEvent) => void;
  readonly autoFailover: NonNullable<SitePorts['autoFailover']>;
  readonly changeGroup: SitePorts['changeGroup'];
  readonly coldRoles: SitePorts['coldRoles'];
  /** Called once for each leadership. */
  readonly newStatuses: () => SitePorts['statuses'];
}

const timing = { requestMs: storePreflightRequestMs, operationMs: storePreflightMs };

export class SiteComponents implements Service {
  /** The TLS keys that invitations pin. */
  readonly keys: KeyExchange;
  readonly demand: PromotionDemand;
  /** The composition root sets these before the peer port opens. */
  certificates: Pick<Certificates, 'sql' | 'http'> = { sql: null, http: null };
  readonly #options: SiteComponentsOptions;
  readonly #startedAt: number;
  /** Repeats the addresses of moved sites, for servers that have restarted. */
  readonly #moves: Periodic;
  #control: SiteControl | null = null;
  #client: PairedSiteClient | null = null;
  #news: SiteNews | null = null;
  #tenantMoves: Moves | null = null;

  constructor(options: SiteComponentsOptions) {
    const { host } = options;
    this.#options = options;
    this.#startedAt = host.clock.now();
    this.#moves = new Periodic(onTick(host.clock), movesMs, () => this.#publishMoves());
    this.keys = new KeyExchange({ ...options, stored: () => this.control().keyState });
    this.demand = new PromotionDemand(host.clock);
    serveSiteCalls({ ...options, redeemOp, introduceOp: siteOps.introduce }, this);
    serveCatalogueCalls(options, () => this.control().catalogue, userRestorer(host));
    opsCalls.serve(options.calls, {
      'move.access': ({ user }) => this.moves().accessOf(user) ?? null,
      'move.request': ({ user, request }) => this.moves().serve(user, request),
    });
  }

  async lead(term: RootTerm): Promise<StepDown> {
    const { engine, store: tables, replicasOpened, isRecovering } = term;
    // This service and the later ones act on what the replicas report, and would take unopened ones for lost.
    await replicasOpened();
    const retentionMs = await retentionMsOf(this.#options, engine);
    const { host, box, operations } = this.#options;
    const store = new SiteStore(new SysSession(engine), box, this.#options.config.archive.location);
    await store.load().catch(async (error: unknown) => {
      await store.close();
      throw error;
    });
    const client = pairedSiteClient(host, route =>
      [...store.state.pairings, ...(store.state.moves ?? [])].some(
        ({ from, secret }) => from === route.from && secret === route.secret,
      ),
    );
    const catalogue = leadCatalogue(this.#options, term, store, retentionMs, (from, secret, body) =>
      client.ask({ from, secret }, { op: siteOps.catalogue, body, timeoutMs: siteCallMs }),
    );
    const promises = leadPromises(host, tables.cold.promises, () => catalogue.archives.auditSoon());
    const archives = new ArchiveKeeper({
      ...host,
      site: store,
      sys: host.store,
      setUp: location => host.archiveIds.setUp(location, storeOpener(host, location, timing)),
      acceptIfHeld: (location, id) =>
        host.archiveIds.acceptIfHeld(location, id, storeOpener(host, location, timing)),
    });
    const news = new SiteNews({
      ...host,
      operations,
      record: this.#options.record,
      tenants: () => this.#options.node.topology?.tenants ?? [],
      pairings: () => store.state.pairings,
      send: (route, body) => client.ask(route, { op: siteOps.news, body, timeoutMs: siteCallMs }),
    });
    const ports = this.#ports(client, news);
    const control = new SiteControl({
      ...host,
      archives,
      catalogue,
      promises,
      store,
      operations,
      isRecovering,
      startedAt: this.#startedAt,
      ports,
    });
    const { disconnect } = ports;
    const moves = leadMoves(this.#options, {
      siteStore: store,
      catalogue,
      client,
      pin: () => ports.pin,
      disconnect,
    });
    promises.start(site => control.archiveAfter(site));
    this.#client = client;
    this.#news = news;
    this.#tenantMoves = moves;
    this.#control = control;
    this.#publishMoves();
    return async () => {
      this.#moves.stop();
      this.#control = null;
      this.#client = null;
      this.#news = null;
      this.#tenantMoves = null;
      moves.stop();
      control.stop();
      promises.stop();
      client.stop();
      await Promise.all([catalogue.close(), store.close()]);
    };
  }

  get started(): SiteControl | null {
    return this.#control;
  }

  findings(): readonly SiteFinding[] {
    return [...this.control().findings, ...this.moves().findings];
  }

  /**
   * At a shutdown, the root service's term ends only when the sys replica closes. This stops the reconciler
   * and the catalogue earlier, because they would otherwise act on tenants that are closing.
   */
  stop(): void {
    this.#tenantMoves?.stop();
    this.#control?.stop();
    this.#control?.catalogue.stop();
  }

  /** Before a clean stop. Does nothing unless this server leads the root service. */
  async flushCatalogue(): Promise<void> {
    await this.#control?.catalogue.flush();
  }

  /** Throws OBS_CLUSTER_NOT_LEADER unless this server leads the root service. */
  control(): SiteControl {
    return this.#control ?? this.#notLeading();
  }

  /** Throws as `control` does. */
  client(): PairedSiteClient {
    return this.#client ?? this.#notLeading();
  }

  /** Throws as `control` does. */
  news(): SiteNews {
    return this.#news ?? this.#notLeading();
  }

  /** Throws as `control` does. */
  moves(): Moves {
    return this.#tenantMoves ?? this.#notLeading();
  }

  /** Tells the paired sites who has asked for a role change. `event` is its audit record. */
  tellCommand({ event: operation, tenant, detail }: NewEvent): void {
    const telling = opsCalls.ask(this.#toRoot, 'site.tell', { kind: 'command', operation, tenant, detail });
    // The record at this site is the one that counts.
    failureOf(telling).catch(this.#options.host.onFatal);
  }

  #notLeading(): never {
    throw notRootLeader(this.#options.host.self, this.#options.node.leaders);
  }

  /** Undefined if the peer port needs a client certificate, which a proxy lacks. */
  proxyPin(): string | undefined {
    return this.#options.config.peer.tlsCaFile === null ? this.keys.pin : undefined;
  }

  /**
   * The response contains the proxy keys of other sites. It is encrypted with this site's proxy key, so that
   * a caller who has only an API token cannot read it.
   */
  async pairedSites(name: string, hash: string, known: readonly string[]): Promise<object> {
    const sites = await opsCalls.ask(this.#toRoot, 'site.pairedSites', { name, hash, known });
    return { sealed: sealForFleet(this.#options.proxyKey, JSON.stringify(sites)) };
  }

  /** Empty unless this server leads the root service. */
  get unready(): SiteControl['unready'] {
    return this.#control?.unready ?? [];
  }

  /** Whether `user` is a site credential that has not been revoked. A reader's is none. */
  async isPaired(user: string): Promise<boolean> {
    if (!isSiteUser(user)) return false;
    // A paired site's polls call this twice a second, so the leader skips the request to itself.
    if (this.#control !== null) return this.#control.secretOf(user) !== null;
    return (await this.#secretOf(user)) !== null;
  }

  /** Whether `user` belongs to a paired site, or to a move that has reached its switchover. */
  async mayChangeRoles(user: string): Promise<boolean> {
    return (await this.isPaired(user)) || (await moveAccessOf(this.#toRoot, user))?.changesRoles === true;
  }

  /** Lets paired sites log in to every tenant and list them, and the other site of a move to its tenant. */
  withPairedSites(directory: PeerDirectory): PeerDirectory {
    const verifiers = new SiteVerifiers();
    return {
      ...directory,
      find: name => (name === 'sys' ? this.#listingTenant() : directory.find(name)),
      verifier: async (name, user, loopback) => {
        if (name === 'sys' && isInvitedUser(user)) return this.#invitationVerifier(user);
        const secret = await this.#secretOf(user);
        if (secret !== null) return verifiers.of(secret);
        const move = await moveAccessOf(this.#toRoot, user);
        if (move !== null && (name === 'sys' || name === move.tenant)) return verifiers.of(move.secret);
        return name === 'sys' ? undefined : directory.verifier(name, user, loopback);
      },
    };
  }

  #publishMoves(): void {
    const moves = (this.#control?.pairings ?? []).flatMap(({ secret, from, former = [] }) =>
      secret === null || from === null || former.length === 0
        ? []
        : { user: userOf(secret), current: splitAddresses(from), former },
    );
    if (moves.length === 0) return;
    void this.tellServers(server => opsCalls.ask(server, 'site.moves', { moves }));
    this.#moves.start();
  }

  #servers(): NodeId[] {
    const { host, node } = this.#options;
    return node.topology?.servers.map(({ nodeId }) => nodeId) ?? [host.self];
  }

  #promotionQueue(): PromotionQueue {
    const { host, calls } = this.#options;
    return new PromotionQueue({
      ...host,
      servers: () => this.#servers(),
      poll: async (server, poll) => (await opsCalls.ask(toServer(calls, server), 'site.demand', poll)).names,
    });
  }

  /** Calls every server, and ignores those that fail. */
  async tellServers(call: (server: Route<'server'>) => Promise<unknown>): Promise<void> {
    const { calls } = this.#options;
    await Promise.allSettled(this.#servers().map(server => call(toServer(calls, server))));
  }

  async #secretOf(user: string): Promise<string | null> {
    if (!isSiteUser(user) && !isReaderUser(user)) return null;
    return (await opsCalls.ask(this.#toRoot, 'site.secret', { user })).secret;
  }

  async #invitationVerifier(user: string): Promise<ScramVerifier | undefined> {
    const stored = await opsCalls.ask(this.#toRoot, 'site.invitation', { user });
    if (stored === null) return undefined;
    return {
      salt: Buffer.from(stored.id),
      iterations: scramIterationsMin,
      storedKey: Buffer.from(stored.storedKey, 'hex'),
      serverKey: Buffer.from(stored.serverKey, 'hex'),
    };
  }

  #admit(op: string, request: unknown, { user, remoteAddress }: PeerIdentity): Promise<unknown> {
    const from = remoteAddress.slice(0, remoteAddress.lastIndexOf(':'));
    return opsCalls.ask(toRoot(this.#options.node.leaders), 'site.admit', { op, user, from, request });
  }

  readonly #toRoot: Route<'root'> = (...call) =>
    toRoot(this.#options.node.leaders)(...call).catch((error: unknown) => {
      if (!isSurvivable(error) || /^OBS_(PEER|FAILOVER)_/.test(error.code)) throw error;
      // A paired site is waiting for this response. It gets OBS_PEER_NOT_READY, because the original error
      // could make it conclude that this site is down or that its credential was revoked.
      const why = 'the root service is unavailable';
      throw new ObError('OBS_PEER_NOT_READY', { tenant: 'sys', why }, error);
    });

  #listingTenant(): PeerTenant {
    const refusal = (): ObError =>
      new ObError('OBS_PEER_BAD_REQUEST', { what: 'the sys tenant is not replicated' });
    const { siteId, settings } = this.#options.host;
    return {
      name: 'sys',
      incarnation: `sys-${siteId}`,
      log: null,
      state: () => ({
        role: 'PRIMARY',
        switchoverStatus: 'NORMAL',
        roleEpoch: roleEpoch(1),
        staleMicros: 0,
        pageBytes: settings.pageBytes,
        blockBytes: settings.blockBytes,
        sealed: null,
        archive: null,
      }),
      refusal,
      openSnapshot: () => Promise.reject(refusal()),
      control: (op, request, peer) => {
        const { user, site } = peer;
        if (op === siteOps.list)
          return serveListing(peer.cluster, request, () =>
            opsCalls.ask(this.#toRoot, 'site.listing', { user, site, request }),
          );
        if (op === siteOps.cold)
          return this.isPaired(user).then(isPaired =>
            serveColdSite(this.#options.node, site, isPaired, request),
          );
        if (op === siteOps.catalogue || op === siteOps.stop || op === siteOps.move)
          return opsCalls.ask(this.#toRoot, op, { user, request });
        if (op === siteOps.news) return opsCalls.ask(this.#toRoot, 'site.news', { user, request });
        if (op === siteOps.failover && isSiteUser(user))
          return opsCalls.ask(this.#toRoot, 'failover.peer', { user, request });
        if (op === redeemOp || op === siteOps.proxy || op === siteOps.introduce)
          return this.#admit(op, request, peer);
        return Promise.reject(refusal());
      },
      epochSeen: () => {},
      peerSeen: () => Promise.resolve(),
    };
  }

  #describeForProxy(): Omit<SiteAccess, 'id' | 'key'> {
    const { host, node, config } = this.#options;
    const { sql, http } = this.certificates;
    const record =
      node.topology && siteRecordOf(node.topology, host.clusterName, http === null ? 'http' : 'https');
    const sqlAddress = record?.servers.find(({ id }) => id === host.self)?.sqlAddress ?? null;
    const isShared =
      sql?.server.certificate === http?.server.certificate && config.sql.host === config.http.host;
    return {
      name: host.clusterName,
      addresses: host.advertise() ?? '',
      urls: [...(record?.configServers ?? [])],
      pin: this.proxyPin(),
      isCertified: isShared && certifies(sql, sqlAddress),
    };
  }

  #ports(client: PairedSiteClient, news: SiteNews): SitePorts {
    const { host, config, secretKey, clusterSecret, record } = this.#options;
    // This server's copy of the TLS keys may be older than the keys in the sys tenant. The leader of the root
    // service updates its copy first, so that it announces the current pin.
    const pin = (): string => {
      if (this.#control !== null) this.keys.use(this.#control.keyState);
      return this.keys.pin;
    };
    const { sharedKeyFile } = config.archive;
    return {
      name: host.clusterName,
      advertise: () => host.advertise(),
      retentionMs: config.jobs.retentionMs,
      notifyUrl: () => this.#options.settings.notifyUrl,
      ...(sharedKeyFile !== null && {
        sharedKey: { file: sharedKeyFile, read: () => readSharedKey(sharedKeyFile) },
      }),
      get pin() {
        return pin();
      },
      record,
      admitTenant: (...all) => this.moves().arrivals.admit(...all),
      autoFailover: this.#options.autoFailover,
      changeGroup: this.#options.changeGroup,
      coldRoles: this.#options.coldRoles,
      statuses: this.#options.newStatuses(),
      promotions: this.#promotionQueue(),
      tokens: this.#options.tokens,
      describeForProxy: () => this.#describeForProxy(),
      distributeKeys: state => this.keys.distribute(state),
      cluster: clusterSecret === null ? null : { secret: clusterSecret, settings: memberSettings(config) },
      accept: async invitation => {
        // The claim identifies this site to the inviter, which returns the same credential for a retry. It is
        // derived from the cluster's key, so that a new leader can finish an interrupted pairing.
        const claim = createHmac('sha256', secretKey)
          .update(`obstandby claim ${invitation.id}`)
          .digest('hex');
        const own = { tls: host.peerTls, advertise: host.advertise() };
        const response = z.object({
          secret: z.string(),
          archiveKey: z.object({ key: z.string() }).optional(),
          notifyUrl: z.string().optional(),
        });
        const request = {
          kind: invitation.kind === 'reader' ? 'reader' : 'site',
          claim,
          pin: pin(),
        } as const;
        const { secret, archiveKey, notifyUrl } = await callInviter(invitation, request, response, own);
        if (archiveKey !== undefined && sharedKeyFile !== null)
          await storeSecret(sharedKeyFile, archiveKey.key, 'archive');
        if (notifyUrl !== undefined) await keepNotifyUrl(config, notifyUrl);
        return secret;
      },
      requestListing: (from, secret, body) => requestListing(client, { from, secret }, body),
      requestProxyAccess: (from, secret, body) =>
        client.ask({ from, secret }, { op: siteOps.proxy, body, timeoutMs: invitationCallMs }),
      requestIntroduction: (from, secret, body) =>
        client.ask({ from, secret }, { op: siteOps.introduce, body, timeoutMs: invitationCallMs }),
      openArchive: (location, access) => openHostStore(host, location, access),
      listArchive: location => listArchive(host, location),
      checkArchive: async location => (await openHostStore(host, location, 'begin', timing)).close(),
      acceptArchive: location => acceptHostStore(host, location, timing),
      sourceOf: tenant => sourceOf(host, tenant),
      disconnect: user => {
        client.prune();
        return this.tellServers(server => opsCalls.ask(server, 'site.disconnect', { user }));
      },
      publishMoves: () => this.#publishMoves(),
      reports: {
        news,
        // A report needs no conditional write, so the probes of an archiver are skipped.
        openArchive: location => openHostStore(host, location, 'read', timing),
        publishNames: names => this.tellServers(server => opsCalls.ask(server, 'site.names', { names })),
      },
    };
  }
}

async function listArchive(host: TenantHost, location: string): Promise<RemoteTenant[]> {
  const store = await openHostStore(host, location, 'read', timing);
  try {
    await host.archiveIds.keep(location, store);
    return (await listAll(store, tenantsPrefix)).map(key => {
      const [name = '', incarnation = ''] = key.slice(tenantsPrefix.length).split('/').map(keyPartText);
      return { name, incarnation, role: null };
    });
  } finally {
    await store.close();
  }
}

/**
 * The probe's login has no address or epoch, so it does not affect roles or fencing. Any response shows that
 * the site is alive.
 */
async function sourceOf(
  host: TenantHost,
  { tenantId, name, incarnation }: TenantInfo,
): ReturnType<SitePorts['sourceOf']> {
  const route = (await host.store.startState(tenantId)).restoreSource?.service ?? null;
  if (route === null) return null;
  const probe = async (mayBeDying = true): Promise<ObError | null> => {
    try {
      const link = new PeerLink({ host, localTenant: name, incarnation }).unlisted();
      (await link.connect(route, roleEpoch(0), host.settings.probeMs)).close();
      return null;
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      if (mayBeDying && wasReset(error)) return probe(false);
      return isSilence(error) ? error : null;
    }
  };
  return { addresses: route.addresses.map(addressText).join(';'), probe };
}
