/**
 * One holder's current topology, with lookups that do not scan the tenants. Topologies are immutable and
 * ordered by tenant id. Successive ones share their unchanged entries, which makes comparing them cheap.
 */
import type { TenantId } from '../base/scalars.ts';
import type { TenantEntry, Topology } from './topology.ts';

export type TopologyHead = Omit<Topology, 'tenants'>;

export interface TenantChanges {
  /** The new or changed entries. */
  readonly tenants: readonly TenantEntry[];
  readonly removed: readonly TenantId[];
}

/** The index of the first entry whose id is at least `id`. */
function indexFrom(tenants: readonly TenantEntry[], id: number): number {
  let [low, high] = [0, tenants.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((tenants[middle]?.tenantId ?? id) < id) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function tenantEntry(topology: Pick<Topology, 'tenants'> | null, id: number): TenantEntry | undefined {
  const entry = topology?.tenants[indexFrom(topology.tenants, id)];
  return entry?.tenantId === id ? entry : undefined;
}

/** Compares by value too: a new root service rebuilds all entries, and few of them really change. */
const isSameEntry = (one: TenantEntry | undefined, other: TenantEntry): boolean =>
  one === other || (one?.tenantId === other.tenantId && JSON.stringify(one) === JSON.stringify(other));

/** Returns the first `max` changes to tenants with ids above `after`. Any others follow after `next`. */
export function tenantChanges(
  from: readonly TenantEntry[],
  to: readonly TenantEntry[],
  after = 0,
  max = Number.POSITIVE_INFINITY,
): TenantChanges & { readonly next: TenantId | null } {
  const tenants: TenantEntry[] = [];
  const removed: TenantId[] = [];
  let [old, now] = [indexFrom(from, after + 1), indexFrom(to, after + 1)];
  while (old < from.length || now < to.length) {
    const before = from[old];
    const entry = to[now];
    let id: TenantId | null = null;
    if (before !== undefined && (entry === undefined || before.tenantId < entry.tenantId)) {
      id = before.tenantId;
      removed.push(id);
      old += 1;
    } else if (entry !== undefined) {
      id = entry.tenantId;
      if (!isSameEntry(before, entry)) tenants.push(entry);
      if (before?.tenantId === id) old += 1;
      now += 1;
    }
    if (tenants.length + removed.length >= max) return { tenants, removed, next: id };
  }
  return { tenants, removed, next: null };
}

export class TopologyCopy {
  #current: Topology | null = null;
  readonly #byName = new Map<string, TenantEntry>();

  get current(): Topology | null {
    return this.#current;
  }

  named(name: string): TenantEntry | undefined {
    return this.#byName.get(name);
  }

  /** `base`: the entries that the changes refer to. */
  apply(head: TopologyHead, changes: TenantChanges, base = this.#current?.tenants): void {
    const tenants = [...(base ?? [])];
    const put = (id: TenantId, ...entry: TenantEntry[]): void => {
      const index = indexFrom(tenants, id);
      tenants.splice(index, tenants[index]?.tenantId === id ? 1 : 0, ...entry);
    };
    for (const id of changes.removed) put(id);
    for (const entry of changes.tenants) put(entry.tenantId, entry);
    const before = this.#current?.tenants;
    const actual = base === before ? changes : tenantChanges(before ?? [], tenants);
    for (const id of [...actual.removed, ...actual.tenants.map(({ tenantId }) => tenantId)]) {
      const old = tenantEntry(this.#current, id);
      // `reinstate` passes a name from one tenant to another.
      if (old !== undefined && this.#byName.get(old.name)?.tenantId === id) this.#byName.delete(old.name);
    }
    for (const entry of actual.tenants) this.#byName.set(entry.name, entry);
    this.#current = { ...head, tenants };
  }
}
