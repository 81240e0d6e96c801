/**
 * Views of the cluster: servers, zones, replicas, leaders and tasks. A server is identified by the address
 * that administration statements use for it.
 */
import { reportedReplicas } from '../../api/cluster/cluster-lookup.ts';
import type { ReplicaInfo, ServerInfo, TenantJob } from '../../api/cluster/cluster-types.ts';
import type { Cell } from '../../base/cell.ts';
import type { NodeId } from '../../base/scalars.ts';
import { scnCell, timeCell } from './scn-cells.ts';
import { addressCells, type Columns, rowPer, serverColumns, yesNo } from './view-columns.ts';
import type { ViewDefinition, ViewInput } from './view-types.ts';

/** A replica whose newest entry is older than its leader's by more is shown as not in sync. */
const inSyncMicros = 3_000_000;

const portCell = (address: string | null | undefined): Cell => addressCells(address)[1];

export const serverOf = ({ cluster }: ViewInput, node: NodeId): ServerInfo | undefined =>
  cluster?.servers.find(({ nodeId }) => nodeId === node);

/** `ip:port:1,ip:port:1`, as OceanBase writes lists of members. */
export const memberList = (input: ViewInput, nodes: readonly NodeId[]): string =>
  nodes.map(node => `${serverOf(input, node)?.address ?? node}:1`).join(',');

/** The arbiter is no server: it is known by its address alone. */
export const arbiterText = ({ cluster }: ViewInput, node: NodeId | null): string =>
  node === null ? '' : cluster?.arbiter?.nodeId === node ? cluster.arbiter.address : node;

export const configText = ({
  configVersion: { proposalId, sequence },
}: Pick<ReplicaInfo, 'configVersion'>): string => `{proposal_id:${proposalId}, config_seq:${sequence}}`;

function isInSync(replica: ReplicaInfo, { cluster }: ViewInput): boolean {
  if (replica.role === 'LEADER') return true;
  const all = cluster ? reportedReplicas(cluster, replica.tenantId) : [];
  const leader = all.find(({ role }) => role === 'LEADER');
  return leader !== undefined && !replica.isImpaired && leader.endScn - replica.endScn <= inSyncMicros;
}

const logStatColumns: Columns<ReplicaInfo> = {
  'TENANT_ID BIGINT': replica => replica.tenantId,
  'LS_ID BIGINT': replica => replica.stream,
  ...serverColumns<ReplicaInfo>((replica, input) => serverOf(input, replica.nodeId)?.address),
  'ROLE VARCHAR(32)': replica => replica.role,
  'PROPOSAL_ID BIGINT': replica => replica.proposalId,
  'CONFIG_VERSION VARCHAR(128)': configText,
  'ACCESS_MODE VARCHAR(32)': replica => replica.accessMode,
  'PAXOS_MEMBER_LIST VARCHAR(1024)': (replica, input) => memberList(input, replica.members),
  'PAXOS_REPLICA_NUM BIGINT': replica => replica.members.length + replica.degraded.length,
  'IN_SYNC VARCHAR(3)': (replica, input) => yesNo(isInSync(replica, input)),
  'BASE_LSN BIGINT': replica => replica.baseLsn,
  'BEGIN_LSN BIGINT': replica => replica.beginLsn,
  'BEGIN_SCN BIGINT': null,
  'END_LSN BIGINT': replica => replica.endLsn,
  'END_SCN BIGINT': replica => scnCell(replica.endScn),
  'MAX_LSN BIGINT': replica => replica.maxLsn,
  'MAX_SCN BIGINT': replica => scnCell(replica.maxScn),
  'ARBITRATION_MEMBER VARCHAR(128)': (replica, input) => arbiterText(input, replica.arbiter),
  'DEGRADED_LIST VARCHAR(1024)': (replica, input) => memberList(input, replica.degraded),
  'LEARNER_LIST VARCHAR(1024)': (replica, input) => memberList(input, replica.learners),
};

const replicas = ({ cluster }: ViewInput) => cluster?.replicas;
const ownReplicas = ({ cluster }: ViewInput) =>
  cluster?.replicas.filter(({ nodeId }) => nodeId === cluster.self);
const servers = ({ cluster }: ViewInput): readonly ServerInfo[] => cluster?.servers ?? [];
const reachableServers = (input: ViewInput): ServerInfo[] =>
  servers(input).filter(({ status }) => status !== 'INACTIVE');

const firstServerOfEachZone = (input: ViewInput): ServerInfo[] =>
  [...Map.groupBy(servers(input), ({ zone }) => zone).values()]
    .flatMap(inZone => inZone.slice(0, 1))
    .sort((one, other) => (one.zone < other.zone ? -1 : 1));

const jobs = (input: ViewInput): readonly TenantJob[] => input.jobs;

export const clusterViews: readonly ViewDefinition[] = [
  {
    name: 'GV$OB_LOG_STAT',
    needs: 'cluster',
    ...rowPer(replicas, logStatColumns),
  },
  {
    name: 'V$OB_LOG_STAT',
    needs: 'cluster',
    ...rowPer(ownReplicas, logStatColumns),
  },
  {
    name: 'DBA_OB_LS_LOCATIONS',
    perTenant: true,
    needs: 'cluster',
    columns: [
      'CREATE_TIME TIMESTAMP(6)',
      'MODIFY_TIME TIMESTAMP(6)',
      'LS_ID BIGINT',
      'SVR_IP VARCHAR(46)',
      'SVR_PORT BIGINT',
      'SQL_PORT BIGINT',
      'ZONE VARCHAR(128)',
      'ROLE VARCHAR(8)',
      'MEMBER_LIST VARCHAR(2048)',
      'PAXOS_REPLICA_NUMBER BIGINT',
      'REPLICA_TYPE VARCHAR(64)',
      'LEARNER_LIST VARCHAR(2048)',
      'REBUILD VARCHAR(3)',
    ],
    rows: input =>
      (input.cluster?.replicas ?? []).map(replica => {
        const server = serverOf(input, replica.nodeId);
        return [
          replica.tenantId,
          null,
          null,
          replica.stream,
          ...addressCells(server?.address),
          portCell(server?.sqlAddress),
          server?.zone ?? null,
          replica.role,
          memberList(input, replica.members),
          replica.members.length,
          replica.type,
          memberList(input, replica.learners),
          replica.isImpaired && replica.failure === null && replica.dormant !== true ? 'YES' : 'NO',
        ];
      }),
  },
  {
    name: 'DBA_OB_SERVERS',
    needs: 'cluster',
    ...rowPer(servers, {
      ...serverColumns<ServerInfo>(server => server.address),
      'ID BIGINT': server => server.id,
      'ZONE VARCHAR(128)': server => server.zone,
      'SQL_PORT BIGINT': server => portCell(server.sqlAddress),
      'WITH_ROOTSERVER VARCHAR(3)': server => yesNo(server.isRoot),
      'STATUS VARCHAR(64)': server => server.status,
      'START_SERVICE_TIME TIMESTAMP(6)': server => timeCell(server.startTime),
      'STOP_TIME TIMESTAMP(6)': server => timeCell(server.stopTime),
      'BLOCK_MIGRATE_IN_TIME TIMESTAMP(6)': null,
      'CREATE_TIME TIMESTAMP(6)': server => timeCell(server.createTime),
      'MODIFY_TIME TIMESTAMP(6)': null,
      'BUILD_VERSION VARCHAR(256)': server => server.version,
    }),
  },
  {
    name: 'GV$OB_SERVERS',
    needs: 'cluster',
    ...rowPer(reachableServers, {
      ...serverColumns<ServerInfo>(server => server.address),
      'ZONE VARCHAR(128)': server => server.zone,
      'SQL_PORT BIGINT': server => portCell(server.sqlAddress),
      'CPU_CAPACITY BIGINT': null,
      'CPU_CAPACITY_MAX DOUBLE': null,
      'CPU_ASSIGNED DOUBLE': null,
      'CPU_ASSIGNED_MAX DOUBLE': null,
      'MEM_CAPACITY BIGINT': null,
      'MEM_ASSIGNED BIGINT': null,
      'LOG_DISK_CAPACITY BIGINT': null,
      'LOG_DISK_ASSIGNED BIGINT': null,
      'LOG_DISK_IN_USE BIGINT': null,
      'DATA_DISK_CAPACITY BIGINT': null,
      'DATA_DISK_IN_USE BIGINT': null,
      'DATA_DISK_HEALTH_STATUS VARCHAR(20)': null,
      'MEMORY_LIMIT BIGINT': null,
      'DATA_DISK_ALLOCATED BIGINT': null,
      'DATA_DISK_ABNORMAL_TIME TIMESTAMP(6)': null,
      'SSL_CERT_EXPIRED_TIME TIMESTAMP(6)': null,
    }),
  },
  {
    name: 'DBA_OB_ZONES',
    needs: 'cluster',
    ...rowPer(firstServerOfEachZone, {
      'ZONE VARCHAR(128)': server => server.zone,
      'CREATE_TIME TIMESTAMP(6)': server => timeCell(server.createTime),
      'MODIFY_TIME TIMESTAMP(6)': null,
      'STATUS VARCHAR(64)': 'ACTIVE',
      'IDC VARCHAR(4096)': null,
      'REGION VARCHAR(4096)': server => server.region,
      'TYPE VARCHAR(4096)': 'ReadWrite',
    }),
  },
  {
    name: 'DBA_OB_TENANT_JOBS',
    needs: 'jobs',
    ...rowPer(jobs, {
      'JOB_ID BIGINT': job => job.id,
      'JOB_TYPE VARCHAR(128)': job => job.type,
      'JOB_STATUS VARCHAR(128)': job => job.status,
      'RESULT_CODE BIGINT': job => (job.status === 'INPROGRESS' ? null : 0),
      'PROGRESS BIGINT': job => (job.status === 'INPROGRESS' ? 0 : 100),
      'START_TIME TIMESTAMP(6)': job => timeCell(job.startTime),
      'MODIFY_TIME TIMESTAMP(6)': job => timeCell(job.modifyTime),
      'TENANT_ID BIGINT': job => job.tenantId,
      'SQL_TEXT VARCHAR(4096)': null,
      'EXTRA_INFO VARCHAR(4096)': job =>
        `FROM: '${job.previousLocality}', TO: '${job.locality}'${job.detail === '' ? '' : `: ${job.detail}`}`,
      'RS_SVR_IP VARCHAR(46)': null,
      'RS_SVR_PORT BIGINT': null,
    }),
  },
  {
    name: 'DBA_OB_ACCESS_POINT',
    needs: 'cluster',
    columns: ['TENANT_ID BIGINT', 'TENANT_NAME VARCHAR(128)', 'SVR_IP VARCHAR(46)', 'SQL_PORT BIGINT'],
    rows: input =>
      (input.cluster?.tenants ?? []).flatMap(({ tenantId, name, replicas }) =>
        replicas.flatMap(({ nodeId }) => {
          const sql = serverOf(input, nodeId)?.sqlAddress ?? null;
          return sql === null ? [] : [[tenantId, name, ...addressCells(sql)]];
        }),
      ),
  },
];
