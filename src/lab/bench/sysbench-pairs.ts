/** Runs one sysbench workload against a cluster and against PostgreSQL, in interleaved rounds. */
import { isObError } from '../../base/errors.ts';
import type { LocalCluster } from '../local-cluster.ts';
import { type BenchContext, type Figures, measureRounds } from './bench.ts';
import { startPostgres } from './postgres.ts';
import { benchRows, leaderTarget, startBenchCluster } from './primary-site.ts';
import {
  fillTable,
  sysbench,
  type SysbenchResult,
  type SysbenchRun,
  type SysbenchTarget,
} from './sysbench.ts';

/** Per side and workload. The warm-up keeps JIT compilation out of the figures. */
const lengths = {
  short: { secondsPerRound: 2, warmUpSeconds: 4 },
  long: { secondsPerRound: 3, warmUpSeconds: 6 },
};
const attempts = 3;

/**
 * Medians of the rounds, except `errors`, which is the total, and the `first` figures, which are those of the
 * warm-up. Latencies and errors are obstandby's.
 */
type Comparison = Record<
  'ratio' | 'perSecond' | 'peerPerSecond' | 'firstRatio' | 'firstPerSecond' | 'p50Ms' | 'p95Ms' | 'errors',
  number
>;

export interface Sides {
  /** The server that leads the tenant now. */
  readonly ours: () => Promise<SysbenchTarget>;
  readonly peer: SysbenchTarget;
}

/** Starts three replicas and PostgreSQL with two quorum standbys, or one server of each with `--small`. */
export async function withBothClusters(
  context: BenchContext,
  measure: (sides: Sides, cluster: LocalCluster) => Promise<Figures>,
): Promise<Figures> {
  const servers = context.small ? 1 : 3;
  await using postgres = await startPostgres(context.directory, servers - 1);
  await using cluster = await startBenchCluster(context.directory, { servers, rows: benchRows });
  await fillTable(postgres.target, benchRows);
  return {
    servers,
    ...(await measure({ ours: () => leaderTarget(cluster), peer: postgres.target }, cluster)),
  };
}

/** Warms up each side, then measures both in every round. They take turns going first. */
export async function compare(
  context: BenchContext,
  sides: Sides,
  script: string,
  threads: number,
): Promise<Comparison> {
  const { secondsPerRound: seconds, warmUpSeconds } = lengths[context.long ? 'long' : 'short'];
  const load = { script, command: 'run', threads, seconds, rows: benchRows } as const;
  const warmUp = { ...load, seconds: warmUpSeconds };
  const peerFirstPerSecond = (await sysbench(sides.peer, warmUp)).transactionsPerSecond;
  const firstPerSecond = (await atLeader(context, sides, warmUp)).transactionsPerSecond;
  let errors = 0;
  const medians = await measureRounds(context, `${script}, ${threads} clients`, async round => {
    const before = round % 2 === 0 ? await sysbench(sides.peer, load) : null;
    const ours = await atLeader(context, sides, load);
    const peer = before ?? (await sysbench(sides.peer, load));
    const [perSecond, peerPerSecond] = [ours.transactionsPerSecond, peer.transactionsPerSecond];
    errors += ours.errors;
    return {
      ratio: perSecond / peerPerSecond,
      perSecond,
      peerPerSecond,
      p50Ms: ours.p50Ms,
      p95Ms: ours.p95Ms,
    };
  });
  return { ...medians, firstRatio: firstPerSecond / peerFirstPerSecond, firstPerSecond, errors };
}

/** On an overloaded machine, the leader may change during a run. That run is repeated. */
async function atLeader(context: BenchContext, sides: Sides, load: SysbenchRun): Promise<SysbenchResult> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await sysbench(await sides.ours(), load);
    } catch (error) {
      if (!isObError(error, 'OBS_BENCH_TOOL_FAILED') || attempt === attempts) throw error;
      context.note(`Retrying: ${error.message}`);
    }
  }
}
