/** DATE_FORMAT and TIME_FORMAT, with every specifier and with computed formats. */
import { asText, type ClientFunctions, strict, type Value } from './arguments.ts';
import { dayNames, monthNames, week, weekYear } from './calendar.ts';
import { clockOf, dateOf, type Moment, padded, readMoment, readTime } from './moments.ts';

const ordinal = (day: number): string =>
  `${day}${(Math.floor(day / 10) === 1 ? undefined : ['th', 'st', 'nd', 'rd'][day % 10]) ?? 'th'}`;
const onDial = (hour: number): number => hour % 12 || 12;

const specifiers: Readonly<
  Record<string, (date: Date, clock: ReturnType<typeof clockOf>) => string | number | undefined>
> = {
  Y: date => padded(date.getUTCFullYear(), 4),
  y: date => padded(date.getUTCFullYear() % 100),
  m: date => padded(date.getUTCMonth() + 1),
  c: date => date.getUTCMonth() + 1,
  M: date => monthNames[date.getUTCMonth()],
  b: date => monthNames[date.getUTCMonth()]?.slice(0, 3),
  d: date => padded(date.getUTCDate()),
  e: date => date.getUTCDate(),
  D: date => ordinal(date.getUTCDate()),
  j: date => padded((date.getTime() - new Date(date).setUTCMonth(0, 0)) / 86_400_000, 3),
  w: date => date.getUTCDay(),
  W: date => dayNames[date.getUTCDay()],
  a: date => dayNames[date.getUTCDay()]?.slice(0, 3),
  U: date => padded(Number(week(date, 0))),
  u: date => padded(Number(week(date, 1))),
  V: date => padded(Number(week(date, 2))),
  v: date => padded(Number(week(date, 3))),
  X: date => weekYear(date, 2),
  x: date => weekYear(date, 3),
  H: (_, [hour]) => padded(hour),
  k: (_, [hour]) => hour,
  h: (_, [hour]) => padded(onDial(hour)),
  I: (_, [hour]) => padded(onDial(hour)),
  l: (_, [hour]) => onDial(hour),
  p: (_, [hour]) => (hour % 24 < 12 ? 'AM' : 'PM'),
  i: (_, clock) => padded(clock[1]),
  s: (_, clock) => padded(clock[2]),
  S: (_, clock) => padded(clock[2]),
  f: (_, clock) => padded(clock[3], 6),
};
const shorthands: Readonly<Record<string, string>> = { T: '%H:%i:%s', r: '%h:%i:%s %p' };

function formatted(moment: Moment | null, format: Value): string | null {
  if (moment === null || format === '') return null;
  const [date, clock] = [dateOf(moment), clockOf(moment)];
  const expand = (text: string): string =>
    text.replaceAll(/%(.)/gs, (_, letter: string) =>
      String(specifiers[letter]?.(date, clock) ?? expand(shorthands[letter] ?? letter)),
    );
  return (moment.kind === 'time' && moment.micros < 0n ? '-' : '') + expand(asText(format));
}

export const formatFunctions: ClientFunctions = {
  time_format: strict((value, format) => formatted(readTime(value), format)),
};

export const formatVersions: ClientFunctions = {
  date_format: strict((value, format) => formatted(readMoment(value), format)),
};
