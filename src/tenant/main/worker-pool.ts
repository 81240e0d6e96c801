/**
 * The main thread's side of the worker threads that run SQLite. A tenant stays on one worker while its
 * database is open (`isolation/placement.ts`). The requests of a few event-loop turns are sent as one
 * message, and so are the replies: one message per request would double the cost of a small statement. A
 * worker handles one message at a time. Requests that arrive while it is busy are sent together afterwards,
 * and share one commit and one wake-up. A transaction that holds the writer does not wait for other requests.
 *
 * If a worker exits unexpectedly, all its databases become unusable and the process must exit (`onFatal`).
 */
import { MessageChannel, type MessagePort, type Worker } from 'node:worker_threads';
import { assert } from '../../base/assert.ts';
import { AwaitedReplies } from '../../base/awaited-replies.ts';
import { ObError, reviveError } from '../../base/errors.ts';
import { lackForDatabase } from '../../base/resource-plan.ts';
import { type Clock, nodeClock, type Timer } from '../../platform/clock.ts';
import type { ResourceBudget } from '../../platform/resource-budget.ts';
import { startThread } from '../../platform/thread.ts';
import type { RunningWork } from '../engine.ts';
import { type FlatMessage, flattenRequests, unflattenReplies } from '../flat-messages.ts';
import { WorkerSignals } from '../isolation/interrupt-check.ts';
import { statementMsMax } from '../isolation/limits.ts';
import { type Movable, type PlacedWorker, Placement } from '../isolation/placement.ts';
import type { StatementLimit } from '../isolation/statement-limit.ts';
import {
  batchBytesMax,
  batchStatementsMax,
  divertReadsAfterMs,
  readsGatheredMax,
  ungatheredMessagesMax,
  workerRequestsMax,
  workersMax,
} from '../limits.ts';
import { LongReads } from './long-reads.ts';
import type { ChannelRequest } from './lost-requests.ts';
import { mayCombineTables } from '../query-plan.ts';
import type {
  CommitEvent,
  OperationName,
  OvertakingReads,
  ReadRequest,
  StorageState,
  TenantHandle,
  WorkerNotice,
  WorkerOperations,
  WorkerReply,
  WorkerRequest,
  WorkerStart,
  RepeatedWrite,
} from '../worker-messages.ts';

export interface WorkerPoolOptions {
  readonly workers: number;
  /** The extra threads allowed for heavy tenants. By default there are none, and tenants never move. */
  readonly extraWorkers?: number;
  /** A worker that spends longer than this on one message is stuck. By default there is no limit. */
  readonly stuckMs?: number;
  readonly clock?: Clock;
  /** Without it, any number of databases may be open. */
  readonly budget?: ResourceBudget;
  /** Called once, when a worker exits or fails, or is stuck while more than one tenant needs it. */
  readonly onFatal: (error: Error) => void;
}

/** An answer, or a failure, with the commit whose effects it may show. */
export type Settled<Value> =
  | { readonly kind: 'answer'; readonly sequence: number; readonly value: Value }
  | {
      readonly kind: 'failure';
      readonly sequence: number;
      readonly error: ObError;
      readonly transactionEnded: boolean;
    };

export interface Settler<Value> {
  /** Called once, in a later turn than the request; captured commits it depends on were announced before. */
  settle(settled: Settled<Value>): void;
  /** For a client's statement, the limit to notify if it runs long. */
  readonly limit?: StatementLimit | undefined;
  /** Other writers wait for this request, so it does not wait for other requests. */
  readonly holdsWriter?: boolean;
}

/** `owners` are the limits of the statements that a staged commit answers. */
export type OnCommitEvent = (event: CommitEvent, owners?: readonly StatementLimit[]) => void;

export interface Captured {
  readonly sequence: number;
  readonly body: readonly Uint8Array<ArrayBuffer>[];
  readonly bytes: number;
  readonly storage: StorageState;
}

/** A tenant's channel to its worker. Requests are handled in `send` order, but a `read` may overtake them. */
export interface WorkerChannel {
  send<Name extends OperationName>(
    kind: Name,
    request: WorkerOperations[Name]['request'],
    settler: Settler<WorkerOperations[Name]['answer']>,
  ): void;
  ask<Name extends OperationName>(
    kind: Name,
    request: WorkerOperations[Name]['request'],
  ): Promise<WorkerOperations[Name]['answer']>;
  release(): void;
  /** How long the worker has been busy with a message that a read would have to wait for. */
  stalledMs?(): number;
  running?(): RunningWork | undefined;
}

interface Line extends PlacedWorker {
  readonly worker: Worker;
  readonly signals: WorkerSignals;
  readonly onStarted: () => void;
  /** A separate port, because the worker's built-in one looks up the environment for each message. */
  readonly port: MessagePort;
  readonly outgoing: WorkerRequest[];
  /** One of the outgoing requests holds a tenant's writer. */
  holdsWriter: boolean;
  /** One of them is a write that later ones could share a commit with. */
  hasWrites: boolean;
  /** Set while a message is due within two turns. */
  gathering: NodeJS.Immediate | undefined;
  /** The messages that were sent since the last gathered one. */
  ungathered: number;
  /** The send time of the message that the worker has not finished. */
  busySinceMs: number | undefined;
  /** That message may have a write. */
  isWriting: boolean;
  /** Set while reads wait for it. */
  diverting: Timer | undefined;
  /** The worker needs a message even if there are no requests. */
  hasBacklog: boolean;
  /** The last request that was reported to run long. */
  longRequest: number;
  /** That request's tenant, until the worker has finished the message. */
  longTenant: TenantHandle | undefined;
  /** When the last message was sent, or the last long statement began. */
  progressMs: number;
  isStopped: boolean;
}

export class WorkerPool {
  readonly longReads = new LongReads();
  readonly budget: ResourceBudget | undefined;
  readonly #placement: Placement<Line>;
  readonly #clock: Clock;
  readonly #stuckMs: number | undefined;
  readonly #pending = new AwaitedReplies<Settler<never>>();
  readonly #captured = new Map<TenantHandle, (captured: Captured) => void>();
  readonly #corrupt = new Map<TenantHandle, (error: ObError) => void>();
  readonly #events = new Map<TenantHandle, OnCommitEvent>();
  readonly #onFatal: (error: Error) => void;
  #nextTenant: TenantHandle = 1;
  #failed = false;
  #closed = false;

  constructor(options: WorkerPoolOptions) {
    assert(
      Number.isInteger(options.workers) && options.workers >= 1 && options.workers <= workersMax,
      `a pool has 1 to ${workersMax} workers`,
    );
    this.budget = options.budget;
    this.#onFatal = options.onFatal;
    this.#clock = options.clock ?? nodeClock;
    this.#stuckMs = options.stuckMs;
    this.#placement = new Placement({
      clock: this.#clock,
      workers: options.workers,
      extraWorkers: options.extraWorkers ?? 0,
      // A thread that cannot load its modules would end the process.
      mayStart: () =>
        this.budget === undefined || lackForDatabase(this.budget.resources, this.tenants) === null,
      start: () => this.#startLine(),
      stop: line => void this.#stopLine(line),
    });
  }

  get tenants(): number {
    return this.#captured.size;
  }

  /** Gives a tenant a worker. `onCorrupt` sees failures of that kind before their requesters do. */
  attach(
    onCaptured: (captured: Captured) => void,
    onCorrupt: (error: ObError) => void = () => {},
    movable?: Movable,
    onEvent: OnCommitEvent = () => {},
    _onLost?: (unanswered: readonly ChannelRequest[]) => void,
  ): WorkerChannel {
    assert(!this.#failed && !this.#closed, 'a pool that has ended takes no tenants');
    const tenant = this.#nextTenant++;
    const line = this.#placement.place(tenant, movable);
    this.#captured.set(tenant, onCaptured);
    this.#corrupt.set(tenant, onCorrupt);
    this.#events.set(tenant, onEvent);
    return {
      send: (kind, request, settler) => this.#send(line, tenant, kind, request, settler),
      ask: (kind, request) =>
        new Promise((resolve, reject) => {
          this.#send(line, tenant, kind, request, {
            settle: (settled: Settled<never>) => {
              if (settled.kind === 'answer') resolve(settled.value);
              else reject(settled.error);
            },
          });
        }),
      stalledMs: () =>
        line.busySinceMs === undefined || line.longTenant === tenant
          ? 0
          : this.#clock.now() - line.busySinceMs,
      running: () => this.#running(line, tenant),
      release: () => {
        this.#corrupt.delete(tenant);
        this.#events.delete(tenant);
        if (this.#captured.delete(tenant)) this.#placement.remove(line, tenant);
      },
    };
  }

  /** Resolves when the tenant's long statements may run. `canMove`: false if it has a transaction open. */
  isolate(tenant: Movable, canMove: boolean): Promise<void> {
    return this.#placement.isolate(tenant, canMove);
  }

  /** Stops the threads. Every tenant must have been closed before. */
  async close(): Promise<void> {
    if (this.#closed) return;
    assert(this.#failed || this.#captured.size === 0, 'tenants are closed before their workers');
    this.#closed = true;
    await Promise.all([this.longReads.close(), ...this.#placement.close().map(line => this.#stopLine(line))]);
  }

  #startLine(): Line {
    const { port1: port, port2: its } = new MessageChannel();
    const signals = new WorkerSignals();
    const workerData: WorkerStart = { port: its, signals: signals.memory };
    const worker = startThread('../worker/thread', import.meta.url, { workerData, transferList: [its] });
    const { promise: started, resolve: onStarted } = Promise.withResolvers<void>();
    const line: Line = {
      worker,
      signals,
      started,
      onStarted,
      port,
      outgoing: [],
      holdsWriter: false,
      hasWrites: false,
      gathering: undefined,
      ungathered: 0,
      busySinceMs: undefined,
      isWriting: false,
      diverting: undefined,
      hasBacklog: false,
      longRequest: 0,
      longTenant: undefined,
      progressMs: 0,
      isStopped: false,
    };
    port.on('message', (flat: FlatMessage) => {
      const { finished, replies } = unflattenReplies(flat);
      if (finished) {
        line.busySinceMs = undefined;
        line.longTenant = undefined;
        line.diverting?.cancel();
        line.diverting = undefined;
      }
      this.#receive(line, replies);
      // The worker continues while the responses are written.
      this.#postIfUrgent(line, 1);
      this.#flush(line);
    });
    worker.on('error', error => this.#fail(error instanceof Error ? error : new Error(String(error))));
    worker.on('exit', code => {
      if (!line.isStopped) this.#fail(new ObError('OBS_TENANT_WORKER_LOST', { why: `exit code ${code}` }));
    });
    if (this.#stuckMs !== undefined) this.#watch(line, this.#stuckMs);
    return line;
  }

  async #stopLine(line: Line): Promise<void> {
    line.isStopped = true;
    line.onStarted();
    await line.worker.terminate();
  }

  #running(line: Line, tenant: TenantHandle): RunningWork | undefined {
    if (line.busySinceMs === undefined) return undefined;
    const { running } = line.signals;
    if (running.tenant !== tenant) return undefined;
    const ms = this.#clock.now() - line.progressMs;
    const isStuck = this.#stuckMs !== undefined && ms >= this.#stuckMs;
    return { ms, isStuck, sql: this.#pending.find(running.request)?.limit?.sql };
  }

  /** A thread cannot be ended inside SQLite, so only an exit frees the other tenants of a stuck one. */
  #watch(line: Line, stuckMs: number): void {
    const { progressMs, busySinceMs } = line;
    this.#clock.after(stuckMs, () => {
      if (line.isStopped || this.#failed) return;
      const isStuck =
        busySinceMs !== undefined && line.busySinceMs !== undefined && line.progressMs === progressMs;
      if (isStuck && !this.#placement.setAside(line)) {
        const tenants = this.#placement.tenantsOf(line);
        this.#fail(new ObError('OBS_TENANT_WORKER_STUCK', { tenants, ms: stuckMs }));
      } else this.#watch(line, stuckMs);
    });
  }

  #fail(cause: Error): void {
    if (this.#failed || this.#closed) return;
    this.#failed = true;
    const why = cause.message;
    const known = cause instanceof ObError ? cause : new ObError('OBS_TENANT_WORKER_LOST', { why }, cause);
    this.#onFatal(known);
  }

  #send<Name extends OperationName>(
    line: Line,
    tenant: TenantHandle,
    kind: Name,
    request: WorkerOperations[Name]['request'],
    settler: Settler<WorkerOperations[Name]['answer']>,
  ): void {
    assert(this.#pending.size < workerRequestsMax, 'requests to workers are bounded by their senders');
    const id = this.#pending.add(settler as Settler<never>);
    if (kind === 'write') addWrite(line.outgoing, tenant, id, request as WriteRequest);
    else line.outgoing.push({ ...request, kind, id, tenant } as unknown as WorkerRequest);
    line.hasWrites ||= kind === 'write' || kind === 'transaction';
    line.holdsWriter ||= settler.holdsWriter === true;
    if (tenant === line.longTenant && kind === 'read') sendOvertaking(line, line.outgoing.length - 1);
    if ((kind === 'read' || kind === 'describe') && line.isWriting && line.busySinceMs !== undefined) {
      const waitMs = Math.max(0, line.busySinceMs + divertReadsAfterMs - this.#clock.now());
      line.diverting ??= this.#clock.after(waitMs, () => this.#divertReads(line));
    }
    this.#flush(line);
  }

  /** Gives the waiting reads of the running tenant back to their sessions, which run them in a process. */
  #divertReads(line: Line): void {
    line.diverting = undefined;
    const { tenant } = line.signals.running;
    const diverted: number[] = [];
    for (const request of line.outgoing.splice(0)) {
      const isRead = request.kind === 'read' || (request.kind === 'describe' && request.mayDivert === true);
      if (isRead && request.tenant === tenant) diverted.push(request.id);
      else line.outgoing.push(request);
    }
    for (const id of diverted)
      this.#pending.take(id).settle({ kind: 'answer', sequence: 0, value: { kind: 'diverted' } as never });
  }

  /**
   * Clients that were answered together send their next requests within two turns. Sending the first alone
   * would make the others wait for its commit, so requests are gathered that long, unless they are urgent.
   */
  #flush(line: Line): void {
    if (line.busySinceMs !== undefined || (line.outgoing.length === 0 && !line.hasBacklog)) return;
    if (isUrgent(line, readsGatheredMax)) {
      // After all microtasks, so that a COMMIT travels with the first statement of the writer's next holder.
      afterMicrotasks(() => this.#postIfUrgent(line, readsGatheredMax));
      return;
    }
    line.gathering ??= setImmediate(() => {
      line.gathering = setImmediate(() => {
        line.ungathered = 0;
        this.#post(line);
      });
    });
  }

  #postIfUrgent(line: Line, readsMin: number): void {
    if (line.busySinceMs !== undefined || !isUrgent(line, readsMin)) return;
    line.ungathered += 1;
    this.#post(line);
  }

  #post(line: Line): void {
    clearImmediate(line.gathering);
    line.gathering = undefined;
    line.isWriting = line.holdsWriter || line.hasWrites || (line.isWriting && line.hasBacklog);
    line.holdsWriter = false;
    line.hasWrites = false;
    line.busySinceMs = this.#clock.now();
    line.progressMs = line.busySinceMs;
    line.hasBacklog = false;
    line.port.postMessage(flattenRequests(line.outgoing));
    line.outgoing.length = 0;
  }

  #receive(line: Line, replies: readonly WorkerReply[]): void {
    for (const reply of replies) {
      if (reply.kind === 'captured') {
        const { sequence, body, bytes, storage } = reply;
        this.#captured.get(reply.tenant)?.({ sequence, body, bytes, storage });
        continue;
      }
      if (reply.kind === 'written') {
        this.#written(reply);
        continue;
      }
      if (reply.kind !== 'answer' && reply.kind !== 'failure') {
        this.#notice(line, reply);
        continue;
      }
      const settler = this.#pending.take(reply.id);
      if (reply.kind === 'answer') {
        settler.settle({ kind: 'answer', sequence: reply.sequence, value: reply.value as never });
      } else {
        const { sequence, transactionEnded } = reply;
        const error = reviveError(reply.error);
        if (error.kind === 'corrupt') this.#corrupt.get(reply.tenant)?.(error);
        settler.settle({ kind: 'failure', sequence, error, transactionEnded });
      }
    }
  }

  #notice(line: Line, notice: WorkerNotice): void {
    if (notice.kind === 'started') line.onStarted();
    else if (notice.kind === 'backlog') line.hasBacklog = true;
    else if (notice.kind === 'load') this.#placement.loaded(line, notice.load);
    else if (notice.kind !== 'long') {
      const owners = notice.ids?.flatMap(id => this.#pending.peek(id).limit ?? []);
      this.#events.get(notice.tenant)?.(notice.kind, owners);
    } else {
      line.longRequest = notice.id;
      line.longTenant = notice.tenant;
      line.progressMs = this.#clock.now();
      sendOvertaking(line, 0);
      this.#pending.peek(notice.id).limit?.runsLong({
        interrupt() {
          // Otherwise it has finished, and the signal belongs to the statement after it.
          if (line.longRequest === notice.id) line.signals.interrupt(notice.id);
        },
        msMax: this.#stuckMs === undefined ? undefined : statementMsMax(this.#stuckMs),
      });
    }
  }

  #written({ sequence, ids, changes, rowids }: Extract<WorkerReply, { kind: 'written' }>): void {
    for (let index = 0; index < ids.length; index++) {
      const value = {
        kind: 'done',
        changes: changes[index] as number,
        lastInsertRowid: rowids[index] as number | bigint,
      };
      this.#pending.take(ids[index] as number).settle({ kind: 'answer', sequence, value: value as never });
    }
  }
}

const afterMicrotasks = (work: () => void): void => queueMicrotask(() => process.nextTick(work));

const isUrgent = ({ holdsWriter, hasWrites, outgoing, ungathered }: Line, readsMin: number): boolean =>
  (holdsWriter || (!hasWrites && outgoing.length >= readsMin)) && ungathered < ungatheredMessagesMax;

/**
 * Simple reads do not wait for a long statement of their tenant; above all, a login that has come to KILL it.
 * They may overtake the tenant's other requests, because none of those has been answered. Looks at the
 * waiting requests from index `from` on.
 */
function sendOvertaking(line: Line, from: number): void {
  const reads: ReadRequest[] = [];
  for (const request of line.outgoing.splice(from)) {
    const overtakes =
      request.kind === 'read' &&
      request.tenant === line.longTenant &&
      // Only a client's read may leave; the others are the server's own, and short.
      (!request.mayLeave || !mayCombineTables(request.statement.sql));
    if (overtakes) reads.push(request);
    else line.outgoing.push(request);
  }
  if (reads.length > 0) line.port.postMessage({ reads } satisfies OvertakingReads);
}

type WriteRequest = WorkerOperations['write']['request'];

/** Adds a write to the repeated write before it, if it differs in its parameters alone. */
function addWrite(outgoing: WorkerRequest[], tenant: TenantHandle, id: number, request: WriteRequest): void {
  const { statement, foreignKeys } = request;
  const { sql, parameters, rowsMax, internal, requestId, pragmas, plannedFor } = statement;
  let bytes = sql.length;
  for (const value of parameters) {
    if (typeof value === 'string' || value instanceof Uint8Array) bytes += value.length;
  }
  const last = outgoing.at(-1);
  if (last?.kind === 'writes' && last.tenant === tenant && continues(last, request, bytes)) {
    last.bytes += bytes;
    last.ids.push(id);
    if (requestId !== undefined) last.requestIds?.push(requestId);
    for (const value of parameters) last.parameters.push(value);
    return;
  }
  const own = { bytes, sql, rowsMax, internal, foreignKeys, pragmas, ids: [id], parameters: [...parameters] };
  outgoing.push({ kind: 'writes', tenant, ...own, plannedFor, requestIds: requestId && [requestId] });
}

/** A repeated write must fit in one batch. */
const continues = (last: RepeatedWrite, { statement, foreignKeys }: WriteRequest, bytes: number): boolean =>
  last.sql === statement.sql &&
  last.rowsMax === statement.rowsMax &&
  last.internal === statement.internal &&
  last.foreignKeys === foreignKeys &&
  last.pragmas === statement.pragmas &&
  last.plannedFor === statement.plannedFor &&
  (last.requestIds === undefined) === (statement.requestId === undefined) &&
  last.parameters.length === last.ids.length * statement.parameters.length &&
  last.ids.length < batchStatementsMax &&
  last.bytes + bytes <= batchBytesMax;
