/**
 * Date and time functions. SQLite's own read only the stored form and have millisecond precision, so the
 * server has exact versions of most.
 */
import { unitsOf } from '../../../builtins/functions/moment-arithmetic.ts';
import { fractionDigits } from '../../../builtins/functions/moments.ts';
import { localFunction, utcFunction } from '../../../builtins/values/value-functions.ts';
import { type Call, constantOf, type Value, wordOf } from '../bind/typed-tree.ts';
import {
  bigint,
  date,
  datetime,
  decimal,
  hasDate,
  integer,
  isExact,
  isTemporal,
  orNull,
  someDate,
  someNumber,
  type SqlType,
  text,
  time,
  unknown,
} from '../bind/types.ts';
import { zoned } from '../print/column-values.ts';
import { asDate, asText } from '../print/conversions.ts';
import { called, type Fragment, quoteText, sql } from '../print/fragment.ts';
import type { Printer } from '../print/printer.ts';
import {
  addInterval,
  dateFormat,
  extractUnit,
  isSqliteFormat,
  microsOf,
  timeDifference,
  timestampDifference,
} from '../print/sqlite-dates.ts';
import {
  custom,
  define,
  type Form,
  maybe,
  named,
  onServer,
  type Operation,
  type Operations,
  server,
  type TypeRule,
} from './operation.ts';

/** The fraction digits of a value that is read as a time. */
function digitsOf(value: Value): number {
  if (value.kind === 'string') return fractionDigits(value.text);
  return isTemporal(value.type) || isExact(value.type) || value.kind === 'null'
    ? Math.min(6, value.type.scale)
    : 6;
}

/** The server's functions write the digits that a value has, and MySQL those of its type. */
const withDigits = (value: Fragment, { kind, scale }: SqlType): Fragment =>
  scale === 0 || (kind !== 'datetime' && kind !== 'time')
    ? value
    : server(`cast_${kind}`, value, String(scale));

const exactly =
  (name: string): Form =>
  (args, { type }) =>
    withDigits(server(name, ...args), type);

/** A result whose digits would be those of a parameter is sent as it comes. */
const timed =
  (type: (digits: number) => SqlType, count = 2): TypeRule =>
  args => {
    const timed = args.slice(0, count);
    return timed.some(arg => arg.type.kind === 'unknown')
      ? hasDate(type(0))
        ? someDate
        : unknown
      : orNull(type(Math.max(...timed.map(digitsOf))));
  };

const inZone = (value: Fragment, { zone }: Printer): Fragment => zoned(localFunction, value, zone);

/** SQLite's clock has milliseconds, which are padded to microseconds if digits are requested. */
function now(digits: number): Fragment {
  const millis = "strftime('%Y-%m-%d %H:%M:%f', 'now')";
  if (digits === 0) return ["datetime('now')"];
  return [
    digits >= 6
      ? `(${millis} || '000')`
      : `substr(${millis}${digits > 3 ? " || '000'" : ''}, 1, ${20 + digits})`,
  ];
}

const clock = (type: (digits: number) => SqlType, isLocal: boolean): Operation =>
  custom(
    0,
    1,
    args => type(constantOf(args.at(0)) ?? 0),
    ({ type: { kind, scale }, syntax }, printer) => {
      const isUtc = !isLocal || printer.zone === undefined;
      // SQLite has these keywords too.
      if (isUtc && syntax.written === undefined && syntax.name.startsWith('current_'))
        return [syntax.name.toUpperCase()];
      if (isUtc && kind !== 'datetime' && scale === 0) return [`${kind}('now')`];
      const moment = isUtc ? now(scale) : inZone(now(scale), printer);
      return kind === 'datetime'
        ? moment
        : kind === 'date'
          ? called('date', moment)
          : called('substr', moment, '12');
    },
  );

const shiftedType: TypeRule = ([{ type }, count, unit]) => {
  const units = unitsOf(wordOf(unit));
  const digits = units.includes('microsecond')
    ? 6
    : wordOf(unit) !== 'second'
      ? 0
      : count.type.kind === 'unknown'
        ? undefined
        : digitsOf(count);
  if (!isTemporal(type))
    return type.kind === 'unknown'
      ? type.holds === 'date'
        ? someDate
        : unknown
      : orNull({ ...text(29), name: 'char' });
  if (digits === undefined) return hasDate(type) ? someDate : unknown;
  const hasClock = units.some(each => /hour|minute|second/.test(each));
  const scale = Math.max(type.scale, digits);
  if (type.kind === 'time')
    return units.some(each => /year|quarter|month/.test(each)) ? unknown : orNull(time(scale));
  return orNull(type.kind === 'date' && !hasClock ? date : datetime(scale));
};

const shift = (sign: '+' | '-'): Operation =>
  custom(3, 3, shiftedType, ({ args: [moment, count, unit], type }, printer) => {
    const isCompound = unitsOf(wordOf(unit)).length > 1;
    const [from, by] = [printer.value(moment), isCompound ? asText(printer, count) : printer.value(count)];
    const portable = printer.isPortable ? addInterval(from, sign, by, wordOf(unit)) : null;
    const shifted = server('date_add', from, `'${sign}'`, by, quoteText(wordOf(unit)));
    return (
      portable ??
      (type.scale > moment.type.scale && wordOf(unit) === 'second' ? withDigits(shifted, type) : shifted)
    );
  });

const weekMode = ({ binder }: Printer): Fragment => [
  String(Number(binder.options.setting?.('default_week_format')) & 7),
];

function extract(printer: Printer, unit: string, value: Value): Fragment {
  const isOfClock = /^(hour|minute|second|microsecond)/.test(unit) || unit.startsWith('day_');
  const isReadable = !isOfClock || (hasDate(value.type) && /^(hour|minute|second)$/.test(unit));
  const own =
    printer.isPortable || isReadable
      ? extractUnit(unit, isOfClock ? printer.value(value) : asDate(printer, value))
      : null;
  return (
    own ??
    sql`CAST(${unit === 'week' ? server('week', asDate(printer, value), weekMode(printer)) : server('extract', quoteText(unit), printer.value(value))} AS INTEGER)`
  );
}

const part = (unit: string, type: SqlType): Operation =>
  custom(1, 1, maybe(type), ({ args: [value] }, printer) => {
    const number = extract(printer, unit, value);
    // Unlike EXTRACT, these give no sign.
    return printer.isPortable || hasDate(value.type) || !/hour|minute|second/.test(unit)
      ? number
      : called('abs', number);
  });

const formatLengths: Readonly<Record<string, number>> = {
  M: 64,
  W: 64,
  D: 4,
  Y: 4,
  x: 4,
  X: 4,
  a: 32,
  b: 32,
  j: 3,
  H: 7,
  k: 7,
  r: 11,
  T: 8,
  f: 6,
  w: 1,
  '%': 1,
};

const formattedType = (format: Value): SqlType => {
  if (format.kind !== 'string') return orNull(text(format.type.length * 10));
  return orNull(
    text(
      format.text.replaceAll(/%(.)/gs, (_, letter: string) => ' '.repeat(formatLengths[letter] ?? 2)).length,
      format.type.collation,
    ),
  );
};

function formatted(printer: Printer, value: Fragment, isReadable: boolean, format: Value): Fragment {
  const isOwn = format.kind === 'string' && isSqliteFormat(format.text) && (isReadable || printer.isPortable);
  return isOwn ? dateFormat(value, format.text) : server('date_format', value, printer.value(format));
}

function fromUnixTime({ args, type }: Call, printer: Printer): Fragment {
  const [seconds, format] = [printer.value(args[0]), args.at(1)];
  const moment = inZone(
    printer.isPortable ? sql`datetime(${seconds}, 'unixepoch')` : server('from_unixtime', seconds),
    printer,
  );
  return format === undefined
    ? printer.isPortable
      ? moment
      : withDigits(moment, type)
    : formatted(printer, moment, false, format);
}

function unixTimestamp({ args }: Call, printer: Printer): Fragment {
  const given = args.at(0);
  if (given === undefined) return ["unixepoch('now')"];
  const isUtc = given.kind === 'column' && given.type.kind === 'timestamp';
  const moment = isUtc ? printer.stored(given) : zoned(utcFunction, printer.value(given), printer.zone);
  return printer.isPortable ? called('unixepoch', moment) : server('unix_timestamp', moment);
}

const secondsType: TypeRule = args => {
  const given = args.at(0);
  if (given === undefined) return bigint;
  const scale = digitsOf(given);
  return given.type.kind === 'unknown'
    ? someNumber(0)
    : orNull(scale === 0 ? bigint : decimal(12 + scale, scale), given.type.nullable);
};

const parsedType: TypeRule = ([, format]) => {
  if (format.kind !== 'string') return unknown;
  const [hasDay, hasClock, digits] = [
    /%[YymcMbde]/.test(format.text),
    /%[HkhIlisSfTr]/.test(format.text),
    format.text.includes('%f') ? 6 : 0,
  ];
  return orNull(hasClock ? (hasDay ? datetime : time)(digits) : date);
};

/** ADDTIME keeps the kind of its first argument. */
const addedType: TypeRule = (args, clauses) => {
  const [{ type }] = args;
  if (!isTemporal(type)) return type.kind === 'unknown' ? unknown : orNull({ ...text(29), name: 'char' });
  return timed(type.kind === 'time' ? time : datetime)(args, clauses);
};

const unitDigits: Readonly<Record<string, number>> = { year: 4, quarter: 1, hour: 3, microsecond: 6 };

/** Counts the digits of the unit's fields and a sign. Only the first field may have more than two digits. */
function extractedLength(unit: string): number {
  const [first = '', ...others] = unitsOf(unit);
  const leading = first === 'day' && others.length > 0 ? 6 : (unitDigits[first] ?? 2);
  return others.reduce((length, each) => length + (each === 'microsecond' ? 6 : 2), leading + 1);
}

const number = (length: number): SqlType => orNull(integer(length));

export const dates: Operations = {
  ...named('now current_timestamp localtime localtimestamp sysdate', clock(datetime, true)),
  ...named(
    'curdate current_date',
    clock(() => date, true),
  ),
  ...named('curtime current_time', clock(time, true)),
  utc_timestamp: clock(datetime, false),
  utc_date: clock(() => date, false),
  utc_time: clock(time, false),
  unix_timestamp: custom(0, 1, secondsType, unixTimestamp),
  from_unixtime: custom(
    1,
    2,
    (args, clauses) => (args.length === 1 ? timed(datetime)(args, clauses) : formattedType(args[1])),
    fromUnixTime,
  ),
  convert_tz: define('date any any', timed(datetime, 1), exactly('convert_tz')),

  date: define('date', orNull(date), 'date({0})'),
  time: define('any', timed(time), 'time({0})', exactly('time')),
  timestamp: define('any any?', timed(datetime), exactly('timestamp')),
  extract: custom(
    2,
    2,
    ([unit]) => number(extractedLength(wordOf(unit))),
    ({ args: [unit, value] }, printer) => extract(printer, wordOf(unit), value),
  ),
  year: part('year', { ...integer(4, true), name: 'year' }),
  quarter: part('quarter', integer(2)),
  month: part('month', integer(3)),
  ...named('day dayofmonth', part('day', integer(3))),
  hour: part('hour', integer(4)),
  minute: part('minute', integer(3)),
  second: part('second', integer(3)),
  microsecond: part('microsecond', bigint),
  dayofyear: define('date', number(4), "CAST(strftime('%j', {0}) AS INTEGER)"),
  dayofweek: define('date', number(2), "(CAST(strftime('%w', {0}) AS INTEGER) + 1)"),
  weekday: define('date', number(2), "((CAST(strftime('%w', {0}) AS INTEGER) + 6) % 7)"),
  week: define('date integer?', number(3), (args, _, printer) =>
    server('week', args[0], args.at(1) ?? weekMode(printer)),
  ),
  weekofyear: define('date', number(3)),
  yearweek: define('date integer?', number(7)),
  ...named('dayname monthname', define('date', orNull(text(9)))),
  last_day: define('date', orNull(date), "date({0}, 'start of month', '+1 month', '-1 day')"),
  to_days: define('date', number(8)),
  from_days: define('integer', orNull(date)),
  makedate: define('integer integer', orNull(date)),
  maketime: define(
    'integer integer number',
    ([, , seconds], clauses) => timed(time)([seconds, seconds, seconds, seconds], clauses),
    exactly('maketime'),
  ),
  sec_to_time: define('number', timed(time), exactly('sec_to_time')),
  time_to_sec: define('any', number(10)),

  date_add: shift('+'),
  date_sub: shift('-'),
  addtime: define('any any', addedType, exactly('addtime')),
  subtime: define('any any', addedType, exactly('subtime')),
  datediff: define('date date', number(9), 'CAST(julianday(date({0})) - julianday(date({1})) AS INTEGER)'),
  timediff: define('any any', timed(time), timeDifference, exactly('timediff')),
  timestampdiff: define(
    'word any any',
    number(21),
    (args, call) =>
      timestampDifference(wordOf(call.args[0]), args[1], args[2]) ?? server('timestampdiff', ...args),
    onServer,
  ),
  period_diff: define('integer integer', bigint),

  date_format: custom(
    2,
    2,
    ([, format]) => formattedType(format),
    ({ args: [value, format] }, printer) =>
      formatted(
        printer,
        printer.value(value),
        hasDate(value.type) || (value.kind === 'column' && value.type.kind === 'unknown'),
        format,
      ),
  ),
  time_format: define('any any', ([, format]) => formattedType(format)),
  str_to_date: define('text any', parsedType),

  // OceanBase's functions, used in every lag query. An SCN counts microseconds.
  scn_to_timestamp: define(
    'any',
    orNull(datetime(6)),
    "(strftime('%Y-%m-%d %H:%M:%S', CAST({0} AS INTEGER) / 1000000, 'unixepoch') || printf('.%06d', CAST({0} AS INTEGER) % 1000000))",
  ),
  timestamp_to_scn: define('any', orNull(bigint), microsOf),
};
