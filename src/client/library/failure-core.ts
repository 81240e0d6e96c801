/** Classifies a statement's mysql2 error. In case of doubt, the statement may have run. Pure. */
import { catalogue, type ErrorCode } from '../../base/catalogue.ts';
import type { CatalogueRow } from '../../base/error-kind.ts';

export interface DriverError {
  readonly message: string;
  readonly errno?: number | undefined;
  readonly sqlState?: string | undefined;
}

export type Failure =
  /** The statement itself is at fault, and had no effect. */
  | 'rejected'
  /** It had no effect, and may succeed on this server later. An open transaction must start again. */
  | 'busy'
  /** It had no effect, and may succeed on another server. */
  | 'refused'
  /** It may have been committed. */
  | 'lost';

const numbersOf = (...codes: readonly ErrorCode[]): ReadonlySet<number | undefined> =>
  new Set(codes.map(code => (catalogue[code] as CatalogueRow).mysql?.number));

const busy = numbersOf('OBS_TENANT_LOCK_WAIT', 'OBS_TENANT_OVERLOADED', 'OBS_PROXY_TRANSACTION_LOST');
const refused = numbersOf(
  'OBS_TENANT_NOT_LEADER',
  'OBS_TENANT_WRITES_REFUSED',
  'OBS_TENANT_NOT_OPEN',
  'OBS_SERVER_TENANT_CLOSED',
  'OBS_SQL_IDLE_TIMEOUT',
);
/** A KILL or a bug may strike after the commit. */
const inconclusive = numbersOf('OBS_SQL_INTERRUPTED', 'OBS_SQL_INTERNAL');
const unknown = catalogue.OBS_TENANT_OUTCOME_UNKNOWN.mysql;
const transactionEnded = catalogue.OBS_TENANT_TRANSACTION_ENDED.mysql;
/** The message of an error without a MySQL number of its own names its code. */
const unnumbered = 1105;

export function serverCodeOf({ errno, message }: DriverError): ErrorCode | undefined {
  const code = errno === unnumbered ? [...message.matchAll(/\((OBS_\w+)\. /g)].at(-1)?.[1] : undefined;
  return code !== undefined && Object.hasOwn(catalogue, code) ? (code as ErrorCode) : undefined;
}

/** `mayCommit`: the statement is a write outside a transaction, or the COMMIT of one that has written. */
export function failureOf(error: DriverError, mayCommit = false): Failure {
  const { errno, sqlState } = error;
  // Only a server's response has a SQLSTATE.
  if (sqlState === undefined) return 'lost';
  if (errno === unknown.number) return sqlState === transactionEnded.sqlState ? 'busy' : 'lost';
  if (mayCommit && inconclusive.has(errno)) return 'lost';
  if (busy.has(errno)) return 'busy';
  if (refused.has(errno)) return 'refused';
  const code = serverCodeOf(error);
  if (code === 'OBS_REQUEST_REPLICA_BEHIND' || code === 'OBS_REQUEST_SLOT_EXPIRED') return 'busy';
  return code === 'OBS_TENANT_SESSION_CLOSED' || code === 'OBS_LOG_TRANSFERRING' ? 'refused' : 'rejected';
}
