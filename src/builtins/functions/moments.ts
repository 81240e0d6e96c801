/** Dates and times as function arguments: read in any spelling that MySQL accepts, to the microsecond. */
import { canonicalDatetime, canonicalTime } from '../values/temporal.ts';
import { asText, type Value } from './arguments.ts';
import { warn } from './definition.ts';

export interface Moment {
  readonly kind: 'date' | 'datetime' | 'time';
  /** Microseconds since 1970 or, for a time, its duration. */
  readonly micros: bigint;
  /** The number of fraction digits to print. */
  readonly digits: number;
}

export const secondMicros = 1_000_000n;
export const dayMicros = 86_400n * secondMicros;
/** TIME ends at 838:59:59. */
const timeMicrosMax = 3_020_399n * secondMicros;
/** The years 0 to 9999. */
const [firstMicros, endMicros] = [-62_167_219_200n * secondMicros, 253_402_300_800n * secondMicros];

const timePattern = /^\s*-?(\d\d? )?\d{1,3}:\d\d?(:\d\d?)?(\.\d*)?\s*$/;
const datePattern = /^\s*(\d+\D\d+\D\d+|\d{6}|\d{8})\s*$/;

export const floorMod = (value: bigint, unit: bigint): bigint => ((value % unit) + unit) % unit;
export const fractionDigits = (text: string): number =>
  Math.min(6, /^[^.]*\.(\d+)(?:Z|[-+]\d\d:\d\d)?$/.exec(text)?.[1]?.length ?? 0);

function invalid(type: string, text: string): null {
  warn('OBS_SQL_TRUNCATED_VALUE', { type, value: text.slice(0, 64) });
  return null;
}

/** A date, a datetime or a time with colons. Null, with a warning, for anything else. */
export function readMoment(value: Value): Moment | null {
  const text = asText(value);
  if (timePattern.test(text)) return readTime(text);
  const full = canonicalDatetime(text, 6);
  const ms = Date.parse(`${full?.slice(0, 10)}T${full?.slice(11, 19)}Z`);
  if (full === null || Number.isNaN(ms)) return invalid('datetime', text);
  const micros = BigInt(ms) * 1_000n + BigInt(full.slice(20));
  return { kind: datePattern.test(text) ? 'date' : 'datetime', micros, digits: fractionDigits(text) };
}

/** A time; of a datetime, the time of day. */
export function readTime(value: Value): Moment | null {
  const text = asText(value);
  const full = canonicalTime(text, 6);
  if (full === null) return invalid('time', text);
  const [hours = 0, minutes = 0, seconds = 0, fraction = 0] = full.match(/\d+/g)?.map(Number) ?? [];
  const micros = BigInt(((hours * 60 + minutes) * 60 + seconds) * 1e6 + fraction);
  return { kind: 'time', micros: full.startsWith('-') ? -micros : micros, digits: fractionDigits(text) };
}

export const dateOf = ({ micros }: Moment): Date =>
  new Date(Number((micros - floorMod(micros, secondMicros)) / 1_000n));

/** Hours, minutes, seconds and microseconds, without a sign. */
export function clockOf({ kind, micros }: Moment): [number, number, number, number] {
  const total = Number(kind === 'time' ? (micros < 0n ? -micros : micros) : floorMod(micros, dayMicros));
  const seconds = Math.floor(total / 1e6);
  return [Math.floor(seconds / 3_600), Math.floor(seconds / 60) % 60, seconds % 60, total % 1e6];
}

export const padded = (value: number, width = 2): string => String(value).padStart(width, '0');

/** The stored form. Null, with a warning, beyond the range of its type. */
export function momentText(moment: Moment): string | null {
  const { kind, micros, digits } = moment;
  const [min, end] = kind === 'time' ? [-timeMicrosMax, timeMicrosMax + 1n] : [firstMicros, endMicros];
  if (micros < min || micros >= end) return invalid(kind, 'overflow');
  const [hours, minutes, seconds, fraction] = clockOf(moment);
  const point = digits === 0 ? '' : `.${padded(fraction, 6).slice(0, digits)}`;
  const clock = `${padded(hours)}:${padded(minutes)}:${padded(seconds)}${point}`;
  if (kind === 'time') return micros < 0n ? `-${clock}` : clock;
  const date = dateOf(moment).toISOString().slice(0, 10);
  return kind === 'date' ? date : `${date} ${clock}`;
}
