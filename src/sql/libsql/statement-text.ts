/**
 * Rewrites a libSQL client's statement for a session of the SQLite dialect, which knows only `?` and has
 * MySQL's transaction statements.
 */
import { setImmediate } from 'node:timers/promises';
import { ObError } from '../../base/errors.ts';
import { backquoted, type SqliteToken, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import type { LibsqlOptions, LibsqlValue } from '../../mysql/libsql-command.ts';
import { parametersMax, scannedCharactersPerTurn } from '../limits.ts';

/** An error that SQLite itself would report. */
export const sqliteError = (message: string): ObError =>
  new ObError('OBS_SQL_FAILED', { message, sqliteCode: 'SQLITE_ERROR', sqliteMessage: message });

export interface NumberedText {
  readonly sql: string;
  /** The parameter names with their prefixes, in SQLite's numbering. `?` and unused numbers are null. */
  readonly names: readonly (string | null)[];
  /** For each `?` of `sql`, its index in `names`. */
  readonly uses: readonly number[];
}

/** SQLite names result columns by their text, so parameter names stay in comments (`withParameterNames`). */
export async function numberParameters(text: string): Promise<NumberedText> {
  const parameter = /\?\d*|[:@$][\w$\u0080-\uffff]+/y;
  const names: (string | null)[] = [];
  const uses: number[] = [];
  const indexes = new Map<string, number>();
  let [sql, from, yieldAt] = ['', 0, scannedCharactersPerTurn];
  for (const { start } of /[?:@$]/.test(text) ? sqliteTokens(text) : []) {
    if (start > yieldAt) yieldAt = await setImmediate(start + scannedCharactersPerTurn);
    if (start < from || !'?:@$'.includes(text.charAt(start))) continue;
    parameter.lastIndex = start;
    const name = parameter.exec(text)?.[0];
    if (name === undefined) continue;
    const index = /^\?\d/.test(name) ? Number(name.slice(1)) - 1 : (indexes.get(name) ?? names.length);
    if (index < 0 || index >= parametersMax || uses.length >= parametersMax)
      throw sqliteError(`a statement can use at most ${parametersMax} parameters, numbered from ?1`);
    while (names.length <= index) names.push(null);
    uses.push(index);
    if (name === '?') continue;
    names[index] ??= name;
    indexes.set(name, index);
    sql += `${text.slice(from, start)}(?/*=${name}*/)`;
    from = start + name.length;
  }
  return { sql: sql + text.slice(from), names, uses };
}

export const withParameterNames = (column: string): string =>
  column.replaceAll(/\(\?\/\*=([^*]+)\*\/\)/g, '$1');

/** The value of each `?`. A name may lack its sign, and wins over a position. Throws OBS_LIBSQL_ARGUMENTS. */
export function argumentsOf({ names, uses }: NumberedText, options: LibsqlOptions): LibsqlValue[] {
  const positional = options.args ?? [];
  if (positional.length > names.length)
    throw new ObError('OBS_LIBSQL_ARGUMENTS', {
      what: `${positional.length} values for ${names.length} parameters`,
    });
  const named = new Map(options.named_args?.map(({ name, value }) => [name, value]));
  return uses.map(index => {
    const name = names[index] ?? `?${index + 1}`;
    const value = named.get(name) ?? named.get(name.slice(1)) ?? positional[index];
    if (value === undefined) throw new ObError('OBS_LIBSQL_ARGUMENTS', { what: `no value for ${name}` });
    return value;
  });
}

/** Enough tokens to recognize every transaction statement, and one more. */
const headTokens = 6;

export function headOf(text: string): SqliteToken[] {
  const head: SqliteToken[] = [];
  for (const token of sqliteTokens(text)) if (head.push(token) === headTokens) break;
  return head;
}

/** The session's form of a transaction statement, or undefined for any other statement. */
export function transactionStatement(text: string, head: readonly SqliteToken[]): string | undefined {
  const words = head.map(token => token.text).join(' ');
  if (/^begin( transaction)? readonly$/.test(words)) return 'START TRANSACTION READ ONLY';
  if (/^begin( deferred)?( transaction)?$/.test(words)) return 'BEGIN';
  if (/^begin (immediate|exclusive)( transaction)?$/.test(words)) return 'BEGIN IMMEDIATE';
  if (/^(commit|end)( transaction)?$/.test(words)) return 'COMMIT';
  if (/^rollback( transaction)?$/.test(words)) return 'ROLLBACK';
  if (!/^(savepoint|(release|rollback( transaction)? to)( savepoint)?) \S+$/.test(words)) return undefined;
  const verb = head[0]?.text;
  const name = backquoted(tokenName(text, head.at(-1)));
  return `${verb === 'rollback' ? 'ROLLBACK TO' : verb} ${name}`;
}

const sqliteStatement =
  /^(select|values|with|insert|replace|update|delete|explain|pragma|reindex|analyze|vacuum|attach|detach|(create|drop|alter) (table|index|unique|view|trigger|virtual|temp|temporary)) /;

/** A token must not reach MySQL's statements for settings, users and administration. */
export function mustBeSqlite(text: string, [first, second]: readonly SqliteToken[]): void {
  if (sqliteStatement.test(`${first?.text} ${second?.text} `)) return;
  const near = /^(create|drop|alter|begin|commit|end|rollback)$/.test(first?.text ?? '') ? second : first;
  throw sqliteError(
    near === undefined ? 'incomplete input' : `near "${text.slice(near.start, near.end)}": syntax error`,
  );
}
