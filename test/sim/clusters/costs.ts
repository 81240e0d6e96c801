/** Records the work that the servers of a simulation do, so that a test can hold an operation to a budget. */
import { quietAuditMs } from '../../../src/archive/limits.ts';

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

/** The time after an audit's listing in which its inspection must end. */
const inspectionMs = 1_000;

export class Costs {
  readonly #now: () => number;
  readonly #open = new Set<Cost[]>();
  /** Each server's last audit. */
  readonly #audits = new Map<string, { readonly at: number; readonly directory: string }>();

  constructor(now: () => number) {
    this.#now = now;
  }

  add(kind: CostKind, server: string, what: string): void {
    const cost = { kind, at: this.#now(), server, what: this.#partOfAudit(server, what) ?? what };
    for (const costs of this.#open) costs.push(cost);
  }

  /**
   * A site lists one cold tenant's directory a minute, however many it has, and may then inspect it. Those
   * requests count as the site's own. Any others count as their tenant's.
   */
  #partOfAudit(server: string, what: string): 'audit' | 'inspection' | null {
    const [now, last] = [this.#now(), this.#audits.get(server)];
    const [, directory, rest] = /^(?:list|get|getRange) (tenant-[^/]+\/)(.*)$/.exec(what) ?? [];
    if (last !== undefined && now < last.at + 0.9 * quietAuditMs)
      return directory === last.directory && now <= last.at + inspectionMs ? 'inspection' : null;
    if (directory === undefined || rest !== '') return null;
    this.#audits.set(server, { at: now, directory });
    return 'audit';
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
