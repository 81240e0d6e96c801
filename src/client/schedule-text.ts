/** A job's schedule as text, for the command line and the dashboard. */
import type { JobSchedule } from '../api/cluster/job-types.ts';
import { durationText } from '../base/duration.ts';

export function scheduleText({ when, timeZone, jitterMs, keepMs }: JobSchedule): string {
  const timing =
    when === 'off' ? when : /^[\d.]+[a-z]+$/i.test(when) ? `every ${when}` : `${when} ${timeZone}`;
  const jitter = jitterMs === 0 ? '' : `, jitter ${durationText(jitterMs)}`;
  return `${timing}${jitter}${keepMs === null ? '' : `, keep ${durationText(keepMs)}`}`;
}
