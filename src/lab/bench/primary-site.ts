/** Starts a benchmark's primary tenant with a sysbench table, on one server or a cluster, and its standby. */
import { type Connection, createConnection } from 'mysql2/promise';
import { LocalCluster, type LocalClusterOptions } from '../local-cluster.ts';
import { LocalSite } from '../local-site.ts';
import { fillTable, type SysbenchTarget } from './sysbench.ts';

export const benchTenant = 'bench';
export const benchRows = 100_000;
export const rootPassword = 'bench-password';

export const credentialsOf = (tenant = benchTenant): { user: string; password: string } => ({
  user: `root@${tenant}`,
  password: rootPassword,
});

export const sourceAt = (addresses: string, tenant = benchTenant): string =>
  `SERVICE=${addresses} USER=root@${tenant} PASSWORD=${rootPassword}`;

export const targetAt = (
  { sqlPort }: { readonly sqlPort: number },
  tenant = benchTenant,
): SysbenchTarget => ({
  driver: 'mysql',
  port: sqlPort,
  ...credentialsOf(tenant),
});

export const connectTo = ({ sqlPort }: LocalSite, tenant = benchTenant): Promise<Connection> =>
  createConnection({ host: '127.0.0.1', port: sqlPort, ...credentialsOf(tenant) });

/** Runs the statements on a new connection, and returns the first value of the last one. */
export async function query(site: LocalSite, statements: readonly string[]): Promise<unknown> {
  await using connection = await connectTo(site);
  let rows: unknown;
  for (const sql of statements) [rows] = await connection.query({ sql, rowsAsArray: true });
  return (rows as unknown[][])[0]?.[0];
}

export async function startSite(...parameters: ConstructorParameters<typeof LocalSite>): Promise<LocalSite> {
  const site = new LocalSite(...parameters);
  await site.start();
  return site;
}

/** Starts a server with one tenant and fills the table (`rows` 0: no table). */
export async function startBenchPrimary(directory: string, rows: number): Promise<LocalSite> {
  const site = await startSite('bench-a', directory);
  await site.api.call('tenant-create', { name: benchTenant, rootPassword });
  if (rows > 0) await fillTable(targetAt(site), rows);
  return site;
}

/** Starts a cluster whose tenant has a full replica on each server, and a table unless `rows` is 0. */
export async function startBenchCluster(
  directory: string,
  options: LocalClusterOptions & { readonly rows: number },
): Promise<LocalCluster> {
  const cluster = await LocalCluster.make('bench', directory, options);
  await cluster.start();
  await cluster.call('tenant-create', { name: benchTenant, rootPassword });
  const target = await leaderTarget(cluster);
  if (options.rows > 0) await fillTable(target, options.rows);
  return cluster;
}

export const leaderTarget = async (cluster: LocalCluster): Promise<SysbenchTarget> =>
  targetAt(await cluster.leaderOf(benchTenant));

export async function startBenchStandby(directory: string, primary: LocalSite): Promise<LocalSite> {
  const site = await startSite('bench-b', directory);
  await site.api.call('standby-create', {
    name: benchTenant,
    source: sourceAt(primary.addresses.peerAddress),
  });
  return site;
}
