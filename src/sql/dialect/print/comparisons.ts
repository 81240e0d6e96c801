/**
 * Converts the operands of a comparison so that SQLite compares them as MySQL does. Wherever it can, it converts the value that a column
 * is compared with, so the column keeps its index.
 */
import { parseDecimal } from '../../../base/decimal.ts';
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import { memberNamed } from '../../../builtins/values/coercion.ts';
import { booleanKey } from '../../../builtins/values/json-order.ts';
import { comparableDatetime, comparableTime } from '../../../builtins/values/temporal.ts';
import { momentFunction, timeBoundFunction, timeFunction } from '../../../builtins/values/value-functions.ts';
import { isCall, isPlaceholder, isUntyped, printed, type Value, wordOf } from '../bind/typed-tree.ts';
import { commonCollation, hasDate, isNumeric, isTemporal, isTextual, time } from '../bind/types.ts';
import { comparableTexts, weightsIn } from './collations.ts';
import { asJsonValue, asNumber, asText, isBoolean, withoutAffinity } from './conversions.ts';
import { called, type Fragment, infix, listed, quoteBytes, quoteText, rank, sql } from './fragment.ts';
import { jsonKey } from './keys.ts';
import type { Printer } from './printer.ts';

/** The first is compared with each of the others. */
export type Operands = readonly [Value, ...Value[]];

interface Comparison {
  readonly printer: Printer;
  readonly operands: Operands;
  /** those that are not the literal NULL */
  readonly values: readonly Value[];
  /** the order of the values does not matter */
  readonly isEquality: boolean;
}

const isStored = (value: Value): boolean => value.kind === 'column' && value.isStored;
const isLiteral = ({ kind }: Value): boolean => kind === 'string' || kind === 'number';

/** Whether a client's value may be a number that was sent as text. */
export const mayBeNumber = (value: Value): boolean =>
  isPlaceholder(value) || (value.kind === 'string' && parseDecimal(value.text) !== null);

/** If an index has one of the operands, it and the others are printed with SQLite's functions: both sides of `LOWER(a) = LOWER(?)` must agree. */
export function asIndexed(printer: Printer, operands: Operands): Operands {
  const indexed = operands.map(value => printer.indexes.find(value));
  const at = indexed.findIndex(value => value !== null);
  const original = operands[at];
  if (original?.kind !== 'call') return operands;
  const alike = (value: Value): Value =>
    value.kind === 'call' && value.syntax.name === original.syntax.name
      ? printed(
          printer.with({ isPortable: true }, () => printer.value(value)),
          indexed[at]?.type ?? value.type,
        )
      : value;
  return operands.map((value, index) => indexed[index] ?? alike(value)) as readonly Value[] as Operands;
}

export function comparable(printer: Printer, given: Operands, isEquality: boolean): readonly Fragment[] {
  if (given[0].kind === 'row') return comparableRows(printer, given, given[0].values.length, isEquality);
  const operands = asIndexed(printer, given);
  const values = operands.filter(({ kind }) => kind !== 'null');
  const comparison = { printer, operands, values, isEquality };
  const has = (test: (value: Value) => boolean): boolean => values.some(test);
  if (has(({ type }) => type.kind === 'json')) return asDocuments(comparison);
  if (
    has(({ type }) => isTemporal(type)) &&
    !has(value => isNumeric(value.type) && !isDateNumber(comparison, value))
  )
    return has(({ type }) => hasDate(type)) ? asDates(comparison) : asTimes(comparison);
  if (has(({ type }) => isNumeric(type))) return asNumbers(comparison);
  if (has(({ type }) => type.kind === 'binary')) return asBytes(comparison);
  return asTexts(comparison);
}

/** Rows are compared value by value. A subquery is left as it is. */
function comparableRows(
  printer: Printer,
  operands: Operands,
  width: number,
  isEquality: boolean,
): readonly Fragment[] {
  const rows = operands.flatMap(row =>
    row.kind === 'row' && row.values.length === width ? [row.values] : [],
  );
  if (rows.length < operands.length) return operands.map(value => printer.value(value));
  const columns = Array.from({ length: width }, (_, at) =>
    comparable(
      printer,
      rows.flatMap(row => row.slice(at, at + 1)) as readonly Value[] as Operands,
      isEquality,
    ),
  );
  return rows.map((_, at) => sql`(${listed(columns.map(column => column[at] ?? []))})`);
}

function asDocuments({ printer, operands }: Comparison): readonly Fragment[] {
  return operands.map(value => {
    if (value.type.kind === 'json') return jsonKey(printer, value);
    if (printer.isPortable) return printer.value(value);
    if (value.kind === 'true' || value.kind === 'false')
      return [quoteBytes(booleanKey(value.kind === 'true'))];
    if (isBoolean(value)) return called(`${functionPrefix}json_key`, asJsonValue(printer, value));
    return value.kind === 'column'
      ? sql`(${withoutAffinity(printer.value(value))} COLLATE BINARY)`
      : printer.value(value);
  });
}

/** MySQL reads a constant such as 20240131 as a date where it is compared with a column. */
const isDateNumber = ({ values }: Comparison, value: Value): boolean =>
  value.kind === 'number' &&
  values.some(other => other.kind === 'column' && hasDate(other.type)) &&
  comparableDatetime(value.text, 10) !== null;

/** Every operand gets the length of the column's stored texts, or else of the longest. */
function asDates({ printer, operands, values }: Comparison): readonly Fragment[] {
  const dates = values.filter(({ type }) => hasDate(type));
  const columns = dates.filter(({ kind }) => kind === 'column');
  const length = (columns.length > 0 ? columns : dates).reduce(
    (most, { type }) => Math.max(most, type.length),
    0,
  );
  return operands.map(value => {
    if (isLiteral(value)) return [quoteText(comparableDatetime(wordOf(value), length) ?? wordOf(value))];
    const isComparable = hasDate(value.type)
      ? value.type.length === length
      : value.kind === 'null' || (isStored(value) && value.type.kind === 'unknown');
    return isComparable || printer.isPortable
      ? printer.value(value)
      : called(momentFunction, printer.value(value), String(length));
  });
}

/** The text of a time does not sort as the time does if it is negative or has 100 hours, so times are compared as numbers. */
function asTimes({ printer, operands, values, isEquality }: Comparison): readonly Fragment[] {
  const [column, ...others] = values.filter(value => !isLiteral(value) && !isPlaceholder(value));
  const scale = column?.type.scale ?? 0;
  if (printer.isPortable || (isEquality && others.length === 0))
    return operands.map(value => {
      if (isLiteral(value)) return [quoteText(comparableTime(wordOf(value), scale) ?? wordOf(value))];
      return isPlaceholder(value) && !printer.isPortable
        ? called(timeFunction, printer.value(value), String(scale))
        : printer.value(value);
    });
  return operands.map(value =>
    asNumber(
      printer,
      value.type.kind === 'time'
        ? value
        : printed(called(`${functionPrefix}cast_time`, printer.value(value), '6'), time(6)),
    ),
  );
}

/** Adds a range of texts to a condition that bounds a TIME column, so that its index narrows the search. */
export function withTimeRange(
  printer: Printer,
  condition: Fragment,
  column: Value,
  ...bounds: readonly [low: Value | null, high: Value | null]
): Fragment {
  const isConstant = (value: Value | null): boolean =>
    value === null || isLiteral(value) || isPlaceholder(value) || isCall(value, 'typed literal');
  if (printer.isPortable || !isStored(column) || column.type.kind !== 'time' || !bounds.every(isConstant))
    return condition;
  const texts = bounds.map(value => (value === null ? 'NULL' : printer.value(value)));
  const bound = (side: string): Fragment => called(timeBoundFunction, side, ...texts);
  return infix(
    condition,
    'AND',
    sql`${printer.value(column)} BETWEEN ${bound('0')} AND ${bound('1')}`,
    rank.and,
  );
}

function asNumbers(comparison: Comparison): readonly Fragment[] {
  const { printer, operands, values, isEquality } = comparison;
  const [column, ...others] = values.filter(value => !isLiteral(value) && !isPlaceholder(value));
  if (isEquality && column !== undefined && others.length === 0 && isStored(column)) {
    if (column.type.kind === 'enum') return asTexts(comparison);
    if (column.type.kind === 'text' && weightsIn(printer, column.type.collation) === undefined) {
      // SQLite converts the number to text, which keeps the index in use.
      const name = column.kind === 'column' ? column.field?.output.name : '';
      printer.warn('OBS_SQL_DIFFERS', { what: `'${name}' is not compared by the leading number of a text` });
      return operands.map(value => printer.value(value));
    }
  }
  const areNumbers = !values.some(({ type }) => isTextual(type) || isTemporal(type));
  // SQLite converts a value to the type of a column, but not to that of the columns in an IN list.
  const hasAffinity = (at: number): boolean => at > 0 && isStored(operands[0]);
  return operands.map((value, at) => {
    const { kind } = value.type;
    if (kind === 'text' && printer.isPortable && value.kind === 'string')
      return withoutAffinity(sql`CAST(${printer.value(value)} AS NUMERIC)`);
    if (kind === 'text' && printer.isPortable) return sql`CAST(${printer.value(value)} AS NUMERIC)`;
    // A column of an earlier release may be text, so a string is left to its affinity.
    if (value.kind === 'string' && isStored(operands[0]) && operands[0].type.kind === 'unknown')
      return printer.value(value);
    if (kind !== 'unknown' || value.kind === 'column' || value.kind === 'printed' || value.kind === 'row')
      return asNumber(printer, value);
    return isPlaceholder(value) && areNumbers && hasAffinity(at)
      ? printer.value(value)
      : withoutAffinity(sql`CAST(${printer.value(value)} AS NUMERIC)`);
  });
}

/** SQLite sorts every blob after every text. */
function asBytes({ printer, operands, values }: Comparison): readonly Fragment[] {
  const column = values.find(isStored);
  if (column?.type.kind === 'unknown') return operands.map(value => printer.value(value));
  if (column?.type.kind === 'text' && values.every(value => value === column || value.kind === 'bytes'))
    return operands.map(value =>
      value.kind === 'bytes' ? sql`CAST(${printer.value(value)} AS TEXT)` : printer.value(value),
    );
  return operands.map(value =>
    value.type.kind === 'binary' || value.kind === 'null'
      ? printer.value(value)
      : sql`CAST(${printer.value(value)} AS BLOB)`,
  );
}

/** A literal is spelled as the member of the ENUM that it means. A position that has none equals no text. */
function memberText(printer: Printer, value: Value, members: readonly string[]): Fragment {
  if (value.kind === 'string') return [quoteText(memberNamed(members, value.text) ?? value.text)];
  if (value.kind !== 'number') return printer.value(value);
  const member = members[Number(value.text) - 1];
  return [member === undefined ? "x''" : quoteText(member)];
}

/** SQLite converts nothing to the type of such a text. It does for a column, which must also keep its index. */
const isComputedText = (value: Value): boolean =>
  value.type.kind === 'text' &&
  value.kind !== 'column' &&
  !isLiteral(value) &&
  !isCall(value, 'binary', 'collate');

/** The value that decides, while the statement runs, whether the others are compared as numbers. */
function decidingValue({ operands: [first], values }: Comparison): Value | undefined {
  const untyped = values.find(isUntyped);
  if (untyped !== undefined && values.some(mayBeNumber))
    return untyped === first || values.length <= 3 ? untyped : undefined;
  return isComputedText(first) || (values.length <= 3 && values.some(isComputedText))
    ? values.find(isPlaceholder)
    : undefined;
}

function asTexts(comparison: Comparison): readonly Fragment[] {
  const { printer, operands, values, isEquality } = comparison;
  const members = isEquality ? values.find(({ type }) => type.kind === 'enum')?.type.members : undefined;
  const texts = operands.map(value =>
    members === undefined ? asText(printer, value) : memberText(printer, value, members),
  );
  const compared = comparableTexts(printer, texts, operands, commonCollation(values.map(({ type }) => type)));
  const deciding = decidingValue(comparison);
  if (deciding === undefined) return compared;
  const isNumber = sql`typeof(${texts[operands.indexOf(deciding)] ?? []}) IN ('integer', 'real')`;
  return operands.map((value, at) => {
    const [text = [], key = []] = [texts[at], compared[at]];
    const needsCast = value !== deciding && (isPlaceholder(deciding) || mayBeNumber(value));
    return needsCast || text !== key
      ? sql`CASE WHEN ${isNumber} THEN CAST(${text} AS NUMERIC) ELSE ${key} END`
      : text;
  });
}
