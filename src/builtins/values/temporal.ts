/**
 * Reads dates and times in every spelling that MySQL accepts, and writes the one form that is stored:
 * `YYYY-MM-DD`, `YYYY-MM-DD hh:mm:ss[.f]` and `[-]hh:mm:ss[.f]`, with as many fraction digits as the column
 * declares. Pure.
 */

const mark = String.raw`[!-/:-@[-\x60{-~]`;
const delimited = new RegExp(
  String.raw`^(\d{4}|\d\d)${mark}(\d\d?)${mark}(\d\d?)` +
    String.raw`(?:(?:T| +)(\d\d?)(?:${mark}(\d\d?)(?:${mark}(\d\d?)(?:\.(\d*))?)?)?(Z|[-+]\d\d:\d\d)?)?$`,
);
/** A datetime as it is stored, on a day that its month has in every year. */
const storedForm =
  /^\d{4}-(?!02-(?:29|3)|(?:0[469]|11)-31)(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01]) (?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d$/;
const compact = /^(\d{4}|\d\d)(\d\d)(\d\d)(?:T?(\d\d)(\d\d)(\d\d)(?:\.(\d*))?)?$/;
const delimitedTime = /^(-?)(?:(\d\d?) )?(\d{1,3}):(\d\d?)(?::(\d\d?))?(?:\.(\d*))?$/;
const compactTime = /^(-?)()(?:(\d{1,3}(?=\d{4}\b))?(\d\d?(?=\d\d\b)))?(\d\d?)(?:\.(\d*))?$/;
const timeSecondsMax = 838 * 3_600 + 59 * 60 + 59;

const two = (value: number): string => String(value).padStart(2, '0');

/** The fraction of a second at `digits`, as text with its point, and the second that rounding carries. */
function roundFraction(fraction: string, digits: number): readonly [string, number] {
  const units = Math.round(Number(fraction.padEnd(digits + 1, '0').slice(0, digits + 1)) / 10);
  const text = digits === 0 ? '' : `.${String(units % 10 ** digits).padStart(digits, '0')}`;
  return [text, units === 10 ** digits ? 1 : 0];
}

export const hasNumericOffset = (datetime: string): boolean => /:\d\d(\.\d*)?[-+]\d\d:\d\d$/.test(datetime);

export const hasOffset = (datetime: string): boolean => datetime.endsWith('Z') || hasNumericOffset(datetime);

function offsetMinutes(offset: string): number {
  if (offset === 'Z') return 0;
  return (offset.startsWith('-') ? -1 : 1) * (Number(offset.slice(1, 3)) * 60 + Number(offset.slice(4)));
}

/**
 * Null for an invalid date. A value with an offset is converted to UTC. Zero dates are valid: sql_mode has no
 * NO_ZERO_DATE.
 */
export function canonicalDatetime(text: string, digits: number): string | null {
  if (storedForm.test(text)) return digits === 0 ? text : `${text}.${'0'.repeat(digits)}`;
  const found = delimited.exec(text.trim()) ?? compact.exec(text.trim());
  if (found === null) return null;
  const [written = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = [1, 2, 3, 4, 5, 6].map(index =>
    Number(found[index] ?? 0),
  );
  if (month > 12 || day > 31 || hour > 23 || minute > 59 || second > 59) return null;
  const isShortYear = found[1]?.length === 2 && written + month + day > 0;
  const year = isShortYear ? written + (written < 70 ? 2000 : 1900) : written;
  const [fraction, carry] = roundFraction(found[7] ?? '', digits);
  if (month === 0 || day === 0) {
    const date = `${String(year).padStart(4, '0')}-${two(month)}-${two(day)}`;
    return `${date} ${two(hour)}:${two(minute)}:${two(second)}${fraction}`;
  }
  const moment = new Date(0);
  moment.setUTCFullYear(year, month - 1, day);
  if (moment.getUTCDate() !== day) return null;
  moment.setUTCHours(hour, minute - offsetMinutes(found[8] ?? 'Z'), second + carry);
  const iso = moment.toISOString();
  return iso.length === 24 ? `${iso.slice(0, 10)} ${iso.slice(11, 19)}${fraction}` : null;
}

/** Null for an invalid time. Of a datetime, the time of day is taken. */
export function canonicalTime(text: string, digits: number): string | null {
  const found = delimitedTime.exec(text.trim()) ?? compactTime.exec(text.trim());
  if (found === null) {
    const datetime = canonicalDatetime(text, 6);
    return datetime === null ? null : canonicalTime(datetime.slice(11), digits);
  }
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = [2, 3, 4, 5].map(index =>
    Number(found[index] ?? 0),
  );
  const [fraction, carry] = roundFraction(found[6] ?? '', digits);
  const total = (days * 24 + hours) * 3_600 + minutes * 60 + seconds + carry;
  if (minutes > 59 || seconds > 59 || total > timeSecondsMax) return null;
  const clock = [Math.floor(total / 3_600), Math.floor(total / 60) % 60, total % 60].map(two).join(':');
  return `${/[1-9]/.test(clock + fraction) ? found[1] : ''}${clock}${fraction}`;
}

/**
 * The text that compares with a column's stored texts as the value compares with their values. `length` is
 * that of the stored texts. Precision that the column lacks is kept, so such a value equals none of them.
 * Null for an invalid date.
 */
export function comparableDatetime(text: string, length: number): string | null {
  const full = canonicalDatetime(text, 6);
  if (full === null) return null;
  return /[1-9]/.test(full.slice(length)) ? full : full.slice(0, length);
}

/** The same for a TIME column with so many fraction digits. Its texts are only good for equality. */
export function comparableTime(text: string, digits: number): string | null {
  const full = canonicalTime(text, 6);
  return full === null || /[1-9]/.test(full.slice(full.length - 6 + digits))
    ? full
    : canonicalTime(text, digits);
}

/**
 * Returns two texts between which all times from `low` to `high` sort. An invalid bound is open. Negative
 * times sort first, and times of 100 hours or more sort among the others.
 */
export function timeRange(low: string, high: string): readonly [string, string] {
  const [from = '-', to = ''] = [low, high].map(text => canonicalTime(text, 6)?.slice(0, -7));
  const isShort = /^\d\d:/.test(to);
  return [from.startsWith('-') ? '-' : isShort || from < '100:' ? from : '100:', `${isShort ? to : ''}:`];
}
