/**
 * Isolation between the tenants of a three-server cluster, all led by one server. Small tenants commit at a
 * steady pace, first alone, then beside a bulk load, then beside an endless write. Last, many busy tenants
 * are compared with one.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Connection } from 'mysql2/promise';
import { LocalCluster } from '../local-cluster.ts';
import {
  type Bench,
  type BenchContext,
  type Figures,
  measureRounds,
  mustBeZero,
  percentile,
} from './bench.ts';
import { busyNames, busyRows, cpuMicrosOf, createTenants, updateAll } from './busy-tenants.ts';
import { connectTo, targetAt } from './primary-site.ts';
import { fillTable } from './sysbench.ts';

/** Enough that some share a worker with the noisy tenant, wherever it is placed. */
const neighbours = ['small1', 'small2', 'small3'];
const noisy = 'noisy';
const commitIntervalMs = 10;
/** This is mysqldump's default. */
const bulkStatementBytes = 1_048_576;
const endlessWrite =
  'INSERT INTO notes WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT n, n FROM c WHERE n < 0';
/** The single busy tenant has as many clients as the goal of the commit benchmark. */
const busyClients = 16;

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
  for (const endMs = performance.now() + seconds * 1_000; performance.now() < endMs;) {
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
  const tenants = busyNames(context);
  const leader = await createTenants(cluster, tenants);
  for (const name of tenants) await fillTable(targetAt(leader, name), busyRows);
  const load = async (names: readonly string[], threads: number) => {
    const startCpuMicros = cpuMicrosOf(cluster);
    const targets = names.map(name => targetAt(leader, name));
    const { commits, perSecond } = await updateAll(targets, threads, 2 * seconds);
    return { perSecond, cpuMicros: (cpuMicrosOf(cluster) - startCpuMicros) / commits };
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
  return {
    tenants: tenants.length,
    ...throughput,
    leaderChanges: (await cluster.proposals(tenants)) - before,
  };
}

export const neighboursBench: Bench = {
  name: 'neighbours',
  description:
    'commit latency beside a bulk load and an endless write, and many busy tenants compared with one',
  goals: {
    bulkP99Ratio: { atMost: 5 },
    runawayP99Ratio: { atMost: 5 },
    leaderChanges: mustBeZero,
    manyBusyRatio: { atLeast: 0.7 },
  },
  shortRounds: 3,
  run,
};
