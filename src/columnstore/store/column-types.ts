/**
 * The DuckDB type of a SQLite column, and the conversion of its values. SQLite does not enforce types, so a
 * conversion either keeps a value exactly or refuses it.
 */
import {
  BIGINT,
  BLOB,
  blobValue,
  DATE,
  DECIMAL,
  DOUBLE,
  type DuckDBType,
  type DuckDBValue,
  dateValue,
  decimalValue,
  INTERVAL,
  intervalValue,
  TIMESTAMP,
  timestampValue,
  VARCHAR,
} from '@duckdb/node-api';
import type { Cell } from '../../base/cell.ts';
import { magnitude, parseDecimal, rounded } from '../../base/decimal.ts';
import { valueType } from '../../builtins/values/value-type.ts';

/** Stores keep these as JSON. */
export type ColumnType =
  | { readonly kind: 'integer' | 'real' | 'text' | 'blob' | 'date' | 'timestamp' | 'interval' }
  | { readonly kind: 'decimal'; readonly precision: number; readonly scale: number };

export interface Conversion {
  readonly type: DuckDBType;
  /** Undefined if the value does not fit. Integers are bigints, so every number is a REAL. */
  readonly convert: (value: Exclude<Cell, null>) => DuckDBValue | undefined;
}

const precisionMax = 38;
const dayMs = 86_400_000;

/** Undefined if the declaration promises no type, so that the values must decide. */
export function declaredColumnType(
  mysqlType: string | undefined,
  sqliteType: string,
): ColumnType | undefined {
  const type = valueType(mysqlType ?? '');
  switch (type.kind) {
    case 'integer':
    case 'bit':
    case 'year':
      return { kind: 'integer' };
    case 'float':
      return { kind: 'real' };
    case 'decimal': {
      // A declaration is only a comment, and may name a type that DuckDB would refuse.
      const scale = Math.min(type.scale, precisionMax);
      return {
        kind: 'decimal',
        precision: Math.min(Math.max(type.precision, scale, 1), precisionMax),
        scale,
      };
    }
    case 'date':
    case 'blob':
      return { kind: type.kind };
    case 'datetime':
    case 'timestamp':
      return { kind: 'timestamp' };
    // MySQL's TIME may be negative, or longer than a day.
    case 'time':
      return { kind: 'interval' };
    case 'any':
      return affinityType(sqliteType);
    default:
      return { kind: 'text' };
  }
}

/** SQLite's rules for a column's affinity, in their order. */
function affinityType(declared: string): ColumnType | undefined {
  if (/INT/i.test(declared)) return { kind: 'integer' };
  if (/CHAR|CLOB|TEXT/i.test(declared)) return { kind: 'text' };
  if (/BLOB/i.test(declared)) return { kind: 'blob' };
  return /REAL|FLOA|DOUB/i.test(declared) ? { kind: 'real' } : undefined;
}

export function conversionOf(column: ColumnType): Conversion {
  switch (column.kind) {
    case 'integer':
      return { type: BIGINT, convert: value => (typeof value === 'bigint' ? value : undefined) };
    case 'real':
      return { type: DOUBLE, convert: toDouble };
    case 'text':
      return { type: VARCHAR, convert: value => (typeof value === 'string' ? value : undefined) };
    case 'blob':
      return { type: BLOB, convert: toBlob };
    case 'date':
      return { type: DATE, convert: toDate };
    case 'timestamp':
      return { type: TIMESTAMP, convert: toTimestamp };
    case 'interval':
      return { type: INTERVAL, convert: toInterval };
    case 'decimal':
      return decimalConversion(column.precision, column.scale);
  }
}

function toDouble(value: Cell): number | undefined {
  if (typeof value === 'number') return value;
  return typeof value === 'bigint' && BigInt(Number(value)) === value ? Number(value) : undefined;
}

const toBlob = (value: Cell): DuckDBValue | undefined =>
  typeof value === 'string' || value instanceof Uint8Array ? blobValue(value) : undefined;

function decimalConversion(precision: number, scale: number): Conversion {
  const limit = 10n ** BigInt(precision);
  const unit = Number(`1e${scale}`);
  const unitsOf = (value: number | bigint): bigint | undefined => {
    // Up to 15 digits, a double identifies its decimal. That covers nearly all values without parsing.
    const units = Math.round(Number(value) * unit);
    if (scale <= 15 && Math.abs(units) < 1e15 && units / unit === Number(value)) return BigInt(units);
    const exact = parseDecimal(value);
    return exact === null || exact.scale > scale ? undefined : rounded(exact, scale).units;
  };
  return {
    type: DECIMAL(precision, scale),
    convert(value) {
      const units = typeof value === 'number' || typeof value === 'bigint' ? unitsOf(value) : undefined;
      return units === undefined || magnitude(units) >= limit
        ? undefined
        : decimalValue(units, precision, scale);
    },
  };
}

const momentPattern = /^(\d{4})-(\d\d)-(\d\d)(?: ([01]\d|2[0-3]):([0-5]\d):([0-5]\d)(?:\.(\d{1,6}))?)?$/;
const durationPattern = /^(-?)(\d{2,3}):([0-5]\d):([0-5]\d)(?:\.(\d{1,6}))?$/;

const microsOf = ([hours = '0', minutes = '0', seconds = '0', fraction = '']: readonly (
  | string
  | undefined
)[]) =>
  ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1e6 + Number(fraction.padEnd(6, '0'));

/** Undefined for a day that the calendar lacks, such as MySQL's zero date. */
function momentOf(value: Cell): { readonly days: number; readonly micros: number } | undefined {
  const match = typeof value === 'string' ? momentPattern.exec(value) : null;
  if (match === null) return undefined;
  const [year, month, day] = [Number(match[1]), Number(match[2]) - 1, Number(match[3])];
  const date = new Date(0);
  const ms = date.setUTCFullYear(year, month, day);
  const exists = date.getUTCMonth() === month && date.getUTCDate() === day;
  return exists ? { days: ms / dayMs, micros: microsOf(match.slice(4)) } : undefined;
}

function toDate(value: Cell): DuckDBValue | undefined {
  const moment = momentOf(value);
  return moment?.micros === 0 ? dateValue(moment.days) : undefined;
}

function toTimestamp(value: Cell): DuckDBValue | undefined {
  const moment = momentOf(value);
  return moment && timestampValue(BigInt(moment.days * dayMs) * 1_000n + BigInt(moment.micros));
}

function toInterval(value: Cell): DuckDBValue | undefined {
  const match = typeof value === 'string' ? durationPattern.exec(value) : null;
  if (match === null) return undefined;
  return intervalValue(0, 0, BigInt(microsOf(match.slice(2))) * (match[1] === '-' ? -1n : 1n));
}
