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
  return untilTime === undefined ? undefined : timeMicros(untilTime);
}

/** A time without a zone may mean UTC, as in the tenant, or local time. The two must agree. */
function timeMicros(text: string): number {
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
    `'${text}' has no time zone, and this machine's zone is not UTC. If you mean UTC, as the tenant's NOW() prints it, use --until-time ${utc}. If you mean local time, use --until-time ${momentText(Math.max(local, 0))}`,
  );
}

export function untilReport(untilScn: number): { readonly untilTime: string; readonly text: string } {
  const untilTime = momentText(untilScn);
  return { untilTime, text: `${untilTime} (SCN ${untilScn})` };
}
