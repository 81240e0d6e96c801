/**
 * Serves the command of `mysql/libsql-command.ts` in the session of a tenant token, by SQLite's rules where
 * they differ from MySQL's. A token's session runs no other command.
 */
import { isFatal, isObError, ObError } from '../../base/errors.ts';
import { lastUseMark } from '../../base/last-use.ts';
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
import { pieceResultBytesMax, tokenCheckMs } from '../limits.ts';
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

/** The statements of `whole`, each with the options that it would have alone. */
function* statementsIn(
  script: string,
  { whole = [], bytesMax }: LibsqlOptions,
): Generator<readonly [string, LibsqlOptions]> {
  let from = 0;
  for (const { length, args, named_args, want_rows } of whole) {
    yield [script.slice(from, from + length), { args, named_args, want_rows, isFirst: false, bytesMax }];
    from += length + wholeSeparator.length;
  }
}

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
    const source = { text: sql, textIsBytes: false };
    const [text = '', second] = await this.#session.translator.split(source);
    if (second !== undefined) throw new ObError('OBS_SQL_ONE_STATEMENT');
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
      last_insert_rowid: hasRows && answer.written === undefined ? null : String(state.lastInsertId),
    };
    return [JSON.stringify(describedColumns(hasRows ? answer.columns : [])), JSON.stringify(counts)];
  }

  /** Runs each statement as its own command would, so a piece saves only the crossings between them. */
  async #executePiece(script: string, options: LibsqlOptions): Promise<readonly string[]> {
    const session = this.#session;
    const results: string[] = [];
    let bytes = 0;
    for (const [sql, given] of statementsIn(script, options)) {
      if (!session.inTransaction || bytes > Math.min(pieceResultBytesMax, options.bytesMax)) break;
      if (this.#clock.now() - this.#checkedAt >= tokenCheckMs) await this.#checkToken();
      try {
        const text = (await this.#run(sql, { ...given, bytesMax: options.bytesMax - bytes })).join('\n');
        results.push(text);
        bytes += Buffer.byteLength(text);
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

  /** Returns no lines if the statements must run one by one. */
  async #executeWhole(script: string, options: LibsqlOptions): Promise<readonly string[]> {
    const { whole = [], bytesMax } = options;
    const statements: ClientStatement[] = [];
    try {
      for (const [sql, given] of statementsIn(script, options)) {
        const source = { text: sql, textIsBytes: false };
        const [text = '', second] = await this.#session.translator.split(source);
        if (second !== undefined) return [];
        const control = transactionStatement(text, headOf(text));
        const numbered = control === 'COMMIT' ? { ...noText, sql: control } : await this.#rewrite(text);
        const parameters = parametersOf(argumentsOf(numbered, given));
        statements.push({ text: numbered.sql, textIsBytes: false, parameters });
      }
    } catch (error) {
      if (isObError(error)) return [];
      throw error;
    }
    const { state } = this.#session.parts;
    const results: string[] = [];
    let before = state.totalChanges;
    await this.#session.runWhole(statements, bytesMax, (answer, index) => {
      const isWanted = answer.kind === 'rows' && whole[index]?.want_rows !== false;
      const rows = isWanted ? answer.rows.map(row => rowLine(row, answer.columns)) : [];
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
