/** Runs a script, or what a person types, on one SQL connection, and prints the results. */
import { createInterface } from 'node:readline';
import type { Connection } from 'mysql2/promise';
import { isObError, ObError } from '../base/errors.ts';
import { firstToken } from '../base/sqlite-script.ts';
import { status } from '../mysql/wire-constants.ts';
import { parseSessionDialect } from '../sql/native/tenant-dialect.ts';
import { refuseCascadingDrop } from '../sql/scripts/cascading-drop.ts';
import { choosesDialect, doubtfulText } from '../sql/scripts/dialect-difference.ts';
import { mayChangeMode, type ScriptMode, ScriptReader } from '../sql/scripts/script-reader.ts';
import { type Output, verbatimTable } from './output.ts';
import { undamaged } from './script-input.ts';

type Value = string | number | Buffer | null;

/** Up to this length, a statement is read as its text arrives. */
const longStatementLength = 262_144;

const cellText = (value: Value): string =>
  Buffer.isBuffer(value) ? `x'${value.toString('hex')}'` : String(value ?? 'NULL');

const afterCommentLines = (text: string): string => text.replace(/^\s*(?:(?:--|#)[^\n]*\n\s*)*/, '');
const startsWithQuit = (text: string): boolean => /^\.?(quit|exit)[ \t]*[\r\n]/.test(afterCommentLines(text));

export function throwSqlError(error: unknown): never {
  if (error instanceof ObError) throw error;
  const { errno, message } = error as { errno?: number; message: string };
  throw new ObError('OBS_CLI_SQL', { number: errno, why: message }, error);
}

/** Throws if the tenant's dialect is in doubt. `what` is text that the dialects read differently. */
type DialectCheck = (what: string) => Promise<void>;

export class SqlShell {
  readonly #connection: Connection;
  readonly #output: Output;
  #mode: ScriptMode = { dialect: 'mysql' };
  #reader = new ScriptReader(() => this.#mode);
  #hasUncommittedChanges = false;
  #statementBytesMax = Infinity;
  /** Undefined once the dialect is known to be meant. */
  #checkDialect: DialectCheck | undefined;

  constructor(connection: Connection, output: Output, checkDialect?: DialectCheck) {
    this.#checkDialect = checkDialect;
    this.#connection = connection;
    this.#output = output;
  }

  /** Stops at the first error, and throws it. */
  async runScript(parts: AsyncIterable<string>): Promise<void> {
    await this.#readMode();
    let goesOn = true;
    for await (const part of this.#gathered(parts)) {
      goesOn = await this.#runAll(this.#reader.read(part));
      if (!goesOn) break;
    }
    if (goesOn) await this.#runAll(this.#reader.end());
    if (this.#hasUncommittedChanges) throw new ObError('OBS_SCRIPT_UNFINISHED');
  }

  /** An error is printed, and discards the rest of its line. */
  async runTerminal(prompt: string): Promise<void> {
    await this.#readMode();
    using lines = createInterface({ input: process.stdin, output: process.stderr, prompt });
    lines.prompt();
    for await (const line of lines) {
      try {
        if (!(await this.#runAll(this.#reader.read(`${undamaged(line)}\n`)))) return;
      } catch (error) {
        if (!isObError(error)) throw error;
        this.#output.error(error);
        this.#reader = new ScriptReader(() => this.#mode);
      }
      lines.setPrompt(afterCommentLines(this.#reader.pending) === '' ? prompt : '...> ');
      lines.prompt();
    }
    await this.#runAll(this.#reader.end());
  }

  /**
   * Each part costs a pass over the unfinished statement, so the parts grow with that statement. Text that
   * ends in a semicolon is never held back, because its sender may be waiting for the result.
   */
  async *#gathered(parts: AsyncIterable<string>): AsyncGenerator<string> {
    let held = '';
    for await (const part of parts) {
      held += part;
      const { length } = this.#reader.pending;
      const wanted = length < longStatementLength ? 0 : Math.min(length, this.#statementBytesMax - length);
      if (held.length <= wanted && !part.trimEnd().endsWith(';')) continue;
      yield held;
      held = '';
    }
    if (held !== '') yield held;
  }

  /** Returns false at `quit`. */
  async #runAll(statements: Iterable<string>): Promise<boolean> {
    for (const sql of statements) {
      if (startsWithQuit(`${sql}\n`)) return false;
      await this.#run(sql);
    }
    // A quote that is never closed would otherwise take all the input into memory.
    const { length: bytes } = this.#reader.pending;
    if (bytes > this.#statementBytesMax)
      throw new ObError('OBS_SQL_PACKET_TOO_LARGE', { bytes, max: this.#statementBytesMax });
    return !startsWithQuit(this.#reader.pending);
  }

  async #mustKnowDialect(sql: string): Promise<void> {
    if (this.#checkDialect === undefined || this.#mode.dialect !== 'mysql') return;
    const what = doubtfulText(sql);
    if (what !== undefined) await this.#checkDialect(what);
    if (what !== undefined || (mayChangeMode(sql) && choosesDialect(sql))) this.#checkDialect = undefined;
  }

  async #run(sql: string): Promise<void> {
    await this.#mustKnowDialect(sql);
    if (this.#mode.dialect === 'sqlite') await refuseCascadingDrop(sql, query => this.#rowsOf(query));
    const [result, fields] = await this.#connection.query({ sql, rowsAsArray: true }).catch(throwSqlError);
    if (Array.isArray(result)) {
      const [columns, rows] = [fields.map(({ name }) => name), result as unknown as Value[][]];
      const cells = rows.map(row => row.map(cellText));
      return this.#output.result({ columns, rows }, '', verbatimTable(columns, cells));
    }
    const { affectedRows: changes, serverStatus } = result;
    this.#output.result({ changes }, `OK, ${changes} changed`);
    this.#hasUncommittedChanges ||= changes > 0 || /^(create|alter|drop)$/.test(firstToken(sql) ?? '');
    this.#hasUncommittedChanges &&= (serverStatus & status.inTransaction) !== 0;
    if (changes === 0 && mayChangeMode(sql)) await this.#readMode();
  }

  async #rowsOf(sql: string): Promise<Value[][]> {
    const [rows] = await this.#connection.query({ sql, rowsAsArray: true }).catch(throwSqlError);
    return rows as unknown as Value[][];
  }

  async #readMode(): Promise<void> {
    const sql = 'SELECT @@ob_sql_dialect, @@sql_mode, @@max_allowed_packet LIMIT 1';
    const [[dialect, sqlMode, bytesMax]] = (await this.#rowsOf(sql)) as [[string, string, number | string]];
    this.#statementBytesMax = Number(bytesMax);
    this.#mode = {
      dialect: parseSessionDialect(dialect),
      noBackslashEscapes: /\bNO_BACKSLASH_ESCAPES\b/i.test(sqlMode),
      ansiQuotes: /\bANSI(_QUOTES)?\b/i.test(sqlMode),
    };
  }
}
