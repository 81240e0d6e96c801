/** MySQL's date and time arithmetic. SQLite's is limited to milliseconds and to times within 24 hours. */
import type { Cell } from '../../base/cell.ts';
import { ObError } from '../../base/errors.ts';
import { canonicalDatetime, canonicalTime } from '../values/temporal.ts';
import { asInteger, asNumber, asText, type ClientFunctions, strict, type Value } from './arguments.ts';
import {
  clockOf,
  dateOf,
  dayMicros,
  floorMod,
  fractionDigits,
  type Moment,
  momentText,
  readMoment,
  readTime,
  secondMicros,
} from './moments.ts';

const unitMonths: ReadonlyMap<string, number> = new Map(Object.entries({ year: 12, quarter: 3, month: 1 }));
const unitMicros: ReadonlyMap<string, bigint> = new Map(
  Object.entries({
    week: 7n * dayMicros,
    day: dayMicros,
    hour: 3_600n * secondMicros,
    minute: 60n * secondMicros,
    second: secondMicros,
    microsecond: 1n,
  }),
);
const fields = ['year', 'month', 'day', 'hour', 'minute', 'second', 'microsecond'];
/** This exceeds the distance between any two dates, in any unit. */
const countMax = 1e18;

/** The simple units of a unit, such as hour, minute and second of HOUR_SECOND. None for any other word. */
export function unitsOf(unit: string): readonly string[] {
  if (unitMonths.has(unit) || unitMicros.has(unit)) return [unit];
  if (!/^(year_month|(day|hour|minute|second)_(hour|minute|second|microsecond))$/.test(unit)) return [];
  const [first = '', last = ''] = unit.split('_');
  return fields.slice(fields.indexOf(first), fields.indexOf(last) + 1);
}

/** By unit. The last numbers of the text count for the last units. */
function countsOf(count: Value, units: readonly string[]): number[] {
  const text = asText(count).trim();
  if (units[0] === 'second' && units.length === 1) return [asNumber(count)];
  if (units.length === 1) {
    const number = asNumber(count);
    return [
      typeof count === 'string' ? Math.trunc(number) : Math.sign(number) * Math.round(Math.abs(number)),
    ];
  }
  const numbers = text.match(/\d+/g) ?? [];
  return units.map((unit, at) => {
    const digits = numbers[numbers.length - units.length + at] ?? '0';
    return Number(unit === 'microsecond' ? digits.padEnd(6, '0') : digits) * (text.startsWith('-') ? -1 : 1);
  });
}

/** The day stays, unless the month is too short for it. */
function plusMonths(moment: Moment, months: number): bigint {
  const date = dateOf(moment);
  const day = date.getUTCDate();
  date.setUTCMonth(date.getUTCMonth() + Math.max(-1e6, Math.min(1e6, months)) + 1, 0);
  date.setUTCDate(Math.min(day, date.getUTCDate()));
  return BigInt(date.getTime()) * 1_000n + floorMod(moment.micros, secondMicros);
}

function addInterval(value: Value, sign: Value, count: Value, unit: Value): string | null {
  let moment = readMoment(value);
  if (moment === null) return null;
  const units = unitsOf(asText(unit));
  for (const [at, given] of countsOf(count, units).entries()) {
    const amount = Math.max(-countMax, Math.min(countMax, given)) * (sign === '-' ? -1 : 1);
    const [months, size = 0n] = [unitMonths.get(units[at] ?? ''), unitMicros.get(units[at] ?? '')];
    const whole = BigInt(Math.trunc(amount)) * size + BigInt(Math.round((amount % 1) * 1e6));
    const micros: bigint = months === undefined ? moment.micros + whole : plusMonths(moment, amount * months);
    const kind: Moment['kind'] = moment.kind === 'date' && size % dayMicros !== 0n ? 'datetime' : moment.kind;
    const digits: number = size === 1n ? 6 : Math.max(moment.digits, fractionDigits(String(amount)));
    moment = { kind, micros, digits };
  }
  return momentText(moment);
}

/** Whole units, towards zero. */
function difference(unit: Value, first: Value, second: Value): bigint | null {
  const [from, to] = [readMoment(first), readMoment(second)];
  if (from === null || to === null) return null;
  const [size, months] = [unitMicros.get(asText(unit)), unitMonths.get(asText(unit))];
  if (size !== undefined) return (to.micros - from.micros) / size;
  if (months === undefined)
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: 'this unit of TIMESTAMPDIFF' });
  const month = (moment: Moment) => dateOf(moment).getUTCFullYear() * 12 + dateOf(moment).getUTCMonth();
  const rest = (moment: Moment) =>
    BigInt(dateOf(moment).getUTCDate()) * dayMicros + floorMod(moment.micros, dayMicros);
  const whole = month(to) - month(from);
  const isShort = whole > 0 ? rest(to) < rest(from) : rest(to) > rest(from);
  return BigInt(whole - (isShort ? Math.sign(whole) : 0)) / BigInt(months);
}

/** The digits of the fields that a unit names, as one number. */
function extract(unit: Value, value: Value): bigint | null {
  const units = unitsOf(asText(unit));
  const moment = /^(year|month|day)$/.test(units[0] ?? '') ? readMoment(value) : readTime(value);
  if (moment === null) return null;
  const date = dateOf(moment);
  const values = [date.getUTCFullYear(), date.getUTCMonth() + 1, date.getUTCDate(), ...clockOf(moment)];
  const digits = units.map(name =>
    String(values[fields.indexOf(name)] ?? 0).padStart(name === 'microsecond' ? 6 : 2, '0'),
  );
  return BigInt(`0${digits.join('')}`);
}

function addTime(value: Value, time: Value, sign: bigint): string | null {
  const [moment, added] = [readMoment(value), readTime(time)];
  if (moment === null || added === null) return null;
  return momentText({
    kind: moment.kind === 'time' ? 'time' : 'datetime',
    micros: moment.micros + sign * added.micros,
    digits: Math.max(moment.digits, added.digits),
  });
}

const textOf = (moment: Moment | null): Cell => moment && momentText(moment);
const monthsOfPeriod = (period: Value): number => {
  const year = Math.floor(asInteger(period) / 100);
  return (year + (year < 70 ? 2_000 : year < 100 ? 1_900 : 0)) * 12 + (asInteger(period) % 100);
};

export const momentFunctions: ClientFunctions = {
  addtime: strict((value, time) => addTime(value, time, 1n)),
  subtime: strict((value, time) => addTime(value, time, -1n)),
  timestamp: strict((value, time = '00:00') => addTime(value, time, 1n), 2),
  maketime: strict((hour, minute, second) =>
    textOf(readTime(`${asInteger(hour)}:${asInteger(minute)}:${asNumber(second)}`)),
  ),
  period_diff: strict((a, b) => BigInt(monthsOfPeriod(a) - monthsOfPeriod(b))),
};

export const momentVersions: ClientFunctions = {
  date_add: strict(addInterval),
  timestampdiff: strict(difference),
  extract: strict(extract),
  /** Converts to the stored form. SQLite's functions accept that, 'now' and a Julian day. */
  datetime: strict(value =>
    value === 'now' || typeof value === 'number' ? value : textOf(readMoment(value)),
  ),
  time: strict(value => (value === 'now' ? new Date().toISOString().slice(11, 19) : textOf(readTime(value)))),
  cast_datetime: strict(
    (value, digits) => canonicalDatetime(asText(value), asInteger(digits)) ?? textOf(readMoment(value)),
  ),
  cast_time: strict(
    (value, digits) => canonicalTime(asText(value), asInteger(digits)) ?? textOf(readTime(value)),
  ),
  timediff: strict((first, second) => {
    const [a, b] = [readMoment(first), readMoment(second)];
    if (a === null || b === null || (a.kind === 'time') !== (b.kind === 'time')) return null;
    return momentText({ kind: 'time', micros: a.micros - b.micros, digits: Math.max(a.digits, b.digits) });
  }),
  unix_timestamp: strict(value => {
    if (asText(value).startsWith('0000-00-00')) return 0n;
    const moment = readMoment(value);
    if (moment === null || moment.micros < 0n) return 0n;
    return moment.digits === 0 ? moment.micros / secondMicros : Number(moment.micros) / 1e6;
  }),
  from_unixtime: strict(value => {
    const seconds = asNumber(value);
    if (seconds < 0 || seconds >= 2 ** 35) return null;
    const digits = fractionDigits(String(seconds));
    return momentText({ kind: 'datetime', micros: BigInt(Math.round(seconds * 1e6)), digits });
  }),
};
