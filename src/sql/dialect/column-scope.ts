/**
 * Resolves the names in a data statement to the columns of its tables, or to the select items of its derived tables. Tables
 * are looked up at the first question, so a statement whose meaning depends on no type needs none. A name that could mean
 * columns of different types resolves to nothing.
 */
import type { ValueType } from '../../builtins/values/value-type.ts';
import type { TableShape } from '../plan.ts';
import { type TypedColumn, typedColumns } from './print/column-values.ts';
import { haveOneType, isColumn, NameOrigins, type Origin, type ScopeTable } from './name-origins.ts';
import { selectListEnds, selectModifiers } from './rewrite-words.ts';
import { hasAlias } from './select-items.ts';
import { knownShapes, type ShapeLookup } from './bind/shape-lookup.ts';
import type { StatementText } from './lex/statement-text.ts';
import { tableReferences } from './lex/table-references.ts';

export class ColumnScope {
  readonly statement: StatementText;
  readonly isPortable: boolean;
  /** by token: the select item that a name in HAVING stands for, whatever column has that name */
  readonly aliases = new Map<number, readonly [number, number]>();
  /**
   * the results of `typeOf` by token range: each enclosing expression asks again, and a name may refer back to itself
   */
  readonly knownTypes = new Map<number, ValueType | undefined>();
  readonly #shapeOf: ShapeLookup;
  #tables: readonly ScopeTable[] | undefined;
  #origins: NameOrigins | undefined;
  #hasInnerQuery: boolean | undefined;
  #aliasNames: Set<string> | undefined;

  constructor(statement: StatementText, shapeOf: ShapeLookup) {
    this.statement = statement;
    this.#shapeOf = shapeOf;
    this.isPortable = shapeOf.portable === true;
  }

  /** What the tokens [from, to) may stand for; nothing unless they are a name. Throws TableNeeded. */
  origins(from: number, to: number): readonly Origin[] {
    if (!this.#isPath(from, to)) return [];
    const alias = to === from + 1 ? this.aliases.get(from) : undefined;
    if (alias !== undefined) return [alias];
    this.#origins ??= new NameOrigins(this.statement, this.#loadedTables());
    return this.#origins.of(from, to);
  }

  /** The column that the tokens [from, to) name, if they are a name. Throws TableNeeded. */
  column(from: number, to: number): TypedColumn | undefined {
    const origins = this.origins(from, to);
    const [first] = origins;
    return isColumn(first) && haveOneType(origins) ? first : undefined;
  }

  /** Whether the tokens [from, to) name a value that an inner query computes. Without one, no table is looked up. */
  isDerived(from: number, to: number): boolean {
    const { tokens } = this.statement;
    this.#hasInnerQuery ??= tokens.some(
      ({ lower }, at) => lower === 'select' && this.statement.symbol(at - 1) === '(',
    );
    const origins = this.#hasInnerQuery ? this.origins(from, to) : [];
    return origins.some(origin => origin !== null) && !haveOneType(origins);
  }

  /** The columns that `*` or `t.*` at the tokens [from, to) may stand for, without those whose name has several types. */
  columnsUnderStar(from: number, to: number): readonly TypedColumn[] {
    const tables = this.#loadedTables().filter(({ at }) => at > from);
    const named = tables.filter(({ names }) => to - from > 1 && names.includes(this.#nameAt(to - 3)));
    const all = (named.length > 0 ? named : tables).flatMap(({ shape }) =>
      shape === null ? [] : [...typedColumns(shape)],
    );
    const isClear = ([name, typed]: (typeof all)[number]): boolean =>
      !this.#itemAliases().has(name) &&
      all.every(([other, { typeText }]) => other !== name || typeText === typed.typeText);
    return all.filter(isClear).map(([, typed]) => typed);
  }

  tablesIn(from: number, to: number): readonly TableShape[] {
    return this.#loadedTables().flatMap(({ at, shape }) =>
      shape !== null && at >= from && at < to ? [shape] : [],
    );
  }

  /** Identifies the column that the tokens [from, to) name among the tables of one query. Undefined if they name none, or several. */
  columnOfQuery(from: number, to: number, query: readonly [number, number]): string | undefined {
    if (!this.#isPath(from, to)) return undefined;
    const name = this.#nameAt(to - 1);
    const [table, other] = this.#loadedTables().filter(
      ({ at, names, shape }) =>
        at >= query[0] &&
        at < query[1] &&
        shape !== null &&
        typedColumns(shape).has(name) &&
        (to - from === 1 || names.includes(this.#nameAt(to - 3))),
    );
    return table === undefined || other !== undefined ? undefined : `${table.at} ${name}`;
  }

  /** The unique keys and the columns of each table of a query, as `columnOfQuery` identifies them. A view may have any key. */
  uniqueKeysOfQuery([from, to]: readonly [number, number]): readonly {
    keys: string[][];
    columns: string[];
  }[] {
    return this.#loadedTables().flatMap(({ at, shape }) => {
      if (shape === null || at < from || at >= to) return [];
      const idOf = (name: string | null): string => `${at} ${name?.toLowerCase()}`;
      const columns = shape.columns.map(({ name }) => idOf(name));
      const unique = shape.keys
        .filter(key => key.unique)
        .map(key => key.columns.map(({ name }) => idOf(name)));
      const keys = shape.view ? columns.map(id => [id]) : [shape.primaryKey.map(idOf), ...unique];
      return [{ keys: keys.filter(key => key.length > 0), columns }];
    });
  }

  expressionIndexes(): readonly string[] {
    return this.tablesIn(0, this.statement.tokens.length).flatMap(({ keys, attached }) =>
      keys
        .filter(key => key.columns.some(({ name }) => name === null))
        .flatMap(key => attached.find(({ name }) => name === key.index)?.sql ?? []),
    );
  }

  hasTimestamps(): boolean {
    return this.#loadedTables().some(
      ({ shape }) =>
        shape !== null && [...typedColumns(shape).values()].some(({ type }) => type.kind === 'timestamp'),
    );
  }

  #nameAt(at: number): string {
    return this.statement.tokens[at]?.text.toLowerCase() ?? '';
  }

  #isPath(from: number, to: number): boolean {
    for (let at = from; at < to; at += 2) {
      const kind = this.statement.tokens[at]?.kind;
      if ((kind !== 'word' && kind !== 'quoted') || (at + 1 < to && this.statement.symbol(at + 1) !== '.'))
        return false;
    }
    return (to - from) % 2 === 1;
  }

  #loadedTables(): readonly ScopeTable[] {
    if (this.#tables !== undefined) return this.#tables;
    const references = tableReferences(this.statement).filter(
      ({ use }) => use !== 'column' && use !== 'create',
    );
    const shapes = knownShapes(
      references.map(({ table }) => table),
      this.#shapeOf,
    );
    this.#tables = references.map(({ table, from, to }, index) => ({
      at: from,
      // The word after a table may be a keyword instead of an alias, but then it qualifies no column.
      names: [table.toLowerCase(), this.#nameAt(this.statement.word(to) === 'as' ? to + 1 : to)],
      shape: shapes[index] ?? null,
    }));
    return this.#tables;
  }

  #itemAliases(): ReadonlySet<string> {
    if (this.#aliasNames !== undefined) return this.#aliasNames;
    const { statement } = this;
    const names = new Set<string>();
    const open: number[] = [];
    for (let at = 0; at < statement.tokens.length; at++) {
      if (statement.symbol(at) === '(') open.push(at);
      else if (statement.symbol(at) === ')') open.pop();
      if (statement.word(at) !== 'select') continue;
      const bracket = open.at(-1);
      const to = bracket === undefined ? statement.tokens.length : statement.partner(bracket);
      let first = at + 1;
      while (selectModifiers.has(statement.word(first))) first++;
      for (const [from, end] of statement.list(first, statement.find(first, to, selectListEnds)))
        if (hasAlias(statement, from, end)) names.add(this.#nameAt(end - 1));
    }
    this.#aliasNames = names;
    return names;
  }
}
