/** Measures, in a worker, how much of its time each tenant takes. Pure: the caller passes the clocks. */
import type { TenantHandle } from '../worker-messages.ts';
import { heavyShare, heavySlowMs, loadWindowMs, slowHalfLifeMs, slowTurnMs } from './limits.ts';

export interface WorkerLoad {
  /** The fraction of the window that the worker spent on requests. */
  readonly share: number;
  /** The number of tenants that had requests. */
  readonly tenants: number;
  readonly busiest: TenantHandle;
  /** A tenant that delays the others on its worker, or would if there were any. */
  readonly heavy: TenantHandle | undefined;
}

interface Usage {
  ms: number;
  slowMs: number;
}

export class LoadMeter {
  #usage = new Map<TenantHandle, Usage>();
  /** Each tenant's decaying sum of slow turns. */
  readonly #slowMs = new Map<TenantHandle, number>();
  #overheadMs = 0;
  #startMs: number;
  #startCpuMs: number;

  constructor(nowMs: number, cpuMs: number) {
    this.#startMs = nowMs;
    this.#startCpuMs = cpuMs;
  }

  count(tenant: TenantHandle, ms: number): void {
    let usage = this.#usage.get(tenant);
    if (usage === undefined) {
      usage = { ms: 0, slowMs: 0 };
      this.#usage.set(tenant, usage);
    }
    usage.ms += ms;
    if (ms >= slowTurnMs) usage.slowMs += ms;
  }

  /** Work that says nothing about a tenant's load. */
  countOverhead(ms: number): void {
    this.#overheadMs += ms;
  }

  isDue(nowMs: number): boolean {
    return nowMs - this.#startMs >= loadWindowMs && this.#usage.size > 0;
  }

  /** Ends the window. `cpuMs` is the thread's CPU time, so waiting for a processor does not count as load. */
  take(nowMs: number, cpuMs: number): WorkerLoad {
    const windowMs = nowMs - this.#startMs;
    const usages = [...this.#usage].toSorted(([, one], [, other]) => other.ms - one.ms);
    const busyMs = usages.reduce((sum, [, { ms }]) => sum + ms, 0);
    const running = Math.min(1, (cpuMs - this.#startCpuMs) / Math.max(busyMs + this.#overheadMs, 1));
    for (const [tenant, ms] of this.#slowMs) {
      if (ms < 1) this.#slowMs.delete(tenant);
      else this.#slowMs.set(tenant, ms * 0.5 ** (windowMs / slowHalfLifeMs));
    }
    let heavy: TenantHandle | undefined;
    for (const [tenant, { ms, slowMs }] of usages) {
      const sum = (this.#slowMs.get(tenant) ?? 0) + slowMs * running;
      if (sum > 0) this.#slowMs.set(tenant, sum);
      if (sum >= heavySlowMs || ms * running >= heavyShare * windowMs) heavy ??= tenant;
    }
    this.#usage = new Map();
    this.#overheadMs = 0;
    this.#startMs = nowMs;
    this.#startCpuMs = cpuMs;
    return { share: busyMs / windowMs, tenants: usages.length, busiest: usages[0]?.[0] ?? 0, heavy };
  }
}
