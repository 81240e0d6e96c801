/**
 * Resolves a name by SQL's scoping rules: among the tables of the innermost query that has it, and through derived tables and
 * common table expressions to the columns or select items behind it. A column of a UNION has one origin for each member.
 */
import { dialectNestingMax } from '../limits.ts';
import type { TableShape } from '../plan.ts';
import { type TypedColumn, typedColumns } from './print/column-values.ts';
import { selectListEnds, selectModifiers } from './rewrite-words.ts';
import { expressionEnd, hasAlias, isPlainColumn } from './select-items.ts';
import type { StatementText } from './lex/statement-text.ts';
import { derivedTables } from './lex/table-references.ts';

type Range = readonly [from: number, to: number];

/** A table's column, the expression of a select item, or null if it is unknown. */
export type Origin = TypedColumn | Range | null;

export const isColumn = (origin: Origin | undefined): origin is TypedColumn =>
  origin !== null && origin !== undefined && 'column' in origin;

export interface ScopeTable {
  /** its first token */
  readonly at: number;
  /** in lower case, its name and its alias */
  readonly names: readonly string[];
  readonly shape: TableShape | null;
}

interface DerivedTable {
  /** the bracket around its query */
  readonly open: number;
  /** the names in its column list; empty without one */
  readonly columns: readonly string[];
  readonly known: Map<string, readonly Origin[]>;
}

type Source = ScopeTable | { readonly names: readonly string[]; readonly derived: DerivedTable };

/** One SELECT, or the statement around it. */
interface Query {
  readonly outer: Query | null;
  readonly sources: Source[];
}

export const compounds: ReadonlySet<string> = new Set(['union', 'except', 'intersect']);
const selectWord: ReadonlySet<string> = new Set(['select']);

export const haveOneType = ([first, ...others]: readonly Origin[]): boolean =>
  isColumn(first) &&
  others.every(
    other => isColumn(other) && other.typeText === first.typeText && other.strict === first.strict,
  );

export class NameOrigins {
  readonly #statement: StatementText;
  readonly #tables: readonly ScopeTable[];
  /** by token; empty for a statement with one query */
  readonly #queries: Query[] = [];
  #depth = 0;

  constructor(statement: StatementText, tables: readonly ScopeTable[]) {
    this.#statement = statement;
    this.#tables = tables;
    if (statement.tokens.findLastIndex(({ lower }) => lower === 'select') <= 0) return;
    this.#findQueries();
    for (const table of tables) this.#queries[table.at]?.sources.push(table);
    this.#findDerivedTables();
  }

  /** For the name in the tokens [from, to). Empty if no table has it. */
  of(from: number, to: number): readonly Origin[] {
    const name = this.#nameAt(to - 1);
    const isMeant = ({ names }: Source): boolean => to === from + 1 || names.includes(this.#nameAt(to - 3));
    for (let query = this.#queries[from] ?? null; query !== null; query = query.outer) {
      const found = this.#among(query.sources.filter(isMeant), name);
      if (found.length > 0) return found;
    }
    // The qualifier may be no table, such as NEW in a trigger.
    const named = this.#tables.filter(isMeant);
    return this.#among(named.length > 0 ? named : this.#tables, name);
  }

  #among(sources: readonly Source[], name: string): readonly Origin[] {
    const found = sources.map(source => this.#inSource(source, name)).filter(({ length }) => length > 0);
    return found.length < 2 || haveOneType(found.flat()) ? (found[0] ?? []) : [null];
  }

  #inSource(source: Source, name: string): readonly Origin[] {
    if ('shape' in source) {
      const typed = source.shape === null ? undefined : typedColumns(source.shape).get(name);
      return typed === undefined ? [] : [typed];
    }
    const { known } = source.derived;
    if (this.#depth >= dialectNestingMax) return [null];
    if (!known.has(name)) {
      this.#depth++;
      // A name in the table's own query may lead back here.
      known.set(name, []).set(name, [...new Set(this.#inDerived(source.derived, name))]);
      this.#depth--;
    }
    return known.get(name) ?? [];
  }

  #inDerived(table: DerivedTable, name: string): readonly Origin[] {
    const statement = this.#statement;
    // As in MySQL, the recursive members do not count for a column's type.
    const members = this.#members(table.open).filter(
      ([select]) => !this.#queries[select]?.sources.some(each => 'derived' in each && each.derived === table),
    );
    const lists = members.map(member => this.#items(member));
    const isNamed = ([from, to]: Range): boolean =>
      this.#nameAt(to - 1) === name && (hasAlias(statement, from, to) || isPlainColumn(statement, from, to));
    const isStar = ([, to]: Range): boolean => statement.symbol(to - 1) === '*';
    const [first = []] = lists;
    const index = table.columns.length > 0 ? table.columns.indexOf(name) : first.findIndex(isNamed);
    if (table.columns.length > 0 && index < 0) return [];
    const byPosition = index >= 0 && !lists.some(items => items.some(isStar));
    const origins = lists.map((items): readonly Origin[] => {
      const item = byPosition ? items[index] : items.find(isNamed);
      if (item !== undefined) return this.#ofItem(item);
      return items.filter(isStar).flatMap(([from, to]) => {
        const isMeant = ({ names }: Source) => to === from + 1 || names.includes(this.#nameAt(to - 3));
        return this.#among(this.#queries[from]?.sources.filter(isMeant) ?? [], name);
      });
    });
    if (index < 0 && !origins[0]?.length) return [];
    const isNull = (origin: Origin): boolean =>
      origin !== null && !isColumn(origin) && statement.source(...origin).toLowerCase() === 'null';
    const typed = origins.flatMap(each => (each.length === 0 ? [null] : each)).filter(each => !isNull(each));
    return typed.length === 0 ? [null] : typed;
  }

  /** A column without an alias is passed on as it is stored. */
  #ofItem([from, to]: Range): readonly Origin[] {
    const statement = this.#statement;
    const isPassedOn = isPlainColumn(statement, from, to) && statement.word(from) !== 'null';
    return isPassedOn ? this.of(from, to) : [[from, expressionEnd(statement, from, to)]];
  }

  #members(open: number): readonly Range[] {
    const statement = this.#statement;
    const close = statement.partner(open);
    const members: Range[] = [];
    for (let from = open + 1; from < close; ) {
      if (/^(all|distinct)$/.test(statement.word(from))) from++;
      const to = statement.find(from, close, compounds);
      if (statement.symbol(from) === '(') members.push(...this.#members(from));
      else members.push([statement.find(from, to, selectWord), to]);
      from = to + 1;
    }
    return members;
  }

  #items([select, to]: Range): readonly Range[] {
    const statement = this.#statement;
    let first = select + 1;
    while (selectModifiers.has(statement.word(first))) first++;
    return statement.list(first, statement.find(first, to, selectListEnds));
  }

  #findQueries(): void {
    const statement = this.#statement;
    const root: Query = { outer: null, sources: [] };
    const around: Query[] = [];
    let query = root;
    for (let at = 0; at < statement.tokens.length; at++) {
      if (statement.symbol(at) === '(') around.push(query);
      else if (statement.symbol(at) === ')') query = around.pop() ?? root;
      else if (statement.word(at) === 'select') query = { outer: around.at(-1) ?? root, sources: [] };
      else if (statement.word(at) === 'duplicate' && statement.word(at - 1) === 'on')
        query = { outer: query, sources: root.sources };
      this.#queries.push(query);
    }
  }

  #findDerivedTables(): void {
    const statement = this.#statement;
    const { brackets, definitions, reads } = derivedTables(statement);
    const aliasAt = (at: number): number => (statement.word(at) === 'as' ? at + 1 : at);
    const tableOf = (open: number, list: number): DerivedTable => {
      const names = statement.symbol(list) === '(' ? statement.list(list + 1, statement.partner(list)) : [];
      return { open, columns: names.map(([at]) => this.#nameAt(at)), known: new Map() };
    };
    for (const open of brackets) {
      const alias = aliasAt(statement.partner(open) + 1);
      const isMember = compounds.has(statement.word(alias)) || statement.symbol(alias) === ')';
      let first = open;
      while (statement.symbol(first) === '(') first++;
      if (isMember || !/^(select|with)$/.test(statement.word(first))) continue;
      this.#queries[open]?.sources.push({ names: [this.#nameAt(alias)], derived: tableOf(open, alias + 1) });
    }
    const common = Map.groupBy(
      definitions.map(at => {
        const as = statement.symbol(at + 1) === '(' ? statement.partner(at + 1) + 1 : at + 1;
        return { at, derived: tableOf(as + 1, at + 1) };
      }),
      ({ at }) => this.#nameAt(at),
    );
    for (const { from, to } of reads) {
      const names = [this.#nameAt(from), this.#nameAt(aliasAt(to))];
      const derived = common.get(this.#nameAt(from))?.findLast(({ at }) => at < from)?.derived;
      if (derived !== undefined) this.#queries[from]?.sources.push({ names, derived });
    }
  }

  #nameAt(at: number): string {
    return this.#statement.tokens[at]?.text.toLowerCase() ?? '';
  }
}
