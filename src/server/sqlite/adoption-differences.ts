/**
 * Finds what will behave differently once a database is a tenant, as far as the file shows it. The manual
 * lists these differences in `docs/applications/differences.md`.
 */
import type Database from 'better-sqlite3';
import { isObError, ObError } from '../../base/errors.ts';
import { type SqliteToken, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { withNestedJson } from '../../sql/native/json-subqueries.ts';
import { editSchema, schemaOf } from './closed-database.ts';

/** A warning names this many objects, and counts the others. */
const namedMax = 5;

export function listed(names: readonly string[]): string {
  const more = names.length - namedMax;
  return names.slice(0, namedMax).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

/**
 * Treats each definition as the SQLite dialect would if a client sent it. Those of the MySQL dialect, which an
 * export may have, are already the server's own. Throws OBS_ADOPT_UNSUPPORTED.
 */
export function adaptDefinitions(copy: Database.Database, source: string): void {
  const native = schemaOf(copy).filter(({ sql }) => !sql.includes('/*mysql {'));
  const adapted = native.map(object => {
    try {
      return { ...object, sql: withNestedJson(object.sql) };
    } catch (error) {
      if (!isObError(error)) throw error;
      const objects = `${object.type} ${object.name} (${error.message})`;
      throw new ObError('OBS_ADOPT_UNSUPPORTED', { path: source, objects }, error);
    }
  });
  editSchema(copy, adapted);
}

/** Returns a warning for each kind of difference, with its remedy. */
export function findDifferences(copy: Database.Database): string[] {
  const objects = schemaOf(copy);
  const having = (test: (sql: string) => boolean): string[] =>
    objects.filter(({ sql }) => test(sql)).map(({ type, name }) => `${type} ${name}`);
  const warnings: string[] = [];
  const local = having(usesLocalTime);
  if (local.length > 0)
    warnings.push(
      `the modifier 'localtime' or 'utc' is used in ${listed(local)}. It takes the time zone of the server that leads the tenant; start the servers of all sites with the application's TZ, or store UTC`,
    );
  return warnings;
}

/** An open parenthesis. */
interface Bracket {
  /** The word before it, which may be a function. */
  readonly name: string;
  readonly isQuery: boolean;
  /** The number of the current argument, from 0. */
  argument: number;
}

/** Calls `visit` for each token, with the parentheses around it, innermost last, until it returns true. */
function someToken(sql: string, visit: (token: SqliteToken, around: readonly Bracket[]) => boolean): boolean {
  const tokens = [...sqliteTokens(sql)];
  const around: Bracket[] = [];
  return tokens.some((token, at) => {
    const inner = around.at(-1);
    if (token.text === '(') {
      const isQuery = /^(select|with|values)$/.test(tokens[at + 1]?.text ?? '');
      around.push({ name: tokens[at - 1]?.text ?? '', isQuery, argument: 0 });
    } else if (token.text === ')') around.pop();
    else if (token.text === ',' && inner !== undefined) inner.argument++;
    return visit(token, around);
  });
}

const timeFunctions = /^(date|time|datetime|julianday|unixepoch|strftime)$/;

const usesLocalTime = (sql: string): boolean =>
  /localtime|utc/i.test(sql) &&
  someToken(
    sql,
    (token, around) =>
      token.text === "'" &&
      /^(localtime|utc)$/.test(tokenName(sql, token)) &&
      around.some(({ name }) => timeFunctions.test(name)),
  );
