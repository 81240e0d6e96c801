/**
 * Serves the command of `mysql/libsql-command.ts` in the session of a tenant token, by SQLite's rules where
 * they differ from MySQL's. A token's session runs no other command.
 */
import { must } from '../../base/assert.ts';
import { isFatal, isObError, ObError } from '../../base/errors.ts';
import { lastUseMark } from '../../base/last-use.ts';
import { TextCache } from '../../base/text-cache.ts';
import {
  failureMark,
  type LibsqlOptions,
  libsqlFailureText,
  libsqlOptionsOf,
  libsqlTextOf,
  stateMark,
  wholeSeparator,
} from '../../mysql/libsql-command.ts';
import type { Clock } from '../../platform/clock.ts';
import { exactMark } from '../../tenant/engine.ts';
import { chainStatementsMax, pieceResultBytesMax, tokenCheckMs } from '../limits.ts';
import { dialectVariable } from '../native/tenant-dialect.ts';
import { mayWrite } from '../plan-writes.ts';
import { mayMoveSession } from '../proxy-connection.ts';
import { refuseCascadingDrop } from '../scripts/cascading-drop.ts';
import type { Session, StatementAnswer } from '../session.ts';
import type { SessionHost } from '../session-host.ts';
import { readUser } from '../users.ts';
import type { ClientStatement } from '../whole-plans.ts';
import { describedColumns, parametersOf, rowLine, rowLines } from './results.ts';
import {
  argumentsOf,
  headOf,
  mustBeSqlite,
  type NumberedText,
  numberParameters,
  sqliteError,
  transactionStatement,
} from './statement-text.ts';
import { restoreStreamState, saveStreamState } from './stream-state.ts';
import { isReadOnlyToken } from './tokens.ts';

const noText: NumberedText = { sql: '', names: [], uses: [] };

/** The commonest statements. They are SQLite's, and no session's state bears on their text. */
const usesRows = /^\s*(?:select|insert|update|delete)\s/i;
const numberedTexts = new TextCache<Promise<NumberedText>>();

/** A statement of `whole`, with the options that it would have alone. */
type GivenStatement = readonly [sql: string, options: LibsqlOptions];

function* statementsIn(script: string, { whole = [], bytesMax }: LibsqlOptions): Generator<GivenStatement> {
  let from = 0;
  for (const { length, args, named_args, want_rows } of whole) {
    yield [script.slice(from, from + length), { args, named_args, want_rows, isFirst: false, bytesMax }];
    from += length + wholeSeparator.length;
  }
}

/** For a result whose size the engine has limited. It is never refused, as later statements have run. */
const boundedRowLines = (answer: StatementAnswer, isWanted: LibsqlOptions['want_rows']): string[] =>
  answer.kind === 'rows' && isWanted !== false ? answer.rows.map(row => rowLine(row, answer.columns)) : [];

export class TokenSession {
  readonly #session: Session;
  readonly #clock: Clock;
  readonly #observer: SessionHost['observer'];
  /** As it was at login, like the connection's. */
  readonly #commandBytesMax: number;
  #checkedAt: number;
  /** The open transaction has turned foreign keys off, which had no effect. */
  #expectsNoCascades = false;

  constructor(session: Session, { clock, limits, observer }: SessionHost) {
    this.#observer = observer;
    this.#session = session;
    this.#clock = clock;
    this.#commandBytesMax = limits.statementBytesMax;
    this.#checkedAt = clock.now();
  }

  /** Returns the lines of the response. */
  async serve(payload: Buffer): Promise<readonly string[]> {
    const options = libsqlOptionsOf(payload);
    if (this.#clock.now() - this.#checkedAt >= tokenCheckMs) await this.#checkToken();
    if (options.isFirst) await this.#session.reset();
    if (options.state !== undefined) await restoreStreamState(this.#session, options.state);
    const { settings } = this.#session;
    if (settings.dialect !== 'sqlite')
      settings.assign({ scope: 'session', name: dialectVariable, value: 'sqlite' });
    const lines = await this.#run(libsqlTextOf(payload).toString(), options);
    return options.savesState === true ? [stateMark + saveStreamState(this.#session), ...lines] : lines;
  }

  async #run(sql: string, options: LibsqlOptions): Promise<readonly string[]> {
    if (options.whole?.length === 0) {
      await this.#session.owner.tenant.admit();
      return [String(this.#commandBytesMax)];
    }
    if (options.whole !== undefined)
      return this.#session.inTransaction
        ? this.#executePiece(sql, options)
        : this.#executeWhole(sql, options);
    const text = await this.#onlyStatement(sql);
    if (options.describes === true) return [JSON.stringify(await this.#describe(text))];
    this.#expectsNoCascades &&= this.#session.inTransaction;
    if (this.#expectsNoCascades) await refuseCascadingDrop(text, query => this.#rowsOf(query));
    return this.#execute(await this.#rewrite(text), options);
  }

  async #rowsOf(text: string): Promise<readonly (readonly unknown[])[]> {
    const answer = await this.#session.run({ text, textIsBytes: false }, []);
    return answer.kind === 'rows' ? answer.rows : [];
  }

  /** Detects revocation by replication or DROP USER. The hash distinguishes a new token of the same name. */
  async #checkToken(): Promise<void> {
    const { tenant, user, passwordHash = new Uint8Array() } = this.#session.owner;
    const now = this.#clock.now();
    const found = await readUser(tenant.engine, user);
    if (found === undefined || found.locked || Buffer.compare(found.sha2Hash, passwordHash) !== 0)
      throw new ObError('OBS_LIBSQL_TOKEN');
    this.#checkedAt = now;
  }

  /** The text is empty for a statement that does nothing. */
  async #rewrite(text: string): Promise<NumberedText> {
    if (usesRows.test(text)) return numberedTexts.of(text, own => numberParameters(exactMark + own));
    const head = headOf(text);
    if (head.length === 0) return noText;
    const control = transactionStatement(text, head);
    if (control !== undefined)
      return { ...noText, sql: this.#checkedControl(control, text.startsWith(lastUseMark)) };
    mustBeSqlite(text, head);
    const words = head.map(token => token.text).join(' ');
    // SQLite ignores this inside a transaction, and generated migrations rely on that.
    if (this.#session.inTransaction && /^pragma (\S+ \. )?foreign_keys [=(]/.test(words)) {
      this.#expectsNoCascades ||= /\b(0|off|no|false)\b/i.test(text);
      return noText;
    }
    // A schema statement takes no parameters, and its text is stored.
    if (/^(create|alter) /.test(words)) return { ...noText, sql: exactMark + text };
    return numberParameters(exactMark + text);
  }

  /** ROLLBACK always succeeds, because the proxy may repeat it at a server that never had the transaction. */
  #checkedControl(sql: string, isLastUse: boolean): string {
    const { inTransaction, owner, parts } = this.#session;
    if (sql === 'COMMIT' && !inTransaction) throw sqliteError('cannot commit - no transaction is active');
    if (!/^(BEGIN|START)/.test(sql)) return sql;
    if (inTransaction && !parts.transaction().isRolledBack)
      throw sqliteError('cannot start a transaction within a transaction');
    // The client's next statements would commit one by one, and its ROLLBACK would undo none.
    if (isLastUse)
      throw new ObError('OBS_SQL_SETTING_UNUSED', {
        statement: 'BEGIN',
        remedy: "Use the client's transaction() or batch()",
      });
    // A reader must not hold the tenant's writer.
    return isReadOnlyToken(owner.privileges) ? 'START TRANSACTION READ ONLY' : sql;
  }

  async #execute(text: NumberedText, options: LibsqlOptions): Promise<readonly string[]> {
    const session = this.#session;
    const { state } = session.parts;
    const parameters = parametersOf(argumentsOf(text, options));
    const before = state.totalChanges;
    const answer =
      text.sql === '' ? undefined : await session.run({ text: text.sql, textIsBytes: false }, parameters);
    const head = this.#head(answer, before);
    return answer?.kind === 'rows' ? head.concat(await rowLines(answer, options)) : head;
  }

  /** The lines of the columns and the counts. `changesBefore`: the session's total before the statement. */
  #head(answer: StatementAnswer | undefined, changesBefore: number): string[] {
    const { state } = this.#session.parts;
    const hasRows = answer?.kind === 'rows';
    const counts = {
      affected_row_count: state.totalChanges - changesBefore,
      last_insert_rowid:
        state.doubtsRowid || (hasRows && answer.written === undefined) ? null : String(state.lastInsertId),
    };
    return [JSON.stringify(describedColumns(hasRows ? answer.columns : [])), JSON.stringify(counts)];
  }

  /** Each statement has the result and the effect that it would have in a command of its own. */
  async #executePiece(script: string, options: LibsqlOptions): Promise<readonly string[]> {
    const session = this.#session;
    const statements = [...statementsIn(script, options)];
    const results: string[] = [];
    let bytes = 0;
    while (results.length < statements.length) {
      if (!session.inTransaction || bytes > Math.min(pieceResultBytesMax, options.bytesMax)) break;
      if (this.#clock.now() - this.#checkedAt >= tokenCheckMs) await this.#checkToken();
      const next = statements.slice(results.length, results.length + chainStatementsMax);
      try {
        for await (const text of this.#executeLeading(next, options.bytesMax - bytes)) {
          results.push(text);
          bytes += Buffer.byteLength(text);
        }
      } catch (error) {
        if (!isObError(error) || isFatal(error) || session.mustClose) throw error;
        if (session.owner.purpose !== undefined && mayMoveSession(error)) throw error;
        this.#observer?.failed(error);
        results.push(failureMark + libsqlFailureText(error, session.inTransaction));
        break;
      }
    }
    return [results.join('\n\n')];
  }

  /** Runs at least the first statement, and yields the result of each that has run. */
  async *#executeLeading(statements: readonly GivenStatement[], bytesMax: number): AsyncGenerator<string> {
    const { state } = this.#session.parts;
    let [count, changes, room] = [0, state.totalChanges, bytesMax];
    for await (const { answer, isLast } of this.#session.runChain(this.#forSession(statements), bytesMax)) {
      const [, given] = must(statements[count++], 'the statement of an answer');
      const rows =
        isLast && answer.kind === 'rows'
          ? await rowLines(answer, { ...given, bytesMax: room })
          : boundedRowLines(answer, given.want_rows);
      const text = this.#head(answer, changes).concat(rows).join('\n');
      yield text;
      changes = state.totalChanges;
      room -= Buffer.byteLength(text);
    }
    const [sql, given] = must(statements[0], 'a statement');
    if (count === 0) yield (await this.#run(sql, { ...given, bytesMax })).join('\n');
  }

  /** Throws the error of a statement that is refused before it runs. */
  async *#forSession(statements: Iterable<GivenStatement>): AsyncGenerator<ClientStatement> {
    for (const [sql, given] of statements) {
      const text = await this.#onlyStatement(sql);
      // It ends a transaction that arrived whole, and so is not open yet.
      const isCommit = !usesRows.test(text) && transactionStatement(text, headOf(text)) === 'COMMIT';
      const numbered = isCommit ? { ...noText, sql: 'COMMIT' } : await this.#rewrite(text);
      yield {
        text: numbered.sql,
        textIsBytes: false,
        parameters: parametersOf(argumentsOf(numbered, given)),
      };
    }
  }

  async #onlyStatement(sql: string): Promise<string> {
    const [text = '', second] = await this.#session.translator.split({ text: sql, textIsBytes: false });
    if (second !== undefined) throw new ObError('OBS_SQL_ONE_STATEMENT');
    return text;
  }

  /** Returns no lines if the statements must run one by one. */
  async #executeWhole(script: string, options: LibsqlOptions): Promise<readonly string[]> {
    const { whole = [], bytesMax } = options;
    let statements: ClientStatement[];
    try {
      statements = await Array.fromAsync(this.#forSession(statementsIn(script, options)));
    } catch (error) {
      if (isObError(error)) return [];
      throw error;
    }
    const { state } = this.#session.parts;
    const results: string[] = [];
    let before = state.totalChanges;
    await this.#session.runWhole(statements, bytesMax, (answer, index) => {
      const rows = boundedRowLines(answer, whole[index]?.want_rows);
      results.push(this.#head(answer, before).concat(rows).join('\n'));
      before = state.totalChanges;
    });
    return [results.join('\n\n')];
  }

  async #describe(text: string): Promise<object> {
    const head = headOf(text);
    const { sql, names } =
      transactionStatement(text, head) === undefined ? await this.#rewrite(text) : noText;
    const plans =
      sql === '' ? [] : await this.#session.translator.translate({ text: sql, textIsBytes: false });
    return {
      params: names.map(name => ({ name })),
      cols: describedColumns(await this.#session.describe(plans)),
      is_explain: head[0]?.text === 'explain',
      is_readonly: !plans.some(mayWrite),
    };
  }
}
