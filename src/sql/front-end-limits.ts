/** Configurable limits of the MySQL front-end, and their defaults. */
import { resultBytesMaxDefault, resultRowsMaxDefault, statementBytesMaxDefault } from './limits.ts';

export interface FrontEndLimits {
  /** Limits all connections of this server (error 1040). */
  readonly connectionsMax: number;
  /** Limits the connections of one tenant (error 1226). */
  readonly tenantConnectionsMax: number;
  /** Limits one client packet (error 1153). */
  readonly statementBytesMax: number;
  /** Limits a result that is returned whole. */
  readonly resultRowsMax: number;
  readonly streamedRowsMax: number;
  readonly resultBytesMax: number;
  /** A write transaction that is idle for longer is rolled back. */
  readonly idleInTransactionMs: number;
  /** How long BEGIN waits for the tenant's write lock (error 1205). */
  readonly lockWaitMs: number;
  /** The workers end a statement after this long; the front-end only reports it. */
  readonly statementMsMax: number;
  /** A connection that sends nothing for longer is closed (wait_timeout). */
  readonly idleMs: number;
  /** How long open transactions may continue at shutdown. */
  readonly drainMs: number;
}

export const frontEndLimits: FrontEndLimits = {
  connectionsMax: 5_000,
  tenantConnectionsMax: 1_000,
  statementBytesMax: statementBytesMaxDefault,
  resultRowsMax: resultRowsMaxDefault,
  streamedRowsMax: Number.POSITIVE_INFINITY,
  resultBytesMax: resultBytesMaxDefault,
  idleInTransactionMs: 60_000,
  lockWaitMs: 50_000,
  statementMsMax: 108_000,
  idleMs: 28_800_000,
  drainMs: 5_000,
};
