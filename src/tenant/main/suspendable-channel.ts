/**
 * A tenant's channel to the workers that lets an idle database be closed. While it is suspended, the tenant
 * has no connection, no open file and no worker. The next request reopens it, on the worker that the pool
 * chooses then; senders notice only the delay. Role changes and requests that need no data are answered
 * without reopening, so that a leader change of thousands of idle tenants opens none of them.
 *
 * A database whose worker was lost is much like a suspended one, but the next request has it recovered from
 * the log. `lost-requests.ts` decides about the requests that the worker had.
 *
 * SQLite's own reads cannot be checked, so requests also wait until the pages of an opened database have been
 * verified. `opening-checks.ts` decides when that happens.
 */
import { must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { Clock } from '../../platform/clock.ts';
import type { ResourceBudget } from '../../platform/resource-budget.ts';
import type { RunningWork } from '../engine.ts';
import type { Movable } from '../isolation/placement.ts';
import { openingCheckRunBytes, workerLossesMax } from '../limits.ts';
import {
  type Asker,
  type ChannelRequest,
  countLoss,
  engineLost,
  pauseAfter,
  PinnedAnswer,
  replyAfterLoss,
} from './lost-requests.ts';
import { openingChecksOf } from './opening-checks.ts';
import type {
  OperationName,
  StorageState,
  SuspendedDatabase,
  SuspendRefusal,
  WorkerOperations,
} from '../worker-messages.ts';
import type { Captured, OnCommitEvent, Settled, Settler, WorkerChannel, WorkerPool } from './worker-pool.ts';

export interface SuspendableChannelOptions {
  readonly tenant: string;
  readonly pool: WorkerPool;
  readonly clock: Clock;
  readonly budget?: ResourceBudget | undefined;
  readonly onSuspended?: (storage: StorageState) => void;
  readonly onCaptured: (captured: Captured) => void;
  readonly onCorrupt: (error: ObError) => void;
  readonly onEvent: OnCommitEvent;
  readonly movable: Movable;
  readonly onReopened: () => void;
  /** True if a leader or a session needs the database, even though no request of theirs waits yet. */
  readonly isAwaited: () => boolean;
  /** The pages could not be verified, or one is damaged. */
  readonly onUnverified: (error: unknown) => void;
  /** The worker has ended, and with it all transactions and a staged commit. */
  readonly onLost: () => void;
  /** Gives the database its last state again, on the worker that `attach` returns. */
  readonly recover: (attach: () => Asker) => Promise<void>;
  /** `skipsVerification`: requests do not wait for the pages to be verified. */
  readonly onRecovered: (skipsVerification: boolean) => void;
  readonly onUnrecovered: (error: unknown) => void;
  readonly lastStorage: () => StorageState;
}

/** No caller is in a hurry for these requests. */
const backgroundWork: ReadonlySet<OperationName> = new Set(['apply', 'rest', 'verifyPages']);

export class SuspendableChannel implements WorkerChannel {
  readonly #options: SuspendableChannelOptions;
  /** Exactly one of these two is set, except during a reopen and after a loss. */
  #worker: WorkerChannel | undefined;
  #suspended: SuspendedDatabase | undefined;
  /** Requests that arrived while the database was closing or opening. Their senders bound their number. */
  #waiting: ChannelRequest[] | undefined;
  /** `close` was sent, so the worker may be gone and the file may belong to another engine. */
  #isClosed = false;
  /** Set while the requests that waited in vain for the database are being answered. */
  #refusal: ObError | undefined;
  /** Requests wait for the pages to be verified. */
  #isVerifying = false;
  /** All pages were verified since the database was opened, and no damage was seen. */
  #isVerified = false;
  #isClosing = false;
  /** The verification was given up, so the worker gets no request but `close`. */
  #isAbandoned = false;
  #isLost = false;
  /** Work that finds this changed after a wait leaves the channel alone. */
  #losses = 0;
  /** The losses since the database last served. */
  #lossesInARow = 0;

  constructor(options: SuspendableChannelOptions) {
    this.#options = options;
    this.#attach();
  }

  get isSuspended(): boolean {
    return this.#worker === undefined && !this.#isLost;
  }

  /** True from the loss of its worker until the database is recovered. Its files cannot be read meanwhile. */
  get isLost(): boolean {
    return this.#isLost;
  }

  /** True once a close has cut the verification short. */
  get isAbandoned(): boolean {
    return this.#isAbandoned;
  }

  /** False only while the database is suspended, and known to have no column families. */
  get mayHaveFamilies(): boolean {
    return !this.isSuspended || this.#suspended?.mayHaveFamilies !== false;
  }

  /** The databases that are open in this process. */
  get openDatabases(): number {
    return this.#options.pool.tenants;
  }

  send<Name extends OperationName>(
    kind: Name,
    request: WorkerOperations[Name]['request'],
    settler: Settler<WorkerOperations[Name]['answer']>,
  ): void {
    if (this.#waiting !== undefined) {
      // A recovery waits for the commits in flight, and they may wait for an undo.
      if (this.#isLost && kind === 'undo') this.#answerUnopened(kind, request, settler);
      else this.#waiting.push({ kind, request, settler });
      return;
    }
    if (this.#isClosed) {
      this.#answerClosed(kind, settler);
      return;
    }
    this.#isClosed = kind === 'close';
    if (this.#worker !== undefined && (!this.#isAbandoned || this.#isClosed))
      this.#worker.send(kind, request, settler);
    else if (!this.#answerUnopened(kind, request, settler)) {
      if (this.#isAbandoned) return this.#answerClosed(kind, settler);
      if (this.#refusal !== undefined) return this.#refuse(settler, this.#refusal);
      if (this.#isLost) void this.#recover();
      else this.#reopenInTurn();
      this.send(kind, request, settler);
    }
  }

  ask<Name extends OperationName>(
    kind: Name,
    request: WorkerOperations[Name]['request'],
  ): Promise<WorkerOperations[Name]['answer']> {
    return new Promise((resolve, reject) => {
      this.send(kind, request, {
        settle: settled => (settled.kind === 'answer' ? resolve(settled.value) : reject(settled.error)),
      });
    });
  }

  release(): void {
    this.#worker?.release();
  }

  stalledMs(): number {
    return this.#worker?.stalledMs?.() ?? 0;
  }

  running(): RunningWork | undefined {
    return this.#worker?.running?.();
  }

  /** Its requests fail with OBS_TENANT_ENGINE_LOST from the next loss of a worker on. */
  pinned(): Asker {
    return this.#pin(this);
  }

  /** Holds requests until all pages are verified. After damage, the worker itself refuses statements. */
  verifyFirst(): void {
    // A recovery ends with its own verification.
    if (this.#isLost) return;
    const worker = this.#pin(must(this.#worker, 'a database that is verified is open'));
    const losses = this.#losses;
    this.#waiting ??= [];
    this.#isVerified = false;
    this.#isVerifying = true;
    void this.#verify(worker)
      .catch((error: unknown) => {
        if (losses === this.#losses) this.#options.onUnverified(error);
      })
      .then(() => {
        if (losses !== this.#losses) return;
        this.#isVerifying = false;
        this.#serve();
      });
  }

  /** Undefined if no verification is outstanding. Never rejects. */
  whenVerified(): Promise<void> | undefined {
    if (this.#isVerified || !(this.#isVerifying || this.#isLost)) return undefined;
    // A request also outlasts the loss of a worker. Its refusal means that the database cannot serve either.
    return new Promise(resolve => this.send('barrier', { opens: true }, { settle: () => resolve() }));
  }

  /** Gives up an outstanding verification, and refuses the requests that wait for it. `close` must follow. */
  beginClose(): void {
    this.#isClosing = true;
  }

  async #verify(worker: Asker): Promise<void> {
    const { clock, pool, isAwaited } = this.#options;
    let first = 1;
    const step = async (size: { readonly runBytes?: number }): Promise<boolean> => {
      const { pages, isLast } = await worker.ask('verifyPages', { first, ...size });
      first += pages;
      this.#isVerified = isLast;
      return isLast;
    };
    // A database of one slice waits for no turn.
    if (await step({})) return;
    await openingChecksOf(pool).run({
      clock,
      isAwaited: () =>
        this.#isClosing ||
        isAwaited() ||
        this.#waiting?.some(({ kind }) => !backgroundWork.has(kind)) === true,
      step: async () => {
        this.#isAbandoned = this.#isClosing;
        return this.#isAbandoned || (await step({ runBytes: openingCheckRunBytes }));
      },
    });
  }

  /** Closes the database, unless it is in use or has changes that no checkpoint holds. */
  async suspend(): Promise<'suspended' | SuspendRefusal> {
    const [worker, losses] = [this.#worker, this.#losses];
    if (this.#waiting !== undefined || this.#isClosed) return 'in-use';
    if (worker === undefined) return this.#isLost ? 'unsaved' : 'suspended';
    this.#waiting = [];
    try {
      const answer = await this.#pin(worker).ask('suspend', {});
      if (typeof answer === 'string') return answer;
      if (losses === this.#losses) await this.#detach(worker);
      if (losses !== this.#losses) return 'unsaved';
      this.#suspended = answer;
      this.#options.onSuspended?.(answer.storage);
      return 'suspended';
    } catch (error) {
      if (losses === this.#losses) throw error;
      return 'unsaved';
    } finally {
      if (losses === this.#losses) this.#sendWaiting();
    }
  }

  #reopenInTurn(): void {
    const { budget } = this.#options;
    this.#waiting = [];
    if (budget === undefined) return void this.#reopen();
    budget
      .admitDatabase(() => this.#reopen())
      .catch((error: unknown) => {
        if (!isObError(error)) throw error;
        this.#refuseAll(error);
      });
  }

  async #reopen(): Promise<void> {
    const database = must(this.#suspended, 'a tenant without a worker is suspended');
    const [worker, losses] = [this.#attach(), this.#losses];
    this.#isVerified = false;
    try {
      await this.#pin(worker).ask('reopen', { database });
    } catch (error) {
      if (losses === this.#losses) await this.#detach(worker);
      if (losses === this.#losses) this.#refuseFirst(error as ObError);
      return;
    }
    if (losses !== this.#losses) return;
    this.#suspended = undefined;
    this.#options.onReopened();
    this.verifyFirst();
  }

  /** The worker has ended, and the database waits for a request that needs it. */
  #lost(unanswered: readonly ChannelRequest[]): void {
    const { tenant, onLost } = this.#options;
    this.#worker = this.#suspended = undefined;
    this.#isVerifying = false;
    this.#isLost = true;
    this.#losses += 1;
    this.#lossesInARow += 1;
    unanswered.forEach(countLoss);
    this.#waiting = [...unanswered, ...(this.#waiting ?? [])];
    // This frees the writer, and what the next in line send may belong to transactions that end too.
    onLost();
    this.#waiting = this.#waiting.filter(sent => {
      const reply = replyAfterLoss(tenant, sent);
      if (reply !== undefined) queueMicrotask(() => sent.settler.settle(reply));
      return reply === undefined;
    });
    if (this.#lossesInARow < workerLossesMax) this.#sendWaiting();
    else this.#refuseAll(engineLost(tenant));
  }

  async #recover(): Promise<void> {
    const losses = this.#losses;
    this.#waiting = [];
    try {
      const { clock, pool, tenant } = this.#options;
      // A culprit recovers between its statements, so its losses are never in a row.
      await pauseAfter(clock, Math.max(this.#lossesInARow, pool.endedWork(tenant)?.times ?? 0));
      await this.#options.recover(() => this.#pin(this.#attach()));
    } catch (error) {
      if (losses === this.#losses && this.#worker !== undefined) await this.#detach(this.#worker);
      if (losses !== this.#losses) return;
      this.#options.onUnrecovered(error);
      return this.#refuseAll(isObError(error) ? error : engineLost(this.#options.tenant));
    }
    if (losses !== this.#losses) return;
    this.#isLost = false;
    this.#options.onRecovered(this.#isVerified);
    // The pause would otherwise grow with the database, whose pages were in use a moment ago.
    if (this.#isVerified) this.#serve();
    else this.verifyFirst();
  }

  #attach(): WorkerChannel {
    const { pool, onCaptured, onCorrupt, onEvent, movable } = this.#options;
    const noteCorrupt = (error: ObError): void => {
      this.#isVerified = false;
      onCorrupt(error);
    };
    this.#worker = pool.attach(onCaptured, noteCorrupt, movable, onEvent, lost => this.#lost(lost));
    return this.#worker;
  }

  async #detach(worker: WorkerChannel): Promise<void> {
    const losses = this.#losses;
    try {
      await this.#pin(worker).ask('close', {});
    } catch (error) {
      if (losses === this.#losses) throw error;
    }
    if (losses !== this.#losses) return;
    worker.release();
    this.#worker = undefined;
  }

  #pin(channel: WorkerChannel): Asker {
    const losses = this.#losses;
    return {
      ask: (kind, request) => {
        if (losses !== this.#losses) return Promise.reject(engineLost(this.#options.tenant));
        const answer = new PinnedAnswer<WorkerOperations[typeof kind]['answer']>();
        channel.send(kind, request, answer);
        return answer.promise;
      },
    };
  }

  #serve(): void {
    this.#lossesInARow = 0;
    this.#sendWaiting();
  }

  #sendWaiting(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const { kind, request, settler } of waiting) this.send(kind, request, settler as Settler<unknown>);
  }

  /** The first request caused the attempt. Each of the others needs no database or gets its own attempt. */
  #refuseFirst(error: ObError): void {
    const first = this.#waiting?.shift();
    if (first !== undefined) this.#refuse(first.settler, error);
    this.#sendWaiting();
  }

  /** Refuses the waiting requests that need the database. */
  #refuseAll(error: ObError): void {
    this.#refusal = error;
    this.#sendWaiting();
    this.#refusal = undefined;
  }

  #refuse(settler: Settler<never>, error: ObError): void {
    const sequence = this.#suspended?.visibleSequence ?? 0;
    queueMicrotask(() => settler.settle({ kind: 'failure', sequence, error, transactionEnded: false }));
  }

  #answerClosed(kind: OperationName, settler: Settler<never>): void {
    const error = new ObError('OBS_TENANT_NOT_OPEN', { tenant: this.#options.tenant, state: 'closed' });
    const settled: Settled<never> =
      kind === 'close'
        ? { kind: 'answer', sequence: 0, value: null as never }
        : { kind: 'failure', sequence: 0, error, transactionEnded: false };
    queueMicrotask(() => settler.settle(settled));
  }

  /** False if the request needs the database. */
  #answerUnopened(kind: OperationName, request: unknown, settler: Settler<never>): boolean {
    const database = this.#suspended;
    let value: unknown = null;
    switch (kind) {
      case 'promote':
        if (database === undefined) return false;
        this.#suspended = { ...database, follows: null };
        value = database.storage;
        break;
      case 'demote': {
        const follows = request as WorkerOperations['demote']['request'];
        const { position } = follows;
        this.#suspended = database && { ...database, follows };
        value = {
          position,
          wholeScn: position.scn,
          storage: database?.storage ?? this.#options.lastStorage(),
        };
        break;
      }
      case 'catchUp':
        value = 0;
        break;
      case 'barrier':
        if ((request as WorkerOperations['barrier']['request']).opens === true) return false;
        break;
      case 'undo':
      case 'continueStaged':
      case 'discardStaged':
      case 'abandonStaged':
      case 'rollback':
      case 'closeCursor':
      case 'closeSnapshot':
      case 'rest':
      case 'close':
        break;
      default:
        return false;
    }
    const sequence = database?.visibleSequence ?? 0;
    queueMicrotask(() => settler.settle({ kind: 'answer', sequence, value: value as never }));
    return true;
  }
}
