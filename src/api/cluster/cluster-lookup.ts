/** Looks up servers and replica failures in a cluster status. */
import type { ClusterInfo, ReplicaInfo, ServerInfo } from './cluster-types.ts';

/** A server of an older version does not report this field. */
export const failureOf = ({ failure }: ReplicaInfo): ReplicaInfo['failure'] => failure ?? null;

export const serverOf = ({ servers }: ClusterInfo, nodeId: string): ServerInfo | undefined =>
  servers.find(server => server.nodeId === nodeId);

export const addressOf = (cluster: ClusterInfo, nodeId: string): string =>
  serverOf(cluster, nodeId)?.address ?? nodeId;
