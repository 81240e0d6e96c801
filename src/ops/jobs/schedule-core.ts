/**
 * Decides which jobs run and when. Pure: each input returns the rows that it changed, and the driver stores
 * them before it acts. Times are wall-clock microseconds.
 *
 * A due job becomes a run only when it gets a slot, and the same row records that its occurrences up to then
 * are used. So no occurrence is lost or run twice across a leader change, missed occurrences make one run,
 * and the backlog needs no storage. A job has at most one unfinished run, and a tenant's runs execute one at
 * a time.
 */
import {
  type JobError,
  type JobInfo,
  type JobKind,
  type JobList,
  type JobRun,
  type JobSchedule,
  jobKinds,
} from '../../api/cluster/job-types.ts';
import { backoffMs } from '../../base/backoff.ts';
import { ObError } from '../../base/errors.ts';
import { type WallMicros, wallMicros } from '../../base/scalars.ts';
import type { Calendar } from '../../platform/calendar.ts';
import type { Assignment, RunReport } from './assignment.ts';
import { builtInOf, spreadOf } from './built-in-schedules.ts';
import {
  attemptsMax,
  clockSkewMsMax,
  overdueMsMin,
  paceMs,
  pacedTenantsPerSlot,
  retryMsFirst,
  retryMsMax,
} from './limits.ts';
import { RankedSet } from './ranked-set.ts';

/** The tenant id under which the site's defaults are stored. */
export const siteId = 0;

const never = Number.POSITIVE_INFINITY;

/** The stored state of one kind of job, for a tenant or for the site. */
export interface JobRow {
  readonly tenantId: number;
  readonly kind: JobKind;
  /** Null if the schedule is inherited. */
  readonly schedule: JobSchedule | null;
  /** When the schedule last changed, or the site's scheduler first ran. Intervals count from this time. */
  readonly anchor: number;
  readonly paused: boolean;
  /** Occurrences up to this time are used. */
  readonly since: number;
  readonly activeRun: JobRun | null;
  /** The node that executes the active run. */
  readonly holder: string | null;
  readonly retryTime: number;
  readonly lastRun: JobRun | null;
  readonly lastSuccessTime: WallMicros | null;
  /** See `JobRecord`. A stored row may lack it. */
  readonly vainTime?: WallMicros | undefined;
  /** The runs that have failed in a row, if the last one has. */
  readonly failures?: number;
}

export interface ScheduledTenant {
  readonly id: number;
  readonly name: string;
  readonly createTime: number;
}

/** To be stored in one transaction. */
export interface Changes {
  readonly rows: JobRow[];
  readonly finished: JobRun[];
  /** Work that was done outside the scheduler. It is only listed in the history. */
  readonly unscheduled: JobRun[];
  /** The ids of the runs that only repeat a built-in job's last skipped run. The history omits them. */
  readonly repeated: number[];
  readonly droppedTenants: number[];
}

export interface ScheduleCoreOptions {
  readonly rows: readonly JobRow[];
  readonly lastRunId: number;
  readonly concurrency: number;
  /** The window of the built-in retention schedule, or 0 for none. */
  readonly retentionMs: number;
  readonly calendarOf: (schedule: JobSchedule) => Calendar;
}

interface Job {
  readonly tenant: ScheduledTenant;
  readonly kind: JobKind;
  /** The next occurrence, including jitter. Undefined until it is computed. */
  due: number | undefined;
  /** `step` has nothing to do for the job before this time; 0 after a change. */
  wakeTime: number;
}

const keyOf = (tenantId: number, kind: JobKind): string => `${tenantId}/${kind}`;

export const jobError = ({ code, message, hint }: JobError): JobError => ({ code, message, hint });

export class ScheduleCore {
  readonly #options: ScheduleCoreOptions;
  readonly #rows = new Map<string, JobRow>();
  /** The rows with an unfinished run, by run id. */
  readonly #active = new Map<number, JobRow>();
  /** The jobs by tenant id, in the order of `jobKinds`. */
  readonly #jobs = new Map<number, readonly Job[]>();
  /** The ids of the tenants that have rows. */
  readonly #stored = new Set<number>();
  /** The ids of the tenants that have an unfinished run, or a job whose last run failed. */
  readonly #troubled = new Set<number>();
  /** The runs that hold a slot. */
  readonly #dispatched = new Set<number>();
  /** When a run last worked on each tenant, by tenant id, oldest first. Entries are kept for `paceMs`. */
  readonly #workTimes = new Map<number, number>();
  /**
   * A job is in at most one of these four sets, so that a step looks only at the jobs that have changed or
   * fallen due. They hold the jobs whose `wakeTime` is unknown; those that await it; and those that await a
   * slot, with and without a run.
   */
  readonly #changed = new Set<Job>();
  readonly #sleeping = new RankedSet<Job>();
  readonly #waitingRuns = new RankedSet<Job>();
  readonly #waitingJobs = new RankedSet<Job>();
  #changes: Changes = { rows: [], finished: [], unscheduled: [], repeated: [], droppedTenants: [] };
  #lastRunId: number;
  /** No waiting job can get a slot before this time; 0 after a change. */
  #wakeTime = 0;
  #lastStepTime = 0;

  constructor(options: ScheduleCoreOptions, now: WallMicros) {
    this.#options = options;
    this.#lastRunId = options.lastRunId;
    for (const row of options.rows) {
      this.#remember(row);
      if (row.activeRun?.state === 'running') this.#dispatched.add(row.activeRun.id);
      this.#lastRunId = Math.max(this.#lastRunId, row.activeRun?.id ?? 0, row.lastRun?.id ?? 0);
    }
    for (const kind of jobKinds)
      if (!this.#rows.has(keyOf(siteId, kind))) this.#put({ ...this.#row(siteId, kind), anchor: now });
  }

  /** Returns the changes since the last call. */
  takeChanges(): Changes {
    const changes = this.#changes;
    this.#changes = { rows: [], finished: [], unscheduled: [], repeated: [], droppedTenants: [] };
    return changes;
  }

  /** The runs that belong in the queue. */
  get dispatched(): readonly number[] {
    return [...this.#dispatched];
  }

  get activeRuns(): readonly JobRun[] {
    return [...this.#active.values()].flatMap(({ activeRun }) => activeRun ?? []);
  }

  holderOf(runId: number): string | null {
    return this.#active.get(runId)?.holder ?? null;
  }

  /** False if `step` would do nothing. */
  isStepDue(now: WallMicros): boolean {
    if (now < this.#lastStepTime) return true;
    this.#lastStepTime = now;
    this.#placeChanged(now);
    const isAnyWaiting = Math.min(this.#waitingRuns.lowestRank, this.#waitingJobs.lowestRank) < never;
    return now >= this.#sleeping.lowestRank || (isAnyWaiting && now >= this.#wakeTime);
  }

  setTenants(tenants: readonly ScheduledTenant[], now: WallMicros): void {
    for (const tenant of tenants.filter(({ id }) => !this.#jobs.has(id))) {
      const jobs = jobKinds.map(kind => ({ tenant, kind, due: undefined, wakeTime: 0 }));
      this.#jobs.set(tenant.id, jobs);
      for (const job of jobs) this.#touch(job);
    }
    if (this.#jobs.size > tenants.length) {
      const ids = new Set(tenants.map(({ id }) => id));
      for (const [id, jobs] of this.#jobs) {
        if (ids.has(id)) continue;
        this.#jobs.delete(id);
        for (const job of jobs) this.#withdraw(job);
      }
    }
    for (const id of this.#stored) {
      if (id === siteId || this.#jobs.has(id)) continue;
      for (const kind of jobKinds) {
        this.#end(
          this.#row(id, kind),
          { outcome: 'skipped', detail: 'the tenant was dropped', error: null },
          now,
        );
        this.#rows.delete(keyOf(id, kind));
      }
      this.#stored.delete(id);
      this.#troubled.delete(id);
      this.#changes.droppedTenants.push(id);
    }
    this.#wakeTime = 0;
  }

  /**
   * Assigns free slots to the runs and due jobs that have waited longest. `archived` lists the tenants with
   * an archive destination. No scheduled run starts before `heldUntil`.
   */
  step(archived: ReadonlySet<number>, now: WallMicros, heldUntil = 0): void {
    if (now < this.#lastStepTime) this.#forgetDueTimes();
    this.#lastStepTime = now;
    this.#placeChanged(now);
    while (this.#sleeping.lowestRank <= now) {
      const job = this.#sleeping.take();
      if (!this.#passesUnused(job, archived, now)) this.#awaitSlot(job);
    }
    const pacedUntil = Math.max(heldUntil, this.#pacedUntil(now));
    const busy = new Set(this.dispatched.map(id => this.#active.get(id)?.tenantId));
    const passedOver: Job[] = [];
    const [runs, jobs] = [this.#waitingRuns, this.#waitingJobs];
    while (this.#dispatched.size < this.#options.concurrency) {
      const waiting = pacedUntil > now || runs.lowestRank <= jobs.lowestRank ? runs : jobs;
      if (waiting.lowestRank === never) break;
      const job = waiting.take();
      if (busy.has(job.tenant.id)) passedOver.push(job);
      else if (!this.#passesUnused(job, archived, now)) {
        busy.add(job.tenant.id);
        const { activeRun } = this.#row(job.tenant.id, job.kind);
        this.#dispatched.add((activeRun ?? this.#queue(job, 'schedule', now)).id);
      }
    }
    for (const job of passedOver) this.#awaitSlot(job);
    this.#wakeTime = pacedUntil > now ? pacedUntil : never;
  }

  /** Skips the due occurrence of a tenant that has no archive. True if the job then has nothing to run. */
  #passesUnused(job: Job, archived: ReadonlySet<number>, now: WallMicros): boolean {
    if (applies(job, archived)) return false;
    if (this.#due(job, now) <= now) job.due = this.#after(job, now, now);
    if (this.#row(job.tenant.id, job.kind).activeRun !== null) return false;
    this.#touch(job);
    return true;
  }

  #awaitSlot(job: Job): void {
    const { activeRun: run } = this.#row(job.tenant.id, job.kind);
    if (run === null) this.#waitingJobs.set(job, job.wakeTime);
    else this.#waitingRuns.set(job, run.trigger === 'manual' ? run.id : run.dueTime);
  }

  #placeChanged(now: WallMicros): void {
    for (const job of this.#changed) {
      job.wakeTime = this.#readyTime(job, now);
      if (job.wakeTime < never) this.#sleeping.set(job, job.wakeTime);
    }
    this.#changed.clear();
  }

  #touch(job: Job): void {
    this.#withdraw(job);
    job.wakeTime = 0;
    this.#changed.add(job);
  }

  #withdraw(job: Job): void {
    for (const set of [this.#changed, this.#sleeping, this.#waitingRuns, this.#waitingJobs]) set.delete(job);
  }

  /**
   * When the next scheduled run may start. A database stays open after a run, so a backlog of short runs
   * would otherwise open them all.
   */
  #pacedUntil(now: WallMicros): number {
    for (const [tenantId, time] of this.#workTimes)
      if (time > now || time + paceMs * 1_000 <= now) this.#workTimes.delete(tenantId);
    const [oldest = 0] = this.#workTimes.values();
    return this.#workTimes.size < pacedTenantsPerSlot * this.#options.concurrency
      ? now
      : oldest + paceMs * 1_000;
  }

  /** When the job next wants a slot. */
  #readyTime(job: Job, now: WallMicros): number {
    const { activeRun, retryTime } = this.#row(job.tenant.id, job.kind);
    if (activeRun !== null && this.#dispatched.has(activeRun.id)) return never;
    if (this.#isPaused(job.tenant.id, job.kind) && activeRun?.trigger !== 'manual') return never;
    return activeRun === null ? this.#due(job, now) : trusted(retryTime, now);
  }

  addToHistory(run: Omit<JobRun, 'id'>): void {
    this.#changes.unscheduled.push({ id: ++this.#lastRunId, ...run });
  }

  /** Queues a run, or returns the unfinished one. Throws OBS_JOB_NO_RETENTION_WINDOW. */
  run(tenantId: number, kind: JobKind, now: WallMicros): JobRun {
    const job = this.#job(tenantId, kind);
    if (job === undefined) throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: tenantId });
    if (kind === 'retention' && this.#scheduleOf(tenantId, kind).schedule.keepMs === null)
      throw new ObError('OBS_JOB_NO_RETENTION_WINDOW');
    const row = this.#row(tenantId, kind);
    if (row.activeRun === null) return this.#queue(job, 'manual', now);
    if (row.activeRun.state === 'running') return row.activeRun;
    // The operator waits for it, so a pause or a backoff must not hold it up.
    const activeRun: JobRun = { ...row.activeRun, trigger: 'manual', attempts: 0 };
    this.#put({ ...row, activeRun, retryTime: 0 });
    return activeRun;
  }

  /**
   * Starts an attempt. Null if the run has ended or has no slot. The caller has checked that no other worker
   * executes it.
   */
  begin(
    runId: number,
    worker: { readonly node: string; readonly address: string },
    now: WallMicros,
  ): Assignment | null {
    const row = this.#active.get(runId);
    const run = row?.activeRun ?? null;
    if (row === undefined || run === null || !this.#dispatched.has(runId)) return null;
    const { tenantId, kind } = row;
    if (run.trigger === 'schedule' && this.#isPaused(tenantId, kind)) {
      this.#end(row, { outcome: 'skipped', detail: 'the job was paused', error: null }, now);
      return null;
    }
    if (run.attempts >= attemptsMax[run.trigger]) {
      const error = jobError(new ObError('OBS_JOB_ABANDONED', { attempts: run.attempts }));
      this.#end(row, { outcome: 'failed', detail: '', error }, now);
      return null;
    }
    const attempt = run.attempts + 1;
    const activeRun: JobRun = {
      ...run,
      state: 'running',
      startTime: now,
      attempts: attempt,
      worker: worker.address,
    };
    this.#put({ ...row, activeRun, holder: worker.node });
    const job = this.#job(tenantId, kind);
    const period =
      job === undefined || run.trigger === 'manual' ? never : this.#period(job, run.dueTime, now);
    // With the slack, a run that is queued a little late still accepts the standby's last backup.
    const standbySince =
      period === never ? null : wallMicros(Math.max(0, run.queueTime - period - Math.floor(period / 100)));
    const { schedule, scheduleSource } = this.#scheduleOf(tenantId, kind);
    const reuse = { since: run.queueTime, standbySince };
    const assignment = { tenant: run.tenant, kind, attempt, keepMs: schedule.keepMs, reuse };
    if (run.trigger === 'manual') return assignment;
    const error = row.lastRun?.error ?? null;
    const scheduled = {
      isBuiltIn: scheduleSource === 'built-in',
      lastSuccessTime: error === null ? row.lastSuccessTime : null,
      vainTime: row.vainTime,
      attemptError: run.error,
      failures: error === null ? undefined : { count: row.failures || 1, error },
      tenants: this.#jobs.size,
    };
    return { ...assignment, scheduled };
  }

  /** Ends an attempt. The failure of an attempt that was superseded is ignored. */
  finish(runId: number, attempt: number, report: RunReport, now: WallMicros): void {
    const row = this.#active.get(runId);
    const run = row?.activeRun ?? null;
    if (row === undefined || run === null) return;
    const isCurrent = run.state === 'running' && attempt === run.attempts;
    if (report.outcome === 'failed' && !isCurrent) return;
    if (report.outcome !== 'skipped' || report.wasVain === true) {
      this.#workTimes.delete(row.tenantId);
      this.#workTimes.set(row.tenantId, now);
    }
    if (!report.isTransient || attempt >= attemptsMax[run.trigger]) {
      this.#end(row, report, now);
      return;
    }
    this.#dispatched.delete(runId);
    const retryTime = now + backoffMs(attempt - 1, retryMsFirst, retryMsMax) * 1_000;
    this.#put({
      ...row,
      activeRun: { ...run, state: 'queued', error: report.error },
      holder: null,
      retryTime,
    });
  }

  /** A null schedule is inherited again. Throws OBS_JOB_SCHEDULE_INVALID, OBS_JOB_NO_RETENTION_WINDOW. */
  setSchedule(tenantId: number, kind: JobKind, schedule: JobSchedule | null, now: WallMicros): void {
    if (schedule !== null) this.#check(kind, schedule, now);
    const row = this.#row(tenantId, kind);
    // Configuration management may set the same interval repeatedly, which must not postpone the next run.
    const isSame = row.schedule?.when === schedule?.when && row.schedule?.timeZone === schedule?.timeZone;
    this.#put({ ...row, schedule, anchor: isSame ? row.anchor : now });
    this.#forgetDueTimes(tenantId);
  }

  /** Throws OBS_JOB_PAUSED_FOR_SITE. */
  setPaused(tenantId: number, kinds: readonly JobKind[], paused: boolean): void {
    const held = kinds.find(kind => this.#row(siteId, kind).paused);
    if (!paused && tenantId !== siteId && held !== undefined)
      throw new ObError('OBS_JOB_PAUSED_FOR_SITE', { kind: held });
    for (const kind of kinds) this.#put({ ...this.#row(tenantId, kind), paused });
  }

  defaults(): JobList['defaults'] {
    return jobKinds.map(kind => {
      const { schedule, scheduleSource } = this.#scheduleOf(siteId, kind);
      return { kind, schedule, scheduleSource, paused: this.#isPaused(siteId, kind) };
    });
  }

  /** The jobs that these tenants have paused for themselves. */
  pausedAmong(tenants: readonly { readonly id: number; readonly name: string }[]): JobList['paused'] {
    const paused = jobKinds.flatMap(kind => {
      const [first, ...others] = tenants.filter(({ id }) => this.#rows.get(keyOf(id, kind))?.paused);
      return first === undefined ? [] : { kind, count: 1 + others.length, first: first.name };
    });
    return paused.length === 0 ? undefined : paused;
  }

  /** The jobs that apply to a tenant, or that it has a run or a schedule for. */
  jobsOf(tenantId: number, archived: ReadonlySet<number>, now: WallMicros): JobInfo[] {
    return jobKinds.flatMap(kind => {
      const job = this.#job(tenantId, kind);
      const { activeRun, lastRun, lastSuccessTime, schedule: own } = this.#row(tenantId, kind);
      if (job === undefined || (!applies(job, archived) && (activeRun ?? lastRun ?? own) === null)) return [];
      const { schedule, scheduleSource } = this.#scheduleOf(tenantId, kind);
      const paused = this.#isPaused(tenantId, kind);
      const due = paused || !applies(job, archived) ? never : this.#due(job, now);
      const oldest = Math.min(due, activeRun?.dueTime ?? never);
      const isLate = !paused && now - oldest > overdueMsMin * 1_000;
      return {
        tenant: job.tenant.name,
        kind,
        schedule,
        scheduleSource,
        paused,
        failed: !paused && lastRun?.state === 'failed',
        overdue: isLate && now > oldest + this.#period(job, oldest, now),
        nextTime: due === never ? null : wallMicros(due),
        activeRun,
        lastRun,
        lastSuccessTime,
      };
    });
  }

  /** The failed and overdue jobs of a tenant. Cheap if it has none. */
  problemsOf(tenantId: number, archived: ReadonlySet<number>, now: WallMicros): JobInfo[] {
    const isWaiting = this.#jobs.get(tenantId)?.some(({ wakeTime }) => wakeTime <= now) ?? false;
    if (!isWaiting && !this.#troubled.has(tenantId)) return [];
    return this.jobsOf(tenantId, archived, now).filter(({ failed, overdue }) => failed || overdue);
  }

  resultsOf(tenantId: number, kind: JobKind): Pick<JobRow, 'lastRun' | 'lastSuccessTime'> {
    return this.#rows.get(keyOf(tenantId, kind)) ?? emptyRow;
  }

  #check(kind: JobKind, schedule: JobSchedule, now: WallMicros): void {
    const invalid = (why: string): ObError => new ObError('OBS_JOB_SCHEDULE_INVALID', { why });
    if (kind !== 'retention' && schedule.keepMs !== null)
      throw invalid('only retention has a retention window');
    if (schedule.when === 'off') return;
    if (this.#options.calendarOf(schedule)(now / 1_000, 0) === never)
      throw invalid(`'${schedule.when}' never occurs`);
    if (kind === 'retention' && schedule.keepMs === null) throw new ObError('OBS_JOB_NO_RETENTION_WINDOW');
  }

  #queue(job: Job, trigger: JobRun['trigger'], now: WallMicros): JobRun {
    const row = this.#row(job.tenant.id, job.kind);
    this.#lastRunId += 1;
    const activeRun: JobRun = {
      id: this.#lastRunId,
      tenant: job.tenant.name,
      kind: job.kind,
      trigger,
      state: 'queued',
      dueTime: trigger === 'manual' ? now : wallMicros(this.#due(job, now)),
      queueTime: now,
      startTime: null,
      endTime: null,
      attempts: 0,
      worker: null,
      detail: '',
      error: null,
    };
    this.#put({ ...row, activeRun, retryTime: 0, since: now });
    job.due = undefined;
    return activeRun;
  }

  #end(row: JobRow, report: Omit<RunReport, 'isTransient'>, now: WallMicros): void {
    if (row.activeRun === null) return;
    const { outcome, detail, error } = report;
    const lastRun: JobRun = { ...row.activeRun, state: outcome, endTime: now, detail, error };
    this.#active.delete(lastRun.id);
    this.#dispatched.delete(lastRun.id);
    this.#changes.finished.push(lastRun);
    const isRepeat = outcome === 'skipped' && row.lastRun?.state === outcome && row.lastRun.detail === detail;
    const isBuiltIn = this.#scheduleOf(row.tenantId, row.kind).scheduleSource === 'built-in';
    if (isRepeat && isBuiltIn && lastRun.trigger === 'schedule') this.#changes.repeated.push(lastRun.id);
    const lastSuccessTime = outcome === 'succeeded' ? now : row.lastSuccessTime;
    const vainTime = report.wasVain === true ? now : row.vainTime;
    const failures = outcome === 'failed' ? (row.failures ?? 0) + 1 : 0;
    this.#put({ ...row, activeRun: null, holder: null, lastRun, lastSuccessTime, vainTime, failures });
  }

  #put(row: JobRow): void {
    this.#remember(row);
    this.#changes.rows.push(row);
    this.#wakeTime = 0;
    for (const tenantId of row.tenantId === siteId ? this.#jobs.keys() : [row.tenantId]) {
      const job = this.#job(tenantId, row.kind);
      if (job !== undefined) this.#touch(job);
    }
  }

  #remember(row: JobRow): void {
    const { tenantId, kind, activeRun } = row;
    this.#rows.set(keyOf(tenantId, kind), row);
    this.#stored.add(tenantId);
    if (activeRun !== null) this.#active.set(activeRun.id, row);
    const rows = jobKinds.flatMap(each => this.#rows.get(keyOf(tenantId, each)) ?? []);
    if (rows.some(each => each.activeRun !== null || each.lastRun?.state === 'failed'))
      this.#troubled.add(tenantId);
    else this.#troubled.delete(tenantId);
  }

  #job(tenantId: number, kind: JobKind): Job | undefined {
    return this.#jobs.get(tenantId)?.[jobKinds.indexOf(kind)];
  }

  #row(tenantId: number, kind: JobKind): JobRow {
    return this.#rows.get(keyOf(tenantId, kind)) ?? { ...emptyRow, tenantId, kind };
  }

  #isPaused(tenantId: number, kind: JobKind): boolean {
    return this.#row(siteId, kind).paused || this.#row(tenantId, kind).paused;
  }

  #scheduleOf(
    tenantId: number,
    kind: JobKind,
  ): Pick<JobInfo, 'schedule' | 'scheduleSource'> & { anchor: number } {
    const [own, site] = [this.#row(tenantId, kind), this.#row(siteId, kind)];
    if (tenantId !== siteId && own.schedule !== null)
      return { schedule: own.schedule, scheduleSource: 'tenant', anchor: own.anchor };
    const scheduleSource = site.schedule === null ? 'built-in' : 'site';
    return {
      schedule: site.schedule ?? builtInOf(kind, this.#options.retentionMs),
      scheduleSource,
      anchor: Math.max(own.anchor, site.anchor),
    };
  }

  #due(job: Job, now: WallMicros): number {
    job.due ??= this.#after(job, this.#row(job.tenant.id, job.kind).since, now);
    return job.due;
  }

  /** The job's first occurrence after `time`, with its jitter. */
  #after({ tenant, kind }: Job, time: number, now: WallMicros): number {
    const { schedule, scheduleSource, anchor } = this.#scheduleOf(tenant.id, kind);
    const { jitterMs, leadMs } = spreadOf(tenant.name, kind, schedule, scheduleSource === 'built-in');
    const anchorMs = Math.floor(Math.max(anchor, tenant.createTime) / 1_000);
    const afterMs = Math.floor(trusted(Math.max(time - jitterMs * 1_000, anchorMs * 1_000), now) / 1_000);
    return (this.#options.calendarOf(schedule)(afterMs, anchorMs - leadMs) + jitterMs) * 1_000;
  }

  #period(job: Job, dueTime: number, now: WallMicros): number {
    return this.#after(job, dueTime, now) - dueTime;
  }

  #forgetDueTimes(tenantId: number = siteId): void {
    for (const id of tenantId === siteId ? this.#jobs.keys() : [tenantId])
      for (const job of this.#jobs.get(id) ?? []) {
        job.due = undefined;
        this.#touch(job);
      }
  }
}

const emptyRow = {
  schedule: null,
  anchor: 0,
  paused: false,
  since: 0,
  activeRun: null,
  holder: null,
  retryTime: 0,
  lastRun: null,
  lastSuccessTime: null,
} as const;

const applies = ({ tenant, kind }: Job, archived: ReadonlySet<number>): boolean =>
  ['verify', 'drill', 'reinstate', 'expire-cells'].includes(kind) || archived.has(tenant.id);

/** A clock that once was far ahead must not suspend the jobs until that time comes. */
const trusted = (time: number, now: WallMicros): number => (time > now + clockSkewMsMax * 1_000 ? now : time);
