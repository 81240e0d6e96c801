/** Parses durations, times and SCNs from the command line. Ambiguous durations and times are rejected. */
import { parseDuration } from '../../base/duration.ts';
import { momentText, parseMoment } from '../../base/moment.ts';
import { usageError } from '../exit-codes.ts';

/** `500ms`, `2s`, `1h30m`, `1w` in milliseconds. Throws OBS_CLI_USAGE. */
export function durationMs(text: string): number {
  const ms = parseDuration(text);
  if (ms === null)
    throw usageError(
      `'${text}' is not a valid duration; use a number with a unit, such as 500ms, 2s or 1h30m`,
    );
  return ms;
}

export interface UntilOptions {
  readonly untilScn?: string;
  readonly untilTime?: string;
}

/** The bound of a recovery as an SCN, or undefined without one. Throws OBS_CLI_USAGE. */
export function untilScnOf({ untilScn, untilTime }: UntilOptions): number | undefined {
  if (untilScn !== undefined && untilTime !== undefined)
    throw usageError('specify --until-scn or --until-time, not both');
  if (untilScn !== undefined) {
    const value = /^\d+$/.test(untilScn) ? Number(untilScn) : Number.NaN;
    if (Number.isSafeInteger(value)) return value;
    throw usageError(`'${untilScn}' is not a valid SCN (an integer); for a time, use --until-time`);
  }
  return untilTime === undefined ? undefined : timeMicros(untilTime, '--until-time');
}

/** A time, the start of a date in UTC, or a duration before `now`, in microseconds. Throws OBS_CLI_USAGE. */
export function pastMicros(text: string, option: string, now: number): number {
  if (text.includes(':')) return timeMicros(text, option);
  const ms = parseDuration(text);
  const micros = ms === null ? parseMoment(text)?.micros : Math.max(0, Math.round(now - ms * 1_000));
  if (micros !== undefined) return micros;
  throw usageError(
    `'${text}' is not valid for ${option}; use a duration such as 7d, a date such as 2026-12-18, or a time such as 2026-12-18T15:13:00Z`,
  );
}

/** A time without a zone may mean UTC, as in the tenant, or local time. The two must agree. */
function timeMicros(text: string, option: string): number {
  // A date alone could mean the start or the end of that day.
  const moment = text.includes(':') ? parseMoment(text) : null;
  if (moment === null)
    throw usageError(
      `'${text}' is not a valid time; use an existing date in the form 2026-12-18T15:13:00Z or 2026-12-18T17:13:00+02:00`,
    );
  if (moment.hasZone) return moment.micros;
  const utc = momentText(moment.micros);
  // Without its Z, JavaScript reads an ISO time in the local zone.
  const local = Date.parse(utc.slice(0, 19)) * 1_000 + (moment.micros % 1_000_000);
  if (local === moment.micros) return local;
  throw usageError(
    `'${text}' has no time zone, and this machine's zone is not UTC. If you mean UTC, as the tenant's NOW() prints it, use ${option} ${utc}. If you mean local time, use ${option} ${momentText(Math.max(local, 0))}`,
  );
}

export function untilReport(untilScn: number): { readonly untilTime: string; readonly text: string } {
  const untilTime = momentText(untilScn);
  return { untilTime, text: `${untilTime} (SCN ${untilScn})` };
}
