/**
 * sysbench's OLTP workloads at 16 clients on three full replicas, compared with PostgreSQL with two quorum
 * standbys. Both run at READ COMMITTED, in interleaved rounds. `--small` compares one server with
 * PostgreSQL's local commit.
 *
 * The `Distant` figures have 1 ms of round-trip time between the clients and either side. The `First` figures
 * are those of a workload's first seconds. The `Optimistic` ones have `ob_optimistic_transactions` on.
 */
import { type Bench, type BenchContext, type Figures, mustBeZero } from './bench.ts';
import { DelayRelay } from './delay-relay.ts';
import { benchTenant, query } from './primary-site.ts';
import { compare, type Sides, withBothClusters } from './sysbench-pairs.ts';

const writing = { readWrite: 'oltp_read_write', writeOnly: 'oltp_write_only' };
/** The reads come first, so that they meet neither side's checkpoints. */
const workloads = {
  pointSelect: 'oltp_point_select',
  readOnly: 'oltp_read_only',
  ...writing,
  update: 'oltp_update_non_index',
};
const clients = 16;
const roundTripMs = 1;

const run = (context: BenchContext): Promise<Figures> =>
  withBothClusters(context, async (sides, cluster) => {
    // It is PostgreSQL's default.
    await query(await cluster.leaderOf(benchTenant), [
      'SET GLOBAL TRANSACTION ISOLATION LEVEL READ COMMITTED',
    ]);
    using relay = new DelayRelay(roundTripMs);
    const distant: Sides = {
      ours: async () => relay.to(await sides.ours()),
      peer: await relay.to(sides.peer),
    };
    const figures: Figures = {};
    /** Returns the number of errors. */
    const measure = async (
      variant: string,
      between: Sides,
      scripts: Record<string, string>,
    ): Promise<number> => {
      let errors = 0;
      for (const [workload, script] of Object.entries(scripts)) {
        const name = workload + variant;
        context.note(name);
        const result = await compare(context, between, script, clients);
        figures[`${name}Ratio`] = result.ratio;
        figures[`${name}PerSecond`] = result.perSecond;
        figures[`${name}PeerPerSecond`] = result.peerPerSecond;
        figures[`${name}P95Ms`] = result.p95Ms;
        figures[`${name}FirstRatio`] = result.firstRatio;
        figures[`${name}FirstPerSecond`] = result.firstPerSecond;
        errors += result.errors;
      }
      return errors;
    };
    const clientErrors = (await measure('', sides, workloads)) + (await measure('Distant', distant, writing));
    await query(await cluster.leaderOf(benchTenant), ['SET GLOBAL ob_optimistic_transactions = ON']);
    // sysbench retries a transaction after a conflict.
    const optimisticConflicts =
      (await measure('Optimistic', sides, writing)) + (await measure('DistantOptimistic', distant, writing));
    return { ...figures, distantDelayMs: relay.meanDelayMs, clientErrors, optimisticConflicts };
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
    clientErrors: mustBeZero,
  },
  shortRounds: 3,
  run,
};
