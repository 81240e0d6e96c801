/** Converts a value for storage in a column of a MySQL type, or rejects it as strict mode does. Pure. */
import { isAscii, isUtf8 } from 'node:buffer';
import type { Cell } from '../../base/cell.ts';
import {
  fixedText,
  formatDecimal,
  magnitude,
  parseDecimal,
  rounded,
  withoutNoise,
} from '../../base/decimal.ts';
import { describeCollation } from '../../base/collations.ts';
import { weightsOfText } from './sort-keys.ts';
import { ObError } from '../../base/errors.ts';
import { isUtf8Set, lacksCharacter } from '../../base/repertoires.ts';
import { formatJson, parseJson } from './json-document.ts';
import { canonicalDatetime, canonicalTime, hasNumericOffset } from './temporal.ts';
import type { ValueType } from './value-type.ts';

type Value = Exclude<Cell, null>;
type TypeOf<Kind> = ValueType & { readonly kind: Kind };

const shownLength = 64;
const scaleMax = 30;
const bufferOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
const textOf = (value: Value): string =>
  value instanceof Uint8Array ? bufferOf(value).toString() : String(value);

const outOfRange = (column: string): ObError => new ObError('OBS_SQL_OUT_OF_RANGE', { column });
const tooLong = (column: string): ObError => new ObError('OBS_SQL_DATA_TOO_LONG', { column });
const truncated = (column: string): ObError => new ObError('OBS_SQL_DATA_TRUNCATED', { column });

/** Text that only starts with a number is "truncated" in MySQL's terms; any other is "incorrect". */
function notNumber(type: string, value: Value, column: string): ObError {
  const text = textOf(value).slice(0, shownLength);
  if (type === 'double' || (type === 'integer' && /^\s*[-+]?\.?\d/.test(text))) return truncated(column);
  return new ObError('OBS_SQL_INCORRECT_VALUE', { type, value: text, column });
}

/** Throws the error of strict mode. Integers may come back as numbers or as bigints. */
export function storedValue(value: Cell, type: ValueType, column: string): Cell {
  if (value === null) return null;
  switch (type.kind) {
    case 'integer': {
      const whole = wholeNumber(value, column);
      if (whole < type.min || whole > type.max) throw outOfRange(column);
      return whole;
    }
    case 'decimal':
      return decimal(value, type, column);
    case 'float':
      return float(value, type, column);
    case 'bit':
      return bits(value, type.max, column);
    case 'chars':
      return characters(validText(value, type, column), type, column);
    case 'text': {
      const text = validText(value, type, column);
      if (text.length * 3 > type.length && Buffer.byteLength(text) > type.length) throw tooLong(column);
      return text;
    }
    case 'blob': {
      const bytes = value instanceof Uint8Array ? value : Buffer.from(String(value));
      if (bytes.length > type.length) throw tooLong(column);
      return type.pads === true ? Buffer.concat([bytes], type.length) : bytes;
    }
    case 'date':
    case 'datetime':
    case 'timestamp':
    case 'time':
      return temporal(
        type.kind !== 'time' && (value === 0n || value === 0) ? '0000-00-00' : textOf(value),
        type,
        column,
      );
    case 'year':
      return year(value, column);
    case 'enum':
      return enumMember(value, type, column);
    case 'set':
      return setMembers(value, type, column);
    case 'json':
      return json(textOf(value), column);
    case 'any':
      return value;
  }
}

/** What IGNORE stores for a value that `storedValue` refuses; undefined where the error stands. */
export function nearestValue(value: Value, type: ValueType, column: string): Cell | undefined {
  const text = textOf(value);
  const number = Number.parseFloat(text) || 0;
  switch (type.kind) {
    case 'integer':
      return number < type.min ? type.min : number > type.max ? type.max : wholeNumber(number, '');
    case 'decimal': {
      const max = 10 ** (type.precision - type.scale) - 10 ** -type.scale;
      return decimal(Math.max(type.unsigned ? 0 : -max, Math.min(max, number)), type, '');
    }
    case 'chars':
      return Array.from(validText(value, type, column).slice(0, 2 * type.length))
        .slice(0, type.length)
        .join('');
    case 'date':
    case 'datetime':
    case 'timestamp':
      return temporal('0000-00-00', type, '');
    default:
      return undefined;
  }
}

export const nearestEven = (number: number): number =>
  Math.abs(number % 1) === 0.5 ? 2 * Math.round(number / 2) : Math.round(number);

function float(
  value: Value,
  { isSingle, unsigned, precision, scale }: TypeOf<'float'>,
  column: string,
): number {
  if (typeof value !== 'number' && parseDecimal(textOf(value)) === null)
    throw notNumber('double', value, column);
  const given = typeof value === 'number' ? value : Number(textOf(value));
  const [whole, unit] = [Math.floor(given), 10 ** (scale ?? 0)];
  const scaled = scale === undefined ? given : whole + nearestEven((given - whole) * unit) / unit;
  const number = isSingle ? Math.fround(scaled) : scaled;
  const limit = scale === undefined ? Number.POSITIVE_INFINITY : 10 ** (precision - scale);
  if (!Number.isFinite(number) || Math.abs(scaled) >= limit || (unsigned && given < 0))
    throw outOfRange(column);
  return scale === undefined ? number : Number(number.toFixed(Math.min(scale, scaleMax)));
}

/** For the types where MySQL cuts a fraction or rounds it, depending on where the value comes from. */
function withoutFraction(value: Value, column: string): bigint {
  if (Number(textOf(value)) % 1) throw truncated(column);
  return wholeNumber(value, column);
}

function wholeNumber(value: Value, column: string): bigint {
  if (typeof value === 'bigint') return value;
  const number = parseDecimal(textOf(value));
  if (number === null) throw notNumber('integer', value, column);
  return rounded(number, 0).units;
}

/** The most significant byte comes first. */
export const numberOfBytes = (bytes: Uint8Array | string): bigint =>
  BigInt(`0x0${Buffer.from(bytes).toString('hex')}`);

/** A string or binary value is its bytes. Dumps write BIT values that way. */
function bits(value: Value, max: bigint, column: string): bigint {
  const isNumber = typeof value === 'number' || typeof value === 'bigint';
  const whole = isNumber ? withoutFraction(value, column) : numberOfBytes(value);
  if (whole < 0n || whole > max) throw tooLong(column);
  return whole;
}

/** A double holds every number of so few digits. */
const shortFraction = /^-?\d{1,9}\.\d{1,6}$/;

/** SQLite stores a DECIMAL as an integer or a double. A value that neither holds exactly is refused. */
function decimal(value: Value, type: TypeOf<'decimal'>, column: string): Cell {
  const short = typeof value === 'string' && shortFraction.test(value) ? Number(value) : value;
  if (typeof short === 'number' && isStoredAs(short, type))
    return Number.isInteger(short) ? BigInt(short) : short;
  const given = parseDecimal(typeof value === 'number' ? withoutNoise(value, type.scale) : textOf(value));
  if (given === null) throw notNumber('decimal', value, column);
  const number = rounded(given, type.scale);
  const digits = String(magnitude(number.units));
  if (digits.length > type.precision || (type.unsigned && number.units < 0n)) throw outOfRange(column);
  const unit = 10n ** BigInt(type.scale);
  if (number.units % unit === 0n && BigInt.asIntN(64, number.units / unit) === number.units / unit)
    return number.units / unit;
  const text = formatDecimal(number);
  if (fixedText(Number(text), type.scale, false) !== text)
    throw new ObError('OBS_SQL_DECIMAL_DIGITS', { column });
  return Number(text);
}

/** Whether a number is within the type's range and scale already. */
function isStoredAs(value: number, { precision, scale, unsigned }: TypeOf<'decimal'>): boolean {
  const units = Math.round(value * 10 ** scale);
  return (
    units / 10 ** scale === value &&
    Math.abs(units) < 10 ** Math.min(precision, 15) &&
    (!unsigned || value >= 0)
  );
}

/** MySQL reads a binary value in the column's character set, which agrees with UTF-8 at least in ASCII. */
function validText(value: Value, { characterSet }: TypeOf<'chars' | 'text'>, column: string): string {
  const text = textOf(value);
  const isReadable = !(value instanceof Uint8Array) || (isUtf8Set(characterSet) ? isUtf8 : isAscii)(value);
  if (isReadable && !lacksCharacter(characterSet, text)) return text;
  const bytes = value instanceof Uint8Array ? bufferOf(value) : Buffer.from(text.slice(0, 8));
  const shown = bytes.toString('hex', 0, 8).toUpperCase().replaceAll(/../g, '\\x$&');
  throw new ObError('OBS_SQL_INCORRECT_VALUE', { type: 'string', value: shown, column });
}

/** Spaces beyond the length are dropped; anything else there is an error. */
function characters(text: string, { length, trims }: TypeOf<'chars'>, column: string): string {
  let content = text.length;
  while (text.charCodeAt(content - 1) === 32) content--;
  let end = Math.min(text.length, length);
  if (text.length > length) {
    end = 0;
    for (let count = 0; count < length && end < text.length; count++)
      end += (text.codePointAt(end) ?? 0) > 0xffff ? 2 : 1;
    if (end < content) throw tooLong(column);
  }
  return text.slice(0, trims ? content : end);
}

function temporal(
  text: string,
  { kind, digits }: TypeOf<'date' | 'datetime' | 'timestamp' | 'time'>,
  column: string,
): string {
  const canonical = kind === 'time' ? canonicalTime(text, digits) : canonicalDatetime(text, digits);
  const isNoTime = kind === 'time' && (/^(\d{8}|\d+-\d+-\d+)$/.test(text) || hasNumericOffset(text));
  if (canonical !== null && !isNoTime && (kind !== 'timestamp' || isTimestamp(canonical)))
    return kind === 'date' ? canonical.slice(0, 10) : canonical;
  const type = kind === 'timestamp' ? 'datetime' : kind;
  throw new ObError('OBS_SQL_INCORRECT_TEMPORAL', { type, value: text.slice(0, shownLength), column });
}

const isTimestamp = (text: string): boolean =>
  text.startsWith('0000-00-00') || (text >= '1970-01-01 00:00:01' && text < '2038-01-19 03:14:08');

function year(value: Value, column: string): bigint {
  const whole = withoutFraction(value, column);
  if (whole === 0n && (typeof value !== 'string' || value.length === 4)) return 0n;
  if (whole >= 0n && whole < 100n) return whole + (whole < 70n ? 2000n : 1900n);
  if (whole < 1901n || whole > 2155n) throw outOfRange(column);
  return whole;
}

/** Equal for the names of one member. Without a collation, letter case and trailing spaces do not count. */
export function memberKey(text: string, collation = ''): string {
  const { weights, padsBytes } = describeCollation(collation);
  if (weights !== undefined) return weightsOfText(text, weights).join();
  if (collation === '') return text.trimEnd().toLowerCase();
  return padsBytes ? text.trimEnd() : text;
}

/** The member as it was declared. */
export function memberNamed(members: readonly string[], name: string, collation = ''): string | undefined {
  if (members.includes(name)) return name;
  const key = memberKey(name, collation);
  return members.find(each => memberKey(each, collation) === key);
}

type Members = Extract<ValueType, { members: unknown }>;

/** A number is a position, from 1. */
function enumMember(value: Value, { members, collation }: Members, column: string): string {
  const named = typeof value === 'number' || typeof value === 'bigint' ? undefined : textOf(value);
  const member =
    (named === undefined ? undefined : memberNamed(members, named.trimEnd(), collation)) ??
    members[Number(textOf(value)) - 1];
  if (member === undefined) throw truncated(column);
  return member;
}

/** A number is a bit mask. Members are stored once each, in the order of their declaration. */
function setMembers(value: Value, { members, collation }: Members, column: string): string {
  if (typeof value === 'number' || typeof value === 'bigint') {
    const mask = withoutFraction(value, column);
    if (mask >> BigInt(members.length) !== 0n) throw truncated(column);
    return members.filter((_, bit) => ((mask >> BigInt(bit)) & 1n) === 1n).join(',');
  }
  const text = textOf(value);
  const named = new Set(
    text === '' ? [] : text.split(',').map(name => memberNamed(members, name.trimEnd(), collation)),
  );
  if (named.has(undefined)) throw truncated(column);
  return members.filter(member => named.has(member)).join(',');
}

function json(text: string, column: string): string {
  try {
    return formatJson(parseJson(text));
  } catch (error) {
    throw new ObError('OBS_SQL_INVALID_JSON_VALUE', { column }, error);
  }
}
