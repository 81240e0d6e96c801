/** Parses schedules and computes occurrences, in milliseconds since the Unix epoch. Never reads the clock. */
import { Cron } from 'croner';
import { parseDuration } from '../base/duration.ts';
import { messageOf, ObError } from '../base/errors.ts';

const intervalMsMin = 1_000;
const intervalMsMax = 366 * 86_400_000;
/** Parsed schedules that are cached, and gaps between the occurrences of one cron expression. */
const calendarsMax = 10_000;
const cronGapsMax = 16;

/** The first occurrence after `after`, or infinity. An interval is counted from `anchor`. */
export type Calendar = (after: number, anchor: number) => number;

const never = Number.POSITIVE_INFINITY;

/** Throws OBS_JOB_SCHEDULE_INVALID. */
export function calendarOf({
  when,
  timeZone,
}: {
  readonly when: string;
  readonly timeZone: string;
}): Calendar {
  if (when === 'off') return () => never;
  const everyMs = parseDuration(when);
  if (everyMs === null) return cronCalendar(when, timeZone);
  if (everyMs < intervalMsMin || everyMs > intervalMsMax)
    throw invalid('an interval must be from 1s to 366d');
  return (after, anchor) => anchor + (Math.floor((after - anchor) / everyMs) + 1) * everyMs;
}

/** `calendarOf` for many tenants: parsing a cron expression takes about half a millisecond. */
export function cachedCalendars(): typeof calendarOf {
  const calendars = new Map<string, Calendar>();
  return schedule => {
    const key = `${schedule.timeZone} ${schedule.when}`;
    const calendar = calendars.get(key) ?? calendarOf(schedule);
    if (calendars.size >= calendarsMax) calendars.clear();
    calendars.set(key, calendar);
    return calendar;
  };
}

function cronCalendar(expression: string, timeZone: string): Calendar {
  const cron = parseCron(expression, timeZone);
  // Time zone arithmetic is slow, and all tenants on a site default ask about the same few gaps.
  let gaps: readonly { readonly from: number; readonly next: number }[] = [];
  return after => {
    const known = gaps.find(({ from, next }) => from <= after && after < next);
    if (known !== undefined) return known.next;
    const next = cron.nextRun(new Date(after))?.getTime() ?? never;
    gaps = [{ from: after, next }, ...gaps.filter(gap => gap.next !== next)].slice(0, cronGapsMax);
    return next;
  };
}

function parseCron(expression: string, timeZone: string): Cron {
  try {
    new Intl.DateTimeFormat('en', { timeZone });
  } catch {
    throw invalid(`'${timeZone}' is not a known time zone`);
  }
  // The library would take a text with a colon for the date of a single run.
  if (!/^(@\w+|[^\s:]+(\s+[^\s:]+){4,5})$/.test(expression))
    throw invalid(`'${expression}' is neither an interval nor a cron expression of five or six fields`);
  try {
    return new Cron(expression, { timezone: timeZone });
  } catch (error) {
    throw invalid(`'${expression}': ${messageOf(error)}`);
  }
}

const invalid = (why: string): ObError => new ObError('OBS_JOB_SCHEDULE_INVALID', { why });
