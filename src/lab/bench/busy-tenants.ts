/** Creates many tenants that one server leads, and runs single-row updates on all of them at once. */
import { must } from '../../base/assert.ts';
import type { LocalCluster } from '../local-cluster.ts';
import type { LocalSite } from '../local-site.ts';
import { waitFor } from '../wait.ts';
import type { BenchContext } from './bench.ts';
import { cpuTicks } from './machine.ts';
import { rootPassword } from './primary-site.ts';
import { sysbench, type SysbenchTarget, updateScript } from './sysbench.ts';

export const busyRows = 1_000;
const leaderWaitMs = 60_000;

export const busyNames = ({ tenants, small }: BenchContext): string[] =>
  Array.from({ length: tenants ?? (small ? 10 : 100) }, (_, index) => `busy${index + 1}`);

export const cpuMicrosOf = (cluster: LocalCluster): number =>
  cluster.servers.reduce((sum, { pid }) => sum + cpuTicks(pid ?? 0) * 10_000, 0);

/** Returns the server that leads them. */
export async function createTenants(cluster: LocalCluster, names: readonly string[]): Promise<LocalSite> {
  for (const name of names) await cluster.call('tenant-create', { name, rootPassword, primaryZone: 'zone1' });
  return untilLedByFirst(cluster, names);
}

/** Waits until the first server, their primary zone, leads all these tenants. Returns that server. */
export async function untilLedByFirst(cluster: LocalCluster, names: readonly string[]): Promise<LocalSite> {
  const leader = must(cluster.servers[0], 'a server');
  for (const name of names)
    await waitFor(
      `the leader of ${name}`,
      leaderWaitMs,
      async () => (await cluster.leaderOf(name)) === leader,
    );
  return leader;
}

/** The time includes starting the clients, so that their rates add up only as far as they overlap. */
export async function updateAll(
  targets: readonly SysbenchTarget[],
  threads: number,
  seconds: number,
): Promise<{ readonly commits: number; readonly perSecond: number }> {
  const startMs = performance.now();
  const options = { script: updateScript, command: 'run', threads, seconds, rows: busyRows } as const;
  const results = await Promise.all(targets.map(target => sysbench(target, options)));
  const commits = results.reduce((sum, result) => sum + result.transactionsPerSecond * seconds, 0);
  return { commits, perSecond: (commits * 1_000) / (performance.now() - startMs) };
}
