/**
 * Composition root of the server: the only place that creates platform objects and wires the layers.
 * Components open from the bottom up (data directory, cluster connections, workers, sys tenant, tenants,
 * listeners) and close in reverse order.
 *
 * A fatal error (a disk failure, a broken invariant) terminates the process at once. Every acknowledged
 * commit is in the log, and a restart recovers from it.
 */
import { Registry } from 'prom-client';
import type { Caller } from '../api/cluster/event-types.ts';
import type { ServerOperations } from '../api/operations.ts';
import { addressText } from '../base/address.ts';
import { must } from '../base/assert.ts';
import type { MonoMs } from '../base/scalars.ts';
import { awaitsTenants } from '../cluster/topology.ts';
import { twoPrimariesOf } from '../ops/config-server/proxy-list.ts';
import { audited } from '../ops/events/audit.ts';
import { HttpApi, type HttpApiBackend } from '../ops/http-api.ts';
import { createMetrics } from '../ops/metrics.ts';
import { servingRole } from '../ops/probes.ts';
import { nodeBootClock } from '../platform/boot-clock.ts';
import { type Clock, nodeClock } from '../platform/clock.ts';
import { nodeDisk } from '../platform/disk.ts';
import { LoadShedder } from '../platform/load-shedder.ts';
import { nodeLogger, type ProcessLogger } from '../platform/logger.ts';
import { nodeNet } from '../platform/net.ts';
import { taskUsage } from '../platform/process-usage.ts';
import { nodeRandom } from '../platform/random.ts';
import { ResourceBudget } from '../platform/resource-budget.ts';
import { tuneRuntime } from '../platform/runtime-settings.ts';
import { refreshFollowerScns } from '../replica/follower/follower-scns.ts';
import { ArchiveProbes } from '../replica/sites/archive-probes.ts';
import { openHostStore } from '../replica/sites/host-store.ts';
import { SiteNames } from '../replica/sites/site-names.ts';
import { clusterNet } from '../rpc/cluster-tls.ts';
import { NodeLinks } from '../rpc/node-links.ts';
import { coldLoginsOf } from '../sql/early-login.ts';
import { MysqlFrontEnd } from '../sql/front-end.ts';
import { holds } from '../sql/privileges.ts';
import { createStatementServices } from '../sql/statement-services.ts';
import { readUser, rememberUsers } from '../sql/users.ts';
import type { ServerRow } from '../sql/views/view-types.ts';
import { LogServer } from '../standby/network/log-server.ts';
import { SourceServers } from '../standby/network/source-servers.ts';
import { WorkerPool } from '../tenant/main/worker-pool.ts';
import { workerLockPath } from '../tenant/worker-lock.ts';
import { provePages } from '../tenant/pages/self-test.ts';
import {
  frontEndLimitsOf,
  reloadableLimits,
  reloadableSettings,
  tenantSettings,
} from './config/live-settings.ts';
import { needsTlsFromItself, refusesPlaintext } from './config/plaintext.ts';
import type { ServerConfig } from './config/schema.ts';
import { watchConfig } from './config/watch.ts';
import { type ClusterIdentity, clusterIdentity } from './directory/cluster-identity.ts';
import { type DataDirectory, openDataDirectory } from './directory/data-directory.ts';
import type { EarlyLock } from './directory/directory-lock.ts';
import { Instruments } from './instruments.ts';
import { joinCluster } from './joining/join-cluster.ts';
import { advertisedAddresses, reachable, siteAddress } from './network/advertised.ts';
import { connectionHints, httpListener } from './network/http-listener.ts';
import { keepNames } from './network/known-names.ts';
import { openLibsqlPort } from './network/libsql-port.ts';
import { listening } from './network/listening.ts';
import { withOwnAddress } from './network/own-address.ts';
import { fatalExit } from './process/fatal-exit.ts';
import { ownVersion } from './process/package-version.ts';
import { openServerClock } from './process/server-clock.ts';
import { Shutdown } from './process/shutdown.ts';
import { SystemdNotifier } from './process/systemd.ts';
import { keepTemporaryFilesIn } from './process/temporary-files.ts';
import { watchCertificates } from './security/certificate-watch.ts';
import { type Certificates, readCertificates } from './security/certificates.ts';
import { serverWarnings } from './server-limits.ts';
import { directoryOwner, SysPasswordWatch } from './security/sys-password.ts';
import { peerDirectory, sqlDirectory } from './tenant-access.ts';
import { sqlOperations } from './tenant-sql.ts';
import { createConfigServer, isProxyTokenRequired, withRegistration } from './wiring/config-server.ts';
import { busyTimes, startMonitoring, startNotifier } from './wiring/monitoring.ts';
import { nodesOf, TenantComponents } from './wiring/tenants.ts';

interface ServerAddresses {
  readonly sqlAddress: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
}

export interface RunningServer {
  readonly addresses: ServerAddresses & { readonly libsqlAddress?: string };
  /** Resolves with the exit code when the server has stopped. */
  readonly ended: Promise<number>;
  stop(): Promise<void>;
}

export interface StartOptions {
  readonly config: ServerConfig;
  /** The file that the server reloads. With null it reloads only variables, and without this key nothing. */
  readonly configPath?: string | null;
  /** The lock of the data directory, if it has been taken. */
  readonly lock?: EarlyLock | undefined;
  /** Called as the server starts waiting for a cluster, with only the HTTP API open. `giveUp` aborts that. */
  readonly onWaiting?: (addresses: { readonly httpAddress: string }, giveUp: () => void) => void;
}

const viewTimeoutMs = 10_000;

/** Every step of the start shares this. */
interface Context {
  readonly config: ServerConfig;
  readonly certificates: Certificates;
  readonly directory: DataDirectory;
  /** Components that store or compare the time of day use this clock, not the system's. */
  readonly clock: Clock;
  readonly version: string;
  readonly startedAt: number;
  readonly lockedAt: MonoMs;
  readonly logger: ProcessLogger;
  readonly shutdown: Shutdown;
  readonly onFatal: (error: unknown) => void;
  readonly metrics: Registry;
  readonly instruments: Instruments;
  /** Tenants open before some listeners do, so each listener is entered here once it exists. */
  readonly listeners: { peer?: LogServer; sql?: MysqlFrontEnd; http?: HttpApi };
  readonly addresses: Record<keyof ServerAddresses, string | null>;
  isStarting: boolean;
}

interface Cluster {
  readonly identity: ClusterIdentity;
  readonly links: NodeLinks;
}

interface Http {
  readonly api: HttpApi;
  readonly httpAddress: string;
}

interface Tenants {
  readonly parts: TenantComponents;
  readonly configServer: ReturnType<typeof createConfigServer>;
  readonly operationsFor: (caller: Caller) => ServerOperations;
}

/**
 * Starts a server. Returns null if it was stopped while it waited to join a cluster. Throws OBS_SERVER_*,
 * OBS_LOG_*, OBS_TENANT_*, OBS_CLUSTER_*; nothing is left running then.
 */
export async function startServer(options: StartOptions): Promise<RunningServer | null> {
  // Every file that the process creates, including SQLite's, is private to this user.
  process.umask(0o077);
  // SIGHUP reloads the configuration of a running server. It must not end one that is starting or stopping.
  process.on('SIGHUP', () => {});
  tuneRuntime();
  const logger = nodeLogger(options.config.logLevel);
  const shutdown = new Shutdown(logger);
  const systemd = new SystemdNotifier(process.env, logger, nodeClock);
  // A waiting server counts as started: only an operator can bootstrap it, perhaps days later.
  const onWaiting: StartOptions['onWaiting'] = (...all) => {
    systemd.ready('Waiting to join a cluster');
    options.onWaiting?.(...all);
  };
  try {
    const server = await start({ ...options, onWaiting }, logger, shutdown);
    if (server !== null) systemd.ready(`Serving SQL on ${server.addresses.sqlAddress}`);
    return server;
  } catch (error) {
    await shutdown.closeAll();
    throw error;
  }
}

async function start(
  options: StartOptions,
  logger: ProcessLogger,
  shutdown: Shutdown,
): Promise<RunningServer | null> {
  const config = await withOwnAddress(options.config);
  if (config !== options.config)
    logger.warn(
      { host: config.peer.host },
      'peer.host is no address of this machine; following peer.routeTo',
    );
  const context = await openContext(config, logger, shutdown, options.lock);
  const { directory } = context;
  const cluster = await openLinks(context);
  const joined = cluster === null ? null : await join(context, cluster, options.onWaiting);
  if (cluster !== null && joined === null) {
    await shutdown.begin();
    return null;
  }
  const tenants = createTenants(context, cluster);
  const { parts, configServer } = tenants;
  // This listener is bound first, because tenants send its address to the sites that they contact.
  const peerAddress = await listenForSites(context, tenants, cluster);
  await openTenants(context, tenants);
  context.isStarting = false;
  const { sysPassword, ...clientAddresses } = await listenForSql(context, tenants, cluster);
  await parts.registry.started;
  const backend = await createHttpBackend(context, tenants, cluster, sysPassword);
  const { api, httpAddress } = joined?.http ?? (await listenForHttp(context, backend));
  context.addresses.httpAddress = httpAddress;
  const addresses = { ...clientAddresses, peerAddress, httpAddress };
  await parts.control.node.report();
  configServer.publisher.sampleTopology();
  api.serve(backend);
  parts.host.pool.budget?.watch(api.server);
  context.listeners.http = api;
  shutdown.handOver = isHurried => parts.handover.leave(isHurried);
  // A server that has just joined must have the site's keys on disk before it reports success.
  if (joined?.http) await parts.site.keys.refresh();
  await directory.announce({ ...addresses, ...connectionHints(config, httpAddress) });
  if (options.configPath !== undefined)
    shutdown.add(
      'configuration watch',
      watchConfig(
        options.configPath,
        options.config,
        logger,
        next => {
          context.listeners.sql?.changeLimits(reloadableLimits(next));
          Object.assign(parts.host.settings, reloadableSettings(next));
          context.listeners.peer?.holdLess();
          logger.setLevel(next.logLevel);
          parts.settings.reload(next);
        },
        why => {
          parts.settings.unapplied = why;
        },
      ),
    );
  logger.info(
    { ...addresses, site: directory.siteId, tenants: parts.registry.userTenants.length },
    'server is ready',
  );
  void sysPassword.warn(logger);
  return { addresses, ended: shutdown.ended, stop: () => shutdown.begin() };
}

async function openContext(
  config: ServerConfig,
  logger: ProcessLogger,
  shutdown: Shutdown,
  held: EarlyLock | undefined,
): Promise<Context> {
  const startedAt = nodeClock.now();
  const certificates = readCertificates(config);
  const directory = await openDataDirectory(config.dataDirectory, nodeDisk, nodeRandom, Date.now(), { held });
  const lockedAt = held?.since ?? nodeClock.now();
  shutdown.add('data directory', () => directory.release());
  keepTemporaryFilesIn(directory.path);
  shutdown.add('known names', await keepNames(directory.path));
  const { sql, libsql, peer, cluster, http } = certificates;
  shutdown.add('certificate watch', watchCertificates([sql, libsql, peer, cluster, http], logger, nodeClock));
  const path = `${directory.path}/clock.json`;
  const clock = await openServerClock({
    system: nodeClock,
    boot: nodeBootClock,
    disk: nodeDisk,
    path,
    logger,
  });
  shutdown.add('clock', () => clock.close());
  const onFatal = fatalExit(logger, directory.path, 'fatal error; the server is exiting');
  // Node's own exit would end the sys tenant's thread first (`tenant/worker/process-end.ts`).
  process.on('uncaughtException', onFatal);
  shutdown.watchSignals();
  // No tenant opens unless redo capture and replay work with this file system and this SQLite.
  provePages(config.dataDirectory);
  const metrics = new Registry();
  return {
    config,
    certificates,
    directory,
    clock,
    version: ownVersion,
    startedAt,
    lockedAt,
    logger,
    shutdown,
    onFatal,
    metrics,
    instruments: new Instruments(metrics, nodeClock),
    listeners: {},
    isStarting: true,
    addresses: { sqlAddress: null, peerAddress: null, httpAddress: null },
  };
}

/** Listens for the other servers of the cluster. Returns null for a standalone server. */
async function openLinks(context: Context): Promise<Cluster | null> {
  const { config, directory, certificates, logger, onFatal, shutdown } = context;
  const identity = clusterIdentity(config, directory);
  if (identity === null) return null;
  const { host, port } = config.cluster;
  const links = new NodeLinks({
    net: clusterNet(nodeNet, [identity.secret]),
    clock: context.clock,
    random: nodeRandom,
    logger,
    self: directory.nodeId,
    listen: { host, port },
    advertise: () => identity.address,
    cluster: () => directory.cluster?.clusterId ?? null,
    secret: identity.secret,
    isStarting: () => context.isStarting,
    clusterName: config.clusterName,
    ...(certificates.cluster === null ? {} : { tls: certificates.cluster }),
    onFatal,
  });
  await listening('cluster servers', { host, port }, () => links.start());
  shutdown.add('links', () => links.stop());
  return { identity, links };
}

/** Returns null if the server stops before joining a cluster. If it had to wait, its HTTP API is open. */
async function join(
  context: Context,
  { identity, links }: Cluster,
  onWaiting: StartOptions['onWaiting'],
): Promise<{ readonly http: Http | null } | null> {
  const { directory, shutdown } = context;
  let httpAddress = '';
  const givenUp = Promise.withResolvers<void>();
  const joined = await joinCluster({
    ...context,
    identity,
    calls: links,
    disk: nodeDisk,
    random: nodeRandom,
    onWaiting: addresses => {
      ({ httpAddress } = addresses);
      onWaiting?.(addresses, givenUp.resolve);
    },
    stopped: Promise.race([shutdown.begun, givenUp.promise]),
  });
  if (joined === null) return null;
  const { listener, api } = joined;
  shutdown.add('join listener', () => listener.stop());
  if (api !== null) shutdown.add('API listener', () => api.stop());
  links.setNodes(nodesOf(directory.cluster?.servers ?? [], directory.cluster?.arbitration ?? null));
  return { http: api === null ? null : { api, httpAddress } };
}

function createTenants(context: Context, cluster: Cluster | null): Tenants {
  const { config, directory, version, logger, onFatal, instruments, listeners, addresses } = context;
  // Without a certificate or a pin, the login identifies the other site.
  const peerTls = context.certificates.peer?.client ?? { acceptsAnyKey: true };
  const load = new LoadShedder(nodeClock, config.palf.leaseMs);
  const pool = new WorkerPool({
    budget: new ResourceBudget(nodeClock, logger),
    workers: config.tenant.workerThreads,
    extraWorkers: config.tenant.dedicatedThreadsMax,
    stuckMs: config.tenant.stuckMs,
    lockPath: workerLockPath(directory.path),
    onLost: loss => parts.workerLost(loss),
    onFatal,
  });
  context.shutdown.add('workers', () => pool.close());
  context.shutdown.add('load shedder', () => load.stop());
  const siteNames = new SiteNames();
  siteNames.learn(directory.siteId, config.clusterName);
  const peerAddress = (): string | null => config.peer.advertise ?? addresses.peerAddress;
  const parts: TenantComponents = new TenantComponents({
    config,
    directory,
    lockedAt: context.lockedAt,
    settings: tenantSettings(config),
    version,
    cluster,
    host: {
      clusterName: config.clusterName,
      advertise: () => siteAddress(parts, peerAddress()),
      clock: context.clock,
      disk: instruments.disk(nodeDisk),
      observer: instruments,
      net: nodeNet,
      peerTls,
      random: nodeRandom,
      logger,
      pool,
      load,
      siteNames,
      archiveProbes: new ArchiveProbes({
        check: async (location, access) => (await openHostStore(parts.host, location, access)).close(),
        clock: nodeClock,
        onFatal,
      }),
      sourceServers: new SourceServers({
        net: nodeNet,
        clock: context.clock,
        random: nodeRandom,
        tls: peerTls,
        onFatal,
      }),
      variables: process.env,
      followers: incarnation => listeners.peer?.followers(incarnation) ?? [],
      readers: incarnation => listeners.peer?.readers.of(incarnation) ?? [],
      dismissReader: user => listeners.peer?.readers.dismiss(user),
      forgetFollowers: incarnation => listeners.peer?.forget(incarnation),
      forgetFollowersAt: (incarnation, site) => listeners.peer?.forgetSite(incarnation, site),
      mayChangeRoles: async (engine, user) => {
        if (await parts.site.mayChangeRoles(user)) return true;
        const found = await readUser(engine, user);
        return found !== undefined && holds(found.privileges, 'SUPER');
      },
      beforeSuspend: rememberUsers,
      coldLogins: coldLoginsOf,
      routeChanged: tenant => configServer.publisher.changed(tenant),
      engineClosed: name => listeners.sql?.disconnectTenant(name),
      reached: killPoint(process.env['OBSTANDBY_KILL_AT']),
      onFatal,
    },
    description: () => ({
      startTime: startTimeOf(context),
      ...advertisedAddresses(config, context.certificates, { ...addresses, peerAddress: peerAddress() }),
    }),
  });
  const configServer = createConfigServer(parts, directory, cluster?.links ?? null, config);
  const operationsFor = (caller: Caller): ServerOperations =>
    audited(parts.control.operations, caller, { logger, record: event => parts.audit(event) });
  return { parts, configServer, operationsFor };
}

async function openTenants({ shutdown }: Context, { parts, configServer }: Tenants): Promise<void> {
  shutdown.add('tenants', () => parts.close());
  shutdown.add('resource budget', () => parts.host.pool.budget?.stop());
  shutdown.add('archives', () => parts.flush());
  shutdown.add('config server', () => configServer.stop());
  await parts.open();
  configServer.start();
  shutdown.add('API tokens', () => parts.tokens.stop());
  await parts.tokens.start();
  shutdown.add('TLS keys', parts.site.keys.keepCurrent());
  shutdown.add('events', parts.startEvents());
}

async function listenForSites(
  context: Context,
  { parts, configServer }: Tenants,
  cluster: Cluster | null,
): Promise<string> {
  const { config, directory, logger, onFatal } = context;
  const { peer } = context.certificates;
  const { host } = parts;
  const { listeners } = context;
  parts.site.certificates = context.certificates;
  await parts.site.keys.load();
  const peers = new LogServer({
    net: nodeNet,
    address: { host: config.peer.host, port: config.peer.port },
    ...(peer === null ? {} : { tls: peer.server }),
    invited: {
      keys: parts.site.keys.all,
      services: {
        // A client that offers several services gets the first of them.
        'obstandby-sessions': socket =>
          listeners.sql ? listeners.sql.acceptShared(socket) : socket.destroy(),
        'obstandby-sql': socket => (listeners.sql ? listeners.sql.accept(socket) : socket.destroy()),
        'obstandby-routes': socket => (listeners.http ? listeners.http.accept(socket) : socket.destroy()),
      },
    },
    cluster: config.clusterName,
    site: directory.siteId,
    advertise: () => host.advertise(),
    directory: withRegistration(parts.site.withPairedSites(peerDirectory(parts)), parts, configServer),
    // A standby that is further behind reads the archive, so it never stops the primary.
    followerHoldBytesMax: () => Math.floor(host.settings.logDiskBytesMax / 2),
    clock: context.clock,
    random: nodeRandom,
    logger,
    onFatal,
  });
  context.listeners.peer = peers;
  const bound = await listening('remote sites', config.peer, () => peers.start());
  context.addresses.peerAddress = addressText({ host: reachable(bound.host, cluster), port: bound.port });
  context.shutdown.add('remote site listener', () => peers.stop());
  return context.addresses.peerAddress;
}

async function listenForSql(
  context: Context,
  { parts, operationsFor }: Tenants,
  cluster: Cluster | null,
): Promise<{
  readonly sqlAddress: string;
  readonly libsqlAddress?: string;
  readonly sysPassword: SysPasswordWatch;
}> {
  const { config, directory, version, logger, shutdown, onFatal, instruments } = context;
  const { sql } = context.certificates;
  const { operations } = parts.control;
  const services = createStatementServices({
    clock: context.clock,
    viewTimeoutMs,
    server: () => serverRow(context),
  });
  shutdown.add('views', () => services.close());
  const tenants = sqlDirectory(parts);
  const sysPassword = new SysPasswordWatch(tenants, nodeClock, onFatal);
  shutdown.add('sys password watch', () => sysPassword.stop());
  const { budget } = parts.host.pool;
  const frontEnd = new MysqlFrontEnd({
    address: { host: config.sql.host, port: config.sql.port },
    // The certificate is renewed in place.
    ...(sql && { tls: Object.assign(sql.server, { required: refusesPlaintext(config.sql) }) }),
    directory: tenants,
    continuity: config.sql.continuity,
    proxyKey: parts.proxyKey,
    proxyTokens: {
      hashes: () => parts.tokens.current.map(({ hash }) => hash),
      isRequired: () => isProxyTokenRequired(parts, config),
    },
    owner: await directoryOwner(directory.path, directory.httpToken),
    operations,
    operationsFor,
    services,
    limits: frontEndLimitsOf(config),
    budget,
    observer: instruments,
    logger,
    clock: context.clock,
    random: nodeRandom,
    clusterName: config.clusterName,
    version,
    onFatal,
  });
  context.listeners.sql = frontEnd;
  parts.local.sql = sqlOperations(frontEnd, tenants, config.tenant.sizeBytesMax);
  const sqlPort = (await listening('SQL', config.sql, () => frontEnd.start())).port;
  context.addresses.sqlAddress = addressText({ host: reachable(config.sql.host, cluster), port: sqlPort });
  shutdown.add('SQL listener', () => frontEnd.stop());
  const own = { host: config.sql.host, port: sqlPort, requiresTls: needsTlsFromItself(config.sql) };
  // The HTTP listener starts after this one. A caller repeats a sign-up whose connection was closed.
  const signUp: HttpApi['take'] = (request, response) =>
    context.listeners.http ? context.listeners.http.take(request, response) : void response.destroy();
  const libsql = await openLibsqlPort(
    config.libsql,
    context.certificates.libsql,
    own,
    signUp,
    logger,
    budget,
  );
  if (libsql !== null) shutdown.add('libSQL listener', () => libsql.stop());
  return {
    sqlAddress: context.addresses.sqlAddress,
    ...(libsql && { libsqlAddress: libsql.address }),
    sysPassword,
  };
}

async function createHttpBackend(
  context: Context,
  { parts, configServer, operationsFor }: Tenants,
  cluster: Cluster | null,
  sysPassword: SysPasswordWatch,
): Promise<HttpApiBackend> {
  const { config, directory, version, startedAt, metrics, instruments, addresses } = context;
  const { host, registry } = parts;
  const { siteNames } = host;
  const { operations } = parts.control;
  const frontEnd = must(context.listeners.sql, 'the SQL listener');
  const monitor = await startMonitoring({
    parts,
    configServer,
    links: cluster?.links ?? null,
    dataDirectory: directory.path,
    metrics,
    instruments,
    identity: { version, cluster_name: config.clusterName, zone: config.zone },
    connections: () => ({ open: frontEnd.connectionCount, max: frontEnd.limits.connectionsMax }),
    sessionsOf: tenant => frontEnd.sessionsOf(tenant),
  });
  context.shutdown.add('monitor', () => monitor.close());
  const notifier = startNotifier(parts, monitor);
  context.shutdown.add('notifier', () => notifier.stop());
  parts.control.limits = () => {
    const { topology } = parts.control.node;
    const usage = {
      address: topology?.servers.find(({ nodeId }) => nodeId === host.self)?.address ?? config.clusterName,
      // The sys tenant does not count.
      tenants: (topology?.tenants.length ?? 1) - 1,
      tokens: parts.tokens.known,
      certificates: Object.values({ ...context.certificates }),
      frontEnd,
    };
    return [...serverWarnings(usage, host.clock.wall()), ...notifier.warnings];
  };

  return {
    monitor,
    configServer,
    transfers: parts.transfers,
    servingRole: name => servingRole(registry, name, parts.cold.local),
    isDiskHung: () => parts.isDiskHung,
    state: 'SERVING',
    tokens: parts.tokens,
    awaitsTenants: () => awaitsTenants(parts.control.node.topology),
    pairedSites: (...request) => parts.site.pairedSites(...request),
    operationsFor,
    operations,
    tenantsNotOpen: () => registry.failed.length,
    metrics: createMetrics(
      () => refreshFollowerScns(host, registry).then(() => parts.local.tenants()),
      metrics,
      () => busyTimes(registry),
    ),
    serverInfo: async () => ({
      ...addresses,
      sysPasswordSet: await sysPassword.isSet(),
      isDiskHung: parts.isDiskHung,
      clusterName: config.clusterName,
      siteId: directory.siteId,
      siteNames: siteNames.all(),
      twoPrimaries: twoPrimariesOf(configServer.proxies.list()),
      time: host.clock.wall(),
      proxies: configServer.proxies.list().map(({ name, isSilent }) => ({ name, isSilent })),
      version,
      pid: process.pid,
      nodeId: directory.nodeId,
      zone: config.zone,
      resources: host.pool.budget && { ...host.pool.budget.resources, tasks: taskUsage() },
      uptimeSeconds: (nodeClock.now() - startedAt) / 1000,
    }),
  };
}

async function listenForHttp(context: Context, backend: HttpApiBackend): Promise<Http> {
  const { config, certificates, directory, logger, onFatal } = context;
  const listener = httpListener(config.http, certificates);
  const api = new HttpApi({
    ...listener,
    token: directory.httpToken,
    backend,
    clock: context.clock,
    logger,
    onFatal,
  });
  const httpAddress = addressText({ host: config.http.host, port: await api.start() });
  context.shutdown.add('API listener', () => api.stop());
  return { api, httpAddress };
}

/** Lets a test kill the process at a named point, as a crash would. */
function killPoint(wanted: string | undefined): (point: string) => void {
  if (wanted === undefined) return () => {};
  return point => {
    if (point === wanted) process.kill(process.pid, 'SIGKILL');
  };
}

const startTimeOf = ({ startedAt }: Context): number =>
  Math.floor((performance.timeOrigin + startedAt) * 1000);

function serverRow(context: Context): ServerRow {
  const sqlAddress = context.addresses.sqlAddress ?? '';
  const peerAddress = context.addresses.peerAddress ?? '';
  const split = sqlAddress.lastIndexOf(':');
  return {
    ip: sqlAddress.slice(0, split),
    sqlPort: Number(sqlAddress.slice(split + 1)),
    rpcPort: Number(peerAddress.slice(peerAddress.lastIndexOf(':') + 1)),
    zone: context.config.zone,
    version: context.version,
    startTime: startTimeOf(context),
  };
}
