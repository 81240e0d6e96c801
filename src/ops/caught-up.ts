/** Decides whether a server can stand in for another one that is about to stop. Pure. */
import type { ClusterInfo } from '../api/cluster/cluster-types.ts';
import { promoteLagBytesMax } from '../cluster/limits.ts';

/** Counts this server's full replicas that are not open, do not vote, have no leader, or lag behind it. */
export function replicasBehind({ self, tenants, replicas }: ClusterInfo): number {
  const reported = Map.groupBy(replicas, ({ tenantId }) => tenantId);
  return tenants.filter(({ tenantId, status, replicas: placed }) => {
    if (status !== 'NORMAL' || !placed.some(({ nodeId, type }) => nodeId === self && type === 'FULL'))
      return false;
    const own = reported.get(tenantId)?.find(({ nodeId }) => nodeId === self);
    const leader = reported.get(tenantId)?.find(({ role }) => role === 'LEADER');
    if (own === undefined || leader === undefined || own.isImpaired || own.dormant === true) return true;
    return !leader.members.includes(self) || leader.endLsn - own.endLsn > promoteLagBytesMax;
  }).length;
}
