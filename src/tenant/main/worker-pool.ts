/**
 * The server's side of the workers that run SQLite (`worker-link.ts`). A tenant stays on one worker while its
 * database is open (`isolation/placement.ts`). The requests of a few event-loop turns are sent as one
 * message, and so are the replies: one message per request would double the cost of a small statement. A
 * worker handles one message at a time. Requests that arrive while it is busy are sent together afterwards,
 * and share one commit and one wake-up. A transaction that holds the writer does not wait for other requests.
 * Letting batches wait for more requests, or overlap, is slower on three servers. Workers have the server's
 * priority: a higher one needs privileges, and a lower one lets any neighbour starve SQL.
 *
 * If a worker process is lost, the statement that it was running fails, and its tenants recover on other
 * workers. After a failed disk or a broken invariant, the server must exit instead (`onFatal`).
 */
import { assert } from '../../base/assert.ts';
import { AwaitedReplies } from '../../base/awaited-replies.ts';
import { ObError, reviveError } from '../../base/errors.ts';
import { lackForDatabase } from '../../base/resource-plan.ts';
import { type Clock, nodeClock } from '../../platform/clock.ts';
import type { ResourceBudget } from '../../platform/resource-budget.ts';
import type { EndedWork, RunningWork } from '../engine.ts';
import { type FlatMessage, flattenRequests, unflattenReplies } from '../flat-messages.ts';
import { Culprits } from '../isolation/culprits.ts';
import { statementMsMax, stuckLooks, workerStartMsMax } from '../isolation/limits.ts';
import { type Movable, Placement } from '../isolation/placement.ts';
import type { StatementLimit } from '../isolation/statement-limit.ts';
import { turnAgeMs } from '../isolation/worker-signals.ts';
import { divertReadsAfterMs, readsGatheredMax, workerRequestsMax, workersMax } from '../limits.ts';
import { LongReads } from './long-reads.ts';
import type { ChannelRequest } from './lost-requests.ts';
import {
  addWrite,
  isFree,
  isUrgent,
  type Line,
  newLine,
  type Seat,
  sendOvertaking,
  type WriteRequest,
} from './worker-line.ts';
import { type StartWorker, startWorkerProcess, startWorkerThread } from './worker-link.ts';
import { blamesTurn, isMaintenance, runsStatements, shownStatementOf, withoutValues } from './worker-loss.ts';
import type {
  CommitEvent,
  OperationName,
  StorageState,
  TenantHandle,
  WorkerNotice,
  WorkerOperations,
  WorkerReply,
  WorkerRequest,
} from '../worker-messages.ts';
import type { LossCause, ProcessLoss, WorkerEnd } from '../worker-start.ts';

export interface WorkerPoolOptions {
  readonly workers: number;
  /** The extra workers allowed for heavy tenants. By default there are none, and tenants never move. */
  readonly extraWorkers?: number;
  /** A worker that spends longer than this on one turn is stuck. By default there is no limit. */
  readonly stuckMs?: number;
  readonly clock?: Clock;
  /** Without it, any number of databases may be open. */
  readonly budget?: ResourceBudget;
  /** The file of `worker-lock.ts`. */
  readonly lockPath?: string | undefined;
  /** Starts the workers of all tenants but the vital one. A simulation runs them in its own process. */
  readonly startWorker?: StartWorker | undefined;
  /** Called for each worker process that is lost, after its tenants were told, and for a long read's. */
  readonly onLost?: (loss: WorkerLoss) => void;
  /** Called once, when a worker meets a failed disk or a broken invariant, or cannot be ended. */
  readonly onFatal: (error: Error) => void;
}

export interface WorkerLoss extends ProcessLoss {
  /** The number of tenants whose databases it had open. */
  readonly tenants: number;
  /** The tenant whose work ended it. */
  readonly culprit: string | null;
  /** That tenant's statement, without its values. */
  readonly statement: string | null;
}

export interface WorkerProcess {
  readonly pid: number;
  readonly tenants: number;
  /** The culprit that has the process to itself. */
  readonly owner: string | null;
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

interface Pending extends ChannelRequest {
  readonly tenant: TenantHandle;
}

/** What a busy worker is doing. */
interface Turn {
  readonly tenant: TenantHandle;
  readonly pending: Pending | undefined;
  readonly ms: number;
}

export class WorkerPool {
  readonly longReads = new LongReads(nodeClock, (loss, culprit, sql) => {
    this.lostProcesses[loss.cause] += 1;
    this.#options.onLost?.({ ...loss, tenants: 0, culprit, statement: withoutValues(sql) });
  });
  readonly budget: ResourceBudget | undefined;
  readonly lostProcesses: Record<LossCause, number> = { crash: 0, memory: 0, stuck: 0, killed: 0 };
  readonly #options: WorkerPoolOptions;
  readonly #placement: Placement<Line>;
  readonly #culprits: Culprits<Line>;
  readonly #lines = new Set<Line>();
  readonly #clock: Clock;
  readonly #stuckMs: number | undefined;
  readonly #pending = new AwaitedReplies<Pending>();
  #vitalLine: Line | undefined;
  #tenants = 0;
  #nextTenant: TenantHandle = 1;
  #failed = false;
  #closed = false;

  constructor(options: WorkerPoolOptions) {
    assert(
      Number.isInteger(options.workers) && options.workers >= 1 && options.workers <= workersMax,
      `a pool has 1 to ${workersMax} workers`,
    );
    this.#options = options;
    this.budget = options.budget;
    this.#clock = options.clock ?? nodeClock;
    this.#stuckMs = options.stuckMs;
    const workers = {
      clock: this.#clock,
      // A worker that cannot load its modules would end the server.
      mayStart: () =>
        this.budget === undefined || lackForDatabase(this.budget.resources, this.tenants) === null,
      start: () => this.#startLine(options.startWorker ?? startWorkerProcess),
      stop: (line: Line) => this.#stopLine(line),
    };
    this.#culprits = new Culprits(workers);
    this.#placement = new Placement({
      ...workers,
      workers: options.workers,
      extraWorkers: options.extraWorkers ?? 0,
    });
  }

  get tenants(): number {
    return this.#tenants;
  }

  /** The options with which another pool of this server starts its workers. */
  get launch(): Pick<WorkerPoolOptions, 'lockPath' | 'startWorker'> {
    const { lockPath, startWorker } = this.#options;
    return { lockPath, startWorker };
  }

  get processes(): WorkerProcess[] {
    return [...this.#lines].flatMap(line => {
      const { pid } = line.link;
      const [first] = line.seats.values();
      const owner = this.#culprits.has(line) && line.seats.size === 1 ? first?.movable?.tenant : undefined;
      return pid === undefined ? [] : { pid, tenants: line.seats.size, owner: owner ?? null };
    });
  }

  /**
   * Gives a tenant a worker. `onCorrupt` sees failures of that kind before their requesters do. `onLost`
   * gets the requests that a lost worker had not answered, in their order; the channel is released by then.
   */
  attach(
    onCaptured: Seat['onCaptured'],
    onCorrupt: Seat['onCorrupt'] = () => {},
    movable?: Movable,
    onEvent: Seat['onEvent'] = () => {},
    onLost?: Seat['onLost'],
  ): WorkerChannel {
    assert(!this.#failed && !this.#closed, 'a pool that has ended takes no tenants');
    const tenant = this.#nextTenant++;
    const line = this.#place(tenant, movable);
    line.seats.set(tenant, { movable, onCaptured, onCorrupt, onEvent, onLost });
    this.#tenants += 1;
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
        if (!line.seats.delete(tenant)) return;
        this.#tenants -= 1;
        if (this.#culprits.has(line)) this.#culprits.remove(line);
        else if (line !== this.#vitalLine) this.#placement.remove(line, tenant);
      },
    };
  }

  /** Resolves when the tenant's long statements may run. `canMove`: false if it has a transaction open. */
  async isolate(tenant: Movable, canMove: boolean): Promise<void> {
    const isApart = [...this.#lines].some(
      line => this.#isApart(line) && line.seats.values().some(({ movable }) => movable === tenant),
    );
    if (!isApart) await this.#placement.isolate(tenant, canMove);
  }

  /** The tenant's last work that ended a worker process, while it has a process of its own for that. */
  endedWork(tenant: string): EndedWork | undefined {
    return this.#culprits.lastOf(tenant);
  }

  /** Stops the workers. Every tenant must have been closed before. */
  async close(): Promise<void> {
    if (this.#closed) return;
    assert(this.#failed || this.#tenants === 0, 'tenants are closed before their workers');
    this.#closed = true;
    this.#placement.close();
    const lines = [...this.#lines];
    for (const line of lines) this.#stopLine(line);
    await Promise.all([this.longReads.close(), ...lines.map(({ ended }) => ended.promise)]);
  }

  #place(tenant: TenantHandle, movable: Movable | undefined): Line {
    if (movable?.isVital === true) this.#vitalLine ??= this.#startLine(startWorkerThread);
    const apart =
      movable?.isVital === true ? this.#vitalLine : movable && this.#culprits.place(movable.tenant);
    apart?.signals.allowLong(true);
    return apart ?? this.#placement.place(tenant, movable);
  }

  #isApart(line: Line): boolean {
    return line === this.#vitalLine || this.#culprits.has(line);
  }

  #startLine(start: StartWorker): Line {
    const link = start(
      { onMessage: flat => this.#received(line, flat as FlatMessage), onEnd: end => this.#ended(line, end) },
      this.#options.lockPath,
    );
    const line = newLine(link);
    this.#lines.add(line);
    if (link.pid !== undefined) {
      this.budget?.processes.add(link.pid);
      line.watching = nodeClock.after(workerStartMsMax, () =>
        this.#endLine(line, { cause: 'killed', why: 'its process did not start in time' }),
      );
    }
    return line;
  }

  #started(line: Line): void {
    line.isStarted = true;
    line.onStarted();
    line.watching?.cancel();
    if (this.#stuckMs !== undefined) this.#watch(line, this.#stuckMs);
  }

  #received(line: Line, flat: FlatMessage): void {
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
  }

  #stopLine(line: Line): void {
    line.isStopped = true;
    line.link.stop();
  }

  #endLine(line: Line, verdict: WorkerEnd): void {
    line.verdict = verdict;
    line.link.stop();
  }

  #turnOf(line: Line): Turn | undefined {
    if (line.busySinceMs === undefined) return undefined;
    const { running } = line.signals;
    // Until the worker takes up a message, its signals show the last turn of the one before.
    const ms = Math.min(turnAgeMs(running), this.#clock.now() - line.busySinceMs);
    return { tenant: running.tenant, pending: this.#pending.find(running.request), ms };
  }

  #running(line: Line, tenant: TenantHandle): RunningWork | undefined {
    const turn = this.#turnOf(line);
    if (turn?.tenant !== tenant) return undefined;
    const ms = this.#clock.now() - line.progressMs;
    const isStuck = this.#stuckMs !== undefined && ms >= this.#stuckMs;
    return { ms, turnMs: turn.ms, isStuck, sql: turn.pending?.settler.limit?.sql };
  }

  /** Counts looks and not time, so that a server that was frozen does not take its workers for stuck. */
  #watch(line: Line, stuckMs: number, seen?: string, looks = 0): void {
    line.watching = this.#clock.after(stuckMs / stuckLooks, () => {
      if (this.#failed) return;
      const turn =
        line.busySinceMs === undefined ? undefined : `${line.progressMs} ${line.signals.running.sinceMs}`;
      const inARow = turn !== undefined && turn === seen ? looks + 1 : 0;
      if (inARow > 0 && inARow % stuckLooks === 0) this.#stuck(line, stuckMs);
      this.#watch(line, stuckMs, turn, inARow);
    });
  }

  #stuck(line: Line, stuckMs: number): void {
    const [first] = line.seats.values();
    const tenants = line.seats.size;
    // A process that outlives its kill is waiting for a disk.
    if (line === this.#vitalLine || line.verdict !== undefined)
      this.#fail(new ObError('OBS_TENANT_WORKER_STUCK', { tenants, ms: stuckMs }));
    else if (tenants > 1 || !isMaintenance(this.#turnOf(line)?.pending)) {
      const why = `it could not be interrupted, and was still running after ${stuckMs} ms`;
      this.#endLine(line, { cause: 'stuck', why });
    } else if (first?.movable !== undefined) void this.isolate(first.movable, false);
  }

  #ended(line: Line, end: WorkerEnd): void {
    const turn = this.#turnOf(line);
    line.signals.close();
    line.watching?.cancel();
    line.diverting?.cancel();
    clearImmediate(line.gathering);
    line.isStarted = false;
    line.busySinceMs = undefined;
    this.#lines.delete(line);
    if (line.link.pid !== undefined) this.budget?.processes.delete(line.link.pid);
    line.onStarted();
    line.ended.resolve();
    if (line.isStopped || this.#failed) return;
    const { cause, why } = end.cause === 'killed' ? (line.verdict ?? end) : end;
    if (cause === 'fatal' || line.seats.values().some(({ onLost }) => onLost === undefined))
      this.#fail(new ObError('OBS_TENANT_WORKER_LOST', { why }));
    else this.#lose(line, cause, why, turn && blamesTurn(cause, turn.ms) ? turn : undefined);
  }

  #lose(line: Line, cause: LossCause, why: string, blamed: Turn | undefined): void {
    const seats = new Map(line.seats);
    line.seats.clear();
    this.#tenants -= seats.size;
    this.#placement.forget(line);
    this.#culprits.forget(line);
    this.lostProcesses[cause] += 1;
    const culprit = (blamed && seats.get(blamed.tenant)?.movable?.tenant) ?? null;
    const failed = blamed?.pending && runsStatements(blamed.pending) ? blamed.pending : undefined;
    const statement = shownStatementOf(failed);
    if (culprit !== null) this.#culprits.blame(culprit, { why, statement });
    const taken = this.#pending.takeWhere(({ tenant }) => seats.has(tenant));
    const unanswered = Map.groupBy(taken, pending => (pending === failed ? undefined : pending.tenant));
    for (const [tenant, { onLost }] of seats) onLost?.(unanswered.get(tenant) ?? []);
    const error = new ObError('OBS_SQL_ENGINE_ENDED', { why });
    const transactionEnded = failed?.kind === 'step' || failed?.kind === 'commit';
    failed?.settler.settle({ kind: 'failure', sequence: 0, error, transactionEnded });
    this.#options.onLost?.({ cause, why, tenants: seats.size, culprit, statement });
  }

  #fail(error: ObError): void {
    if (this.#failed || this.#closed) return;
    this.#failed = true;
    this.#options.onFatal(error);
  }

  #send<Name extends OperationName>(
    line: Line,
    tenant: TenantHandle,
    kind: Name,
    request: WorkerOperations[Name]['request'],
    settler: Settler<WorkerOperations[Name]['answer']>,
  ): void {
    assert(this.#pending.size < workerRequestsMax, 'requests to workers are bounded by their senders');
    const id = this.#pending.add({ tenant, kind, request, settler: settler as Settler<never> });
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
      this.#pending
        .take(id)
        .settler.settle({ kind: 'answer', sequence: 0, value: { kind: 'diverted' } as never });
  }

  /**
   * Clients that were answered together send their next requests within two turns. Sending the first alone
   * would make the others wait for its commit, so requests are gathered that long, unless they are urgent.
   */
  #flush(line: Line): void {
    if (!isFree(line) || (line.outgoing.length === 0 && !line.hasBacklog)) return;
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
    if (!isFree(line) || !isUrgent(line, readsMin)) return;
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
    line.link.send(flattenRequests(line.outgoing));
    line.outgoing.length = 0;
  }

  #receive(line: Line, replies: readonly WorkerReply[]): void {
    for (const reply of replies) {
      if (reply.kind === 'captured') {
        const { sequence, body, bytes, storage } = reply;
        line.seats.get(reply.tenant)?.onCaptured({ sequence, body, bytes, storage });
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
      const { settler } = this.#pending.take(reply.id);
      if (reply.kind === 'answer') {
        settler.settle({ kind: 'answer', sequence: reply.sequence, value: reply.value as never });
      } else {
        const { sequence, transactionEnded } = reply;
        const error = reviveError(reply.error);
        if (error.kind === 'corrupt') line.seats.get(reply.tenant)?.onCorrupt(error);
        settler.settle({ kind: 'failure', sequence, error, transactionEnded });
      }
    }
  }

  #notice(line: Line, notice: WorkerNotice): void {
    if (notice.kind === 'busy') line.seats.get(notice.tenant)?.movable?.busy?.addTurn(notice.ms);
    else if (notice.kind === 'started') this.#started(line);
    else if (notice.kind === 'backlog') line.hasBacklog = true;
    else if (notice.kind === 'load') this.#placement.loaded(line, notice.load);
    else if (notice.kind !== 'long') {
      const owners = notice.ids?.flatMap(id => this.#pending.peek(id).settler.limit ?? []);
      line.seats.get(notice.tenant)?.onEvent(notice.kind, owners);
    } else {
      line.longRequest = notice.id;
      line.longTenant = notice.tenant;
      line.progressMs = this.#clock.now();
      sendOvertaking(line, 0);
      this.#pending.peek(notice.id).settler.limit?.runsLong({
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
      this.#pending
        .take(ids[index] as number)
        .settler.settle({ kind: 'answer', sequence, value: value as never });
    }
  }
}

const afterMicrotasks = (work: () => void): void => queueMicrotask(() => process.nextTick(work));
