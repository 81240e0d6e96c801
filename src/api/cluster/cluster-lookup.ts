/** Looks up servers and replica failures in a cluster status. */
import type { ClusterInfo, ReplicaInfo, ServerInfo } from './cluster-types.ts';

export const failureOf = ({ failure }: ReplicaInfo): ReplicaInfo['failure'] => failure ?? null;

export const serverOf = ({ servers }: ClusterInfo, nodeId: string): ServerInfo | undefined =>
  servers.find(server => server.nodeId === nodeId);

export const addressOf = (cluster: ClusterInfo, nodeId: string): string =>
  serverOf(cluster, nodeId)?.address ?? nodeId;

const grouped = new WeakMap<readonly ReplicaInfo[], ReadonlyMap<number, readonly ReplicaInfo[]>>();

/** Cheap enough to call for every tenant. */
export function reportedReplicas({ replicas }: ClusterInfo, tenant: number): readonly ReplicaInfo[] {
  const byTenant = grouped.get(replicas) ?? Map.groupBy(replicas, ({ tenantId }) => tenantId);
  grouped.set(replicas, byTenant);
  return byTenant.get(tenant) ?? [];
}
