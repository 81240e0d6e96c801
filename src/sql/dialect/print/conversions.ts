/**
 * MySQL's implicit conversions: each prints a value as a number, a text, a date or a document. In SQLite a
 * DECIMAL is an integer or the nearest double, a date or a time is its canonical text, an ENUM or a SET is
 * the text of its members, and JSON is the document's text.
 */
import { losesDigits, parseDecimal } from '../../../base/decimal.ts';
import { momentText, readMoment } from '../../../builtins/functions/moments.ts';
import { numberOfBytes } from '../../../builtins/values/coercion.ts';
import { settleFunction } from '../../../builtins/values/decimal-arithmetic.ts';
import { canonicalDatetime } from '../../../builtins/values/temporal.ts';
import { numberFunction, roundEvenFunction, textFunction } from '../../../builtins/values/value-functions.ts';
import { functionPrefix } from '../../../builtins/functions/definition.ts';
import {
  childrenOf,
  contains,
  inDoubles,
  isCall,
  isDouble,
  isPlaceholder,
  printed,
  type Value,
} from '../bind/typed-tree.ts';
import {
  hasDate,
  holdsNumber,
  isExact,
  isNumeric,
  isTemporal,
  isTextual,
  type SqlType,
  text as textType,
} from '../bind/types.ts';
import { decimalCall, decimalText, exactChain, storedAverage, storedDigits, yearText } from './decimals.ts';
import {
  called,
  type Fragment,
  grouped,
  infix,
  joined,
  numberSql,
  quoteText,
  rank,
  sql,
} from './fragment.ts';
import type { Printer } from './printer.ts';

type Convert = (printer: Printer, value: Value) => Fragment;

const any: Convert = (printer, value) => printer.value(value);

/** Rounded to its scale, as MySQL shows or stores it. */
export const settled: Convert = (printer, value) => {
  const { unrounded, scale } = value.type;
  if (unrounded !== true) return printer.value(value);
  if (printer.isPortable) return called('round', printer.value(value), String(scale));
  const exact = exactChain(printer, value, true);
  return exact === null
    ? called(settleFunction, printer.value(value), String(scale))
    : decimalCall('r', scale, [exact, [String(scale)]]);
};

/** The number that a text starts with. */
const leadingNumberText = (text: string): string =>
  /^\s*\+?(-?(?:\d+\.?\d*|\.\d+)(?:e[-+]?\d+)?)/i.exec(text)?.[1] ?? '0';

/** In arithmetic SQLite reads a text's leading number, so a value of unknown type needs no conversion. */
export const asNumber: Convert = (printer, value) => {
  const { type } = value;
  if (value.kind === 'bytes' && value.isHexadecimal) return [String(numberOfBytes(value.bytes.subarray(-8)))];
  if (
    value.kind === 'string' &&
    !printer.isPortable &&
    (parseDecimal(value.text) !== null || !printer.checks())
  )
    return numberSql(leadingNumberText(value.text));
  const given = printer.value(value);
  const members = type.members ?? [];
  if (type.kind === 'enum')
    return sql`CASE ${given}${members.map((member, at) => ` WHEN ${quoteText(member)} THEN ${at + 1}`).join('')} END`;
  if (type.kind === 'set') {
    const bit = (member: string, at: number) =>
      sql`((instr(',' || ${given} || ',', ${quoteText(`,${member},`)}) > 0) << ${at})`;
    return sql`(${joined(members.map(bit), ' | ')})`;
  }
  if (isTemporal(type)) {
    const undashed = type.kind === 'time' ? given : sql`replace(${given}, '-', '')`;
    return sql`CAST(replace(replace(${undashed}, ':', ''), ' ', '') AS NUMERIC)`;
  }
  if (type.name === 'scaled float') printer.approximates();
  if (printer.isPortable) return given;
  // A FLOAT(M,D) is stored without the digits that single precision has beyond its scale.
  if (type.name === 'scaled float') return called(`${functionPrefix}single`, given);
  if (type.kind === 'json') {
    const scalar = sql`ifnull(${given} ->> '$', ${given})`;
    return printer.checks() ? called(numberFunction, scalar) : sql`CAST(${scalar} AS NUMERIC)`;
  }
  const isString =
    type.kind === 'text' || type.kind === 'binary' || type.holds === 'text' || type.holds === 'bytes';
  if (!isString) return given;
  // MySQL does not check the number in a TEXT or BLOB column, other binary values or the result of COALESCE.
  const isUnchecked =
    value.kind === 'column'
      ? /(text|blob)$/.test(type.name ?? '')
      : type.kind === 'binary' || isCall(value, 'coalesce', 'ifnull', 'nvl');
  if (printer.isInCondition ? !isUnchecked && printer.checks() : printer.checksOperands)
    return called(numberFunction, given);
  // A double would not tell integers of more than 15 digits apart.
  return sql`CAST(${given} AS ${printer.isInCondition || type.kind === 'unknown' ? 'NUMERIC' : 'REAL'})`;
};

const placeholdersIn = (value: Value): Value[] =>
  isPlaceholder(value) && value.type.kind === 'number' ? [value] : childrenOf(value).flatMap(placeholdersIn);

/**
 * Rounds a value that a client's DOUBLE has a part in, and is null for any other. A DOUBLE takes a half to
 * the even neighbour, and a DECIMAL away from zero.
 */
export function roundedBound(printer: Printer, value: Value, digits: Fragment): Fragment | null {
  if (printer.isPortable || value.type.kind !== 'number' || !isDouble(value)) return null;
  const bound = placeholdersIn(value);
  const away = (number: Fragment): Fragment => decimalCall('r', value.type.scale, [number, digits]);

  const even = called(roundEvenFunction, asNumber(printer, inDoubles(value)), digits);
  if (value.type.scale > 0 || bound.length === 0 || !contains(value, each => isCall(each, '/', 'avg')))
    return even;
  // Where MySQL asks for an integer, mysql2 binds a whole number as one. Here it binds a double.
  const areWhole = bound.map(each => sql`${printer.value(each)} = round(${printer.value(each)})`);
  return called('iif', joined(areWhole, ' AND '), away(asNumber(printer, value)), even);
}

/** A number is rounded, and a text is cut at its point. */
export const asInteger: Convert = (printer, value) => {
  const { kind, scale, holds } = value.type;
  if (printer.isPortable) return asNumber(printer, value);
  if ((kind === 'text' || holds === 'text') && !printer.checks())
    return sql`CAST(${printer.value(value)} AS INTEGER)`;
  const rounded = roundedBound(printer, value, ['0']);
  if (rounded !== null) return sql`CAST(${rounded} AS INTEGER)`;
  if (
    kind === 'double' ||
    kind === 'json' ||
    (isPlaceholder(value) && !isExact(value.type) && holds !== 'decimal')
  )
    return sql`CAST(${called(roundEvenFunction, asNumber(printer, value), '0')} AS INTEGER)`;
  if (kind === 'text') return sql`CAST(${asNumber(printer, value)} AS INTEGER)`;
  return scale > 0 || holds === 'decimal'
    ? decimalCall('r', 0, [asExact(printer, value), ['0']])
    : asNumber(printer, value);
};

/** With all its digits, for a function that also takes a number as text. */
export const asExact: Convert = (printer, value) => {
  if (printer.isPortable) return asNumber(printer, value);
  if (
    value.kind === 'number' &&
    (losesDigits(value.text) || (value.type.kind === 'decimal' && value.type.scale === 0))
  )
    return [quoteText(value.text)];
  return exactChain(printer, value, true) ?? storedAverage(printer, value) ?? asNumber(printer, value);
};

/** SQLite takes a text for the number that it starts with, too. */
export const asTruth: Convert = (printer, value) =>
  value.type.kind === 'text' && !(printer.isInCondition && printer.checks())
    ? printer.value(value)
    : asNumber(printer, value);

/** A column with ZEROFILL pads its text to the width of its type. */
export const asText: Convert = (printer, value) => {
  const declared = value.kind === 'column' ? (value.field?.output.origin?.typed.typeText ?? '') : '';
  const text = unpaddedText(printer, value);
  if (!declared.endsWith(' zerofill')) return text;
  const width = Number(/\d+/.exec(declared)?.[0] ?? 0) + Math.sign(value.type.scale);
  return sql`(substr('${'0'.repeat(Math.min(width, 255))}', length(${text}) + 1) || ${text})`;
};

const unpaddedText: Convert = (printer, value) => {
  const { kind, scale } = value.type;
  if (value.kind === 'number' && kind === 'decimal' && /^-?(0|[1-9]\d*)\.\d*[1-9]\d*$/.test(value.text))
    return [quoteText(value.text)];
  if (kind === 'decimal' && scale > 0) {
    const isShownOnly = printer.binder.options.isWrite !== true && !printer.isInCondition;
    const isBranch = value.kind === 'call' && /^(if$|case )/.test(value.syntax.name);
    if (isBranch && value.type.hasMixedScales === true && !isShownOnly)
      printer.binder.statement.differs(
        'the text of a choice among decimals has the digits of the longest',
        'ROUND it to the digits that you want',
      );
    const number = settled(printer, value);
    return printer.isPortable ? decimalText(number, scale) : called(textFunction, number, String(scale));
  }
  if (kind === 'json') return asNormalJson(printer, value);
  const { ofColumn } = value.type;
  if (ofColumn?.kind === 'bit')
    printer.binder.statement.differs('the text of a BIT is its number', 'add 0 to it, or use BIN or HEX');
  if (ofColumn?.kind === 'float') return decimalText(printer.value(value), ofColumn.scale ?? 0);
  if (value.type.name === 'year' && value.kind === 'column') return yearText(printer.value(value));
  if (value.type.name === 'float' && !printer.isPortable)
    return called(`${functionPrefix}single_text`, printer.value(value));
  // SQLite's own functions give a REAL, whose text has a fraction.
  if (contains(value, each => isCall(each, 'floor', 'ceil', 'ceiling')) && isExact(value.type))
    printer.approximates();
  const mayBeReal = kind === 'double' || kind === 'number' || (kind === 'decimal' && value.kind !== 'column');
  return mayBeReal && !printer.isPortable ? called(textFunction, printer.value(value)) : printer.value(value);
};

/** Converts to the stored form for SQLite's date functions. A lenient column is left as it is. */
export const asDate: Convert = (printer, value) => {
  const isValid =
    value.kind === 'string' &&
    /^\d{4}\D0?[1-9]\d?\D0?[1-9]/.test(value.text) &&
    canonicalDatetime(value.text, 6) !== null;
  const moment = isValid ? readMoment(value.text) : null;
  if (moment !== null) return [quoteText(momentText(moment) ?? '')];
  const isReadable = isTemporal(value.type) || (value.kind === 'column' && value.type.kind === 'unknown');
  if (value.type.kind === 'text') printer.approximates();
  return printer.isPortable || isReadable
    ? printer.value(value)
    : called(`${functionPrefix}datetime`, printer.value(value));
};

/** The text of a document. A stored definition uses SQLite's JSON_EXTRACT, which returns strings unquoted. */
export const asDocument: Convert = (printer, value) => {
  if (!printer.isPortable || !isCall(value, 'json_extract') || printer.binder.options.shapeOf === undefined)
    return printer.value(value);
  const [document, path] = value.args;
  return value.args.length > 2
    ? printer.value(value)
    : infix(asDocument(printer, document), '->', printer.value(path), rank.concatenation);
};

/** Where a date or a time is expected, a JSON string stands for its text. */
export const unquoted = (printer: Printer, value: Value): Value =>
  value.type.kind === 'json' && !printer.isPortable
    ? printed(called(`${functionPrefix}json_unquote`, printer.value(value)), textType(Number.NaN))
    : value;

/** For a SQLite function or column, JSON_EXTRACT returns a number or an unquoted string, as SQLite's does. */
export const asNative: Convert = (printer, value) =>
  isCall(value, 'json_extract') && !printer.isPortable
    ? called('json_extract', printer.value(value), "'$'")
    : printer.value(value);

/** A document that the value may hold as text, with its numbers as MySQL reads them: `1.50` is 1.5. */
export const withReadNumbers = (printer: Printer, document: Fragment, { type }: Value): Fragment =>
  printer.isPortable || type.kind === 'json' ? document : called(`${functionPrefix}json`, document);

/** For a function whose result has the numbers of the document. */
export const asParsedDocument: Convert = (printer, value) =>
  withReadNumbers(printer, asDocument(printer, value), value);

/** With MySQL's spacing and order of keys. A DECIMAL keeps its trailing zeros. */
export const normalJson = (document: Fragment): Fragment =>
  called(`${functionPrefix}json_with_decimals`, document);

/** A column has that form already. */
export const asNormalJson: Convert = (printer, value) =>
  printer.isPortable || value.kind === 'column'
    ? asDocument(printer, value)
    : normalJson(printer.value(value));

/** Whether JSON takes the value for `true` or `false`. */
export const isBoolean = ({ type }: Value): boolean => type.isBoolean === true;

/** An argument for SQLite's JSON functions, which treat text as a string unless `json()` has marked it. */
export const asJsonValue: Convert = (printer, value) => {
  const { type } = value;
  if (value.kind === 'true' || value.kind === 'false') return [`json('${value.kind}')`];
  if (type.kind === 'json') return called('json', asDocument(printer, value));
  if (type.kind === 'decimal' && type.scale > 0) return called('json', storedDigits(printer, value));
  if (printer.isPortable) return printer.value(value);
  if (isBoolean(value) || isCall(value, 'strcmp'))
    return sql`json(CASE abs(${printer.value(value)}) WHEN 1 THEN 'true' WHEN 0 THEN 'false' END)`;
  if (type.kind === 'decimal') return called('json', asText(printer, value));
  if (type.kind === 'double' || (type.scale > 0 && isDouble(value)))
    return sql`CAST(${asNumber(printer, value)} AS REAL)`;
  return isTemporal(type) && type.kind !== 'date'
    ? widened(printer.value(value), type, 6)
    : settled(printer, value);
};

/** A date or a time with more fraction digits, and a date with a time of day. */
function widened(value: Fragment, from: SqlType, scale: number): Fragment {
  const zeros = `${from.kind === 'date' ? ' 00:00:00' : ''}${from.scale === 0 && scale > 0 ? '.' : ''}${'0'.repeat(scale - from.scale)}`;
  return zeros === '' ? value : sql`(${value} || '${zeros}')`;
}

/** As a value of `type`, which `commonType` has derived from its own and others. */
export function asType(printer: Printer, value: Value, type: SqlType): Fragment {
  const from = value.type;
  if (holdsNumber(from) && isNumeric(type)) return sql`CAST(${printer.value(value)} AS NUMERIC)`;
  if (
    from.kind === 'null' ||
    (from.kind === 'unknown' && (from.holds === undefined || type.kind !== 'binary'))
  )
    return printer.value(value);
  if (type.kind === 'json') return asDocument(printer, value);
  if (from.name === 'scaled float' && isNumeric(type) && type.name !== from.name)
    return asNumber(printer, value);
  if (type.kind === 'text')
    return isTextual(from) || isTemporal(from)
      ? printer.value(value)
      : sql`CAST(${asText(printer, value)} AS TEXT)`;
  if (type.kind === 'binary' && from.kind !== 'binary') return sql`CAST(${asText(printer, value)} AS BLOB)`;
  if (type.kind === 'time' || (hasDate(type) && type.kind !== 'date'))
    return widened(printer.value(value), from, type.scale);
  return printer.value(value);
}

/** Strips a value's column or CAST affinity, so that SQLite converts nothing that is compared with it. */
export const withoutAffinity = (value: Fragment): Fragment => grouped(rank.sign, sql`+${value}`);

/** The conversions that the signatures of operations name. */
export const conversions = {
  any,
  number: asNumber,
  integer: asInteger,
  exact: asExact,
  truth: asTruth,
  text: asText,
  date: asDate,
  document: asDocument,
  parsed: asParsedDocument,
  jsonValue: asJsonValue,
  /** Prints a keyword as a string. */
  word: (_, value) => [quoteText(value.kind === 'word' ? value.text : '')],
} satisfies Record<string, Convert>;

export type Conversion = keyof typeof conversions;
