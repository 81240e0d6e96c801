/** Runs one sysbench workload against a cluster and against PostgreSQL, in interleaved rounds. */
import { isObError } from '../../base/errors.ts';
import type { BenchContext } from './bench.ts';
import { type BenchCluster, benchRows } from './primary-site.ts';
import { type SysbenchResult, type SysbenchRun, type SysbenchTarget, sysbench } from './sysbench.ts';

/** Per side and workload. The warm-up keeps JIT compilation out of the figures. */
const lengths = {
  short: { secondsPerRound: 2, warmUpSeconds: 4 },
  long: { secondsPerRound: 3, warmUpSeconds: 6 },
};
const attempts = 3;

export interface Pair {
  readonly ours: SysbenchResult;
  readonly peer: SysbenchResult;
}

/** One warm-up each, then pairs, each side first in turn. */
export async function measurePairs(
  context: BenchContext,
  { ours, peer }: { readonly ours: BenchCluster; readonly peer: SysbenchTarget },
  { script, clients }: { readonly script: string; readonly clients: number },
): Promise<Pair[]> {
  const { secondsPerRound, warmUpSeconds } = lengths[context.long ? 'long' : 'short'];
  const load = {
    script,
    command: 'run' as const,
    threads: clients,
    seconds: secondsPerRound,
    rows: benchRows,
  };
  const loadPeer = (seconds: number): Promise<SysbenchResult> => sysbench(peer, { ...load, seconds });
  const loadOurs = (seconds: number): Promise<SysbenchResult> =>
    atLeader(context, ours, { ...load, seconds });
  await loadPeer(warmUpSeconds);
  await loadOurs(warmUpSeconds);
  const pairs: Pair[] = [];
  for (let round = 0; round < context.rounds; round += 1) {
    const isPeerFirst = round % 2 === 0;
    const [first, second] = isPeerFirst ? [loadPeer, loadOurs] : [loadOurs, loadPeer];
    const one = await first(secondsPerRound);
    const two = await second(secondsPerRound);
    const pair = isPeerFirst ? { peer: one, ours: two } : { ours: one, peer: two };
    pairs.push(pair);
    context.note(
      `${script}, ${clients} clients, round ${round + 1}: obstandby ${Math.round(pair.ours.transactionsPerSecond)}/s, PostgreSQL ${Math.round(pair.peer.transactionsPerSecond)}/s`,
    );
  }
  return pairs;
}

/** A machine that is overloaded by others may change the leader in the middle of a run: that run is measured again. */
async function atLeader(
  context: BenchContext,
  ours: BenchCluster,
  load: SysbenchRun,
): Promise<SysbenchResult> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await sysbench(await ours.target(), load);
    } catch (error) {
      if (!isObError(error, 'OBS_BENCH_TOOL_FAILED') || attempt === attempts) throw error;
      context.note(`Retrying: ${error.message}`);
    }
  }
}
