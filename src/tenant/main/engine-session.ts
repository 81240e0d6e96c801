/**
 * One client session of a tenant, on the main thread. Calls run in order. The session routes each statement
 * (to a reader, the shared writer or its own transaction, `engine-transaction.ts`).
 *
 * Must never send a reply before the commits it depends on are committed: every reply goes through the commit
 * pipeline.
 */
import { assert } from '../../base/assert.ts';
import { isObError, ObError } from '../../base/errors.ts';
import type {
  BeginOptions,
  ChainedRequest,
  ChainOutcome,
  CommitOutcome,
  EngineSession,
  PacketBatch,
  PacketFormat,
  RowBatch,
  RowStream,
  SessionOptions,
  StatementDescription,
  StatementRequest,
  StatementResult,
  WholeTransaction,
} from '../engine.ts';
import { EngineTransaction, type TransactionHost } from './engine-transaction.ts';
import { ask, askAgain } from './gated-requests.ts';
import { sharedWorkerMsMax } from '../isolation/interrupt-check.ts';
import { textBytesPerMs } from '../isolation/limits.ts';
import { StatementLimit } from '../isolation/statement-limit.ts';
import { heldResultBytesMax, streamFromBytes } from '../limits.ts';
import type { LongRead, LongReadOrder, LongReadResult, SeenWal } from './long-reads.ts';
import { type AnswerTaker, ignored, PendingAnswer, UndoneAnswer } from './pending-answer.ts';
import { startsAsRead } from '../statement-guard.ts';
import type { SessionHandle, Statement } from '../worker-messages.ts';

export interface SessionHost extends TransactionHost {
  readonly tenant: string;
  readonly damage: ObError | null;
  beginCall(isClient: boolean): void;
  forget(session: TenantSession): void;
  /** Throws OBS_TENANT_OVERLOADED. */
  startLongRead(order: Order, limitMs: number): LongRead;
  /**
   * Resolves when the tenant's long statements delay no other tenant. `canMove` means that the caller has no
   * open transaction.
   */
  isolate(canMove: boolean): Promise<void>;
  readonly undone: UndoCount;
  /** The newest commit in a process's snapshot. Undefined if only the worker can tell. */
  sequenceOf(seen: SeenWal): number | undefined;
}

/** Counts undos and lost workers. `begun` is ahead of `ended` until the database is in order again. */
export interface UndoCount {
  readonly begun: number;
  readonly ended: number;
}

/** A result that is being streamed, with the reason to stop it. */
interface OpenStream {
  /** Undefined while its cursor opens. */
  readonly heldAs: string | undefined;
  interruption?: Error;
}

type Order = Omit<LongReadOrder, 'path'>;
type Run = () => Promise<StatementResult>;

export class TenantSession implements EngineSession {
  readonly #host: SessionHost;
  readonly #handle: SessionHandle;
  readonly #internal: boolean;
  readonly #weak: boolean;
  readonly #pragmas: SessionOptions['pragmas'];
  readonly #transaction: EngineTransaction;
  readonly #limit: StatementLimit;
  #foreignKeys = true;
  #busy = false;
  readonly #waiting: (() => void)[] = [];
  #cancelWait: ((error: ObError) => void) | undefined;
  #longRead: LongRead | undefined;
  #stream: OpenStream | undefined;
  #lockWaitMs: number | undefined;
  #closed = false;

  constructor(host: SessionHost, handle: SessionHandle, options: SessionOptions) {
    this.#host = host;
    this.#handle = handle;
    this.#internal = options.internal ?? false;
    this.#transaction = new EngineTransaction(host, handle, options);
    this.#limit = new StatementLimit(host.clock);
    this.#weak = options.weak ?? false;
    this.#pragmas = options.pragmas;
  }

  get inTransaction(): boolean {
    return this.#transaction.isOpen;
  }

  get writes(): boolean {
    return this.#transaction.writes;
  }

  execute(request: StatementRequest): Promise<StatementResult> {
    const { sql, limitMs, streamedRowsMax, weak = this.#weak } = request;
    const statement = this.#statementOf(request);
    const readOnly = request.readOnly === true;
    this.#lockWaitMs = request.lockWaitMs;
    const isLarge = sql.length >= textBytesPerMs * sharedWorkerMsMax(this.inTransaction);
    if (this.#isFree && !isLarge && !readOnly && !startsAsRead(sql))
      return this.#writeNow(statement, request.timeoutMs);
    const run: Run = () => {
      if (this.inTransaction)
        return this.#transaction.step(statement, this.#claimOf(weak), this.#limit, request);
      return readOnly || startsAsRead(sql)
        ? this.#read(statement, weak, readOnly, limitMs)
        : this.#write(statement);
    };
    return this.#inOrder(async () => {
      const { inTransaction } = this;
      this.#limit.begin(sql, request.timeoutMs);
      try {
        return this.#streamed(await (isLarge ? this.#runIsolated(run) : run()));
      } catch (failure) {
        return this.#afterFailure(failure, inTransaction, run).then(
          result => this.#streamed(result),
          (error: unknown) => {
            if (streamedRowsMax === undefined || !needsCursor(error)) throw error;
            this.#transaction.throwNotice();
            return this.#openCursor({ ...statement, rowsMax: streamedRowsMax }, weak, inTransaction);
          },
        );
      }
    });
  }

  #statementOf(request: StatementRequest): Statement {
    const { sql, parameters, rowsMax, requestId, plannedFor, internal = this.#internal } = request;
    const bytesMax = request.streamedRowsMax === undefined ? undefined : streamFromBytes;
    return {
      sql,
      parameters,
      rowsMax,
      internal,
      bytesMax,
      requestId,
      pragmas: this.#pragmas?.(),
      plannedFor,
    };
  }

  executeChain(requests: readonly ChainedRequest[], bytesMax: number): Promise<ChainOutcome> {
    return this.#inOrder(async () => {
      const [claim, results] = [this.#claimOf(false), [] as StatementResult[]];
      const statements = requests.map(request => this.#statementOf(request));
      // One limit serves them all, since a statement that runs long is the chain's last.
      this.#limit.begin(requests[0]?.sql ?? '', requests[0]?.timeoutMs);
      const steps = this.#transaction.chain(statements, bytesMax, claim, this.#limit);
      const ended = Promise.allSettled(steps);
      try {
        for (const [index, statement] of statements.entries()) {
          this.#limit.sql = statement.sql;
          const again: Run = () => this.#transaction.step(statement, claim, this.#limit, statement);
          const result = await steps[index]?.catch(error => this.#afterFailure(error, true, again));
          if (result === null || result === undefined) break;
          results.push(result);
          requests[index + 1]?.onTurn?.();
        }
        return { results };
      } catch (failure) {
        return needsCursor(failure) && this.inTransaction ? { results } : { results, failure };
      } finally {
        await ended;
      }
    });
  }

  /** A statement that was too long for a shared worker has changed nothing, and runs again. */
  async #afterFailure(error: unknown, inTransaction: boolean, run: Run): Promise<StatementResult> {
    for (let failure = error; ;) {
      if (isObError(failure, 'OBS_SQL_INTERRUPTED')) this.#throwIfEnded();
      if (!isObError(failure, 'OBS_TENANT_STATEMENT_LONG')) throw failure;
      this.#throwIfEnded();
      if (inTransaction !== this.inTransaction)
        throw new ObError('OBS_TENANT_TRANSACTION_ENDED', { why: failure.message });
      try {
        return await this.#runIsolated(run);
      } catch (next) {
        failure = next;
      }
    }
  }

  async #runIsolated(run: Run): Promise<StatementResult> {
    await this.#host.isolate(!this.inTransaction);
    this.#host.refuseAll();
    this.#throwIfEnded();
    return run();
  }

  #throwIfEnded(): void {
    this.#transaction.throwNotice();
    if (this.#limit.reason !== undefined) throw this.#limit.reason;
  }

  executeWhole(transaction: WholeTransaction): Promise<readonly StatementResult[] | undefined> {
    const [internal, pragmas] = [this.#internal, this.#pragmas?.()];
    const statements = transaction.statements.map(
      ({ sql, parameters, rowsMax, plannedFor }): Statement => ({
        sql,
        parameters,
        rowsMax,
        internal,
        pragmas,
        plannedFor,
      }),
    );
    return this.#inOrder(() => this.#transaction.runWhole(statements, transaction, this.#foreignKeys));
  }

  describe(sql: string): Promise<StatementDescription> {
    return this.#inOrder(() => this.#describe(sql));
  }

  async #describe(sql: string): Promise<StatementDescription> {
    const internal = this.#internal;
    const request = { session: this.#handle, sql, internal, mayDivert: !this.inTransaction };
    const answer = await askAgain(this.#host, 'describe', request, undefined);
    if (!('kind' in answer)) return answer;
    const order = { sql, parameters: [], rowsMax: 0, internal, describes: true };
    return (await this.#readDiverted(order, true, undefined))?.description ?? this.#describe(sql);
  }

  begin(kind: 'read' | 'write', options: BeginOptions = {}): Promise<void> {
    const transaction = this.#transaction;
    return this.#inOrder(() =>
      kind === 'read'
        ? transaction.beginRead(options, this.#claimOf(options.current !== true))
        : transaction.beginWrite(options, this.#foreignKeys),
    );
  }

  commit(outcome?: CommitOutcome): Promise<void> {
    return this.#inOrder(() => {
      this.#limit.begin('COMMIT', undefined);
      return this.#transaction.commit(this.#limit, outcome);
    });
  }

  rollback(): Promise<void> {
    return this.#inOrder(() => this.#transaction.rollback(true));
  }

  get owesNotice(): boolean {
    return this.#transaction.owesNotice;
  }

  takeNotice(): ObError | undefined {
    return this.#transaction.takeNotice();
  }

  setForeignKeys(on: boolean, restarts = false): Promise<void> {
    return this.#inOrder(async () => {
      if (restarts) this.#transaction.restart(on);
      this.#foreignKeys = on;
    });
  }

  /** Ends the running statement if it is a long one, and has interrupt checks. */
  interruptStatement(reason: Error): void {
    this.#limit.interrupt(reason);
  }

  interrupt(reason: Error): void {
    this.interruptStatement(reason);
    this.#longRead?.cancel(reason);
    if (this.#stream !== undefined) this.#stream.interruption = reason;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    // An error is costly to create, and most sessions close with no call to receive one.
    this.#transaction.stopWaiting(() => this.#closedError());
    if (this.#busy) {
      this.#cancelWait?.(this.#closedError());
      this.interrupt(this.#closedError());
      // The running call finishes first; its own caller receives any failure.
      await new Promise<void>(resolve => this.#waiting.push(resolve));
    }
    this.#closeStream();
    if (this.inTransaction) await this.#transaction.rollback().catch(() => undefined);
    this.#host.forget(this);
  }

  /**
   * Ends the session's transaction because of a limit, a drain or an undo. The client's next call gets
   * `notice`. `rolledBack`: the worker has ended it already.
   */
  endTransaction(notice: ObError, rolledBack: boolean): void {
    if (this.inTransaction) this.interruptStatement(notice);
    this.#transaction.end(notice, rolledBack);
  }

  #inOrder<Result>(call: () => Promise<Result>): Promise<Result> {
    if (this.#closed) return Promise.reject(this.#closedError());
    if (!this.#busy) return this.#run(call);
    return new Promise((resolve, reject) => {
      this.#waiting.push(() => {
        this.#run(call).then(resolve, reject);
      });
    });
  }

  async #run<Result>(call: () => Promise<Result>): Promise<Result> {
    this.#busy = true;
    try {
      this.#transaction.stopIdleTimer();
      this.#host.beginCall(!this.#internal);
      this.#transaction.throwNotice();
      return await call();
    } catch (error) {
      this.#transaction.dropNoticeAfter(error);
      throw error;
    } finally {
      this.#ran();
    }
  }

  #ran(): void {
    this.#limit.end();
    this.#transaction.startIdleTimer();
    const next = this.#waiting.shift();
    if (next === undefined) this.#busy = false;
    else queueMicrotask(next);
  }

  get #isFree(): boolean {
    return !this.#busy && !this.#closed && !this.inTransaction && !this.owesNotice;
  }

  /** A leader's reply must be current unless the read is weak. */
  #claimOf(weak: boolean): number | undefined {
    return weak ? undefined : this.#host.term();
  }

  async #read(
    statement: Statement,
    weak: boolean,
    readOnly: boolean,
    limitMs: number | undefined,
  ): Promise<StatementResult> {
    const mayLeave = limitMs !== undefined;
    const result = await askAgain(
      this.#host,
      'read',
      { statement, mayLeave },
      this.#claimOf(weak),
      this.#limit,
    );
    if (result.kind === 'needs-writer' && readOnly) throw new ObError('OBS_TENANT_READ_TRANSACTION');
    if (result.kind === 'needs-writer') return this.#write(statement);
    if (result.kind === 'diverted')
      return (
        (await this.#readDiverted(statement, weak, limitMs))?.result ??
        this.#read(statement, weak, readOnly, limitMs)
      );
    if (result.kind !== 'runs-long') return result;
    assert(mayLeave, 'a read leaves its worker if it may');
    return (await this.#readLong({ ...statement, bytesMax: undefined }, weak, limitMs)).result;
  }

  /** Runs a read beside a long write. If a process cannot, it waits for the worker and returns undefined. */
  async #readDiverted(
    order: Order,
    weak: boolean,
    limitMs: number | undefined,
  ): Promise<LongReadResult | undefined> {
    const host = this.#host;
    try {
      if (host.damage === null) return await this.#readLong(order, weak, limitMs ?? host.limits.lockWaitMs);
    } catch (error) {
      const isUnlimited = limitMs === undefined && isObError(error, 'OBS_SQL_TIMEOUT');
      if (!isUnlimited && !(isObError(error) && needsWorker.has(error.code))) throw error;
    }
    await host.channel.ask('barrier', {});
    host.refuseAll();
    return undefined;
  }

  /** Runs a query again whose result was too large for its worker to hold. */
  async #openCursor(statement: Statement, weak: boolean, inTransaction: boolean): Promise<StatementResult> {
    this.#closeStream();
    const stream = (this.#stream = { heldAs: undefined });
    try {
      const request = { session: this.#handle, statement, inTransaction };
      const result = await ask(this.#host, 'openCursor', request, this.#claimOf(weak));
      if (result.heldAs === undefined) this.#closeStream();
      return this.#streamed(result, stream);
    } catch (error) {
      this.#closeStream();
      throw error instanceof UndoneAnswer ? error.reason : error;
    }
  }

  /**
   * Gives a held result its stream. Its answer has passed the commit pipeline. That proves the snapshot
   * committed, so the batches wait for nothing.
   */
  #streamed(answer: StatementResult, opened?: OpenStream): StatementResult {
    if (answer.kind !== 'rows' || answer.heldAs === undefined) return answer;
    const { heldAs, ...result } = answer;
    // The caller of a read that was killed never gets its stream.
    if (opened === undefined) this.#closeStream();
    const stream: OpenStream = (this.#stream = { ...opened, heldAs });
    const fetch = (format?: PacketFormat): Promise<RowBatch | PacketBatch> =>
      this.#inOrder(() => {
        if (stream.interruption !== undefined) throw stream.interruption;
        return this.#host.channel.ask('fetch', { heldAs, format });
      });
    const rest: RowStream = {
      next: () => fetch() as Promise<RowBatch>,
      nextPackets: format => fetch(format) as Promise<PacketBatch>,
      close: () => this.#closeStream(),
    };
    return { ...result, rest };
  }

  #closeStream(): void {
    if (this.#stream === undefined) return;
    const { heldAs } = this.#stream;
    this.#stream = undefined;
    this.#host.channel.send('closeCursor', { session: this.#handle, heldAs }, ignored);
  }

  /**
   * A read in a separate process may see uncommitted changes. Its result is sent once the log has committed
   * everything that it saw, and only if no undo happened while it ran.
   */
  async #readLong(order: Order, weak: boolean, limitMs: number): Promise<LongReadResult> {
    const host = this.#host;
    for (;;) {
      const claim = this.#claimOf(weak);
      const { begun, ended } = host.undone;
      if (begun === ended) {
        this.#longRead = host.startLongRead(order, limitMs);
        if (this.#closed) this.#longRead.cancel(this.#closedError());
        const outcome = await this.#longRead.answer.then(
          result => ({ result }),
          (error: unknown) => ({ error }),
        );
        this.#longRead = undefined;
        // The worker reports a rewind of its own only afterwards, and before it answers a barrier.
        if ('error' in outcome && mayBeRewound(outcome.error)) await host.channel.ask('barrier', {});
        if (host.undone.begun === begun) {
          if ('error' in outcome) throw outcome.error;
          if ((await this.#isKept(claim, outcome.result.seen)) && host.undone.begun === begun)
            return outcome.result;
        }
      } else await host.channel.ask('barrier', { opens: true });
      host.refuseAll();
    }
  }

  /** Resolves when the log has committed all that a process has seen, or with false if some was undone. */
  async #isKept(claim: number | undefined, seen: SeenWal | undefined): Promise<boolean> {
    const host = this.#host;
    const sequence = seen && host.sequenceOf(seen);
    try {
      if (sequence === undefined) await ask(host, 'barrier', {}, claim);
      else {
        const { promise, ...taker } = Promise.withResolvers<null>();
        new PendingAnswer(host, 'barrier', claim, taker).settle({ kind: 'answer', sequence, value: null });
        await promise;
      }
      return true;
    } catch (error) {
      if (error instanceof UndoneAnswer) return false;
      throw error;
    }
  }

  /** The fast path for a write on a free session. It does what `#run` does, with fewer promises. */
  #writeNow(statement: Statement, timeoutMs: number | undefined): Promise<StatementResult> {
    return new Promise((resolve, reject) => {
      this.#host.beginCall(!this.#internal);
      this.#host.refuseWrites();
      this.#busy = true;
      this.#limit.begin(statement.sql, timeoutMs);
      this.#startWrite(statement, {
        resolve: result => {
          this.#ran();
          resolve(result);
        },
        reject: error => {
          this.#afterFailure(error, false, () => this.#write(statement))
            .finally(() => this.#ran())
            .then(resolve, reject);
        },
      });
    });
  }

  #write(statement: Statement): Promise<StatementResult> {
    this.#host.refuseWrites();
    return new Promise((resolve, reject) => this.#startWrite(statement, { resolve, reject }));
  }

  #startWrite(statement: Statement, taker: AnswerTaker<StatementResult>): void {
    const { writers, limits } = this.#host;
    if (writers.isOpen) {
      this.#sendWrite(statement, taker);
      return;
    }
    let waiting = true;
    let abandoned = false;
    const grant = () => {
      waiting = false;
      this.#cancelWait = undefined;
      if (!abandoned) this.#sendWrite(statement, taker);
    };
    const refuse = (error: ObError) => {
      waiting = false;
      this.#cancelWait = undefined;
      if (!abandoned) taker.reject(error);
    };
    writers.shared(this.#lockWaitMs ?? limits.lockWaitMs, grant, refuse);
    if (waiting) {
      this.#waitOr(error => {
        abandoned = true;
        taker.reject(error);
      });
    }
  }

  #sendWrite(statement: Statement, taker: AnswerTaker<StatementResult>): void {
    const pending = new PendingAnswer(this.#host, 'write', this.#claimOf(false), taker, this.#limit);
    this.#host.channel.send('write', { statement, foreignKeys: this.#foreignKeys }, pending);
  }

  /** Registers `cancel`, which ends a wait for the writer when the session closes. */
  #waitOr(cancel: (error: ObError) => void): void {
    if (this.#closed) cancel(this.#closedError());
    else this.#cancelWait = cancel;
  }

  #closedError(): ObError {
    return new ObError('OBS_TENANT_SESSION_CLOSED', { tenant: this.#host.tenant });
  }
}

/** The failures of a diverted read that it would not have in its worker. */
const needsWorker: ReadonlySet<string> = new Set([
  'OBS_TENANT_OVERLOADED',
  'OBS_TENANT_READ_TRANSACTION',
  'OBS_SQL_READ_LOST',
]);

/** True for the errors of a reader whose WAL frames were removed or replaced. */
const mayBeRewound = (error: unknown): boolean =>
  isObError(error, 'OBS_SQL_IO') || isObError(error, 'OBS_SQL_CORRUPT');

const needsCursor = (error: unknown): boolean =>
  isObError(error, 'OBS_SQL_RESULT_TOO_LARGE') &&
  error.details['unit'] === 'bytes' &&
  Number(error.details['max']) >= streamFromBytes &&
  Number(error.details['max']) <= heldResultBytesMax;
