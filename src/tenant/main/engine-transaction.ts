/**
 * The explicit transaction of one engine session, on the main thread: its turn at the writer, its requests to
 * the worker, and the notice that its client gets if the engine ends it.
 *
 * The worker runs a tenant's requests in order, so the writer is passed on as soon as the request that frees
 * it is sent. That requires a request that cannot leave the transaction open. A whole or optimistic
 * transaction takes only shared turns, like a single write.
 */
import { assert } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type { Clock, Timer } from '../../platform/clock.ts';
import {
  type BeginOptions,
  type CommitOutcome,
  type EngineSession,
  isProvisional,
  type SessionOptions,
  type StatementRequest,
  type StatementResult,
  type WholeTransaction,
} from '../engine.ts';
import type { EngineLimits } from '../engine-limits.ts';
import { ask, askAgain, type RequestHost } from './gated-requests.ts';
import type { StatementLimit } from '../isolation/statement-limit.ts';
import { EndedTransaction, ignored, PendingAnswer, UndoneAnswer, UntoldStep } from './pending-answer.ts';
import { firstWord } from '../statement-guard.ts';
import type { SessionHandle, Statement, TransactionStart, WorkerOperations } from '../worker-messages.ts';
import { deferForeignKeysBit } from '../write-pragmas.ts';
import type { Settled } from './worker-pool.ts';
import type { WriterQueue, WriterTurn } from './writer-queue.ts';

export interface TransactionHost extends RequestHost {
  readonly writers: WriterQueue;
  readonly clock: Clock;
  readonly limits: Pick<EngineLimits, 'lockWaitMs' | 'idleInTransactionMs'>;
  refuseWrites(): void;
  openSession(options: SessionOptions): EngineSession;
  /** Returns the current leader term, or undefined on a follower, whose replies may be stale. */
  term(): number | undefined;
}

interface Reading {
  readonly kind: 'read';
  readonly mayWantWriter: boolean;
  readonly upgradable: boolean;
}

interface Writing {
  readonly kind: 'write';
  readonly turn: WriterTurn;
  readonly pipelined: boolean;
  /** False once it is known that no deferred foreign key can fail COMMIT and leave the transaction open. */
  mayRefuseCommit: boolean;
  /** True if a statement in the transaction may have deferred a foreign key or added a deferred one. */
  mayDeferKeys: boolean;
  /** It has shown a result that rests on commits which the standby had not confirmed. */
  isUnconfirmed?: boolean;
}

interface Optimistic {
  readonly kind: 'optimistic';
  readonly pipelined: boolean;
  readonly lockWaitMs: number;
  readonly foreignKeys: boolean;
}

type Open = Reading | Writing | Optimistic;

export class EngineTransaction {
  readonly #host: TransactionHost;
  readonly #session: SessionHandle;
  readonly #internal: boolean;
  readonly #idleMs: number;
  readonly #usesUpIds: boolean;
  #open: Open | undefined;
  /** The error for the client's next call, if the engine ended its transaction. */
  #notice: ObError | undefined;
  #idleTimer: Timer | undefined;
  #committing = false;
  #cancelWait: ((error: ObError) => void) | undefined;
  #closedBy: (() => ObError) | undefined;

  constructor(host: TransactionHost, session: SessionHandle, options: SessionOptions) {
    this.#host = host;
    this.#session = session;
    this.#internal = options.internal ?? false;
    this.#idleMs = options.idleInTransactionMs ?? host.limits.idleInTransactionMs;
    this.#usesUpIds = options.usesUpIds ?? false;
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  get writes(): boolean {
    return this.#open !== undefined && this.#open.kind !== 'read';
  }

  get isUpgradable(): boolean {
    return this.#open?.kind === 'read' && this.#open.upgradable;
  }

  get owesNotice(): boolean {
    return this.#notice !== undefined;
  }

  takeNotice(): ObError | undefined {
    const notice = this.#notice;
    this.#notice = undefined;
    return notice;
  }

  throwNotice(): void {
    const notice = this.takeNotice();
    if (notice !== undefined) throw notice;
  }

  /** The statement that ended its worker reports that itself. The notice would have a proxy replay it. */
  dropNoticeAfter(error: unknown): void {
    if (isObError(error, 'OBS_SQL_ENGINE_ENDED')) this.#notice = undefined;
  }

  async beginRead(
    { mayWantWriter = false, upgradable = false, optimistic = false, yields = false }: BeginOptions,
    claim: number | undefined,
  ): Promise<void> {
    if (this.isOpen) throw stateError('that no transaction is open');
    const unrecorded = yields ? 'yielding' : 'upgradable';
    const access = upgradable ? (optimistic ? 'recorded' : unrecorded) : 'read';
    const session = this.#session;
    try {
      await askAgain(this.#host, 'begin', { session, access, foreignKeys: false }, claim);
    } catch (error) {
      // The worker may have begun it before the reply was refused.
      if (claim !== undefined) this.#host.channel.send('rollback', { session }, ignored);
      throw error;
    }
    this.#open = { kind: 'read', mayWantWriter, upgradable };
  }

  /** An upgradable transaction stays open if it cannot acquire the writer. */
  async beginWrite(options: BeginOptions, foreignKeys: boolean): Promise<void> {
    const host = this.#host;
    const { lockWaitMs = host.limits.lockWaitMs, pipelined = false } = options;
    if (this.isOpen && !this.isUpgradable) throw stateError('that no transaction is open');
    if (options.optimistic !== true) return this.#takeWriter({ lockWaitMs, pipelined, foreignKeys });
    host.refuseWrites();
    const request = { session: this.#session, foreignKeys, hasSnapshot: this.isOpen };
    host.channel.send('beginOptimistic', request, ignored);
    this.#open = { kind: 'optimistic', pipelined, lockWaitMs, foreignKeys };
  }

  async #takeWriter({ lockWaitMs, pipelined, foreignKeys }: Omit<Optimistic, 'kind'>): Promise<void> {
    const host = this.#host;
    host.refuseWrites();
    const turn = await this.#writerTurn(lockWaitMs);
    try {
      // An optimistic transaction may have been ended while it waited.
      this.throwNotice();
      host.refuseWrites();
    } catch (error) {
      turn.release();
      throw error;
    }
    const request = {
      session: this.#session,
      access: this.isOpen ? 'upgrade' : 'write',
      foreignKeys,
    } as const;
    // Set before the worker knows of it, so that a drain or an undo ends this transaction too.
    const writing: Writing = { kind: 'write', turn, pipelined, mayRefuseCommit: true, mayDeferKeys: false };
    this.#open = writing;
    if (pipelined) {
      // It travels with the first statement.
      host.channel.send('begin', request, { settle: settled => this.#begun(writing, settled) });
      return;
    }
    try {
      const start = await new Promise<TransactionStart>((resolve, reject) => {
        const pending = new PendingAnswer(host, 'begin', undefined, { resolve, reject });
        host.channel.send('begin', request, {
          settle: settled => pending.settle(settled),
          holdsWriter: true,
        });
      });
      writing.mayRefuseCommit = start.mayRefuseCommit;
    } catch (error) {
      this.#ended(writing);
      this.throwNotice();
      throw error instanceof UndoneAnswer ? error.reason : error;
    }
    this.throwNotice();
  }

  /** Begins the write transaction again in the same turn, so no other commit comes between. */
  restart(foreignKeys: boolean): void {
    const [open, session, { channel }] = [this.#open, this.#session, this.#host];
    if (open?.kind !== 'write') throw stateError('an open transaction');
    open.mayRefuseCommit = true;
    channel.send('rollback', { session }, ignored);
    channel.send(
      'begin',
      { session, access: 'write', foreignKeys },
      { settle: settled => this.#begun(open, settled) },
    );
  }

  /** `begin` has already returned, so a failure must end the whole transaction. */
  #begun(writing: Writing, settled: Settled<TransactionStart>): void {
    if (settled.kind === 'answer') writing.mayRefuseCommit = settled.value.mayRefuseCommit;
    else if (this.#open === writing) {
      const { error } = settled;
      this.end(error.code === 'OBS_TENANT_SERIALIZATION' ? error : endedBy(error), true);
    }
  }

  step(
    statement: Statement,
    claim: number | undefined,
    limit: StatementLimit,
    request: StatementRequest,
  ): Promise<StatementResult> {
    const open = this.#open;
    assert(open !== undefined, 'a step runs in a transaction');
    if (open.kind === 'optimistic') return this.#stepOptimistic(open, statement, claim, limit, request);
    // Only an optimistic step is answered with null.
    return this.#step(open, { session: this.#session, statement }, claim, limit) as Promise<StatementResult>;
  }

  /** Sends all steps at once. Those after the end of the chain give null. */
  chain(
    statements: readonly Statement[],
    bytesMax: number,
    claim: number | undefined,
    limit: StatementLimit,
  ): Promise<StatementResult | null>[] {
    const [open, session] = [this.#open, this.#session];
    assert(open?.kind === 'write', 'a chain runs in a transaction that holds the writer');
    return statements.map((statement, index) =>
      this.#step(open, { session, statement, chain: index === 0 ? bytesMax : 'next' }, claim, limit),
    );
  }

  /** The transaction stays optimistic if it cannot acquire the writer. */
  async #stepOptimistic(
    open: Optimistic,
    statement: Statement,
    claim: number | undefined,
    limit: StatementLimit,
    request: StatementRequest,
  ): Promise<StatementResult> {
    try {
      const step = { session: this.#session, statement, hidesRowid: request.hidesRowid };
      const attempt = () => this.#step(open, step, claim, limit);
      const result = request.needsWriter === true ? null : await this.#inSharedTurn(open.lockWaitMs, attempt);
      if (result !== null) return result;
      await this.#takeWriter(open);
    } catch (error) {
      try {
        this.#host.refuseWrites();
      } catch (refusal) {
        this.end(endedBy(refusal as ObError), false);
      }
      this.throwNotice();
      throw error;
    }
    this.throwNotice();
    return this.step(statement, claim, limit, request);
  }

  async #step(
    open: Open,
    request: WorkerOperations['step']['request'],
    claim: number | undefined,
    limit: StatementLimit,
  ): Promise<StatementResult | null> {
    const { statement } = request;
    if (open.kind === 'write')
      open.mayDeferKeys ||=
        ((statement.pragmas ?? 0) & deferForeignKeysBit) !== 0 || definingWords.has(firstWord(statement.sql));
    try {
      return await this.#sendStep(request, claim, limit, open);
    } catch (error) {
      if (error instanceof EndedTransaction) {
        this.#ended(open);
        this.dropNoticeAfter(error.reason);
        // It explains more than the error of a statement that found no transaction.
        this.throwNotice();
        const isExpired = open.kind === 'read' && open.upgradable;
        throw isExpired && error.reason.code === 'OBS_TENANT_TRANSACTION_ENDED' ? expired() : error.reason;
      }
      if (open.kind === 'read' && open.mayWantWriter && isObError(error, 'OBS_TENANT_READ_TRANSACTION'))
        this.#refuseUnaskedRead();
      if (!(error instanceof UntoldStep)) throw error;
      // The statement's changes are in the transaction, so a client that retried it would apply them twice.
      // Internal callers roll back after any error, and follow this one's redirect.
      if (open.kind !== 'read' && !this.#internal) this.end(endedBy(error.reason), false);
      this.throwNotice();
      throw error.reason;
    }
  }

  /**
   * In a pipelined transaction, a write that changed rows is answered without waiting for earlier commits.
   * Its effect is provisional anyway: COMMIT waits for them, and an undo ends the transaction. Rows, errors
   * and "no row matched" are reads.
   */
  #sendStep(
    request: WorkerOperations['step']['request'],
    claim: number | undefined,
    limit: StatementLimit,
    open: Open,
  ): Promise<StatementResult | null> {
    const host = this.#host;
    if (open.kind === 'read') return ask(host, 'step', request, claim, limit);
    return new Promise((resolve, reject) => {
      const pending = new PendingAnswer(host, 'step', claim, { resolve, reject });
      const settle = (settled: Settled<StatementResult | null>) => {
        const isCurrent = open.pipelined && claim !== undefined && host.outdated(claim) === undefined;
        const isEarly = (result: StatementResult | null) =>
          result === null || (isCurrent && host.pipeline.hasRoom && isProvisional(result));
        if (settled.kind === 'answer' && isEarly(settled.value)) return resolve(settled.value);
        if (open.kind === 'write' && !this.#internal)
          pending.skipsStandby = allowsReads => skipsStandby(open, request.statement, settled, allowsReads);
        pending.settle(settled);
      };
      const holdsWriter = open.kind === 'write';
      host.channel.send('step', request, { settle, limit, holdsWriter });
    });
  }

  /** The client made no mistake, but its reads may be stale by now, so the transaction cannot be upgraded. */
  #refuseUnaskedRead(): void {
    this.#host.refuseWrites();
    const why = 'the transaction began while the tenant was read-only';
    this.end(new ObError('OBS_TENANT_TRANSACTION_ENDED', { why }), false);
    this.throwNotice();
  }

  async runWhole(
    statements: readonly Statement[],
    transaction: WholeTransaction,
    foreignKeys: boolean,
  ): Promise<readonly StatementResult[] | undefined> {
    if (this.isOpen) throw stateError('that no transaction is open');
    let mayHaveCommitted = false;
    try {
      return await this.#inSharedTurn(transaction.waitMs, async () => {
        const expectedRows = transaction.statements.map(each => each.expectedRows);
        const whole = { statements, expectedRows, bytesMax: transaction.bytesMax };
        const outcome = transaction.outcomeId && { id: transaction.outcomeId, results: [] };
        return this.#sendBatched({ session: this.#session, foreignKeys, whole, outcome }, () => {
          mayHaveCommitted = true;
        });
      });
    } catch (error) {
      if (!(error instanceof UndoneAnswer) && mayHaveCommitted) throw error;
      // One by one, its statements would end another process.
      if (isObError(error, 'OBS_SQL_ENGINE_ENDED')) throw error;
      if (error instanceof UndoneAnswer && error.reason.code === 'OBS_TENANT_OUTCOME_UNKNOWN')
        throw error.reason;
      return undefined;
    }
  }

  /** It ends whatever the outcome, so an error must not invite the client to send COMMIT again. */
  async #commitOptimistic(open: Optimistic, outcome: CommitOutcome | undefined): Promise<void> {
    try {
      await this.#inSharedTurn(open.lockWaitMs, () => {
        this.#ended(open);
        return this.#sendBatched({ session: this.#session, foreignKeys: open.foreignKeys, outcome });
      });
    } catch (error) {
      if (isObError(error, 'OBS_TENANT_LOCK_WAIT'))
        this.end(new ObError('OBS_TENANT_SERIALIZATION', { why: 'another kept the writer too long' }), false);
      else if (isObError(error)) this.end(endedBy(error), false);
      this.throwNotice();
      throw error instanceof UndoneAnswer ? error.reason : error;
    }
  }

  /** A failure shows no data, so it waits for no commit. `onRun`: the worker has committed it. */
  #sendBatched(
    request: WorkerOperations['transaction']['request'],
    onRun?: () => void,
  ): Promise<readonly StatementResult[]> {
    const host = this.#host;
    return new Promise((resolve, reject) => {
      const pending = new PendingAnswer(host, 'transaction', host.term(), { resolve, reject });
      const settle = (settled: Settled<readonly StatementResult[]>) => {
        if (settled.kind === 'failure') return reject(settled.error);
        onRun?.();
        pending.settle(settled);
      };
      host.channel.send('transaction', request, { settle });
    });
  }

  /** Calls `send`, which must not throw, once the writer is free, unless the transaction or session ended. */
  #inSharedTurn<Value>(waitMs: number, send: () => Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      if (this.#closedBy !== undefined) throw this.#closedBy();
      this.#host.refuseWrites();
      const grant = () => {
        const ending = this.#closedBy?.() ?? this.#notice;
        if (ending === undefined) resolve(send());
        else reject(ending);
      };
      this.#cancelWait = reject;
      this.#host.writers.shared(waitMs, grant, reject);
    });
  }

  /** An interruption through `limit` ends the wait of a large commit for disk space. */
  async commit(limit: StatementLimit, outcome?: CommitOutcome): Promise<void> {
    const open = this.#open;
    if (open?.kind === 'optimistic') return this.#commitOptimistic(open, outcome);
    // Each read has waited for what it saw, so there is nothing left to confirm.
    if (open?.kind !== 'write') return this.rollback();
    const { channel, pipeline } = this.#host;
    const isFinal = !open.mayRefuseCommit && !open.mayDeferKeys;
    this.#committing = true;
    return new Promise((resolve, reject) => {
      const settle = (settled: Settled<null>) => {
        this.#committing = false;
        // A COMMIT that is refused leaves the transaction open, as in SQLite.
        if (settled.kind === 'answer' || settled.transactionEnded) {
          this.#ended(open);
          // An undo may have ended it meanwhile: the response to this COMMIT tells the client.
          this.#notice = undefined;
        }
        const release = (refusal?: ObError) => {
          if (settled.kind !== 'answer') reject(settled.error);
          else if (refusal === undefined) resolve();
          else reject(refusal);
        };
        pipeline.settle(settled.sequence, { release, undone: reject }, true);
      };
      channel.send(
        'commit',
        { session: this.#session, isFinal, outcome },
        { settle, limit, holdsWriter: true },
      );
      if (isFinal) open.turn.release();
    });
  }

  async rollback(usesUpIds: boolean = this.#usesUpIds): Promise<void> {
    const open = this.#open;
    if (open === undefined) throw stateError('an open transaction');
    const request = { session: this.#session, usesUpIds };
    if (open.kind !== 'write') {
      this.#host.channel.send('rollback', request, ignored);
      return this.#ended(open);
    }
    const rolledBack = this.#host.channel.ask('rollback', request);
    this.#ended(open);
    if (await rolledBack) void storeIds(this.#host);
    // Like a COMMIT, this confirms what the transaction has shown. The writer is already free.
    if (open.isUnconfirmed === true && this.#closedBy === undefined)
      await new Promise<void>((resolve, reject) => {
        this.#cancelWait = reject;
        const release = (refusal?: ObError) => (refusal === undefined ? resolve() : reject(refusal));
        this.#host.pipeline.settle(0, { release, undone: reject });
      });
  }

  /** Ends the transaction and fails the client's next call. `rolledBack` means the worker has ended it. */
  end(notice: ObError, rolledBack: boolean): void {
    const open = this.#open;
    // A COMMIT in progress determines the outcome.
    if (open === undefined || (this.#committing && !rolledBack)) return;
    this.stopIdleTimer();
    const isUnconfirmed = open.kind === 'write' && open.isUnconfirmed === true;
    this.#notice = isUnconfirmed ? new ObError(notice.code, { ...notice.details, isUnconfirmed }) : notice;
    const usesUpIds = this.#usesUpIds || notice.code === 'OBS_TENANT_TRANSACTION_IDLE';
    const settle = (settled: Settled<boolean>): void => {
      if (settled.kind === 'answer' && settled.value) void storeIds(this.#host);
    };
    if (!rolledBack) this.#host.channel.send('rollback', { session: this.#session, usesUpIds }, { settle });
    this.#ended(open);
  }

  /** The session is closing: ends a wait for the writer, and any later one. */
  stopWaiting(reason: () => ObError): void {
    this.#closedBy = reason;
    this.stopIdleTimer();
    this.#cancelWait?.(reason());
  }

  startIdleTimer(): void {
    if (!this.isOpen || this.#closedBy !== undefined) return;
    assert(this.#idleTimer === undefined, 'one idle timer');
    this.#idleTimer = this.#host.clock.after(this.#idleMs, () => {
      this.#idleTimer = undefined;
      this.end(new ObError('OBS_TENANT_TRANSACTION_IDLE', { ms: this.#idleMs }), false);
    });
  }

  stopIdleTimer(): void {
    this.#idleTimer?.cancel();
    this.#idleTimer = undefined;
  }

  #ended(transaction: Open): void {
    if (this.#open === transaction) this.#open = undefined;
    if (transaction.kind === 'write') transaction.turn.release();
  }

  #writerTurn(waitMs: number): Promise<WriterTurn> {
    return new Promise((resolve, reject) => {
      if (this.#closedBy !== undefined) throw this.#closedBy();
      this.#cancelWait = error => {
        turn.release();
        reject(error);
      };
      const grant = () => {
        this.#cancelWait = undefined;
        resolve({ release: () => turn.release() });
      };
      const turn: WriterTurn = this.#host.writers.exclusive(waitMs, grant, reject);
    });
  }
}

/** An empty write stores the ids that a rollback has used up, so that they outlast this leader. */
async function storeIds(host: TransactionHost): Promise<void> {
  let session: EngineSession | undefined;
  try {
    session = host.openSession({ internal: true });
    await session.begin('write');
    await session.commit();
  } catch (error) {
    // The next write stores them, or reports what keeps it from that.
    if (!isObError(error)) throw error;
  } finally {
    await session?.close();
  }
}

const savepointWords: ReadonlySet<string> = new Set(['SAVEPOINT', 'RELEASE', 'ROLLBACK']);

/**
 * A transaction that waited for the standby while holding the writer would have each round trip to itself.
 * With provisional reads, its row counts, rows and errors therefore do not wait. A savepoint shows no data.
 */
function skipsStandby(
  open: Writing,
  { sql }: Statement,
  settled: Settled<StatementResult | null>,
  allowsReads: boolean,
): boolean {
  const isAnswer = settled.kind === 'answer';
  if (isAnswer && savepointWords.has(firstWord(sql))) return true;
  const skips = allowsReads && (isAnswer || !settled.transactionEnded);
  open.isUnconfirmed ||= skips;
  return skips;
}

/** Only these can add a foreign key. */
const definingWords: ReadonlySet<string> = new Set(['CREATE', 'ALTER']);

const endedBy = (reason: ObError): ObError =>
  new ObError('OBS_TENANT_TRANSACTION_ENDED', { why: reason.message }, reason);

const expired = (): ObError =>
  new ObError('OBS_TENANT_SERIALIZATION', { why: 'its snapshot was too old to keep' });

const stateError = (wanted: string): ObError => new ObError('OBS_TENANT_TRANSACTION_STATE', { wanted });
