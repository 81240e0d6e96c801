/**
 * Splits a script into statements, for every command that takes one. It uses the lexer of the session's
 * dialect, and follows a script that changes the dialect or `sql_mode`.
 *
 * Must never change a literal or a name. It refuses text in which a person would see other statements than
 * the lexer does.
 */
import { ObError } from '../../base/errors.ts';
import { splitScript, sqliteTokens } from '../../base/sqlite-script.ts';
import { duckdbTokens } from '../columnstore-dialect.ts';
import { lex } from '../dialect/lex/lexer.ts';
import type { SessionDialect } from '../native/tenant-dialect.ts';

/** The settings of a session that decide where its statements end. */
export interface ScriptMode {
  readonly dialect: SessionDialect;
  readonly noBackslashEscapes?: boolean;
  readonly ansiQuotes?: boolean;
}

/** Sees each text between semicolons before it is yielded, also one of mere comments. Throws to refuse it. */
export interface TextCheck {
  check(text: string, mode: ScriptMode): void;
}

interface Span {
  readonly start: number;
  readonly end: number;
}

export const mayChangeMode = (statement: string): boolean =>
  /sql_mode|ob_sql_dialect/i.test(statement) && /\bset\b/i.test(statement);

const hasLoneCarriageReturn = (text: string): boolean => /\r(?!\n)/.test(text);

export class ScriptReader {
  readonly #currentMode: () => ScriptMode;
  readonly #check: TextCheck | undefined;
  #pending = '';
  /** The line on which `#pending` starts. */
  #line = 1;
  #hasLineFeed = false;

  constructor(currentMode: () => ScriptMode, check?: TextCheck) {
    this.#currentMode = currentMode;
    this.#check = check;
  }

  /** The text after the last complete statement. */
  get pending(): string {
    return this.#pending;
  }

  /**
   * Yields the statements that this part of the script completes, without their semicolons. Run each before
   * taking the next, since it may change the mode. Throws OBS_SCRIPT_TEXT.
   */
  *read(part: string): Generator<string> {
    this.#pending += part;
    this.#hasLineFeed ||= part.includes('\n');
    let isRead = !part.includes(';');
    while (!isRead) isRead = yield* this.#readInMode(this.#mode());
  }

  /** Yields the last statement, if it has no semicolon. Throws OBS_SCRIPT_TEXT. */
  *end(): Generator<string> {
    yield* this.#take(this.#pending.length, this.#mode());
  }

  #mode(): ScriptMode {
    const { dialect, noBackslashEscapes = false, ansiQuotes = false } = this.#currentMode();
    return { dialect, noBackslashEscapes, ansiQuotes };
  }

  /** Returns false if the mode changed. Statements are checked as far ahead as their mode is certain. */
  *#readInMode(mode: ScriptMode): Generator<string, boolean> {
    const checked: string[] = [];
    let start = 0;
    for (const end of statementEnds(this.#withLineFeeds(this.#pending), mode)) {
      const taken = this.#take(end - 1 - start, mode);
      start = end;
      checked.push(...taken);
      if (!taken.some(mayChangeMode)) continue;
      yield* checked.splice(0);
      if (JSON.stringify(this.#mode()) !== JSON.stringify(mode)) return false;
    }
    yield* checked;
    return true;
  }

  /** Only a line feed ends a comment. In a script without any, carriage returns end the lines. */
  #withLineFeeds(text: string): string {
    return this.#hasLineFeed ? text : text.replaceAll('\r', '\n');
  }

  /** Removes a statement and its semicolon from the pending text. Returns nothing for mere comments. */
  #take(length: number, mode: ScriptMode): string[] {
    const original = this.#pending.slice(0, length);
    const text = this.#withLineFeeds(original);
    const problem = problemIn(text, mode);
    if (problem !== undefined) {
      const { at, ...details } = problem;
      throw new ObError('OBS_SCRIPT_TEXT', { line: this.#line + lineFeeds(text.slice(0, at)), ...details });
    }
    this.#check?.check(text, mode);
    this.#pending = this.#pending.slice(length + 1);
    this.#line += lineFeeds(text);
    if (!/^\s*\w/.test(text) && tokensOf(text, mode).next().done === true) return [];
    return [text === original ? text : withTokensOf(original, text, mode)];
  }
}

const lineFeeds = (text: string): number => text.split('\n').length - 1;

const lexMysql = (text: string, mode: ScriptMode): ReturnType<typeof lex> =>
  lex(text, { noBackslashEscapes: false, ansiQuotes: false, textIsBytes: false, ...mode });

/** The offset after each semicolon that ends a statement. */
function statementEnds(text: string, mode: ScriptMode): readonly number[] {
  if (mode.dialect === 'sqlite') return splitScript(text).ends;
  if (mode.dialect === 'duckdb')
    return [...tokensOf(text, mode)].filter(({ start }) => text[start] === ';').map(({ end }) => end);
  const { tokens, semicolons, error } = lexMysql(text, mode);
  const ends = semicolons.flatMap(at => tokens[at]?.end ?? []);
  // More input cannot repair this error, so the server gets the rest as one statement, and refuses it.
  const last = text.lastIndexOf(';');
  const isUnreadable = error !== null && !error.what.includes('unterminated') && error.position < last;
  return isUnreadable ? [...ends, last + 1] : ends;
}

/** Everything but spaces and comments. Text that the lexer cannot read counts as one token. */
export function* tokensOf(text: string, mode: ScriptMode): Generator<Span> {
  if (mode.dialect === 'sqlite') yield* sqliteTokens(text);
  else if (mode.dialect === 'duckdb')
    for (const { 0: token, index } of duckdbTokens(text)) yield { start: index, end: index + token.length };
  else {
    const { tokens, error } = lexMysql(text, mode);
    yield* tokens;
    if (error !== null) yield { start: tokens.at(-1)?.end ?? 0, end: text.length };
  }
}

/** The spaces and comments of `text`, around the tokens as they are in `original`. */
function withTokensOf(original: string, text: string, mode: ScriptMode): string {
  let [result, from] = ['', 0];
  for (const { start, end } of tokensOf(text, mode)) {
    result += text.slice(from, start) + original.slice(start, end);
    from = end;
  }
  return result + text.slice(from);
}

const problems = {
  surrogate: { what: 'half of a surrogate pair', nextStep: 'Write the whole character.' },
  zero: {
    what: 'a zero byte, at which SQLite would stop reading',
    nextStep: 'Save the script as UTF-8, and write a zero byte as char(0).',
  },
  hash: {
    what: 'a # outside a string, which starts no comment in the SQLite dialect',
    nextStep: "Start comments with --, or begin a script for MySQL with SET ob_sql_dialect = 'mysql'.",
  },
  carriageReturn: {
    what: 'a carriage return inside a comment, so the text after it may or may not be meant to run',
    nextStep: 'Save the script with one kind of line ending.',
  },
};

function problemIn(
  text: string,
  mode: ScriptMode,
): { readonly at: number; readonly what: string; readonly nextStep: string } | undefined {
  const isSqlite = mode.dialect === 'sqlite';
  if (!text.isWellFormed()) return { at: text.search(/\p{Surrogate}/u), ...problems.surrogate };
  if (isSqlite && text.includes('\0')) return { at: text.indexOf('\0'), ...problems.zero };
  if (!hasLoneCarriageReturn(text) && !(isSqlite && text.includes('#'))) return undefined;
  let from = 0;
  for (const { start, end } of [...tokensOf(text, mode), { start: text.length, end: text.length }]) {
    for (const comment of text.slice(from, start).matchAll(/\/\*(?!!)[^]*?(?:\*\/|$)|(?:--|#)([^\n]*)/g))
      if (comment[1]?.trimEnd().includes('\r') === true)
        return { at: from + comment.index, ...problems.carriageReturn };
    if (isSqlite && text[start] === '#') return { at: start, ...problems.hash };
    from = end;
  }
  return undefined;
}
