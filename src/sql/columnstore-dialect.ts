/**
 * The dialect of a session that has asked for the columnstore. Statements about the session are left to the
 * MySQL dialect. All others go to DuckDB untranslated, whose parser decides what may run; nothing falls back
 * to the rows.
 */
import { ObError } from '../base/errors.ts';
import { dialectStatementsMax } from './limits.ts';
import { misreadValue } from './native/client-escapes.ts';
import type { Dialect, DialectContext, LexicalMode, Plan } from './plan.ts';
import { mayWrite } from './plan-writes.ts';

const sessionVerbs = new Set(['set', 'use', 'show', 'kill', 'begin', 'start', 'commit', 'rollback']);
/** MySQL clients ask for these by themselves. */
const sessionValues = new Set(['@@', 'database', 'connection_id']);

/** Matches DuckDB's comments, strings, quoted names, words and symbols. An unclosed one runs to the end. */
const tokenPattern =
  /--[^\n]*|\/\*[^]*?(?:\*\/|$)|e'(?:[^'\\]+|\\[^]|'')*'?|'[^']*'?|"[^"]*"?|(\$(?:[a-z_]\w*)?\$)[^]*?(?:\1|$)|[\w$]+|@@|\S/gi;

export function* duckdbTokens(text: string): Generator<RegExpExecArray> {
  for (const token of text.matchAll(tokenPattern)) if (!/^(--|\/\*)/.test(token[0])) yield token;
}

export function isAboutSession(text: string): boolean {
  const wordOf = (token?: RegExpExecArray): string => token?.[0].toLowerCase() ?? '';
  const [verb, first] = duckdbTokens(text);
  if (wordOf(verb) !== 'select') return verb === undefined || sessionVerbs.has(wordOf(verb));
  return sessionValues.has(wordOf(first)) && !Array.from(duckdbTokens(text), wordOf).includes('from');
}

export class ColumnstoreDialect implements Dialect {
  readonly #mysql: Dialect;

  constructor(mysql: Dialect) {
    this.#mysql = mysql;
  }

  splitStatements(text: string, mode: LexicalMode): readonly string[] {
    // `translate` refuses it, before any part of it runs.
    if (mayBeMisread(text, mode)) return [text];
    const statements: string[] = [];
    let [start, isEmpty] = [0, true];
    for (const { 0: token, index } of duckdbTokens(text)) {
      if (token === ';' && !isEmpty) statements.push(text.slice(start, index));
      isEmpty = token === ';';
      if (isEmpty) start = index + 1;
      if (statements.length > dialectStatementsMax)
        throw new ObError('OBS_SQL_TOO_MANY_STATEMENTS', { max: dialectStatementsMax });
    }
    return isEmpty && statements.length > 0 ? statements : [...statements, text.slice(start)];
  }

  countParameters(text: string): number {
    return [...duckdbTokens(text)].filter(([token]) => token === '?').length;
  }

  translate(text: string, context: DialectContext): readonly Plan[] {
    if (isAboutSession(text)) {
      const plans = this.#mysql.translate(text, context);
      // Such as SET PASSWORD, or a statement in one of MySQL's executable comments.
      return plans.some(mayWrite) ? refusal('a statement that writes') : plans;
    }
    if (context.textIsBytes) return refusal('text that is not UTF-8');
    if (mayBeMisread(text, context))
      return refusal(
        'a value that the driver may have escaped as for MySQL; bind it in a prepared statement',
      );
    return [{ kind: 'columnstore', sql: text }];
  }
}

const refusal = (what: string): readonly Plan[] => [
  { kind: 'error', error: new ObError('OBS_COLUMNSTORE_REFUSED', { what }) },
];

/** DuckDB reads strings as SQLite does, but brackets and backticks do not quote, so look inside them too. */
const mayBeMisread = (text: string, { clientName }: LexicalMode): boolean =>
  misreadValue(text.replaceAll(/[[\]`]/g, ' '), clientName) !== undefined;
