/**
 * Recovery time after a leader is killed, and leader stability under full load.
 *
 * The tenant's leader is killed repeatedly while 16 clients write. Downtime runs from the last acknowledged
 * commit to the new leader's first, and the clients' ledger detects lost commits. Then the cluster runs at
 * full load with no kills: any increase in the proposal id of the tenant or the sys tenant counts as a
 * spurious election.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { isObError } from '../../base/errors.ts';
import { Ledger } from '../ledger.ts';
import type { LocalCluster } from '../local-cluster.ts';
import type { LocalSite } from '../local-site.ts';
import { waitFor } from '../wait.ts';
import { type Bench, type BenchContext, type Figures, median, mustBeZero, percentile } from './bench.ts';
import { benchRows, benchTenant, credentialsOf, leaderTarget, startBenchCluster } from './primary-site.ts';
import { sysbench, updateScript } from './sysbench.ts';

/** A kill takes about 5 s with its recovery. */
const lengths = { short: { kills: 10, quietMinutes: 1 }, long: { kills: 30, quietMinutes: 10 } };
const clients = 16;
const loadMs = 1000;
const settleMs = 60_000;
const pollMs = 50;
const fullLoadThreads = 64;
const fullLoadSeconds = 30;
const ledgerClientsUnderFullLoad = 2;

async function run(context: BenchContext): Promise<Figures> {
  const { kills, quietMinutes } = lengths[context.long ? 'long' : 'short'];
  await using cluster = await startBenchCluster(context.directory, { rows: benchRows });
  const ledger = new Ledger(cluster.servers, credentialsOf());
  try {
    await ledger.prepare();
    ledger.start(clients);
    const gapsMs: number[] = [];
    for (let kill = 0; kill < kills; kill += 1) {
      gapsMs.push(await killLeader(cluster, ledger));
      context.note(`Kill ${kill + 1}: ${Math.round(gapsMs.at(-1) ?? 0)} ms without an acknowledged commit`);
    }
    await ledger.stop();

    const minutes = context.minutes ?? quietMinutes;
    ledger.start(ledgerClientsUnderFullLoad);
    const quiet = await loadFully(context, cluster, minutes * 60_000);
    await ledger.stop();
    const kept = await ledger.rows();
    return {
      p99Ms: percentile(gapsMs, 0.99),
      p50Ms: median(gapsMs),
      maxMs: Math.max(...gapsMs),
      kills: gapsMs.length,
      lostCommits: ledger.missingFrom(kept).length,
      commits: ledger.acknowledged.size,
      spuriousElections: quiet.elections,
      fullLoadMinutes: minutes,
      fullLoadPerSecond: quiet.perSecond,
      fullLoadBroken: quiet.broken,
    };
  } finally {
    await ledger.stop();
  }
}

/** Kills the leader under load; resolves with the gap, once the killed server is back and has everything. */
async function killLeader(cluster: LocalCluster, ledger: Ledger): Promise<number> {
  await sleep(loadMs);
  const leader = await cluster.leaderOf(benchTenant);
  const killedAtMs = performance.now();
  await leader.kill();
  const gapMs = await ledger.downtimeSince(killedAtMs, settleMs);
  await leader.start();
  await caughtUp(cluster, leader);
  return gapMs;
}

/** Resolves when the server's replicas have all that their leaders had at the call. */
async function caughtUp(cluster: LocalCluster, server: LocalSite): Promise<void> {
  for (const tenant of ['sys', benchTenant]) {
    const wanted = Math.max(...[...(await cluster.replicasOf(tenant)).values()].map(({ endLsn }) => endLsn));
    const hasCaughtUp = async (): Promise<boolean> => {
      const own = (await cluster.replicasOf(tenant)).get(server);
      return own !== undefined && !own.isImpaired && own.endLsn >= wanted;
    };
    await waitFor(`${server.name} to catch up on tenant ${tenant}`, settleMs, hasCaughtUp, pollMs);
  }
}

interface QuietTime {
  readonly elections: number;
  readonly perSecond: number;
  /** The load runs that failed. Their time counts, although the cluster may not have been under load. */
  readonly broken: number;
}

async function loadFully(context: BenchContext, cluster: LocalCluster, ms: number): Promise<QuietTime> {
  const before = await cluster.proposals([benchTenant]);
  const rates: number[] = [];
  let broken = 0;
  const deadline = performance.now() + ms;
  while (performance.now() < deadline) {
    const seconds = Math.min(fullLoadSeconds, Math.ceil((deadline - performance.now()) / 1000));
    try {
      const load = { script: updateScript, command: 'run', rows: benchRows } as const;
      const result = await sysbench(await leaderTarget(cluster), {
        ...load,
        threads: fullLoadThreads,
        seconds,
      });
      rates.push(result.transactionsPerSecond);
    } catch (error) {
      if (!isObError(error, 'OBS_BENCH_TOOL_FAILED')) throw error;
      broken += 1;
      context.note(error.message);
    }
  }
  return { elections: (await cluster.proposals([benchTenant])) - before, perSecond: median(rates), broken };
}

export const rtoBench: Bench = {
  name: 'rto',
  description: 'write downtime after the leader is killed, and spurious elections under full load',
  goals: {
    p99Ms: { atMost: 2000 },
    lostCommits: mustBeZero,
    spuriousElections: mustBeZero,
    fullLoadBroken: mustBeZero,
  },
  run,
};
