/** A proxy worker in the test's process, with a route table that the test writes. */
import { type AddressInfo, createServer } from 'node:net';
import { type Connection, type ConnectionOptions, createConnection } from 'mysql2/promise';
import { proxyParameterDefaults } from '../../src/api/proxy/proxy-parameters.ts';
import type { RouteTable } from '../../src/api/proxy/route-types.ts';
import { nodeClock } from '../../src/platform/clock.ts';
import { silentLogger } from '../../src/platform/logger.ts';
import { nodeRandom } from '../../src/platform/random.ts';
import type { ProxySettings } from '../../src/proxy/settings.ts';
import { type ProxyWorkerOptions, startProxyWorker } from '../../src/proxy/worker.ts';

export interface SiteSketch {
  /** The cluster's name is also its id. */
  readonly cluster: string;
  readonly addresses: readonly string[];
  /** Identities, by name. */
  readonly tenants: Readonly<Record<string, string>>;
  readonly epoch?: number;
  readonly stopped?: readonly string[];
  /** Makes the addresses peer ports. */
  readonly pin?: string;
}

/** Every server has a replica of every tenant of its site. Server n is in zone n. */
export const tableOf = (...sites: readonly SiteSketch[]): RouteTable => ({
  sites: sites.map(({ cluster, addresses, stopped = [], pin }) => ({
    id: cluster,
    pin,
    clusterName: cluster,
    revision: [1, 1],
    configServers: [],
    rootService: [],
    servers: addresses.map((address, index) => ({
      id: address,
      sqlAddress: address,
      zone: `zone${index + 1}`,
      region: 'region',
      stopped: stopped.includes(address),
    })),
  })),
  tenants: sites.flatMap(({ cluster, addresses, tenants, epoch = 0 }) =>
    Object.entries(tenants).map(([name, identity], tenantId) => ({
      site: cluster,
      tenantId,
      name,
      identity,
      role: 'STANDBY',
      writable: false,
      epoch,
      leader: null,
      term: 0,
      sequence: 0,
      replicas: addresses.map(server => ({ server, type: 'FULL', lagMs: 0 })),
    })),
  ),
});

export type TestProxy = Awaited<ReturnType<typeof startTestProxy>>;

/** Its times are long, so that a slow machine changes no result. */
export async function startTestProxy(
  table: RouteTable,
  siteKeys: Readonly<Record<string, string>>,
  settings: Partial<ProxySettings> = {},
  options: Partial<ProxyWorkerOptions> = {},
) {
  const logged: string[] = [];
  const worker = startProxyWorker({
    routes: { table: () => table, onChange: () => () => {}, refresh() {} },
    settings: {
      ...proxyParameterDefaults,
      holdMs: 120_000,
      probeTimeoutMs: 60_000,
      probeIntervalMs: 100,
      ...settings,
    },
    siteKeys: new Map(Object.entries(siteKeys)),
    clientTls: null,
    serverTls: null,
    version: 'test',
    clock: nodeClock,
    random: nodeRandom,
    logger: {
      ...silentLogger,
      error: (context, message) => logged.push(`${message} ${JSON.stringify(context)}`),
    },
    ...options,
  });
  const listener = createServer(socket => worker.accept(socket));
  await new Promise<void>(resolve => listener.listen(0, '127.0.0.1', resolve));
  const { port } = listener.address() as AddressInfo;
  return {
    worker,
    port,
    /** The records at level error. */
    logged,
    async connect(user: string, password: string, more: ConnectionOptions = {}): Promise<Connection> {
      const target = { host: '127.0.0.1', port, user, password, connectTimeout: 120_000 };
      const connection = await createConnection({ ...target, ...more });
      connection.on('error', () => undefined);
      return connection;
    },
    async stop(): Promise<void> {
      listener.close();
      await worker.close(0);
    },
  };
}

/** The first row of a query, as an array. */
export async function rowOf(connection: Connection, sql: string): Promise<unknown[] | undefined> {
  const [rows] = await connection.query({ sql, rowsAsArray: true });
  return (rows as unknown as unknown[][])[0];
}
