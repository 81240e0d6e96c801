/**
 * sysbench's OLTP workloads at 16 clients on three full replicas, compared with PostgreSQL with two quorum standbys. Both run
 * at READ COMMITTED, in interleaved rounds. `--small` compares one server with PostgreSQL's local commit.
 */
import type { Bench, BenchContext, Figures } from './bench.ts';
import { benchTenant, query } from './primary-site.ts';
import { compare, withBothClusters } from './sysbench-pairs.ts';

/** The reads come first, so that they meet neither side's checkpoints. */
const workloads = {
  pointSelect: 'oltp_point_select',
  readOnly: 'oltp_read_only',
  readWrite: 'oltp_read_write',
  writeOnly: 'oltp_write_only',
  update: 'oltp_update_non_index',
};
const clients = 16;

const run = (context: BenchContext): Promise<Figures> =>
  withBothClusters(context, async (sides, cluster) => {
    // It is PostgreSQL's default.
    await query(await cluster.leaderOf(benchTenant), [
      'SET GLOBAL TRANSACTION ISOLATION LEVEL READ COMMITTED',
    ]);
    const figures: Figures = {};
    let clientErrors = 0;
    for (const [name, script] of Object.entries(workloads)) {
      const { ratio, perSecond, peerPerSecond, p95Ms, errors } = await compare(
        context,
        sides,
        script,
        clients,
      );
      figures[`${name}Ratio`] = ratio;
      figures[`${name}PerSecond`] = perSecond;
      figures[`${name}PeerPerSecond`] = peerPerSecond;
      figures[`${name}P95Ms`] = p95Ms;
      clientErrors += errors;
    }
    return { ...figures, clientErrors };
  });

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
