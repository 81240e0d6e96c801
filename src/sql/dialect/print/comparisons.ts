/**
 * Converts the operands of a comparison so that SQLite compares them as MySQL does. Wherever it can, it
 * converts the value that a column is compared with, so the column keeps its index.
 */
import { describeCollation } from '../../../base/collations.ts';
import { losesDigits, parseDecimal } from '../../../base/decimal.ts';
import { ObError } from '../../../base/errors.ts';
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import { memberNamed } from '../../../builtins/values/coercion.ts';
import { booleanKey } from '../../../builtins/values/json-order.ts';
import {
  canonicalDatetime,
  canonicalTime,
  comparableDatetime,
  comparableTime,
  hasNumericOffset,
  hasOffset,
} from '../../../builtins/values/temporal.ts';
import {
  forbiddenZeros,
  localFunction,
  momentFunction,
  numberFunction,
  timeBoundFunction,
  timeFunction,
  zerosIn,
  zonedFunction,
} from '../../../builtins/values/value-functions.ts';
import { refusing } from '../differences/row-checks.ts';
import { isFromScaled, largestScale } from '../bind/scaled-floats.ts';
import {
  contains,
  isCall,
  isPlaceholder,
  isUntyped,
  keyPositions,
  printed,
  type Value,
  wordOf,
} from '../bind/typed-tree.ts';
import {
  commonCollation,
  datetime,
  double,
  hasDate,
  holdsText,
  isExact,
  isNumeric,
  isTemporal,
  isTextual,
  someNumber,
  text as textType,
  time,
} from '../bind/types.ts';
import { checkOrder, comparableTexts } from './collations.ts';
import { asJsonValue, asNumber, asText, isBoolean, withoutAffinity } from './conversions.ts';
import {
  called,
  type Fragment,
  infix,
  joined,
  listed,
  quoteBytes,
  quoteText,
  rank,
  sql,
} from './fragment.ts';
import { firingZone, zoned } from './column-values.ts';
import { readsUndeclared } from './indexes.ts';
import { jsonKey } from './keys.ts';
import type { Printer } from './printer.ts';
import {
  comparedDate,
  numeralRanges,
  numeralRangesMax,
} from '../../../builtins/values/condition-functions.ts';
import { searchedNumbersMax } from '../../limits.ts';
import { isLenientText } from './lenient-columns.ts';

/** The first is compared with each of the others. */
export type Operands = readonly [Value, ...Value[]];

interface Comparison {
  readonly printer: Printer;
  readonly operands: Operands;
  /** The operands other than the literal NULL. */
  readonly values: readonly Value[];
  /** True if the ordering of the values does not matter. */
  readonly isEquality: boolean;
}

const isStored = (value: Value): boolean => value.kind === 'column' && value.isStored;
const isLiteral = ({ kind }: Value): boolean => kind === 'string' || kind === 'number';

/** Whether a client's value may be a number that was sent as text. */
export const mayBeNumber = (value: Value): boolean =>
  (isPlaceholder(value) && value.type.holds !== 'text') ||
  (value.kind === 'string' && parseDecimal(value.text) !== null);

/**
 * If an undeclared column's operand is indexed, all are printed with SQLite's functions, because both sides
 * of `LOWER(a) = LOWER(?)` must agree.
 */
export function asIndexed(printer: Printer, operands: Operands): Operands {
  const indexed = operands.map(value => printer.indexes.find(value));
  const at = indexed.findIndex(value => value !== null);
  const original = operands[at];
  if (original?.kind !== 'call') return operands;
  const alike = (value: Value): Value =>
    value.kind === 'call' && value.syntax.name === original.syntax.name && readsUndeclared(original)
      ? printed(
          printer.with({ isPortable: true }, () => printer.value(value)),
          indexed[at]?.type ?? value.type,
        )
      : value;
  return operands.map((value, index) => indexed[index] ?? alike(value)) as readonly Value[] as Operands;
}

/** SQLite would turn the numbers into texts, among which '9' is greater than '10'. */
const withLenientTexts = (operands: Operands): Operands =>
  operands.map(value =>
    value.kind === 'column' && isLenientText(value.field?.output)
      ? { ...value, type: textType(Number.NaN) }
      : value,
  ) as readonly Value[] as Operands;

/** Gives a type to the operands that are compared as something other than what SQLite holds. */
function resolved(printer: Printer, operands: Operands): Operands {
  if (operands.some(value => isStored(value) && value.type.kind === 'unknown')) return operands;
  const has = (test: (type: Value['type']) => boolean): boolean => operands.some(({ type }) => test(type));
  const areTexts = has(type => isTextual(type) || holdsText(type)) && !has(isNumeric);
  const hasTextColumn = areTexts && operands.some(value => isStored(value) && isTextual(value.type));
  const hasDates = has(hasDate);
  const comparesDates = !printer.isPortable && !has(isNumeric);
  const resolve = (value: Value): Value => {
    const { holds } = value.type;
    if (holds === 'decimal' && !hasDates)
      return printed(withoutAffinity(sql`CAST(${printer.value(value)} AS NUMERIC)`), someNumber(0));
    if (holds === 'date' && comparesDates)
      return printed(called(momentFunction, printer.value(value), '26'), datetime(6));
    // A column's collation prevails over the bytes of a client.
    if (!(holds === 'bytes' && areTexts) && !(value.kind === 'bytes' && hasTextColumn)) return value;
    const isChecked = printer.isPortable || !hasTextColumn || value.kind === 'bytes';
    const bytes = printer.value(value);
    const checked = isChecked ? bytes : called(`${functionPrefix}valid_text`, bytes, printer.acceptance);
    return printed(sql`CAST(${checked} AS TEXT)`, textType(Number.NaN));
  };
  return operands.map(resolve) as readonly Value[] as Operands;
}

const isNumber = ({ type }: Value): boolean => isNumeric(type) || type.holds === 'decimal';

/** IN and CASE compare their operand with each value in turn. Values of a class can share its conversion. */
export function comparisonClass(operand: Value, value: Value): string {
  if (operand.kind === 'row' && value.kind === 'row')
    return operand.values.map((each, at) => comparisonClass(each, value.values[at] ?? each)).join();
  const { kind, holds } = operand.type;
  if (isNumber(operand) || (kind === 'unknown' && holds === undefined)) return '';
  if (isNumber(value)) return 'number';
  return isTemporal(value.type) && !isTemporal(operand.type) ? 'date' : '';
}

/** A rounded number compares correctly with exact values, unless one of them could equal it. */
function withLongNumbers(printer: Printer, operands: Operands): Operands {
  const isLong = (value: Value): boolean =>
    value.kind === 'number'
      ? value.type.kind === 'decimal' && losesDigits(value.text)
      : value.type.isLong === true;
  if (printer.isPortable || !operands.some(isLong)) return operands;
  const others = operands.filter(value => !isLong(value) && !isPlaceholder(value)).map(({ type }) => type);
  if (others.length === 0 || !others.every(isExact)) return operands;
  const scale = others.reduce((most, type) => Math.max(most, type.unrounded === true ? 99 : type.scale), 0);
  const checked = (value: Value): Value => {
    const digits = value.kind === 'number' ? quoteText(value.text) : printer.value(value);
    return printed(
      called(`${functionPrefix}compared_digits`, digits, String(scale), printer.acceptance),
      double,
    );
  };
  return operands.map(value => (isLong(value) ? checked(value) : value)) as readonly Value[] as Operands;
}

export function comparable(printer: Printer, given: Operands, isEquality: boolean): readonly Fragment[] {
  if (given[0].kind === 'row') return comparableRows(printer, given, given[0].values.length, isEquality);
  const indexed = asIndexed(printer, withLongNumbers(printer, given));
  const operands = resolved(
    printer,
    isEquality || !given.some(isNumber) ? indexed : withLenientTexts(indexed),
  );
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
  isPlaceholder(value)
    ? values.some(({ type }) => hasDate(type))
    : value.kind === 'number' &&
      values.some(other => other.kind === 'column' && hasDate(other.type)) &&
      comparableDatetime(value.text, 10) !== null;

const nameOf = (value: Value | undefined): string =>
  value?.kind === 'column' ? (value.field?.output.name ?? '') : '';

/** MySQL refuses an invalid literal in a comparison of two values, but not in IN or BETWEEN. */
function checkDateLiteral({ printer, operands }: Comparison, text: string, date: string | null): void {
  const { binder, isPortable, isStrictWrite } = printer;
  if (operands.length > 2 || isPortable || !binder.statement.refusesDifferences) return;
  if (date !== null && (zerosIn(date) & forbiddenZeros(binder.sqlMode)) === 0) return;
  const details = { type: 'datetime', value: text.slice(0, 64), column: nameOf(operands.find(isStored)) };
  throw new ObError(isStrictWrite ? 'OBS_SQL_INCORRECT_TEMPORAL' : 'OBS_SQL_COMPARED_DATE', details);
}

/** The last argument of `compared_date`. An invalid date equals no other, but MySQL's order for it varies. */
function invalidDateRule({ printer, operands, isEquality }: Comparison, value: Value): string {
  const isOpenStart =
    operands.length === 3 && value === operands[1] && value.kind === 'string' && value.text === '';
  if (!isEquality && !isOpenStart && printer.binder.statement.refusesDifferences) return '2';
  return printer.isStrictWrite ? '1' : '0';
}

/** A client's datetime may have an offset, and is compared with those of the session's time zone. */
function inSessionZone(printer: Printer, value: Value): Value {
  const { zone } = printer;
  const mayHaveOffset =
    value.kind === 'string' ? hasOffset(value.text) : isPlaceholder(value) && holdsText(value.type);
  if (zone === undefined || !mayHaveOffset) return value;
  if (zone === firingZone)
    return printed(
      zoned(localFunction, [quoteText(canonicalDatetime(wordOf(value), 6) ?? '')], zone),
      datetime(6),
    );
  return printed(called(zonedFunction, printer.value(value), quoteText(zone), '0'), value.type);
}

/** Every operand gets the length of the column's stored texts, or else of the longest. */
function asDates(comparison: Comparison): readonly Fragment[] {
  const { printer, operands, values } = comparison;
  const dates = values.filter(({ type }) => hasDate(type));
  const columns = dates.filter(({ kind }) => kind === 'column');
  const length = (columns.length > 0 ? columns : dates).reduce(
    (most, { type }) => Math.max(most, type.length),
    0,
  );
  if (!printer.isInCondition && values.some(value => hasNumericOffset(wordOf(value))))
    printer.binder.statement.differs(
      "a comparison outside a condition applies a date's offset",
      'use CONVERT_TZ',
    );
  return operands.map(given => {
    const value = inSessionZone(printer, given);
    const date = isLiteral(value) ? comparedDate(wordOf(value), length) : null;
    if (value.kind === 'string') checkDateLiteral(comparison, value.text, date);
    if (date !== null) return [quoteText(date)];
    // In a list, an invalid date is unequal to all, and not NULL.
    const isListed = comparison.isEquality && operands.length > 2 && !printer.isStrictWrite;
    if ((isLiteral(given) || isPlaceholder(given)) && !printer.isPortable && !isListed) {
      const [column, fails] = [quoteText(nameOf(columns[0])), invalidDateRule(comparison, value)];
      return called(`${functionPrefix}compared_date`, printer.value(value), String(length), column, fails);
    }
    const isComparable = hasDate(value.type)
      ? value.type.length === length
      : value.kind === 'null' || (isStored(value) && value.type.kind === 'unknown');
    if (!isComparable && value.type.kind !== 'unknown') printer.approximates();
    return isComparable || printer.isPortable
      ? printer.value(value)
      : called(momentFunction, printer.value(value), String(length));
  });
}

/** Times are compared as numbers, because their text sorts wrongly if negative or from 100 hours up. */
function asTimes({ printer, operands, values, isEquality }: Comparison): readonly Fragment[] {
  const [column, ...others] = values.filter(value => !isLiteral(value) && !isPlaceholder(value));
  // MySQL converts a string only for a TIME column.
  if (column?.kind === 'call' && values.every(value => value === column || value.kind === 'string'))
    return operands.map(value => printer.value(value));
  const scale = column?.type.scale ?? 0;
  const isFiner = (value: Value): boolean =>
    isLiteral(value) && comparableTime(wordOf(value), scale) !== canonicalTime(wordOf(value), scale);
  if (others.length === 0 && values.some(isFiner))
    printer.binder.statement.differs(
      'a time is compared with more fraction digits than its column has',
      'write fewer digits',
    );
  if (values.some(value => value.kind === 'string' && /^\s*\d+-/.test(value.text)))
    printer.binder.statement.differs('a time is compared with a date', 'write the time alone');
  if (!isEquality || others.length > 0) printer.approximates();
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

/** Adds text ranges to a condition that equates a text column with numbers, so that its index is used. */
export function withNumeralRanges(
  printer: Printer,
  condition: Fragment,
  column: Value,
  numbers: readonly Value[],
): Fragment {
  const isSearchable =
    column.type.kind === 'text' &&
    numbers.length > 0 &&
    numbers.length <= searchedNumbersMax &&
    numbers.every(value => isNumber(value) && (isLiteral(value) || isPlaceholder(value)));
  if (!isSearchable || printer.checksOperands || keyPositions(column).length === 0) return condition;
  const bound = (value: Value, at: number): Fragment =>
    called(`${functionPrefix}numeral_bound`, printer.value(value), String(at));
  const ranges = numbers.flatMap(value =>
    value.kind === 'number'
      ? numeralRanges(value.text).map(range => range.map((text): Fragment => [quoteText(text)]))
      : Array.from({ length: numeralRangesMax }, (_, at) => [bound(value, 2 * at), bound(value, 2 * at + 1)]),
  );
  // Without the hints, SQLite would prefer one scan to so many ranges.
  const name = printer.value(column);
  const terms = ranges.map(
    ([from = [], to = []]) =>
      sql`likelihood(${name} >= ${from}, 0.001) AND likelihood(${name} < ${to}, 0.001)`,
  );
  return infix(condition, 'AND', sql`(${joined(terms, ' OR ')})`, rank.and);
}

function asNumbers(comparison: Comparison): readonly Fragment[] {
  const { printer, operands, values, isEquality } = comparison;
  const [column, ...others] = values.filter(value => !isLiteral(value) && !isPlaceholder(value));
  const only = column !== undefined && others.length === 0 && isStored(column) ? column.type : undefined;
  if (isEquality && only?.kind === 'enum' && !values.some(isPlaceholder)) return asTexts(comparison);
  const numbers = withExactnessCheck(comparison, numbersOf(comparison));
  const isYear = (value: Value): boolean => isStored(value) && value.type.name === 'year';
  if (!values.some(isYear) || (isEquality && operands.length > 2)) return numbers;
  // A literal of one or two digits means a year from 1970 to 2069. Whether another constant does varies.
  return operands.map((value, at) => {
    const year = numbers[at] ?? [];
    if (contains(value, ({ kind }) => kind === 'column' || kind === 'query' || kind === 'printed'))
      return year;
    const isWhole = isLiteral(value) && /^\d+$/.test(wordOf(value));
    if (!isWhole && (printer.isPortable || !printer.binder.statement.refusesDifferences)) return year;
    const short = isWhole
      ? sql`(${year} + 30) % 100 + 1970`
      : [refusing('a year is compared with a number below 100', 'write four digits')];
    return sql`iif(${year} + 0 > 0 AND ${year} + 0 < 100, ${short}, ${year})`;
  });
}

/**
 * Checks a large number in a text against the integers that it is compared with. Where MySQL may look the
 * text up in a key or a subquery's result, its answer depends on the plan, and may be the exact one.
 */
function withExactnessCheck(
  { printer, operands }: Comparison,
  numbers: readonly Fragment[],
): readonly Fragment[] {
  const isText = (value: Value): boolean => value.type.kind === 'text' && !isLiteral(value);
  const sourceOf = (value: Value): unknown => (value.kind === 'column' ? value.field?.source : null);
  if (printer.isPortable || !operands.some(isText) || operands.some(value => sourceOf(value) === undefined))
    return numbers;
  const mayBeLarge = (value: Value, text: Value): boolean =>
    value.type.kind === 'integer' &&
    (value.kind === 'number' ? !Number.isSafeInteger(Number(value.text)) : value.type.length >= 16) &&
    (keyPositions(value).length === 0 || sourceOf(value) === sourceOf(text));
  return operands.map((value, at) => {
    const number = numbers[at] ?? [];
    const integers = isText(value)
      ? numbers.filter((_, other) => mayBeLarge(operands[other] ?? value, value))
      : [];
    if (integers.length === 0 || integers.length > searchedNumbersMax) return number;
    const checked = called(`${functionPrefix}compared_exactly`, number, printer.acceptance, ...integers);
    return value.kind === 'column'
      ? sql`iif(${number} BETWEEN -9e15 AND 9e15, ${number}, ${checked})`
      : checked;
  });
}

/**
 * Whether a FLOAT(M,D) is compared without the digits beyond its scale: with one number that has a scale too,
 * or in a condition with a constant, which MySQL converts to the column's type.
 */
function isAtScale({ printer, operands }: Comparison): boolean {
  if (operands.length > 2 || operands.some(isFromScaled)) return false;
  const isColumn = (value: Value): boolean => (value.kind === 'item' ? value.value : value).kind === 'column';
  const isConstant = (value: Value): boolean => isLiteral(value) || value.kind === 'parameter';
  if (printer.isInCondition && operands.some(isColumn) && operands.some(isConstant)) return true;
  return !operands.some(isPlaceholder) && largestScale(operands) < Infinity;
}

/**
 * MySQL converts a constant text for the number beside it before it reads a row. A blank one is invalid too
 * beside a DECIMAL, and as a parameter beside an integer. Null where `asNumber` does all that is needed.
 */
function checkedNumeral({ printer, operands }: Comparison, value: Value): Fragment | null {
  const { statement, options } = printer.binder;
  const other = operands.length === 2 ? operands.find(each => each !== value)?.type : undefined;
  const isText = value.kind === 'string' ? parseDecimal(value.text) === null : value.type.holds === 'text';
  if (other === undefined || !isNumeric(other) || !isText || printer.isPortable) return null;
  const refusesBlank =
    value.kind === 'string' ? other.kind === 'decimal' : value.kind === 'parameter' && isExact(other);
  const failsNow =
    printer.isStrictWrite && statement.refusesDifferences && options.triggerTable === undefined;
  if (value.kind === 'string' && failsNow && (refusesBlank || value.text.trim() !== ''))
    throw new ObError('OBS_SQL_TRUNCATED_VALUE', { type: 'DOUBLE', value: value.text.slice(0, 64) });
  if (!refusesBlank || !printer.checks()) return null;
  const text = printer.value(value);
  return called(numberFunction, sql`iif(trim(${text}) = '', '(blank)', ${text})`);
}

function numbersOf(comparison: Comparison): readonly Fragment[] {
  const { printer, operands, values } = comparison;
  const areNumbers = !values.some(({ type }) => isTextual(type) || isTemporal(type));
  // SQLite converts a value to the type of a column, but not to that of the columns in an IN list.
  const hasAffinity = (at: number): boolean => at > 0 && isStored(operands[0]);
  return operands.map((value, at) => {
    const { kind, holds, name } = value.type;
    if (name === 'scaled float' && isAtScale(comparison)) return printer.value(value);
    const checked = checkedNumeral(comparison, value);
    if (checked !== null) return checked;
    if (kind === 'text' && !mayBeNumber(value)) printer.approximates();
    if (kind === 'text' && printer.isPortable && value.kind === 'string')
      return withoutAffinity(sql`CAST(${printer.value(value)} AS NUMERIC)`);
    if (kind === 'text' && printer.isPortable) return sql`CAST(${printer.value(value)} AS NUMERIC)`;
    // A lenient column may be text, so a string is left to its affinity.
    if (
      (value.kind === 'string' || isPlaceholder(value)) &&
      isStored(operands[0]) &&
      operands[0].type.kind === 'unknown'
    )
      return printer.value(value);
    const isOpaque = value.kind === 'column' || value.kind === 'printed' || value.kind === 'row';
    if (
      kind !== 'unknown' ||
      (isOpaque && holds === undefined) ||
      ((holds === 'text' || holds === 'bytes') && !printer.isPortable)
    )
      return printer.with({ isInCondition: true }, () => asNumber(printer, value));
    return isPlaceholder(value) && areNumbers && hasAffinity(at)
      ? printer.value(value)
      : withoutAffinity(sql`CAST(${printer.value(value)} AS NUMERIC)`);
  });
}

/** SQLite sorts every blob after every text. */
function asBytes({ printer, operands, values }: Comparison): readonly Fragment[] {
  const column = values.find(isStored);
  if (column?.type.kind === 'unknown') return operands.map(value => printer.value(value));
  return operands.map(value =>
    value.type.kind === 'binary' || value.kind === 'null'
      ? printer.value(value)
      : sql`CAST(${printer.value(value)} AS BLOB)`,
  );
}

/** A literal is spelled as the member of the ENUM that it means. A position that has none equals no text. */
function memberText(printer: Printer, value: Value, members: readonly string[], collation: string): Fragment {
  if (value.kind === 'string') return [quoteText(memberNamed(members, value.text, collation) ?? value.text)];
  if ((isPlaceholder(value) || value.kind === 'printed') && !printer.isPortable)
    return called(
      `${functionPrefix}member_named`,
      printer.value(value),
      quoteText(JSON.stringify(members)),
      quoteText(collation),
    );
  if (value.kind !== 'number') return printer.value(value);
  const member = members[Number(value.text) - 1];
  return [member === undefined ? "x''" : quoteText(member)];
}

/** The value that decides, while the statement runs, whether the others are compared as numbers. */
function decidingValue({ operands: [first], values }: Comparison): Value | undefined {
  const untyped = values.find(isUntyped);
  return values.some(mayBeNumber) && (untyped === first || values.length <= 3) ? untyped : undefined;
}

function asTexts(comparison: Comparison): readonly Fragment[] {
  const { printer, operands, values, isEquality } = comparison;
  const members = isEquality ? values.find(({ type }) => type.kind === 'enum')?.type.members : undefined;
  const collation = commonCollation(values.map(({ type }) => type));
  const declared = collation?.name === 'default' ? '' : (collation?.declared ?? '');
  const { characterSet, padsBytes } = describeCollation(declared);
  // An ENUM or a SET has no trailing spaces, and no collation of SQLite that ignores them.
  const trims = padsBytes && members === undefined && values.some(({ type }) => type.members !== undefined);
  const texts = operands.map(value => {
    const text =
      members === undefined ? asText(printer, value) : memberText(printer, value, members, declared);
    const trimmed = trims && value.type.members === undefined ? called('rtrim', text) : text;
    const mayLack = isPlaceholder(value) && collation?.keepsSet === true;
    return mayLack
      ? called(`${functionPrefix}within_set`, trimmed, quoteText(characterSet), printer.acceptance)
      : trimmed;
  });
  // Constants have become members, so the column needs no collation and keeps its index.
  const others = values.filter(value => !isLiteral(value) && !isPlaceholder(value));
  if (members !== undefined && others.length === 1 && declared !== '') return texts;
  if (!isEquality) checkOrder(printer, collation);
  const compared = comparableTexts(printer, texts, operands, collation);
  const deciding = decidingValue(comparison);
  if (deciding === undefined) return compared;
  const holdsNumber = sql`typeof(${texts[operands.indexOf(deciding)] ?? []}) IN ('integer', 'real')`;
  return operands.map((value, at) => {
    const [text = [], key = []] = [texts[at], compared[at]];
    const needsCast = value !== deciding && mayBeNumber(value);
    return needsCast || text !== key
      ? sql`CASE WHEN ${holdsNumber} THEN CAST(${text} AS NUMERIC) ELSE ${key} END`
      : text;
  });
}
