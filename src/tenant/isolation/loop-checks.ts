/**
 * Rewrites SQLite text so that each of its loops calls the interrupt check. Every WHERE clause gets one
 * always-true term for each table of its FROM clause. The term names a column of that table, which makes
 * SQLite evaluate it inside that table's loop, whatever join order it chooses. Views are replaced by their
 * rewritten queries.
 *
 * Must never change what a statement returns or writes. It reads only as much grammar as it needs, so the
 * caller must prepare the result, and keep the original text if SQLite rejects it.
 */
import { doubleQuoted, type SqliteToken, sqliteTokens, tokenName } from '../../base/sqlite-script.ts';
import type { Loops } from '../query-plan.ts';
import { checkFunction } from './interrupt-check.ts';
import { expandedViewCharactersMax, expandedViewsMax, rowIdSampledLoopsMax, rowsPerCheck } from './limits.ts';

export interface LoopSchema {
  /** The name of a query's first column; undefined if SQLite cannot prepare the query. */
  firstColumn(query: string): string | undefined;
  /** The CREATE text of a view, by its name in lower case. */
  view(name: string): string | undefined;
}

interface Rewriting extends LoopSchema {
  readonly onUncheckedView: () => void;
}

/** The WITH clauses around a query, outermost first, and the tables that they define. */
interface Scope {
  readonly clauses: readonly string[];
  readonly names: readonly string[];
}

/** A table of a FROM clause. */
interface Source {
  /** The qualified name of one of its columns. */
  readonly column: string;
  /** For a `table`, `column` is the row id. A `query` has checks of its own. */
  readonly kind: 'table' | 'query' | 'other';
}

/** A SELECT, UPDATE or DELETE whose WHERE clause has not ended yet. */
interface Query {
  readonly sources: Source[];
  hasOuterJoin: boolean;
  /** Without a WHERE clause, SQLite runs this query on one table without a loop. */
  hasShortcut: boolean;
  place: 'before-from' | 'from' | 'where';
}

const wordSet = (words: string): ReadonlySet<string> => new Set(words.split(' '));
const queryStarts = wordSet('select with values');
const whereEnds = wordSet('group having order limit union intersect except returning ;');
const outerJoins = wordSet('left right full');
const afterTable = wordSet(', ) where join natural inner cross left right full on using indexed not set');
const rowid = '_rowid_';

const newQuery = (): Query => ({
  sources: [],
  hasOuterJoin: false,
  hasShortcut: false,
  place: 'before-from',
});

class TooManyViews extends Error {}

/**
 * Adds checks to a statement or to the CREATE text of a trigger. The `loops` of its plan set their frequency.
 * Returns undefined if its views expand beyond the limits: each level of views can double the text.
 * Calls `onUncheckedView` for each view that it cannot replace, whose loops therefore have no checks.
 */
export function withLoopChecks(
  sql: string,
  schema: LoopSchema,
  loops: Loops,
  onUncheckedView = (): void => {},
): string | undefined {
  let [views, characters] = [0, 0];
  const limited: Rewriting = {
    onUncheckedView,
    firstColumn: query => schema.firstColumn(query),
    view(name) {
      const text = schema.view(name);
      if (text === undefined) return undefined;
      views += 1;
      characters += text.length;
      if (views > expandedViewsMax || characters > expandedViewCharactersMax) throw new TooManyViews();
      return text;
    },
  };
  try {
    return new LoopChecks(sql, limited, loops, []).statement();
  } catch (error) {
    if (error instanceof TooManyViews) return undefined;
    throw error;
  }
}

class LoopChecks {
  readonly #sql: string;
  readonly #schema: Rewriting;
  readonly #loops: Loops;
  /** The views that are being expanded. */
  readonly #views: readonly string[];
  readonly #tokens: readonly SqliteToken[];
  /** Maps the index of an opening parenthesis to that of its closing one. */
  readonly #closers = new Map<number, number>();
  /** The edits are sorted by position. */
  readonly #edits: { readonly start: number; readonly end: number; readonly text: string }[] = [];
  /** CREATE TABLE … AS stores the text of a result column as its name. */
  #keepsResultColumns = false;

  constructor(sql: string, schema: Rewriting, loops: Loops, views: readonly string[]) {
    this.#loops = loops;
    this.#sql = sql;
    this.#schema = schema;
    this.#views = views;
    const open: number[] = [];
    this.#tokens = [...sqliteTokens(sql)];
    for (const [at, { text }] of this.#tokens.entries()) {
      if (text === '(') open.push(at);
      if (text === ')') this.#closers.set(open.pop() ?? -1, at);
    }
  }

  statement(): string {
    const isTrigger = this.#word(0) === 'create' && this.#word(1) === 'trigger';
    this.#keepsResultColumns = this.#word(0) === 'create' && !isTrigger;
    const from = isTrigger ? this.#find('begin', 0) + 1 : 0;
    // Triggers that only insert VALUES multiply each other without any loop.
    if (isTrigger) this.#insertBefore(from, ` SELECT ${sampled('0')};`);
    this.#walk(from, this.#tokens.length, { clauses: [], names: [] });
    return this.#edited(0);
  }

  /** The view as a subquery, or undefined if a table of `scope` would hide one that it reads. */
  #asSubquery(scope: Scope): string | undefined {
    const as = this.#find('as', 0);
    if (this.#tokens.some((_, at) => at > as && scope.names.includes(this.#name(at)))) return undefined;
    const columns = this.#word(as - 1) === ')' ? this.#text(this.#find('(', 0), as) : '';
    this.#walk(as + 1, this.#tokens.length, { clauses: [], names: [] });
    const name = `__obs_view${this.#views.length}`;
    return `(WITH ${name}${columns} AS (${this.#edited(this.#start(as + 1))}\n) SELECT * FROM ${name})`;
  }

  /** Rewrites the tokens of one level of parentheses. */
  #walk(from: number, to: number, outer: Scope): void {
    let scope = outer;
    let query = newQuery();
    let inResultColumns = false;
    for (let at = from; at < to; at++) {
      const word = this.#word(at);
      const previous = this.#word(at - 1);
      if (this.#endsWhere(at)) {
        this.#finish(query, at);
        query = newQuery();
        if (word === ';') scope = outer;
      } else if (word === '(') {
        if (!(inResultColumns && this.#keepsResultColumns)) this.#walk(at + 1, this.#closer(at), scope);
        at = this.#closer(at);
      } else if (word === 'with' && previous !== '.') scope = this.#withClause(at, scope);
      else if (word === 'select') inResultColumns = true;
      else if (word === 'in') this.#noteViewAfterIn(at);
      else if (word === 'update' && previous !== 'do')
        at = this.#table(at + (this.#word(at + 1) === 'or' ? 3 : 1), query, scope, 'written');
      else if (word === 'from' && previous !== 'distinct') {
        inResultColumns = false;
        query.place = 'from';
        const counts = this.#words(at - 5, at) === 'select count ( * )';
        query.hasShortcut = previous === 'delete' || counts || this.#word(from - 2) === 'in';
        at = this.#table(at + 1, query, scope, previous === 'delete' ? 'written' : 'read');
      } else if (word === 'where' && needsChecks(query)) {
        query.place = 'where';
        this.#insertBefore(at + 1, ` ${checksOf(query, this.#loops)} AND (`);
      } else if (query.place === 'from') {
        query.hasOuterJoin ||= outerJoins.has(word);
        if (word === ',' || word === 'join') at = this.#table(at + 1, query, scope, 'read');
      }
    }
    this.#finish(query, to);
  }

  #endsWhere(at: number): boolean {
    const word = this.#word(at);
    if (word === 'window') return this.#word(at + 2) === 'as';
    return whereEnds.has(word) || (word === 'on' && this.#word(at + 1) === 'conflict');
  }

  #finish(query: Query, at: number): void {
    const { sources, hasShortcut, place } = query;
    if (place === 'where') this.#insertBefore(at, ')');
    else if (needsChecks(query) && !(sources.length === 1 && hasShortcut))
      this.#insertBefore(at, ` WHERE ${checksOf(query, this.#loops)} `);
  }

  /** The scope inside and after the WITH clause at `start`. */
  #withClause(start: number, outer: Scope): Scope {
    const names = [...outer.names];
    let at = this.#word(start + 1) === 'recursive' ? start + 1 : start;
    do {
      names.push(this.#name(at + 1));
      at = this.#closer(this.#find('(', this.#find('as', at))) + 1;
    } while (this.#word(at) === ',');
    return { clauses: [...outer.clauses, this.#text(start, at)], names };
  }

  /** Adds the table or subquery at `first` to the query. Returns the index of its last token. */
  #table(first: number, query: Query, scope: Scope, use: 'read' | 'written'): number {
    let at = first;
    // The parentheses of a nested join are skipped; `#walk` ignores the closing ones.
    while (this.#word(at) === '(' && !queryStarts.has(this.#word(at + 1))) at += 1;
    const isSubquery = this.#word(at) === '(';
    const nameAt = this.#word(at + 1) === '.' ? at + 2 : at;
    const sourceEnd = (isSubquery ? this.#closer(at) : nameAt) + 1;
    const source = this.#text(at, sourceEnd);
    const end = !isSubquery && this.#word(sourceEnd) === '(' ? this.#closer(sourceEnd) + 1 : sourceEnd;
    const aliasAt = this.#aliasAt(end);
    const ownName = isSubquery ? `__obs_rows${at}` : this.#text(nameAt, nameAt + 1);
    const alias = aliasAt === undefined ? ownName : this.#text(aliasAt, aliasAt + 1);
    const implicitAlias = aliasAt === undefined ? ` AS ${ownName}` : '';

    if (end > sourceEnd) this.#walk(sourceEnd + 1, end - 1, scope);
    let isQuery = isSubquery;
    if (isSubquery) {
      this.#walk(at + 1, sourceEnd - 1, scope);
      this.#insertBefore(end, implicitAlias);
    } else if (use === 'read') {
      const name = this.#name(nameAt);
      const view = nameAt === at && scope.names.includes(name) ? undefined : this.#view(name, scope);
      isQuery = view !== undefined;
      if (isQuery)
        this.#edits.push({ start: this.#start(at), end: this.#start(end), text: ` ${view}${implicitAlias}` });
    }
    const probe = (column: string): string | undefined =>
      this.#schema.firstColumn(
        scope.clauses.reduceRight(
          (inner, clause) => `${clause} SELECT * FROM (${inner})`,
          `SELECT ${column} FROM ${source}`,
        ),
      );
    // Every index has the row id, so naming it keeps a covering index covering.
    const kind = isQuery ? 'query' : probe(rowid) === undefined ? 'other' : 'table';
    const column = kind === 'table' ? rowid : probe('*');
    if (column !== undefined) query.sources.push({ column: `${alias}.${doubleQuoted(column)}`, kind });
    return aliasAt ?? end - 1;
  }

  #view(name: string, scope: Scope): string | undefined {
    const sql = this.#views.includes(name) ? undefined : this.#schema.view(name);
    if (sql === undefined) return undefined;
    const query = new LoopChecks(sql, this.#schema, this.#loops, [...this.#views, name]).#asSubquery(scope);
    if (query === undefined) this.#schema.onUncheckedView();
    return query;
  }

  /** SQLite allows the name of a table or view in place of the parentheses after IN. */
  #noteViewAfterIn(at: number): void {
    const name = this.#name(this.#word(at + 2) === '.' ? at + 3 : at + 1);
    if (this.#schema.view(name) !== undefined) this.#schema.onUncheckedView();
  }

  #aliasAt(at: number): number | undefined {
    const word = this.#word(at);
    if (word === 'as') return at + 1;
    return word === '' || afterTable.has(word) || this.#endsWhere(at) ? undefined : at;
  }

  /** Inserts directly after the previous token, and so never inside a comment. */
  #insertBefore(at: number, text: string): void {
    this.#edits.push({ start: this.#start(at), end: this.#start(at), text });
  }

  #edited(from: number): string {
    let result = '';
    let copied = from;
    for (const { start, end, text } of this.#edits) {
      result += this.#sql.slice(copied, start) + text;
      copied = end;
    }
    return result + this.#sql.slice(copied);
  }

  #word(at: number): string {
    return this.#tokens[at]?.text ?? '';
  }

  #words(from: number, to: number): string {
    return this.#tokens
      .slice(Math.max(0, from), to)
      .map(({ text }) => text)
      .join(' ');
  }

  /** A name in lower case, without its quotes. */
  #name(at: number): string {
    return tokenName(this.#sql, this.#tokens[at]);
  }

  /** The end of the previous token: a slice from here includes the space and comments in between. */
  #start(at: number): number {
    return this.#tokens[Math.min(at, this.#tokens.length) - 1]?.end ?? 0;
  }

  #text(from: number, to: number): string {
    return this.#sql.slice(this.#start(from), this.#start(to));
  }

  #closer(at: number): number {
    return this.#closers.get(at) ?? this.#tokens.length;
  }

  #find(word: string, from: number): number {
    let at = from;
    while (at < this.#tokens.length && this.#word(at) !== word) at += 1;
    return at;
  }
}

const needsChecks = ({ sources }: Query): boolean =>
  sources.length > 1 || sources.some(({ kind }) => kind !== 'query');

/** `coalesce` names the column without evaluating it, which could fail on rows that are filtered out. */
const check = (column: string): string => `${checkFunction}(coalesce(0, ${column}))`;

/** A call into JavaScript costs as much as ten rows of a scan, so most rows skip it. */
const sampled = (column: string, number = 'random()'): string =>
  `CASE WHEN ${number} % ${rowsPerCheck} IS NOT 1 THEN 1 ELSE ${check(column)} END`;

/**
 * Sampling by row id is nearly free, but may miss a table entirely, such as a small one or one with negative
 * ids. That matters in a product of scans, or of many loops.
 * The rows that an outer join rejects never reach the WHERE clause, so if it scans, no row is skipped.
 * `likelihood` keeps the planner's estimates.
 */
function checksOf({ sources, hasOuterJoin }: Query, { scans, searches }: Loops): string {
  const termOf = ({ column, kind }: Source): string => {
    if (hasOuterJoin && scans > 1) return check(column);
    return kind === 'table' && scans <= 1 && scans + searches <= rowIdSampledLoopsMax
      ? sampled(column, column)
      : sampled(column);
  };
  return sources.map(source => `likelihood(${termOf(source)}, 1.0)`).join(' AND ');
}
