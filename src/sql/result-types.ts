/** Completes the engine's description of a result's columns with what the dialect has inferred. */
import { type Column, columnAttribute } from '../base/cell.ts';
import type { ResultType } from './plan.ts';

function withType(column: Column, { type, length, nullable, isStored, table }: ResultType): Column {
  const notNull = nullable ? 0 : columnAttribute.notNull;
  if (isStored && column.table !== null) {
    const attributes = (column.attributes ?? 0) & ~(nullable ? columnAttribute.notNull : 0);
    return { ...column, attributes, alias: table };
  }
  if (type === undefined) return { ...column, attributes: notNull };
  return {
    name: column.name,
    declaredType: type,
    table: null,
    originColumn: null,
    length,
    attributes: notNull,
  };
}

/** A repeated statement gets the same column objects, so that the encoder can reuse their cached encoding. */
const known = new WeakMap<
  readonly ResultType[],
  { readonly given: readonly Column[]; readonly typed: readonly Column[] }
>();

/** `types` belong to the first columns, in order. */
export function withTypes(
  columns: readonly Column[],
  types: readonly ResultType[] | undefined,
): readonly Column[] {
  if (types === undefined) return columns;
  const last = known.get(types);
  if (last?.given === columns) return last.typed;
  const typed = columns.map((column, at) => (types[at] === undefined ? column : withType(column, types[at])));
  known.set(types, { given: columns, typed });
  return typed;
}
