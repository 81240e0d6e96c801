/** Records the work that the servers of a simulation do, so that a test can hold an operation to a budget. */

/**
 * `archive` is a request to the store. `flush` is a durable file operation of a user tenant, including a
 * checkpoint. `open` opens a user tenant's database, and `login` is one from another site.
 */
export type CostKind = 'archive' | 'election' | 'flush' | 'login' | 'open' | 'sysCommit';

export interface Cost {
  readonly kind: CostKind;
  readonly at: number;
  readonly server: string;
  /** The call with its key or path, or the tenant's name. */
  readonly what: string;
}

export class Costs {
  readonly #now: () => number;
  readonly #open = new Set<Cost[]>();

  constructor(now: () => number) {
    this.#now = now;
  }

  add(kind: CostKind, server: string, what: string): void {
    for (const costs of this.#open) costs.push({ kind, at: this.#now(), server, what });
  }

  /** Records until the returned function is called. */
  record(): () => Cost[] {
    const costs: Cost[] = [];
    this.#open.add(costs);
    return () => {
      this.#open.delete(costs);
      return costs;
    };
  }

  /** Returns what all servers did while `work` ran. */
  async during(work: () => Promise<unknown>): Promise<Cost[]> {
    const stop = this.record();
    await work().finally(stop);
    return stop();
  }
}

export function totals(costs: readonly Cost[]): Record<CostKind, number> {
  const counts = { archive: 0, election: 0, flush: 0, login: 0, open: 0, sysCommit: 0 };
  for (const { kind } of costs) counts[kind] += 1;
  return counts;
}
