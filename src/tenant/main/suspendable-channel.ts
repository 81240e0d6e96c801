/**
 * A tenant's channel to the workers that lets an idle database be closed. While it is suspended, the tenant
 * has no connection, no open file and no worker. The next request reopens it, on the worker that the pool
 * chooses then; senders notice only the delay. Role changes and requests that need no data are answered
 * without reopening, so that a leader change of thousands of idle tenants opens none of them.
 *
 * SQLite's own reads cannot be checked, so requests also wait until the pages of an opened database have been
 * verified.
 */
import { must } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { ResourceBudget } from '../../platform/resource-budget.ts';
import type { RunningWork } from '../engine.ts';
import type { Movable } from '../isolation/placement.ts';
import type {
  CommitEvent,
  OperationName,
  StorageState,
  SuspendedDatabase,
  SuspendRefusal,
  WorkerOperations,
} from '../worker-messages.ts';
import type { Captured, Settled, Settler, WorkerChannel, WorkerPool } from './worker-pool.ts';

export interface SuspendableChannelOptions {
  readonly tenant: string;
  readonly pool: WorkerPool;
  readonly budget?: ResourceBudget | undefined;
  readonly onSuspended?: (storage: StorageState) => void;
  readonly onCaptured: (captured: Captured) => void;
  readonly onCorrupt: (error: ObError) => void;
  readonly onEvent: (event: CommitEvent) => void;
  readonly movable: Movable;
  readonly busyMemory?: SharedArrayBuffer;
  readonly onReopened: () => void;
  /** The pages could not be verified, or one is damaged. */
  readonly onUnverified: (error: unknown) => void;
}

interface Waiting {
  readonly kind: OperationName;
  readonly send: () => void;
  readonly settler: Settler<never>;
}

export class SuspendableChannel implements WorkerChannel {
  readonly #options: SuspendableChannelOptions;
  /** Exactly one of these two is set, except during a reopen. */
  #worker: WorkerChannel | undefined;
  #suspended: SuspendedDatabase | undefined;
  /** Requests that arrived while the database was closing or opening. Their senders bound their number. */
  #waiting: Waiting[] | undefined;
  /** `close` was sent, so the worker may be gone and the file may belong to another engine. */
  #isClosed = false;
  /** Set while the requests that waited in vain for room are being answered. */
  #refusal: ObError | undefined;
  #verification: Promise<void> | undefined;

  constructor(options: SuspendableChannelOptions) {
    this.#options = options;
    this.#worker = this.#attach();
  }

  get isSuspended(): boolean {
    return this.#worker === undefined;
  }

  /** False only while the database is suspended, and known to have no column families. */
  get mayHaveFamilies(): boolean {
    return !this.isSuspended || this.#suspended?.mayHaveFamilies !== false;
  }

  /** Set while requests wait for the pages to be verified. Never rejects. */
  get verification(): Promise<void> | undefined {
    return this.#verification;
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
      this.#waiting.push({ kind, send: () => this.send(kind, request, settler), settler });
      return;
    }
    if (this.#isClosed) {
      this.#answerClosed(kind, settler);
      return;
    }
    this.#isClosed = kind === 'close';
    if (this.#worker !== undefined) this.#worker.send(kind, request, settler);
    else if (!this.#answerSuspended(kind, request, settler)) {
      if (this.#refusal !== undefined) return this.#refuse(settler, this.#refusal);
      this.#reopenInTurn();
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

  /** Holds requests until all pages are verified. After damage, the worker itself refuses statements. */
  verifyFirst(): void {
    const worker = must(this.#worker, 'a database that is verified is open');
    this.#waiting ??= [];
    const verify = async (): Promise<void> => {
      // No request is served after a close.
      for (let first = 1, isLast = false; !isLast && this.#waiting?.[0]?.kind !== 'close';) {
        const slice = await worker.ask('verifyPages', { first });
        first += slice.pages;
        ({ isLast } = slice);
      }
    };
    this.#verification = verify()
      .catch(this.#options.onUnverified)
      .then(() => {
        this.#verification = undefined;
        this.#sendWaiting();
      });
  }

  /** Closes the database, unless it is in use or has changes that no checkpoint holds. */
  suspend(): Promise<'suspended' | SuspendRefusal> {
    const worker = this.#worker;
    if (this.#waiting !== undefined || this.#isClosed) return Promise.resolve('in-use');
    if (worker === undefined) return Promise.resolve('suspended');
    this.#waiting = [];
    return worker.ask('suspend', {}).then(
      async answer => {
        if (typeof answer !== 'string') {
          await this.#detach(worker);
          this.#suspended = answer;
          this.#options.onSuspended?.(answer.storage);
        }
        this.#sendWaiting();
        return typeof answer === 'string' ? answer : 'suspended';
      },
      (error: unknown) => {
        this.#sendWaiting();
        throw error;
      },
    );
  }

  #reopenInTurn(): void {
    const { budget } = this.#options;
    this.#waiting = [];
    if (budget === undefined) return this.#reopen(() => {});
    budget
      .admitDatabase(() => new Promise<void>(resolve => this.#reopen(resolve)))
      .catch((error: unknown) => {
        if (!isObError(error)) throw error;
        this.#refusal = error;
        this.#sendWaiting();
        this.#refusal = undefined;
      });
  }

  #reopen(onEnd: () => void): void {
    const database = must(this.#suspended, 'a tenant without a worker is suspended');
    const worker = this.#attach();
    this.#worker = worker;
    const settle = (settled: Settled<null>): void => {
      onEnd();
      if (settled.kind === 'failure') {
        void this.#detach(worker).then(() => this.#refuseWaiting(settled.error));
        return;
      }
      this.#suspended = undefined;
      this.#options.onReopened();
      this.verifyFirst();
    };
    worker.send('reopen', { database, busyMemory: this.#options.busyMemory }, { settle });
  }

  #attach(): WorkerChannel {
    const { pool, onCaptured, onCorrupt, onEvent, movable } = this.#options;
    return pool.attach(onCaptured, onCorrupt, movable, onEvent);
  }

  async #detach(worker: WorkerChannel): Promise<void> {
    await worker.ask('close', {});
    worker.release();
    this.#worker = undefined;
  }

  #sendWaiting(): void {
    const waiting = this.#waiting ?? [];
    this.#waiting = undefined;
    for (const { send } of waiting) send();
  }

  /** The first request caused the attempt. Each of the others needs no database or gets its own attempt. */
  #refuseWaiting(error: ObError): void {
    const first = this.#waiting?.shift();
    if (first !== undefined) this.#refuse(first.settler, error);
    this.#sendWaiting();
  }

  #refuse(settler: Settler<never>, error: ObError): void {
    const sequence = must(this.#suspended, 'a database that did not reopen is suspended').visibleSequence;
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
  #answerSuspended(kind: OperationName, request: unknown, settler: Settler<never>): boolean {
    const database = must(this.#suspended, 'a tenant without a worker is suspended');
    let value: unknown = null;
    switch (kind) {
      case 'promote':
        this.#suspended = { ...database, follows: null };
        value = database.storage;
        break;
      case 'demote': {
        const follows = request as WorkerOperations['demote']['request'];
        this.#suspended = { ...database, follows };
        value = { position: follows.position, resume: follows.position, storage: database.storage };
        break;
      }
      case 'catchUp':
        value = 0;
        break;
      case 'barrier':
      case 'undo':
      case 'continueStaged':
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
    const sequence = database.visibleSequence;
    queueMicrotask(() => settler.settle({ kind: 'answer', sequence, value: value as never }));
    return true;
  }
}
