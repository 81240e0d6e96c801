/**
 * Measures the load of this server at a fixed interval, from the counters behind its metrics, and collects
 * that of the others on request. A sample touches only the tenants that ran a statement since the previous
 * one.
 */
import type { ServerLoad, SiteLoad } from '../../api/status/overview-types.ts';
import { isObError } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import type { Clock } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import { onTick } from '../../platform/tick.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { busiestTenantsMax, loadCallMs, loadSampleMs, loadSamplesMax } from '../limits.ts';

/** The work since the previous call. */
export interface Work {
  readonly statements: ReadonlyMap<string, number>;
  readonly commits: number;
  readonly commitSeconds: number;
}

export interface LoadMeterOptions {
  readonly takeWork: () => Work;
  /** The CPU time that this process has used so far. */
  readonly cpuMs: () => number;
  readonly cores: number;
  /** NaN if the disk does not respond. */
  readonly freeBytes: () => Promise<number>;
  readonly servers: () => readonly NodeId[];
  readonly calls: NodeCalls;
  readonly clock: Clock;
}

type Report = ServerLoad & Pick<SiteLoad, 'busiest'>;

const busiestOf = (rates: Iterable<readonly [string, number]>): SiteLoad['busiest'] =>
  [...rates]
    .sort(([, one], [, other]) => other - one)
    .slice(0, busiestTenantsMax)
    .map(([name, statementsPerSecond]) => ({ name, statementsPerSecond }));

export class LoadMeter {
  readonly #options: LoadMeterOptions;
  #samples: ServerLoad['samples'] = [];
  #busiest: SiteLoad['busiest'] = [];
  /** The tenants that ran at least one statement a second in the last sample. */
  #busy: readonly string[] = [];
  readonly #sampler: Periodic;

  constructor(options: LoadMeterOptions) {
    this.#options = options;
    this.#sampler = this.#startSampling();
    options.calls.onRequest('node.busy', () => Promise.resolve(this.#busy));
    options.calls.onRequest('node.load', async (): Promise<Report> => {
      const free = await options.freeBytes();
      const freeBytes = Number.isNaN(free) ? null : free;
      return { samples: this.#samples, busiest: this.#busiest, cores: options.cores, freeBytes };
    });
  }

  /** Leaves out the servers that do not respond. */
  async site(): Promise<SiteLoad> {
    const { calls, servers } = this.#options;
    const loads: Record<string, ServerLoad> = {};
    const rates = new Map<string, number>();
    const ask = async (node: NodeId): Promise<void> => {
      try {
        const response = await calls.request(node, 'node.load', {}, { timeoutMs: loadCallMs });
        const { busiest, ...load } = response as Report;
        loads[node] = load;
        for (const { name, statementsPerSecond } of busiest)
          rates.set(name, (rates.get(name) ?? 0) + statementsPerSecond);
      } catch (error) {
        if (!isObError(error)) throw error;
      }
    };
    await Promise.all(servers().map(ask));
    return { servers: loads, busiest: busiestOf(rates) };
  }

  stop(): void {
    this.#sampler.stop();
  }

  #startSampling(): Periodic {
    const { clock, cpuMs, takeWork } = this.#options;
    let [start, cpuAtStart] = [clock.now(), cpuMs()];
    return new Periodic(onTick(clock), loadSampleMs, () => {
      const ms = clock.now() - start;
      const perSecond = (count: number): number => Math.round((count / ms) * 1e4) / 10;
      const { statements, commits, commitSeconds } = takeWork();
      const sample = {
        statementsPerSecond: perSecond([...statements.values()].reduce((sum, count) => sum + count, 0)),
        commitMs: commits === 0 ? null : Math.round((commitSeconds / commits) * 1e5) / 100,
        cpuPercent: Math.round(((cpuMs() - cpuAtStart) / ms) * 100),
      };
      this.#samples = [...this.#samples, sample].slice(-loadSamplesMax);
      this.#busy = [...statements].filter(([, count]) => perSecond(count) >= 1).map(([name]) => name);
      this.#busiest = busiestOf([...statements].map(([name, count]) => [name, perSecond(count)]));
      [start, cpuAtStart] = [clock.now(), cpuMs()];
    }).start();
  }
}
