/**
 * Chooses the servers for the replicas of a locality. Pure. Existing replicas stay in place where possible,
 * and a new one goes to the server in its zone that has the fewest. A stopped server keeps its replicas and
 * gets no new ones. A server that is being removed keeps none.
 */
import { ObError } from '../../base/errors.ts';
import type { NodeId } from '../../base/scalars.ts';
import { tieBreakOf } from '../../palf/standing.ts';
import { countOf, type Locality, type LocalityItem, type ReplicaType } from '../locality.ts';

export interface PlacementServer {
  readonly node: NodeId;
  readonly zone: string;
  /** The server may get a new replica: it is reachable, and neither stopped nor being removed. */
  readonly takes: boolean;
  /** The server may keep its replicas, because it is not being removed. */
  readonly keeps: boolean;
  /** The number of replicas on it, of all tenants. */
  readonly load: number;
}

export interface Assignment {
  readonly node: NodeId;
  readonly type: ReplicaType;
}

/** Throws OBS_LOCALITY_TOO_FEW_SERVERS when a zone has not enough servers that may hold a replica now. */
export function placeReplicas(
  locality: Locality,
  servers: readonly PlacementServer[],
  current: readonly Assignment[],
): readonly Assignment[] {
  const placed: Assignment[] = [];
  const isFree = (node: NodeId): boolean => placed.every(assignment => assignment.node !== node);
  const typeAt = new Map(current.map(({ node, type }) => [node, type]));
  const add = (item: LocalityItem, candidates: readonly PlacementServer[]): number => {
    const missing = item.count - placed.filter(isOf(item, servers)).length;
    const chosen = candidates
      .filter(({ node, zone }) => zone === item.zone && isFree(node))
      .slice(0, Math.max(0, missing));
    for (const { node } of chosen) placed.push({ node, type: item.type });
    return missing - chosen.length;
  };
  const staying = servers.filter(({ node, keeps }) => keeps && typeAt.has(node));
  // Prefer existing replicas of the right type, then those that change their type, then new ones.
  for (const item of locality)
    add(
      item,
      staying.filter(({ node }) => typeAt.get(node) === item.type),
    );
  for (const item of locality) add(item, staying);
  const newcomers = servers
    .filter(({ node, takes, keeps }) => takes && keeps && !typeAt.has(node))
    .sort((one, other) => one.load - other.load || (one.node < other.node ? -1 : 1));
  for (const item of locality) {
    if (add(item, newcomers) <= 0) continue;
    const { zone } = item;
    const able = servers.filter(server => server.zone === zone && server.keeps);
    const replicas = locality.filter(other => other.zone === zone).reduce((sum, { count }) => sum + count, 0);
    throw new ObError('OBS_LOCALITY_TOO_FEW_SERVERS', {
      zone,
      replicas,
      servers: able.filter(({ node, takes }) => takes || typeAt.has(node)).length,
    });
  }
  return placed;
}

const isOf =
  (item: LocalityItem, servers: readonly PlacementServer[]) =>
  ({ node, type }: Assignment): boolean =>
    type === item.type && servers.some(server => server.node === node && server.zone === item.zone);

/**
 * Orders the creation of a new stream's replicas so that its preferred server wins the first election: first
 * as many other voters as cannot elect each other, then that one, which starts an election at once, then the
 * rest. Replicas of one wave are created together. `priorityOf`: lower is preferred.
 */
export function creationWaves<Replica extends Assignment>(
  replicas: readonly Replica[],
  priorityOf: (node: NodeId) => number,
): { readonly voters: readonly Replica[]; readonly waves: readonly (readonly Replica[])[] } {
  const voters = replicas.filter(({ type }) => type === 'F');
  if (new Set(voters.map(({ node }) => priorityOf(node))).size <= 1) return { voters, waves: [replicas] };
  // An election ranks replicas with equal logs in this order. The first member starts it without a delay.
  voters.sort(
    (one, other) => priorityOf(one.node) - priorityOf(other.node) || (one.node < other.node ? -1 : 1),
  );
  const majority = voters.slice(0, Math.floor(voters.length / 2) + 1);
  const rest = replicas.filter(replica => !majority.includes(replica));
  return { voters, waves: [majority.slice(1), majority.slice(0, 1), rest] };
}

/** Chooses a tenant's leader among equal servers, as a first election with tie-breaks does (N14). */
export const favouriteOf = (incarnation: string, nodes: readonly NodeId[]): NodeId | undefined =>
  nodes
    .map(node => ({ node, tieBreak: tieBreakOf(incarnation, node) }))
    .sort((one, other) => one.tieBreak - other.tieBreak || (one.node < other.node ? -1 : 1))[0]?.node;

/** The part of a locality that reachable servers can host now. */
export function placeable(locality: Locality, servers: readonly PlacementServer[]): Locality {
  const free = new Map<string, number>();
  for (const { zone, takes, keeps } of servers) if (takes && keeps) free.set(zone, (free.get(zone) ?? 0) + 1);
  return locality.flatMap(({ type, count, zone }) => {
    const here = Math.min(count, free.get(zone) ?? 0);
    free.set(zone, (free.get(zone) ?? 0) - here);
    return here === 0 ? [] : [{ type, count: here, zone }];
  });
}

/** The part of a locality that reachable servers can host now, or all of it if that part is no F majority. */
export function reachable(locality: Locality, servers: readonly PlacementServer[]): Locality {
  const now = placeable(locality, servers);
  return countOf(now, 'F') > countOf(locality, 'F') / 2 ? now : locality;
}
