/**
 * One Hrana stream: a session, and the SQL texts that its client has stored. Results pass through as the
 * server's JSON.
 *
 * Must never run a statement of a transaction that was lost: a client sends statements ahead, and they would
 * commit one by one. They get the error that broke the stream, until the client ends that transaction.
 * Outside a transaction, a lost session fails only the rest of the HTTP request. The stream then continues in
 * a new session.
 */
import { setImmediate } from 'node:timers/promises';
import { ObError } from '../base/errors.ts';
import { lastUseMark } from '../base/last-use.ts';
import { firstToken, splitInSteps } from '../base/sqlite-script.ts';
import {
  failureMark,
  type LibsqlFailure,
  type LibsqlOptions,
  sessionClosed,
  unauthorized,
} from '../mysql/libsql-command.ts';
import type { SavedStream } from './baton.ts';
import { type JointCommand, nextPiece, nextWhole, pieceLengthAfter } from './joint-steps.ts';
import { batonTextsMax, pieceStatementsMax, stepsPerTurn, storedTextsMax, wholeBytesMax } from './limits.ts';
import {
  type Batch,
  controlOf,
  holds,
  type SqlText,
  type Statement,
  type StreamRequest,
} from './requests.ts';
import type { Login, SessionPool } from './session-pool.ts';
import { Failure, failureOf, type SqlSession } from './sql-session.ts';
import { unusedSettings } from './unused-settings.ts';

export interface StreamHost {
  readonly sessions: SessionPool;
  readonly bodyBytesMax: number;
  readonly responseBytesMax: number;
  /** The size that a result, or the SQL that a stream stores, may have now. */
  readonly freeBytes: number;
  /** Counts memory against `freeBytes`; a negative number returns it. */
  hold(bytes: number): void;
}

/** Each field is JSON. `counts` is an object. */
interface Result {
  readonly type: 'ok';
  readonly cols: string;
  readonly counts: string;
  readonly rows: readonly string[];
}
type Outcome = Result | { readonly type: 'error'; readonly error: string } | null;

export type Hold = (bytes: number) => void;

const noResult = '[]\n{"affected_row_count":0,"last_insert_rowid":null}';
const noDescription = '{"params":[],"cols":[],"is_explain":false,"is_readonly":true}';

const resultText = ({ cols, counts, rows }: Result): string =>
  `{"cols":${cols},"rows":[${rows.join()}],${counts.slice(1)}`;

const invalid = (what: string): ObError => new ObError('OBS_LIBSQL_REQUEST', { what });

async function statementsOf(script: string): Promise<readonly string[]> {
  for (const steps = splitInSteps(script); ; await setImmediate()) {
    const { value } = steps.next();
    if (value === undefined) continue;
    return firstToken(value.rest) === undefined ? value.statements : [...value.statements, value.rest];
  }
}

export class Stream {
  readonly id: string;
  readonly login: Login;
  readonly #host: StreamHost;
  readonly #texts: Map<number, string>;
  #textBytes = 0;
  #session: SqlSession | undefined;
  /** No statement has succeeded yet, so the session has nothing of this stream. */
  #isNew = true;
  #isRunning = false;
  #inTransaction = false;
  #broken: Failure | undefined;
  /** The stream broke in a transaction that its client has not ended yet. */
  #hasLostTransaction: boolean;
  /** The session's state after the last statement. It is null if the server does not report it. */
  #state: string | null | undefined;
  #isClosed = false;
  /** The bytes that the current response may still take. */
  #room = 0;
  /** Counts the current response's memory, until it has been sent. */
  #hold: Hold = () => {};
  #steps = 0;
  /** The server's limit for a command, once this stream has asked. */
  #commandBytesMax: number | undefined;
  #pieceLength = pieceStatementsMax;
  /** The statements of the current request whose effect would end with the stream, unused. */
  #unused: ReadonlySet<string> = new Set();

  constructor(host: StreamHost, login: Login, saved: SavedStream) {
    this.#host = host;
    this.login = login;
    this.id = saved.id;
    this.#state = saved.state;
    this.#texts = new Map(saved.texts);
    for (const text of this.#texts.values()) this.#holdText(text.length);
    this.#hasLostTransaction = saved.needsSession;
    if (saved.needsSession) this.#broken = failureOf(new ObError('OBS_LIBSQL_STREAM_EXPIRED'));
  }

  save(): SavedStream {
    const texts = this.#textBytes <= batonTextsMax(this.#host.bodyBytesMax) ? [...this.#texts] : [];
    return { id: this.id, state: this.#state ?? undefined, texts, needsSession: this.#needsSession };
  }

  get #needsSession(): boolean {
    return this.#inTransaction || this.#hasLostTransaction || this.#state === null;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /**
   * Runs all requests, even after an error, and returns their results as JSON. Throws if the results far
   * exceed their size limit.
   */
  async pipeline(requests: readonly StreamRequest[], hold: Hold): Promise<string> {
    this.#beginResponse(hold);
    this.#unused = await unusedSettings(requests, this.#texts, statementsOf);
    const results: string[] = [];
    for (const request of requests) {
      await this.#nextStep();
      try {
        results.push(`{"type":"ok","response":{"type":"${request.type}"${await this.#serve(request)}}}`);
      } catch (error) {
        results.push(`{"type":"error","error":${this.#errorText(error)}}`);
      }
    }
    return `[${results.join()}]`;
  }

  /** Returns the entries of a cursor, one to a line. */
  async cursor(batch: Batch, hold: Hold): Promise<string> {
    this.#beginResponse(hold);
    const outcomes: Outcome[] = [];
    const last = await this.#batch(batch, outcomes).then(
      () => '',
      (error: unknown) => `{"type":"error","error":${this.#errorText(error)}}\n`,
    );
    const entries = outcomes.map((outcome, step) => {
      if (outcome === null) return '';
      if (outcome.type === 'error') return `{"type":"step_error","step":${step},"error":${outcome.error}}\n`;
      const rows = outcome.rows.map(row => `{"type":"row","row":${row}}\n`).join('');
      return `{"type":"step_begin","step":${step},"cols":${outcome.cols}}\n${rows}{"type":"step_end",${outcome.counts.slice(1)}\n`;
    });
    return entries.join('') + last;
  }

  /** Returns the response of version 1, or throws the request's error. */
  async single(request: StreamRequest, hold: Hold): Promise<string> {
    this.#beginResponse(hold);
    this.#unused = await unusedSettings([request, { type: 'close' }], this.#texts, statementsOf);
    return `{${(await this.#serve(request)).slice(1)}}`;
  }

  #beginResponse(hold: Hold): void {
    [this.#room, this.#hold] = [this.#host.responseBytesMax, hold];
    if (!this.#needsSession && (this.#broken !== undefined || this.#session?.isClosed === true))
      this.#recover();
  }

  /** Rolls back an open transaction, and abandons a running statement. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#host.hold(-this.#textBytes);
    const session = this.#session;
    this.#session = undefined;
    if (this.#inTransaction || this.#isRunning) session?.close('its stream was closed');
    else if (session !== undefined) this.#host.sessions.release(this.login, session);
  }

  /** Returns the response's fields after its type. */
  async #serve(request: StreamRequest): Promise<string> {
    if (this.#isClosed) throw invalid('the stream is closed');
    switch (request.type) {
      case 'execute':
        return `,"result":${resultText(await this.#execute(request.stmt))}`;
      case 'batch': {
        const outcomes = await this.#batch(request.batch, []);
        const results = outcomes.map(each => (each?.type === 'ok' ? resultText(each) : 'null'));
        const errors = outcomes.map(each => (each?.type === 'error' ? each.error : 'null'));
        return `,"result":{"step_results":[${results.join()}],"step_errors":[${errors.join()}]}`;
      }
      case 'sequence': {
        const statements = await statementsOf(this.#textOf(request));
        try {
          for (const sql of statements) await this.#run(sql, { want_rows: false });
        } catch (error) {
          this.#noteFailed(statements);
          throw error;
        }
        return '';
      }
      case 'describe':
        return `,"result":${this.#counted(await this.#run(this.#textOf(request), { describes: true }))}`;
      case 'store_sql':
        this.#store(request.sql_id, request.sql);
        return '';
      case 'close_sql':
        this.#holdText(-(this.#texts.get(request.sql_id)?.length ?? 0));
        this.#texts.delete(request.sql_id);
        return '';
      case 'get_autocommit':
        return `,"is_autocommit":${!this.#inTransaction}`;
      case 'close':
        this.close();
        return '';
    }
  }

  #store(id: number, sql: string): void {
    if (this.#texts.has(id)) throw invalid(`sql_id ${id} is in use`);
    if (
      this.#texts.size >= storedTextsMax ||
      this.#textBytes + sql.length > Math.min(this.#host.bodyBytesMax, this.#host.freeBytes)
    )
      throw new ObError('OBS_LIBSQL_FULL', { what: 'more stored SQL in this stream' });
    this.#holdText(sql.length);
    this.#texts.set(id, sql);
  }

  #holdText(bytes: number): void {
    this.#host.hold(bytes);
    this.#textBytes += bytes;
  }

  #textOf({ sql = null, sql_id: id = null }: SqlText): string {
    if ((sql === null) === (id === null)) throw invalid('give either sql or sql_id');
    const text = id === null ? sql : this.#texts.get(id);
    if (typeof text !== 'string') throw invalid(`no SQL is stored under sql_id ${id}`);
    return text;
  }

  /** An error that breaks the stream fails the whole batch. */
  async #batch({ steps }: Batch, outcomes: Outcome[]): Promise<Outcome[]> {
    for (const [index, { condition = null, stmt }] of steps.entries()) {
      if (index < outcomes.length) continue;
      await this.#nextStep();
      try {
        const runs = condition === null || holds(condition, outcomes, !this.#inTransaction);
        if (!runs) outcomes.push(null);
        else if (!(await this.#executeTogether(steps, outcomes))) outcomes.push(await this.#execute(stmt));
      } catch (error) {
        if (this.#broken !== undefined) this.#noteFailed(steps.map(step => step.stmt.sql));
        if (this.#broken !== undefined || this.#isClosed) throw error;
        outcomes.push({ type: 'error', error: this.#errorText(error) });
      }
    }
    return outcomes;
  }

  async #execute(statement: Statement): Promise<Result> {
    const { args, named_args, want_rows } = statement;
    return this.#resultOf(await this.#run(this.#textOf(statement), { args, named_args, want_rows }));
  }

  /**
   * Sends the next steps in one command if it can: a transaction whole, or a piece of the open one. Adds
   * their results to `outcomes`, and throws the error of the step after those. False if nothing has run.
   */
  async #executeTogether(steps: Batch['steps'], outcomes: Outcome[]): Promise<boolean> {
    const isPiece = this.#inTransaction;
    const textOf = ({ sql = null, sql_id: id = null }: SqlText): string | undefined =>
      id === null ? (sql ?? undefined) : sql === null ? this.#texts.get(id) : undefined;
    const select = (bytesMax: number): JointCommand | undefined =>
      (isPiece ? nextPiece : nextWhole)(
        steps,
        outcomes,
        textOf,
        Math.min(bytesMax, wholeBytesMax),
        this.#pieceLength,
      );
    let command = select(this.#commandBytesMax ?? wholeBytesMax);
    if (command === undefined) return false;
    if (!isPiece || this.#commandBytesMax === undefined) {
      // A proxy may repeat this question, so a server that was lost earlier causes no unknown outcome.
      this.#commandBytesMax = Number(await this.#run(isPiece ? 'SELECT 1' : 'BEGIN', { whole: [] }));
      if (command.bytes > this.#commandBytesMax) command = select(this.#commandBytesMax);
      if (command === undefined) return false;
    }
    const text = await this.#run(command.script, { whole: command.whole }).catch((error: unknown) => {
      // As after a COMMIT that failed. Of a piece, it is unknown which statements have run.
      this.#break(failureOf(error));
      throw error;
    });
    const results = text === '' ? [] : text.split('\n\n');
    if (isPiece) this.#pieceLength = pieceLengthAfter(results.length);
    for (const each of results) {
      if (each.startsWith(failureMark)) throw this.#failedInPiece(each.slice(failureMark.length));
      outcomes.push(this.#resultOf(each));
    }
    return results.length > 0;
  }

  #failedInPiece(text: string): Failure {
    const failure = new Failure(JSON.parse(text) as LibsqlFailure);
    this.#inTransaction = true;
    if (failure.inTransaction !== true) this.#break(failure);
    return failure;
  }

  #resultOf(text: string): Result {
    const [cols = '', counts = '', ...rows] = this.#counted(text).split('\n');
    return { type: 'ok', cols, counts, rows };
  }

  /** The server refuses rows that do not fit. Columns and errors may exceed the limit, but within a bound. */
  async #nextStep(): Promise<void> {
    if (++this.#steps % stepsPerTurn === 0) await setImmediate();
    if (this.#room >= -this.#host.responseBytesMax) return;
    const why = 'its results were far larger than libsql.responseBytesMax';
    const failure = failureOf(new ObError('OBS_LIBSQL_OUTCOME_UNKNOWN', { why }));
    this.#break(failure);
    throw failure;
  }

  #errorText(error: unknown): string {
    return this.#counted(JSON.stringify(failureOf(error)));
  }

  #counted(text: string): string {
    const bytes = Buffer.byteLength(text);
    this.#room -= bytes;
    this.#hold(bytes);
    return text;
  }

  async #run(sql: string, options: Partial<LibsqlOptions>): Promise<string> {
    const broken = this.#broken;
    if (broken !== undefined) {
      const control = controlOf(sql);
      if (control !== undefined && options.describes === true) return noDescription;
      if (control !== 'rollback' && !(control === 'begin' && this.#hasLostTransaction)) {
        this.#noteFailed([sql]);
        throw broken;
      }
      this.#recover();
      if (control === 'rollback') return noResult;
    }
    const marked = options.describes !== true && this.#unused.has(sql) ? lastUseMark + sql : sql;
    this.#isRunning = true;
    try {
      const { inTransaction, state, text } = await this.#send(marked, {
        ...options,
        isFirst: this.#isNew,
        state: this.#isNew ? (this.#state ?? undefined) : undefined,
        savesState: true,
        bytesMax: Math.min(this.#room, this.#host.freeBytes),
      });
      this.#inTransaction = inTransaction;
      this.#isNew = false;
      this.#state = state;
      return text;
    } catch (error) {
      const failure = failureOf(error);
      // The server keeps a failed transaction open, except after a conflict or a failed COMMIT.
      const isLost = this.#inTransaction && !failure.inTransaction;
      if (isLost || failure.inTransaction === undefined || failure.code === unauthorized)
        this.#break(failure);
      else this.#inTransaction = failure.inTransaction;
      if (options.describes === true) throw failure;
      // The loss of the session has done what a ROLLBACK asks for.
      if (this.#hasLostTransaction && controlOf(sql) === 'rollback') {
        this.#recover();
        return noResult;
      }
      this.#noteFailed([sql]);
      throw failure;
    } finally {
      this.#isRunning = false;
    }
  }

  async #send(sql: string, options: LibsqlOptions): ReturnType<SqlSession['run']> {
    const { sessions } = this.#host;
    if (this.#isClosed) throw invalid('the stream is closed');
    if (this.#session !== undefined) return this.#session.run(sql, options);
    this.#session = sessions.takeSpare(this.login);
    try {
      if (this.#session !== undefined) return await this.#session.run(sql, options);
    } catch (error) {
      // The port closed the spare session before the statement arrived, as a replaced proxy worker does.
      if (!(error instanceof Failure) || error.code !== sessionClosed) throw error;
      this.#session?.close(error.message);
    }
    const session = await sessions.open(this.login);
    if (this.#isClosed) session.close('its stream was closed');
    this.#session = session;
    return session.run(sql, options);
  }

  /**
   * Records statements that were sent but failed or did not run. After a COMMIT, the client sends no more of
   * that transaction.
   */
  #noteFailed(statements: readonly SqlText['sql'][]): void {
    if (!this.#hasLostTransaction) return;
    const last = statements.map(controlOf).findLast(each => each === 'begin' || each === 'commit');
    if (last === 'commit') this.#hasLostTransaction = false;
  }

  /** The next statement takes a new session. The previous one is closed. */
  #recover(): void {
    this.#broken = undefined;
    this.#hasLostTransaction = false;
    this.#session = undefined;
    this.#isNew = true;
  }

  #break(failure: Failure): void {
    this.#broken ??= failure;
    this.#hasLostTransaction ||= this.#inTransaction;
    this.#inTransaction = false;
    this.#session?.close(failure.message);
  }
}
