/** Parses and formats points in time for the CLI and SQL. Like SCNs, they are microseconds since 1970. */

export interface Moment {
  /** A text without a zone is read as UTC. */
  readonly micros: number;
  readonly hasZone: boolean;
}

const datePattern = /(?<year>\d{4})-(?<month>\d\d?)-(?<day>\d\d?)/;
const timePattern = /(?<hour>\d\d?):(?<minute>\d\d?)(?::(?<second>\d\d?)(?:[.,](?<fraction>\d+))?)?/;
const zonePattern = /(?<utc>Z|UTC|GMT)?(?:(?<sign>[+-])(?<hours>\d\d?)(?::?(?<minutes>\d\d))?)?/;
const pattern = new RegExp(
  `^${datePattern.source}(?:(?:T| +)${timePattern.source} *${zonePattern.source})?$`,
  'i',
);

const daySeconds = 86_400;

/** Days from 1970 to the start of a year. */
const daysBefore = (year: number): number =>
  365 * (year - 1970) +
  Math.floor((year - 1969) / 4) -
  Math.floor((year - 1901) / 100) +
  Math.floor((year - 1601) / 400);

function monthLengths(year: number): readonly number[] {
  const february = daysBefore(year + 1) - daysBefore(year) === 366 ? 29 : 28;
  return [31, february, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];
}

/**
 * Reads `YYYY-MM-DD[ hh:mm[:ss[.ffffff]][zone]]`, where the zone is `Z`, `UTC`, `GMT` or an offset.
 * Abbreviations such as CST are ambiguous and not accepted. Null for any other text, a date or time that does
 * not exist, and one that no SCN can hold.
 */
export function parseMoment(text: string): Moment | null {
  const parts = pattern.exec(text.trim())?.groups;
  if (parts === undefined) return null;
  const part = (name: string): number => Number(parts[name] ?? 0);
  const lengths = monthLengths(part('year'));
  const dayExists = part('day') >= 1 && part('day') <= (lengths[part('month') - 1] ?? 0);
  if (!dayExists || part('hour') > 23 || part('minute') > 59 || part('second') > 59) return null;
  if (part('hours') > 14 || part('minutes') > 59) return null;
  const offsetMinutes = (parts['sign'] === '-' ? -1 : 1) * (part('hours') * 60 + part('minutes'));
  const seconds = (part('hour') * 60 + part('minute') - offsetMinutes) * 60 + part('second');
  const fraction = Number((parts['fraction'] ?? '').slice(0, 6).padEnd(6, '0'));
  const days = lengths
    .slice(0, part('month') - 1)
    .reduce((sum, length) => sum + length, daysBefore(part('year')) + part('day') - 1);
  const micros = (days * daySeconds + seconds) * 1_000_000 + fraction;
  if (!Number.isSafeInteger(micros) || micros < 0) return null;
  return { micros, hasZone: parts['utc'] !== undefined || parts['sign'] !== undefined };
}

/** ISO 8601 in UTC, with microseconds unless they are zero. `parseMoment` reads it back exactly. */
export function momentText(micros: number): string {
  const fraction = micros % 1_000_000;
  const seconds = (micros - fraction) / 1_000_000;
  const days = Math.floor(seconds / daySeconds);
  let year = 1970 + Math.floor(days / 366);
  while (daysBefore(year + 1) <= days) year++;
  let [month, day] = [1, days - daysBefore(year) + 1];
  for (const length of monthLengths(year)) {
    if (day <= length) break;
    day -= length;
    month++;
  }
  const time = [(seconds % daySeconds) / 3_600, (seconds % 3_600) / 60, seconds % 60]
    .map(twoDigits)
    .join(':');
  const decimals = fraction === 0 ? '' : `.${String(fraction).padStart(6, '0')}`;
  return `${year}-${twoDigits(month)}-${twoDigits(day)}T${time}${decimals}Z`;
}

const twoDigits = (value: number): string => String(Math.floor(value)).padStart(2, '0');
