/** Fixed limits of background jobs. */

/** Interval at which an unfinished run is offered to the queue again, in case the queue lost it. */
export const offerAgainMs = 2_000;

/**
 * No scheduled run starts for this long after the scheduler has started, or after the clock has jumped by
 * more than this. Until the next heartbeats, cold tenants look dormant and paired sites look unreachable, so
 * a run would judge its tenant by a wrong status.
 */
export const settleMs = 3_000;

/** How long the scheduler reuses its list of archived tenants, per tenant in it: 5 s with 20,000. */
export const archivedValidMsPerTenant = 0.25;

/** How long the scheduler may block the event loop while it parses the stored schedules. */
export const parseSliceMs = 10;

/** A job is overdue only when it is at least this late, however short its interval. */
export const overdueMsMin = 60_000;
/** A stored time that lies further in the future was written by a wrong clock, and is ignored. */
export const clockSkewMsMax = 3_600_000;

/**
 * The most tenants that scheduled runs process per `paceMs` and `jobs.concurrency` slot. Skipped runs do not
 * count.
 */
export const pacedTenantsPerSlot = 50;
export const paceMs = 60_000;

/** Attempts of a run whose errors are transient. The retries of a scheduled run span about nine minutes. */
export const attemptsMax = { schedule: 10, manual: 3 } as const;
/** The first attempts of a scheduled run, which wake no dormant tenant. */
export const patientAttempts = 3;
export const retryMsFirst = 1_000;
export const retryMsMax = 300_000;

/**
 * Finished runs that the site keeps, in addition to the last run of each job. A large site keeps more,
 * because the built-in schedules give each tenant 3.4 runs a day.
 */
export const historyRunsMin = 10_000;
export const historyRunsPerTenant = 4;
/** How long the history keeps a scheduled run that has not failed, and how often it looks for older ones. */
export const routineRunKeepMs = 30 * 86_400_000;
export const historySweepMs = 86_400_000;
/** Jobs per page of a list, and characters per text of a run. A page must fit in one inter-server message. */
export const jobsPerPage = 100;
export const runTextLengthMax = 400;
/** Base backups in one listing of an archive, for the same reason. */
export const listedBackupsMax = 3_000;

/** Timeout of a call from a worker to the scheduler, and how long the worker looks for it. */
export const workerCallMs = 10_000;

/** The timeout of a Redis request, and the interval for reconnecting and for checking the eviction policy. */
export const redisCallMs = 5_000;
export const redisCheckMs = 1_000;
/** How long a worker's request waits for a job. It must end well within `redisCallMs`. */
export const redisBlockSeconds = 2;
/** A worker's lock on a run. If the worker dies, another takes over the run within twice this time. */
export const redisLockMs = 10_000;

/** Scheduled archive jobs may skip a tenant that has written no log for this long. */
export const idleTenantMs = 3_600_000;
/**
 * The built-in checks of an unchanged tenant repeat after this many weeks, or after more if the site would
 * otherwise check more tenants a week than its budget. A tenant's turn lasts long enough for its job to come
 * due twice. A damaged replica may be repairable only from the archive, and a damaged archive only from a
 * replica. Damage to either must be found before the other is damaged too, so this interval must stay near
 * that at which servers read their cold replicas (`scrubRotationHours`).
 */
export const checkRotationWeeksMin = 4;
export const checkedTenantsPerWeek = 3_500;
export const checkTurnWeeks = 2;
/** A built-in job that keeps failing wakes a cold tenant for at least one in this many runs. */
export const failedRunsPerWakeMax = 8;
/**
 * The backup and the retention of a cold primary are postponed while its standby site is unreachable. They
 * run anyway once that site has acknowledged nothing for this long.
 */
export const putOffMsMax = 14 * 86_400_000;

/**
 * A standby that lags by more than this takes no backup, and cannot tell whether the last one is current. An
 * idle archive shows a lag of up to 40 s.
 */
export const backupLagSecondsMax = 300;
