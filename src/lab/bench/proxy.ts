/**
 * The proxy in front of a cluster of three and a standby server: memory per idle client, point selects beside
 * a direct connection and HAProxy, and the pause that retry-free clients see in a switchover and after a
 * leader kill.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Connection, createConnection } from 'mysql2/promise';
import { Ledger } from '../ledger.ts';
import { LocalCluster } from '../local-cluster.ts';
import { LocalProxy } from '../local-proxy.ts';
import { isInFlight, PlainClient } from '../plain-client.ts';
import { type Bench, type BenchContext, type Figures, measureRounds, median, mustBeZero } from './bench.ts';
import { startHaproxy } from './haproxy.ts';
import { residentMiB } from './machine.ts';
import {
  benchRows,
  benchTenant,
  credentialsOf,
  sourceAt,
  startBenchCluster,
  targetAt,
} from './primary-site.ts';
import { caughtUp } from './rto.ts';
import { sysbench } from './sysbench.ts';

/** `repeats`: leader kills, and pairs of switchovers. */
const sizes = {
  small: { idle: 200, rows: 1_000, seconds: 1, repeats: 1 },
  short: { idle: 5_000, rows: benchRows, seconds: 3, repeats: 5 },
  long: { idle: 5_000, rows: benchRows, seconds: 10, repeats: 15 },
};
const clients = 16;
const loginsAtOnce = 50;
const loadMs = 1_000;
const idleMs = 3_000;
const settleMs = 60_000;
const settings = { sql: { connectionsPerTenantMax: 5_000 } };

const credentials = credentialsOf();

interface Setup {
  readonly cluster: LocalCluster;
  readonly context: BenchContext;
  readonly size: (typeof sizes)['short'];
  readonly standby: LocalCluster;
  readonly proxy: LocalProxy;
}

async function run(context: BenchContext): Promise<Figures> {
  const size = sizes[context.small ? 'small' : context.long ? 'long' : 'short'];
  await using standby = await LocalCluster.make('standby', context.directory, { servers: 1, settings });
  await using cluster = await startBenchCluster(context.directory, { rows: size.rows, settings });
  await using proxy = new LocalProxy(context.directory);
  await standby.start();
  await standby.call('standby-create', { name: benchTenant, source: sourceAt(cluster.peerAddresses) });
  await proxy.start([cluster, standby]);
  const setup = { cluster, context, size, standby, proxy };
  // Memory first: a heap that load has grown would hide part of it.
  return { ...(await idleMemory(setup)), ...(await pointSelects(setup)), ...(await pauses(setup)) };
}

async function idleMemory({ context, size, standby, proxy }: Setup): Promise<Figures> {
  const open: Connection[] = [];
  // Each session connects to a server, which accepts 5,000 in all. Half therefore log in to the standby.
  const users = [credentials.user, `${credentials.user}#${standby.name}`];
  const login = async (_: unknown, index: number): Promise<void> => {
    const options = { ...credentials, user: users[index % users.length] ?? '', connectTimeout: settleMs };
    const connection = await createConnection({ host: '127.0.0.1', port: proxy.sqlPort, ...options });
    open.push(connection);
    await connection.query('SELECT 1');
  };
  const bytesWithMore = async (count: number): Promise<number> => {
    for (let done = 0; done < count; done += loginsAtOnce)
      await Promise.all(Array.from({ length: loginsAtOnce }, login));
    await sleep(idleMs);
    return (
      [proxy.pid, ...proxy.workerPids].reduce((sum: number, pid) => sum + residentMiB({ pid }), 0) * 2 ** 20
    );
  };
  try {
    // The first logins make the workers load code and start their probes.
    const before = await bytesWithMore(loginsAtOnce);
    const idleKBPerConnection = ((await bytesWithMore(size.idle)) - before) / size.idle / 1000;
    context.note(`${size.idle} idle connections: ${idleKBPerConnection.toFixed(1)} KB each`);
    return { idleKBPerConnection, idleConnections: size.idle, workers: proxy.workerPids.length };
  } finally {
    for (const connection of open) connection.destroy();
  }
}

async function pointSelects({ context, size, cluster, proxy }: Setup): Promise<Figures> {
  const leader = await cluster.leaderOf(benchTenant);
  await using haproxy = await startHaproxy(context.directory, leader.sqlPort);
  if (haproxy === null)
    context.note(
      'Skipping the comparison with HAProxy, which is not installed (Debian: apt-get install haproxy)',
    );
  const { rows, seconds } = size;
  const load = { script: 'oltp_point_select', command: 'run', threads: clients, rows, seconds } as const;
  const rateAt = async (server: { readonly sqlPort: number }): Promise<number> =>
    (await sysbench(targetAt(server), load)).transactionsPerSecond;
  const round = async (): Promise<Figures> => {
    const directPerSecond = await rateAt(leader);
    const proxyPerSecond = await rateAt(proxy);
    const figures = { directPerSecond, proxyPerSecond, ratioToDirect: proxyPerSecond / directPerSecond };
    if (haproxy === null) return figures;
    const haproxyPerSecond = await rateAt(haproxy);
    return { ...figures, haproxyPerSecond, ratioToHaproxy: proxyPerSecond / haproxyPerSecond };
  };
  await rateAt(proxy);
  return await measureRounds(context, 'Point selects', round, context.small ? 1 : context.rounds);
}

async function pauses({ context, size, cluster, standby, proxy }: Setup): Promise<Figures> {
  const ledger = new Ledger([...cluster.servers, ...standby.servers], credentials);
  await ledger.prepare();
  const plain = await Promise.all(
    Array.from({ length: clients }, () => PlainClient.connect(proxy.sqlPort, credentials, ledger)),
  );
  /** The median, over the clients, of each one's longest pause. */
  const pauseDuring = async (event: () => Promise<unknown>): Promise<number> => {
    await sleep(loadMs);
    const finishes = plain.map(client => client.observe());
    await event();
    return median((await Promise.all(finishes.map(finish => finish()))).map(({ pauseMs }) => pauseMs));
  };
  const errors = () => plain.flatMap(client => client.errors);
  try {
    for (const client of plain) client.start();
    const switchovers: number[] = [];
    for (let round = 0; round < size.repeats * 2; round += 1) {
      const target = round % 2 === 0 ? standby : cluster;
      switchovers.push(await pauseDuring(() => target.call('switchover', { name: benchTenant })));
      context.note(`Switchover to ${target.name}: a pause of ${switchovers.at(-1)} ms`);
    }
    const switchoverErrors = errors().length;

    // A direct writer that retries every 5 ms measures the election of the same kill.
    ledger.start(1);
    await ledger.nextAcknowledgement(settleMs);
    const killLeader = async (): Promise<Figures> => {
      const leader = await cluster.leaderOf(benchTenant);
      let killedAtMs = 0;
      const killPauseMs = await pauseDuring(async () => {
        killedAtMs = performance.now();
        await leader.kill();
        await ledger.nextAcknowledgement(settleMs);
      });
      const electionMs = Math.round(ledger.gapSince(killedAtMs)?.gapMs ?? Number.NaN);
      await leader.start();
      await caughtUp(cluster, leader);
      return { killPauseMs, electionMs, killPauseOverElectionMs: killPauseMs - electionMs };
    };
    const kills = await measureRounds(context, 'Leader kill', killLeader, size.repeats);
    await Promise.all([ledger.stop(), ...plain.map(client => client.stop())]);
    return {
      switchoverPauseMs: median(switchovers),
      switchoverErrors,
      ...kills,
      errorsNotInFlight: errors().filter(error => !isInFlight(error)).length,
      lostCommits: ledger.missingFrom(await ledger.rows()).length,
      commits: ledger.acknowledged.size,
    };
  } finally {
    for (const client of plain) client.close();
    await ledger.stop();
  }
}

const counts = {
  switchoverErrors: mustBeZero,
  errorsNotInFlight: mustBeZero,
  lostCommits: mustBeZero,
};

export const proxyBench: Bench = {
  name: 'proxy',
  description: "the proxy's rate beside HAProxy's, its pauses, and its memory per idle client",
  goals: {
    ratioToHaproxy: { atLeast: 0.7, optional: true },
    switchoverPauseMs: { atMost: 300 },
    killPauseOverElectionMs: { atMost: 200 },
    idleKBPerConnection: { atMost: 30 },
    ...counts,
  },
  smallGoals: counts,
  run,
};
