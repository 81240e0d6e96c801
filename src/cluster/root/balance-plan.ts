/**
 * Plans the moves that spread full replicas over the servers of each zone, and leaders over the servers that
 * may lead them. Pure. No replica leaves its zone, so every locality holds, and a balanced cluster gets an
 * empty plan.
 */
import { must } from '../../base/assert.ts';
import type { NodeId } from '../../base/scalars.ts';

export interface BalancedTenant {
  readonly name: string;
  /** The servers of its full replicas. */
  readonly voters: readonly NodeId[];
  /** The servers of its other replicas, which stay. */
  readonly learners: readonly NodeId[];
  readonly leader: NodeId | null;
  /** The best zones by its PRIMARY_ZONE. A leader anywhere else would return by itself. */
  readonly leaderZones: readonly string[];
  readonly isBusy: boolean;
}

export interface Move {
  readonly kind: 'replica' | 'leader';
  readonly tenant: string;
  readonly from: NodeId;
  readonly to: NodeId;
}

type Draft = { -readonly [Key in keyof BalancedTenant]: BalancedTenant[Key] };
/** The tenants on each server. */
type Spread = ReadonlyMap<NodeId, Set<Draft>>;

/** `zones` has the zone of each server. `after` is the state that the moves lead to. */
export function planBalance(
  zones: ReadonlyMap<NodeId, string>,
  tenants: readonly BalancedTenant[],
): { readonly moves: readonly Move[]; readonly after: readonly BalancedTenant[] } {
  const after: Draft[] = tenants.map(tenant => ({ ...tenant }));
  const moves: Move[] = [];
  for (const [zone = '', nodes] of Map.groupBy(zones.keys(), node => zones.get(node))) {
    const kinds = Map.groupBy(after, ({ isBusy, leaderZones }) =>
      [isBusy, leaderZones.includes(zone) && leaderZones.length].join(),
    );
    spreadReplicas(nodes, [...kinds.values()], moves);
  }
  const leaders = after.map(({ leader }) => leader);
  const mayLead = ({ voters, leaderZones }: Draft): NodeId[] =>
    voters.filter(node => leaderZones.includes(zones.get(node) ?? ''));
  // Idle leaders are evened out among themselves, so that they never displace a busy one.
  for (const kind of Map.groupBy(after, ({ isBusy }) => isBusy).values()) {
    const spread = spreadOf([...zones.keys()], kind, (tenant, node) => tenant.leader === node);
    while (fullestFirst(spread).some(node => shedLeader(spread, node, mayLead)));
  }
  for (const [at, { name, leader: to }] of after.entries()) {
    const from = leaders[at];
    if (from && to && from !== to) moves.push({ kind: 'leader', tenant: name, from, to });
  }
  return { moves, after };
}

const spreadOf = (
  nodes: readonly NodeId[],
  tenants: readonly Draft[],
  isOn: (tenant: Draft, node: NodeId) => boolean,
): Spread => new Map(nodes.map(node => [node, new Set(tenants.filter(tenant => isOn(tenant, node)))]));

const on = (spread: Spread, node: NodeId): Set<Draft> => must(spread.get(node), 'a server of the plan');

const fullestFirst = (spread: Spread): NodeId[] =>
  [...spread.keys()].sort((one, other) => on(spread, other).size - on(spread, one).size);

/** Evens out each kind of tenant, so that leaders can be spread afterwards, and then the total. */
function spreadReplicas(nodes: readonly NodeId[], kinds: readonly Draft[][], moves: Move[]): void {
  const votes = (tenant: Draft, node: NodeId): boolean => tenant.voters.includes(node);
  const total = spreadOf(nodes, kinds.flat(), votes);
  const spreads = kinds.map(kind => spreadOf(nodes, kind, votes));
  const moveOne = (spread: Spread, from: NodeId, to: NodeId): boolean => {
    if (on(spread, from).size <= on(spread, to).size) return false;
    for (const tenant of on(spread, from)) {
      if (votes(tenant, to) || tenant.learners.includes(to)) continue;
      for (const each of [spread, total]) {
        on(each, from).delete(tenant);
        on(each, to).add(tenant);
      }
      tenant.voters = tenant.voters.map(node => (node === from ? to : node));
      if (tenant.leader === from) tenant.leader = to;
      moves.push({ kind: 'replica', tenant: tenant.name, from, to });
      return true;
    }
    return false;
  };
  const narrow = (spread: Spread): boolean => {
    const order = fullestFirst(spread);
    const candidates = spread === total ? spreads : [spread];
    return order.some(from =>
      order
        .filter(to => on(spread, from).size - on(spread, to).size > 1)
        .reverse()
        .some(to => candidates.some(kind => moveOne(kind, from, to))),
    );
  };
  while ([...spreads, total].some(narrow));
}

/**
 * Takes one leader off `start`, for a server that has at least two fewer. The two may share no tenant, so it
 * searches for the shortest chain of servers in which each passes a leader to the next.
 */
function shedLeader(spread: Spread, start: NodeId, mayLead: (tenant: Draft) => NodeId[]): boolean {
  const chains = new Map<NodeId, readonly { tenant: Draft; from: NodeId; to: NodeId }[]>([[start, []]]);
  for (const [from, chain] of chains) {
    for (const tenant of on(spread, from)) {
      for (const to of mayLead(tenant).filter(node => !chains.has(node))) {
        const longer = [...chain, { tenant, from, to }];
        chains.set(to, longer);
        if (on(spread, start).size - on(spread, to).size < 2) continue;
        for (const link of longer) {
          on(spread, link.from).delete(link.tenant);
          on(spread, link.to).add(link.tenant);
          link.tenant.leader = link.to;
        }
        return true;
      }
    }
  }
  return false;
}
