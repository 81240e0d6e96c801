/** Interprets INSERT and UPDATE values for a column: DEFAULT, an id-generating zero and type conversion. */
import type { Cell } from '../../../base/cell.ts';
import { doubleText } from '../../../base/decimal.ts';
import { type Vec0Column, vec0Columns } from '../../../base/virtual-table.ts';
import { nearestEven, numberOfBytes, storedValue } from '../../../builtins/values/coercion.ts';
import {
  forbiddenZeros,
  nonzeroDateFunction,
  refuseZeros,
  textFunction,
} from '../../../builtins/values/value-functions.ts';
import {
  hasDay,
  holdsNumbers,
  isSingle,
  isString,
  type ValueType,
  valueType,
} from '../../../builtins/values/value-type.ts';
import { holdsBytes } from '../../../tenant/dump-check.ts';
import type { TableColumn, TableShape } from '../../plan.ts';
import { emptyScope, type Scope } from '../bind/scope.ts';
import { asDoubleLiteral, inDoubles, isDouble, printed, type Value } from '../bind/typed-tree.ts';
import { double, isExact, isNumeric, isTemporal, type SqlType, text, unknown } from '../bind/types.ts';
import { defaultMode } from '../lex/portable-text.ts';
import { StatementText } from '../lex/statement-text.ts';
import { parseExpression } from '../parse/expressions.ts';
import { Parser } from '../parse/parser.ts';
import type { WrittenValue } from '../parse/tree.ts';
import {
  inZone,
  storedConstant,
  storedDefault,
  storing,
  strictColumn,
  type TypedColumn,
  typedColumns,
} from '../print/column-values.ts';
import {
  asDocument,
  asExact,
  asNative,
  asNumber,
  asText,
  normalJson,
  roundedBound,
  unquoted,
} from '../print/conversions.ts';
import { storedDigits } from '../print/decimals.ts';
import { called, type Fragment, quoteBytes, quoteCell, quoteText, sql } from '../print/fragment.ts';
import { lenientValue } from '../print/lenient-columns.ts';
import type { Printer } from '../print/printer.ts';
import { withoutZeroDateInTrigger } from '../print/type-checks.ts';
import { implicitDefault } from '../schema/column-definition.ts';
import { refuseScaledResult, withCheckedBytes } from '../differences/operands.ts';
import { refusing } from '../differences/row-checks.ts';
import { isOff } from './fired-triggers.ts';
import { vec0Value } from './vec0-values.ts';

/** A column that a statement writes. */
export interface Destination {
  /** The column name as written in the statement. */
  readonly name: string;
  /** Undefined if the table has no such column, which SQLite will report. */
  readonly column: TableColumn | undefined;
  /** Undefined unless the column is strict. */
  readonly typed: TypedColumn | undefined;
  /** The value that replaces NULL under IGNORE. */
  readonly zero: string | undefined;
  readonly vec0?: Vec0Column | undefined;
}

/** A dump must load, even with characters that a column's set lacks or a number beyond a FLOAT's digits. */
function forDump({ binder }: Printer, typed: TypedColumn): TypedColumn {
  const { column, type } = typed;
  const isLimited =
    type.kind === 'float' ? type.scale !== undefined : column.keepsSet === true && isString(type);
  if (!isLimited || !isOff(binder, 'unique_checks') || !isOff(binder, 'foreign_key_checks')) return typed;
  const typeText = typed.typeText.replace(/\(\d+,/, '(999,');
  return { ...typed, column: { ...column, keepsSet: false }, type: valueType(typeText), typeText };
}

export function destinationOf(
  printer: Printer,
  shape: TableShape | null,
  name: string,
  ignores: boolean,
): Destination {
  const column = shape === null ? undefined : typedColumns(shape).get(name.toLowerCase())?.column;
  const typed = strictColumn(shape, name, ignores);
  return {
    name,
    column,
    typed: typed && inZone(forDump(printer, typed), printer.zone),
    zero: ignores ? zeroOf(column, shape) : undefined,
    vec0: shape?.fullText === true ? vec0Columns(shape.sql).get(name.toLowerCase()) : undefined,
  };
}

export const orZero = (value: Fragment, { zero }: Destination): Fragment =>
  zero === undefined ? value : called('IFNULL', value, zero);

/** Some clients write every value as text. */
export const isZero = (value: WrittenValue): boolean =>
  value.kind === 'string' ? value.text === '0' : value.kind === 'number' && Number(value.text) === 0;

/** A dump sets sql_mode to NO_AUTO_VALUE_ON_ZERO alone. Its strings are what a lenient column held. */
const isDumpedRow = ({ binder: { statement, options } }: Printer, { assigned }: Scope): boolean =>
  statement.noAutoValueOnZero &&
  options.isLenient === true &&
  options.triggerTable === undefined &&
  assigned === undefined;

/** The value as its column stores it. Throws the errors of strict mode for a literal. */
export function writtenValue(
  printer: Printer,
  written: WrittenValue,
  destination: Destination,
  scope: Scope,
): Fragment {
  const { typed, column } = destination;
  if (written.kind === 'default')
    return typed === undefined
      ? defaultOf(column)
      : (computedDefault(printer, destination) ?? storedDefault(typed));
  if (
    holdsBytes(column?.mysqlType ?? column?.declaredType ?? '') &&
    (written.kind === 'string' || written.kind === 'parameter')
  ) {
    const given: Value = {
      ...written,
      type: written.kind === 'string' ? text(Number.NaN, printer.binder.collation) : unknown,
    };
    const checked = withCheckedBytes(printer.binder, given);
    if (checked !== given) return convertedValue(printer, { ...checked, type: unknown }, destination);
  }
  // The column converts whatever is bound, so one translation serves every kind of value.
  if (written.kind === 'parameter')
    return convertedValue(printer, { ...written, type: unknown }, destination);
  const converted = destination.vec0 && vec0Value(written, destination.vec0);
  if (converted !== undefined) return converted;
  if (typed === undefined && written.kind === 'string' && isDumpedRow(printer, scope))
    return [
      holdsBytes(column?.declaredType ?? '')
        ? quoteBytes(Buffer.from(written.text))
        : quoteText(written.text),
    ];
  const literal = typed === undefined || typed.zone !== undefined ? undefined : cellOf(written, typed.type);
  if (literal === undefined || typed === undefined)
    return convertedValue(printer, printer.binder.value(written, scope), destination);
  try {
    const {
      type,
      column: { name },
    } = typed;
    return [
      quoteCell(refuseZeros(storedValue(literal, type, name), refusedZeros(printer, typed), type.kind, name)),
    ];
  } catch (error) {
    // An assignment fails only if it reaches a row.
    if (typed.adjusts === true || (scope.assigned !== undefined && !printer.isPortable))
      return withoutZeroDate(
        storing([quoteCell(literal)], typed),
        refusedZeros(printer, typed),
        typed.type,
        typed.column.name,
      );
    throw error;
  }
}

/**
 * Translates a default that is more than a plain literal or the clock, since the table has it in SQLite's
 * functions and for no type. Undefined for any other.
 */
export function computedDefault(printer: Printer, destination: Destination): Fragment | undefined {
  const { defaultExpression = '', column } = destination.typed ?? {};
  const text = defaultExpression.startsWith('(')
    ? defaultExpression
    : /^(x'|-?[\d.]+e).*/i.exec(column?.defaultSql ?? '')?.[0];
  if (text === undefined) return undefined;
  const expression = parseExpression(new Parser(new StatementText(text, defaultMode)));
  return writtenValue(printer, expression, destination, emptyScope);
}

/** The zeros that the session's sql_mode keeps out of the column. */
function refusedZeros({ binder }: Printer, { type, adjusts }: TypedColumn): number {
  if (!hasDay(type.kind) || adjusts === true || binder.options.isLenient === true) return 0;
  return binder.options.refusedZeros ?? forbiddenZeros(binder.sqlMode);
}

export const withoutZeroDate = (
  stored: Fragment,
  refused: number,
  { kind }: ValueType,
  column: string,
): Fragment =>
  refused === 0 || !hasDay(kind)
    ? stored
    : called(nonzeroDateFunction, stored, String(refused), quoteText(kind), quoteText(column));

/** SQLite's own functions round the nearest double, and do not normalise a document. */
function isStoredExactly(from: SqlType, to: ValueType): boolean {
  if (to.kind === 'json') return from.kind === 'json' || from.kind === 'null';
  if (to.kind === 'decimal' && from.scale > to.scale) return false;
  if ('digits' in to && isTemporal(from) && from.scale > to.digits) return false;
  if (isSingle(to)) return from.name === 'float' || from.kind === 'null';
  return from.kind !== 'double' || to.kind === 'float';
}

export function convertedValue(printer: Printer, value: Value, { typed, column }: Destination): Fragment {
  if (typed === undefined) {
    const holdsText = /char|text|json/i.test(column?.declaredType ?? '');
    const given = asDoubleLiteral(value);
    return lenientValue(holdsText ? printer.value(given) : asNative(printer, given), value, column);
  }
  if (typed.portable && !isStoredExactly(value.type, typed.type)) printer.binder.isApproximate = true;
  const given = printer.with({ checksOperands: !printer.isPortable }, () =>
    forType(printer, value, typed.type),
  );
  if (typed.type.kind === 'json' && value.type.kind === 'json' && !typed.portable) return normalJson(given);
  const stored = storing(
    given,
    typed,
    // A bound DECIMAL arrives as text.
    value.kind === 'parameter' || value.type.kind === 'json' || isDouble(value),
  );
  // As in MySQL, `SET d = d` keeps whatever the column has.
  const isOwnValue = value.kind === 'column' && value.field?.output.origin?.typed.column === typed.column;
  const refused = isOwnValue ? 0 : refusedZeros(printer, typed);
  return typed.portable
    ? withoutZeroDateInTrigger(stored, refused, typed.column.name)
    : withoutZeroDate(stored, refused, typed.type, typed.column.name);
}

/** Refuses a value that MySQL rejects for such a column, or converts by a rule of its own. */
function checkConversion({ binder }: Printer, value: Value, to: ValueType): void {
  const { type } = value;
  const isText = isString(to) || to.kind === 'blob';
  if (isText && type.unrounded === true)
    binder.statement.differs(
      'a quotient or an average is stored in a text column with fewer digits than in MySQL',
      'ROUND it to the digits that you want',
    );
  if (isText && type.comparedScale !== undefined) refuseScaledResult(binder);
  const isOwnRule =
    to.kind === 'json'
      ? isExact(type) || type.kind === 'double' || isTemporal(type)
      : isTemporal(type)
        ? holdsNumbers(to) || 'members' in to || (type.kind === 'time' && hasDay(to.kind))
        : type.kind === 'json' && /^(time|year|bit|enum|set)$/.test(to.kind);
  if (isOwnRule)
    binder.statement.differs(
      `a value of the type ${type.kind} is stored as ${to.kind} by its text`,
      'CAST it',
    );
}

/** A text is left to the store function, which says what is wrong with it. */
function forType(printer: Printer, value: Value, to: ValueType): Fragment {
  const [{ type }, { kind }] = [value, to];
  checkConversion(printer, value, to);
  if (isString(to) || kind === 'blob') {
    // MySQL stores a FLOAT in a CHAR or a VARCHAR with the digits of a DOUBLE.
    const isFloat = type.name === 'float' || type.ofColumn?.kind === 'float';
    if (isFloat && kind !== 'chars')
      printer.binder.statement.differs(
        'a FLOAT is stored in a TEXT or a binary column with the digits of a DOUBLE',
        'use CONCAT',
      );
    if (type.kind === 'decimal' && type.scale > 0 && (value.kind === 'call' || type.hasMixedScales === true))
      return storedDigits(printer, value);
    const isInTrigger = printer.binder.options.triggerTable !== undefined;
    if (type.name === 'year' && (isInTrigger || printer.binder.statement.refusesDifferences)) {
      const refused = refusing('the year 0 is stored as text with four digits', 'use CONCAT', isInTrigger);
      return sql`iif(${printer.value(value)} = 0, ${refused}, ${printer.value(value)})`;
    }
    const given = isFloat ? printed(asNumber(printer, value), double) : value;
    return asText(printer, kind === 'blob' ? withCheckedBytes(printer.binder, given) : given);
  }
  const rounded = kind === 'integer' ? roundedBound(printer, value, ['0']) : null;
  if (rounded !== null) return rounded;
  if (kind === 'json') return asDocument(printer, value);
  if (/^(date|datetime|timestamp|time)$/.test(kind)) return printer.value(unquoted(printer, value));
  if (kind === 'float' && type.kind === 'double') return asNumber(printer, value);
  // The errors of floating point decide a half, and the store function would remove those of a number.
  if (kind === 'decimal' && value.kind === 'call' && isDouble(value) && !printer.isPortable)
    return called(textFunction, asNumber(printer, inDoubles(value)));
  if (kind === 'decimal' && isNumeric(type)) return asExact(printer, value);

  const isCounted = type.members !== undefined || type.kind === 'json' || isTemporal(type);
  return isCounted && /^(integer|decimal|float)$/.test(kind)
    ? asNumber(printer, value)
    : printer.value(value);
}

/** Undefined unless the value is a literal. A fraction stays text, so no digit is lost before rounding. */
function cellOf(value: WrittenValue, type: ValueType): Cell | undefined {
  switch (value.kind) {
    case 'number':
      if (/^-?\d{1,65}$/.test(value.text)) return BigInt(value.text);
      if (type.kind === 'bit' || 'members' in type) return Number(value.text);
      if (!/e/i.test(value.text)) return value.text;
      if (type.kind === 'integer') return nearestEven(Number(value.text));
      return isString(type) || type.kind === 'blob' ? doubleText(Number(value.text)) : value.text;
    case 'string':
      return value.text;
    case 'bytes':
      return type.kind === 'integer' || (value.isHexadecimal && holdsNumbers(type))
        ? numberOfBytes(value.bytes)
        : value.bytes;
    case 'null':
      return null;
    default:
      return undefined;
  }
}

export const defaultOf = (column: TableColumn | undefined): Fragment =>
  column === undefined || column.autoIncrement || column.defaultSql === null
    ? ['NULL']
    : [`(${column.defaultSql})`];

/**
 * The value that MySQL's IGNORE stores for NULL, where SQLite's skips the row. Undefined if the column
 * accepts NULL or generates an id.
 */
function zeroOf(column: TableColumn | undefined, shape: TableShape | null): string | undefined {
  if (column?.notNull !== true || column.generated || column.autoIncrement || shape === null)
    return undefined;
  const isFilled = column.mysqlType === undefined || column.fillsKey === true;
  if (isFilled && rowIdKey(shape) === column.name) return undefined;
  // An ENUM uses its first value.
  const { type, typeText } = typedColumns(shape).get(column.name.toLowerCase()) ?? {};
  if (type?.kind === 'enum') return quoteText(type.members[0] ?? '');
  return storedConstant(implicitDefault(column.declaredType), typeText, column.name);
}

/** The primary key that is the row id itself: SQLite keeps an index for every other one. */
export const rowIdKey = ({ primaryKey, keys }: TableShape): string | undefined =>
  keys.some(({ name }) => name === 'PRIMARY') ? undefined : primaryKey[0];
