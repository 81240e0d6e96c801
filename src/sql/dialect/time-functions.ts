/** MySQL's date arithmetic and formats as SQLite date expressions. Times are `YYYY-MM-DD hh:mm:ss[.ffffff]` text in UTC. */
import { ObError } from '../../base/errors.ts';
import { functionPrefix } from '../../builtins/functions/definition.ts';
import { unitsOf } from '../../builtins/functions/moment-arithmetic.ts';
import { type Fragment, quoteText, sql, textOf } from './print/fragment.ts';

/** unit → [SQLite's unit, how many of it, keeps a bare date a date] */
const intervalUnits: Readonly<Record<string, readonly [string, string, boolean]>> = {
  second: ['seconds', '1', false],
  minute: ['minutes', '1', false],
  hour: ['hours', '1', false],
  day: ['days', '1', true],
  week: ['days', '7', true],
  month: ['months', '1', true],
  quarter: ['months', '3', true],
  year: ['years', '1', true],
};

export const isIntervalUnit = (word: string): boolean => unitsOf(word).length > 0;

/** `addInterval` by the server's function, which keeps fractions and knows every unit and spelling. */
export function exactInterval(time: Fragment, sign: '+' | '-', count: Fragment, unit: string): Fragment {
  if (!isIntervalUnit(unit))
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: `INTERVAL … ${unit.toUpperCase()}` });
  return sql`${functionPrefix}date_add(${time}, '${sign}', ${count}, '${unit}')`;
}

/** Microseconds since 1970. */
export const microsOf = (time: Fragment): Fragment =>
  sql`(unixepoch(${time}) * 1000000 + CASE WHEN instr(${time}, '.') > 0 THEN CAST(substr(substr(${time}, instr(${time}, '.') + 1) || '000000', 1, 6) AS INTEGER) ELSE 0 END)`;

/** from the year 0 to 1970 */
const secondsBefore1970 = '62167219200';

/** SQLite's own arithmetic ends at milliseconds. Counted from the year 0, so that no remainder is negative. */
function addMicros(time: Fragment, sign: '+' | '-', count: Fragment): Fragment {
  const micros = sql`(${microsOf(time)} ${sign} CAST(${count} AS INTEGER) + ${secondsBefore1970}000000)`;
  return sql`(datetime(${micros} / 1000000 - ${secondsBefore1970}, 'unixepoch') || printf('.%06d', ${micros} % 1000000))`;
}

/** `time + INTERVAL count unit`. Month ends stay month ends (31 January + 1 month is the last of February). */
export function addInterval(time: Fragment, sign: '+' | '-', count: Fragment, unit: string): Fragment {
  if (unit === 'microsecond') return addMicros(time, sign, count);
  const row = intervalUnits[unit];
  if (row === undefined) return exactInterval(time, sign, count, unit);
  const [name, factor, keepsDates] = row;
  const scaled = factor === '1' ? sql`(${count})` : sql`((${count}) * ${factor})`;
  const amount = sign === '-' ? sql`-(${scaled})` : scaled;
  const modifier = sql`${amount} || ${quoteText(` ${name}`)}`;
  const floor = name === 'months' || name === 'years' ? ", 'floor'" : '';
  const moment = sql`datetime(${time}, ${modifier}${floor})`;
  if (!keepsDates) return moment;
  return sql`CASE WHEN length(${time}) = 10 THEN date(${time}, ${modifier}${floor}) ELSE ${moment} END`;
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
export function extractUnit(unit: string, time: Fragment): Fragment {
  if (unit === 'quarter') return sql`((CAST(strftime('%m', ${time}) AS INTEGER) + 2) / 3)`;
  if (unit === 'microsecond')
    return sql`CAST(round((CAST(strftime('%f', ${time}) AS REAL) - CAST(strftime('%S', ${time}) AS INTEGER)) * 1000000) AS INTEGER)`;
  const format = strftimeParts[unit];
  if (format !== undefined) return sql`CAST(strftime('${format}', ${time}) AS INTEGER)`;
  if (!isIntervalUnit(unit))
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: `EXTRACT(${unit.toUpperCase()} …)` });
  return sql`CAST(${functionPrefix}${unit === 'week' ? 'week(' : `extract('${unit}', `}${time}) AS INTEGER)`;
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
export function timestampDifference(unit: string, from: Fragment, to: Fragment): Fragment {
  const seconds = secondsPerUnit[unit];
  if (seconds !== undefined) {
    const difference = sql`(unixepoch(${to}) - unixepoch(${from}))`;
    return seconds === 1 ? difference : sql`(${difference} / ${String(seconds)})`;
  }
  const months = monthsPerUnit[unit];
  if (months === undefined)
    throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: `TIMESTAMPDIFF(${unit.toUpperCase()} …)` });
  const count = (time: Fragment): Fragment =>
    sql`(CAST(strftime('%Y', ${time}) AS INTEGER) * 12 + CAST(strftime('%m', ${time}) AS INTEGER))`;
  const rest = (time: Fragment): Fragment => sql`strftime('%d %H:%M:%f', ${time})`;
  const whole = sql`(${count(to)} - ${count(from)})`;
  return sql`((${whole} - (${whole} > 0 AND ${rest(to)} < ${rest(from)}) + (${whole} < 0 AND ${rest(to)} > ${rest(from)})) / ${String(months)})`;
}

/** MySQL's specifier → SQLite's; SQLite lacks the others, or pads them. */
const formatSpecifiers: Readonly<Record<string, string>> = {
  Y: '%Y',
  m: '%m',
  d: '%d',
  H: '%H',
  h: '%I',
  I: '%I',
  i: '%M',
  s: '%S',
  S: '%S',
  p: '%p',
  j: '%j',
  w: '%w',
  T: '%H:%M:%S',
  '%': '%%',
};

export function isSqliteFormat(format: Fragment): boolean {
  const text = textOf(format);
  return (
    /^'(?:[^']|'')+'$/.test(text) &&
    [...text.matchAll(/%(.)/gs)].every(([, letter = '']) => letter in formatSpecifiers)
  );
}

export function dateFormat(time: Fragment, format: Fragment): Fragment {
  if (!isSqliteFormat(format)) return sql`${functionPrefix}date_format(${time}, ${format})`;
  return sql`strftime(${textOf(format).replaceAll(/%(.)/gs, (_, letter: string) => formatSpecifiers[letter] ?? '')}, ${time})`;
}
