/**
 * Isolation between the tenants of a three-server cluster, all led by one server. Small tenants commit at a steady pace, first
 * alone, then beside a bulk load, then beside an endless write. Last, many busy tenants are compared with one.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Connection } from 'mysql2/promise';
import { must } from '../../base/assert.ts';
import { LocalCluster } from '../local-cluster.ts';
import type { LocalSite } from '../local-site.ts';
import { waitFor } from '../wait.ts';
import { type Bench, type BenchContext, type Figures, measureRounds, percentile } from './bench.ts';
import { cpuTicks } from './machine.ts';
import { connectTo, rootPassword, targetAt } from './primary-site.ts';
import { fillTable, sysbench, updateScript } from './sysbench.ts';

/** Enough that some share a worker with the noisy tenant, wherever it is placed. */
const neighbours = ['small1', 'small2', 'small3'];
const noisy = 'noisy';
const commitIntervalMs = 10;
/** mysqldump's default */
const bulkStatementBytes = 1_048_576;
const endlessWrite =
  'INSERT INTO notes WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n, n FROM c WHERE n < 0';
const busyRows = 1_000;
/** of the one busy tenant, as in the goal of the commit benchmark */
const busyClients = 16;
const leaderWaitMs = 60_000;

async function createTenants(cluster: LocalCluster, names: readonly string[]): Promise<LocalSite> {
  const leader = must(cluster.servers[0], 'a server');
  for (const name of names) await cluster.call('tenant-create', { name, rootPassword, primaryZone: 'zone1' });
  for (const name of names)
    await waitFor(
      `the leader of ${name}`,
      leaderWaitMs,
      async () => (await cluster.leaderOf(name)) === leader,
    );
  return leader;
}

async function run(context: BenchContext): Promise<Figures> {
  await using cluster = await LocalCluster.make('bench', context.directory);
  await cluster.start();
  const seconds = context.small ? 2 : context.long ? 15 : 5;
  const { leaderChanges: besideNoise = 0, ...latency } = await measureLatency(context, cluster, seconds);
  const { leaderChanges: whileBusy = 0, ...throughput } = await measureThroughput(context, cluster, seconds);
  return { ...latency, ...throughput, leaderChanges: besideNoise + whileBusy };
}

async function measureLatency(
  context: BenchContext,
  cluster: LocalCluster,
  seconds: number,
): Promise<Figures> {
  const tenants = [...neighbours, noisy];
  const leader = await createTenants(cluster, tenants);
  const small = await Promise.all(neighbours.map(name => connectTo(leader, name)));
  const [loader, killer] = [await connectTo(leader, noisy), await connectTo(leader, noisy)];
  try {
    for (const client of [...small, loader]) await client.query('CREATE TABLE notes (id INT, note TEXT)');
    const probe = async () =>
      (await Promise.all(small.map(client => commitSteadily(client, seconds)))).flat();
    await probe();
    const before = await cluster.proposals(tenants);
    const latency = await measureRounds(context, 'Latency', async () => {
      const quietP99Ms = percentile(await probe(), 0.99);
      const loading = probe();
      const bulkMiBPerSecond = (await loadUntil(loader, loading)) / seconds;
      const besideBulk = await loading;
      const endless = loader.query(endlessWrite).catch(() => undefined);
      const besideRunaway = await probe();
      const killedAtMs = performance.now();
      await killer.query(`KILL QUERY ${loader.threadId}`);
      await endless;
      return {
        bulkP99Ratio: percentile(besideBulk, 0.99) / quietP99Ms,
        runawayP99Ratio: percentile(besideRunaway, 0.99) / quietP99Ms,
        quietP99Ms,
        bulkMaxMs: percentile(besideBulk, 1),
        runawayMaxMs: percentile(besideRunaway, 1),
        bulkMiBPerSecond,
        killMs: performance.now() - killedAtMs,
      };
    });
    return { ...latency, leaderChanges: (await cluster.proposals(tenants)) - before };
  } finally {
    for (const client of [...small, loader, killer]) client.destroy();
  }
}

/** Commit latencies. A stall also counts for the commits that were due during it. */
async function commitSteadily(client: Connection, seconds: number): Promise<number[]> {
  const latenciesMs: number[] = [];
  for (const endMs = performance.now() + seconds * 1_000; performance.now() < endMs; ) {
    const startMs = performance.now();
    await client.execute("INSERT INTO notes VALUES (?, 'a note')", [latenciesMs.length]);
    const tookMs = performance.now() - startMs;
    for (let ms = tookMs; ms > 0; ms -= commitIntervalMs) latenciesMs.push(ms);
    await sleep(Math.max(0, commitIntervalMs - tookMs));
  }
  return latenciesMs;
}

/** Returns the MiB of SQL that were loaded. */
async function loadUntil(client: Connection, end: Promise<unknown>): Promise<number> {
  const row = `(123456,'${'x'.repeat(100)}')`;
  const rows = Array.from({ length: Math.floor(bulkStatementBytes / (row.length + 1)) }, () => row);
  const insert = `INSERT INTO notes VALUES ${rows.join()}`;
  const state = { isOver: false };
  const stop = () => {
    state.isOver = true;
  };
  end.then(stop, stop);
  let bytes = 0;
  for (; !state.isOver; bytes += insert.length) await client.query(insert);
  return bytes / 2 ** 20;
}

async function measureThroughput(
  context: BenchContext,
  cluster: LocalCluster,
  seconds: number,
): Promise<Figures> {
  const count = context.tenants ?? (context.small ? 10 : 100);
  const tenants = Array.from({ length: count }, (_, index) => `busy${index + 1}`);
  const leader = await createTenants(cluster, tenants);
  for (const name of tenants) await fillTable(targetAt(leader, name), busyRows);
  const cpuMs = (): number => cluster.servers.reduce((sum, { pid }) => sum + cpuTicks(pid ?? 0) * 10, 0);
  /** The time includes starting the clients, so that the rates of many are never added up beyond their overlap. */
  const load = async (names: readonly string[], threads: number) => {
    const [startMs, startCpuMs] = [performance.now(), cpuMs()];
    const options = {
      script: updateScript,
      command: 'run',
      threads,
      seconds: 2 * seconds,
      rows: busyRows,
    } as const;
    const results = await Promise.all(names.map(name => sysbench(targetAt(leader, name), options)));
    const commits = results.reduce((sum, result) => sum + result.transactionsPerSecond * options.seconds, 0);
    return {
      perSecond: (commits * 1_000) / (performance.now() - startMs),
      cpuMicros: ((cpuMs() - startCpuMs) * 1_000) / commits,
    };
  };
  const before = await cluster.proposals(tenants);
  const throughput = await measureRounds(context, 'Throughput', async () => {
    const one = await load(tenants.slice(0, 1), busyClients);
    const many = await load(tenants, 1);
    return {
      manyBusyRatio: many.perSecond / one.perSecond,
      oneBusyPerSecond: one.perSecond,
      manyBusyPerSecond: many.perSecond,
      oneBusyCpuMicrosPerCommit: one.cpuMicros,
      manyBusyCpuMicrosPerCommit: many.cpuMicros,
    };
  });
  return { tenants: count, ...throughput, leaderChanges: (await cluster.proposals(tenants)) - before };
}

export const neighboursBench: Bench = {
  name: 'neighbours',
  description:
    'commit latency beside a bulk load and an endless write, and many busy tenants compared with one',
  goals: {
    bulkP99Ratio: { atMost: 5 },
    runawayP99Ratio: { atMost: 5 },
    leaderChanges: { atMost: 0 },
    manyBusyRatio: { atLeast: 0.7 },
  },
  shortRounds: 3,
  run,
};
