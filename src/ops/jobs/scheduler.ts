/**
 * Drives the schedule core on the leader of the sys tenant, and answers the job operations. It starts and
 * stops with the leadership. Changes are stored before they take effect; after a failed write the state is
 * loaded again.
 *
 * The path of a job:
 * 1. `schedule-core.ts` turns a due job into a stored run.
 * 2. The scheduler offers the run's id to a queue (`queue.ts`) until the run has finished, so a queue may
 *    lose an id or deliver it twice.
 * 3. A worker (`job-service.ts`) asks the scheduler for the run, and calls the same operation as the command
 *    would. That operation runs on the tenant's leader.
 * 4. The worker reports the result, and the scheduler stores it or schedules a retry. A new leader of the sys
 *    tenant continues from the stored rows.
 */
import {
  type CheckAges,
  type JobFilter,
  type JobHistoryFilter,
  type JobKind,
  type JobPage,
  type JobRun,
  type JobSchedule,
  type JobSelection,
  jobKinds,
} from '../../api/cluster/job-types.ts';
import { isSurvivable, ObError } from '../../base/errors.ts';
import { sysTenantId, type WallMicros, wallMicros } from '../../base/scalars.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { sleep } from '../../platform/clock.ts';
import { Periodic } from '../../platform/periodic.ts';
import type { ServicePorts } from '../../platform/service-ports.ts';
import { onTick, tickMs } from '../../platform/tick.ts';
import type { StoredTenant } from '../../sys/sys-store.ts';
import { cachedCalendars } from '../../platform/calendar.ts';
import type { Assignment, RunReport } from './assignment.ts';
import { checkKinds } from './idle-tenants.ts';
import type { JobStore } from './job-store.ts';
import {
  archivedValidMsPerTenant,
  historyRunsMin,
  historyRunsPerTenant,
  jobsPerPage,
  offerAgainMs,
  parseSliceMs,
  settleMs,
} from './limits.ts';
import type { JobQueue } from './queue.ts';
import { jobError, ScheduleCore, siteId } from './schedule-core.ts';

export interface SchedulerOptions extends ServicePorts {
  readonly store: JobStore;
  readonly queue: JobQueue;
  /** The tenants, ordered by id. The same array is returned until something changes. */
  readonly tenants: () => readonly StoredTenant[];
  /** Whether that server still executes the run. False if it does not answer. */
  readonly holds: (node: string, runId: number) => Promise<boolean>;
  /** The schedules of all tenants are not read during a recovery, unless an operation needs them. */
  readonly isRecovering?: () => boolean;
  readonly concurrency: number;
  readonly retentionMs: number;
  readonly onFinished: (run: JobRun) => void;
}

export class Scheduler {
  readonly #options: SchedulerOptions;
  readonly #turns = new SerialQueue();
  #core: ScheduleCore | null = null;
  #seenTenants: readonly StoredTenant[] | null = null;
  #tenants: readonly StoredTenant[] = [];
  #archived: ReadonlySet<number> = new Set();
  #archivedUntil = Number.NEGATIVE_INFINITY;
  /** When each dispatched run is offered next. */
  #offerTimes = new Map<number, number>();
  readonly #ticks: Periodic;
  #loggedCode: string | null = null;
  #isStopped = false;
  /** The wall clock minus the monotonic one, at the last step. */
  #clockOffsetMs = Number.POSITIVE_INFINITY;
  #heldUntil = 0;

  constructor(options: SchedulerOptions) {
    this.#options = options;
    this.#ticks = new Periodic(onTick(options.clock), tickMs, () => this.#step(), options.onFatal).start();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#ticks.stop();
    await this.#options.store.close();
  }

  /** Counts from memory, for metrics. */
  problemCounts(): { readonly failed: number; readonly overdue: number } {
    const now = this.#options.clock.wall();
    const jobs = this.#tenants.flatMap(({ id }) => this.#core?.problemsOf(id, this.#archived, now) ?? []);
    return { failed: jobs.filter(job => job.failed).length, overdue: jobs.filter(job => job.overdue).length };
  }

  async page(filter: JobFilter, after: number): Promise<JobPage> {
    // `status` asks for the problems, and must not wait behind a commit that hangs.
    if (filter.problemsOnly && this.#core !== null) return this.#pageOf(this.#core, filter, after);
    return this.#withCore(async core => {
      if (after === 0) this.#archived = await this.#options.store.archivedTenants();
      return this.#pageOf(core, filter, after);
    });
  }

  #pageOf(core: ScheduleCore, { tenant, problemsOnly }: JobFilter, after: number): JobPage {
    const { clock, queue } = this.#options;
    const now = clock.wall();
    const only = tenant === null ? null : this.#idOf(tenant);
    const jobs = [];
    let next = null;
    for (const { id } of this.#tenants) {
      if (id <= after || (only !== null && id !== only)) continue;
      jobs.push(...core[problemsOnly ? 'problemsOf' : 'jobsOf'](id, this.#archived, now));
      if (jobs.length < jobsPerPage) continue;
      next = id;
      break;
    }
    const problem = queue.problem === null ? null : jobError(queue.problem);
    const page = { queue: { backend: queue.backend, problem }, defaults: core.defaults(), jobs, next };
    if (!problemsOnly || next !== null) return page;
    const restoreTestTimes: Record<number, WallMicros> = {};
    const tenants = this.#tenants.filter(({ id }) => id === (only ?? id));
    for (const { id } of tenants) {
      const time = core.resultsOf(id, 'restore-test').lastSuccessTime;
      if (time !== null) restoreTestTimes[id] = time;
    }
    const paused = core.pausedAmong(tenants);
    return { ...page, restoreTestTimes, checks: checkAges(core, tenants, now), ...(paused && { paused }) };
  }

  /** Unfinished runs included, newest first. */
  history(filter: JobHistoryFilter): Promise<JobRun[]> {
    const { tenant, kind, before, limit } = filter;
    return this.#withCore(async core => {
      // The stored history omits a built-in job's repeated skipped runs, but a client may be waiting for one
      // of them to end. So each job's last run is added from memory.
      const id = this.#tenants.find(({ name }) => name === tenant)?.id;
      const last = id === undefined ? [] : jobKinds.flatMap(each => core.resultsOf(id, each).lastRun ?? []);
      const known = [...core.activeRuns, ...last].filter(
        run =>
          run.tenant === (tenant ?? run.tenant) &&
          run.kind === (kind ?? run.kind) &&
          (before === null || run.id < before),
      );
      const stored = await this.#options.store.history(filter);
      const runs = [...known, ...stored.filter(run => !known.some(each => each.id === run.id))];
      // A dropped tenant still has its history.
      if (runs.length === 0 && tenant !== null && before === null && kind === null) this.#idOf(tenant);
      return runs.sort((one, other) => other.id - one.id).slice(0, limit);
    });
  }

  async run(kind: JobKind, tenant: string): Promise<JobRun> {
    const run = await this.#withCore((core, now) => core.run(this.#idOf(tenant), kind, now));
    this.#ticks.wake();
    return run;
  }

  setSchedule(kind: JobKind, tenant: string | null, schedule: JobSchedule | null): Promise<void> {
    return this.#withCore((core, now) => core.setSchedule(this.#idOf(tenant), kind, schedule, now));
  }

  setPaused({ kind, tenant }: JobSelection, paused: boolean): Promise<void> {
    return this.#withCore(core =>
      core.setPaused(this.#idOf(tenant), kind === null ? jobKinds : [kind], paused),
    );
  }

  /** Null if the worker has nothing to do: the run has ended, or another server executes it. */
  async begin(
    runId: number,
    worker: { readonly node: string; readonly address: string },
  ): Promise<Assignment | null> {
    const holder = await this.#withCore(core => core.holderOf(runId));
    if (holder !== null && holder !== worker.node && (await this.#options.holds(holder, runId))) return null;
    return this.#withCore((core, now) =>
      core.holderOf(runId) === holder ? core.begin(runId, worker, now) : null,
    );
  }

  async finish(runId: number, attempt: number, report: RunReport): Promise<void> {
    await this.#withCore((core, now) => core.finish(runId, attempt, report, now));
    // The freed slot is used at once, or a backlog of short jobs would advance by one slot per tick.
    this.#step().catch(this.#options.onFatal);
  }

  /** Lists work that was done outside the scheduler. It changes no job's state. */
  addToHistory(run: Omit<JobRun, 'id'>): Promise<void> {
    return this.#withCore(core => core.addToHistory(run));
  }

  #idOf(name: string | null): number {
    const id = name === null ? siteId : this.#tenants.find(tenant => tenant.name === name)?.id;
    if (id === undefined) throw new ObError('OBS_SERVER_NO_SUCH_TENANT', { tenant: name });
    return id;
  }

  async #step(): Promise<void> {
    const { store, logger, clock, isRecovering } = this.#options;
    if (this.#core === null && isRecovering?.() === true) return;
    try {
      const dispatched = await this.#withCore(async (core, now) => {
        const offsetMs = now / 1_000 - clock.now();
        if (Math.abs(offsetMs - this.#clockOffsetMs) > settleMs) this.#heldUntil = now + settleMs * 1_000;
        this.#clockOffsetMs = offsetMs;
        if (core.isStepDue(now)) {
          if (clock.now() >= this.#archivedUntil) {
            this.#archived = await store.archivedTenants();
            this.#archivedUntil = clock.now() + this.#archived.size * archivedValidMsPerTenant;
          }
          core.step(this.#archived, now, this.#heldUntil);
        }
        return core.dispatched;
      });
      this.#loggedCode = null;
      this.#offer(dispatched);
    } catch (error) {
      if (!isSurvivable(error)) throw error;
      if (!this.#isStopped && error.code !== this.#loggedCode)
        logger.warn(
          { code: error.code, error: error.message },
          'the job scheduler cannot use the sys tenant; retrying',
        );
      this.#loggedCode = error.code;
    }
  }

  #offer(runIds: readonly number[]): void {
    const { clock, queue } = this.#options;
    const known = this.#offerTimes;
    this.#offerTimes = new Map();
    for (const id of this.#isStopped ? [] : runIds) {
      const time = known.get(id) ?? 0;
      const isDue = time <= clock.now();
      this.#offerTimes.set(id, isDue ? clock.now() + offerAgainMs : time);
      if (isDue) void queue.offer(id);
    }
  }

  /** Runs `work` on the current state, and resolves when what it changed is committed. */
  #withCore<Value>(work: (core: ScheduleCore, now: WallMicros) => Value | Promise<Value>): Promise<Value> {
    return this.#turns.run(async () => {
      const core = this.#core ?? (await this.#load());
      const now = this.#options.clock.wall();
      const tenants = this.#options.tenants();
      if (tenants !== this.#seenTenants) {
        this.#seenTenants = tenants;
        this.#tenants = tenants.filter(({ id, status }) => id !== sysTenantId && status === 'NORMAL');
        core.setTenants(this.#tenants, now);
      }
      try {
        return await work(core, now);
      } finally {
        await this.#save(core);
      }
    });
  }

  async #load(): Promise<ScheduleCore> {
    const { store, concurrency, retentionMs, clock } = this.#options;
    const stored = await store.load();
    const calendarOf = cachedCalendars();
    // A thousand different cron expressions would hold up commits and lease renewals for half a second.
    let sliceEnd = clock.now() + parseSliceMs;
    for (const { schedule } of stored.rows) {
      if (schedule !== null) calendarOf(schedule);
      if (clock.now() < sliceEnd) continue;
      await sleep(clock, 0);
      sliceEnd = clock.now() + parseSliceMs;
    }
    this.#core = new ScheduleCore({ ...stored, concurrency, retentionMs, calendarOf }, clock.wall());
    this.#seenTenants = null;
    return this.#core;
  }

  async #save(core: ScheduleCore): Promise<void> {
    const changes = core.takeChanges();
    try {
      await this.#options.store.save(
        changes,
        Math.max(historyRunsMin, historyRunsPerTenant * this.#tenants.length),
      );
    } catch (error) {
      this.#core = null;
      throw error;
    }
    for (const run of changes.finished) this.#options.onFinished(run);
  }
}

function checkAges(core: ScheduleCore, tenants: readonly StoredTenant[], now: WallMicros): CheckAges {
  let oldest: CheckAges['oldest'] = null;
  let unchecked = 0;
  for (const { id, name } of tenants) {
    const time = wallMicros(
      Math.max(...checkKinds.map(kind => core.resultsOf(id, kind).lastSuccessTime ?? 0)),
    );
    if (time === 0) unchecked += 1;
    else if (oldest === null || time < oldest.time)
      oldest = { tenant: name, time, ageSeconds: Math.max(0, Math.floor((now - time) / 1e6)) };
  }
  return { oldest, unchecked };
}
