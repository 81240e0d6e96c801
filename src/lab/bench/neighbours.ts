/**
 * Isolation between the tenants of a three-server cluster, all led by one server. Small tenants commit at a steady pace, first
 * alone, then beside a bulk load, then beside an endless write. Last, many busy tenants are compared with one.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Connection, createConnection } from 'mysql2/promise';
import { LocalCluster } from '../local-cluster.ts';
import type { LocalSite } from '../local-site.ts';
import { type Bench, type BenchContext, median, percentile } from './bench.ts';
import { cpuTicks } from './machine.ts';
import { type SysbenchTarget, sysbench } from './sysbench.ts';

const password = 'bench-password';
const script = 'oltp_update_non_index';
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

type Figures = Record<string, number>;

class Site {
  readonly cluster: LocalCluster;
  readonly leader: LocalSite;

  constructor(cluster: LocalCluster) {
    this.cluster = cluster;
    this.leader = cluster.servers[0] as LocalSite;
  }

  async create(names: readonly string[]): Promise<void> {
    for (const name of names)
      await this.cluster.call('tenant-create', { name, rootPassword: password, primaryZone: 'zone1' });
    const deadline = performance.now() + leaderWaitMs;
    for (const name of names) {
      while ((await this.cluster.leaderOf(name)) !== this.leader) {
        if (performance.now() > deadline) throw new Error(`${this.leader.name} does not lead tenant ${name}`);
        await sleep(100);
      }
    }
  }

  connect(tenant: string): Promise<Connection> {
    return createConnection({
      host: '127.0.0.1',
      port: this.leader.sqlPort,
      user: `root@${tenant}`,
      password,
    });
  }

  target(tenant: string): SysbenchTarget {
    return { driver: 'mysql', port: this.leader.sqlPort, user: `root@${tenant}`, password };
  }

  /** Every election raises it. */
  async proposals(tenants: readonly string[]): Promise<number> {
    let sum = 0;
    for (const tenant of ['sys', ...tenants]) {
      const replicas = [...(await this.cluster.replicasOf(tenant)).values()];
      sum += Math.max(...replicas.map(({ proposalId }) => proposalId));
    }
    return sum;
  }

  get cpuMs(): number {
    return this.cluster.servers.reduce((sum, { pid }) => sum + cpuTicks(pid ?? 0) * 10, 0);
  }
}

async function run(context: BenchContext): Promise<Figures> {
  const cluster = await LocalCluster.make('bench', context.directory);
  try {
    await cluster.start();
    const site = new Site(cluster);
    const seconds = context.small ? 2 : context.long ? 15 : 5;
    const { leaderChanges: besideNoise = 0, ...latency } = await measureLatency(context, site, seconds);
    const { leaderChanges: whileBusy = 0, ...throughput } = await measureThroughput(context, site, seconds);
    return { ...latency, ...throughput, leaderChanges: besideNoise + whileBusy };
  } finally {
    await cluster.stop();
  }
}

async function measureLatency(context: BenchContext, site: Site, seconds: number): Promise<Figures> {
  const tenants = [...neighbours, noisy];
  await site.create(tenants);
  const small = await Promise.all(neighbours.map(name => site.connect(name)));
  const [loader, killer] = [await site.connect(noisy), await site.connect(noisy)];
  try {
    for (const client of [...small, loader]) await client.query('CREATE TABLE notes (id INT, note TEXT)');
    const probe = async () =>
      (await Promise.all(small.map(client => commitSteadily(client, seconds)))).flat();
    await probe();
    const before = await site.proposals(tenants);
    const rounds: Figures[] = [];
    for (let round = 1; round <= context.rounds; round++) {
      const quietP99Ms = percentile(await probe(), 0.99);
      const loading = probe();
      const bulkMiBPerSecond = (await loadUntil(loader, loading)) / seconds;
      const besideBulk = await loading;
      const endless = loader.query(endlessWrite).catch(() => undefined);
      const besideRunaway = await probe();
      const killedAtMs = performance.now();
      await killer.query(`KILL QUERY ${loader.threadId}`);
      await endless;
      const figures = {
        bulkP99Ratio: percentile(besideBulk, 0.99) / quietP99Ms,
        runawayP99Ratio: percentile(besideRunaway, 0.99) / quietP99Ms,
        quietP99Ms,
        bulkMaxMs: percentile(besideBulk, 1),
        runawayMaxMs: percentile(besideRunaway, 1),
        bulkMiBPerSecond,
        killMs: performance.now() - killedAtMs,
      };
      rounds.push(figures);
      context.note(`Round ${round}: ${summary(figures)}`);
    }
    return { ...medians(rounds), leaderChanges: (await site.proposals(tenants)) - before };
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

async function measureThroughput(context: BenchContext, site: Site, seconds: number): Promise<Figures> {
  const count = context.tenants ?? (context.small ? 10 : 100);
  const tenants = Array.from({ length: count }, (_, index) => `busy${index + 1}`);
  await site.create(tenants);
  for (const name of tenants)
    await sysbench(site.target(name), { script, command: 'prepare', threads: 1, seconds: 0, rows: busyRows });
  /** The time includes starting the clients, so that the rates of many are never added up beyond their overlap. */
  const load = async (names: readonly string[], threads: number) => {
    const [startMs, startCpuMs] = [performance.now(), site.cpuMs];
    const options = { script, command: 'run', threads, seconds: 2 * seconds, rows: busyRows } as const;
    const results = await Promise.all(names.map(name => sysbench(site.target(name), options)));
    const commits = results.reduce((sum, result) => sum + result.transactionsPerSecond * options.seconds, 0);
    return {
      perSecond: (commits * 1_000) / (performance.now() - startMs),
      cpuMicros: ((site.cpuMs - startCpuMs) * 1_000) / commits,
    };
  };
  const before = await site.proposals(tenants);
  const rounds: Figures[] = [];
  for (let round = 1; round <= context.rounds; round++) {
    const one = await load(tenants.slice(0, 1), busyClients);
    const many = await load(tenants, 1);
    const figures = {
      manyBusyRatio: many.perSecond / one.perSecond,
      oneBusyPerSecond: one.perSecond,
      manyBusyPerSecond: many.perSecond,
      oneBusyCpuMicrosPerCommit: one.cpuMicros,
      manyBusyCpuMicrosPerCommit: many.cpuMicros,
    };
    rounds.push(figures);
    context.note(`Round ${round}: ${summary(figures)}`);
  }
  return { tenants: count, ...medians(rounds), leaderChanges: (await site.proposals(tenants)) - before };
}

const medians = (rounds: readonly Figures[]): Figures =>
  Object.fromEntries(
    Object.keys(rounds[0] ?? {}).map(name => [name, median(rounds.map(round => round[name] ?? Number.NaN))]),
  );

const summary = (figures: Figures): string =>
  Object.entries(figures)
    .map(([name, value]) => `${name} ${value.toFixed(value < 100 ? 2 : 0)}`)
    .join(', ');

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
