/**
 * Durable commit throughput on three full replicas, compared with PostgreSQL with two quorum standbys. Both run the same
 * sysbench single-row updates at 1, 4, 16 and 64 clients, in interleaved rounds. `--small` compares one server with
 * PostgreSQL's local commit.
 */
import { type Bench, type BenchContext, median } from './bench.ts';
import { startPostgres } from './postgres.ts';
import { benchRows, startBenchCluster } from './primary-site.ts';
import { type SysbenchTarget, sysbench } from './sysbench.ts';
import { measurePairs, type Pair } from './sysbench-pairs.ts';

const script = 'oltp_update_non_index';
const clientCounts = [1, 4, 16, 64] as const;
const replicas = 3;

async function run(context: BenchContext): Promise<Record<string, number>> {
  const servers = context.small ? 1 : replicas;
  const postgres = await startPostgres(context.directory, servers - 1);
  try {
    const bench = await startBenchCluster(context.directory, { servers, rows: benchRows });
    try {
      const peer: SysbenchTarget = { driver: 'pgsql', port: postgres.port };
      await sysbench(peer, { script, command: 'prepare', threads: 1, seconds: 0, rows: benchRows });
      const figures: Record<string, number> = {};
      for (const clients of clientCounts) {
        const pairs = await measurePairs(context, { ours: bench, peer }, { script, clients });
        const all = (figure: (pair: Pair) => number): number => median(pairs.map(figure));
        figures[`ratioAt${clients}`] = all(
          ({ ours, peer: its }) => ours.transactionsPerSecond / its.transactionsPerSecond,
        );
        figures[`perSecondAt${clients}`] = all(({ ours }) => ours.transactionsPerSecond);
        figures[`peerPerSecondAt${clients}`] = all(({ peer: its }) => its.transactionsPerSecond);
        figures[`p50Ms${clients}Client${clients === 1 ? '' : 's'}`] = all(({ ours }) => ours.p50Ms);
        figures[`p95MsAt${clients}`] = all(({ ours }) => ours.p95Ms);
      }
      return { servers, ...figures };
    } finally {
      await bench.cluster.stop();
    }
  } finally {
    await postgres.stop();
  }
}

export const commitBench: Bench = {
  name: 'commit',
  description: 'durable commits on three replicas, compared with PostgreSQL with two quorum standbys',
  goals: { ratioAt16: { atLeast: 0.5 } },
  smallGoals: { ratioAt16: { atLeast: 1 } },
  run,
};
