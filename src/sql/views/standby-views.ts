/** Views of standbys: restore source, replication progress and data lost in a failover. */
import { scnCell, timeCell } from './scn-cells.ts';
import { streamOf } from './tenant-views.ts';
import { rowPer, yesNo } from './view-columns.ts';
import type { ViewDefinition, ViewInput } from './view-types.ts';

const standbys = ({ tenants }: ViewInput) =>
  tenants.flatMap(tenant => (tenant.standby === null ? [] : [{ tenant, ...tenant.standby }]));

const sources = (input: ViewInput) =>
  standbys(input).filter(({ source }) => source !== null && source !== '');

const certificates = (input: ViewInput) => input.certificates;

const followers = ({ tenants }: ViewInput) =>
  tenants.flatMap(({ tenantId, followers }) => followers.map(follower => ({ tenantId, ...follower })));

/** OceanBase's number behind a state; 0 is healthy. */
const errorNumbers: Readonly<Record<string, number>> = {
  NORMAL: 0,
  'SOURCE HAS A GAP': -4018,
  'STANDBY LOG NOT MATCH': -4016,
  'CHECK USER OR PASSWORD': -1045,
  'CHECK NETWORK': -4638,
  'FETCH LOG TIMEOUT': -4012,
};

export const standbyViews: readonly ViewDefinition[] = [
  {
    name: 'V$OB_LS_LOG_RESTORE_STATUS',
    ...rowPer(standbys, {
      'TENANT_ID BIGINT': ({ tenant }) => tenant.tenantId,
      'LS_ID BIGINT': ({ tenant }) => streamOf(tenant),
      'SYNC_LSN BIGINT': ({ tenant }) => tenant.log.endLsn,
      'SYNC_SCN BIGINT': ({ tenant }) => scnCell(tenant.syncScn),
      'SYNC_STATUS VARCHAR(128)': ({ syncStatus }) => syncStatus,
      'ERR_CODE BIGINT': ({ syncStatus }) => errorNumbers[syncStatus],
      'COMMENT VARCHAR(1024)': ({ comment }) => comment,
    }),
  },
  {
    name: 'DBA_OB_LOG_RESTORE_SOURCE',
    ...rowPer(sources, {
      'TENANT_ID BIGINT': ({ tenant }) => tenant.tenantId,
      'ID BIGINT': 1,
      'TYPE VARCHAR(32)': ({ source }) => (/^\s*location=/i.test(source ?? '') ? 'LOCATION' : 'SERVICE'),
      'VALUE VARCHAR(4096)': ({ source }) => source,
      'RECOVERY_UNTIL_SCN BIGINT': ({ tenant }) => scnCell(tenant.recoveryUntilScn),
    }),
  },
  {
    name: 'GV$OB_STANDBY_LAG',
    ...rowPer(standbys, {
      'TENANT_ID BIGINT': ({ tenant }) => tenant.tenantId,
      'LS_ID BIGINT': ({ tenant }) => streamOf(tenant),
      'TRANSPORT VARCHAR(16)': ({ transport }) => transport,
      'TRANSPORT_LAG_BYTES BIGINT': ({ lag }) => lag.transport.bytes,
      'TRANSPORT_LAG_SECONDS DOUBLE': ({ lag }) => lag.transport.seconds,
      'FLUSH_LAG_BYTES BIGINT': ({ lag }) => lag.flush.bytes,
      'FLUSH_LAG_SECONDS DOUBLE': ({ lag }) => lag.flush.seconds,
      'APPLY_LAG_BYTES BIGINT': ({ lag }) => lag.apply.bytes,
      'APPLY_LAG_SECONDS DOUBLE': ({ lag }) => lag.apply.seconds,
      'DATUM_TIME TIMESTAMP(6)': ({ lag }) => timeCell(lag.datumTime),
      'SYNC_STATUS VARCHAR(128)': ({ syncStatus }) => syncStatus,
    }),
  },
  {
    name: 'GV$OB_STANDBY_FOLLOWERS',
    ...rowPer(followers, {
      'TENANT_ID BIGINT': follower => follower.tenantId,
      'SITE VARCHAR(128)': follower => follower.site,
      'ADDRESS VARCHAR(256)': follower => follower.address,
      'CONNECTED VARCHAR(3)': follower => yesNo(follower.connected),
      'ACKED_LSN BIGINT': follower => follower.ackedLsn,
      'ACKED_TIME TIMESTAMP(6)': follower => timeCell(follower.ackedTime),
    }),
  },
  {
    name: 'DBA_OB_LOSS_CERTIFICATES',
    ...rowPer(certificates, {
      'TENANT_NAME VARCHAR(128)': loss => loss.tenant,
      'OLD_EPOCH BIGINT': loss => loss.oldEpoch,
      'NEW_EPOCH BIGINT': loss => loss.newEpoch,
      'CUT_LSN BIGINT': loss => loss.cutLsn,
      'CUT_SCN BIGINT': loss => scnCell(loss.cutScn),
      'KNOWN_END_LSN BIGINT': loss => loss.knownEndLsn,
      'KNOWN_END_SCN BIGINT': loss => scnCell(loss.knownEndScn),
      'LAST_CONTACT TIMESTAMP(6)': loss => timeCell(loss.lastContact),
      'LOST_TRANSACTIONS BIGINT': loss => loss.lostTransactions,
      'LOST_LSN_END BIGINT': loss => loss.lostLsnEnd,
      'LOST_SCN_END BIGINT': loss => scnCell(loss.lostScnEnd),
      'FORCED VARCHAR(3)': loss => yesNo(loss.forced),
    }),
  },
];
