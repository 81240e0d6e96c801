/**
 * Apply lag of a standby while 16 sysbench threads commit on the primary, over TCP and through a directory
 * archive. Lag is sampled as the age of the data that the standby's readers see, so a stalled source shows as
 * growing lag.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { engineLimitsDefault } from '../../tenant/engine-limits.ts';
import type { LocalSite } from '../local-site.ts';
import { holdsWithin } from '../wait.ts';
import { type Bench, type BenchContext, type Figures, measureRounds, median, percentile } from './bench.ts';
import {
  benchRows,
  benchTenant,
  startBenchPrimary,
  startBenchStandby,
  startSite,
  targetAt,
} from './primary-site.ts';
import { sysbench, updateScript } from './sysbench.ts';

const threads = 16;
/** Each round spans a checkpoint at both sites; a median of shorter rounds would hide its cost. */
const secondsPerRound = engineLimitsDefault.checkpointSpacingMs / 1000 + 2;
const sampleMs = 20;
/** The first samples of a round see the standby catch up with the load's start. */
const warmUpMs = 500;
/** A standby this close to the primary has caught up; an idle primary's SCN moves twice a second. */
const caughtUpLagMs = 3_000;
const catchUpMs = 60_000;

async function run(context: BenchContext): Promise<Figures> {
  await using primary = await startBenchPrimary(context.directory, benchRows);
  await using standby = await startBenchStandby(context.directory, primary);
  const tcp = await measureLag(context, 'tcp', primary, standby);
  await standby.stop();
  const location = `LOCATION=file://${join(context.directory, 'archive')}?create=true`;
  await primary.api.call('archive-dest', { name: benchTenant, dest: location });
  await primary.api.call('archive-start', { name: benchTenant });
  await primary.api.call('backup', { name: benchTenant });
  await using archived = await startSite('bench-c', context.directory);
  await archived.api.call('standby-create', { name: benchTenant, source: location });
  const archive = await measureLag(context, 'archive', primary, archived);
  return {
    tcpP99Ms: tcp.p99Ms,
    tcpP50Ms: tcp.p50Ms,
    tcpMaxMs: tcp.maxMs,
    tcpPerSecond: tcp.perSecond,
    archiveP99Ms: archive.p99Ms,
    archiveP50Ms: archive.p50Ms,
    archivePerSecond: archive.perSecond,
  };
}

async function measureLag(context: BenchContext, transport: string, primary: LocalSite, standby: LocalSite) {
  // A new standby must first catch up with the table.
  await holdsWithin(catchUpMs, async () => {
    const { readableScn } = await standby.api.call('tenant-show', { name: benchTenant });
    return Date.now() - readableScn / 1000 < caughtUpLagMs;
  });
  const load = {
    script: updateScript,
    command: 'run',
    threads,
    seconds: secondsPerRound,
    rows: benchRows,
  } as const;
  let maxMs = 0;
  const medians = await measureRounds(context, transport, async () => {
    const loading = sysbench(targetAt(primary), load);
    const samplesMs = await sampleLag(standby, secondsPerRound * 1000 - warmUpMs);
    maxMs = Math.max(maxMs, ...samplesMs);
    const perSecond = (await loading).transactionsPerSecond;
    return { p50Ms: median(samplesMs), p99Ms: percentile(samplesMs, 0.99), perSecond };
  });
  return { ...medians, maxMs };
}

async function sampleLag(standby: LocalSite, forMs: number): Promise<number[]> {
  const samplesMs: number[] = [];
  const { api } = standby;
  await sleep(warmUpMs);
  const endMs = performance.now() + forMs - warmUpMs;
  while (performance.now() < endMs) {
    const info = await api.call('tenant-show', { name: benchTenant });
    const lag = info.standby?.lag;
    if (lag !== undefined && lag.datumTime !== null) {
      // What readers here see, against the wall clock: SCNs are the primary's wall clock on the same machine.
      samplesMs.push(Math.max(0, Date.now() - info.readableScn / 1000));
    }
    await sleep(sampleMs);
  }
  return samplesMs;
}

export const lagBench: Bench = {
  name: 'lag',
  description: 'apply lag of a standby under commit load',
  goals: { tcpP99Ms: { atMost: 50 }, archiveP99Ms: { atMost: 2000 } },
  shortRounds: 2,
  run,
};
