/**
 * One client session on one tenant. Runs the plans of its statements on the tenant's engine, and enforces
 * privileges. `session-transaction.ts` begins and ends its transactions. Independent of the wire protocol.
 *
 * A result is returned only after the engine has released it, so it has the engine's durability guarantee
 * (K4). Statements run one at a time; the caller must await each. The session remains usable after an error,
 * unless `mustClose` is set.
 */
import { must, unreachable } from '../base/assert.ts';
import type { Cell, Column } from '../base/cell.ts';
import { isObError, ObError, reviveError } from '../base/errors.ts';
import { backquoted } from '../base/sqlite-script.ts';
import { status } from '../mysql/wire-constants.ts';
import type { DoneResult, EngineSession, StatementRequest, StatementResult } from '../tenant/engine.ts';
import { runAlter } from './alter-runner.ts';
import { applyClause, runProcedure } from './client-statements.ts';
import { ColumnstoreQueries } from './columnstore-queries.ts';
import { withDatabaseName } from './database-names.ts';
import { executeDatabaseStatement, readDatabaseInfo } from './database-statements.ts';
import { withInternalSession } from './internal-session.ts';
import {
  encodedResultFactor,
  pieceResultBytesMax,
  translationRetriesMax,
  wholeTransactionBytesMax,
  wholeTransactionWaitShare,
} from './limits.ts';
import { loginProfile } from './login-profile.ts';
import { kill, visibleSessions } from './other-sessions.ts';
import type {
  AlterPlan,
  EnginePlan,
  LockPlan,
  Plan,
  PlanAnswer,
  Privilege,
  RowsAnswer,
  SchemaQuery,
} from './plan.ts';
import {
  awaitWholeDoubles,
  bind,
  bindTyped,
  type ClientParameters,
  unconvertedPositions,
} from './plan-parameters.ts';
import { commitsFirst, mayWrite } from './plan-writes.ts';
import { type PreparedStatement, PreparedStatements } from './prepared-statements.ts';
import { holds, mustAllow, mustHold } from './privileges.ts';
import { withReals, withTypes } from './result-types.ts';
import { areSteps, runSteps } from './write-steps.ts';
import { mayNameTable, mayVary } from '../tenant/statement-guard.ts';
import { takesWriter } from './running-read.ts';
import { assign, refuseUnusedPragma } from './session-assignments.ts';
import type { SessionHost } from './session-host.ts';
import { resetSession, type SessionParts, useSessionDefaults } from './session-items.ts';
import { SessionLocks } from './session-locks.ts';
import type { SessionSettings } from './session-settings.ts';
import { type SessionOwner, SessionState } from './session-state.ts';
import { type Progress, SessionTransaction, usesData } from './session-transaction.ts';
import { type StatementText, StatementTranslator } from './statement-translator.ts';
import { executeUserStatement } from './user-statements.ts';
import { type ClientStatement, chainedPlan, type WholeStep, wholePlans } from './whole-plans.ts';

interface DoneAnswer {
  readonly kind: 'ok';
  readonly changes: number;
  readonly lastInsertId: number | bigint;
  readonly info: string;
}

export type StatementAnswer = DoneAnswer | RowsAnswer;

const plainOk: DoneAnswer = { kind: 'ok', changes: 0, lastInsertId: 0, info: '' };

const isEngine = (plan: Plan): plan is EnginePlan => plan.kind === 'engine';

export class Session {
  readonly #host: SessionHost;
  readonly #state: SessionState;
  readonly translator: StatementTranslator;
  readonly #locks: SessionLocks;
  readonly #columnstore = new ColumnstoreQueries();
  #transaction: SessionTransaction;
  readonly parts: SessionParts;
  /** Notified when a statement begins. */
  watcher: { begin(text: string): void } | undefined;
  /** The engine session of the running `AlterPlan`. */
  #altering: EngineSession | undefined;
  /** The `schemaVersion` at which the tenant's defaults were read. */
  #defaultsVersion = 0;

  constructor(host: SessionHost, owner: SessionOwner) {
    this.#host = host;
    this.#state = new SessionState(owner, host, () => this.#transaction.isOpen);
    this.translator = new StatementTranslator(
      host.services,
      this.#state,
      this.#query,
      () => this.#transaction.schemaView,
    );
    this.#locks = new SessionLocks(owner, host.clock);
    this.#transaction = new SessionTransaction(host, this.#state, this.#locks.tables);
    this.parts = {
      state: this.#state,
      locks: this.#locks,
      translator: this.translator,
      prepared: new PreparedStatements(),
      multiStatements: false,
      transaction: () => this.#transaction,
      replaceTransaction: async () => {
        await this.#transaction.engine.close();
        this.#transaction = new SessionTransaction(host, this.#state, this.#locks.tables);
      },
      assign: assignment => assign(assignment, this.#state, this.#transaction),
    };
  }

  get owner(): SessionOwner {
    return this.#state.owner;
  }

  get schema(): string | null {
    return this.#state.schema;
  }

  get inTransaction(): boolean {
    return this.#transaction.isOpen;
  }

  get progress(): Progress {
    return this.#transaction.progress;
  }

  set progress(progress: Progress) {
    this.#transaction.progress = progress;
  }

  get warningCount(): number {
    return this.#state.warningCount;
  }

  /** The client's own wait_timeout, if it set one. */
  get idleMs(): number {
    return this.settings.idleMs ?? this.#host.limits.idleMs;
  }

  get statusFlags(): number {
    let flags = this.#transaction.statusFlags;
    if (this.#state.autocommit) flags |= status.autocommit;
    if (this.#state.noBackslashEscapes) flags |= status.noBackslashEscapes;
    return flags;
  }

  get mustClose(): boolean {
    return this.#state.mustClose;
  }

  /** A transaction is open that cannot continue on another server. */
  get isBound(): boolean {
    return this.#transaction.isOpen && !this.#transaction.isMovable;
  }

  get schemaVersion(): number {
    return this.#state.shapes.version;
  }

  get weakReads(): boolean {
    return this.#state.settings.weakReads;
  }

  get settings(): SessionSettings {
    return this.#state.settings;
  }

  /** Call at login. */
  async useTenantDefaults(): Promise<void> {
    await Promise.all([this.#readDefaults(), this.translator.useTenantDialect()]);
    await useSessionDefaults(this.parts);
  }

  async #readDefaults(): Promise<void> {
    const version = this.schemaVersion;
    this.settings.tenantDefaults = await loginProfile.defaults(this.owner.tenant.engine);
    this.#defaultsVersion = version;
  }

  awaitWholeDoubles({ text }: StatementText): Promise<void> {
    return awaitWholeDoubles(this.#state, text, this.#host.clock);
  }

  /** Runs one statement. Throws `ObError`; the error is then the session's only warning. */
  run(source: StatementText, parameters: readonly Cell[]): Promise<StatementAnswer> {
    this.watcher?.begin(source.text);
    try {
      const plans = this.translator.translate(source, parameters);
      const only = plans instanceof Promise || plans.length !== 1 ? undefined : plans[0];
      return only?.kind === 'engine'
        ? this.#runSingle(source, only, parameters)
        : this.#runPlans(source, plans, parameters);
    } catch (error) {
      this.#state.noteError(error);
      return Promise.reject(error);
    }
  }

  /** Like `run`, with the plan that the statement has kept. */
  runPrepared(
    statement: PreparedStatement,
    plan: EnginePlan,
    parameters: readonly Cell[],
  ): Promise<StatementAnswer> {
    this.watcher?.begin(statement.source.text);
    this.#state.planFor(statement.plannedFor);
    return this.#runSingle(statement.source, plan, parameters);
  }

  async #runPlans(
    source: StatementText,
    translated: readonly Plan[] | Promise<readonly Plan[]>,
    parameters: readonly Cell[],
  ): Promise<StatementAnswer> {
    try {
      const plans = await translated;
      if (this.#locks.holdsAny) await this.#mustHoldLocks(plans.at(-1));
      return await this.#runTogether(plans, parameters);
    } catch (failure) {
      return this.#afterFailure(failure, source, parameters);
    }
  }

  async #runSingle(
    source: StatementText,
    plan: EnginePlan,
    parameters: readonly Cell[],
  ): Promise<StatementAnswer> {
    try {
      if (this.#locks.holdsAny) await this.#mustHoldLocks(plan);
      this.#state.clearWarnings();
      this.#refuseIfReadOnly(plan);
      if (plan.foundRows !== undefined || !this.#transaction.runsAlone(plan, this.#mayBeOld(plan)))
        return await this.#runPlan(plan, parameters);
      // Nearly every statement runs here and promises are costly, so this is `#runEngine` with just one.
      this.#mustBeAllowed(plan);
      const request = this.#request(plan, parameters);
      const admitted = request.weak ? undefined : this.owner.tenant.admit();
      if (admitted !== undefined) await admitted;
      const tables = request.weak ? undefined : this.#locks.tables;
      const entered = tables?.enter(this.#transaction.lockWaitMs);
      if (entered !== undefined) await entered;
      try {
        if (takesWriter(plan)) this.#transaction.mustHaveLease();
        const running = this.#state.runner.execute(this.#transaction.engine, request);
        const result = await (takesWriter(plan) ? running : this.#transaction.reading.answer(running));
        return this.#executed(plan, result, parameters);
      } finally {
        tables?.leave();
      }
    } catch (failure) {
      return this.#afterFailure(failure, source, parameters);
    }
  }

  /**
   * Frameworks assume that ROLLBACK and SET succeed, and drop the error of their own `SELECT 1`. So these
   * leave the error to the next statement.
   */
  async #mustHoldLocks(plan: Plan | undefined): Promise<void> {
    const loss = plan?.kind === 'rollback' || plan?.kind === 'set' ? undefined : this.#locks.loss();
    if (loss === undefined) return;
    if (plan?.kind !== 'engine' || usesData(plan)) this.#locks.releaseAll();
    if (plan?.kind === 'commit' || plan?.kind === 'unlock') await this.#transaction.end('rollback');
    throw loss;
  }

  /** A statement that was translated for another schema has had no effect, and is translated again. */
  async #afterFailure(
    first: unknown,
    source: StatementText,
    parameters: readonly Cell[],
  ): Promise<StatementAnswer> {
    let failure = first;
    for (
      let retry = 0;
      retry < translationRetriesMax && isObError(failure, 'OBS_TENANT_SCHEMA_CHANGED');
      retry++
    ) {
      this.#state.shapes.clear();
      try {
        return await this.#runTogether(await this.translator.translate(source, parameters, []), parameters);
      } catch (next) {
        failure = next;
      }
    }
    const error = withDatabaseName(failure, this.#state.schema ?? this.#state.tenant);
    this.#state.noteError(error);
    throw error;
  }

  /**
   * Commits the statements from a BEGIN to its COMMIT at once, then calls `respond` for each, with the
   * session as it is after that statement. False: nothing has changed, and they must run one by one.
   * `bytesMax`: the room for the encoded results.
   */
  async runWhole(
    statements: readonly ClientStatement[],
    bytesMax: number,
    respond: (answer: StatementAnswer, index: number) => void,
  ): Promise<boolean> {
    const transaction = this.#transaction;
    // They wait and commit together, so the first after the BEGIN stands for all.
    this.watcher?.begin(statements[1]?.text ?? '');
    const parametersOf = (step: number) => statements[step + 1]?.parameters ?? [];
    try {
      await this.#mustHoldLocks(undefined);
      if (!(await transaction.admitsWhole())) return false;
      const requests = await wholePlans(this.translator, statements)
        .then(steps => steps?.map((step, index) => this.#stepRequest(step, parametersOf(index))))
        .catch(() => undefined);
      if (requests === undefined) return false;
      const whole = {
        statements: requests,
        bytesMax: Math.min(wholeTransactionBytesMax, Math.floor(bytesMax / encodedResultFactor)),
        waitMs: transaction.lockWaitMs * wholeTransactionWaitShare,
      };
      const results = await this.#locks.tables.pass(transaction.lockWaitMs, () =>
        this.#state.runner.executeWhole(transaction.engine, whole),
      );
      if (results === undefined) return false;
      this.#state.clearWarnings();
      transaction.showWhole(() => {
        respond(plainOk, 0);
        for (const [step, { plan }] of requests.entries()) {
          respond(this.#executed(plan, must(results[step], 'a result'), parametersOf(step)), step + 1);
          this.#state.clearWarnings();
        }
      });
      respond(plainOk, statements.length - 1);
      return true;
    } catch (error) {
      this.#state.noteError(error);
      throw error;
    }
  }

  /**
   * Runs the leading plain writes of `statements` as a chain (`EngineSession.executeChain`). Yields each
   * answer with the session as it is after that statement, and throws as `run` does. It yields nothing if the
   * first statement needs `run`. `bytesMax`: the room for the encoded results, which only the last may
   * exceed. Unless `isLast`, the next statement has run too, so the caller must not fail at that answer.
   */
  async *runChain(
    statements: AsyncIterable<ClientStatement>,
    bytesMax: number,
  ): AsyncGenerator<{ readonly answer: StatementAnswer; readonly isLast: boolean }> {
    if (!this.#transaction.takesChain || this.#locks.holdsAny || this.#transaction.forbidsWrites(false))
      return;
    const chain: { statement: ClientStatement; request: StatementRequest & WholeStep }[] = [];
    try {
      for await (const statement of statements) {
        const step = await chainedPlan(this.translator, statement);
        if (step === undefined) break;
        chain.push({ statement, request: this.#stepRequest(step, statement.parameters) });
      }
    } catch (error) {
      // `run` meets that error again, after the statements before it.
      if (!isObError(error)) throw error;
    }
    if (chain[0] === undefined || !this.#transaction.takesChain) return;
    this.watcher?.begin(chain[0].statement.text);
    const room = Math.min(pieceResultBytesMax, bytesMax / encodedResultFactor);
    const { results, failure } = await this.#transaction.executeChain(
      chain.map(({ statement, request }) => ({
        ...request,
        onTurn: () => this.watcher?.begin(statement.text),
      })),
      room,
    );
    for (const [index, { statement, request }] of chain.entries()) {
      const result = results[index];
      if (result === undefined && failure === undefined) return;
      this.#state.clearWarnings();
      const { parameters } = statement;
      if (result === undefined)
        return yield { answer: await this.#afterFailure(failure, statement, parameters), isLast: true };
      const isLast = index === results.length - 1 && failure === undefined;
      yield { answer: this.#executed(request.plan, result, parameters), isLast };
    }
  }

  #stepRequest({ plan, plannedFor }: WholeStep, parameters: readonly Cell[]): StatementRequest & WholeStep {
    this.#mustBeAllowed(plan);
    return { plan, ...this.#request(plan, parameters), plannedFor };
  }

  /** Runs SQL_CALC_FOUND_ROWS. The count runs first, as a streamed result keeps the engine session busy. */
  async #runCounted(
    plan: EnginePlan,
    count: EnginePlan,
    parameters: readonly Cell[],
  ): Promise<StatementAnswer> {
    const [found] = await this.#firstRow(count, parameters);
    this.#state.hasBegun = false;
    const answer = await this.#runEngine(plan, parameters);
    this.#state.foundRows = Number(found);
    return answer;
  }

  async #runLock(plan: LockPlan, parameters: readonly Cell[]): Promise<StatementAnswer> {
    this.#mustHold('SELECT');
    const { tenant, purpose } = this.owner;
    // A lock on a replica or a standby would exclude none of the primary's clients.
    if (purpose === 'replica') throw new ObError('OBS_TENANT_READ_ONLY', { tenant: tenant.name });
    await tenant.admit();
    if (plan.calls.some(({ action }) => action === 'get_lock') && !tenant.writable())
      throw new ObError('OBS_TENANT_READ_ONLY', { tenant: tenant.name });
    const [, ...args] = await this.#firstRow(plan.arguments, parameters);
    const values: Cell[] = [];
    for (const { action, argumentCount } of plan.calls)
      values.push(await this.#locks.named.call(action, args.splice(0, argumentCount)));
    return plan.result === null ? this.#answer({ kind: 'ok' }) : this.#runEngine(plan.result, values);
  }

  async #firstRow(plan: EnginePlan, parameters: readonly Cell[]): Promise<readonly Cell[]> {
    const answer = await this.#runEngine(plan, parameters);
    if (answer.kind !== 'rows') return [];
    try {
      const { rows } = answer.rest === undefined ? answer : await answer.rest.next();
      return rows[0] ?? [];
    } finally {
      answer.rest?.close();
    }
  }

  /** Columns of a plan's result, without running it. Empty where they are only known by running it. */
  async describe(plans: readonly Plan[]): Promise<readonly Column[]> {
    const failed = plans.find(plan => plan.kind === 'error');
    if (failed?.kind === 'error') throw failed.error;
    const [plan] = plans;
    if (plans.length !== 1 || plan === undefined) return [];
    if (plan.kind === 'rows') return plan.columns;
    if (plan.kind === 'lock') return this.describe(plan.result === null ? [] : [plan.result]);
    return plan.kind === 'engine'
      ? withTypes(
          (await this.#transaction.aside(engine => engine.describe(plan.sql))).columns,
          plan.resultTypes,
        )
      : [];
  }

  /** COM_INIT_DB, or the database named at login. Throws OBS_SQL_OTHER_DATABASE. */
  async useSchema(name: string): Promise<void> {
    await this.run({ text: `USE ${backquoted(name)}`, textIsBytes: false }, []);
  }

  /** Columns of a table, for COM_FIELD_LIST. */
  async columnsOf(table: string): Promise<readonly Column[]> {
    const text = `SELECT * FROM ${backquoted(table)}`;
    return this.describe(await this.translator.translate({ text, textIsBytes: false }));
  }

  /** COM_RESET_CONNECTION: rolls back and forgets, as after a new login. */
  async reset(): Promise<void> {
    this.#state.mustClose = true;
    // The sessions of libSQL streams are reused without end, and would never see a SET GLOBAL.
    if (this.#defaultsVersion !== this.schemaVersion) await this.#readDefaults();
    await resetSession(this.parts);
    this.#state.mustClose = false;
  }

  /** KILL QUERY, from another session. False: no read is under way. */
  interrupt(): boolean {
    const wasReading = this.#transaction.reading.interrupt();
    (this.#altering ?? this.#transaction.engine).interrupt(new ObError('OBS_SQL_INTERRUPTED'));
    return this.#locks.named.interrupt() || this.#columnstore.interrupt() || wasReading;
  }

  /** Rolls back what is open. Never rejects. */
  close(): Promise<void> {
    this.#locks.named.close();
    this.#locks.tables.close();
    this.#columnstore.interrupt();
    this.#altering?.interrupt(new ObError('OBS_SQL_INTERRUPTED'));
    return this.#transaction.engine.close();
  }

  /** All plans of one statement. Several engine plans happen together or not at all. */
  async #runTogether(plans: readonly Plan[], parameters: readonly Cell[]): Promise<StatementAnswer> {
    const [only] = plans;
    if (only === undefined) return plainOk;
    if (only.kind !== 'warnings') this.#state.clearWarnings();
    for (const plan of plans) this.#refuseIfReadOnly(plan);
    if (plans.length === 1) return this.#runPlan(only, parameters);
    const enginePlans = plans.filter(isEngine);
    for (const plan of enginePlans) this.#mustBeAllowed(plan);
    if (!enginePlans.some(plan => plan.class === 'ddl')) return this.#runSeveral(plans, parameters, false);
    await this.#transaction.commitOpen();
    return this.#state.shapes.change(() => this.#runSeveral(plans, parameters, true));
  }

  async #runSeveral(
    plans: readonly Plan[],
    parameters: readonly Cell[],
    ddl: boolean,
  ): Promise<StatementAnswer> {
    const enginePlans = plans.filter(isEngine);
    const begins = await this.#transaction.prepareForAll(enginePlans);
    // Without autocommit the transaction stays open behind the statement; DDL commits always.
    const ends = begins && (ddl || this.#state.autocommit);
    // A lock wait between its plans would leave the statement half done.
    const locking = this.#transaction.isOptimistic && enginePlans.length > 1 && enginePlans.some(takesWriter);
    const execute = (plan: EnginePlan) => this.#execute(locking ? { ...plan, locking } : plan, parameters);
    let answer: StatementAnswer = plainOk;
    try {
      if (areSteps(plans)) {
        const changes = await runSteps(enginePlans, execute);
        answer = this.#answer({ kind: 'ok', changes });
      } else {
        for (const plan of plans)
          answer = await (isEngine(plan) ? execute(plan) : this.#runPlan(plan, parameters));
      }
      if (ends) await this.#transaction.end('commit');
      return answer;
    } catch (error) {
      // Also after a COMMIT that was refused: the client knows of no transaction, and would never end it.
      if (ends) await this.#transaction.end('rollback');
      throw error;
    }
  }

  async #runPlan(plan: Plan, parameters: readonly Cell[]): Promise<StatementAnswer> {
    if (plan.kind !== 'engine' && plan.warnings !== undefined) this.#state.addWarnings(plan.warnings);
    switch (plan.kind) {
      case 'engine':
        return plan.foundRows === undefined
          ? this.#runEngine(plan, parameters)
          : this.#runCounted(plan, plan.foundRows, parameters);
      case 'lock-tables':
        if (!holds(this.owner.privileges, 'UPDATE') && !holds(this.owner.privileges, 'DELETE'))
          this.#mustHold('INSERT');
        return this.#transaction.run(plan).then(() => plainOk);
      case 'begin':
      case 'commit':
      case 'rollback':
      case 'unlock':
        await this.#transaction.run(plan);
        return plainOk;
      case 'set': {
        if (plan.isLastUse === true)
          for (const each of plan.assignments) refuseUnusedPragma(each, this.#state);
        const values = plan.values === undefined ? [] : await this.#firstRow(plan.values, parameters);
        for (const { column, ...assignment } of plan.assignments)
          await this.parts.assign(
            column === undefined ? assignment : { ...assignment, value: values[column] ?? null },
          );
        return plainOk;
      }
      case 'use':
        this.#state.version++;
        if (!this.#state.databases.useKnown(plan.schema))
          this.#state.databases.useOther(plan.schema, await readDatabaseInfo(this.owner.tenant.engine));
        return plainOk;
      case 'database':
        this.#state.version++;
        await this.#transaction.commitOpen();
        this.#state.tenantCollation = await executeDatabaseStatement(plan, this.#state.databases, this.owner);
        return plainOk;
      case 'alter':
        return this.#alter(plan);
      case 'rows':
      case 'ok':
        return this.#answer(plan);
      case 'view':
        return this.#answer(await this.#runView(plan.sql, bind(plan.parameters, parameters)));
      case 'columnstore':
        return this.#answer(await this.#columnstore.run(plan, parameters, this.#state, this.#host));
      case 'admin':
        this.#mustHold('SUPER');
        await this.#transaction.commitOpen();
        this.progress = 'unknown';
        return this.#answer(
          await this.#host.services.executeAdmin(plan.statement, {
            tenant: this.#state.tenant,
            sys: this.#state.sys,
            operations: this.#host.operationsFor({
              via: 'sql',
              name: `${this.owner.user}@${this.#state.tenant}`,
              from: this.owner.host,
            }),
          }),
        );
      case 'lock':
        return this.#runLock(plan, parameters);
      case 'procedure':
        return this.#answer(await runProcedure(plan.name, this.#state, this.#host, parameters));
      case 'user':
        return this.#runUserStatement(plan);
      case 'warnings':
        return this.#state.warningRows(plan);
      case 'kill':
        return this.#answer(kill(plan, this.#state, this.#host));
      case 'tables':
        throw new ObError('OBS_SQL_STATEMENT_UNSETTLED');
      case 'error':
        throw plan.error;
      default:
        return unreachable(plan);
    }
  }

  async #runEngine(plan: EnginePlan, parameters: readonly Cell[]): Promise<StatementAnswer> {
    this.#mustBeAllowed(plan);
    if (!(await this.#transaction.prepareFor(plan, this.#mayBeOld(plan)))) return plainOk;
    if (plan.class !== 'ddl') return this.#execute(plan, parameters);
    return this.#state.shapes.change(() => this.#execute(plan, parameters));
  }

  async #execute(plan: EnginePlan, parameters: readonly Cell[]): Promise<StatementAnswer> {
    const request = this.#request(plan, parameters);
    const admitted = request.weak ? undefined : this.owner.tenant.admit();
    if (admitted !== undefined) await admitted;
    return this.#executed(plan, await this.#transaction.execute(plan, request), parameters);
  }

  #request(plan: EnginePlan, parameters: ClientParameters) {
    const keepsReal = (position: number): boolean =>
      this.settings.dialect === 'sqlite' || unconvertedPositions(plan, this.#state).has(position);
    const plannedFor = this.#state.hasBegun ? undefined : this.#state.plannedFor;
    this.#state.hasBegun = true;
    return {
      plannedFor,
      sql: plan.sql,
      parameters: bindTyped(plan, parameters, keepsReal),
      requestId: applyClause(plan, parameters, this.#state, this.#host.clock),
      rowsMax: this.#host.limits.resultRowsMax,
      weak: this.#mayBeOld(plan),
      limitMs: this.#state.settings.queryTimeoutMs,
      timeoutMs: this.#state.settings.chosenTimeoutMs(takesWriter(plan)),
      streamedRowsMax: this.#host.limits.streamedRowsMax,
      lockWaitMs: this.#state.settings.lockWaitMs,
      // The engine has the last word on a statement that the dialect took for a read.
      readOnly: !mayWrite(plan),
      needsWriter:
        this.#transaction.isOptimistic &&
        (plan.locking === true ||
          (this.#state.generatedIds(plan.ids, parameters) ?? 0) > 0 ||
          mayVary(plan.sql)),
      hidesRowid: plan.ids === undefined,
    };
  }

  #executed(plan: EnginePlan, result: StatementResult, parameters: readonly Cell[]): StatementAnswer {
    if (!this.#transaction.isOpen) this.#endedAutocommit(plan);
    if (plan.warnings !== undefined) this.#state.addWarnings(plan.warnings);
    if (result.warnings !== undefined) this.#state.addWarnings(result.warnings.map(reviveError));
    if (result.kind === 'done') return this.#done(plan, result, parameters);
    this.#state.noteRows(result.rows.length);
    if (result.written !== undefined) this.#done(plan, result.written, parameters);
    const typed = withTypes(result.columns, plan.resultTypes);
    const columns =
      result.realColumns === undefined ? typed : withReals(typed, result.realColumns, plan, this.#state);
    const rows = columns === result.columns ? result : { ...result, columns };
    return result.rest === undefined
      ? rows
      : { ...rows, rest: this.#state.noting(result.rest, plan.foundRows === undefined) };
  }

  /** A statement that uses a table is its own transaction, so it consumes the next-transaction settings. */
  #endedAutocommit(plan: EnginePlan): void {
    const { settings } = this.#state;
    if (!settings.autocommit || (settings.pragmas === 0 && !settings.hasNextReadOnly)) return;
    if (!mayWrite(plan) && !mayNameTable(plan.sql)) return;
    settings.takeReadOnly();
    settings.transactionEnded();
  }

  /** Only reads, and savepoints among weak reads, may be stale. A write always goes to the leader. */
  #mayBeOld(plan: EnginePlan): boolean {
    // Any replica serves `SELECT 1` and `SELECT @@read_only`, as health checks and drivers send them to all.
    if (!this.#transaction.isOpen && !takesWriter(plan) && !mayNameTable(plan.sql)) return true;
    // A snapshot was current when it began. Behind a proxy it is read to its end, also after a leader change.
    const inSnapshot = this.owner.purpose !== undefined && this.#transaction.isReading;
    if (inSnapshot || this.owner.purpose === 'replica')
      return plan.class === 'savepoint' || !takesWriter(plan);
    if (plan.class === 'savepoint') return this.#state.settings.weakReads && this.#transaction.isReadOnly;
    return (plan.weak === true || this.#state.settings.weakReads) && !takesWriter(plan);
  }

  #done(plan: EnginePlan, result: DoneResult, parameters: readonly Cell[]): DoneAnswer {
    const counts = plan.class === 'insert' || plan.class === 'update' || plan.class === 'delete';
    const changes = counts ? result.changes : 0;
    this.#state.totalChanges += changes;
    if (counts) this.#state.lastChanges = changes;
    this.#state.rowCount = changes;
    const lastInsertId = this.#state.noteIds(plan.ids, result, parameters);
    return { kind: 'ok', changes, lastInsertId, info: '' };
  }

  #answer(answer: PlanAnswer): StatementAnswer {
    if (answer.kind === 'rows') {
      this.#state.noteRows(answer.rows.length);
      return answer;
    }
    const changes = answer.changes ?? 0;
    this.#state.rowCount = changes;
    return { kind: 'ok', changes, lastInsertId: 0, info: answer.info ?? '' };
  }

  #runView(sql: string, parameters: readonly Cell[]): Promise<RowsAnswer> {
    // A view describes the server that runs it. The proxy repeats a replica's failed read on the leader.
    if (this.owner.purpose === 'replica')
      throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'views on a replica' });
    return this.#host.services.runView(sql, parameters, {
      tenant: this.#state.tenant,
      sys: this.#state.sys,
      schema: this.#state.schema,
      operations: this.#host.operations,
      rowsMax: this.#host.limits.resultRowsMax,
      query: this.#query,
      dialect: this.#state,
      sessions: () => visibleSessions(this.#state, this.#host),
    });
  }

  async #alter(plan: AlterPlan): Promise<StatementAnswer> {
    mustAllow(this.owner.privileges, { ...plan, class: 'ddl' });
    await this.#transaction.commitOpen();
    await this.owner.tenant.admit();
    const { lockWaitMs } = this.#transaction;
    const rowsMax = this.#host.limits.resultRowsMax;
    const timeoutMs = this.#state.settings.chosenTimeoutMs(true);
    const engine = this.#transaction.openEngine();
    this.#altering = engine;
    try {
      await this.#locks.tables.pass(lockWaitMs, () =>
        runAlter(engine, plan, { lockWaitMs, rowsMax, timeoutMs }),
      );
      return this.#answer({ kind: 'ok' });
    } finally {
      this.#altering = undefined;
      this.#state.hasBegun = true;
      this.#state.shapes.clear();
      await engine.close();
    }
  }

  async #runUserStatement(plan: Extract<Plan, { kind: 'user' }>): Promise<StatementAnswer> {
    // SHOW GRANTS only reads, in a session of its own: a transaction of the client goes on.
    if (plan.statement.kind !== 'show-grants') await this.#transaction.commitOpen();
    await this.owner.tenant.admit();
    const { tenant, user, account = user } = this.owner;
    const context = { random: this.#host.random, user: account, databases: this.#state.databases };
    return withInternalSession(tenant.engine, {}, async session =>
      this.#answer(await executeUserStatement(plan.statement, { ...context, session })),
    );
  }

  /** Every statement passes here before any of it runs, including its implicit commit. */
  #refuseIfReadOnly(plan: Plan): void {
    if (mayWrite(plan) && this.#transaction.forbidsWrites(commitsFirst(plan)))
      throw new ObError('OBS_TENANT_READ_TRANSACTION');
  }

  #mustBeAllowed(plan: EnginePlan): void {
    mustAllow(this.owner.privileges, plan);
  }

  #mustHold(privilege: Privilege): void {
    mustHold(this.owner.privileges, privilege);
  }

  readonly #query: SchemaQuery = async (sql, parameters = []) => {
    const rowsMax = this.#host.limits.resultRowsMax;
    const result = await this.#transaction.readSchema({ sql, parameters, rowsMax, weak: true });
    return result.kind === 'rows' ? result : { kind: 'rows', columns: [], rows: [] };
  };
}
