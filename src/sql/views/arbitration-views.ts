/**
 * Views of the arbitration service: the arbiter, its status as seen by each server, its stored state, tasks
 * in progress and degraded replicas.
 */
import type { ArbitrationInfo, ServerInfo } from '../../api/cluster/cluster-types.ts';
import { type NodeId, wallMicros } from '../../base/scalars.ts';
import { arbiterText, configText, memberList, serverOf } from './cluster-views.ts';
import { timeCell } from './scn-cells.ts';
import { streamOf } from './tenant-views.ts';
import { addressCells, type Columns, rowPer, serverColumns, yesNo } from './view-columns.ts';
import type { ViewDefinition, ViewInput } from './view-types.ts';

type Task = ArbitrationInfo['tasks'][number];

const taskColumns: Columns<Task> = {
  'TENANT_ID BIGINT': task => task.tenantId,
  'CREATE_TIME TIMESTAMP(6)': task => timeCell(task.startTime),
  'MODIFY_TIME TIMESTAMP(6)': task => timeCell(task.modifyTime),
  'LS_ID BIGINT': streamOf,
  'TASK_ID BIGINT': task => task.id,
  'TRACE_ID VARCHAR(64)': null,
  'TASK_TYPE VARCHAR(128)': task => task.type,
  'ARBITRATION_SERVICE VARCHAR(256)': task => task.service,
  'ARBITRATION_SERVICE_TYPE VARCHAR(64)': 'ADDR',
  'COMMENT VARCHAR(4096)': task => task.detail,
};

const services = ({ arbitration }: ViewInput) => (arbitration?.service ? [arbitration.service] : []);
const servers = ({ arbitration }: ViewInput) => arbitration?.servers;
const streams = ({ arbitration }: ViewInput) => arbitration?.streams;
const runningTasks = ({ arbitration }: ViewInput) =>
  arbitration?.tasks.filter(task => task.status === 'INPROGRESS');
const endedTasks = ({ arbitration }: ViewInput) =>
  arbitration?.tasks.filter(task => task.status !== 'INPROGRESS');

const policy = {
  name: 'arbitration_degradation_policy',
  type: 'STRING',
  info: 'whether a leader has to reach the root service to degrade a replica',
  byDefault: 'LS_POLICY',
};
const timeout = {
  name: 'arbitration_timeout',
  type: 'TIME',
  info: 'how long a replica may be unresponsive before it is degraded',
  byDefault: '5s',
};

function parameters({ arbitration, cluster }: ViewInput) {
  if (arbitration === null) return [];
  return cluster?.servers.flatMap(server => [
    { ...policy, server, tenantId: null, value: arbitration.policy },
    ...arbitration.tenants.map(({ tenantId, timeoutMs }) => {
      const value = timeoutMs % 1000 === 0 ? `${timeoutMs / 1000}s` : `${timeoutMs}ms`;
      return { ...timeout, server, tenantId, value };
    }),
  ]);
}

export const arbitrationViews: readonly ViewDefinition[] = [
  {
    name: 'DBA_OB_ARBITRATION_SERVICE',
    needs: 'cluster',
    needsArbitration: true,
    sysOnly: true,
    ...rowPer(services, {
      'CREATE_TIME TIMESTAMP(6)': service => timeCell(service.createTime),
      'MODIFY_TIME TIMESTAMP(6)': service => timeCell(service.modifyTime),
      'ARBITRATION_SERVICE_KEY VARCHAR(256)': 'default',
      'ARBITRATION_SERVICE VARCHAR(256)': service => service.address,
      'PREVIOUS_ARBITRATION_SERVICE VARCHAR(256)': service => service.previousAddress,
      'TYPE VARCHAR(64)': 'ADDR',
    }),
  },
  {
    name: 'GV$OB_ARBITRATION_SERVICE_STATUS',
    needs: 'cluster',
    needsArbitration: true,
    sysOnly: true,
    ...rowPer(servers, {
      ...serverColumns<{ nodeId: NodeId }>(({ nodeId }, input) => serverOf(input, nodeId)?.address),
      'ARBITRATION_SERVICE_ADDRESS VARCHAR(256)': (_, { arbitration }) => arbitration?.service?.address,
      'STATUS VARCHAR(64)': server => server.status,
    }),
  },
  {
    name: 'GV$OB_ARBITRATION_MEMBER_INFO',
    needs: 'cluster',
    needsArbitration: true,
    ...rowPer(streams, {
      'TENANT_ID BIGINT': stream => stream.tenantId,
      'LS_ID BIGINT': stream => stream.stream,
      ...serverColumns((_, { arbitration }) => arbitration?.service?.address),
      'PROPOSAL_ID BIGINT': stream => stream.proposalId,
      'CONFIG_VERSION VARCHAR(128)': configText,
      'ACCESS_MODE VARCHAR(32)': stream => stream.accessMode,
      'PAXOS_MEMBER_LIST VARCHAR(1024)': (stream, input) => memberList(input, stream.members),
      'PAXOS_REPLICA_NUM BIGINT': stream => stream.members.length + stream.degraded.length,
      'ARBITRATION_MEMBER VARCHAR(128)': (stream, input) => arbiterText(input, stream.arbiter),
      'DEGRADED_LIST VARCHAR(1024)': (stream, input) => memberList(input, stream.degraded),
    }),
  },
  {
    name: 'DBA_OB_LS_ARB_REPLICA_TASKS',
    perTenant: true,
    needs: 'cluster',
    needsArbitration: true,
    ...rowPer(runningTasks, taskColumns),
  },
  {
    name: 'DBA_OB_LS_ARB_REPLICA_TASK_HISTORY',
    perTenant: true,
    needs: 'cluster',
    needsArbitration: true,
    ...rowPer(endedTasks, {
      ...taskColumns,
      'FINISH_TIME TIMESTAMP(6)': task => timeCell(task.modifyTime),
      'RESULT VARCHAR(64)': task => task.status,
    }),
  },
  {
    name: 'DBA_OB_SERVER_EVENT_HISTORY',
    needs: 'events',
    sysOnly: true,
    columns: [
      'TIMESTAMP TIMESTAMP(6)',
      'SVR_IP VARCHAR(46)',
      'SVR_PORT BIGINT',
      'MODULE VARCHAR(64)',
      'EVENT VARCHAR(64)',
      ...[1, 2, 3, 4, 5, 6].flatMap(index => [`NAME${index} VARCHAR(256)`, `VALUE${index} VARCHAR(256)`]),
      'EXTRA_INFO VARCHAR(512)',
    ],
    rows: ({ events }) =>
      events.map(({ time, address, module, event, tenantId, detail }) => {
        const named = [['TENANT_ID', tenantId], ...Object.entries(detail)].slice(0, 6);
        const cells = Array.from({ length: 6 }, (_, index) => named[index] ?? ['', '']).flat();
        const shown = cells.map((cell, index) =>
          index % 2 === 0 ? String(cell).toUpperCase() : String(cell ?? ''),
        );
        return [timeCell(wallMicros(time)), ...addressCells(address), module, event, ...shown, ''];
      }),
  },
  {
    name: 'GV$OB_PARAMETERS',
    needs: 'cluster',
    needsArbitration: true,
    ...rowPer(parameters, {
      ...serverColumns<{ server: ServerInfo }>(({ server }) => server.address),
      'ZONE VARCHAR(128)': ({ server }) => server.zone,
      'SCOPE VARCHAR(32)': ({ tenantId }) => (tenantId === null ? 'CLUSTER' : 'TENANT'),
      'TENANT_ID BIGINT': ({ tenantId }) => tenantId,
      'NAME VARCHAR(256)': ({ name }) => name,
      'DATA_TYPE VARCHAR(256)': ({ type }) => type,
      'VALUE VARCHAR(4096)': ({ value }) => value,
      'INFO VARCHAR(4096)': ({ info }) => info,
      'SECTION VARCHAR(1024)': 'ROOT_SERVICE',
      'EDIT_LEVEL VARCHAR(1024)': 'DYNAMIC_EFFECTIVE',
      'DEFAULT_VALUE VARCHAR(4096)': ({ byDefault }) => byDefault,
      'ISDEFAULT VARCHAR(3)': ({ value, byDefault }) => yesNo(value === byDefault),
    }),
  },
];
