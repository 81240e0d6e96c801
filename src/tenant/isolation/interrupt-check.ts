/**
 * Interrupts the running statement of a worker thread. The SQLite binding has neither `sqlite3_interrupt` nor
 * a progress handler, but a SQL function that throws aborts its statement, and SQLite undoes what the
 * statement wrote. `loop-checks.ts` puts calls of such a function into a statement's loops; this module
 * decides whether it throws.
 *
 * Only statements that may run long get those calls. The function throws when the main thread asks, to end
 * the statement or to make it leave a shared worker. `placement.ts` chooses the workers.
 */
import { ObError } from '../../base/errors.ts';
import { withOwnWarnings } from '../../builtins/functions/definition.ts';
import type { Connection } from '../pages/connection.ts';
import type { TenantHandle } from '../worker-messages.ts';
import { longStatementMs, longTransactionStatementMs, readPollMs } from './limits.ts';

export const checkFunction = '__obs_check';

/** Words of memory that the main thread and a worker share. They can be read without an event loop. */
export class WorkerSignals {
  readonly memory: SharedArrayBuffer;
  readonly #words: BigInt64Array;
  /** Written for every statement, and read only about one that has run for long, so without atomics. */
  readonly #running: Float64Array;

  constructor(memory = new SharedArrayBuffer(32)) {
    this.memory = memory;
    this.#words = new BigInt64Array(memory, 0, 2);
    this.#running = new Float64Array(memory, 16, 2);
  }

  /** `request` is 0 unless a client's statement is running. */
  showRunning(tenant: TenantHandle, request: number): void {
    this.#running[0] = tenant;
    this.#running[1] = request;
  }

  get running(): { readonly tenant: TenantHandle; readonly request: number } {
    const [tenant = 0, request = 0] = this.#running;
    return { tenant, request };
  }

  interrupt(request: number): void {
    Atomics.store(this.#words, 0, BigInt(request));
  }

  isInterrupted(request: number): boolean {
    return Atomics.load(this.#words, 0) === BigInt(request);
  }

  /** Says whether long statements stay on this worker. */
  allowLong(isAllowed: boolean): void {
    Atomics.store(this.#words, 1, isAllowed ? 1n : 0n);
  }

  get allowsLong(): boolean {
    return Atomics.load(this.#words, 1) === 1n;
  }
}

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

export function beginTurn(handle: TenantHandle): void {
  tenant = handle;
  request = undefined;
  supervisor?.signals.showRunning(tenant, 0);
}

/** `id`: undefined for the server's own statements, which always run to their end. */
export function beginStatement(id: number | undefined, inTransaction: boolean): void {
  request = id;
  supervisor?.signals.showRunning(tenant, id ?? 0);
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
