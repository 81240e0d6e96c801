/**
 * A C replica beside an R replica, on a cluster of two servers: the time of aggregations, the lag under a
 * steady load, and the primary's commit rate. The R replica is queried in SQLite's own dialect, which is its
 * fastest, and both must give the same rows.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Connection } from 'mysql2/promise';
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import { LocalCluster } from '../local-cluster.ts';
import type { LocalSite } from '../local-site.ts';
import { waitFor } from '../wait.ts';
import {
  type Bench,
  type BenchContext,
  type Figures,
  measureRounds,
  percentile,
  secondsOf,
} from './bench.ts';
import { BenchLoad } from './bench-tenant.ts';
import { cpuTicks, residentMiB } from './machine.ts';
import { benchTenant, connectTo, rootPassword } from './primary-site.ts';

const localities = { R: 'F@zone1, R@zone2', C: 'F@zone1, C@zone2' };
const fillRows = 50_000;
const clients = 16;
const steadyPerSecond = 1_000;
const sampleMs = 100;
const waitMs = 600_000;

/** They mean the same in both dialects, and no index helps them. */
const aggregations = {
  total: 'SELECT count(*), sum(quantity), max(cents) FROM sales',
  groups: 'SELECT region, count(*), sum(cents) FROM sales GROUP BY region ORDER BY region',
  top: `SELECT product, sum(quantity * cents) AS revenue FROM sales WHERE day >= '2024-07-01'
        GROUP BY product ORDER BY revenue DESC, product LIMIT 10`,
};

interface Servers {
  readonly cluster: LocalCluster;
  readonly primary: LocalSite;
  readonly replica: LocalSite;
}

async function run(context: BenchContext): Promise<Figures> {
  await using cluster = await LocalCluster.make('bench', context.directory, { servers: 2 });
  await cluster.start();
  const [primary, replica] = [must(cluster.servers[0], 'a server'), must(cluster.servers[1], 'a server')];
  const servers = { cluster, primary, replica };
  // First, while no large table keeps the disk busy.
  const commits = await measureCommits(context, servers);
  const rows = context.small ? fillRows : 5_000_000;
  await createSales(servers, benchTenant, localities.R, rows);
  await using rowSession = await openReader(replica, benchTenant, 'sqlite', rows);
  const byRow = await measureAggregations(context, 'R', rowSession);

  const started = performance.now();
  await cluster.call('tenant-alter', { name: benchTenant, locality: localities.C });
  await using columnSession = await openReader(replica, benchTenant, 'duckdb', rows);
  const loadSeconds = (performance.now() - started) / 1_000;
  const byColumn = await measureAggregations(context, 'C', columnSession);
  if (byRow.results !== byColumn.results)
    throw new ObError('OBS_BENCH_TOOL_FAILED', {
      tool: 'the columnstore',
      what: 'its results differ from the rows',
    });

  const figures: Figures = { rows, loadSeconds, ...commits };
  const speedups = Object.entries(byRow.times).map(([name, rowMs]) => {
    const columnMs = byColumn.times[name] ?? Number.NaN;
    Object.assign(figures, { [`${name}RowMs`]: rowMs, [`${name}ColumnMs`]: columnMs });
    return rowMs / columnMs;
  });
  const lag = await measureLag(primary, columnSession, rows, context.small ? 3 : 35);
  const store = (await cluster.replicasOf(benchTenant)).get(replica)?.columnstore;
  return {
    ...figures,
    leastSpeedup: Math.min(...speedups),
    ...lag,
    storeMiB: residentMiB({ pid: store?.pid ?? undefined }),
  };
}

async function createSales(
  { cluster, primary }: Servers,
  name: string,
  locality: string,
  rows: number,
): Promise<void> {
  await cluster.call('tenant-create', { name, rootPassword, locality });
  await using connection = await connectTo(primary, name);
  await connection.query(
    'CREATE TABLE sales (id BIGINT PRIMARY KEY, region VARCHAR(16), product INT, quantity INT, cents BIGINT, day DATE)',
  );
  await connection.query("SET ob_sql_dialect = 'sqlite'");
  for (let first = 1; first <= rows; first += fillRows)
    await connection.query(
      `WITH RECURSIVE n(i) AS (SELECT ${first} UNION ALL SELECT i + 1 FROM n WHERE i < ${first + fillRows - 1})
       INSERT INTO sales SELECT i, 'region ' || abs(random() % 20), abs(random() % 10000), 1 + abs(random() % 9),
         abs(random() % 100000), date('2024-01-01', '+' || abs(random() % 366) || ' days') FROM n`,
    );
}

const rowsOf = async (session: Connection, sql: string): Promise<unknown[][]> =>
  (await session.query({ sql, rowsAsArray: true }))[0] as unknown[][];

/** Resolves when the replica shows all rows in that dialect. */
async function openReader(
  replica: LocalSite,
  tenant: string,
  dialect: string,
  rows: number,
): Promise<Connection> {
  const session = await connectTo(replica, tenant);
  await session.query(
    `SET ob_read_consistency = 'WEAK', ob_query_timeout = ${waitMs * 1_000}, ob_sql_dialect = '${dialect}'`,
  );
  const hasAll = () =>
    rowsOf(session, 'SELECT max(id) FROM sales').then(
      ([row]) => Number(row?.[0]) === rows,
      () => false,
    );
  await waitFor(`the rows of ${tenant} in the ${dialect} dialect`, waitMs, hasAll, sampleMs);
  return session;
}

async function measureAggregations(context: BenchContext, type: string, session: Connection) {
  const results = new Map<string, string>();
  const times = await measureRounds(context, `aggregations on ${type}`, async () => {
    const round: Figures = {};
    for (const [name, sql] of Object.entries(aggregations))
      round[name] =
        1_000 * (await secondsOf(async () => results.set(name, (await rowsOf(session, sql)).join(';'))));
    return round;
  });
  return { times, results: [...results].join('\n') };
}

/** Single-row updates of random rows, each a commit. Returns their rate. */
async function updateRows(
  primary: LocalSite,
  tenant: string,
  rows: number,
  seconds: number,
  perSecondMax: number,
) {
  const connections = await Promise.all(Array.from({ length: clients }, () => connectTo(primary, tenant)));
  const load = new BenchLoad(rows);
  const started = performance.now();
  let sent = 0;
  const write = async (connection: Connection): Promise<void> => {
    while (performance.now() < started + seconds * 1_000) {
      const earlyMs = started + (1_000 * sent++) / perSecondMax - performance.now();
      if (earlyMs > 0) await sleep(earlyMs);
      await connection.execute('UPDATE sales SET cents = cents + 1 WHERE id = ?', [1 + load.below(rows)]);
    }
  };
  try {
    await Promise.all(connections.map(write));
    return { commits: sent, perSecond: (1_000 * sent) / (performance.now() - started) };
  } finally {
    for (const connection of connections) connection.destroy();
  }
}

/** Lag is the age of the SCN that a query reports. SCNs are the primary's wall clock, on this machine. */
async function measureLag(
  primary: LocalSite,
  session: Connection,
  rows: number,
  seconds: number,
): Promise<Figures> {
  const currentScnMs = async (): Promise<number> => {
    await session.query('SELECT 1');
    const [row] = await rowsOf(session, 'SELECT @@ob_columnstore_scn');
    return Number(row?.[0]) / 1_000;
  };
  // Until its next batch, a store has the SCN at which its first load began.
  const loadedMs = Date.now();
  await waitFor(
    'the batch after the first load',
    waitMs,
    async () => (await currentScnMs()) > loadedMs,
    sampleMs,
  );
  const samplesMs: number[] = [];
  const sample = async (endMs: number): Promise<void> => {
    while (performance.now() < endMs) {
      const scnMs = await currentScnMs();
      samplesMs.push(Date.now() - scnMs);
      await sleep(sampleMs);
    }
  };
  const [{ perSecond }] = await Promise.all([
    updateRows(primary, benchTenant, rows, seconds, steadyPerSecond),
    sample(performance.now() + seconds * 1_000),
  ]);
  return {
    lagP50Ms: percentile(samplesMs, 0.5),
    lagMaxMs: Math.max(...samplesMs),
    lagCommitsPerSecond: perSecond,
  };
}

/** Two equal tenants alternate at full load. The store shares the cores, so primary CPU time is given too. */
async function measureCommits(context: BenchContext, servers: Servers): Promise<Figures> {
  const { cluster, primary, replica } = servers;
  await createSales(servers, 'with-r', localities.R, fillRows);
  await createSales(servers, 'with-c', localities.C, fillRows);
  (await openReader(replica, 'with-c', 'duckdb', fillRows)).destroy();
  const measure = async (tenant: string) => {
    const ticks = cpuTicks(primary.pid ?? 0);
    const { commits, perSecond } = await updateRows(
      primary,
      tenant,
      fillRows,
      context.small ? 1 : 3,
      Number.POSITIVE_INFINITY,
    );
    const cpuMicros = ((cpuTicks(primary.pid ?? 0) - ticks) * 10_000) / commits;
    // The store's last batch must not run into the other tenant's turn.
    await sleep(1_000);
    return { perSecond, cpuMicros };
  };
  for (const tenant of ['with-r', 'with-c']) await measure(tenant);
  const figures = await measureRounds(
    context,
    'commits',
    async round => {
      const first = await measure(round % 2 === 0 ? 'with-r' : 'with-c');
      const second = await measure(round % 2 === 0 ? 'with-c' : 'with-r');
      const [withR, withC] = round % 2 === 0 ? [first, second] : [second, first];
      return {
        commitsWithR: withR.perSecond,
        commitsWithC: withC.perSecond,
        commitRatio: withC.perSecond / withR.perSecond,
        primaryCpuRatio: withC.cpuMicros / withR.cpuMicros,
      };
    },
    2 * context.rounds,
  );
  await cluster.call('tenant-alter', { name: 'with-c', locality: localities.R });
  return figures;
}

export const columnstoreBench: Bench = {
  name: 'columnstore',
  description: 'aggregations, lag and the cost to the primary of a C replica, beside an R replica',
  goals: {
    leastSpeedup: { atLeast: 10 },
    lagMaxMs: { atMost: 2_000 },
    lagCommitsPerSecond: { atLeast: 0.99 * steadyPerSecond },
    // Equal, within the noise of these rounds.
    commitRatio: { atLeast: 0.95 },
  },
  smallGoals: {},
  shortRounds: 3,
  run,
};
