/** STR_TO_DATE and CONVERT_TZ. */
import { ObError } from '../../base/errors.ts';
import { asText, type ClientFunctions, nullWithWarning, strict } from './arguments.ts';
import { monthNames } from './calendar.ts';
import { padded } from './moments.ts';

type Field = 'year' | 'month' | 'day' | 'hour' | 'minute' | 'second' | 'micros' | 'afternoon';
type Specifier = readonly [field: Field, pattern: RegExp, value?: (text: string) => number];

const twoDigits = /^\d\d?/;
const fullYear = (text: string): number =>
  Number(text) + (text.length > 2 ? 0 : Number(text) < 70 ? 2_000 : 1_900);
const monthByName = (length?: number) => (text: string) =>
  monthNames.findIndex(name => name.slice(0, length).toLowerCase() === text.toLowerCase()) + 1;
const clockHour: Specifier = [
  'hour',
  twoDigits,
  text => (Number(text) >= 1 && Number(text) <= 12 ? Number(text) % 12 : 24),
];

const specifiers = new Map<string, Specifier>([
  ['Y', ['year', /^\d{1,4}/, fullYear]],
  ['y', ['year', twoDigits, fullYear]],
  ['m', ['month', twoDigits]],
  ['c', ['month', twoDigits]],
  ['M', ['month', /^[a-z]+/i, monthByName()]],
  ['b', ['month', /^[a-z]+/i, monthByName(3)]],
  ['d', ['day', twoDigits]],
  ['e', ['day', twoDigits]],
  ['H', ['hour', twoDigits]],
  ['k', ['hour', twoDigits]],
  ['h', clockHour],
  ['I', clockHour],
  ['l', clockHour],
  ['i', ['minute', twoDigits]],
  ['s', ['second', twoDigits]],
  ['S', ['second', twoDigits]],
  ['f', ['micros', /^\d{1,6}/, text => Number(text.padEnd(6, '0'))]],
  ['p', ['afternoon', /^[ap]m/i, text => (/^p/i.test(text) ? 12 : 0)]],
]);

/** Reads the format's fields; null if the text does not match. Fields beyond the text's end are 0. */
function readFields(text: string, format: string): Partial<Record<Field, number>> | null {
  const fields: Partial<Record<Field, number>> = {};
  const expanded = format.replaceAll('%T', '%H:%i:%s').replaceAll('%r', '%I:%i:%S %p');
  let rest = text;
  for (const [literal, letter] of expanded.matchAll(/%(.)|\S/g)) {
    rest = rest.trimStart();
    if (letter === undefined) {
      if (rest !== '' && !rest.startsWith(literal)) return null;
      rest = rest.slice(1);
      continue;
    }
    const specifier = specifiers.get(letter);
    if (specifier === undefined)
      throw new ObError('OBS_SQL_NOT_SUPPORTED', { what: `%${letter} in STR_TO_DATE` });
    const [field, pattern, value = Number] = specifier;
    const found = pattern.exec(rest)?.[0];
    if (found === undefined && rest !== '') return null;
    fields[field] = found === undefined ? 0 : value(found);
    rest = rest.slice(found?.length);
  }
  return fields;
}

const utcText = (ms: number): string => new Date(ms).toISOString().slice(0, 19).replace('T', ' ');

/** NaN unless the text is a valid `YYYY-MM-DD hh:mm:ss`. */
function utcMs(text: string): number {
  const ms = Date.parse(`${text.replace(' ', 'T')}Z`);
  return !Number.isNaN(ms) && utcText(ms) === text ? ms : Number.NaN;
}

function strToDate(text: string, format: string): string | null {
  const fields = readFields(text, format);
  if (fields === null) return null;
  const { year, month, day, hour, minute, second, micros, afternoon = 0 } = fields;
  const hasDate = (year ?? month ?? day) !== undefined;
  const hasTime = (hour ?? minute ?? second ?? micros) !== undefined;
  const date = hasDate ? `${padded(year ?? 0, 4)}-${padded(month ?? 0)}-${padded(day ?? 0)}` : '1970-01-01';
  const time = [(hour ?? 0) + afternoon, minute ?? 0, second ?? 0].map(part => padded(part)).join(':');
  if (Number.isNaN(utcMs(`${date} ${time}`)) || !(hasDate || hasTime)) return null;
  if (!hasTime) return date;
  return `${hasDate ? `${date} ` : ''}${time}${micros === undefined ? '' : `.${padded(micros, 6)}`}`;
}

/** By lower-case name, of zones that exist. Creating one takes far longer than using it. */
const zoneFormats = new Map<string, Intl.DateTimeFormat>();

function fixedOffsetMs(text: string): number {
  const [, sign, hours, minutes, seconds = 0] = /^([+-])(\d\d?):([0-5]\d)(?::(\d\d))?$/.exec(text) ?? [];
  const ms = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1_000;
  return Number(hours) > 14 ? Number.NaN : sign === '-' ? -ms : ms;
}

/** A zone's offset at a moment; NaN for an unknown zone. */
export function offsetMs(zone: string, ms: number): number {
  if (/^[+-]/.test(zone) || Number.isNaN(ms)) return fixedOffsetMs(zone);
  const timeZone = zone.toLowerCase().replace(/^system$/, 'utc');
  let format = zoneFormats.get(timeZone);
  try {
    format ??= new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  } catch {
    return Number.NaN;
  }
  zoneFormats.set(timeZone, format);
  return fixedOffsetMs(format.format(ms).split('GMT')[1] || '+00:00');
}

export function convertZone(value: string, from: string, to: string): string | null {
  const [, date, minutes = '00:00', seconds = ':00', fraction = ''] =
    /^(\d{4}-\d\d-\d\d)(?:[ T](\d\d:\d\d)(:\d\d)?(\.\d{1,6})?)?$/.exec(value) ?? [];
  const local = utcMs(`${date} ${minutes}${seconds}`);
  const utc = local - offsetMs(from, local - offsetMs(from, local));
  const converted = utc + offsetMs(to, utc);
  return Number.isNaN(converted) ? null : utcText(converted) + fraction;
}

export const momentConversions: ClientFunctions = {
  str_to_date: strict(
    (text, format) =>
      strToDate(asText(text), asText(format)) ?? nullWithWarning('str_to_date', 'datetime', text),
  ),
  convert_tz: strict((value, from, to) => convertZone(asText(value), asText(from), asText(to))),
};
