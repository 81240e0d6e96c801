/**
 * MySQL's date arithmetic and formats in SQLite's own functions, for stored definitions. The result is null
 * where SQLite cannot express one.
 */
import { type Fragment, quoteText, sql } from './fragment.ts';

/** By unit: SQLite's unit, how many of it, and whether a date stays a date. */
const intervalUnits: Readonly<Record<string, readonly [string, number, boolean]>> = {
  second: ['seconds', 1, false],
  minute: ['minutes', 1, false],
  hour: ['hours', 1, false],
  day: ['days', 1, true],
  week: ['days', 7, true],
  month: ['months', 1, true],
  quarter: ['months', 3, true],
  year: ['years', 1, true],
};

/** Microseconds since 1970. */
export const microsOf = ([time = []]: readonly Fragment[]): Fragment =>
  sql`(unixepoch(${time}) * 1000000 + CASE WHEN instr(${time}, '.') > 0 THEN CAST(substr(substr(${time}, instr(${time}, '.') + 1) || '000000', 1, 6) AS INTEGER) ELSE 0 END)`;

/** The seconds from the year 0 to 1970. */
const secondsBefore1970 = '62167219200';

/** SQLite's own arithmetic stops at milliseconds. This counts from year 0, so no remainder is negative. */
function addMicros(time: Fragment, sign: '+' | '-', count: Fragment): Fragment {
  const micros = sql`(${microsOf([time])} ${sign} CAST(${count} AS INTEGER) + ${secondsBefore1970}000000)`;
  return sql`(datetime(${micros} / 1000000 - ${secondsBefore1970}, 'unixepoch') || printf('.%06d', ${micros} % 1000000))`;
}

/** Prints `time + INTERVAL count unit`. Days are clamped: 31 January + 1 month is the last of February. */
export function addInterval(time: Fragment, sign: '+' | '-', count: Fragment, unit: string): Fragment | null {
  if (unit === 'microsecond') return addMicros(time, sign, count);
  const row = intervalUnits[unit];
  if (row === undefined) return null;
  const [name, factor, keepsDates] = row;
  const scaled = factor === 1 ? count : sql`(${count} * ${factor})`;
  const modifier = sql`${sign === '-' ? sql`-(${scaled})` : scaled} || ' ${name}'${name === 'months' || name === 'years' ? ", 'floor'" : ''}`;
  const moment = sql`datetime(${time}, ${modifier})`;
  return keepsDates
    ? sql`CASE WHEN length(${time}) = 10 THEN date(${time}, ${modifier}) ELSE ${moment} END`
    : moment;
}

const strftimeParts: Readonly<Record<string, string>> = {
  year: '%Y',
  month: '%m',
  day: '%d',
  hour: '%H',
  minute: '%M',
  second: '%S',
};

/** EXTRACT(unit FROM time), YEAR(time) and so on. */
export function extractUnit(unit: string, time: Fragment): Fragment | null {
  if (unit === 'quarter') return sql`((CAST(strftime('%m', ${time}) AS INTEGER) + 2) / 3)`;
  if (unit === 'microsecond')
    return sql`CAST(round((CAST(strftime('%f', ${time}) AS REAL) - CAST(strftime('%S', ${time}) AS INTEGER)) * 1000000) AS INTEGER)`;
  const format = strftimeParts[unit];
  return format === undefined ? null : sql`CAST(strftime('${format}', ${time}) AS INTEGER)`;
}

export function timeDifference([a = [], b = []]: readonly Fragment[]): Fragment {
  const seconds = sql`(unixepoch(${a}) - unixepoch(${b}))`;
  return sql`(CASE WHEN ${seconds} < 0 THEN '-' ELSE '' END || printf('%02d:%02d:%02d', abs(${seconds}) / 3600, abs(${seconds}) / 60 % 60, abs(${seconds}) % 60))`;
}

const secondsPerUnit: Readonly<Record<string, number>> = {
  second: 1,
  minute: 60,
  hour: 3600,
  day: 86_400,
  week: 604_800,
};
const monthsPerUnit: Readonly<Record<string, number>> = { month: 1, quarter: 3, year: 12 };

/** TIMESTAMPDIFF: whole units from `from` to `to`, towards zero. */
export function timestampDifference(unit: string, from: Fragment, to: Fragment): Fragment | null {
  const [seconds, months] = [secondsPerUnit[unit], monthsPerUnit[unit]];
  if (seconds !== undefined) {
    const difference = sql`(unixepoch(${to}) - unixepoch(${from}))`;
    return seconds === 1 ? difference : sql`(${difference} / ${seconds})`;
  }
  if (months === undefined) return null;
  const count = (time: Fragment): Fragment =>
    sql`(CAST(strftime('%Y', ${time}) AS INTEGER) * 12 + CAST(strftime('%m', ${time}) AS INTEGER))`;
  const rest = (time: Fragment): Fragment => sql`strftime('%d %H:%M:%f', ${time})`;
  const whole = sql`(${count(to)} - ${count(from)})`;
  return sql`((${whole} - (${whole} > 0 AND ${rest(to)} < ${rest(from)}) + (${whole} < 0 AND ${rest(to)} > ${rest(from)})) / ${months})`;
}

/** MySQL's specifiers as SQLite's. It lacks the others, or pads them. */
const formatSpecifiers: Readonly<Record<string, string>> = {
  ...Object.fromEntries(Array.from('YmdHIpjwS%', letter => [letter, `%${letter}`])),
  h: '%I',
  i: '%M',
  s: '%S',
  T: '%H:%M:%S',
};

export const isSqliteFormat = (format: string): boolean =>
  format !== '' && [...format.matchAll(/%(.?)/gs)].every(([, letter = '']) => letter in formatSpecifiers);

export const dateFormat = (time: Fragment, format: string): Fragment =>
  sql`strftime(${quoteText(format.replaceAll(/%(.)/gs, (_, letter: string) => formatSpecifiers[letter] ?? ''))}, ${time})`;
