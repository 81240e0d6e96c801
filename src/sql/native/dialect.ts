/**
 * The native dialect: SQLite's statements reach the engine untranslated, under its statement guard. The
 * statements that SQLite does not have (SET, SHOW, users, administration, the system views) are left to the
 * MySQL dialect.
 *
 * When in doubt it requires a privilege, as the MySQL dialect does.
 */
import { isObError, ObError } from '../../base/errors.ts';
import { lastUseMark } from '../../base/last-use.ts';
import { firstToken, splitScript, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import { TextCache } from '../../base/text-cache.ts';
import { dialectStatementsMax } from '../limits.ts';
import type { Dialect, DialectContext, LexicalMode, Plan, Privilege } from '../plan.ts';
import { schemaNeedsOf } from '../privileges.ts';
import { checkSqliteSize } from '../statement-size.ts';
import { misreadValue } from './client-escapes.ts';
import { followsTable, tableListSql, withoutHiddenObjects } from './hidden-objects.ts';
import { withNestedJson } from './json-subqueries.ts';
import { refuseStoredClock } from './local-zone.ts';
import { planSessionPragma, readPragma } from './pragmas.ts';
import { mayCallCounter, refuseStoredCounters, withSessionCounters } from './session-counters.ts';
import { dialectVariable } from './tenant-dialect.ts';
import { refuseStoredSearch, withVectorSearches } from './vector-searches.ts';

const schemaVerbs = new Set(['create', 'drop', 'alter']);
const schemaObjects = new Set([
  'table',
  'index',
  'unique',
  'view',
  'trigger',
  'virtual',
  'temp',
  'temporary',
]);
const systemSchemas = new Set(['oceanbase', 'information_schema']);
const readingWords = new Set(['select', 'where', 'returning', 'in', 'update']);

const sessionFunctions = new Set(['database', 'schema', 'user', 'current_user', 'version', 'connection_id']);
/** The session reports the last row of an INSERT, as SQLite does. */
const lastRowid = ['made'] as const;

const wordsOf = (text: string): string[] => Array.from(sqliteTokens(text), token => token.text);

/** MySQL's lexer would refuse a comment without a space after its dashes, such as drizzle-kit writes. */
function withoutLeadingComments(text: string): string {
  for (const { start } of sqliteTokens(text, 0, true))
    if (!/^(--|\/\*[^!+])/.test(text.slice(start, start + 3))) return text.slice(start);
  return text;
}

/**
 * The first SET of mysqldump, and the one at the top of its output. Both sessions continue in the MySQL
 * dialect: under NO_BACKSLASH_ESCAPES the program would cut values at a zero byte, and leave backslashes for
 * the reload to misread.
 */
const dumpOpening = /^\s*\/\*!\d{5} SET (@@SQL_MODE='|@OLD_SQL_MODE=@@SQL_MODE,)/;

const withMysqlDialect = (plan: Plan): Plan =>
  plan.kind === 'set'
    ? {
        ...plan,
        assignments: [...plan.assignments, { scope: 'session', name: dialectVariable, value: 'mysql' }],
      }
    : plan;

/** The plans of any other text are the same in every session. */
const mayReadSession = (sql: string): boolean => /pragma/i.test(sql) || mayCallCounter(sql);

const sharedPlans = new TextCache<readonly Plan[] | null>();

export class NativeDialect implements Dialect {
  readonly #mysql: Dialect;

  constructor(mysql: Dialect) {
    this.#mysql = mysql;
  }

  splitStatements(text: string, mode?: LexicalMode): readonly string[] {
    // `translate` refuses it, before any part of it runs.
    if (misreadValue(text, mode?.clientName) !== undefined) return [text];
    checkSqliteSize(text);
    const { statements, rest } = splitScript(text);
    if (statements.length > dialectStatementsMax)
      throw new ObError('OBS_SQL_TOO_MANY_STATEMENTS', { max: dialectStatementsMax });
    return statements.length > 0 && firstToken(rest) === undefined ? statements : [...statements, rest];
  }

  countParameters(text: string): number {
    return wordsOf(text).filter(word => word === '?').length;
  }

  translate(text: string, context: DialectContext): readonly Plan[] {
    const what = context.textIsBytes
      ? "text that is not UTF-8 in the SQLite dialect; write bytes as x'…'"
      : misreadValue(text, context.clientName);
    if (what !== undefined) return [{ kind: 'error', error: new ObError('OBS_SQL_NOT_SUPPORTED', { what }) }];
    try {
      const plansOf = (sql: string): readonly Plan[] | null => sqlitePlans(sql, context);
      const plans = mayReadSession(text) ? plansOf(text) : sharedPlans.of(text, plansOf);
      if (plans !== null) return plans;
    } catch (error) {
      if (!isObError(error)) throw error;
      return [{ kind: 'error', error }];
    }
    const plans = this.#mysql.translate(withoutLeadingComments(text), context);
    return dumpOpening.test(text) ? plans.map(withMysqlDialect) : plans;
  }
}

/** Null for a statement of the MySQL dialect. */
function sqlitePlans(sql: string, context: DialectContext): readonly Plan[] | null {
  checkSqliteSize(sql);
  const words = wordsOf(sql);
  if (words[0] === 'pragma') return pragmaPlans(sql, words, context);
  const plan = planOf(sql, words, context);
  return plan === null ? null : [plan];
}

function planOf(sql: string, words: readonly string[], context: DialectContext): Plan | null {
  const [verb = '', object = ''] = words;
  const isSystem = (word: string, at: number): boolean =>
    word === '@@' || (words[at + 1] === '.' && systemSchemas.has(word));
  if (words.some(isSystem) || (schemaVerbs.has(verb) && !schemaObjects.has(object))) return null;
  // MySQL clients ask for these by themselves.
  if (verb === 'select' && sessionFunctions.has(object) && words[2] === '(' && !words.includes('from'))
    return null;
  switch (verb) {
    case 'select':
    case 'values':
    case 'with':
    case 'insert':
    case 'replace':
    case 'update':
    case 'delete': {
      const ofSession = withSessionPragmas(
        withSessionCounters(withNestedJson(withVectorSearches(sql)), context),
        context,
      );
      return dataPlan(withoutHiddenObjects(ofSession), words);
    }
    case 'explain':
      return { kind: 'engine', class: 'select', sql };
    case 'create':
    case 'alter':
      refuseStoredClock(sql);
      refuseStoredCounters(sql);
      refuseStoredSearch(sql);
      return schemaPlan(withNestedJson(withVectorSearches(sql)), words);
    case 'drop':
    case 'reindex':
    case 'analyze':
    case 'attach':
    case 'detach':
    case 'vacuum':
      return schemaPlan(sql, words);
    case 'end':
      return { kind: 'commit' };
    default:
      return null;
  }
}

/** The table `pragma_NAME` would report the shared connection's value. */
function withSessionPragmas(sql: string, context: DialectContext): string {
  if (!/pragma_/i.test(sql)) return sql;
  const tokens = [...sqliteTokens(sql)];
  let [text, from] = ['', 0];
  for (const [at, token] of tokens.entries()) {
    const table = tokenName(sql, token);
    const found = table.startsWith('pragma_')
      ? readPragma(table.slice('pragma_'.length), context)
      : undefined;
    const isTable = /^(from|join|,)$/.test(tokens[at - 1]?.text ?? '') && tokens[at + 1]?.text !== '.';
    if (found === undefined || !isTable || token.text === "'") continue;
    const last = tokens[at + 1]?.text === '(' ? at + 2 : at;
    const hasAlias = !followsTable.test(tokens[last + 1]?.text ?? ';');
    text += `${sql.slice(from, token.start)}(SELECT ${String(found[1])} AS ${found[0]})${hasAlias ? '' : ` AS ${table}`}`;
    from = tokens[last]?.end ?? sql.length;
  }
  return text + sql.slice(from);
}

function dataPlan(sql: string, words: readonly string[]): Plan {
  // REPLACE followed by a parenthesis is a function.
  const replaces = words.some((word, at) => word === 'replace' && words[at + 1] !== '(');
  const written = (['insert', 'update', 'delete'] as const).find(verb => words.includes(verb));
  const kind = written ?? (replaces && words.includes('into') ? 'insert' : 'select');
  if (kind === 'select') return { kind: 'engine', class: kind, sql };
  const alsoNeeds: Privilege[] = [];
  if (words.some(word => readingWords.has(word))) alsoNeeds.push('SELECT');
  if (words.includes('update')) alsoNeeds.push('UPDATE');
  if (replaces || (kind === 'insert' && mayCommandFullText(sql, words))) alsoNeeds.push('DELETE');
  return { kind: 'engine', class: kind, alsoNeeds, sql, ...(kind === 'insert' ? { ids: lastRowid } : {}) };
}

/** An FTS5 command, which may empty the index, inserts into the column that has the table's name. */
function mayCommandFullText(sql: string, words: readonly string[]): boolean {
  const into = words.indexOf('into');
  const open = words.indexOf('(', into);
  if (into < 0 || open < 0 || words[open - 1] === 'values') return false;
  const close = words.indexOf(')', open);
  const tokens = sqliteTokens(sql)
    .take(close < 0 ? words.length : close)
    .toArray();
  const name = (at: number): string => tokenName(sql, tokens[at]);
  const table = name(words[into + 2] === '.' ? into + 3 : into + 1);
  return words.slice(open + 1, close).some((_, at) => name(open + 1 + at) === table);
}

function schemaPlan(sql: string, words: readonly string[]): Plan {
  // A trigger or a view runs its statements for any user.
  const needs = (['SELECT', 'INSERT', 'UPDATE', 'DELETE'] as const).filter(each =>
    words.includes('trigger')
      ? true
      : each === 'SELECT' && (words.includes('select') || words.includes('virtual')),
  );
  return {
    kind: 'engine',
    class: 'ddl',
    schemaNeeds: schemaNeedsOf(words),
    alsoNeeds: needs,
    sql,
    transactional: true,
  };
}

function pragmaPlans(sql: string, words: readonly string[], context: DialectContext): readonly Plan[] {
  const names = Array.from(sqliteTokens(sql), token => tokenName(sql, token));
  const [name = '', ...rest] = names.slice(words[2] === '.' ? 3 : 1, words.at(-1) === ';' ? -1 : undefined);
  const argument = rest.length === 0 ? undefined : rest.join('').replace(/^=|^\((.*)\)$/s, '$1');
  const writes =
    name === 'optimize' ||
    name === 'incremental_vacuum' ||
    (argument !== undefined && (name === 'user_version' || name === 'application_id'));
  if (writes) return [schemaPlan(sql, words)];
  const schema = words[2] === '.' ? names[1] : undefined;
  if (name === 'table_list' && argument === undefined && (schema ?? 'main') === 'main') {
    const query = schema === undefined ? tableListSql : `${tableListSql} AND schema = 'main'`;
    return [{ kind: 'engine', class: 'select', sql: query }];
  }
  const plans = planSessionPragma(name, argument, context) ?? [{ kind: 'engine', class: 'select', sql }];
  const isLastUse = sql.includes(lastUseMark);
  return plans.map(plan => (plan.kind === 'set' ? { ...plan, isLastUse } : plan));
}
