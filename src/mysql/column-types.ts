/**
 * Chooses the MySQL type of a result column. SQLite does not enforce declared types, so the declared type is checked against
 * the values of the complete result and widened until all of them fit. A client therefore never receives a value that is
 * invalid for its column type.
 *
 * Integers are LONG unless a value needs LONGLONG, because drivers convert every LONGLONG to a big integer.
 */
import type { Cell, Column } from '../base/cell.ts';
import { parseJson } from '../codec/json-bytes.ts';
import { parseTemporal } from './temporal.ts';
import { charset, columnFlag, type } from './wire-constants.ts';

type Rows = readonly (readonly Cell[])[];

export interface ColumnType {
  readonly type: number;
  readonly charset: number;
  readonly flags: number;
  /** display width in bytes */
  readonly length: number;
  /** 31: not fixed (floating point); the scale of a DECIMAL; 0 otherwise */
  readonly decimals: number;
  /** a computed DECIMAL, whose values are rounded to `decimals` as they are sent */
  readonly rounds?: boolean;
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
  decimals: 31,
});

const tiny = binary(type.tiny, 4);
const boolean = binary(type.tiny, 1);
const short = binary(type.short, 6);
const int24 = binary(type.int24, 9);
const long = binary(type.long, 11);
const longlong = binary(type.longlong, 20);
const year = binary(type.year, 4);
const double: ColumnType = { ...binary(type.double, 22), decimals: 31 };
const decimal: ColumnType = binary(type.newDecimal, 65);
const date = binary(type.date, 10);
const datetime = binary(type.datetime, 26);
const timestamp = binary(type.timestamp, 26);
const time = binary(type.time, 17);
const varString = textual(type.varString, 262_140);
const char = textual(type.string, 1_020);
const text = textual(type.blob, 0xff_ff_ff_ff, columnFlag.blob);
const blob: ColumnType = { ...binary(type.blob, 0xff_ff_ff_ff), flags: columnFlag.blob | columnFlag.binary };
const json: ColumnType = { ...blob, type: type.json, charset: charset.utf8mb4 };
/** For a type that MySQL lacks, such as INT8 or ANY. It gives way to the type of the values. */
const unknown: ColumnType = { ...varString };
const nothing: ColumnType = { ...binary(type.null, 0) };

const declared: ReadonlyMap<string, ColumnType> = new Map([
  ['TINYINT', tiny],
  ['BOOL', boolean],
  ['BOOLEAN', boolean],
  ['SMALLINT', short],
  ['MEDIUMINT', int24],
  ['INT', long],
  ['INTEGER', long],
  ['BIGINT', longlong],
  ['SERIAL', longlong],
  ['BIT', longlong],
  ['YEAR', year],
  ['FLOAT', double],
  ['DOUBLE', double],
  ['REAL', double],
  ['DECIMAL', decimal],
  ['NUMERIC', decimal],
  ['DEC', decimal],
  ['DATE', date],
  ['DATETIME', datetime],
  ['TIMESTAMP', timestamp],
  ['TIME', time],
  ['CHAR', char],
  ['VARCHAR', varString],
  ['ENUM', { ...char, flags: columnFlag.enum }],
  ['SET', { ...char, flags: columnFlag.set }],
  ['TEXT', text],
  ['TINYTEXT', text],
  ['MEDIUMTEXT', text],
  ['LONGTEXT', text],
  ['CLOB', text],
  ['JSON', json],
  ['BLOB', blob],
  ['TINYBLOB', blob],
  ['MEDIUMBLOB', blob],
  ['LONGBLOB', blob],
  ['BINARY', { ...blob, type: type.string, flags: columnFlag.binary }],
  ['VARBINARY', { ...blob, type: type.varString, flags: columnFlag.binary }],
]);

const declaredTypesOfColumns = new WeakMap<Column, ColumnType>();

/** The declared type alone: what a PREPARE tells, and a result without values. */
export function declaredColumnType(column: Column): ColumnType {
  let known = declaredTypesOfColumns.get(column);
  if (known === undefined) {
    known = parseDeclaredType(column);
    declaredTypesOfColumns.set(column, known);
  }
  return known;
}

function parseDeclaredType(column: Column): ColumnType {
  if (column.declaredType === null) return varString;
  const upper = column.declaredType.toUpperCase();
  if (/^TINYINT\s*\(\s*1\s*\)/.test(upper)) return boolean;
  const word = /^[A-Z_]+/.exec(upper)?.[0] ?? '';
  const known = declared.get(word) ?? unknown;
  const size = /^(?:VAR)?(CHAR|BINARY)\((\d{1,5})\)/.exec(upper);
  if (size !== null) return { ...known, length: Number(size[2]) * (size[1] === 'CHAR' ? 4 : 1) };
  if (known === decimal)
    return { ...decimal, decimals: Number(/,\s*(\d+)/.exec(upper)?.[1] ?? 0), rounds: column.table === null };
  return /\bUNSIGNED\b/.test(upper) && isInteger(known)
    ? { ...known, flags: known.flags | columnFlag.unsigned }
    : known;
}

/** The declared type, widened until every value of the column fits. */
export function columnTypeOf(column: Column, rows: Rows, position: number): ColumnType {
  if (rows.length === 0) return declaredColumnType(column);
  const seen = survey(rows, position);
  if (column.declaredType === null) return seen.any ? typeOfValues(seen) : nothing;
  const promised = declaredColumnType(column);
  if (!seen.any) return promised;
  if (promised === unknown) return typeOfValues(seen);
  return fits(promised, seen, rows, position) ? promised : widened(promised, seen);
}

/** The type for a result of which only the first rows are known. An expression gets room for the values that may follow. */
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
  const isTemporal = [date, datetime, timestamp, time].some(each => each.type === column.type);
  if (!isNumeric && !(isTemporal && protocol === 'binary')) return true;
  // In text, an integer is its digits, whatever its width.
  const wanted = protocol === 'text' && isInteger(column) ? longlong : column;
  return fits(wanted, survey(rows, position), rows, position);
}

interface Survey {
  any: boolean;
  integers: boolean;
  /** integers beyond 2^53, which a double would round */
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
    if (value === null || value === undefined) continue;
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
        everyText(rows, position, value => parseTemporal(value)?.kind === temporalKind(column.type))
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
