/**
 * Availability and throughput with an arbiter. For 2F1A under load it measures write downtime after the
 * follower or the leader is killed, lost commits, the time to upgrade a restarted replica, and throughput
 * relative to three full replicas. For 4F1A it kills one of the two data centres.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ArbitratedCluster, type ArbitratedShape } from '../arbitrated-cluster.ts';
import { Ledger } from '../ledger.ts';
import type { LocalSite } from '../local-site.ts';
import {
  type Bench,
  type BenchContext,
  type Figures,
  measureRounds,
  median,
  mustBeZero,
  percentile,
  secondsOf,
} from './bench.ts';
import { benchTenant, credentialsOf, query, rootPassword, startBenchCluster } from './primary-site.ts';

const tenant = benchTenant;
const credentials = credentialsOf();
const writers = 8;
/** A kill takes about 13 s with its recovery. `kills` applies to followers and again to leaders. */
const lengths = {
  short: { kills: 2, siteKills: 2, rateMs: 2_000 },
  longSmall: { kills: 3, siteKills: 3, rateMs: 5_000 },
  long: { kills: 20, siteKills: 5, rateMs: 5_000 },
};
const loadMs = 1_000;
const settleMs = 60_000;
const rateRounds = 5;
/** A leader upgrades at most four times in 25 leases; faster kills would measure that limit. */
const restMs = 4_000;

interface Killing {
  readonly gapsMs: number[];
  readonly upgradesMs: number[];
}

async function run(context: BenchContext): Promise<Figures> {
  const { kills, siteKills, rateMs } =
    lengths[context.long ? (context.small ? 'longSmall' : 'long') : 'short'];
  await using two = await make(context, '2F1A');
  await start(two);
  const rates = await compare(context, two, rateMs);
  const ledger = await begin(two);
  const follower = await killRepeatedly(context, two, ledger, kills, 'follower');
  const leader = await killRepeatedly(context, two, ledger, kills, 'leader');
  const lostCommits = await end(ledger);
  const arbiterRssMiB = (await arbiterRss(two)) / 1_048_576;
  await two.kill();

  await using four = await make(context, '4F1A');
  await start(four);
  const siteLedger = await begin(four);
  const site = await killRepeatedly(context, four, siteLedger, siteKills, 'site');
  return {
    followerKillP99Ms: percentile(follower.gapsMs, 0.99),
    followerKillP50Ms: median(follower.gapsMs),
    leaderKillP99Ms: percentile(leader.gapsMs, 0.99),
    leaderKillP50Ms: median(leader.gapsMs),
    kills: follower.gapsMs.length + leader.gapsMs.length,
    lostCommits,
    commits: ledger.acknowledged.size,
    ratioTo3F: rates.two / rates.three,
    commitsPerSecond2F1A: rates.two,
    commitsPerSecond3F: rates.three,
    upgradeMs: median([...follower.upgradesMs, ...leader.upgradesMs]),
    upgradeP99Ms: percentile([...follower.upgradesMs, ...leader.upgradesMs], 0.99),
    arbiterRssMiB,
    siteKillP99Ms: percentile(site.gapsMs, 0.99),
    siteKills: site.gapsMs.length,
    siteLostCommits: await end(siteLedger),
    siteUpgradeMs: median(site.upgradesMs),
  };
}

const make = (context: BenchContext, shape: ArbitratedShape): Promise<ArbitratedCluster> =>
  ArbitratedCluster.make(shape.toLowerCase(), join(context.directory, shape), shape);

async function start(made: ArbitratedCluster): Promise<void> {
  await made.start();
  await made.createTenant(tenant, rootPassword);
}

async function begin({ cluster }: ArbitratedCluster): Promise<Ledger> {
  const ledger = new Ledger(cluster.servers, credentials);
  await ledger.prepare();
  ledger.start(writers);
  await ledger.nextAcknowledgement(settleMs);
  return ledger;
}

async function end(ledger: Ledger): Promise<number> {
  await ledger.nextAcknowledgement(settleMs);
  await ledger.stop();
  return ledger.missingFrom(await ledger.rows()).length;
}

async function killRepeatedly(
  context: BenchContext,
  made: ArbitratedCluster,
  ledger: Ledger,
  times: number,
  what: 'follower' | 'leader' | 'site',
): Promise<Killing> {
  const killing: Killing = { gapsMs: [], upgradesMs: [] };
  for (let kill = 0; kill < times; kill += 1) {
    await sleep(kill === 0 ? loadMs : restMs);
    const victims = await victimsOf(made, what);
    const killedAtMs = performance.now();
    await Promise.all(victims.map(server => server.kill()));
    killing.gapsMs.push(await ledger.downtimeSince(killedAtMs, settleMs));
    await sleep(loadMs);
    // The upgrade is timed from when the servers are ready, without the start of their processes.
    await Promise.all(victims.map(server => server.start()));
    killing.upgradesMs.push(await made.upgraded(tenant));
    const [gap, upgrade] = [killing.gapsMs.at(-1) ?? 0, killing.upgradesMs.at(-1) ?? 0];
    context.note(
      `${made.shape}, ${what} kill ${kill + 1}: ${Math.round(gap)} ms without a commit; upgraded after ${Math.round(upgrade)} ms`,
    );
  }
  return killing;
}

async function victimsOf(
  made: ArbitratedCluster,
  what: 'follower' | 'leader' | 'site',
): Promise<readonly LocalSite[]> {
  const leader = await made.cluster.leaderOf(tenant);
  if (what === 'leader') return [leader];
  if (what === 'site') return made.siteOf(leader);
  return made.cluster.servers.filter(server => server !== leader);
}

/** Commits per second of the same load on 2F1A and on three full replicas, in turns. */
async function compare(
  context: BenchContext,
  { cluster }: ArbitratedCluster,
  rateMs: number,
): Promise<Record<'two' | 'three', number>> {
  await using full = await startBenchCluster(join(context.directory, '3F'), { rows: 0 });
  const [two, three] = [new Ledger(cluster.servers, credentials), new Ledger(full.servers, credentials)];
  for (const ledger of [two, three]) await ledger.prepare();
  const rateOf = async (ledger: Ledger): Promise<number> => {
    ledger.start(writers);
    await ledger.nextAcknowledgement(settleMs);
    const before = ledger.acknowledged.size;
    const seconds = await secondsOf(() => sleep(rateMs));
    const rate = (ledger.acknowledged.size - before) / seconds;
    await ledger.stop();
    return rate;
  };
  const round = async () => ({ two: await rateOf(two), three: await rateOf(three) });
  const rates = await measureRounds(context, 'Commits per second by full replicas', round, rateRounds);
  await cluster.call('tenant-checkpoint', { name: tenant });
  // The kills use a new ledger.
  await query(await cluster.leaderOf(tenant), ['DROP TABLE client_ledger']);
  return rates;
}

async function arbiterRss({ arbiter }: ArbitratedCluster): Promise<number> {
  const metrics = await arbiter.get('/metrics');
  return Number(/^obstandby_arbiter_memory_bytes (\d+)$/m.exec(metrics)?.[1] ?? Number.NaN);
}

export const arbitrationBench: Bench = {
  name: 'arbitration',
  description:
    '2F1A and 4F1A: write downtime after a follower, leader or data centre fails; throughput against 3F',
  goals: {
    followerKillP99Ms: { atMost: 8_000 },
    leaderKillP99Ms: { atMost: 8_000 },
    lostCommits: mustBeZero,
    siteKillP99Ms: { atMost: 8_000 },
    siteLostCommits: mustBeZero,
  },
  run,
};
