/**
 * The tenants whose work has ended a worker process. Each runs in a process of its own for a while, so that
 * it disturbs no other tenant if it does so again. The process ends when the tenant's database closes.
 */
import type { Clock } from '../../platform/clock.ts';
import type { EndedWork } from '../engine.ts';
import { culpritMs, culpritWorkersMax } from './limits.ts';

interface Culprit extends Omit<EndedWork, 'agoMs'> {
  readonly atMs: number;
}

export interface CulpritsOptions<Worker> {
  readonly clock: Clock;
  /** False while the server has no room for another process. */
  readonly mayStart: () => boolean;
  readonly start: () => Worker;
  readonly stop: (worker: Worker) => void;
}

export class Culprits<Worker> {
  readonly #options: CulpritsOptions<Worker>;
  /** By name, because a tenant's engine is replaced when it cools down or is rebuilt. The newest is last. */
  readonly #culprits = new Map<string, Culprit>();
  /** The number of tenants that each worker has. */
  readonly #workers = new Map<Worker, number>();

  constructor(options: CulpritsOptions<Worker>) {
    this.#options = options;
  }

  blame(tenant: string, work: Pick<EndedWork, 'why' | 'statement'>): void {
    const times = (this.lastOf(tenant)?.times ?? 0) + 1;
    this.#culprits.delete(tenant);
    this.#culprits.set(tenant, { ...work, times, atMs: this.#options.clock.now() });
    for (const name of this.#culprits.keys()) {
      if (this.lastOf(name) !== undefined) break;
      this.#culprits.delete(name);
    }
  }

  lastOf(tenant: string): EndedWork | undefined {
    const culprit = this.#culprits.get(tenant);
    if (culprit === undefined) return undefined;
    const { atMs, ...work } = culprit;
    const agoMs = this.#options.clock.now() - atMs;
    return agoMs < culpritMs ? { ...work, agoMs } : undefined;
  }

  /** Undefined unless the tenant is a culprit. If no further process may start, culprits share one. */
  place(tenant: string): Worker | undefined {
    if (this.lastOf(tenant) === undefined) return undefined;
    const { mayStart, start } = this.#options;
    const [emptiest] = [...this.#workers].toSorted(([, one], [, other]) => one - other);
    const starts = emptiest === undefined || (this.#workers.size < culpritWorkersMax && mayStart());
    const [worker, tenants] = starts ? [start(), 0] : emptiest;
    this.#workers.set(worker, tenants + 1);
    return worker;
  }

  has(worker: Worker): boolean {
    return this.#workers.has(worker);
  }

  /** One of the worker's tenants has left it. */
  remove(worker: Worker): void {
    const tenants = this.#workers.get(worker) ?? 0;
    if (tenants > 1) this.#workers.set(worker, tenants - 1);
    else if (this.#workers.delete(worker)) this.#options.stop(worker);
  }

  forget(worker: Worker): void {
    this.#workers.delete(worker);
  }
}
