/**
 * Composition root of the server: the only place that creates platform objects and wires the layers. Components open from
 * the bottom up (data directory, cluster connections, workers, sys tenant, tenants, listeners) and close in reverse order.
 *
 * A fatal error (a disk failure, a broken invariant) terminates the process at once. Every acknowledged commit is in the
 * log, and a restart recovers from it.
 */
import { readFileSync } from 'node:fs';
import { join as joinPath } from 'node:path';
import { Registry } from 'prom-client';
import type { Caller } from '../api/event-types.ts';
import type { ServerOperations } from '../api/operations.ts';
import { addressText, parseAddress } from '../base/address.ts';
import { readHistory, writeHistory } from '../ops/dashboard/history-file.ts';
import { Monitor } from '../ops/dashboard/monitor.ts';
import { audited } from '../ops/events/audit.ts';
import { HttpApi, type HttpApiBackend } from '../ops/http-api.ts';
import { addJobMetrics } from '../ops/jobs/job-metrics.ts';
import { createMetrics } from '../ops/metrics.ts';
import { addServerMetrics } from '../ops/metrics-server.ts';
import { servingRole } from '../ops/probes.ts';
import { nodeClock } from '../platform/clock.ts';
import { nodeDisk } from '../platform/disk.ts';
import { type Logger, nodeLogger, type ProcessLogger } from '../platform/logger.ts';
import { nodeNet } from '../platform/net.ts';
import { nodeRandom } from '../platform/random.ts';
import { tuneRuntime } from '../platform/runtime-settings.ts';
import { flushArchives } from '../replica/final-flush.ts';
import { SiteNames } from '../replica/site-names.ts';
import { NodeLinks } from '../rpc/node-links.ts';
import { MysqlFrontEnd } from '../sql/front-end.ts';
import { holds } from '../sql/privileges.ts';
import { createStatementServices } from '../sql/statement-services.ts';
import { readUser } from '../sql/users.ts';
import type { ServerRow } from '../sql/views/view-types.ts';
import { SourceServers } from '../standby/network/source-servers.ts';
import { refreshFollowerScns } from '../replica/follower-scns.ts';
import { LogServer } from '../standby/network/log-server.ts';
import { ownMachineAddress, siteAddressText } from '../standby/site-address.ts';
import { provePages } from '../tenant/pages/self-test.ts';
import { WorkerPool } from '../tenant/main/worker-pool.ts';
import { watchCertificates } from './certificate-watch.ts';
import { type Certificates, readCertificates } from './certificates.ts';
import { watchClock } from './clock-watch.ts';
import { type ClusterIdentity, clusterIdentity } from './cluster-identity.ts';
import { createConfigServer, withRegistration } from './wiring/config-server.ts';
import { nodesOf, TenantComponents } from './wiring/tenants.ts';
import type { ServerConfig } from './config/schema.ts';
import { watchConfig } from './config/watch.ts';
import { type DataDirectory, openDataDirectory } from './data-directory.ts';
import { exitNow, fatalExit } from './fatal-exit.ts';
import { httpAnnouncement, httpListener } from './http-listener.ts';
import { Instruments } from './instruments.ts';
import { type JoinedCluster, joinCluster } from './join-cluster.ts';
import { listening } from './listening.ts';
import {
  frontEndLimitsOf,
  reloadableLimits,
  reloadableSettings,
  tenantSettings,
} from './config/live-settings.ts';
import { directoryOwner, SysPasswordWatch } from './sys-password.ts';
import { SystemdNotifier } from './systemd.ts';
import { peerDirectory, sqlDirectory } from './tenant-access.ts';

export interface ServerAddresses {
  readonly sqlAddress: string;
  readonly peerAddress: string;
  readonly httpAddress: string;
}

export interface RunningServer {
  readonly addresses: ServerAddresses;
  /** resolves with the exit code when the server has stopped */
  readonly ended: Promise<number>;
  stop(): Promise<void>;
}

export interface StartOptions {
  readonly config: ServerConfig;
  /** watched for changes of reloadable keys */
  readonly configPath: string;
  /** it waits to become part of a cluster: the API door alone is open */
  readonly onWaiting?: (addresses: { readonly httpAddress: string }) => void;
}

const viewTimeoutMs = 10_000;
const stopMs = 15_000;

/** Things to undo, newest first. */
class Closers {
  readonly #closers: { readonly what: string; readonly close: () => Promise<void> | void }[] = [];
  readonly #logger: Logger;

  constructor(logger: Logger) {
    this.#logger = logger;
  }

  add(what: string, close: () => Promise<void> | void): void {
    this.#closers.push({ what, close });
  }

  async closeAll(): Promise<void> {
    for (let next = this.#closers.pop(); next !== undefined; next = this.#closers.pop()) {
      try {
        await next.close();
      } catch (error) {
        // Closing goes on: everything acknowledged is durable already.
        this.#logger.warn({ what: next.what, error: String(error) }, 'failed to close a component');
      }
    }
  }
}

/**
 * Starts a server; null when it was told to end while it waited to become part of a cluster. Throws OBS_SERVER_*,
 * OBS_LOG_*, OBS_TENANT_*, OBS_CLUSTER_*; nothing is left running then.
 */
export async function startServer(options: StartOptions): Promise<RunningServer | null> {
  // Whatever is made from here on, SQLite's files included, is for this user alone.
  process.umask(0o077);
  // SIGHUP reloads the configuration of a running server. It must not end one that is starting or stopping.
  process.on('SIGHUP', () => {});
  tuneRuntime();
  const logger = nodeLogger(options.config.logLevel);
  const closers = new Closers(logger);
  const systemd = new SystemdNotifier(process.env, logger, nodeClock);
  // A waiting server counts as started: only an operator can bootstrap it, perhaps days later.
  const onWaiting: StartOptions['onWaiting'] = addresses => {
    systemd.ready('Waiting to join a cluster');
    options.onWaiting?.(addresses);
  };
  try {
    const server = await start({ ...options, onWaiting }, logger, closers);
    if (server !== null) systemd.ready(`Serving SQL on ${server.addresses.sqlAddress}`);
    return server;
  } catch (error) {
    await closers.closeAll();
    throw error;
  }
}

async function start(
  options: StartOptions,
  logger: ProcessLogger,
  closers: Closers,
): Promise<RunningServer | null> {
  const { config, configPath } = options;
  const startedAt = nodeClock.now();
  const { version } = readPackage();
  const certificates = readCertificates(config);
  const directory = await openDataDirectory(config.dataDirectory, nodeDisk, nodeRandom, Date.now());
  closers.add('data directory', () => directory.release());
  const { sql, peer, cluster, http } = certificates;
  closers.add('certificate watch', watchCertificates([sql, peer, cluster, http], logger, nodeClock));
  closers.add('clock watch', watchClock(logger, nodeClock));
  const onFatal = fatalExit(logger, directory.path, 'fatal error; the server is exiting');
  const stop = stopOnce(logger, closers);
  // What capture and apply rely on holds for this machine's file system and this SQLite, or nothing is opened.
  provePages(config.dataDirectory);

  const links = await openLinks(config, directory, certificates, logger, onFatal, closers);
  const joined =
    links === null
      ? null
      : await join({ ...options, certificates }, directory, links, logger, version, stop, onFatal);
  if (links !== null && joined === null) {
    await stop.begin();
    return null;
  }
  if (joined !== null) {
    closers.add('join listener', () => joined.listener.stop());
    if (joined.api !== null) closers.add('API listener', () => joined.api?.stop());
    const { servers = [], arbitration = null } = directory.cluster ?? {};
    links?.links.setNodes(nodesOf(servers, arbitration));
  }

  const pool = new WorkerPool({
    workers: config.tenant.workerThreads,
    extraWorkers: config.tenant.dedicatedThreadsMax,
    stuckMs: config.tenant.stuckMs,
    onFatal,
  });
  closers.add('worker threads', () => pool.close());

  let logServer: LogServer | null = null;
  let sqlListener: MysqlFrontEnd | null = null;
  let sqlAddress: string | null = null;
  let peerAddress: string | null = null;
  let httpAddress: string | null = null;
  const settings = tenantSettings(config);
  const siteNames = new SiteNames();
  siteNames.learn(directory.siteId, config.clusterName);
  const metrics = new Registry();
  const instruments = new Instruments(metrics, nodeClock);
  const parts: TenantComponents = new TenantComponents({
    config,
    directory,
    settings,
    version,
    cluster: links,
    host: {
      clusterName: config.clusterName,
      advertise: () => siteAddress(parts, config.peer.advertise ?? peerAddress),
      clock: nodeClock,
      disk: instruments.disk(nodeDisk),
      observer: instruments,
      net: nodeNet,
      peerTls: peer?.client ?? null,
      random: nodeRandom,
      logger,
      pool,
      siteNames,
      sourceServers: new SourceServers({
        net: nodeNet,
        clock: nodeClock,
        random: nodeRandom,
        tls: peer?.client,
        onFatal,
      }),
      variables: process.env,
      followers: incarnation => logServer?.followers(incarnation) ?? [],
      forgetFollowers: incarnation => logServer?.forget(incarnation),
      mayChangeRoles: async (engine, user) => {
        if (await parts.site.isPaired(user)) return true;
        const found = await readUser(engine, user);
        return found !== undefined && holds(found.privileges, 'SUPER');
      },
      routeChanged: tenant => configServer.publisher.changed(tenant),
      engineClosed: name => sqlListener?.disconnectTenant(name),
      reached: killPoint(process.env['OBSTANDBY_KILL_AT']),
      onFatal,
    },
    description: () => ({
      startTime: Math.floor((performance.timeOrigin + startedAt) * 1000),
      sqlAddress,
      peerAddress: config.peer.advertise ?? peerAddress,
      httpAddress,
    }),
  });
  const { host, registry } = parts;
  const { operations } = parts.control;
  const configServer = createConfigServer(parts, directory, links?.links ?? null, config);

  // The peer door is bound first: tenants tell its address to the sites they ask.
  logServer = new LogServer({
    net: nodeNet,
    address: { host: config.peer.host, port: config.peer.port },
    ...(peer === null ? {} : { tls: peer.server }),
    cluster: config.clusterName,
    site: directory.siteId,
    advertise: () => host.advertise(),
    directory: parts.site.withPairedSites(withRegistration(peerDirectory(parts), parts, configServer)),
    // Half of the disk: a follower that is further behind reads the archive, and never stops the primary.
    followerHoldBytesMax: () => Math.floor(settings.logDiskBytesMax / 2),
    clock: nodeClock,
    random: nodeRandom,
    logger,
    onFatal,
  });
  const peers = logServer;
  const bound = await listening('remote sites', config.peer, () => peers.start());
  peerAddress = addressText({ host: reachable(bound.host, links), port: bound.port });
  closers.add('remote site listener', () => peers.stop());

  closers.add('tenants', () => parts.close());
  closers.add('archives', () => flushArchives(registry.userTenants, logger));
  closers.add('config server', () => configServer.stop());
  await parts.open();
  configServer.start();
  closers.add('API tokens', () => parts.tokens.stop());
  await parts.tokens.start();
  closers.add('events', parts.startEvents());
  const operationsFor = (caller: Caller): ServerOperations =>
    audited(operations, caller, { logger, record: event => parts.events.record(event) });

  const services = createStatementServices({
    clock: nodeClock,
    viewTimeoutMs,
    server: () => serverRow(config.zone, sqlAddress ?? '', peerAddress ?? '', version, startedAt),
  });
  closers.add('views', () => services.close());
  const tenants = sqlDirectory(parts);
  const sysPassword = new SysPasswordWatch(tenants, nodeClock, onFatal);
  closers.add('sys password watch', () => sysPassword.stop());
  const frontEnd = new MysqlFrontEnd({
    address: { host: config.sql.host, port: config.sql.port },
    ...(sql === null ? {} : { tls: sql.server }),
    directory: tenants,
    proxyKey: parts.proxyKey,
    owner: await directoryOwner(directory.path, directory.httpToken),
    operations,
    operationsFor,
    services,
    limits: frontEndLimitsOf(config),
    observer: instruments,
    logger,
    clock: nodeClock,
    random: nodeRandom,
    clusterName: config.clusterName,
    version,
    onFatal,
  });
  sqlListener = frontEnd;
  const sqlPort = (await listening('SQL', config.sql, () => frontEnd.start())).port;
  sqlAddress = addressText({ host: reachable(config.sql.host, links), port: sqlPort });
  closers.add('SQL listener', () => frontEnd.stop());

  const historyPath = joinPath(directory.path, 'lag-history');
  const monitor = new Monitor({
    proxies: () => configServer.proxies.list(),
    registered: () => configServer.feed.routes.all().links,
    operations,
    lags: () => operations.lags(),
    siteNames: () => siteNames.all(),
    history: await readHistory(historyPath, logger),
    save: history => writeHistory(historyPath, history, logger),
    clock: nodeClock,
    logger,
  });
  closers.add('monitor', () => monitor.close());

  addJobMetrics(metrics, parts.control.jobs);
  addServerMetrics(metrics, {
    identity: { version, cluster_name: config.clusterName, zone: config.zone },
    connections: () => ({ open: frontEnd.connectionCount, max: frontEnd.limits.connectionsMax }),
    freeBytes: () => nodeDisk.freeBytes(directory.path),
    clock: nodeClock,
  });

  const backend: HttpApiBackend = {
    monitor,
    configServer,
    transfers: parts.transfers,
    servingRole: name => servingRole(registry.find(name)),
    state: 'SERVING',
    tokens: parts.tokens,
    operationsFor,
    operations,
    tenantsNotOpen: () => registry.closed.length,
    metrics: createMetrics(
      () => refreshFollowerScns(host, registry).then(() => parts.local.tenants()),
      metrics,
    ),
    serverInfo: async () => ({
      ...addresses,
      sysPasswordSet: await sysPassword.isSet(),
      clusterName: config.clusterName,
      siteId: directory.siteId,
      siteNames: siteNames.all(),
      version,
      pid: process.pid,
      nodeId: directory.nodeId,
      zone: config.zone,
      uptimeSeconds: (nodeClock.now() - startedAt) / 1000,
    }),
  };
  const api =
    joined?.api ??
    new HttpApi({
      ...httpListener(config.http, certificates),
      token: directory.httpToken,
      backend,
      clock: nodeClock,
      logger,
      onFatal,
    });
  if (joined !== null && joined.api !== null) httpAddress = joined.httpAddress;
  else {
    httpAddress = addressText({ host: config.http.host, port: await api.start() });
    closers.add('API listener', () => api.stop());
  }
  const addresses: ServerAddresses = { sqlAddress, peerAddress, httpAddress };
  await parts.control.node.report();
  configServer.publisher.sampleTopology();
  api.serve(backend);
  await directory.announce({ ...addresses, ...httpAnnouncement(config.http, httpAddress) });
  closers.add(
    'configuration watch',
    watchConfig(configPath, config, logger, next => {
      frontEnd.changeLimits(reloadableLimits(next));
      Object.assign(settings, reloadableSettings(next));
      peers.holdLess();
      logger.setLevel(next.logLevel);
    }),
  );
  logger.info(
    { ...addresses, site: directory.siteId, tenants: registry.userTenants.length },
    'server is ready',
  );
  void sysPassword.warn(logger);
  return { addresses, ended: stop.ended, stop: () => stop.begin() };
}

interface Links {
  readonly identity: ClusterIdentity;
  readonly links: NodeLinks;
}

/** The door for the other servers of the cluster; null for a server of its own. */
async function openLinks(
  config: ServerConfig,
  directory: DataDirectory,
  certificates: Certificates,
  logger: Logger,
  onFatal: (error: unknown) => void,
  closers: Closers,
): Promise<Links | null> {
  const identity = clusterIdentity(config, directory);
  if (identity === null) return null;
  const { host, port } = config.cluster;
  const links = new NodeLinks({
    net: nodeNet,
    clock: nodeClock,
    random: nodeRandom,
    logger,
    self: directory.nodeId,
    listen: { host, port },
    advertise: () => identity.address,
    cluster: () => directory.cluster?.clusterId ?? null,
    secret: identity.secret,
    clusterName: config.clusterName,
    ...(certificates.cluster === null ? {} : { tls: certificates.cluster }),
    onFatal,
  });
  await listening('cluster servers', { host, port }, () => links.start());
  closers.add('links', () => links.stop());
  return { identity, links };
}

/** Null when the process is told to end before the server belongs to a cluster. */
async function join(
  { config, certificates, onWaiting }: StartOptions & { readonly certificates: Certificates },
  directory: DataDirectory,
  { identity, links }: Links,
  logger: Logger,
  version: string,
  stop: Stop,
  onFatal: (error: unknown) => void,
): Promise<(JoinedCluster & { readonly httpAddress: string }) | null> {
  let httpAddress = '';
  const joined = await joinCluster({
    config,
    certificates,
    directory,
    identity,
    calls: links,
    disk: nodeDisk,
    random: nodeRandom,
    logger,
    version,
    onWaiting: addresses => {
      ({ httpAddress } = addresses);
      onWaiting?.(addresses);
    },
    stopped: stop.begun,
    onFatal,
  });
  return joined === null ? null : { ...joined, httpAddress };
}

/**
 * Every node of the cluster that other sites can connect to, this one if nobody has told of more. A node that listens on
 * loopback only is told of where all do: sites on this machine reach it.
 */
function siteAddress(parts: TenantComponents, own: string | null): string | null {
  const others = parts.control.node.topology?.servers ?? [];
  const texts = others.map(({ nodeId, peerAddress }) => (nodeId === parts.host.self ? own : peerAddress));
  const known = (texts.includes(own) ? texts : [own, ...texts]).filter(text => text !== null);
  const addresses = known.flatMap(text => parseAddress(text) ?? []);
  const elsewhere = addresses.filter(address => ownMachineAddress(addressText(address)) === undefined);
  return addresses.length === 0 ? own : siteAddressText(elsewhere.length === 0 ? addresses : elsewhere);
}

/** A door that listens everywhere is told by the name that the other servers know. */
function reachable(host: string, cluster: Links | null): string {
  const isEverywhere = host === '0.0.0.0' || host === '::';
  const known = isEverywhere ? parseAddress(cluster?.identity.address ?? '') : undefined;
  return known?.host ?? host;
}

interface Stop {
  /** resolves when the process is told to end */
  readonly begun: Promise<void>;
  readonly ended: Promise<number>;
  begin(): Promise<void>;
}

/** Closes everything once, at a signal or when told to. */
function stopOnce(logger: ProcessLogger, closers: Closers): Stop {
  let stopping: Promise<void> | null = null;
  const { promise: ended, resolve: end } = Promise.withResolvers<number>();
  const { promise: begun, resolve: told } = Promise.withResolvers<void>();
  const begin = (): Promise<void> => {
    stopping ??= (async () => {
      told();
      const late = setTimeout(() => {
        logger.lastWords({}, 'shutdown timed out; the next start will recover from the log');
        exitNow();
      }, stopMs);
      await closers.closeAll();
      // The process ends by itself now, unless a call to a disk keeps it.
      late.unref();
      end(0);
    })();
    return stopping;
  };
  for (const signal of ['SIGTERM', 'SIGINT'] as const) {
    process.once(signal, () => {
      logger.info({ signal }, 'stopping');
      void begin();
    });
  }
  return { begun, ended, begin };
}

/** A test stops the process at a named point, as a crash would; nothing else is done there. */
function killPoint(wanted: string | undefined): (point: string) => void {
  if (wanted === undefined) return () => {};
  return point => {
    if (point === wanted) process.kill(process.pid, 'SIGKILL');
  };
}

function readPackage(): { version: string } {
  return JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')) as {
    version: string;
  };
}

function serverRow(
  zone: string,
  sqlAddress: string,
  peerAddress: string,
  version: string,
  startedAt: number,
): ServerRow {
  const split = sqlAddress.lastIndexOf(':');
  return {
    ip: sqlAddress.slice(0, split),
    sqlPort: Number(sqlAddress.slice(split + 1)),
    rpcPort: Number(peerAddress.slice(peerAddress.lastIndexOf(':') + 1)),
    zone,
    version,
    startTime: Math.floor((performance.timeOrigin + startedAt) * 1000),
  };
}
