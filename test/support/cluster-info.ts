/**
 * The status of a cluster in which `sys` and the given tenants have a full replica on each server, led by the
 * first.
 */
import type { ClusterInfo } from '../../src/api/cluster/cluster-types.ts';

export function clusterInfo(serverCount: number, tenantIds: readonly number[] = [1002]): ClusterInfo {
  const members = Array.from({ length: serverCount }, (_, index) => `n${index + 1}`);
  const common = { members, degraded: [], arbiter: null, isImpaired: false, failure: null, endLsn: 0 };
  return {
    clusterName: 'rome',
    servers: members.map((nodeId, index) => ({
      nodeId,
      address: `${nodeId}:2885`,
      sqlAddress: `${nodeId}:2881`,
      zone: `zone${index + 1}`,
      status: 'ACTIVE',
      stopTime: null,
    })),
    tenants: [],
    replicas: [1, ...tenantIds].flatMap(tenantId =>
      members.map(nodeId => ({ ...common, tenantId, nodeId, role: nodeId === 'n1' ? 'LEADER' : 'FOLLOWER' })),
    ),
    silent: [],
    problem: null,
  } as unknown as ClusterInfo;
}
