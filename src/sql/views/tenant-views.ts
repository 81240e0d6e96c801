/** Views of tenants, their log streams and their sessions. */
import { protectionName } from '../../api/site/protection-types.ts';
import type { TenantInfo } from '../../api/tenant-types.ts';
import type { Cell } from '../../base/cell.ts';
import { type Scn, scn } from '../../base/scalars.ts';
import { shownText } from '../shown-text.ts';
import { scnCell, timeCell } from './scn-cells.ts';
import { rowPer, yesNo } from './view-columns.ts';
import type { ViewDefinition, ViewInput } from './view-types.ts';

const sysTenantId = 1;
/** Each tenant has one log stream. */
export const streamOf = (tenant: Pick<TenantInfo, 'tenantId'>): number =>
  tenant.tenantId === sysTenantId ? 1 : 1001;

const isSys = (tenant: TenantInfo): boolean => tenant.tenantId === sysTenantId;
const userScn = (tenant: TenantInfo, scn: Scn): Cell => (isSys(tenant) ? null : scnCell(scn));
const streamStatus: Readonly<Record<string, string>> = { DROPPING: 'TENANT DROPPING', CREATING: 'CREATING' };

const processes = rowPer(input => input.sessions, {
  'ID BIGINT': session => session.connectionId,
  'USER VARCHAR(128)': session => session.user,
  'HOST VARCHAR(128)': session => session.host,
  'DB VARCHAR(128)': session => session.schema,
  'TENANT VARCHAR(128)': session => session.tenant,
  'COMMAND VARCHAR(64)': session => session.command,
  'TIME BIGINT': session => session.seconds,
  'STATE VARCHAR(64)': '',
  'INFO VARCHAR(1024)': ({ statement }) => statement && shownText(statement),
  'SVR_IP VARCHAR(46)': (_, { server }) => server?.ip,
  'SQL_PORT BIGINT': (_, { server }) => server?.sqlPort,
  'IN_TRANSACTION VARCHAR(3)': session => yesNo(session.inTransaction),
});

const tenants = (input: ViewInput): readonly TenantInfo[] => input.tenants;

const groupMembers = (input: ViewInput): readonly TenantInfo[] =>
  input.tenants.filter(({ group }) => group !== undefined);

/** The SCN that all members of the group have reached. It is unknown while one is not reported. */
const groupScn =
  (of: (member: TenantInfo) => Scn) =>
  ({ group }: TenantInfo, input: ViewInput): Cell => {
    const members = input.tenants.filter(each => each.group?.name === group?.name);
    return members.length === group?.members.length ? scnCell(scn(Math.min(...members.map(of)))) : null;
  };

export const tenantViews: readonly ViewDefinition[] = [
  {
    name: 'DBA_OB_TENANTS',
    ...rowPer(tenants, {
      'TENANT_ID BIGINT': tenant => tenant.tenantId,
      'TENANT_NAME VARCHAR(128)': tenant => tenant.name,
      'TENANT_TYPE VARCHAR(4)': tenant => (isSys(tenant) ? 'SYS' : 'USER'),
      'CREATE_TIME TIMESTAMP(6)': tenant => timeCell(tenant.createTime),
      'MODIFY_TIME TIMESTAMP(6)': tenant => timeCell(tenant.createTime),
      'PRIMARY_ZONE VARCHAR(128)': tenant => tenant.placement?.primaryZone,
      'LOCALITY VARCHAR(4096)': tenant => tenant.placement?.locality,
      'PREVIOUS_LOCALITY VARCHAR(4096)': tenant => tenant.placement?.previousLocality,
      'COMPATIBILITY_MODE VARCHAR(6)': 'MYSQL',
      'STATUS VARCHAR(64)': tenant => tenant.status,
      'IN_RECYCLEBIN VARCHAR(3)': 'NO',
      'LOCKED VARCHAR(3)': 'NO',
      'TENANT_ROLE VARCHAR(64)': tenant => tenant.role,
      'SWITCHOVER_STATUS VARCHAR(64)': tenant => tenant.switchoverStatus,
      'SWITCHOVER_EPOCH BIGINT': tenant => tenant.roleEpoch,
      'SYNC_SCN BIGINT': tenant => userScn(tenant, tenant.syncScn),
      'REPLAYABLE_SCN BIGINT': tenant => userScn(tenant, tenant.replayableScn),
      'READABLE_SCN BIGINT': tenant => userScn(tenant, tenant.readableScn),
      'RECOVERY_UNTIL_SCN BIGINT': tenant => userScn(tenant, tenant.recoveryUntilScn),
      'LOG_MODE VARCHAR(64)': tenant => tenant.logMode,
      'ARBITRATION_SERVICE_STATUS VARCHAR(64)': tenant => tenant.placement?.arbitration ?? 'DISABLED',
      'UNIT_NUM BIGINT': null,
      'COMPATIBLE VARCHAR(64)': null,
      'MAX_LS_ID BIGINT': streamOf,
      'PROTECTION_MODE VARCHAR(64)': tenant => protectionName(tenant.protection?.mode),
      'PROTECTION_LEVEL VARCHAR(64)': tenant => protectionName(tenant.protection?.level),
    }),
  },
  {
    name: 'DBA_OB_TENANT_GROUPS',
    sysOnly: true,
    ...rowPer(groupMembers, {
      'GROUP_NAME VARCHAR(128)': tenant => tenant.group?.name,
      'TENANT_ID BIGINT': tenant => tenant.tenantId,
      'TENANT_NAME VARCHAR(128)': tenant => tenant.name,
      'TENANT_ROLE VARCHAR(64)': tenant => tenant.role,
      'SWITCHOVER_STATUS VARCHAR(64)': tenant => tenant.switchoverStatus,
      'SYNC_SCN BIGINT': tenant => scnCell(tenant.syncScn),
      'GROUP_SYNC_SCN BIGINT': groupScn(member => member.syncScn),
      'GROUP_READABLE_SCN BIGINT': groupScn(member => member.readableScn),
    }),
  },
  {
    name: 'DBA_OB_LS',
    perTenant: true,
    ...rowPer(tenants, {
      'TENANT_ID BIGINT': tenant => tenant.tenantId,
      'LS_ID BIGINT': streamOf,
      'STATUS VARCHAR(100)': tenant => streamStatus[tenant.status] ?? 'NORMAL',
      'PRIMARY_ZONE VARCHAR(128)': tenant => tenant.placement?.primaryZone,
      'UNIT_GROUP_ID BIGINT': null,
      'LS_GROUP_ID BIGINT': null,
      'CREATE_SCN BIGINT': null,
      'DROP_SCN BIGINT': null,
      'SYNC_SCN BIGINT': tenant => scnCell(tenant.syncScn),
      'READABLE_SCN BIGINT': tenant => scnCell(tenant.readableScn),
      'FLAG VARCHAR(2048)': '',
    }),
  },
  {
    name: 'DBA_OB_LS_HISTORY',
    perTenant: true,
    ...rowPer(tenants, {
      'TENANT_ID BIGINT': tenant => tenant.tenantId,
      'LS_ID BIGINT': streamOf,
      'LS_GROUP_ID BIGINT': null,
      'STATUS VARCHAR(100)': 'NORMAL',
      'FLAG VARCHAR(2048)': '',
      'CREATE_SCN BIGINT': null,
    }),
  },
  { name: 'GV$OB_PROCESSLIST', ...processes },
  { name: 'V$OB_PROCESSLIST', ...processes },
  {
    name: 'DBA_OB_TENANT_EVENT_HISTORY',
    perTenant: true,
    columns: [
      'TIMESTAMP TIMESTAMP(6)',
      'MODULE VARCHAR(64)',
      'EVENT VARCHAR(64)',
      ...[1, 2, 3, 4, 5, 6].flatMap(index => [`NAME${index} VARCHAR(256)`, `VALUE${index} VARCHAR(4096)`]),
      'EXTRA_INFO VARCHAR(4096)',
      'SVR_IP VARCHAR(46)',
      'SVR_PORT BIGINT',
      'TRACE_ID VARCHAR(64)',
      'COST_TIME BIGINT',
      'RET_CODE BIGINT',
      'ERROR_MSG VARCHAR(512)',
    ],
    rows: () => [],
  },
];
