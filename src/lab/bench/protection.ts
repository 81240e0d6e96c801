/** Compares commit rates in maximum protection and with a synchronous PostgreSQL standby, interleaved. */
import type { Bench, BenchContext, Figures } from './bench.ts';
import { startPostgres } from './postgres.ts';
import { benchRows, benchTenant, startBenchPrimary, startBenchStandby, targetAt } from './primary-site.ts';
import { compare } from './sysbench-pairs.ts';
import { fillTable, updateScript } from './sysbench.ts';

async function run(context: BenchContext): Promise<Figures> {
  await using postgres = await startPostgres(context.directory, 1);
  await using primary = await startBenchPrimary(context.directory, benchRows);
  await using _standby = await startBenchStandby(context.directory, primary);
  await primary.api.call('tenant-protection', { name: benchTenant, mode: 'maximum-protection' });
  await fillTable(postgres.target, benchRows);
  const sides = { ours: async () => targetAt(primary), peer: postgres.target };
  const figures: Figures = {};
  for (const clients of [1, 16]) {
    const { ratio, perSecond, peerPerSecond } = await compare(context, sides, updateScript, clients);
    figures[`ratioAt${clients}`] = ratio;
    figures[`perSecondAt${clients}`] = perSecond;
    figures[`peerPerSecondAt${clients}`] = peerPerSecond;
  }
  return figures;
}

export const protectionBench: Bench = {
  name: 'protection',
  description: 'commits in maximum protection, compared with PostgreSQL with one synchronous standby',
  goals: { ratioAt16: { atLeast: 0.8 } },
  run,
};
