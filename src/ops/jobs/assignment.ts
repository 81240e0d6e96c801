/** The messages between the scheduler and a worker. Times are wall-clock microseconds. */
import type { BackupReuse, JobError, JobKind, JobOutcome, JobRun } from '../../api/cluster/job-types.ts';
import type { WallMicros } from '../../base/scalars.ts';
import { runTextLengthMax } from './limits.ts';

/** What a worker needs to execute a run. */
export interface Assignment {
  readonly tenant: string;
  readonly kind: JobKind;
  readonly attempt: number;
  readonly keepMs: number | null;
  readonly reuse: BackupReuse;
  /** Absent for a manual run. */
  readonly scheduled?: JobRecord;
}

/** What the scheduler knows of a job. A stored assignment may have only the first two fields. */
export interface JobRecord {
  readonly isBuiltIn: boolean;
  /** Null if the job has never succeeded, or its last run failed. */
  readonly lastSuccessTime: WallMicros | null;
  /** When a run last opened the tenant, only to find that the job does not apply to it. */
  readonly vainTime?: WallMicros | undefined;
  /** The error of this run's previous attempt. */
  readonly attemptError?: JobError | null;
  /** The number of runs that have failed in a row, and the last one's error. */
  readonly failures?: { readonly count: number; readonly error: JobError } | undefined;
  /** The number of tenants at the site. */
  readonly tenants?: number;
}

export interface RunReport {
  readonly outcome: JobOutcome;
  readonly detail: string;
  readonly error: JobError | null;
  /** Another attempt may succeed. */
  readonly isTransient: boolean;
  /** It was skipped only after it had opened the tenant. */
  readonly wasVain?: boolean | undefined;
}

/** A base backup that no job has taken. */
export interface UnscheduledBackup {
  readonly tenant: string;
  /** Absent if it has failed. A root service of 0.8.0 then refuses the report, and records no success. */
  readonly backupId?: string | undefined;
  readonly error?: JobError | null | undefined;
  /** Otherwise the server took it, because the archive had none. */
  readonly isManual: boolean;
  readonly startTime: WallMicros;
  readonly endTime: WallMicros;
}

/** Such a backup as a run in the history. */
export const runOfBackup = (
  { tenant, backupId, error, isManual, startTime, endTime }: UnscheduledBackup,
  worker: string,
): Omit<JobRun, 'id'> => ({
  tenant,
  kind: 'backup',
  trigger: isManual ? 'manual' : 'schedule',
  state: error ? 'failed' : 'succeeded',
  dueTime: startTime,
  queueTime: startTime,
  startTime,
  endTime,
  attempts: 1,
  worker,
  detail: error ? '' : `backup ${backupId}, ${isManual ? 'taken by hand' : 'because the archive had none'}`,
  error: error ? failed(error).error : null,
});

export const succeeded = (detail: string): RunReport => ({
  outcome: 'succeeded',
  detail: detail.slice(0, runTextLengthMax),
  error: null,
  isTransient: false,
});

export const skipped = (detail: string): RunReport => ({ ...succeeded(detail), outcome: 'skipped' });

export const failed = ({ code, message, hint }: JobError, isTransient = false): RunReport => ({
  outcome: 'failed',
  detail: '',
  error: { code, message: message.slice(0, runTextLengthMax), hint: hint.slice(0, runTextLengthMax) },
  isTransient,
});
