/**
 * Many tenants with one client each on three replicas, compared with PostgreSQL with as many databases and
 * two quorum standbys. Both run on the real disk, and then with slow flushes. Flushes are counted over all
 * three servers.
 */
import { LocalCluster } from '../local-cluster.ts';
import { type Bench, type BenchContext, type Figures, measureRounds } from './bench.ts';
import {
  busyNames,
  busyRows,
  cpuMicrosOf,
  createTenants,
  untilLedByFirst,
  updateAll,
} from './busy-tenants.ts';
import { startPostgres } from './postgres.ts';
import { targetAt } from './primary-site.ts';
import { SlowDisk } from './slow-disk.ts';
import { fillTable, type SysbenchTarget } from './sysbench.ts';

const slowFlushMs = 2;

interface Side {
  readonly disk: SlowDisk;
  readonly targets: readonly SysbenchTarget[];
}

async function run(context: BenchContext): Promise<Figures> {
  const { directory } = context;
  const names = busyNames(context);
  const seconds = context.small ? 2 : context.long ? 20 : 8;
  const [disk, peerDisk] = [new SlowDisk(directory, 'disk'), new SlowDisk(directory, 'postgres-disk')];
  await using postgres = await startPostgres(
    directory,
    2,
    [`max_connections=${names.length + 100}`],
    peerDisk,
  );
  await using cluster = await LocalCluster.make('bench', directory, { environment: disk.environment });
  await cluster.start();
  const query = postgres.connect(0);
  const createDatabases = async (): Promise<void> => {
    for (const name of names) await query(`CREATE DATABASE ${name}`);
  };
  const [leader] = await Promise.all([createTenants(cluster, names), createDatabases()]);
  const ours: Side = { disk, targets: names.map(name => targetAt(leader, name)) };
  const peer: Side = { disk: peerDisk, targets: names.map(database => ({ ...postgres.target, database })) };
  for (const target of [...ours.targets, ...peer.targets]) await fillTable(target, busyRows);
  // Otherwise PostgreSQL writes its new databases out during the rounds.
  for (const server of [0, 1, 2]) await postgres.connect(server)('CHECKPOINT');

  const load = async (side: Side, delayMs: number) => {
    side.disk.setDelay(delayMs);
    const [flushes, cpuMicros] = [side.disk.flushes, cpuMicrosOf(cluster)];
    const { commits, perSecond } = await updateAll(side.targets, 1, seconds);
    return {
      perSecond,
      flushes: (side.disk.flushes - flushes) / commits,
      cpuMicros: (cpuMicrosOf(cluster) - cpuMicros) / commits,
    };
  };
  const compare = (delayMs: number): Promise<Figures> =>
    measureRounds(context, `${delayMs} ms added to each flush`, async round => {
      const before = round % 2 === 0 ? await load(peer, delayMs) : null;
      // PostgreSQL's round can stall the shared disk for long enough to move leaders.
      await untilLedByFirst(cluster, names);
      const own = await load(ours, delayMs);
      const other = before ?? (await load(peer, delayMs));
      return {
        ratio: own.perSecond / other.perSecond,
        perSecond: own.perSecond,
        peerPerSecond: other.perSecond,
        flushesPerCommit: own.flushes,
        peerFlushesPerCommit: other.flushes,
        cpuMicrosPerCommit: own.cpuMicros,
      };
    });
  for (const side of [peer, ours]) await load(side, 0);
  const real = await compare(0);
  const slow = Object.entries(await compare(slowFlushMs)).map(
    ([name, value]) => [`${name}Slow`, value] as const,
  );
  return { tenants: names.length, ...real, ...Object.fromEntries(slow) };
}

export const flushBench: Bench = {
  name: 'flush',
  description:
    'many busy tenants compared with PostgreSQL, on the real disk and with 2 ms added to each flush',
  goals: { ratio: { atLeast: 0.7 }, ratioSlow: { atLeast: 0.7 }, flushesPerCommitSlow: { atMost: 0.3 } },
  shortRounds: 3,
  run,
};
