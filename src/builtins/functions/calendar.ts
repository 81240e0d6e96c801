/** MySQL's calendar functions that SQLite lacks. None depends on a time zone. */
import type { Cell } from '../../base/cell.ts';
import { asInteger, asText, type ClientFunctions, nullWithWarning, strict, type Value } from './arguments.ts';

const dayMs = 86_400_000;
/** This is TO_DAYS('1970-01-01'). */
const epochDays = 719_528;
/** TIME ends at 838:59:59. */
const timeSecondsMax = 3_020_399;
export const dayNames = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ');
export const monthNames =
  'January February March April May June July August September October November December'.split(' ');

const dayOf = (year: number, month: number, day: number): Date =>
  new Date(new Date(0).setUTCFullYear(year, month - 1, day));
const dateText = (date: Date): string | null =>
  date.getUTCFullYear() <= 9_999 ? date.toISOString().slice(0, 10) : null;
const twoDigits = (value: number): string => String(value).padStart(2, '0');

/** Applies `body` to the date of a valid value. */
function withDate(name: string, value: Value, body: (date: Date) => Cell): Cell {
  const found =
    /^(\d{4})[-/](\d\d?)[-/](\d\d?)/.exec(asText(value)) ?? /^(\d{4})(\d\d)(\d\d)/.exec(asText(value));
  const [year = 0, month = 0, day = 0] = found?.slice(1).map(Number) ?? [];
  const date = dayOf(year, month, day);
  return date.getUTCMonth() + 1 === month ? body(date) : nullWithWarning(name, 'datetime', value);
}

/**
 * The first day of week 1. In odd modes a week starts on Monday. In modes 1, 3, 4 and 6, week 1 has four days
 * in the year.
 */
function firstWeekStart(year: number, mode: number): number {
  const january1 = dayOf(year, 1, 1);
  const intoWeek = (january1.getUTCDay() + 7 - (mode & 1)) % 7;
  const isInWeek1 = [1, 3, 4, 6].includes(mode & 7) ? intoWeek < 4 : intoWeek === 0;
  return january1.getTime() + ((isInWeek1 ? 0 : 7) - intoWeek) * dayMs;
}

const weekIn = (year: number, date: Date, mode: number): number =>
  Math.floor((date.getTime() - firstWeekStart(year, mode)) / (7 * dayMs)) + 1;

/** The year that a date's week belongs to. */
export function weekYear(date: Date, mode: number): number {
  const year = date.getUTCFullYear();
  return [year + 1, year].find(each => weekIn(each, date, mode) >= 1) ?? year - 1;
}

/** Modes without bit 2 count from week 0 within the date's own year. */
export const week = (date: Date, mode: number): bigint =>
  BigInt(weekIn((mode & 2) === 0 ? date.getUTCFullYear() : weekYear(date, mode), date, mode));

function timeText(signed: number): string {
  const seconds = Math.min(Math.abs(signed), timeSecondsMax);
  const parts = [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60, Math.floor(seconds) % 60];
  return `${signed < 0 ? '-' : ''}${parts.map(twoDigits).join(':')}${/\.\d{1,6}/.exec(String(seconds))?.[0] ?? ''}`;
}

export const calendarFunctions: ClientFunctions = {
  dayname: strict(value => withDate('dayname', value, date => dayNames[date.getUTCDay()] ?? null)),
  monthname: strict(value => withDate('monthname', value, date => monthNames[date.getUTCMonth()] ?? null)),
  week: strict((value, mode = 0n) => withDate('week', value, date => week(date, asInteger(mode))), 2),
  weekofyear: strict(value => withDate('weekofyear', value, date => week(date, 3))),
  yearweek: strict(
    (value, given = 0n) =>
      withDate('yearweek', value, date => {
        const mode = asInteger(given);
        const year = weekYear(date, mode);
        return BigInt(year * 100 + weekIn(year, date, mode));
      }),
    2,
  ),
  to_days: strict(value => withDate('to_days', value, date => BigInt(date.getTime() / dayMs + epochDays))),
  from_days: strict(days =>
    asInteger(days) < 366 ? '0000-00-00' : dateText(new Date((asInteger(days) - epochDays) * dayMs)),
  ),
  makedate: strict((given, day) => {
    const year = asInteger(given);
    if (year < 0 || asInteger(day) < 1) return null;
    return dateText(dayOf(year + (year < 70 ? 2_000 : year < 100 ? 1_900 : 0), 1, asInteger(day)));
  }),
  sec_to_time: strict(seconds => timeText(Number.parseFloat(asText(seconds)) || 0)),
  time_to_sec: strict(value => {
    const found = /^(?:\d{4}-\d\d-\d\d[ T])?(-?)(\d{1,3}):([0-5]?\d)(?::([0-5]?\d))?(?:\.\d*)?$/.exec(
      asText(value),
    );
    if (found === null) return nullWithWarning('time_to_sec', 'time', value);
    const seconds = Number(found[2]) * 3_600 + Number(found[3]) * 60 + Number(found[4] ?? 0);
    return BigInt(found[1] === '-' ? -seconds : seconds);
  }),
};
