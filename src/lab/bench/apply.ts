/**
 * How fast a standby that is far behind catches up, beside PostgreSQL's streaming standby on the same
 * workload: sysbench `oltp_update_non_index` on a table ten times the size of replay's page cache. Each
 * standby receives nothing while its primary commits the backlog. The time runs from the command that lets it
 * continue until a query there sees the last commit.
 */
import type { RowDataPacket } from 'mysql2/promise';
import { must } from '../../base/assert.ts';
import { ObError } from '../../base/errors.ts';
import type { LocalSite } from '../local-site.ts';
import { holdsWithin } from '../wait.ts';
import { type Bench, type BenchContext, type Figures, measureRounds } from './bench.ts';
import { type Query, startPostgres } from './postgres.ts';
import {
  connectTo,
  benchTenant as name,
  startBenchPrimary,
  startBenchStandby,
  targetAt,
} from './primary-site.ts';
import { measureReplay } from './replay.ts';
import { fillTable, sysbench, type SysbenchTarget, updateScript } from './sysbench.ts';

/** About 330 MiB here, against a cache of 32 MiB on both sides. */
const tableRows = 1_500_000;
/** sysbench inserts these, and the server copies them to fill the table. */
const seedRows = 10_000;
/** The backlog stands for this many commits a second, and is generated at full speed. */
const commitsPerSecond = 1_000;
const clients = 32;
const roundsMax = 3;
const pollMs = 5;
const catchUpMsMax = 600_000;

interface Pair {
  readonly target: SysbenchTarget;
  readonly primary: Query;
  readonly standby: Query;
  logBytes(): Promise<number>;
  disconnect(): Promise<unknown>;
  reconnect(): Promise<unknown>;
}

type Stops = (() => unknown)[];

async function fill({ target, primary }: Pick<Pair, 'target' | 'primary'>, rows: number): Promise<void> {
  await fillTable(target, seedRows);
  for (let from = seedRows; from < rows; from += seedRows)
    await primary(
      `INSERT INTO sbtest1 SELECT id + ${from}, k + ${from}, c, pad FROM sbtest1 WHERE id <= ${seedRows}`,
    );
  await primary('CREATE TABLE mark (n INT)');
  await primary('INSERT INTO mark VALUES (0)');
}

async function startOurs(directory: string, rows: number, stops: Stops): Promise<Pair> {
  const site = await startBenchPrimary(directory, 0);
  stops.push(() => site.kill());
  const [api, target] = [site.api, targetAt(site)];
  const connect = async (server: LocalSite): Promise<Query> => {
    const connection = await connectTo(server);
    stops.push(() => connection.destroy());
    return async sql =>
      String((await connection.query<RowDataPacket[]>({ sql, rowsAsArray: true }))[0][0]?.[0]);
  };
  const primary = await connect(site);
  await fill({ target, primary }, rows);
  await api.call('tenant-checkpoint', { name });
  const standby = await startBenchStandby(directory, site);
  stops.push(() => standby.kill());
  return {
    target,
    primary,
    standby: await connect(standby),
    logBytes: async () => must((await api.call('tenant-show', { name })).log, 'the log of a primary').endLsn,
    disconnect: () => standby.api.call('standby-recover', { name, until: 'cancel' }),
    reconnect: () => standby.api.call('standby-recover', { name, until: 'unlimited' }),
  };
}

async function startPeer(directory: string, rows: number, stops: Stops): Promise<Pair> {
  const postgres = await startPostgres(directory, 1, [
    'shared_buffers=32MB',
    // Only the primary's commits get faster. The standby still flushes what it receives before it replays it.
    'synchronous_commit=off',
    'wal_keep_size=8GB',
    'wal_retrieve_retry_interval=10ms',
    'autovacuum=off',
  ]);
  stops.push(() => postgres[Symbol.asyncDispose]());
  const [primary, standby] = [postgres.connect(0), postgres.connect(1)];
  const { target } = postgres;
  await fill({ target, primary }, rows);
  await primary('VACUUM FREEZE');
  await primary('CHECKPOINT');
  const source = await standby('SHOW primary_conninfo');
  const follow = async (conninfo: string): Promise<void> => {
    await standby(`ALTER SYSTEM SET primary_conninfo = $$${conninfo}$$`);
    await standby('SELECT pg_reload_conf()');
  };
  return {
    target,
    // The mark must not wait for the WAL writer.
    primary: sql => primary(`SET synchronous_commit = local; ${sql}`),
    standby,
    logBytes: async () => Number(await primary("SELECT pg_current_wal_lsn() - '0/0'")),
    async disconnect() {
      await follow('');
      await untilAnswer(standby, 'SELECT count(*) FROM pg_stat_wal_receiver', '0');
    },
    reconnect: () => follow(source),
  };
}

/** A standby that is far behind may refuse the query, or lack the table. */
async function untilAnswer(query: Query, sql: string, expected: string): Promise<void> {
  let answer = '';
  if (
    await holdsWithin(
      catchUpMsMax,
      async () => (answer = await query(sql).catch(String)) === expected,
      pollMs,
    )
  )
    return;
  throw new ObError('OBS_BENCH_TOOL_FAILED', { tool: 'the standby', what: `${sql} returns ${answer}` });
}

type CatchUp = Record<'perSecond' | 'megabytesPerSecond', number>;

async function catchUp(pair: Pair, rows: number, events: number, round: number): Promise<CatchUp> {
  await untilAnswer(pair.standby, 'SELECT n FROM mark', String(round));
  await pair.disconnect();
  const before = await pair.logBytes();
  await sysbench(pair.target, {
    script: updateScript,
    command: 'run',
    threads: clients,
    seconds: 0,
    events,
    rows,
  });
  await pair.primary(`UPDATE mark SET n = ${round + 1}`);
  const bytes = (await pair.logBytes()) - before;
  const started = performance.now();
  await pair.reconnect();
  await untilAnswer(pair.standby, 'SELECT n FROM mark', String(round + 1));
  const seconds = (performance.now() - started) / 1_000;
  return { perSecond: events / seconds, megabytesPerSecond: bytes / 1e6 / seconds };
}

async function measureCatchUp(context: BenchContext): Promise<Figures> {
  const { directory, long, small } = context;
  const rows = small ? 10 * seedRows : tableRows;
  const backlog = Math.round((context.minutes ?? (long ? 10 : small ? 0.1 : 1)) * 60 * commitsPerSecond);
  const stops: Stops = [];
  try {
    context.note(`Filling tables of ${rows} rows`);
    const peer = await startPeer(directory, rows, stops);
    const ours = await startOurs(directory, rows, stops);
    await untilAnswer(peer.standby, 'SELECT n FROM mark', '0');
    const round = async (index: number): Promise<Figures> => {
      const own = await catchUp(ours, rows, backlog, index);
      const other = await catchUp(peer, rows, backlog, index);
      return {
        ratio: own.perSecond / other.perSecond,
        transactionsPerSecond: own.perSecond,
        peerPerSecond: other.perSecond,
        MBps: own.megabytesPerSecond,
        peerMBps: other.megabytesPerSecond,
        backlog,
      };
    };
    return await measureRounds(context, 'Catch-up', round, Math.min(context.rounds, roundsMax));
  } finally {
    for (const stop of stops.toReversed()) await stop();
  }
}

export const applyBench: Bench = {
  name: 'apply',
  description: "a lagging standby's catch-up rate on a table ten times its cache, compared with PostgreSQL's",
  goals: { ratio: { atLeast: 1 } },
  run: async context => ({ ...(await measureCatchUp(context)), ...(await measureReplay(context)) }),
};
