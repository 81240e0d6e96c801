/** What the topology says about a cold tenant: whether it may be cold, and which server reports it. Pure. */
import type { NodeId, TenantId } from '../../base/scalars.ts';
import { favouriteOf } from '../../cluster/root/placement.ts';
import { replicaPriority } from '../../cluster/root/root-state.ts';
import type { Topology } from '../../cluster/topology.ts';
import { tenantEntry } from '../../cluster/topology-copy.ts';

/** Returns null if the tenant must be warm: a non-voting replica could not wake the others. */
export function coldVoters(topology: Topology | null, id: TenantId): NodeId[] | null {
  const entry = tenantEntry(topology, id);
  if (entry?.status !== 'NORMAL' || entry.previousLocality !== null || entry.arbitration !== 'DISABLED')
    return null;
  return entry.replicas.every(({ type }) => type === 'F') ? entry.replicas.map(({ node }) => node) : null;
}

/** By placement, which most tenants share. */
const favourites = new WeakMap<Topology, Map<string, readonly NodeId[]>>();

/** The voter that would win an election among equal logs (`palf/standing.ts`), or null without a majority. */
export function speakerOf(topology: Topology, id: TenantId): NodeId | null {
  const { primaryZone = '', replicas = [], incarnation = '' } = tenantEntry(topology, id) ?? {};
  const placement = replicas.reduce((text, { node, type }) => `${text} ${type}${node}`, primaryZone);
  const known = favourites.get(topology) ?? new Map<string, readonly NodeId[]>();
  if (!known.has(placement)) favourites.set(topology, known.set(placement, bestVoters(topology, id)));
  const best = known.get(placement) ?? [];
  return favouriteOf(incarnation, best) ?? null;
}

/** The live voters with the best priority, ordered by name. Empty without a majority. */
function bestVoters(topology: Topology, id: TenantId): readonly NodeId[] {
  const voters = tenantEntry(topology, id)?.replicas.filter(({ type }) => type === 'F') ?? [];
  const alive = topology.servers
    .filter(({ nodeId, status }) => status !== 'INACTIVE' && voters.some(({ node }) => node === nodeId))
    .map(({ nodeId }) => ({ nodeId, priority: replicaPriority(topology, nodeId, id) ?? 0 }));
  if (alive.length * 2 <= voters.length) return [];
  const best = Math.min(...alive.map(({ priority }) => priority));
  return alive.flatMap(({ nodeId, priority }) => (priority === best ? nodeId : [])).sort();
}
