/** The binder's output tree, in which names are resolved, calls have operations and values have types. */
import { losesDigits } from '../../../base/decimal.ts';
import type { TableShape } from '../../plan.ts';
import type { Arguments, Operation } from '../operations/operation.ts';
import type * as syntax from '../parse/tree.ts';
import type { CallClauses, JoinOperator, Limit, Name, SortKey, Window } from '../parse/tree.ts';
import type { TypedColumn } from '../print/column-values.ts';
import type { Fragment } from '../print/fragment.ts';
import { double, type SqlType } from './types.ts';

export type Value = { readonly type: SqlType } & (
  | syntax.Literal
  | syntax.Placeholder
  | ColumnValue
  /** A select item referenced by alias or position. `sql` is that name or number. */
  | { readonly kind: 'item'; readonly sql: string; readonly value: Value }
  /** A value that has already been printed. */
  | { readonly kind: 'printed'; readonly sql: Fragment }
  | { readonly kind: 'row'; readonly values: readonly Value[] }
  | { readonly kind: 'query'; readonly query: Query }
  | Call
);

export interface ColumnValue {
  readonly kind: 'column';
  readonly type: SqlType;
  readonly sql: string;
  /** Absent for a name that only SQLite can resolve. */
  readonly field?: Field;
  /** SQLite converts the other operand to this column's type, and may have an index on it. */
  readonly isStored: boolean;
}

export interface Call {
  readonly kind: 'call';
  readonly type: SqlType;
  readonly operation: Operation;
  readonly args: Arguments<Value>;
  readonly clauses: CallClauses<Value> | undefined;
  readonly syntax: syntax.Call;
  /** Only the truth value matters, and rows for which it is false are omitted. */
  readonly isCondition?: true;
  /** It is a sort key of the statement's own rows. */
  readonly isResultKey?: true;
}

/** A column of a table or of a query's result. */
export interface Output {
  readonly name: string;
  /** A result has this name however the query spells it, as MySQL does for `information_schema`. */
  readonly keepsName?: boolean;
  readonly type: SqlType;
  /** The table column, if this value is one or passes one through unchanged. */
  readonly origin?: { readonly shape: TableShape; readonly typed: TypedColumn } | undefined;
  /** True if a value of unknown type is computed, so that SQLite converts nothing to match it. */
  readonly isUntyped?: boolean;
}

export interface Outputs {
  readonly list: readonly Output[];
  /** False if there may be more columns, as after the `*` of a table that only SQLite knows. */
  readonly isComplete: boolean;
}

/** A table as one query names it. */
export interface Source {
  /** The source's alias, or else its name. */
  readonly name: Name | null;
  readonly shape: TableShape | null;
  readonly outputs: Outputs;
  /** True if an outer join may return NULL for this source's columns. Set while binding the join. */
  isOptional: boolean;
}

export interface Field {
  readonly source: Source;
  readonly output: Output;
}

export interface Query {
  readonly with: With | null;
  readonly body: QueryBody;
  readonly order: readonly SortKey<Value>[];
  readonly limit: Limit<Value> | null;
}

export interface With {
  readonly recursive: boolean;
  readonly tables: readonly (Omit<syntax.With['tables'][number], 'query'> & { readonly query: Query })[];
}

export type QueryBody = { readonly outputs: Outputs } & (
  | Select
  | { readonly kind: 'values'; readonly rows: readonly (readonly Value[])[] }
  | { readonly kind: 'nested'; readonly query: Query }
  | {
      readonly kind: 'compound';
      readonly members: readonly QueryBody[];
      readonly operators: readonly string[];
      readonly isRecursive: boolean;
    }
);

export interface Select {
  readonly kind: 'select';
  readonly outputs: Outputs;
  readonly distinct: boolean;
  readonly items: readonly SelectItem[];
  readonly from: From | null;
  readonly where: Value | null;
  readonly group: readonly Value[];
  readonly having: Value | null;
  readonly windows: readonly { readonly name: Name; readonly window: Window<Value> }[];
  /** True if the query has GROUP BY or an aggregate. */
  readonly isGrouped: boolean;
}

export type SelectItem =
  | {
      readonly kind: 'star';
      readonly table: Name | null;
      readonly values: readonly Value[];
      readonly isComplete: boolean;
    }
  | { readonly kind: 'value'; readonly value: Value; readonly alias: Name | null; readonly name: string };

export type From =
  /** `sql`: its name, or the query that stands for a system table. */
  | {
      readonly kind: 'table';
      readonly source: Source;
      readonly sql: Fragment;
      readonly args: readonly Value[] | null;
      readonly suffix: string;
    }
  | { readonly kind: 'derived'; readonly source: Source; readonly query: Query; readonly isRenamed: boolean }
  | {
      readonly kind: 'join';
      readonly operator: JoinOperator;
      readonly left: From;
      readonly right: From;
      readonly on: Value | null;
      readonly using: readonly Name[] | 'natural';
    };

/** The values directly inside a value, but not those of a subquery. */
export function childrenOf(value: Value): readonly Value[] {
  if (value.kind === 'call') return value.args;
  if (value.kind === 'item') return [value.value];
  return value.kind === 'row' ? value.values : [];
}

export const contains = (value: Value, test: (value: Value) => boolean): boolean =>
  test(value) || childrenOf(value).some(child => contains(child, test));

export const isAggregate = (value: Value): boolean =>
  value.kind === 'call' && value.operation.isAggregate === true && (value.clauses?.over ?? null) === null;

export const isCall = <Named extends string>(
  value: Value,
  ...names: readonly Named[]
): value is Call & { readonly syntax: { readonly name: Named } } =>
  value.kind === 'call' && names.some(name => name === value.syntax.name);

/** SQLite neither knows the type of such a value nor converts another to it. */
export function isUntyped(value: Value): boolean {
  if (value.type.kind !== 'unknown' || value.type.holds !== undefined) return false;
  if (value.kind === 'item') return isUntyped(value.value);
  if (value.kind === 'column') return value.field?.output.isUntyped === true;
  if (value.kind === 'query') return value.query.body.outputs.list[0]?.isUntyped === true;
  // A column keeps its affinity under COLLATE.
  if (isCall(value, 'binary', 'collate')) return isUntyped(value.args[0]);
  return value.kind === 'call' || value.kind === 'printed';
}

export const isPlaceholder = ({ kind }: Value): boolean => kind === 'parameter' || kind === 'variable';

/** The column's positions in the keys of its table that contain it. */
export function keyPositions(value: Value): readonly number[] {
  const origin = value.kind === 'column' ? value.field?.output.origin : undefined;
  if (origin === undefined) return [];
  const { primaryKey, keys } = origin.shape;
  return [primaryKey, ...keys.map(key => key.columns.map(({ name }) => name))]
    .map(names => names.indexOf(origin.typed.column.name))
    .filter(at => at >= 0);
}

/** The value of an integer literal. */
export const constantOf = (value: Value | undefined): number | undefined =>
  value?.kind === 'number' && value.type.kind === 'integer' ? Number(value.text) : undefined;

/** The text of a keyword, a string or a number; empty for any other value. */
export const wordOf = (value: Value | undefined): string =>
  value !== undefined && 'text' in value ? value.text : '';

export const printed = (sql: Fragment, type: SqlType): Value => ({ kind: 'printed', sql, type });

/** Whether MySQL computes the value as a DOUBLE. A bound one is a `number`, which keeps decimals exact. */
export function isDouble(value: Value): boolean {
  if (value.type.kind !== 'number') return value.type.kind === 'double';
  if (value.kind === 'item') return isDouble(value.value);
  return isPlaceholder(value) || numbersIn(value).some(isDouble);
}

/** The arguments whose types decide that of a numeric result. */
function numbersIn(value: Value): readonly Value[] {
  if (isCall(value, 'round', 'truncate', 'nullif', 'sum', 'avg', 'min', 'max')) return value.args.slice(0, 1);
  if (isCall(value, 'if')) return value.args.slice(1);
  if (isCall(value, 'case when', 'case of'))
    return value.args.filter((_, at, { length }) => at === length - 1 || (at > 0 && (length - at) % 2 === 0));
  return isCall(value, '+', '-', '*', '/', '%', 'negate', 'abs', 'coalesce', 'ifnull', 'greatest', 'least')
    ? value.args
    : [];
}

/** The value with the arithmetic that MySQL uses beside a bound DOUBLE, whose errors decide a rounding. */
export const inDoubles = (value: Value): Value =>
  value.kind === 'call' && value.type.kind === 'number' && isDouble(value)
    ? { ...value, type: double, args: value.args.map(inDoubles) as readonly Value[] as Call['args'] }
    : value;

/** Beside a DOUBLE, or a value that may be one, MySQL too rounds a long literal. */
export const asDoubleLiteral = (value: Value): Value =>
  value.kind === 'number' && value.type.kind === 'decimal' && losesDigits(value.text)
    ? { ...value, type: double }
    : value;
