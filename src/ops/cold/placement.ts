/** What the topology says about a cold tenant: whether it may be cold, and which server reports it. Pure. */
import type { NodeId, TenantId } from '../../base/scalars.ts';
import { replicaPriority } from '../../cluster/root/root-state.ts';
import { allServersSupport, type Topology } from '../../cluster/topology.ts';
import { tenantEntry } from '../../cluster/topology-copy.ts';

/**
 * Returns null if the tenant must be warm: a non-voting replica could not wake the others, and older releases
 * do not support cold records.
 */
export function coldVoters(topology: Topology | null, id: TenantId): NodeId[] | null {
  const entry = tenantEntry(topology, id);
  if (entry?.status !== 'NORMAL' || entry.previousLocality !== null || entry.arbitration !== 'DISABLED')
    return null;
  if (!allServersSupport(topology, 'coldTenants')) return null;
  return entry.replicas.every(({ type }) => type === 'F') ? entry.replicas.map(({ node }) => node) : null;
}

/** By placement, which most tenants share. */
const speakers = new WeakMap<Topology, Map<string, NodeId | null>>();

/** The voter that would win an election among equal logs (`palf/standing.ts`), or null without a majority. */
export function speakerOf(topology: Topology, id: TenantId): NodeId | null {
  const { primaryZone = '', replicas = [] } = tenantEntry(topology, id) ?? {};
  const placement = replicas.reduce((text, { node, type }) => `${text} ${type}${node}`, primaryZone);
  const known = speakers.get(topology) ?? new Map<string, NodeId | null>();
  if (!known.has(placement)) speakers.set(topology, known.set(placement, bestVoter(topology, id)));
  return known.get(placement) ?? null;
}

function bestVoter(topology: Topology, id: TenantId): NodeId | null {
  const voters = tenantEntry(topology, id)?.replicas.filter(({ type }) => type === 'F') ?? [];
  const alive = topology.servers
    .filter(({ nodeId, status }) => status !== 'INACTIVE' && voters.some(({ node }) => node === nodeId))
    .map(({ nodeId }) => ({ nodeId, priority: replicaPriority(topology, nodeId, id) ?? 0 }))
    .sort((one, other) => one.priority - other.priority || (one.nodeId < other.nodeId ? -1 : 1));
  return alive.length * 2 > voters.length ? (alive[0]?.nodeId ?? null) : null;
}
