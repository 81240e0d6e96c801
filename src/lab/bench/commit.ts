/**
 * Durable commit throughput on three full replicas, compared with PostgreSQL with two quorum standbys. Both
 * run the same sysbench single-row updates at 1, 4, 16 and 64 clients, in interleaved rounds. `--small`
 * compares one server with PostgreSQL's local commit.
 */
import type { Bench, BenchContext, Figures } from './bench.ts';
import { compare, withBothClusters } from './sysbench-pairs.ts';
import { updateScript } from './sysbench.ts';

const run = (context: BenchContext): Promise<Figures> =>
  withBothClusters(context, async sides => {
    const figures: Figures = {};
    for (const clients of [1, 4, 16, 64]) {
      const { ratio, perSecond, peerPerSecond, p50Ms, p95Ms } = await compare(
        context,
        sides,
        updateScript,
        clients,
      );
      figures[`ratioAt${clients}`] = ratio;
      figures[`perSecondAt${clients}`] = perSecond;
      figures[`peerPerSecondAt${clients}`] = peerPerSecond;
      figures[`p50Ms${clients}Client${clients === 1 ? '' : 's'}`] = p50Ms;
      figures[`p95MsAt${clients}`] = p95Ms;
    }
    return figures;
  });

export const commitBench: Bench = {
  name: 'commit',
  description: 'durable commits on three replicas, compared with PostgreSQL with two quorum standbys',
  goals: { ratioAt16: { atLeast: 0.5 } },
  smallGoals: { ratioAt16: { atLeast: 1 } },
  run,
};
