/** Types of the background jobs and their archive operations. Times are microseconds since 1970. */
import { z } from 'zod';
import type { Lsn, Scn, WallMicros } from '../../base/scalars.ts';

export const jobKinds = [
  'backup',
  'retention',
  'archive-verify',
  'verify',
  'restore-test',
  'drill',
  'reinstate',
  'expire-cells',
] as const;
export type JobKind = (typeof jobKinds)[number];

export const jobOutcomes = ['succeeded', 'failed', 'skipped'] as const;
export type JobOutcome = (typeof jobOutcomes)[number];

export interface JobSchedule {
  /** An interval such as `6h`, a cron expression, or `off`. */
  readonly when: string;
  /** The time zone of a cron expression. */
  readonly timeZone: string;
  /** Each tenant's runs are delayed by a fixed fraction of this. */
  readonly jitterMs: number;
  /** The retention window; null for other kinds. */
  readonly keepMs: number | null;
}

export interface JobError {
  readonly code: string;
  readonly message: string;
  readonly hint: string;
}

export interface JobRun {
  readonly id: number;
  readonly tenant: string;
  readonly kind: JobKind;
  readonly trigger: 'schedule' | 'manual';
  readonly state: 'queued' | 'running' | JobOutcome;
  readonly dueTime: WallMicros;
  readonly queueTime: WallMicros;
  /** The start of the last attempt. */
  readonly startTime: WallMicros | null;
  readonly endTime: WallMicros | null;
  readonly attempts: number;
  /** The cluster address of the server that made the last attempt. */
  readonly worker: string | null;
  /** What it did, or why it was skipped. */
  readonly detail: string;
  /** Why it failed; for an unfinished run, why its previous attempt did. */
  readonly error: JobError | null;
}

export interface JobInfo {
  readonly tenant: string;
  readonly kind: JobKind;
  readonly schedule: JobSchedule;
  readonly scheduleSource: 'tenant' | 'site' | 'built-in';
  readonly paused: boolean;
  /** The last run failed. Never true while paused. */
  readonly failed: boolean;
  /** A run has not finished although the next one is due. Never true while paused. */
  readonly overdue: boolean;
  /** Null if it is paused or off; in the past while it waits for its turn. */
  readonly nextTime: WallMicros | null;
  readonly activeRun: JobRun | null;
  readonly lastRun: JobRun | null;
  readonly lastSuccessTime: WallMicros | null;
}

export interface JobFilter {
  readonly tenant: string | null;
  readonly problemsOnly: boolean;
}

export interface JobList {
  readonly queue: {
    readonly backend: 'embedded' | 'bullmq';
    /** Why the queue accepts no runs. */
    readonly problem: JobError | null;
  };
  /** The schedules of a tenant that has none of its own. */
  readonly defaults: readonly Pick<JobInfo, 'kind' | 'schedule' | 'scheduleSource' | 'paused'>[];
  readonly jobs: readonly JobInfo[];
  /** With `problemsOnly`: when a restore test last succeeded, by tenant id. */
  readonly restoreTestTimes?: Readonly<Record<number, WallMicros>>;
  /** With `problemsOnly`. */
  readonly checks?: CheckAges;
  /** With `problemsOnly`: the jobs that single tenants have paused, and the first of these tenants. */
  readonly paused?: readonly { readonly kind: JobKind; readonly count: number; readonly first: string }[];
}

/** A tenant's check is its last successful `verify`, `archive-verify` or `restore-test` job at this site. */
export interface CheckAges {
  /** Null if no tenant has had one. */
  readonly oldest: { readonly tenant: string; readonly time: WallMicros; readonly ageSeconds: number } | null;
  /** The number of tenants that have had none. */
  readonly unchecked: number;
}

/** `next`: the tenant id after which the next page starts, or null. */
export type JobPage = JobList & { readonly next: number | null };

export type JobHistoryFilter = z.output<typeof jobInputs.history>;

/** Null selects all kinds, or the whole site. */
export type JobSelection = z.output<typeof jobInputs.selection>;

const name = z.string().min(1).max(64);
const kind = z.enum(jobKinds);
const tenant = name.nullable().default(null);
const schedule = z.strictObject({
  when: z.string().trim().min(1).max(200),
  timeZone: z.string().min(1).max(64).default('UTC'),
  jitterMs: z.int().min(0).max(86_400_000).default(0),
  keepMs: z.int().min(1).nullable().default(null),
});

export const jobInputs = {
  list: z.strictObject({ tenant, problemsOnly: z.boolean().default(false) }),
  history: z.strictObject({
    tenant,
    kind: kind.nullable().default(null),
    /** Selects only runs with a lower id. */
    before: z.int().min(1).nullable().default(null),
    limit: z.int().min(1).max(200).default(20),
  }),
  run: z.strictObject({ kind, tenant: name }),
  schedule: z.strictObject({ kind, tenant, schedule: schedule.nullable() }),
  selection: z.strictObject({ kind: kind.nullable().default(null), tenant }),
};

/** The conditions under which `backup` returns an existing backup instead of taking one. */
export interface BackupReuse {
  /** Reuses any backup completed at or after this time. */
  readonly since: WallMicros;
  /** Reuses a standby site's backup completed after this time. */
  readonly standbySince: WallMicros | null;
}

export interface BackupOutcome {
  readonly backupId: string;
  readonly startLsn: Lsn;
  readonly minimumScn: Scn;
  /** Present if no backup was taken: the site that took the returned one. */
  readonly reusedFrom?: 'this-site' | 'other-site';
}

export interface ArchiveListing {
  readonly dest: string;
  /** The backups, oldest first. */
  readonly backups: readonly {
    readonly backupId: string;
    readonly time: WallMicros;
    readonly site: string;
    readonly fileBytes: number;
    readonly storedBytes: number;
    /** The earliest SCN to which it can be restored. */
    readonly minimumScn: Scn;
    /** False if the archive lacks its log, or a failover discarded that log. */
    readonly restorable: boolean;
  }[];
  /** Older backups that are left out of a very long list. */
  readonly omittedBackups: number;
  /** The restorable ranges, oldest first. An SCN is also a time. */
  readonly ranges: readonly { readonly fromScn: Scn; readonly toScn: Scn }[];
}

export interface RestoreTestOutcome {
  /** Null if the whole log was replayed into an empty database. */
  readonly backupId: string | null;
  readonly restoredScn: Scn;
  readonly databaseBytes: number;
  /** The time from the first archive request until the log was applied. */
  readonly restoreMs: number;
  readonly checkMs: number;
}
