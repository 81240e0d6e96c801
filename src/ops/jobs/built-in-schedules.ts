/** The schedule of each kind of job until an operator sets another, and how it spreads the tenants. Pure. */
import { crc32 } from 'node:zlib';
import type { JobKind, JobSchedule } from '../../api/cluster/job-types.ts';

const daily: JobSchedule = { when: '1d', timeZone: 'UTC', jitterMs: 3_600_000, keepMs: null };
const weekly: JobSchedule = { when: '7d', timeZone: 'UTC', jitterMs: 86_400_000, keepMs: null };
const off: JobSchedule = { when: 'off', timeZone: 'UTC', jitterMs: 0, keepMs: null };

/** Retention is off only at a site without a window. */
const builtIn: Readonly<Record<JobKind, JobSchedule>> = {
  backup: daily,
  retention: off,
  'archive-verify': weekly,
  verify: weekly,
  'restore-test': weekly,
  drill: off,
  reinstate: off,
  'expire-cells': daily,
};

/** `retentionMs` is the site's retention window, or 0 if it keeps everything. */
export const builtInOf = (kind: JobKind, retentionMs: number): JobSchedule =>
  kind === 'retention' && retentionMs > 0 ? { ...daily, keepMs: retentionMs } : builtIn[kind];

/**
 * A tenant's occurrences come `jitterMs` later, and count from `leadMs` before the schedule's anchor. Built-
 * in jobs of one interval fall due together, so that they share a wake, and each tenant has its own weekday.
 */
export function spreadOf(
  tenant: string,
  kind: JobKind,
  { when, jitterMs }: JobSchedule,
  isBuiltIn: boolean,
): { readonly jitterMs: number; readonly leadMs: number } {
  const hash = crc32(isBuiltIn ? tenant : `${tenant}/${kind}`);
  return {
    jitterMs: Math.floor((hash / 2 ** 32) * jitterMs),
    leadMs: isBuiltIn && when === weekly.when ? (hash % 7) * 86_400_000 : 0,
  };
}
