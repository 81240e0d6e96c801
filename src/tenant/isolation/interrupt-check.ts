/**
 * Interrupts the running statement of a worker thread. The SQLite binding has neither `sqlite3_interrupt` nor
 * a progress handler, but a SQL function that throws aborts its statement, and SQLite undoes what the
 * statement wrote. `loop-checks.ts` puts calls of such a function into a statement's loops; this module
 * decides whether it throws.
 *
 * Only statements that may run long get those calls. The function throws when the server asks, to end
 * the statement or to make it leave a shared worker. `placement.ts` chooses the workers.
 */
import { ObError } from '../../base/errors.ts';
import { withOwnWarnings } from '../../builtins/functions/definition.ts';
import type { Connection } from '../pages/connection.ts';
import type { TenantHandle } from '../worker-messages.ts';
import { longStatementMs, longTransactionStatementMs, readPollMs } from './limits.ts';
import type { WorkerSignals } from './worker-signals.ts';

export const checkFunction = '__obs_check';

interface Supervisor {
  readonly signals: WorkerSignals;
  /** Tells the main thread that the request can be interrupted now. */
  readonly onLong: (request: number, tenant: TenantHandle) => void;
  /** Serves the reads that have arrived meanwhile. Called inside the long statement. */
  readonly serveReads?: (tenant: TenantHandle) => void;
}

// A thread runs one statement at a time.
let supervisor: Supervisor | undefined;
let tenant: TenantHandle = 0;
let request: number | undefined;
let leaveAfterMs = longStatementMs;
let firstCheckMs: number | undefined;
let isAnnounced = false;
let readsDueMs = 0;
let ordersDueMs = 0;
let deadlineMs: number | undefined;
let watch: ((nowMs: number) => void) | undefined;

/** Without a supervisor, statements of this thread are never interrupted. */
export function superviseStatements(given: Supervisor | undefined): void {
  supervisor = given;
}

/** Statements that `work` runs are never interrupted. */
export function withoutChecks(work: () => void): void {
  const outer = supervisor;
  supervisor = undefined;
  try {
    work();
  } finally {
    supervisor = outer;
  }
}

/** `first` is the request that the turn begins with. */
export function beginTurn(handle: TenantHandle, first: number, nowMs: number): void {
  tenant = handle;
  request = undefined;
  supervisor?.signals.showTurn(tenant, first, nowMs);
}

/** Names the request that is to blame if the worker ends now. */
export function showRequest(id: number): void {
  supervisor?.signals.showRequest(id);
}

/** `id`: undefined for the server's own statements, which always run to their end. */
export function beginStatement(id: number | undefined, inTransaction: boolean): void {
  request = id;
  leaveAfterMs = sharedWorkerMsMax(inTransaction);
  firstCheckMs = undefined;
  isAnnounced = false;
  watch = undefined;
}

/** The checks of the statement that has begun also call `given`, which may throw to end it. */
export function watchStatement(given: (nowMs: number) => void): void {
  watch = given;
}

/** The statement that began last was reported to the main thread as a long one. */
export const hasRunLong = (): boolean => isAnnounced;

export const sharedWorkerMsMax = (inTransaction: boolean): number =>
  inTransaction ? longTransactionStatementMs : longStatementMs;

/** Runs client statements outside a request. Checked ones throw OBS_SQL_INTERRUPTED after `ms` in total. */
export function withDeadline<Result>(ms: number, work: () => Result): Result {
  deadlineMs = performance.now() + ms;
  try {
    return work();
  } finally {
    deadlineMs = undefined;
  }
}

export const isSupervised = (): boolean =>
  deadlineMs !== undefined || (supervisor !== undefined && request !== undefined);

/** The running statement would have to leave if it took long. */
export const isSharing = (): boolean => supervisor?.signals.allowsLong === false;

/** Throws OBS_TENANT_STATEMENT_LONG if a statement of that duration must not run beside other tenants. */
export function leaveIfLong(ms: number): void {
  if (ms >= leaveAfterMs && isSharing()) throw new ObError('OBS_TENANT_STATEMENT_LONG');
}

function check(): 1 {
  if (deadlineMs !== undefined && performance.now() > deadlineMs) throw new ObError('OBS_SQL_INTERRUPTED');
  if (supervisor === undefined || request === undefined) return 1;
  const now = performance.now();
  watch?.(now);
  firstCheckMs ??= now;
  if (now - firstCheckMs < longStatementMs) return 1;
  if (!isAnnounced) supervisor.onLong(request, tenant);
  isAnnounced = true;
  if (now >= ordersDueMs) {
    supervisor.signals.expireOrders();
    ordersDueMs = now + readPollMs;
  }
  if (supervisor.signals.isInterrupted(request)) throw new ObError('OBS_SQL_INTERRUPTED');
  leaveIfLong(now - firstCheckMs);
  if (now >= readsDueMs && supervisor.serveReads !== undefined) serveReads(supervisor.serveReads, now);
  return 1;
}

/** The long statement keeps at least half of the time. */
function serveReads(serve: (tenant: TenantHandle) => void, startMs: number): void {
  withoutChecks(() => withOwnWarnings(() => serve(tenant)));
  const now = performance.now();
  readsDueMs = now + Math.max(readPollMs, now - startMs);
}

export function registerInterruptCheck(connection: Connection): void {
  connection.function(checkFunction, { varargs: true }, check);
}
