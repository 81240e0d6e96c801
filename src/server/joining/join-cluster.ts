/**
 * Startup of a server that is not yet a cluster member. It opens only the admin API and the cluster listener,
 * then waits to be bootstrapped or added. A data directory that already has tenants becomes a one-server
 * cluster at once, to which servers can be added.
 */
import { join } from 'node:path';
import type { ServerOperations } from '../../api/operations.ts';
import { addressText } from '../../base/address.ts';
import { ObError } from '../../base/errors.ts';
import { JoinService } from '../../cluster/join/join-service.ts';
import { HttpApi, type HttpApiBackend } from '../../ops/http-api.ts';
import { nodeClock } from '../../platform/clock.ts';
import type { Disk } from '../../platform/disk.ts';
import type { Logger } from '../../platform/logger.ts';
import type { Random } from '../../platform/random.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import type { Certificates } from '../security/certificates.ts';
import type { ClusterIdentity } from '../directory/cluster-identity.ts';
import type { ServerConfig } from '../config/schema.ts';
import type { DataDirectory } from '../directory/data-directory.ts';
import { becomeCluster } from '../directory/one-server-cluster.ts';
import { connectionHints, httpListener } from '../network/http-listener.ts';

export interface JoinClusterOptions {
  readonly config: ServerConfig;
  readonly certificates: Certificates;
  readonly directory: DataDirectory;
  readonly identity: ClusterIdentity;
  readonly calls: NodeCalls;
  readonly disk: Disk;
  readonly random: Random;
  readonly logger: Logger;
  readonly version: string;
  /** Called when only the admin API is open. */
  readonly onWaiting: (addresses: { readonly httpAddress: string }) => void;
  /** Resolves when the process is asked to stop. */
  readonly stopped: Promise<void>;
  readonly onFatal: (error: unknown) => void;
}

export interface JoinedCluster {
  readonly listener: JoinService;
  /** The admin API, if it is already open. Its `serve` method then sets the full backend. */
  readonly api: HttpApi | null;
}

/** Resolves when the directory belongs to a cluster; null when the process is told to end before. */
export async function joinCluster(options: JoinClusterOptions): Promise<JoinedCluster | null> {
  const { config, directory, identity, calls, disk, random, version, logger } = options;
  const { zone, region, clusterName, palf } = config;
  const { nodeId } = directory;
  const { address, secret } = identity;
  const listener = await JoinService.open({
    calls,
    description: { nodeId, address, zone, region, clusterName, version, leaseMs: palf.leaseMs },
    directory,
    disk,
    path: join(directory.path, 'join.json'),
    secret,
    random,
  });
  if (directory.cluster === null && (await directory.contents()) !== null) {
    await becomeCluster(directory, address, config);
    logger.info(
      { cluster: directory.siteId },
      'this server is now a one-server cluster; more servers can be added',
    );
  }
  if (directory.cluster !== null) return { listener, api: null };
  const api = await openApi(options, listener);
  const hasJoined = await Promise.race([
    listener.server.joined.then(() => true),
    options.stopped.then(() => false),
  ]);
  if (!hasJoined) {
    listener.stop();
    await api.stop();
    return null;
  }
  logger.info({ cluster: directory.siteId, node: nodeId }, 'this server joined a cluster');
  api.serve(startingBackend(options));
  return { listener, api };
}

async function openApi(options: JoinClusterOptions, listener: JoinService): Promise<HttpApi> {
  const { config, certificates, directory, identity, logger, onFatal, onWaiting } = options;
  const api = new HttpApi({
    ...httpListener(config.http, certificates),
    token: directory.httpToken,
    backend: waitingBackend(options, listener),
    clock: nodeClock,
    logger,
    onFatal,
  });
  const httpAddress = addressText({ host: config.http.host, port: await api.start() });
  await directory.announce({
    ...connectionHints(config, httpAddress),
    clusterAddress: identity.address,
  });
  logger.info({ httpAddress, clusterAddress: identity.address }, 'waiting to become part of a cluster');
  onWaiting({ httpAddress });
  return api;
}

function waitingBackend(options: JoinClusterOptions, listener: JoinService): HttpApiBackend {
  const refuse = (): Promise<never> => Promise.reject(new ObError('OBS_CLUSTER_NOT_BOOTSTRAPPED'));
  const bootstrap: ServerOperations['bootstrap'] = (servers, progress = () => {}) =>
    listener.bootstrap(servers, progress);
  return {
    state: 'WAITING',
    operations: onlyAnswering({ bootstrap, tenants: () => Promise.resolve([]) }, refuse),
    tenantsNotOpen: () => 0,
    metrics: () => Promise.resolve(''),
    serverInfo: () => waitingDescription(options),
  };
}

function startingBackend(options: JoinClusterOptions): HttpApiBackend {
  const refuse = (): Promise<never> => Promise.reject(new ObError('OBS_SERVER_STARTING'));
  return {
    state: 'STARTING',
    operations: onlyAnswering({}, refuse),
    tenantsNotOpen: () => 0,
    metrics: () => Promise.resolve(''),
    serverInfo: () => waitingDescription(options),
  };
}

const waitingDescription = ({ config, directory, identity, version }: JoinClusterOptions): object => ({
  clusterName: config.clusterName,
  siteId: directory.siteId,
  siteNames: {},
  version,
  pid: process.pid,
  nodeId: directory.nodeId,
  zone: config.zone,
  clusterAddress: identity.address,
});

/** The operations of a server that supports only `answers` so far. */
const onlyAnswering = (answers: Partial<ServerOperations>, refuse: () => Promise<never>): ServerOperations =>
  new Proxy({} as ServerOperations, {
    get: (_, verb) => answers[verb as keyof ServerOperations] ?? refuse,
  });
