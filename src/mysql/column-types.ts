/**
 * Chooses the MySQL type of a result column. SQLite does not enforce declared types, so the declared type is
 * checked against the values of the complete result and widened until all of them fit. A client therefore
 * never receives a value that is invalid for its column type.
 *
 * Integers without a declared type are LONG unless a value needs LONGLONG, because drivers convert every
 * LONGLONG to a big integer.
 */
import type { Cell, Column } from '../base/cell.ts';
import { parseJson } from '../codec/json-bytes.ts';
import { temporalKindOf } from './temporal.ts';
import { charset, columnFlag, type } from './wire-constants.ts';

type Rows = readonly (readonly Cell[])[];

export interface ColumnType {
  readonly type: number;
  readonly charset: number;
  readonly flags: number;
  /** The display width in bytes. */
  readonly length: number;
  /** The scale of a DECIMAL, 31 for floating point, and otherwise 0. */
  readonly decimals: number;
  /** True for a computed DECIMAL or DOUBLE(M,D), whose text is rounded to `decimals`. */
  readonly rounds?: boolean;
  /** As in `Column`. */
  readonly isSingle?: boolean;
}

const binary = (code: number, length: number): ColumnType => ({
  type: code,
  charset: charset.binary,
  flags: columnFlag.binary,
  length,
  decimals: 0,
});
const textual = (code: number, length: number, flags = 0): ColumnType => ({
  type: code,
  charset: charset.utf8mb4,
  flags,
  length,
  decimals: 0,
});

/** The decimals of a value that has no fixed scale. */
const notFixed = 31;
const lengthMax = 0xff_ff_ff_ff;
/** Lengths count bytes, and a character may take four. */
const inBytes = (characters: number): number => Math.min(4 * characters, lengthMax);

const tiny = binary(type.tiny, 4);
const long = binary(type.long, 11);
const longlong = binary(type.longlong, 20);
const double: ColumnType = { ...binary(type.double, 22), decimals: notFixed };
const decimal: ColumnType = binary(type.newDecimal, 65);
const varString = textual(type.varString, 262_140);
const char = textual(type.string, 4);
const text = (length: number): ColumnType => textual(type.blob, inBytes(length), columnFlag.blob);
const blobOf = (length: number): ColumnType => ({
  ...binary(type.blob, length),
  flags: columnFlag.blob | columnFlag.binary,
});
const blob = blobOf(lengthMax);
/** For a type that MySQL lacks, such as INT8 or ANY. It gives way to the type of the values. */
const unknown: ColumnType = { ...varString };
const nothing: ColumnType = { ...binary(type.null, 0) };

const declared: ReadonlyMap<string, ColumnType> = new Map([
  ['TINYINT', tiny],
  ['BOOL', { ...tiny, length: 1 }],
  ['BOOLEAN', { ...tiny, length: 1 }],
  ['SMALLINT', binary(type.short, 6)],
  ['MEDIUMINT', binary(type.int24, 9)],
  ['INT', long],
  ['INTEGER', long],
  ['BIGINT', longlong],
  ['SERIAL', longlong],
  ['BIT', longlong],
  ['YEAR', { ...binary(type.year, 4), flags: columnFlag.unsigned | columnFlag.zerofill }],
  ['FLOAT', double],
  ['DOUBLE', double],
  ['REAL', double],
  ['DECIMAL', decimal],
  ['NUMERIC', decimal],
  ['DEC', decimal],
  ['DATE', binary(type.date, 10)],
  ['DATETIME', binary(type.datetime, 19)],
  ['TIMESTAMP', binary(type.timestamp, 19)],
  ['TIME', binary(type.time, 10)],
  ['CHAR', char],
  ['VARCHAR', varString],
  ['ENUM', { ...char, flags: columnFlag.enum }],
  ['SET', { ...char, flags: columnFlag.set }],
  ['CLOB', text(lengthMax)],
  ['JSON', { ...blob, type: type.json, charset: charset.utf8mb4 }],
  ['BINARY', binary(type.string, 1)],
  ['VARBINARY', binary(type.varString, 65_535)],
  ...Object.entries({ TINY: 2 ** 8 - 1, '': 2 ** 16 - 1, MEDIUM: 2 ** 24 - 1, LONG: lengthMax }).flatMap(
    ([size, length]) => [[`${size}TEXT`, text(length)] as const, [`${size}BLOB`, blobOf(length)] as const],
  ),
]);

const declaredTypesOfColumns = new WeakMap<Column, ColumnType>();

/** The declared type alone: what a PREPARE tells, and a result without values. */
export function declaredColumnType(column: Column): ColumnType {
  let known = declaredTypesOfColumns.get(column);
  if (known === undefined) {
    known =
      column.declaredType === null ? varString : parseDeclaredType(column.declaredType.toUpperCase(), column);
    declaredTypesOfColumns.set(column, known);
  }
  return known;
}

function parseDeclaredType(
  declaration: string,
  { table, length: given, attributes = 0, keepsDigits, isSingle }: Column,
): ColumnType {
  const [, name = '', size, scale = '0'] =
    /^([A-Z_]+)\s*(?:\(\s*(\d{1,5})\s*(?:,\s*(\d+))?)?/.exec(declaration) ?? [];
  const known = declared.get(name);
  if (known === undefined) return unknown;
  const isUnsigned = /\bUNSIGNED\b/.test(declaration) && (isInteger(known) || known === decimal);
  const flagged = { ...known, flags: known.flags | attributes | (isUnsigned ? columnFlag.unsigned : 0) };
  if (declaration.endsWith(' ZEROFILL') && size !== undefined && known !== double) {
    const length = Number(size) + Math.sign(Number(scale));
    return { ...flagged, flags: flagged.flags | columnFlag.zerofill, length, decimals: Number(scale) };
  }
  if (known === decimal) {
    const length = Number(size ?? 10) + Math.sign(Number(scale)) + Number(!isUnsigned);
    return { ...flagged, length, decimals: Number(scale), rounds: table === null && keepsDigits !== true };
  }
  if (isTemporal(known)) {
    const decimals = Math.min(Number(size ?? 0), 6);
    return { ...flagged, length: known.length + decimals + Math.sign(decimals), decimals };
  }
  if (isInteger(known)) {
    const isBoolean = known === tiny && size === '1';
    const isShorter = isUnsigned && known !== longlong;
    return { ...flagged, length: given ?? (isBoolean ? 1 : known.length - Number(isShorter)) };
  }
  if (known === double) {
    const rounds = table === null && keepsDigits !== true && declaration.includes(',');
    const scaled = rounds && { rounds, decimals: Number(scale) };
    return { ...flagged, length: given ?? known.length, isSingle: isSingle === true, ...scaled };
  }
  if (known.type === type.json)
    return given === undefined ? flagged : { ...flagged, length: inBytes(given), decimals: notFixed };
  const characters = given ?? (size === undefined || known.type === type.blob ? undefined : Number(size));
  const length =
    characters === undefined
      ? known.length
      : known.charset === charset.binary
        ? Math.min(characters, lengthMax)
        : inBytes(characters);
  if (table !== null) return { ...flagged, length };
  const code = name.startsWith('LONG')
    ? type.longBlob
    : name.startsWith('MEDIUM') && known.type === type.blob
      ? type.mediumBlob
      : known.type;
  return { ...flagged, type: code, length, decimals: notFixed };
}

/** The declared type, widened until every value of the column fits. */
export function columnTypeOf(column: Column, rows: Rows, position: number): ColumnType {
  if (rows.length === 0) return declaredColumnType(column);
  const seen = survey(rows, position);
  if (column.declaredType === null) return seen.any ? typeOfValues(seen) : nothing;
  const promised = declaredColumnType(column);
  if (seen.any && promised === unknown) return typeOfValues(seen);
  if (seen.any && !fits(promised, seen, rows, position)) return widened(promised, seen);
  // An outer join of the SQLite dialect may give NULL for any column.
  const isOptional = seen.nulls && (promised.flags & columnFlag.notNull) !== 0;
  return isOptional ? { ...promised, flags: promised.flags & ~columnFlag.notNull } : promised;
}

/** Chooses a type from the first rows only. An expression's type is widened for values that may follow. */
export function streamedColumnType(column: Column, rows: Rows, position: number): ColumnType {
  const first = columnTypeOf(column, rows, position);
  if (first.type === type.null) return varString;
  return column.declaredType === null && isInteger(first) ? longlong : first;
}

/** Whether a client reads later rows correctly under the type that it was already sent. */
export function stillFits(
  column: ColumnType,
  rows: Rows,
  position: number,
  protocol: 'text' | 'binary',
): boolean {
  const isNumeric = isInteger(column) || column.type === type.double || column.type === type.newDecimal;
  if (!isNumeric && !(isTemporal(column) && protocol === 'binary')) return true;
  // In text, an integer is its digits, whatever its width.
  const wanted = protocol === 'text' && isInteger(column) ? longlong : column;
  return fits(wanted, survey(rows, position), rows, position);
}

interface Survey {
  any: boolean;
  nulls: boolean;
  integers: boolean;
  /** Whether there are integers beyond 2^53, which a double would round. */
  wide: boolean;
  reals: boolean;
  texts: boolean;
  blobs: boolean;
  minimum: number;
  maximum: number;
}

function survey(rows: Rows, position: number): Survey {
  const seen: Survey = {
    any: false,
    nulls: false,
    integers: false,
    wide: false,
    reals: false,
    texts: false,
    blobs: false,
    minimum: 0,
    maximum: 0,
  };
  for (const row of rows) {
    const value = row[position];
    if (value === null || value === undefined) {
      seen.nulls = true;
      continue;
    }
    seen.any = true;
    if (typeof value === 'number' || typeof value === 'bigint') {
      // An integer beyond 2^53 arrives as a bigint: a number that large is a real.
      if (typeof value === 'number' && !Number.isSafeInteger(value)) {
        seen.reals = true;
        continue;
      }
      seen.integers = true;
      if (typeof value === 'bigint') seen.wide = true;
      const number = Number(value);
      if (number < seen.minimum) seen.minimum = number;
      if (number > seen.maximum) seen.maximum = number;
    } else if (typeof value === 'string') seen.texts = true;
    else seen.blobs = true;
  }
  return seen;
}

const isInteger = (column: ColumnType): boolean => column.type === type.year || signedBits.has(column.type);

const temporalTypes: ReadonlySet<number> = new Set([type.date, type.datetime, type.timestamp, type.time]);
const isTemporal = (column: ColumnType): boolean => temporalTypes.has(column.type);

const signedBits: ReadonlyMap<number, number> = new Map([
  [type.tiny, 8],
  [type.short, 16],
  [type.int24, 24],
  [type.long, 32],
  [type.longlong, 64],
]);

function integerFits(column: ColumnType, seen: Survey): boolean {
  if (column.type === type.year) return seen.minimum >= 0 && seen.maximum <= 9_999;
  const bits = signedBits.get(column.type) ?? 64;
  if ((column.flags & columnFlag.unsigned) !== 0) return seen.minimum >= 0 && seen.maximum < 2 ** bits;
  if (bits === 64) return true;
  return seen.minimum >= -(2 ** (bits - 1)) && seen.maximum < 2 ** (bits - 1);
}

function fits(column: ColumnType, seen: Survey, rows: Rows, position: number): boolean {
  if (isInteger(column)) return !seen.reals && !seen.texts && !seen.blobs && integerFits(column, seen);
  switch (column.type) {
    case type.double:
      return !seen.texts && !seen.blobs && !seen.wide;
    case type.newDecimal:
      return !seen.texts && !seen.blobs;
    case type.date:
    case type.datetime:
    case type.timestamp:
    case type.time:
      return (
        !seen.integers &&
        !seen.reals &&
        !seen.blobs &&
        everyText(rows, position, value => temporalKindOf(value) === temporalKind(column.type))
      );
    case type.json:
      return !seen.integers && !seen.reals && !seen.blobs && everyText(rows, position, isJson);
    default:
      return column.charset === charset.binary || !seen.blobs;
  }
}

const temporalKind = (code: number): 'date' | 'datetime' | 'time' => {
  if (code === type.date) return 'date';
  return code === type.time ? 'time' : 'datetime';
};

function everyText(rows: Rows, position: number, test: (value: string) => boolean): boolean {
  return rows.every(row => {
    const value = row[position];
    return typeof value !== 'string' || test(value);
  });
}

const isJson = (value: string): boolean => parseJson(value) !== undefined;

function widened(promised: ColumnType, seen: Survey): ColumnType {
  if (isInteger(promised) && !seen.reals && !seen.texts && !seen.blobs) return longlong;
  return typeOfValues(seen);
}

function typeOfValues(seen: Survey): ColumnType {
  if (seen.blobs) return blob;
  if (seen.texts) return varString;
  if (seen.reals) return seen.wide ? decimal : double;
  return integerFits(long, seen) ? long : longlong;
}
