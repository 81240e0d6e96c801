/**
 * sysbench's OLTP workloads at 16 clients on three full replicas, compared with PostgreSQL with two quorum standbys. Both run
 * at READ COMMITTED, in interleaved rounds. `--small` compares one server with PostgreSQL's local commit.
 */
import { createConnection } from 'mysql2/promise';
import { type Bench, type BenchContext, median } from './bench.ts';
import { startPostgres } from './postgres.ts';
import { type BenchCluster, benchRows, startBenchCluster } from './primary-site.ts';
import { measurePairs } from './sysbench-pairs.ts';
import { type SysbenchTarget, sysbench } from './sysbench.ts';

/** The reads come first, so that they meet neither side's checkpoints. */
const workloads = {
  pointSelect: 'oltp_point_select',
  readOnly: 'oltp_read_only',
  readWrite: 'oltp_read_write',
  writeOnly: 'oltp_write_only',
  update: 'oltp_update_non_index',
};
const clients = 16;

async function run(context: BenchContext): Promise<Record<string, number>> {
  const servers = context.small ? 1 : 3;
  const postgres = await startPostgres(context.directory, servers - 1);
  try {
    const ours = await startBenchCluster(context.directory, { servers, rows: benchRows });
    try {
      await useReadCommitted(ours);
      const peer: SysbenchTarget = { driver: 'pgsql', port: postgres.port };
      const script = workloads.readWrite;
      await sysbench(peer, { script, command: 'prepare', threads: 1, seconds: 0, rows: benchRows });
      return { servers, ...(await measure(context, ours, peer)) };
    } finally {
      await ours.cluster.stop();
    }
  } finally {
    await postgres.stop();
  }
}

/** It is PostgreSQL's default. */
async function useReadCommitted(ours: BenchCluster): Promise<void> {
  const { port } = await ours.target();
  const connection = await createConnection({ host: '127.0.0.1', port, ...ours.credentials });
  try {
    await connection.query('SET GLOBAL TRANSACTION ISOLATION LEVEL READ COMMITTED');
  } finally {
    await connection.end();
  }
}

async function measure(
  context: BenchContext,
  ours: BenchCluster,
  peer: SysbenchTarget,
): Promise<Record<string, number>> {
  const figures: Record<string, number> = {};
  let clientErrors = 0;
  for (const [name, script] of Object.entries(workloads)) {
    const pairs = await measurePairs(context, { ours, peer }, { script, clients });
    figures[`${name}Ratio`] = median(
      pairs.map(pair => pair.ours.transactionsPerSecond / pair.peer.transactionsPerSecond),
    );
    figures[`${name}PerSecond`] = median(pairs.map(pair => pair.ours.transactionsPerSecond));
    figures[`${name}PeerPerSecond`] = median(pairs.map(pair => pair.peer.transactionsPerSecond));
    figures[`${name}P95Ms`] = median(pairs.map(pair => pair.ours.p95Ms));
    for (const pair of pairs) clientErrors += pair.ours.errors;
  }
  return { ...figures, clientErrors };
}

export const oltpBench: Bench = {
  name: 'oltp',
  description: 'transactions and reads at READ COMMITTED, compared with PostgreSQL with two quorum standbys',
  goals: {
    pointSelectRatio: { atLeast: 0.9 },
    readOnlyRatio: { atLeast: 0.8 },
    readWriteRatio: { atLeast: 0.8 },
    writeOnlyRatio: { atLeast: 0.5 },
    updateRatio: { atLeast: 1 },
    clientErrors: { atMost: 0 },
  },
  shortRounds: 3,
  run,
};
