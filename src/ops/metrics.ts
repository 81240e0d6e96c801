/**
 * Prometheus metrics of this server's own replicas, from the same data that `status` prints. Every server
 * must be scraped. Metric names carry their unit, and the tenant is a label.
 */

import type { Registry } from 'prom-client';
import { lagsOf } from '../api/status/lags.ts';
import { isLed, knowsRole } from '../api/status/tenant-state.ts';
import type { TenantInfo } from '../api/tenant-types.ts';
import { isSynchronous } from '../role/protection/record.ts';
import { isBackupCurrent } from './jobs/idle-tenants.ts';

/** The closed copy of a dropped tenant has no primary to follow. */
const isStandby = (info: TenantInfo): boolean =>
  info.standby === null ? knowsRole(info) && info.role === 'STANDBY' : info.standby.closed !== true;

/** Unknown lag is +Inf, so that it exceeds any alert threshold. */
const lagSeconds = (info: TenantInfo, stage: 'transport' | 'flush' | 'apply'): number | undefined =>
  isStandby(info) ? (info.standby?.lag[stage].seconds ?? Number.POSITIVE_INFINITY) : undefined;

/**
 * Only the leader, and a sole replica that failed to open, report the role, the standbys and the archive. The
 * failed replica reports because an alert does not fire on a missing series.
 */
const ofRole = (info: TenantInfo, value: number): number | undefined => (knowsRole(info) ? value : undefined);

/** The busy time of each open replica, by the name of its tenant. */
export type BusyTimes = ReadonlyMap<string, number>;

interface TenantMetric {
  /** A name that ends in `_total` is a counter, and any other a gauge. */
  readonly name: string;
  readonly help: string;
  /** Returns undefined if there is no sample for this tenant. */
  readonly value: (info: TenantInfo, busyMs: BusyTimes) => number | undefined;
  /** The value is known before the replica is opened. */
  readonly isAlwaysKnown?: true;
}

const tenantMetrics: readonly TenantMetric[] = [
  {
    name: 'obstandby_tenant_primary',
    help: '1 if the tenant is primary at this site. Reported by the leader; 0 if the tenant failed to open.',
    value: info => ofRole(info, Number(isLed(info) && info.role === 'PRIMARY')),
  },
  {
    name: 'obstandby_tenant_writable',
    help: '1 if the tenant accepts writes.',
    value: info => ofRole(info, Number(info.role === 'PRIMARY' && info.writesRefused === null)),
  },
  {
    name: 'obstandby_replica_leads',
    help: '1 if the replica on this server is the leader.',
    value: info => Number(isLed(info)),
    isAlwaysKnown: true,
  },
  {
    name: 'obstandby_replica_dormant',
    help: '1 if the replica on this server waits to be opened or to elect a leader. A request for the tenant ends the wait.',
    value: info => Number(info.dormant !== undefined),
    isAlwaysKnown: true,
  },
  {
    name: 'obstandby_replica_cold',
    help: '1 if the replica on this server is closed until its tenant is asked for.',
    value: info => Number(info.cold === true),
  },
  {
    name: 'obstandby_tenant_open',
    help: '1 if the tenant is open, 0 if it failed to open. Run obstandby status for the cause.',
    value: info => Number(info.failure === null),
  },
  {
    name: 'obstandby_tenant_action_required',
    help: '1 if the tenant needs an operator. Run obstandby status for the next step.',
    value: info => Number(info.nextStep !== null),
  },
  {
    name: 'obstandby_replica_damaged',
    help: '1 if a database page of the replica on this server fails its checksum.',
    value: info => Number((info.damage ?? info.failure)?.code === 'OBS_TENANT_PAGE_DAMAGED'),
  },
  {
    name: 'obstandby_replica_damages_found',
    help: 'Times that a damaged page was found in the replica since the server started, including repaired ones.',
    value: info => info.damagesFound ?? 0,
  },
  {
    name: 'obstandby_tenant_role_epoch',
    help: 'Role epoch of the tenant. Increases with each promotion.',
    value: info => ofRole(info, info.roleEpoch),
  },
  {
    name: 'obstandby_tenant_database_bytes',
    help: 'Size of the database on this server, free pages included.',
    value: info => info.databaseBytes,
    isAlwaysKnown: true,
  },
  {
    name: 'obstandby_tenant_busy_seconds_total',
    help: 'Time that the tenant has occupied worker threads and long-read processes of this server. Returns to 0 when its replica closes.',
    value: (info, busyMs) => Math.round(busyMs.get(info.name) ?? 0) / 1_000,
  },
  {
    name: 'obstandby_tenant_log_end_bytes',
    help: 'LSN of the end of the committed log.',
    value: info => info.log.endLsn,
  },
  {
    name: 'obstandby_tenant_log_kept_bytes',
    help: 'Bytes of log retained on disk.',
    value: info => info.log.endLsn - info.log.beginLsn,
  },
  {
    name: 'obstandby_tenant_sync_scn',
    help: 'Sync SCN of the tenant, in microseconds since the Unix epoch.',
    value: info => info.syncScn,
  },
  {
    name: 'obstandby_tenant_readable_scn',
    help: 'Latest SCN visible to readers, in microseconds since the Unix epoch.',
    value: info => info.readableScn,
  },
  {
    name: 'obstandby_tenant_checkpoint_lag_bytes',
    help: 'Bytes of log not yet checkpointed into the database file.',
    value: info => info.log.endLsn - info.applied.checkpointLsn,
  },
  {
    name: 'obstandby_tenant_data_at_risk_seconds',
    help: 'Writes that losing the primary site now would cost, as on the dashboard; +Inf if unknown or if there is no copy.',
    value: info =>
      info.standby?.closed
        ? undefined
        : ofRole(info, lagsOf(info).atRisk?.seconds ?? Number.POSITIVE_INFINITY),
  },
  {
    name: 'obstandby_standby_transport_lag_seconds',
    help: 'Age of the newest log received. Keeps growing while the source is unreachable; +Inf if unknown.',
    value: info => lagSeconds(info, 'transport'),
  },
  {
    name: 'obstandby_standby_flush_lag_seconds',
    help: 'Age of the newest durable log: what a failover would lose. Keeps growing while the source is unreachable; +Inf if unknown.',
    value: info => lagSeconds(info, 'flush'),
  },
  {
    name: 'obstandby_standby_apply_lag_seconds',
    help: 'Age of the data visible to readers. Keeps growing while the source is unreachable; +Inf if unknown.',
    value: info => lagSeconds(info, 'apply'),
  },
  {
    name: 'obstandby_standby_apply_delay_seconds',
    help: 'The configured apply delay; 0 if there is none.',
    value: info => (isStandby(info) ? (info.standby?.applyDelayMs ?? 0) / 1_000 : undefined),
  },
  {
    name: 'obstandby_standby_transport_lag_bytes',
    help: 'Bytes of log not yet received by the standby.',
    value: info => info.standby?.lag.transport.bytes ?? undefined,
  },
  {
    name: 'obstandby_standby_flush_lag_bytes',
    help: 'Bytes of log not yet durable on the standby.',
    value: info => info.standby?.lag.flush.bytes ?? undefined,
  },
  {
    name: 'obstandby_standby_apply_lag_bytes',
    help: 'Bytes of log not yet visible to readers on the standby.',
    value: info => info.standby?.lag.apply.bytes ?? undefined,
  },
  {
    name: 'obstandby_standby_sync_normal',
    help: '1 if the sync status of the standby is NORMAL.',
    value: info => (isStandby(info) ? Number(info.standby?.syncStatus === 'NORMAL') : undefined),
  },
  {
    name: 'obstandby_protection_synchronous',
    help: '1 if the protection level of a primary is maximum protection or maximum availability.',
    value: ({ role, protection }) =>
      role !== 'PRIMARY' || protection === undefined ? undefined : Number(isSynchronous(protection.level)),
  },
  {
    name: 'obstandby_protection_below_mode',
    help: '1 if the protection level of a primary differs from its mode: it is degraded, resynchronizing, pending or being lowered.',
    value: ({ role, protection }) =>
      role !== 'PRIMARY' || protection === undefined
        ? undefined
        : Number(protection.level !== (protection.pending ?? protection).mode),
  },
  {
    name: 'obstandby_protection_wait_seconds',
    help: 'How long the oldest reply that waits for the standby has waited.',
    value: ({ role, protection }) =>
      role !== 'PRIMARY' || protection === undefined ? undefined : protection.waitedMs / 1_000,
  },
  {
    name: 'obstandby_archive_lag_bytes',
    help: 'Bytes of log not yet archived. Reported only while archiving is active.',
    value: ({ archive, log }) =>
      archive === null || archive.archivedLsn === null ? undefined : log.endLsn - archive.archivedLsn,
  },
  {
    name: 'obstandby_archive_lag_seconds',
    help: 'Time span of the log not yet archived. Reported only while archiving is active.',
    value: info => lagsOf(info).archive?.seconds,
  },
  {
    name: 'obstandby_archive_doing',
    help: '1 if the archive state is DOING.',
    value: info => (info.archive === null ? undefined : Number(info.archive.state === 'DOING')),
  },
  {
    name: 'obstandby_archive_fault',
    help: '1 if the archive needs an operator: it cannot be restored to its end, has another history, or makes no progress.',
    value: ({ archive }) =>
      archive === null ? undefined : Number(archive.fault !== undefined || archive.state === 'INTERRUPTED'),
  },
  {
    name: 'obstandby_last_backup_timestamp_seconds',
    help: 'When the newest usable base backup was completed; 0 if the archive has none.',
    value: ({ archive }) =>
      archive?.lastBackupTime === undefined ? undefined : (archive.lastBackupTime ?? 0) / 1e6,
  },
  {
    name: 'obstandby_last_backup_current',
    help: '1 if the tenant has written no log since its newest usable base backup, and so needs no other.',
    value: info => (info.archive?.lastBackupTime === undefined ? undefined : Number(isBackupCurrent(info))),
  },
  {
    name: 'obstandby_followers_connected',
    help: 'Number of connected standbys.',
    value: info => ofRole(info, info.followers.filter(follower => follower.connected).length),
  },
];

const numberText = (value: number): string => (value === Number.POSITIVE_INFINITY ? '+Inf' : String(value));

/** Written directly: the registry takes several times as long for the samples of 1,000 tenants. */
function tenantText(tenants: readonly TenantInfo[], busyMs: BusyTimes): string {
  const labelled = tenants.map(info => ({
    info,
    label: `{tenant="${info.name.replaceAll(/["\\]/g, '\\$&').replaceAll('\n', '\\n')}"} `,
  }));
  let text = '';
  for (const { name, help, value, isAlwaysKnown = false } of tenantMetrics) {
    text += `# HELP ${name} ${help}\n# TYPE ${name} ${name.endsWith('_total') ? 'counter' : 'gauge'}\n`;
    for (const { info, label } of labelled) {
      const sample = isAlwaysKnown || info.dormant !== 'unopened' ? value(info, busyMs) : undefined;
      if (sample !== undefined) text += `${name}${label}${numberText(sample)}\n`;
    }
  }
  return text;
}

/** Returns the renderer of `/metrics`: metrics of this server's replicas, then all metrics of `registry`. */
export const createMetrics =
  (tenantsHere: () => Promise<readonly TenantInfo[]>, registry?: Registry, busyMs?: () => BusyTimes) =>
  async (): Promise<string> =>
    tenantText(await tenantsHere(), busyMs?.() ?? new Map()) + ((await registry?.metrics()) ?? '');
