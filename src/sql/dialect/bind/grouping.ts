/**
 * Finds a selected or sorted column that ONLY_FULL_GROUP_BY refuses: one that is neither grouped nor
 * aggregated, and that no unique key or equality ties to the grouped ones. When in doubt it finds none.
 */
import type { Scope } from './scope.ts';
import {
  childrenOf,
  contains,
  type Field,
  type From,
  isAggregate,
  isCall,
  type Query,
  type Select,
  type Source,
  type Value,
} from './typed-tree.ts';

/** The columns that a value reads outside aggregates. */
function fieldsIn(value: Value): Field[] {
  if (value.kind === 'column') return value.field === undefined ? [] : [value.field];
  return isAggregate(value) || isCall(value, 'any_value') ? [] : childrenOf(value).flatMap(fieldsIn);
}

const conditionsOf = (from: From | null): Value[] =>
  from?.kind === 'join'
    ? [...conditionsOf(from.left), ...conditionsOf(from.right), ...(from.on === null ? [] : [from.on])]
    : [];

const equalitiesIn = (condition: Value): (readonly Value[])[] =>
  isCall(condition, '=') || (isCall(condition, 'in') && condition.args.length === 2)
    ? [condition.args]
    : childrenOf(condition).flatMap(equalitiesIn);

/** The names of the columns of each unique key. Any column of a view or a derived table may be one. */
function uniqueKeys({ shape, outputs }: Source): (readonly (string | null)[])[] {
  if (shape === null || shape.view) return outputs.list.map(({ name }) => [name]);
  const unique = shape.keys.filter(key => key.unique).map(key => key.columns.map(({ name }) => name));
  return [shape.primaryKey, ...unique].filter(key => key.length > 0);
}

export function ungroupedColumn(
  select: Select,
  order: Query['order'],
  { sources, merged = [] }: Scope,
): string | undefined {
  const idOf = (source: Source, name: string | null): string =>
    `${sources.indexOf(source)} ${name?.toLowerCase()}`;
  const idsIn = (value: Value): string[] =>
    fieldsIn(value).flatMap(({ source, output }) =>
      sources.includes(source) ? idOf(source, output.name) : [],
    );
  // A grouped expression counts for its columns, since the select list may repeat it inside a larger one.
  const fixed = new Set(select.group.flatMap(idsIn));
  const isLoose = ({ source, output }: Field): boolean =>
    source.shape !== null &&
    sources.includes(source) &&
    output.origin?.typed.column.generated !== true &&
    !fixed.has(idOf(source, output.name));
  const used = [
    ...select.items.flatMap(item => (item.kind === 'value' ? item.value : item.values)),
    // Without GROUP BY there is one row, and MySQL ignores its order.
    ...(select.group.length === 0 ? [] : order.map(({ value }) => value)),
  ];
  const loose = used.flatMap(fieldsIn).filter(isLoose);
  const isUnresolved = (value: Value): boolean => value.kind === 'column' && value.field === undefined;
  if (loose.length === 0 || merged.length > 0 || select.group.some(key => contains(key, isUnresolved)))
    return undefined;

  const conditions = [...conditionsOf(select.from), ...(select.where === null ? [] : [select.where])];
  const equal = conditions.flatMap(equalitiesIn).map(sides => sides.map(idsIn));
  const isFixed = (ids: readonly string[]): boolean => ids.every(id => fixed.has(id));
  for (let size = -1; size < fixed.size; ) {
    size = fixed.size;
    for (const sides of equal) if (sides.some(isFixed)) for (const id of sides.flat()) fixed.add(id);
    for (const source of sources)
      if (uniqueKeys(source).some(key => isFixed(key.map(name => idOf(source, name)))))
        for (const { name } of source.outputs.list) fixed.add(idOf(source, name));
  }
  return loose.find(isLoose)?.output.name;
}
