/**
 * Maps the configuration to the settings of each server component, and applies reloaded values to a running
 * server. Must agree with the keys that the schema marks reloadable.
 */
import { dueAfterMs } from '../../replica/cold/warm-set.ts';
import type { TenantSettings } from '../../replica/host.ts';
import { type FrontEndLimits, frontEndLimits } from '../../sql/front-end-limits.ts';
import { statementMsMax } from '../../tenant/isolation/limits.ts';
import type { ServerConfig } from './schema.ts';

/** All reloadable: a new value counts from the next statement on, a statement's size from the next login. */
export const reloadableLimits = ({ sql }: ServerConfig): Partial<FrontEndLimits> => ({
  tenantConnectionsMax: sql.connectionsPerTenantMax,
  statementBytesMax: sql.statementBytesMax,
  resultRowsMax: sql.resultRowsMax || frontEndLimits.resultRowsMax,
  streamedRowsMax: sql.resultRowsMax || frontEndLimits.streamedRowsMax,
  idleInTransactionMs: sql.idleInTransactionMs,
});

export const frontEndLimitsOf = (config: ServerConfig): Partial<FrontEndLimits> => ({
  ...reloadableLimits(config),
  lockWaitMs: config.sql.lockWaitMs,
  statementMsMax: statementMsMax(config.tenant.stuckMs),
});

/** The settings of tenants that a running server takes over. */
export const reloadableSettings = ({ log, role }: ServerConfig) => ({
  logDiskBytesMax: log.diskBytesMax,
  drainMs: role.drainMs,
  catchUpMs: role.catchUpMs,
  recoverMs: role.recoverMs,
  probeMs: role.probeMs,
});

export const tenantSettings = (config: ServerConfig): TenantSettings => ({
  ...reloadableSettings(config),
  blockBytes: config.log.blockBytes,
  pageBytes: config.tenant.pageBytes,
  engine: {
    // Only a closed database cools.
    closeAfterMs: Math.min(config.tenant.closeAfterMs, dueAfterMs(config.tenant) || Number.POSITIVE_INFINITY),
    sizeBytesMax: config.tenant.sizeBytesMax,
    // Only a checkpoint lets a small log be recycled before it is full.
    checkpointWalBytes: Math.min(config.tenant.checkpointWalBytes, config.log.diskBytesMax / 4),
    checkpointIntervalMs: config.tenant.checkpointIntervalMs,
    lockWaitMs: config.sql.lockWaitMs,
    idleInTransactionMs: config.sql.idleInTransactionMs,
  },
  archiveLagTargetMs: config.archive.lagTargetMs,
  archiveStandbyLagTargetMs: config.archive.standbyLagTargetMs,
});
