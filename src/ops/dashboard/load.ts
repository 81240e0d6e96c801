/**
 * Measures the load of this server at a fixed interval, from the counters behind its metrics, and collects
 * that of the others on request. A sample reads one counter of each open replica, and wakes none.
 */
import type {
  ServerLoad,
  SiteLoad,
  TenantActivity,
  TenantLoad,
  TenantSessions,
} from '../../api/status/overview-types.ts';
import { isObError, unlessFailed } from '../../base/errors.ts';
import { shownStatementsMax } from '../../base/limits.ts';
import type { NodeId } from '../../base/scalars.ts';
import { clusterCalls } from '../../cluster/calls.ts';
import type { Clock } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import { onTick } from '../../platform/tick.ts';
import { toServer } from '../../rpc/call-table.ts';
import type { NodeCalls } from '../../rpc/node-calls.ts';
import { opsCalls } from '../calls.ts';
import { busiestTenantsMax, busyPercentMin, loadSampleMs, loadSamplesMax } from '../limits.ts';
import type { BusyTimes } from '../metrics.ts';

/** The work since the previous call. */
export interface Work {
  readonly statements: ReadonlyMap<string, number>;
  readonly commits: number;
  readonly commitSeconds: number;
}

export interface LoadMeterOptions {
  readonly takeWork: () => Work;
  readonly busyMs: () => BusyTimes;
  /** The CPU time that this process has used so far. */
  readonly cpuMs: () => number;
  readonly cores: number;
  /** NaN if the disk does not respond. */
  readonly freeBytes: () => Promise<number>;
  /** This server's clients of a tenant. */
  readonly sessionsOf: (tenant: string) => TenantSessions;
  readonly servers: () => readonly NodeId[];
  readonly calls: NodeCalls;
  readonly clock: Clock;
}

/** Adds up the loads of each tenant, and ranks the sums. A figure that is missing counts as 0. */
function ranked(loads: readonly (Partial<TenantLoad> & Pick<TenantLoad, 'name'>)[]): TenantLoad[] {
  const sums = new Map<string, TenantLoad>();
  for (const { name, statementsPerSecond = 0, busyPercent = 0 } of loads) {
    const sum = sums.get(name);
    sums.set(name, {
      name,
      statementsPerSecond: tenths(statementsPerSecond + (sum?.statementsPerSecond ?? 0)),
      busyPercent: tenths(busyPercent + (sum?.busyPercent ?? 0)),
    });
  }
  return [...sums.values()].sort(
    (one, other) =>
      other.busyPercent - one.busyPercent || other.statementsPerSecond - one.statementsPerSecond,
  );
}

const tenths = (value: number): number => Math.round(value * 10) / 10;

export class LoadMeter {
  readonly #options: LoadMeterOptions;
  #samples: ServerLoad['samples'] = [];
  /** The tenants that did any work in the last sample, the busiest first. */
  #loads: readonly TenantLoad[] = [];
  /** The tenants that ran at least one statement a second in the last sample. */
  #busy: readonly string[] = [];
  readonly #sampler: Periodic;

  constructor(options: LoadMeterOptions) {
    this.#options = options;
    this.#sampler = this.#startSampling();
    clusterCalls.serve(options.calls, { 'node.busy': () => this.#busy });
    opsCalls.serve(options.calls, {
      'node.load': async () => {
        const free = await options.freeBytes();
        const freeBytes = Number.isNaN(free) ? null : free;
        const busiest = this.#loads.slice(0, busiestTenantsMax);
        return { samples: this.#samples, busiest, cores: options.cores, freeBytes };
      },
      'node.activity': ({ tenant }) => ({
        ...options.sessionsOf(tenant),
        load: this.#loads.find(({ name }) => name === tenant) ?? { name: tenant },
      }),
    });
  }

  /** Leaves out the servers that do not respond. */
  async site(): Promise<SiteLoad> {
    const { calls, servers } = this.#options;
    const loads: Record<string, ServerLoad> = {};
    const tenants: TenantLoad[] = [];
    const ask = async (node: NodeId): Promise<void> => {
      try {
        const { busiest, ...load } = await opsCalls.ask(toServer(calls, node), 'node.load', {});
        loads[node] = load;
        tenants.push(...busiest);
      } catch (error) {
        if (!isObError(error)) throw error;
      }
    };
    await Promise.all(servers().map(ask));
    return { servers: loads, busiest: ranked(tenants).slice(0, busiestTenantsMax) };
  }

  /** Wakes no tenant. */
  async tenant(tenant: string): Promise<TenantActivity> {
    const { calls, servers } = this.#options;
    const responses = await Promise.all(
      servers().map(node => unlessFailed(opsCalls.ask(toServer(calls, node), 'node.activity', { tenant }))),
    );
    const reports = responses.filter(each => each !== undefined);
    const [load] = ranked(reports.map(each => each.load));
    const running = reports.flatMap(each => each.running).sort((one, other) => other.ms - one.ms);
    const slow = reports.flatMap(each => each.slow).sort((one, other) => (other.time ?? 0) - (one.time ?? 0));
    return {
      statementsPerSecond: load?.statementsPerSecond ?? 0,
      busyPercent: load?.busyPercent ?? 0,
      sessions: reports.reduce((sum, each) => sum + each.sessions, 0),
      inTransaction: reports.reduce((sum, each) => sum + each.inTransaction, 0),
      running: running.slice(0, shownStatementsMax),
      slow: slow.slice(0, shownStatementsMax),
      silentServers: responses.length - reports.length,
    };
  }

  stop(): void {
    this.#sampler.stop();
  }

  #startSampling(): Periodic {
    const { clock, cpuMs, takeWork, busyMs } = this.#options;
    let [start, cpuAtStart, busyAtStart] = [clock.now(), cpuMs(), busyMs()];
    return new Periodic(onTick(clock), loadSampleMs, () => {
      const ms = clock.now() - start;
      const perSecond = (count: number): number => tenths((count / ms) * 1_000);
      const { statements, commits, commitSeconds } = takeWork();
      const sample = {
        statementsPerSecond: perSecond([...statements.values()].reduce((sum, count) => sum + count, 0)),
        commitMs: commits === 0 ? null : Math.round((commitSeconds / commits) * 1e5) / 100,
        cpuPercent: Math.round(((cpuMs() - cpuAtStart) / ms) * 100),
      };
      this.#samples = [...this.#samples, sample].slice(-loadSamplesMax);
      this.#busy = [...statements].filter(([, count]) => perSecond(count) >= 1).map(([name]) => name);
      const busyAtEnd = busyMs();
      const times = [...busyAtEnd].map(([name, total]) => {
        const before = busyAtStart.get(name) ?? 0;
        // The count of a replica that has reopened began again at 0.
        return { name, busyPercent: ((total < before ? total : total - before) / ms) * 100 };
      });
      this.#loads = ranked([
        ...times.filter(({ name, busyPercent }) => busyPercent >= busyPercentMin || statements.has(name)),
        ...[...statements].map(([name, count]) => ({ name, statementsPerSecond: perSecond(count) })),
      ]);
      [start, cpuAtStart, busyAtStart] = [clock.now(), cpuMs(), busyAtEnd];
    }).start();
  }
}
