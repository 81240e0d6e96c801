/**
 * Finds what will behave differently once a database is a tenant, as far as the file shows it. The manual
 * lists these differences in `docs/applications/differences.md`.
 */
import type Database from 'better-sqlite3';
import { type SqliteToken, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { schemaOf } from './closed-database.ts';

/** A warning names this many objects, and counts the others. */
const namedMax = 5;

export function listed(names: readonly string[]): string {
  const more = names.length - namedMax;
  return names.slice(0, namedMax).join(', ') + (more > 0 ? ` and ${more} more` : '');
}

/** Returns a warning for each kind of difference, with its remedy. */
export function findDifferences(copy: Database.Database): string[] {
  const objects = schemaOf(copy);
  const having = (test: (sql: string) => boolean): string[] =>
    objects.filter(({ sql }) => test(sql)).map(({ type, name }) => `${type} ${name}`);
  const warnings: string[] = [];
  const [nesting, local] = [having(nestsJsonSubquery), having(usesLocalTime)];
  if (nesting.length > 0)
    warnings.push(
      `a subquery gives its JSON to another JSON function in ${listed(nesting)}. A tenant inserts that as a string, whereas SQLite up to 3.53 nests it; write json((SELECT ...)) there, and in the application's queries`,
    );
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

/** The text of these functions carries the mark that makes it JSON. JSONB needs none. */
const givesJson =
  /^json(_(array|object|group_array|group_object|extract|insert|replace|set|patch|remove|quote))?$/;
/** A parenthesis after one of these gives the value of an expression inside it unchanged. */
const passesOn = /^([(,]|coalesce|ifnull|nullif|iif|if|then|else|select|distinct)$/;

const embedsValue = ({ name, argument }: Bracket): boolean =>
  /^jsonb?_(array|object|group_array|group_object|quote)$/.test(name) ||
  (argument > 0 && /^jsonb?_(insert|replace|set|array_insert)$/.test(name));

/** SQLite 3.54 removes that mark from the result of a scalar subquery. */
const nestsJsonSubquery = (sql: string): boolean =>
  /json/i.test(sql) &&
  someToken(sql, ({ text, start }, around) => {
    const isArrow = sql.startsWith('->', start) && sql[start + 2] !== '>';
    if (!isArrow && !givesJson.test(text)) return false;
    const taker = around.findLastIndex(({ name }) => !passesOn.test(name));
    const bracket = around[taker];
    return (
      bracket !== undefined && embedsValue(bracket) && around.slice(taker + 1).some(each => each.isQuery)
    );
  });
