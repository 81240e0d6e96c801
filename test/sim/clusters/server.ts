/**
 * A site and its servers, composed as `src/server/compose.ts` does it, with the settings of `init`. The
 * MySQL and HTTP listeners are left out: clients and commands call what is behind them.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import manifest from '../../../package.json' with { type: 'json' };
import { must } from '../../../src/base/assert.ts';
import { isObError } from '../../../src/base/errors.ts';
import type { ConfigServer } from '../../../src/ops/config-server/config-server.ts';
import { nodeDisk } from '../../../src/platform/disk.ts';
import type { Logger } from '../../../src/platform/logger.ts';
import type { Random } from '../../../src/platform/random.ts';
import type { TenantHost } from '../../../src/replica/host.ts';
import { SiteNames } from '../../../src/replica/sites/site-names.ts';
import type { TenantLeader } from '../../../src/replica/leader/tenant-leader.ts';
import { NodeLinks } from '../../../src/rpc/node-links.ts';
import { clusterIdentity } from '../../../src/server/directory/cluster-identity.ts';
import { createConfigServer, withRegistration } from '../../../src/server/wiring/config-server.ts';
import { nodesOf, TenantComponents } from '../../../src/server/wiring/tenants.ts';
import { configSchema, type ServerConfig } from '../../../src/server/config/schema.ts';
import { openDataDirectory } from '../../../src/server/directory/data-directory.ts';
import { tenantSettings } from '../../../src/server/config/live-settings.ts';
import { peerDirectory, sqlDirectory } from '../../../src/server/tenant-access.ts';
import type { TenantDirectory } from '../../../src/sql/directory.ts';
import { SourceServers } from '../../../src/standby/network/source-servers.ts';
import { LogServer } from '../../../src/standby/network/log-server.ts';
import type { WorkerPool } from '../../../src/tenant/main/worker-pool.ts';
import { processDefaults } from '../../support/host-defaults.ts';
import type { SimRandom } from '../../support/sim/random.ts';
import type { Network } from './network.ts';
import { type Processor, SimProcess } from './process.ts';
import type { Scheduler } from './scheduler.ts';

export const tenant = 'shop';

export interface Surroundings {
  readonly directory: string;
  readonly scheduler: Scheduler;
  readonly network: Network;
  readonly workers: WorkerPool;
  readonly random: SimRandom;
  /** Whether the servers publish and relay routes. */
  readonly hasRoutes?: boolean;
  /** Receives the servers' log records. */
  readonly log: (line: string) => void;
  /** A step of a role change has become durable, such as `role:F5`. */
  readonly reached: (server: Server, point: string) => void;
}

/** A server that has finished starting. */
export interface Serving {
  readonly process: SimProcess;
  readonly parts: TenantComponents;
  readonly sql: TenantDirectory;
  readonly routes: ConfigServer | null;
}

export class Site {
  readonly name: string;
  readonly servers: readonly Server[];
  /** It never starts again. */
  isLost = false;
  /** False between dropping the tenant and creating it again. */
  hasTenant = true;
  /** Known once a server has started. */
  id = '';
  readonly #random: Random;

  constructor(name: string, size: number, surroundings: Surroundings) {
    this.name = name;
    this.#random = seededRandom(surroundings.random.fork());
    const secretFile = size === 1 ? null : join(surroundings.directory, `${name}.secret`);
    if (secretFile !== null) writeFileSync(secretFile, name.repeat(48), { mode: 0o600 });
    this.servers = Array.from(
      { length: size },
      (_, at) => new Server(this, at + 1, secretFile, surroundings),
    );
  }

  get hosts(): string[] {
    return this.servers.map(({ name }) => name);
  }

  /** The value of `--from` at another site. */
  get peerAddresses(): string {
    return this.servers.map(({ peerAddress }) => peerAddress).join(';');
  }

  get isDown(): boolean {
    return this.servers.every(({ isRunning }) => !isRunning);
  }

  get leader(): Server | undefined {
    return this.servers.find(({ leadership }) => leadership !== null);
  }

  get isWritable(): boolean {
    return this.servers.some(({ isWritable }) => isWritable);
  }

  /** Leaves the data directories as `obstandby cluster bootstrap` does. */
  async bootstrap(): Promise<void> {
    if (this.servers.length === 1) return;
    const members = [];
    for (const { config, clusterAddress: address } of this.servers) {
      const directory = await openDataDirectory(config.dataDirectory, nodeDisk, this.#random, 0);
      const server = { nodeId: directory.nodeId, address, zone: config.zone, region: config.region };
      members.push({ directory, server });
    }
    const { siteId: clusterId, secretKey } = must(members[0], 'a server').directory;
    const servers = members.map(({ server }) => server);
    const sysNodes = servers.map(({ nodeId }) => nodeId);
    for (const { directory } of members) {
      const { nodeId } = directory;
      await directory.join({ clusterId, nodeId, servers, sysNodes, firstSysNodes: sysNodes }, secretKey);
      directory.release();
    }
  }
}

export class Server {
  readonly site: Site;
  /** The server's name is also its host name. */
  readonly name: string;
  readonly config: ServerConfig;
  readonly peerAddress: string;
  readonly clusterAddress: string;
  serving: Serving | null = null;
  /** A file operation or an SQLite request takes between one and this many milliseconds. */
  ioMsMax = 1;
  /** Makes work take time in each later process. */
  newProcessor: (() => Processor) | undefined;
  /** Replaces parts of the host in each later process. */
  hostOf: ((process: SimProcess) => Partial<TenantHost>) | undefined;
  readonly #surroundings: Surroundings;
  #process: SimProcess | null = null;
  #close: (() => Promise<void>) | null = null;
  #openedEpoch = 0;

  constructor(site: Site, number: number, secretFile: string | null, surroundings: Surroundings) {
    const host = `${site.name}${number}`;
    this.site = site;
    this.name = host;
    this.#surroundings = surroundings;
    this.config = configSchema.parse({
      clusterName: site.name,
      zone: `zone${number}`,
      dataDirectory: join(surroundings.directory, host),
      peer: { host },
      cluster: { host, secretFile },
      log: { blockBytes: 262_144 },
    });
    this.peerAddress = `${host}:${this.config.peer.port}`;
    this.clusterAddress = `${host}:${this.config.cluster.port}`;
    mkdirSync(this.config.dataDirectory);
  }

  /** As an explicit `tenant.coolAfterMs` in a file, which also turns the warm set off. */
  coolAfter(coolAfterMs: number): void {
    Object.assign(this.config.tenant, { coolAfterMs, warmMax: 0 });
  }

  get isRunning(): boolean {
    return this.#process !== null;
  }

  get leadership(): TenantLeader | null {
    return this.serving?.parts.registry.find(tenant)?.leadership ?? null;
  }

  get holdsLease(): boolean {
    return this.serving?.parts.registry.find(tenant)?.log.holdsLease() === true;
  }

  /** Its engine is open for writes. Each statement also needs the lease. */
  get isWritable(): boolean {
    const userTenant = this.serving?.parts.registry.find(tenant);
    return (
      userTenant?.leadership?.local.writable === true &&
      userTenant.replica.hasEngine &&
      userTenant.engine.leads
    );
  }

  /** The role epoch in which its site last opened for writes, as far as this server knows. */
  get openedEpoch(): number {
    this.#openedEpoch = this.leadership?.role.view().row.opening?.epoch ?? this.#openedEpoch;
    return this.#openedEpoch;
  }

  /** Does nothing if it is running. A failure to start, like any fatal error, fails the simulation. */
  start(): void {
    if (this.#process !== null) return;
    const { scheduler, workers, random } = this.#surroundings;
    const ioMs = () => (this.ioMsMax === 1 ? 1 : random.between(1, this.ioMsMax));
    const process = new SimProcess(
      scheduler,
      workers,
      this.config.dataDirectory,
      ioMs,
      this.newProcessor?.(),
    );
    this.#process = process;
    const onFatal = (cause: unknown): void => {
      const what = isObError(cause) ? `${cause.code}: ${cause.message}` : String(cause);
      if (process.isAlive) scheduler.fail(new Error(`fatal error at ${this.name}: ${what}`, { cause }));
    };
    // From an event, so that the files of the previous process have been released.
    process.clock.after(0, () => void this.#compose(process, onFatal).catch(onFatal));
  }

  /** Shuts down a serving server in the order that SIGTERM does. Clients are disconnected first. */
  async stop(isHurried = () => false): Promise<void> {
    await this.serving?.parts.handover.leave(isHurried);
    this.serving = null;
    await must(this.#close, 'a server that has started')();
    this.kill();
  }

  kill(): void {
    this.#process?.kill();
    this.#process = null;
    this.#close = null;
    this.serving = null;
  }

  async #compose(process: SimProcess, onFatal: (error: unknown) => void): Promise<void> {
    const { config, name, peerAddress } = this;
    const { clock, disk, pool } = process;
    const { clusterName } = config;
    const net = this.#surroundings.network.netOf(name, process);
    const random = seededRandom(this.#surroundings.random.fork());
    const logger = tracingLogger(line => process.isAlive && this.#surroundings.log(`${name} ${line}`));
    const startTime = clock.wall();
    const directory = await openDataDirectory(config.dataDirectory, disk, random, 0);
    const lockedAt = clock.now();
    process.closeAtExit({ close: () => directory.release() });
    this.site.id = directory.siteId;
    const platform = { net, clock, random, logger, onFatal };
    const identity = clusterIdentity(config, directory);
    const cluster = identity && {
      identity,
      links: new NodeLinks({
        ...platform,
        self: directory.nodeId,
        listen: { host: name, port: config.cluster.port },
        advertise: () => identity.address,
        cluster: () => directory.cluster?.clusterId ?? null,
        secret: identity.secret,
        isStarting: () => this.#close === null,
        clusterName,
      }),
    };
    await cluster?.links.start();
    cluster?.links.setNodes(nodesOf(directory.cluster?.servers ?? [], null));
    const siteNames = new SiteNames();
    siteNames.learn(directory.siteId, clusterName);
    const advertise = () => this.site.peerAddresses;
    const parts = new TenantComponents({
      config,
      directory,
      lockedAt,
      settings: tenantSettings(config),
      version: manifest.version,
      cluster,
      host: {
        ...processDefaults(clock),
        ...platform,
        clusterName,
        advertise,
        disk,
        pool,
        observer: { electionWon: () => process.count('election', ''), store: opening => opening },
        peerTls: null,
        siteNames,
        sourceServers: new SourceServers(platform),
        variables: { AWS_ACCESS_KEY_ID: name, AWS_SECRET_ACCESS_KEY: 'unused', AWS_REGION: 'us-east-1' },
        followers: incarnation => logServer.followers(incarnation),
        readers: incarnation => logServer.readers.of(incarnation),
        dismissReader: user => logServer.readers.dismiss(user),
        forgetFollowers: incarnation => logServer.forget(incarnation),
        forgetFollowersAt: (incarnation, site) => logServer.forgetSite(incarnation, site),
        mayChangeRoles: async (_engine, user) => user === 'root' || parts.site.mayChangeRoles(user),
        engineClosed: () => {},
        routeChanged: id => routes?.publisher.changed(id),
        reached: point => process.isAlive && this.#surroundings.reached(this, point),
        ...this.hostOf?.(process),
      },
      description: () => ({
        startTime,
        sqlAddress: `${name}:${config.sql.port}`,
        peerAddress,
        httpAddress: null,
      }),
    });
    const routes: ConfigServer | null =
      this.#surroundings.hasRoutes === true
        ? createConfigServer(parts, directory, cluster?.links ?? null, config)
        : null;
    const paired = parts.site.withPairedSites(peerDirectory(parts));
    const peers = routes === null ? paired : withRegistration(paired, parts, routes);
    const logServer: LogServer = new LogServer({
      ...platform,
      address: { host: name, port: config.peer.port },
      cluster: clusterName,
      site: directory.siteId,
      advertise,
      directory: {
        ...peers,
        verifier: (tenant, ...login) => {
          process.count('login', tenant);
          return peers.verifier(tenant, ...login);
        },
      },
    });
    await logServer.start();
    await parts.open();
    if (!process.isAlive) return;
    routes?.start();
    this.#close = async () => {
      routes?.stop();
      await parts.flush();
      await parts.close();
      await logServer.stop();
      await cluster?.links.stop();
    };
    this.serving = { process, parts, sql: sqlDirectory(parts), routes };
  }
}

/** Data directories accept only well-formed UUIDs. */
function seededRandom(random: SimRandom): Random {
  const hex = (digits: number) => Buffer.from(random.bytes(6)).toString('hex').slice(0, digits);
  return {
    bytes: count => random.bytes(count),
    fraction: () => random.fraction(),
    uuid: () => `${hex(8)}-${hex(4)}-4${hex(3)}-8${hex(3)}-${hex(12)}`,
  };
}

function tracingLogger(write: (line: string) => void, bound: object = {}): Logger {
  const record = (context: object, message: string) =>
    write(`${message} ${JSON.stringify({ ...bound, ...context })}`);
  return {
    // Elections are logged at this level, and a trace needs them.
    debug: (context, message) => message === 'candidate' && record(context, message),
    info: record,
    warn: record,
    error: record,
    child: context => tracingLogger(write, { ...bound, ...context }),
  };
}
