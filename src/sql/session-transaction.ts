/**
 * Drives `transaction-core.ts` on a client's engine session, and takes the table lock. Every call of the
 * engine in a transaction passes here, so the core learns of each transaction that the engine has ended.
 */
import { isObError, ObError } from '../base/errors.ts';
import { status } from '../mysql/wire-constants.ts';
import type {
  ChainedRequest,
  ChainOutcome,
  EngineSession,
  StatementRequest,
  StatementResult,
} from '../tenant/engine.ts';
import { firstWord, mayNameTable, mayVary } from '../tenant/statement-guard.ts';
import { plainRunner } from './identified-command.ts';
import { isolationVariable } from './isolation.ts';
import { PendingSavepoints } from './pending-savepoints.ts';
import type { EnginePlan, TransactionPlan } from './plan.ts';
import { RunningRead, takesWriter } from './running-read.ts';
import type { SessionHost } from './session-host.ts';
import type { SessionState } from './session-state.ts';
import type { TableLock } from './table-lock.ts';
import type { SchemaView } from './table-shapes.ts';
import { type BeginRequest, type Effect, type Input, TransactionCore } from './transaction-core.ts';

/**
 * What a statement that failed had done by then. It may have committed the open transaction, and with AND
 * CHAIN owe the next one; an administrative statement may have done anything. The reader resets this.
 */
export type Progress = 'none' | 'committed' | 'owes-read-only' | 'owes-read-write' | 'unknown';

type EngineCall<Result> = (engine: EngineSession) => Promise<Result>;

/** False for statements such as `SELECT 1`, with which drivers and pools check a connection. */
export const usesData = (plan: EnginePlan): boolean =>
  takesWriter(plan) || mayNameTable(plan.sql) || firstWord(plan.sql) === 'PRAGMA';

export class SessionTransaction {
  readonly #host: SessionHost;
  readonly #state: SessionState;
  readonly #tables: TableLock;
  readonly #core = new TransactionCore();
  readonly #savepoints = new PendingSavepoints();
  readonly engine: EngineSession;
  readonly reading = new RunningRead();
  progress: Progress = 'none';

  constructor(host: SessionHost, state: SessionState, tables: TableLock) {
    this.#host = host;
    this.#state = state;
    this.#tables = tables;
    this.engine = this.openEngine(() => state.settings.pragmas);
  }

  /** A transaction is open as far as the client knows. */
  get isOpen(): boolean {
    return this.#core.isOpen;
  }

  /** It was rolled back, and the client has not ended it. */
  get isRolledBack(): boolean {
    return this.#core.isRolledBack;
  }

  get statusFlags(): number {
    if (!this.isOpen) return 0;
    return status.inTransaction | (this.isReadOnly ? status.inReadOnlyTransaction : 0);
  }

  /** A transaction is open of which another server need only know that. */
  get isMovable(): boolean {
    return this.#core.readsCommitted && this.#savepoints.isEmpty;
  }

  get isReadOnly(): boolean {
    return this.#core.terms.isReadOnly;
  }

  /** A read-only transaction has its snapshot. */
  get isReading(): boolean {
    return this.#core.phase === 'reading';
  }

  get isOptimistic(): boolean {
    return this.#core.terms.isOptimistic && this.#core.isInEngine;
  }

  get schemaView(): SchemaView {
    if (!this.engine.inTransaction) return 'current';
    if (this.#core.changesSchema) return 'uncommitted';
    return this.#core.phase === 'writing' ? 'current' : 'snapshot';
  }

  get lockWaitMs(): number {
    return this.#state.settings.lockWaitMs ?? this.#host.limits.lockWaitMs;
  }

  openEngine(pragmas = (): number => 0): EngineSession {
    const { idleInTransactionMs } = this.#host.limits;
    const { tenant, purpose } = this.#state.owner;
    const session = tenant.engine.openSession({ idleInTransactionMs, pragmas, usesUpIds: !purpose });
    return this.#host.observer?.session(session, tenant.name) ?? session;
  }

  /**
   * Whether the client has forbidden writes. `commitsFirst` means that the statement would end the open
   * transaction and run in its own.
   */
  forbidsWrites(commitsFirst: boolean): boolean {
    const { settings } = this.#state;
    if (settings.queryOnly) return true;
    if (!this.isOpen) return settings.readOnly;
    return this.#core.terms.forbidsWrites || (commitsFirst && settings.readOnly);
  }

  /**
   * A proxy holds a refused write until some site can acknowledge it. A write that had already run would have
   * an unknown outcome.
   */
  mustHaveLease(): void {
    const { purpose, tenant } = this.#state.owner;
    if (purpose !== 'primary' || tenant.lacksLease?.() !== true) return;
    const why = 'its site has no lease for automatic failover';
    throw new ObError('OBS_TENANT_WRITES_REFUSED', { tenant: tenant.name, why });
  }

  async run(plan: TransactionPlan): Promise<void> {
    if (plan.kind === 'commit' || plan.kind === 'rollback') return this.#finish(plan.kind, plan.chain);
    const wasLocked = this.#tables.isHeld || this.#core.terms.locksTables;
    if (plan.kind === 'unlock' && !wasLocked) return;
    try {
      await this.end(plan.kind === 'begin' ? 'replace' : 'commit');
      this.progress = 'committed';
    } finally {
      this.#tables.release();
    }
    if (plan.kind === 'begin') await this.#begin(plan);
    if (plan.kind === 'lock-tables') await this.#lockTables();
  }

  /** MySQL's implicit commit. */
  async commitOpen(): Promise<void> {
    if (!this.#holdsReadLock) await this.end('commit');
    this.progress = 'committed';
  }

  /** A COMMIT that a deferred foreign key refuses leaves the transaction open, as in SQLite. */
  async end(how: 'commit' | 'rollback' | 'replace'): Promise<void> {
    if (!this.isOpen) return;
    const left = this.reading.takeLeft();
    this.#followEngine(left === undefined ? undefined : await left);
    const effect = this.#step({ kind: 'end', how });
    if (effect === 'none') return;
    const commit: EngineCall<void> = engine => this.#state.runner.commit(engine);
    try {
      if (effect === 'rollback') await this.engine.rollback();
      else if (this.#writesOptimistically) await this.#behindGate(commit);
      else await commit(this.engine);
    } catch (error) {
      if (isObError(error, 'OBS_TENANT_SERIALIZATION')) this.#step({ kind: 'conflicted' });
      // An optimistic one ends whatever the outcome, also if it has waited too long for a table lock.
      if (isObError(error, 'OBS_TENANT_LOCK_WAIT') && this.engine.inTransaction) await this.engine.rollback();
      throw error;
    } finally {
      // The engine may have ended the transaction just after it refused the COMMIT.
      const cause = this.engine.takeNotice();
      if (cause !== undefined) this.#step({ kind: 'lost', cause });
      else if (!this.engine.inTransaction) this.#step({ kind: 'ended' });
    }
  }

  /** Continues a movable transaction of another server. */
  resume(): void {
    const { optimistic } = this.#state.settings;
    const settings = { level: 'READ-COMMITTED', readOnly: false, optimistic } as const;
    this.#step({ kind: 'begin', request: { readOnly: false }, settings, isWritable: true });
  }

  /** A transaction that begins now could run whole. Throws what BEGIN would throw. */
  async admitsWhole(): Promise<boolean> {
    const { settings, owner } = this.#state;
    // Some drivers escape values differently from their first OK packet on.
    const isSettled = this.#state.clientName === owner.clientName;
    const isFree = !this.isOpen && !this.#tables.isHeld;
    if (!isFree || !isSettled || settings.weakReads || this.forbidsWrites(false)) return false;
    await owner.tenant.admit();
    return owner.purpose !== 'replica' && owner.tenant.writable() && owner.tenant.lacksLease?.() !== true;
  }

  /** Shows a transaction that ran as one batch as open while `answer` responds to it up to the COMMIT. */
  showWhole(answer: () => void): void {
    this.resume();
    try {
      answer();
    } finally {
      this.#step({ kind: 'ended' });
      this.#state.settings.dropNextTransaction();
    }
  }

  /** The plan runs in no transaction of the engine, and neither begins nor ends one. */
  runsAlone(plan: EnginePlan, mayBeOld: boolean): boolean {
    if (this.#core.readsCommitted) return !takesWriter(plan);
    if (this.isOpen || plan.class === 'ddl' || plan.class === 'savepoint') return false;
    return !this.#beginsAt(plan, mayBeOld);
  }

  /** Commits, begins or upgrades the transaction as the plan needs. False: the engine need not run it. */
  async prepareFor(plan: EnginePlan, mayBeOld: boolean): Promise<boolean> {
    const core = this.#core;
    // A schema change does not join a transaction that only a read has begun.
    const hasOnlyRead = core.terms.beganAtRead && core.lacksWriter && this.#savepoints.isEmpty;
    const joins = plan.transactional === true && this.isOpen && !hasOnlyRead;
    if (joins) this.#step({ kind: 'changed-schema' });
    else if (plan.class === 'ddl') await this.commitOpen();
    else if (!this.isOpen && plan.savepointWanted !== undefined) {
      // The transaction may have been ended for the client: OK would let it go on, and commit the rest alone.
      throw new ObError('OBS_SQL_NO_SUCH_SAVEPOINT', { name: plan.savepointWanted });
    } else if (!this.isOpen && this.#beginsAt(plan, mayBeOld)) {
      await this.#begin({ readOnly: false, atRead: !takesWriter(plan) });
    }
    if (plan.class === 'savepoint' && !this.isOpen) {
      // MySQL ignores it. In SQLite it starts a transaction, so the client would expect atomic writes next.
      if (this.#state.settings.dialect !== 'sqlite') return false;
      throw new ObError('OBS_SQL_NOT_SUPPORTED', {
        what: 'SAVEPOINT outside a transaction; run BEGIN first',
      });
    }
    this.#followEngine();
    // A snapshot holds no lock.
    if (plan.locking === true && plan.sharesLock !== true && this.isReading)
      throw new ObError(core.terms.askedToRead ? 'OBS_TENANT_READ_TRANSACTION' : 'OBS_TENANT_READ_ONLY', {
        tenant: this.#state.tenant,
      });
    if (!core.lacksWriter) return true;
    if (plan.class === 'savepoint' && this.#savepoints.run(plan)) return false;
    await this.#perform(this.#step({ kind: 'statement', use: this.#useOf(plan) }));
    return true;
  }

  /** Like `prepareFor`, for a statement whose plans happen together. True: it has begun a transaction. */
  async prepareForAll(plans: readonly EnginePlan[]): Promise<boolean> {
    const begins = !this.isOpen && (plans.length > 1 || (!this.#state.autocommit && plans.some(takesWriter)));
    if (begins) await this.#begin({ readOnly: false, immediate: true });
    for (const plan of plans) await this.#perform(this.#step({ kind: 'statement', use: this.#useOf(plan) }));
    return begins;
  }

  /** Runs one plan in the engine. */
  execute(plan: EnginePlan, request: StatementRequest): Promise<StatementResult> {
    if (takesWriter(plan) && !this.isOpen) this.mustHaveLease();
    if (takesWriter(plan)) this.#step({ kind: 'wrote' });
    const run: EngineCall<StatementResult> = engine => {
      const running = this.#state.runner.execute(engine, request);
      return takesWriter(plan) ? running : this.reading.answer(running);
    };
    if (!usesData(plan)) return this.aside(run);
    // A transaction that has its snapshot or the writer is not held up by a table lock.
    const waits = this.#core.isInEngine ? this.#writesOptimistically : request.weak !== true;
    return this.#call(waits || this.#tables.isHeld ? () => this.#behindGate(run) : run);
  }

  /** Nothing stands between a further write and the engine. */
  get takesChain(): boolean {
    const { phase, terms } = this.#core;
    return phase === 'writing' && !terms.isOptimistic && this.#state.runner === plainRunner;
  }

  /** Like `execute` for each of these writes. Requires `takesChain`. */
  async executeChain(requests: readonly ChainedRequest[], bytesMax: number): Promise<ChainOutcome> {
    this.#step({ kind: 'wrote' });
    let results: ChainOutcome['results'] = [];
    try {
      await this.#state.owner.tenant.admit();
      await this.#call(async engine => {
        const outcome = await engine.executeChain?.(requests, bytesMax);
        results = outcome?.results ?? [];
        if (outcome?.failure !== undefined) throw outcome.failure;
      });
      return { results };
    } catch (failure) {
      return { results, failure };
    }
  }

  /**
   * Runs a call that reads no rows. It never reports a lost transaction, because drivers make such calls by
   * themselves and drop their errors.
   */
  async aside<Result>(call: EngineCall<Result>): Promise<Result> {
    const left = this.reading.takeLeft();
    this.#followEngine(left === undefined ? undefined : await left);
    try {
      return await call(this.engine);
    } catch (error) {
      if (!this.#followEngine(error) || isObError(error, 'OBS_SQL_ENGINE_ENDED')) throw error;
      return call(this.engine);
    }
  }

  /** An optimistic transaction need not repeat these reads, because any change of the schema ends it. */
  async readSchema(request: StatementRequest): Promise<StatementResult> {
    if (!this.isOptimistic || this.schemaView !== 'current')
      return this.aside(engine => engine.execute(request));
    const outside = this.openEngine();
    try {
      return await outside.execute(request);
    } finally {
      await outside.close();
    }
  }

  /** Throws OBS_SQL_FOREIGN_KEYS_IN_TRANSACTION. */
  setForeignKeys(on: boolean): Promise<void> {
    return this.aside(engine =>
      engine.setForeignKeys(on, this.#step({ kind: 'foreign-keys', on }) === 'restart'),
    );
  }

  #step(input: Input): Exclude<Effect, ObError> {
    const core = this.#core;
    const { isOpen, changesSchema } = core;
    const effect = core.step(input);
    if (changesSchema && !core.changesSchema) this.#state.shapes.clear();
    if (isOpen && !core.isOpen) {
      this.#savepoints.take();
      this.#state.settings.transactionEnded();
    }
    if (typeof effect !== 'string') throw effect;
    return effect;
  }

  /** Returns true if the engine has ended the transaction since the last call. `failure` may be the cause. */
  #followEngine(failure?: unknown): boolean {
    if (!this.#core.isInEngine || this.engine.inTransaction) return false;
    const why = 'an earlier statement failed';
    const cause =
      this.engine.takeNotice() ??
      (isObError(failure) ? failure : new ObError('OBS_TENANT_TRANSACTION_ENDED', { why }));
    if (cause.code === 'OBS_TENANT_SERIALIZATION') this.#step({ kind: 'conflicted' });
    this.#step({ kind: 'lost', cause });
    return true;
  }

  /** Runs a call that needs the transaction, if one is open. */
  async #call<Result>(call: EngineCall<Result>): Promise<Result> {
    const tell = { kind: 'tell', autocommit: this.#state.autocommit } as const;
    // An abandoned read may have failed, and ended its transaction.
    const left = this.reading.takeLeft();
    this.#followEngine(left === undefined ? undefined : await left);
    if (this.#core.isRolledBack) this.#step(tell);
    try {
      return await call(this.engine);
    } catch (error) {
      if (this.#followEngine(error) && isObError(error)) this.#step(tell);
      throw error;
    } finally {
      if (this.#core.changesSchema) this.#state.shapes.clear();
    }
  }

  #behindGate<Result>(call: EngineCall<Result>): Promise<Result> {
    return this.#tables.pass(this.lockWaitMs, () => call(this.engine));
  }

  /** As in MySQL, a lock outlasts transactions. */
  get #holdsReadLock(): boolean {
    return this.#core.terms.locksTables && this.engine.inTransaction;
  }

  get #writesOptimistically(): boolean {
    return this.#core.terms.isOptimistic && this.#core.phase === 'writing';
  }

  /** With autocommit off. READ COMMITTED needs no transaction for a read. */
  #beginsAt(plan: EnginePlan, mayBeOld: boolean): boolean {
    if (this.#state.autocommit) return false;
    return takesWriter(plan) || (!mayBeOld && !this.#state.settings.isolation.startsWith('READ-'));
  }

  #useOf(plan: EnginePlan): Extract<Input, { kind: 'statement' }>['use'] {
    if (takesWriter(plan)) return 'write';
    const { sql } = plan;
    // A snapshot's comparison would miss the first, and with kept results always fail for the second.
    const isUnrepeatable = (): boolean => firstWord(sql) === 'PRAGMA' || (mayNameTable(sql) && mayVary(sql));
    if (this.#core.terms.isOptimistic && isUnrepeatable()) return 'unrepeatable';
    return mayNameTable(sql) ? 'read' : 'none';
  }

  async #begin(request: BeginRequest): Promise<void> {
    const { settings, owner } = this.#state;
    const admitted = settings.weakReads ? undefined : owner.tenant.admit();
    if (admitted !== undefined) await admitted;
    const chosen = {
      level: settings.takeIsolation(),
      readOnly: settings.takeReadOnly(),
      optimistic: settings.optimistic,
    };
    await this.#open({ kind: 'begin', request, settings: chosen, isWritable: owner.tenant.writable() });
  }

  async #open(begin: Extract<Input, { kind: 'begin' }>): Promise<void> {
    const { purpose, tenant } = this.#state.owner;
    const effect = this.#step(begin);
    const { isReadOnly, askedToRead } = this.#core.terms;
    try {
      // The proxy holds the BEGIN until the tenant accepts writes again, here or elsewhere.
      if (isReadOnly && !askedToRead && purpose === 'primary') {
        const why = 'it is not open as primary';
        throw new ObError('OBS_TENANT_WRITES_REFUSED', { tenant: tenant.name, why });
      }
      if (!askedToRead) this.mustHaveLease();
      await this.#perform(effect);
    } catch (error) {
      this.#step({ kind: 'ended' });
      throw error;
    }
  }

  async #finish(how: 'commit' | 'rollback', chains = false): Promise<void> {
    const { isOpen, terms } = this.#core;
    if (this.#holdsReadLock) return;
    try {
      await this.end(how);
    } catch (error) {
      if (how === 'rollback') this.#state.mustClose = true;
      throw error;
    }
    if (!chains) this.#state.settings.dropNextTransaction();
    else if (isOpen) {
      this.progress = terms.isReadOnly ? 'owes-read-only' : 'owes-read-write';
      this.#state.settings.assign({ scope: 'transaction', name: isolationVariable, value: terms.level });
      await this.#begin({ readOnly: terms.isReadOnly, writes: !terms.isReadOnly });
    }
  }

  #perform(effect: Exclude<Effect, ObError>): Promise<void> | undefined {
    if (effect === 'write') return this.#beginWrite(this.#core.terms.isOptimistic);
    if (effect === 'snapshot') return this.#beginSnapshot();
    return effect === 'read' ? this.#beginRead() : undefined;
  }

  async #beginRead(): Promise<void> {
    const { owner, settings } = this.#state;
    // Behind a proxy, the reads of a snapshot are not checked again.
    const current = owner.purpose !== undefined && !settings.weakReads;
    const options = { mayWantWriter: !this.#core.terms.askedToRead, current };
    await this.#call(() => this.#behindGate(engine => engine.begin('read', options)));
    this.#step({ kind: 'entered', phase: 'reading' });
  }

  async #beginSnapshot(): Promise<void> {
    const { isOptimistic, beganAtRead } = this.#core.terms;
    const options = { upgradable: true, optimistic: isOptimistic, yields: beganAtRead };
    try {
      await this.#call(() => this.#behindGate(engine => engine.begin('read', options)));
    } catch (error) {
      // No reader is free. Holding the writer keeps the data as it is too.
      if (isObError(error, 'OBS_TENANT_OVERLOADED')) return this.#beginWrite(false);
      throw error;
    }
    this.#step({ kind: 'entered', phase: 'snapshot' });
  }

  /**
   * An open transaction stays as it is if the writer cannot be had. Pending savepoints need the writer, since
   * a lock wait between them would lose the rest.
   */
  async #beginWrite(optimistic: boolean): Promise<void> {
    const admitted = this.#state.owner.tenant.admit();
    if (admitted !== undefined) await admitted;
    const options = {
      lockWaitMs: this.lockWaitMs,
      pipelined: this.#core.terms.level !== 'SERIALIZABLE',
      optimistic: optimistic && this.#savepoints.isEmpty,
    };
    await this.#call(() => this.#behindGate(engine => engine.begin('write', options)));
    this.#step({ kind: 'entered', phase: 'writing' });
    for (const sql of this.#savepoints.take()) {
      this.#step({ kind: 'wrote' });
      await this.#call(engine => engine.execute({ sql, parameters: [], rowsMax: 0 }));
    }
  }

  async #lockTables(): Promise<void> {
    const { lockWaitMs } = this;
    if (this.forbidsWrites(true)) throw new ObError('OBS_TENANT_READ_TRANSACTION');
    await this.#state.owner.tenant.admit();
    this.mustHaveLease();
    await this.#tables.lock(lockWaitMs, this.#host.limits.idleInTransactionMs, async () => {
      await this.engine.begin('write', { lockWaitMs });
      await this.engine.rollback();
    });
  }
}
