/**
 * Finds a column that ONLY_FULL_GROUP_BY refuses: one that is neither grouped nor aggregated, and that no
 * unique key or equality ties to the grouped ones. When in doubt it finds none.
 */
import { uniqueKeys } from '../writes/fired-triggers.ts';
import type { Scope } from './scope.ts';
import {
  childrenOf,
  contains,
  type Field,
  type From,
  isAggregate,
  isCall,
  type Output,
  type Outputs,
  type Query,
  type QueryBody,
  type Select,
  type Source,
  type Value,
} from './typed-tree.ts';

/** The queries of common table expressions, which a table in FROM knows only by their outputs. */
export const commonQueries = new WeakMap<Outputs, QueryBody>();

/** Equal for two values that are the same expression of the same columns. */
type Id = string;
/** The values on the left decide those on the right. */
type Dependency = readonly [readonly Id[], readonly Id[]];

const partsOf = (from: From | null): From[] =>
  from?.kind === 'join' ? [from, ...partsOf(from.left), ...partsOf(from.right)] : from === null ? [] : [from];

const equalitiesIn = (condition: Value): (readonly Value[])[] => {
  if (isCall(condition, 'and')) return condition.args.flatMap(equalitiesIn);
  if (!isCall(condition, '=') && !(isCall(condition, 'in') && condition.args.length === 2)) return [];
  const [left, right] = condition.args;
  return left.kind === 'row' && right.kind === 'row'
    ? left.values.map((value, at) => [value, right.values[at] ?? value])
    : [condition.args];
};

const itemValues = ({ items }: Select): Value[] =>
  items.flatMap(item => (item.kind === 'value' ? item.value : item.values));

/** The values of a subquery that may read the query around it. */
function valuesIn(body: QueryBody): Value[] {
  if (body.kind === 'compound') return body.members.flatMap(valuesIn);
  if (body.kind !== 'select') return body.kind === 'nested' ? valuesIn(body.query.body) : body.rows.flat();
  const joins = partsOf(body.from).map(part => (part.kind === 'join' ? part.on : null));
  return [...itemValues(body), body.where, body.having, ...joins].filter(value => value !== null);
}

class Dependencies {
  readonly #all: Dependency[] = [];
  readonly #numbers = new Map<Source, number>();
  /** The queries of derived tables that have been added. */
  readonly #added = new Set<QueryBody>();

  column(source: Source, name: string): Id {
    if (!this.#numbers.has(source)) this.#numbers.set(source, this.#numbers.size);
    return `${this.#numbers.get(source)} ${name.toLowerCase()}`;
  }

  id(value: Value): Id {
    if (value.kind === 'item') return this.id(value.value);
    if (value.kind === 'column' && value.field !== undefined)
      return this.column(value.field.source, value.field.output.name);
    const name = value.kind === 'call' ? value.syntax.name : 'text' in value ? value.text : value.kind;
    return `${name}(${childrenOf(value)
      .map(child => this.id(child))
      .join()})`;
  }

  /** The columns that a value reads outside aggregates, and outside the expressions that are `grouped`. */
  fieldsIn(value: Value, grouped?: ReadonlySet<Id>): Field[] {
    if (value.kind === 'column') return value.field === undefined ? [] : [value.field];
    if (isAggregate(value) || isCall(value, 'any_value') || grouped?.has(this.id(value)) === true) return [];
    const inner = value.kind === 'query' ? valuesIn(value.query.body) : childrenOf(value);
    return inner.flatMap(child => this.fieldsIn(child, grouped));
  }

  /** Adds what the tables and conditions of a query imply. A column of an outer query is a constant. */
  addQuery({ from, where }: Select): (value: Value) => Id[] {
    const parts = partsOf(from);
    const sources = parts.flatMap(part => (part.kind === 'join' ? [] : part.source));
    const idsIn = (value: Value): Id[] =>
      this.fieldsIn(value).flatMap(({ source, output }) =>
        sources.includes(source) ? this.column(source, output.name) : [],
      );
    const conditions = [where, ...parts.map(part => (part.kind === 'join' ? part.on : null))];
    for (const sides of conditions.flatMap(condition => (condition === null ? [] : equalitiesIn(condition))))
      for (const [at, side] of sides.entries())
        this.#all.push([sides.toSpliced(at, 1).flatMap(idsIn), [this.id(side)]]);
    for (const part of parts)
      if (part.kind === 'join') this.#addUsing(part);
      else this.#addTable(part.source, part.kind === 'derived' ? part.query.body : undefined);
    return idsIn;
  }

  #addUsing(join: Extract<From, { kind: 'join' }>): void {
    const { using } = join;
    const isCommon = ({ name }: Output): boolean =>
      using === 'natural' || using.some(({ text }) => text.toLowerCase() === name.toLowerCase());
    const columns = partsOf(join).flatMap(part =>
      part.kind === 'join'
        ? []
        : part.source.outputs.list.filter(isCommon).map(({ name }) => ({ name, source: part.source })),
    );
    for (const same of Map.groupBy(columns, ({ name }) => name.toLowerCase()).values()) {
      const ids = same.map(({ source, name }) => this.column(source, name));
      for (const id of ids) this.#all.push([[id], ids]);
    }
  }

  #addTable(source: Source, query = commonQueries.get(source.outputs)): void {
    const { shape, outputs } = source;
    const columns = outputs.list.map(({ name }) => this.column(source, name));
    if (shape?.view === false) {
      for (const key of uniqueKeys(shape))
        this.#all.push([key.map(name => this.column(source, name)), columns]);
    } else if (query?.kind === 'select' && outputs.isComplete && !this.#added.has(query)) {
      this.#added.add(query);
      const idsIn = this.addQuery(query);
      for (const [at, value] of itemValues(query).entries()) {
        const [column, inner] = [columns.slice(at, at + 1), [this.id(value)]];
        this.#all.push([column, inner], [inner, column]);
        if (!contains(value, isAggregate)) this.#all.push([idsIn(value), column]);
      }
      if (query.isGrouped) this.#all.push([query.group.map(key => this.id(key)), columns]);
    } else if (query?.kind !== 'compound') this.#all.push([[], columns]);
  }

  /** All that the values decide. */
  closureOf(ids: Iterable<Id>): ReadonlySet<Id> {
    const fixed = new Set(ids);
    for (let size = -1; size < fixed.size;) {
      size = fixed.size;
      for (const [from, to] of this.#all)
        if (from.every(id => fixed.has(id))) for (const id of to) fixed.add(id);
    }
    return fixed;
  }
}

export function ungroupedColumn(
  select: Select,
  order: Query['order'],
  { sources }: Scope,
): string | undefined {
  const dependencies = new Dependencies();
  const grouped = new Set(select.group.map(key => dependencies.id(key)));
  const used = [
    ...itemValues(select),
    ...(select.having === null ? [] : [select.having]),
    // Without GROUP BY there is one row, and MySQL ignores its order.
    ...(select.group.length === 0 ? [] : order.map(({ value }) => value)),
  ];
  const isLoose = (fixed: ReadonlySet<Id>, { source, output }: Field): boolean =>
    sources.includes(source) &&
    output.origin?.typed.column.generated !== true &&
    !fixed.has(dependencies.column(source, output.name));
  const loose = used
    .flatMap(value => dependencies.fieldsIn(value, grouped))
    .filter(field => isLoose(grouped, field));
  const isUnresolved = (value: Value): boolean => value.kind === 'column' && value.field === undefined;
  if (loose.length === 0 || select.group.some(key => contains(key, isUnresolved))) return undefined;
  dependencies.addQuery(select);
  const fixed = dependencies.closureOf(grouped);
  return loose.find(field => isLoose(fixed, field))?.output.name;
}

/** A column that sorts the rows of DISTINCT, although their values do not decide it. */
export function unselectedColumn(select: Select, order: Query['order'], scope: Scope): string | undefined {
  if (order.length === 0 || !select.outputs.isComplete || (select.isGrouped && select.group.length === 0))
    return undefined;
  return ungroupedColumn({ ...select, items: [], group: itemValues(select), having: null }, order, scope);
}
