/**
 * The cost of `sql.continuity`: sysbench at 16 clients through a proxy, on a cluster of three with the key on
 * and on another with it off.
 */
import { join } from 'node:path';
import { LocalProxy } from '../local-proxy.ts';
import { type Bench, type BenchContext, type Figures, measureRounds, mustBeZero } from './bench.ts';
import { benchRows, startBenchCluster, targetAt } from './primary-site.ts';
import { sysbench, updateScript } from './sysbench.ts';

/** The reads come first, so that they meet neither side's checkpoints. */
const workloads = { pointSelect: 'oltp_point_select', update: updateScript, writeOnly: 'oltp_write_only' };
const clients = 16;
/** Per side and workload. */
const warmUpSeconds = 6;
/** One second each. In this order, a steady drift of the machine's speed favours neither side. */
const turns = ['on', 'off', 'off', 'on', 'off', 'on', 'on', 'off'] as const;

async function run(context: BenchContext): Promise<Figures> {
  await using running = new AsyncDisposableStack();
  const start = async (continuity: boolean): Promise<LocalProxy> => {
    const directory = join(context.directory, continuity ? 'on' : 'off');
    const settings = { sql: { continuity } };
    const cluster = running.use(await startBenchCluster(directory, { rows: benchRows, settings }));
    const proxy = running.use(new LocalProxy(directory));
    await proxy.start([cluster]);
    return proxy;
  };
  const proxies = { on: await start(true), off: await start(false) };
  const figures: Figures = {};
  let clientErrors = 0;
  for (const [name, script] of Object.entries(workloads)) {
    const rateAt = async (proxy: LocalProxy, seconds: number): Promise<number> => {
      const load = { script, command: 'run', threads: clients, rows: benchRows, seconds } as const;
      const { transactionsPerSecond, errors } = await sysbench(targetAt(proxy), load);
      clientErrors += errors;
      return transactionsPerSecond;
    };
    for (const proxy of Object.values(proxies)) await rateAt(proxy, warmUpSeconds);
    const ratios: number[] = [];
    const medians = await measureRounds(context, script, async () => {
      const rates = { on: 0, off: 0 };
      for (const side of turns) rates[side] += (await rateAt(proxies[side], 1)) / (turns.length / 2);
      ratios.push(rates.on / rates.off);
      return { ratio: rates.on / rates.off, ...rates };
    });
    figures[`${name}Ratio`] = medians.ratio;
    figures[`${name}RatioMin`] = Math.min(...ratios);
    figures[`${name}RatioMax`] = Math.max(...ratios);
    figures[`${name}OnPerSecond`] = medians.on;
    figures[`${name}OffPerSecond`] = medians.off;
  }
  return { ...figures, clientErrors };
}

export const continuityBench: Bench = {
  name: 'continuity',
  description: 'reads and writes through the proxy with sql.continuity, compared with the key off',
  goals: {
    pointSelectRatio: { atLeast: 0.98 },
    updateRatio: { atLeast: 0.9 },
    writeOnlyRatio: { atLeast: 0.9 },
    clientErrors: mustBeZero,
  },
  run,
};
