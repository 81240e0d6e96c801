/** Completes the engine's description of a result's columns with what the dialect has inferred. */
import { type Column, columnAttribute } from '../base/cell.ts';
import type { EnginePlan, ResultType } from './plan.ts';
import { unconvertedPositions } from './plan-parameters.ts';
import type { SessionState } from './session-state.ts';

function withType(column: Column, result: ResultType): Column {
  const { type, sentAs, length, nullable, isStored, table, isSingle } = result;
  const notNull = nullable ? 0 : columnAttribute.notNull;
  if (isStored && column.table !== null) {
    const attributes = (column.attributes ?? 0) & ~(nullable ? columnAttribute.notNull : 0);
    return { ...column, attributes, alias: table, ...(isSingle && { isSingle }) };
  }
  if (type === undefined && sentAs !== undefined && column.declaredType === null)
    return { ...column, declaredType: sentAs, attributes: notNull, keepsDigits: true };
  if (type === undefined) return { ...column, attributes: notNull };
  return {
    name: column.name,
    declaredType: type,
    table: null,
    originColumn: null,
    length,
    attributes: notNull,
    ...(isSingle && { isSingle }),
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

/**
 * In the MySQL dialect a computed REAL, such as FLOOR's result, may represent an integer, so only stored and
 * bound values count.
 */
export function withReals(
  columns: readonly Column[],
  reals: readonly number[],
  plan: EnginePlan,
  state: SessionState,
): readonly Column[] {
  const keepsAll = state.settings.dialect === 'sqlite' || unconvertedPositions(plan, state).size > 0;
  const isReal = ({ table, declaredType }: Column): boolean =>
    table !== null || (keepsAll && declaredType === null);
  return columns.map((column, at) =>
    reals.includes(at) && isReal(column) ? { ...column, declaredType: 'DOUBLE' } : column,
  );
}
