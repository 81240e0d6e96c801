/** A job's schedule as text, for the command line and the dashboard. */
import type { JobSchedule } from '../api/cluster/job-types.ts';

export function scheduleText({ when, timeZone, jitterMs, keepMs }: JobSchedule): string {
  const timing =
    when === 'off' ? when : /^[\d.]+[a-z]+$/i.test(when) ? `every ${when}` : `${when} ${timeZone}`;
  const jitter = jitterMs === 0 ? '' : `, jitter ${durationText(jitterMs)}`;
  return `${timing}${jitter}${keepMs === null ? '' : `, keep ${durationText(keepMs)}`}`;
}

function durationText(ms: number): string {
  const units = [
    ['d', 86_400_000],
    ['h', 3_600_000],
    ['m', 60_000],
    ['s', 1_000],
  ] as const;
  const [unit, unitMs] = units.find(([, size]) => ms % size === 0) ?? ['ms', 1];
  return `${ms / unitMs}${unit}`;
}
