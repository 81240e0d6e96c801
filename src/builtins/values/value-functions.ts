/** The SQL functions that apply MySQL's column types to values that only SQLite computes. */
import type { Cell } from '../../base/cell.ts';
import { doubleText, fixedText } from '../../base/decimal.ts';
import { ObError } from '../../base/errors.ts';
import { asText, leadingNumber, nullWithWarning } from '../functions/arguments.ts';
import {
  countChanges,
  differ,
  failOnWarning,
  type FunctionTable,
  functionPrefix,
  warn,
} from '../functions/definition.ts';
import { nearestValue, storedValue } from './coercion.ts';
import { canonicalDatetime, comparableDatetime, comparableTime, hasOffset, timeRange } from './temporal.ts';
import { toLocal, toUtc } from './time-zones.ts';
import { runningContext } from './trigger-context.ts';
import { valueType } from './value-type.ts';

/** `(value, type, column, roundsToEven?)`: the value as stored, or the error of strict mode. */
export const storeFunction = `${functionPrefix}store`;
/** Like `storeFunction`, but for IGNORE: the nearest valid value and a warning replace the error. */
export const adjustFunction = `${functionPrefix}adjust`;
/** `(column)`: fails, because the column takes no NULL. */
export const nullErrorFunction = `${functionPrefix}null_error`;
/** `()`: fails, because a subquery has several rows. */
export const manyRowsFunction = `${functionPrefix}many_rows`;
/** `(rows)`: adds to the statement's affected rows, or subtracts from them, and is true. */
export const countFunction = `${functionPrefix}count_changes`;
/** `(value)`: the same value, with a warning if it is zero. */
export const divisorFunction = `${functionPrefix}divisor`;
/** `(value)`: a text as a number, with a warning if it is none. */
export const numberFunction = `${functionPrefix}number`;
/** `(value, scale)`: a number as MySQL writes it; without a scale, as a DOUBLE. */
export const textFunction = `${functionPrefix}text`;
/**
 * `(value, isUnsigned)`: the result of integer arithmetic. Fails if SQLite overflowed into floating point, or
 * if an unsigned result is negative.
 */
export const integerFunction = `${functionPrefix}integer`;
/** `(value, isConverted?)`: the same value. Fails from 2^63 on, where SQLite wraps or a conversion stops. */
export const unsignedFunction = `${functionPrefix}unsigned`;
/**
 * `(value, refused, type, column)`: a stored date. Fails if it has the zeros that `refuseZeros` looks for.
 */
export const nonzeroDateFunction = `${functionPrefix}nonzero_date`;
/** `(value, digits)`: ROUND of a DOUBLE, which takes a half to the even neighbour. */
export const roundEvenFunction = `${functionPrefix}round_even`;
/** `(value, length)`: the value for a comparison with stored datetimes of that length. */
export const momentFunction = `${functionPrefix}moment`;
/** `(value, digits)`: the value for equality with stored times of so many fraction digits. */
export const timeFunction = `${functionPrefix}stored_time`;
/** `(side, low, high)`: the first or the second text of `timeRange` */
export const timeBoundFunction = `${functionPrefix}time_bound`;

/** `(value)`: any value as one that JSON keeps exactly, and back. */
export const packFunction = `${functionPrefix}pack`;
export const unpackFunction = `${functionPrefix}unpack`;

/** `(datetime, zone?)`: from UTC to the zone, and back. A trigger omits the zone, and gets its write's. */
export const localFunction = `${functionPrefix}local`;
export const utcFunction = `${functionPrefix}utc`;
/**
 * `(value, zone, storesUtc)`: a datetime that a session in `zone` assigns to a TIMESTAMP (1) or DATETIME (0)
 * column.
 */
export const zonedFunction = `${functionPrefix}zoned`;

/** An invalid value stays as it is, for the store function to refuse. */
function zoned(value: Cell, zone: Cell, storesUtc: Cell): Cell {
  const datetime = value === null ? null : canonicalDatetime(String(value), 6);
  if (datetime === null) return value;
  const isUtc = hasOffset(String(value));
  if (isUtc === (storesUtc === 1n)) return datetime;
  return (isUtc ? toLocal : toUtc)(datetime, String(zone));
}

const packed = (value: number | string | Uint8Array): string =>
  typeof value === 'number'
    ? `r${value}`
    : `${typeof value === 'string' ? 't' : 'b'}${Buffer.from(value).toString('base64')}`;

function unpacked(text: string): Cell {
  if (text.startsWith('r')) return Number(text.slice(1));
  const bytes = Buffer.from(text.slice(1), 'base64');
  return text.startsWith('t') ? bytes.toString() : bytes;
}

function roundEven(value: Cell, digits: Cell): Cell {
  if (value === null || digits === null) return null;
  if (typeof value !== 'number' && Number(digits) >= 0) return value;
  const unit = 10 ** Number(digits);
  const nearest = Math.round(Number(value) * unit);
  const isOddHalf = nearest - Number(value) * unit === 0.5 && nearest % 2 !== 0;
  const whole = nearest - Number(isOddHalf);
  if (Number(digits) < 0) return whole === 0 ? 0 : whole * 10 ** -Number(digits);
  return Number.isFinite(nearest) ? whole / unit : value;
}

/** MySQL converts a FLOAT to a text of this many digits. */
const singleDigits = 6;

/** The bits for NO_ZERO_DATE and NO_ZERO_IN_DATE. */
export const dateZeros = { wholeDate: 1, monthOrDay: 2 } as const;

export const zerosIn = (date: string): number =>
  date.startsWith('0000-00-00')
    ? dateZeros.wholeDate
    : /^\d{4}-(00|\d\d-00)/.test(date)
      ? dateZeros.monthOrDay
      : 0;

/** The zeros that an sql_mode, in upper case, forbids in a date. */
export const forbiddenZeros = (sqlMode: string): number =>
  (/NO_ZERO_DATE|TRADITIONAL/.test(sqlMode) ? dateZeros.wholeDate : 0) |
  (/NO_ZERO_IN_DATE|TRADITIONAL/.test(sqlMode) ? dateZeros.monthOrDay : 0);

/** Returns `stored`. Throws OBS_SQL_INCORRECT_TEMPORAL if it has zeros of a kind in `refused`. */
export function refuseZeros(stored: Cell, refused: number, type: string, column: string): Cell {
  if (typeof stored !== 'string' || (zerosIn(stored) & refused) === 0) return stored;
  throw new ObError('OBS_SQL_INCORRECT_TEMPORAL', { type, value: stored, column });
}

export const valueFunctions: FunctionTable = {
  store: {
    scalar: (given, type, column, roundsToEven) => {
      const value = roundsToEven === 1n ? roundEven(given, 0) : given;
      failOnWarning();
      return storedValue(value, valueType(String(type)), String(column));
    },
  },
  count_changes: {
    volatile: true,
    scalar: rows => {
      countChanges(Number(rows));
      return 1n;
    },
  },
  // These two are volatile so that a constant operand is reported for every row.
  divisor: {
    volatile: true,
    scalar: value => {
      if (value !== null && Number(leadingNumber(value)) === 0) warn('OBS_SQL_DIVISION_BY_ZERO', {});
      return value;
    },
  },
  number: { volatile: true, scalar: value => (value === null ? null : leadingNumber(value)) },
  /** `(value, length)`: the same text or bytes, with a warning if CAST will cut them. */
  uncut: {
    volatile: true,
    scalar(value, length) {
      if (value === null) return null;
      const [given, most] = [value instanceof Uint8Array ? value : Array.from(asText(value)), Number(length)];
      if (given.length > most)
        warn('OBS_SQL_TRUNCATED_VALUE', { type: `CHAR(${most})`, value: asText(value).slice(0, 64) });
      return value;
    },
  },
  hexadecimal: {
    volatile: true,
    scalar: value =>
      value !== null && /[^\da-f]/i.test(asText(value)) ? nullWithWarning('unhex', 'string', value) : value,
  },
  text: {
    scalar: (value, scale) => {
      if (typeof value !== 'number' && typeof value !== 'bigint') return value;
      if (scale !== undefined) return fixedText(value, Number(scale), true);
      if (Object.is(value, -0)) return '-0';
      return typeof value === 'number' ? doubleText(value) : value;
    },
  },
  pack: { scalar: value => (value === null || typeof value === 'bigint' ? value : packed(value)) },
  unpack: { scalar: value => (typeof value === 'string' ? unpacked(value) : value) },
  adjust: {
    scalar: (given, typeText, column, roundsToEven) => {
      const value = roundsToEven === 1n ? roundEven(given, 0) : given;
      const type = valueType(String(typeText));
      try {
        return storedValue(value, type, String(column));
      } catch (error) {
        const nearest = value === null ? undefined : nearestValue(value, type, String(column));
        if (nearest === undefined || !(error instanceof ObError)) throw error;
        warn(error.code, error.details);
        return nearest;
      }
    },
  },
  null_error: {
    // SQLite could evaluate a constant call before it is needed.
    volatile: true,
    scalar: column => {
      throw new ObError('OBS_SQL_NOT_NULL', { column: String(column) });
    },
  },
  many_rows: {
    volatile: true,
    scalar: () => {
      throw new ObError('OBS_SQL_SUBQUERY_ROWS');
    },
  },
  integer: {
    scalar: (value, isUnsigned) => {
      if (
        (typeof value === 'number' && Math.abs(value) >= 2 ** 63) ||
        (isUnsigned === 1n && Number(value) < 0)
      )
        throw new ObError('OBS_SQL_INTEGER_OVERFLOW');
      return value;
    },
  },
  unsigned: {
    scalar: (value, isConverted) => {
      if (Number(value) < 0 || (isConverted === 1n && value === 2n ** 63n - 1n))
        throw new ObError('OBS_SQL_NOT_SUPPORTED', {
          what: 'unsigned values from 2^63 on; use fewer bits, such as 15 hexadecimal digits of a hash',
        });
      return value;
    },
  },
  nonzero_date: {
    scalar: (value, refused, type, column) =>
      refuseZeros(value, Number(refused), String(type), String(column)),
  },
  round_even: { scalar: roundEven },

  /** Takes whether a text that matches a pattern also does if case counts, and is true. */
  matched_case: {
    scalar: (isExact, isAccepted) => {
      if (isExact === 0n)
        differ(
          isAccepted,
          'LIKE ignores case in a table without a collation, which is shown as utf8mb4_bin',
          'choose a collation with COLLATE, or with ALTER TABLE … CONVERT TO',
        );
      return 1n;
    },
  },
  single: { scalar: value => (value === null ? null : Math.fround(Number(value))) },
  single_text: {
    scalar: value =>
      typeof value === 'number' ? doubleText(Number(value.toPrecision(singleDigits))) : value,
  },
  local: {
    scalar: (value, zone: Cell | undefined = runningContext().zone) =>
      typeof value === 'string' && zone !== undefined ? toLocal(value, String(zone)) : value,
  },
  utc: {
    scalar: (value, zone: Cell | undefined = runningContext().zone) =>
      zone === undefined ? value : zoned(value, zone, 1n),
  },
  zoned: { scalar: zoned },
  moment: {
    scalar: (value, length) =>
      value === null ? null : (comparableDatetime(String(value), Number(length)) ?? value),
  },
  stored_time: {
    scalar: (value, digits) =>
      value === null ? null : (comparableTime(asText(value), Number(digits)) ?? value),
  },
  time_bound: {
    scalar: (side, low, high) => timeRange(asText(low ?? ''), asText(high ?? ''))[Number(side)] ?? null,
  },
};
