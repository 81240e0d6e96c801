/** Formats cluster status as text: servers, leaders, replica lag and required actions. */
import { addressOf, failureOf, reportedReplicas } from '../../api/cluster/cluster-lookup.ts';
import type { ClusterInfo, ReplicaInfo, ServerInfo } from '../../api/cluster/cluster-types.ts';
import { bytesText } from '../../base/quantities.ts';
import type { TenantId } from '../../base/scalars.ts';
import { columnstoreText } from '../../client/columnstore-text.ts';
import { nextSteps } from '../../server/entry.ts';
import { table } from '../output.ts';
import type { Lines } from './printable.ts';

export function serversText(cluster: ClusterInfo): string[] {
  const rows = cluster.servers.map(server => {
    const held = cluster.replicas.filter(({ nodeId }) => nodeId === server.nodeId);
    return [
      server.address,
      server.zone,
      statusOf(server),
      String(held.filter(({ role }) => role === 'LEADER').length),
      String(placesOn(cluster, server)),
      server.sqlAddress ?? '-',
      server.httpAddress ?? '-',
      noteOn(server, cluster),
    ];
  });
  return table(['SERVER', 'ZONE', 'STATUS', 'LEADERS', 'REPLICAS', 'SQL', 'API', ''], rows);
}

export function clusterText(cluster: ClusterInfo): Lines {
  const tenants = cluster.tenants.map(tenant => {
    const replicas = reportedReplicas(cluster, tenant.tenantId);
    const leader = replicas.find(({ role }) => role === 'LEADER');
    return [
      tenant.name,
      tenant.locality,
      tenant.primaryZone,
      leader === undefined ? '-' : addressOf(cluster, leader.nodeId),
      replicasText(cluster, tenant, leader, replicas),
    ];
  });
  return [
    `${cluster.clusterName}: cluster ${cluster.clusterId}`,
    serversText(cluster),
    '',
    table(['TENANT', 'LOCALITY', 'PRIMARY ZONE', 'LEADER', 'OTHER REPLICAS'], tenants),
    nextSteps(cluster),
  ];
}

/** One line for each columnstore of a tenant whose server responds. */
export const columnstoreLines = (cluster: ClusterInfo, tenant: TenantId): string[] =>
  reportedReplicas(cluster, tenant).flatMap(({ nodeId, columnstore }) =>
    columnstore !== undefined ? `${columnstoreText(columnstore)} on ${addressOf(cluster, nodeId)}` : [],
  );

const placesOn = ({ tenants }: ClusterInfo, { nodeId }: ServerInfo): number =>
  tenants.filter(({ replicas }) => replicas.some(replica => replica.nodeId === nodeId)).length;

/** Only the root service changes a server's status, so without a majority a dead server stays ACTIVE. */
function noteOn({ nodeId, isRoot }: ServerInfo, { silent }: ClusterInfo): string {
  if (silent.includes(nodeId)) return 'unreachable';
  return isRoot ? 'root service' : '';
}

const statusOf = ({ status, stopTime }: ServerInfo): string =>
  stopTime === null || status !== 'ACTIVE' ? status : 'STOPPED';

function replicasText(
  cluster: ClusterInfo,
  { replicas: places }: ClusterInfo['tenants'][number],
  leader: ReplicaInfo | undefined,
  present: readonly ReplicaInfo[],
): string {
  const others = places.filter(({ nodeId }) => nodeId !== leader?.nodeId);
  const texts = others.map(({ nodeId, type, columnstore }) => {
    const replica = present.find(each => each.nodeId === nodeId);
    const kind = columnstore ? ' (C)' : type === 'READONLY' ? ' (R)' : '';
    const store = replica?.columnstore === undefined ? '' : ` with ${columnstoreText(replica.columnstore)}`;
    const isLost = replica === undefined && !cluster.silent.includes(nodeId);
    return `${addressOf(cluster, nodeId)}${kind} ${isLost ? 'is missing' : lagText(replica, leader)}${store}`;
  });
  return texts.length === 0 ? '-' : texts.join(', ');
}

function lagText(replica: ReplicaInfo | undefined, leader: ReplicaInfo | undefined): string {
  if (replica === undefined) return 'is unreachable';
  if (failureOf(replica) !== null) return 'failed to open';
  if (replica.dormant === true) return 'is dormant';
  if (replica.damage !== undefined) return 'damaged';
  if (leader?.degraded.includes(replica.nodeId) === true) return 'degraded';
  if (replica.isImpaired) return 'is being rebuilt';
  if (leader === undefined) return `at LSN ${replica.endLsn}`;
  const behind = Math.max(0, leader.endLsn - replica.endLsn);
  return behind === 0 ? 'in sync' : `${bytesText(behind)} behind`;
}
