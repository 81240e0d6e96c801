import * as fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import type { JobKind, JobRun, JobSchedule } from '../../../../src/api/cluster/job-types.ts';
import { must } from '../../../../src/base/assert.ts';
import { wallMicros } from '../../../../src/base/scalars.ts';
import { cachedCalendars } from '../../../../src/platform/calendar.ts';
import type { RunReport } from '../../../../src/ops/jobs/assignment.ts';
import { type JobRow, ScheduleCore, siteId } from '../../../../src/ops/jobs/schedule-core.ts';

const [second, minute, hour, day] = [1e6, 60e6, 3_600e6, 86_400e6];
const start = Date.parse('2027-01-01T00:00Z') * 1_000;
const calendarOf = cachedCalendars();
const worker = { node: 'a', address: 'a:1' };
const success: RunReport = { outcome: 'succeeded', detail: '', error: null, isTransient: false };
const failure: RunReport = {
  ...success,
  outcome: 'failed',
  error: { code: 'OBS_X', message: 'm', hint: 'h' },
};
const outage: RunReport = { ...failure, isTransient: true };

/**
 * A core with its stored rows. Tenants have the ids 1, 2, … and archive; only backups are scheduled unless
 * `builtIn` is set.
 */
class Site {
  now = wallMicros(start);
  core!: ScheduleCore;
  archived: Set<number>;
  tenants;
  readonly rows = new Map<string, JobRow>();
  readonly history: JobRun[] = [];
  readonly #concurrency: number;

  constructor({ tenants = 1, concurrency = 2, builtIn = false } = {}) {
    this.#concurrency = concurrency;
    this.tenants = Array.from({ length: tenants }, (_, index) => ({
      id: index + 1,
      name: `t${index + 1}`,
      createTime: 0,
    }));
    this.archived = new Set(this.tenants.map(({ id }) => id));
    this.changeLeader();
    if (!builtIn) for (const { kind } of this.core.defaults()) this.schedule('off', { kind });
  }

  store(): void {
    const { rows, finished, droppedTenants } = this.core.takeChanges();
    for (const row of rows) this.rows.set(`${row.tenantId}/${row.kind}`, structuredClone(row));
    for (const [key, row] of this.rows) if (droppedTenants.includes(row.tenantId)) this.rows.delete(key);
    this.history.push(...finished);
  }

  changeLeader(): void {
    if (this.core !== undefined) this.store();
    const lastRunId = Math.max(0, ...this.history.map(({ id }) => id));
    this.core = new ScheduleCore(
      { rows: [...this.rows.values()], lastRunId, concurrency: this.#concurrency, calendarOf },
      this.now,
    );
    this.core.setTenants(this.tenants, this.now);
  }

  schedule(when: string, options: Partial<JobSchedule> & { kind?: JobKind; tenant?: number } = {}): void {
    const { kind = 'backup', tenant = siteId, ...rest } = options;
    this.core.setSchedule(
      tenant,
      kind,
      { when, timeZone: 'UTC', jitterMs: 0, keepMs: null, ...rest },
      this.now,
    );
  }

  /** Returns the runs that hold a slot. */
  advance(micros: number): readonly number[] {
    this.now = wallMicros(this.now + micros);
    if (this.core.isStepDue(this.now)) this.core.step(this.archived, this.now);
    return this.core.dispatched;
  }

  execute(id: number, report = success): void {
    const assignment = this.core.begin(id, worker, this.now);
    if (assignment !== null) this.core.finish(id, assignment.attempt, report, this.now);
    this.store();
  }

  /** Executes everything that becomes due, looking once a `step`. */
  runFor(micros: number, step: number, report = success): void {
    for (let passed = 0; passed < micros; passed += step)
      for (let ids = this.advance(step); ids.length > 0; ids = this.advance(0))
        for (const id of ids) this.execute(id, report);
  }

  job(kind: JobKind = 'backup', tenant = 1) {
    return must(
      this.core.jobsOf(tenant, this.archived, this.now).find(job => job.kind === kind),
      'the job',
    );
  }

  get dueSeconds(): number[] {
    return this.history.map(({ dueTime }) => (dueTime - start) / second);
  }
}

test('nothing runs on the first day, no archive is purged without a window, and a tenant without an archive is not backed up', () => {
  const site = new Site({ tenants: 2, builtIn: true });
  site.archived.delete(2);
  site.runFor(day - hour, hour);
  expect(site.history).toEqual([]);
  site.runFor(7 * day + hour, hour);
  const counts = Object.entries(Object.groupBy(site.history, ({ tenant, kind }) => `${tenant} ${kind}`));
  expect(Object.fromEntries(counts.map(([key, runs]) => [key, runs?.length]))).toEqual({
    't1 backup': 7,
    't1 expire-cells': 7,
    't1 restore-test': 1,
    't2 expire-cells': 7,
    't1 archive-verify': 1,
    't1 verify': 1,
    't2 verify': 1,
  });
});

test('an idle site of 1,000 tenants stores one row for each kind of job and needs no step until a job is due', () => {
  const site = new Site({ tenants: 1_000, builtIn: true });
  site.advance(0);
  site.store();
  expect(site.rows.size).toBe(8);
  expect(site.core.isStepDue(wallMicros(start + day - 1))).toBe(false);
  expect(site.core.isStepDue(wallMicros(start + day + hour))).toBe(true);
});

test('a backlog is worked off at 100 tenants a minute; skipped and manual runs do not wait for that', () => {
  const site = new Site({ tenants: 250 });
  site.schedule('1d', { kind: 'verify' });
  site.runFor(day, day, { ...success, outcome: 'skipped' });
  expect(site.history.splice(0)).toHaveLength(250);
  site.runFor(day, day);
  expect(site.history.splice(0)).toHaveLength(100);
  expect(site.core.isStepDue(wallMicros(site.now + minute - 1))).toBe(false);
  site.core.run(250, 'backup', site.now);
  site.runFor(second, second);
  expect(site.history.splice(0)).toMatchObject([{ trigger: 'manual' }]);
  site.runFor(2 * minute, second);
  expect(site.history).toHaveLength(150);
});

test('choosing the next run of a backlog examines only a few jobs', () => {
  const { core, archived } = new Site({ tenants: 1_000, builtIn: true });
  const now = wallMicros(start + 2 * day);
  core.step(archived, now);
  const examined = vi.spyOn(archived, 'has');
  for (let run = 0; run < 20; run += 1) {
    const [id] = core.dispatched;
    core.begin(id, worker, now);
    core.finish(id, 1, success, now);
    core.step(archived, now);
    expect(core.dispatched).toHaveLength(2);
  }
  expect(examined.mock.calls.length).toBeLessThanOrEqual(20);
});

test('the weekly verification of many tenants is spread over the week', () => {
  const site = new Site({ tenants: 5_000, builtIn: true });
  const hours = Object.groupBy(site.tenants, ({ id }) =>
    Math.floor((site.job('verify', id).nextTime ?? 0) / hour),
  );
  expect(Math.max(...Object.values(hours).map(tenants => tenants?.length ?? 0))).toBeLessThan(60);
});

test("a tenant's built-in jobs of one interval fall due together", () => {
  const site = new Site({ builtIn: true });
  expect(site.job('backup').nextTime).toBe(site.job('expire-cells').nextTime);
  expect(site.job('verify').nextTime).toBe(site.job('archive-verify').nextTime);
});

test('a worker learns how many runs have failed in a row, across a change of leader', () => {
  const site = new Site();
  site.schedule('1d');
  site.runFor(3 * day, day, failure);
  site.changeLeader();
  const [id = 0] = site.advance(day);
  expect(site.core.begin(id, worker, site.now)?.scheduled?.failures).toEqual({
    count: 3,
    error: failure.error,
  });
});

test('runs that were missed during downtime happen once, and the schedule keeps its phase', () => {
  const site = new Site();
  site.schedule('10s');
  site.runFor(10 * second, second);
  site.now = wallMicros(start + 95 * second);
  site.changeLeader();
  expect(site.job().overdue).toBe(true);
  site.runFor(10 * second, second);
  expect(site.dueSeconds).toEqual([10, 20, 100]);
  expect(site.job().overdue).toBe(false);
});

test("a tenant's schedule overrides the site's until it is removed", () => {
  const site = new Site({ tenants: 2 });
  site.schedule('10s');
  site.schedule('0 9 * * *', { tenant: 2, timeZone: 'Asia/Tokyo' });
  expect(site.job('backup', 1)).toMatchObject({ scheduleSource: 'site', nextTime: start + 10 * second });
  expect(site.job('backup', 2)).toMatchObject({ scheduleSource: 'tenant', nextTime: start + day });
  site.core.setSchedule(2, 'backup', null, site.now);
  expect(site.job('backup', 2)).toMatchObject({ scheduleSource: 'site', nextTime: start + 10 * second });
});

test('setting the same interval again does not postpone the run', () => {
  const site = new Site();
  site.schedule('1h');
  site.advance(50 * minute);
  site.schedule('1h');
  expect(site.job().nextTime).toBe(start + hour);
});

test('jitter spreads the tenants, and each keeps its interval', () => {
  const site = new Site({ tenants: 20 });
  site.schedule('1h', { jitterMs: 1_800_000 });
  site.runFor(2.5 * hour, minute);
  const runs = Object.values(Object.groupBy(site.history, ({ tenant }) => tenant)).map((each = []) =>
    each.map(run => run.dueTime - start),
  );
  expect(runs).toHaveLength(20);
  for (const [first = 0, ...later] of runs) {
    expect(first >= hour && first < 1.5 * hour).toBe(true);
    expect(later).toEqual([first + hour]);
  }
  expect(new Set(runs.map(([first]) => first)).size).toBe(20);
});

test('a manual run goes before the backlog, and a tenant runs one job at a time', () => {
  const site = new Site({ tenants: 4, concurrency: 2 });
  site.schedule('10s');
  const [one = 0, two = 0] = site.advance(10 * second);
  const blocked = site.core.run(1, 'restore-test', site.now);
  const manual = site.core.run(4, 'restore-test', site.now);
  site.execute(two);
  expect(site.advance(0)).toEqual([one, manual.id]);
  site.execute(one);
  expect(site.advance(0)).toEqual([manual.id, blocked.id]);
});

test('retention needs a window', () => {
  const site = new Site();
  const refused = expect.objectContaining({ code: 'OBS_JOB_NO_RETENTION_WINDOW' });
  expect(() => site.schedule('1d', { kind: 'retention' })).toThrow(refused);
  expect(() => site.core.run(1, 'retention', site.now)).toThrow(refused);
  site.schedule('1d', { kind: 'retention', keepMs: 7 });
  const [id = 0] = site.advance(day);
  site.schedule('off', { kind: 'retention' });
  expect(site.core.begin(id, worker, site.now)?.keepMs).toBeNull();
});

test.each([
  ['0 0 30 2 *', {}],
  ['1d', { keepMs: 1 }],
])('an impossible schedule changes nothing: %s %o', (when, options) => {
  const site = new Site();
  expect(() => site.schedule(when, options)).toThrow(
    expect.objectContaining({ code: 'OBS_JOB_SCHEDULE_INVALID' }),
  );
  expect(site.job().schedule.when).toBe('off');
});

test('a paused job runs only on request, and once when it is resumed', () => {
  const site = new Site();
  site.schedule('10s');
  site.core.setPaused(siteId, ['backup'], true);
  site.runFor(30 * second, second);
  site.execute(site.core.run(1, 'backup', site.now).id);
  site.runFor(125 * second, second);
  expect(site.job()).toMatchObject({ paused: true, overdue: false, nextTime: null });
  expect(() => site.core.setPaused(1, ['backup'], false)).toThrow(
    expect.objectContaining({ code: 'OBS_JOB_PAUSED_FOR_SITE' }),
  );
  site.core.setPaused(siteId, ['backup'], false);
  site.runFor(2 * second, second);
  expect(site.history.map(({ trigger }) => trigger)).toEqual(['manual', 'schedule']);
});

test('a run that waits in the queue does not start after a pause', () => {
  const site = new Site();
  site.schedule('10s');
  const [id = 0] = site.advance(10 * second);
  site.core.setPaused(1, ['backup'], true);
  expect(site.core.begin(id, worker, site.now)).toBeNull();
  expect(site.job().lastRun?.state).toBe('skipped');
});

test('a transient error is retried with a backoff, any other fails at once, and a success clears the failure', () => {
  const site = new Site();
  site.schedule('1d');
  site.advance(day);
  site.runFor(10 * minute, second, outage);
  expect(site.history).toMatchObject([
    { state: 'failed', attempts: 10, endTime: start + day + 512 * second },
  ]);
  site.runFor(day, day, failure);
  expect(site.job()).toMatchObject({ failed: true, lastRun: { attempts: 1 }, lastSuccessTime: null });
  site.runFor(day, day);
  expect(site.job()).toMatchObject({ failed: false, lastSuccessTime: site.now });
});

test('a run whose workers keep dying is abandoned', () => {
  const site = new Site();
  const { id } = site.core.run(1, 'backup', site.now);
  site.advance(0);
  expect([1, 2, 3, 4].map(() => site.core.begin(id, worker, site.now)?.attempt)).toEqual([
    1,
    2,
    3,
    undefined,
  ]);
  expect(site.job().lastRun?.error?.code).toBe('OBS_JOB_ABANDONED');
});

test('the failure of a superseded attempt is ignored, and its success counts', () => {
  const site = new Site();
  const { id } = site.core.run(1, 'backup', site.now);
  site.advance(0);
  site.core.begin(id, worker, site.now);
  site.core.begin(id, worker, site.now);
  site.core.finish(id, 1, failure, site.now);
  expect(site.job().activeRun?.state).toBe('running');
  site.core.finish(id, 1, success, site.now);
  expect(site.job().lastRun?.state).toBe('succeeded');
});

test('a run that nobody executes is overdue when the next one is due', () => {
  const site = new Site();
  site.schedule('1h');
  site.advance(hour);
  site.advance(hour);
  expect(site.job().overdue).toBe(false);
  site.advance(second);
  expect(site.job().overdue).toBe(true);
});

test('a dropped tenant frees its slot and its rows', () => {
  const site = new Site();
  site.schedule('10s');
  site.advance(10 * second);
  site.tenants = [];
  site.changeLeader();
  expect(site.advance(0)).toEqual([]);
  site.store();
  expect(site.history).toMatchObject([{ state: 'skipped' }]);
  expect([...site.rows.values()].filter(({ tenantId }) => tenantId !== siteId)).toEqual([]);
});

test('a clock that was a year ahead does not suspend the jobs', () => {
  const site = new Site();
  site.schedule('1h');
  site.runFor(365 * day, 365 * day);
  site.advance(-365 * day);
  site.runFor(3 * hour, minute);
  expect(site.history).toHaveLength(4);
});

test('under any order of events, no occurrence runs twice, the limit holds, and every job catches up', async () => {
  const event = fc.tuple(fc.constantFrom('time', 'begin', 'success', 'outage', 'leader'), fc.nat(30));
  await fc.assert(
    fc.property(fc.array(event, { maxLength: 200, size: 'max' }), events => {
      const site = new Site({ tenants: 4, concurrency: 2 });
      site.schedule('10s', { jitterMs: 15_000 });
      const attempts = new Map<number, number>();
      for (const [what, number] of events) {
        const ids = site.advance(what === 'time' ? number * second : 0);
        expect(ids.length).toBeLessThanOrEqual(2);
        const id = ids[number % 2] ?? 0;
        if (what === 'leader') site.changeLeader();
        else if (what === 'begin') attempts.set(id, site.core.begin(id, worker, site.now)?.attempt ?? 0);
        else if (what !== 'time' && attempts.has(id))
          site.core.finish(id, attempts.get(id) ?? 0, what === 'success' ? success : outage, site.now);
      }
      site.runFor(20 * minute, 10 * minute);
      expect(new Set(site.history.map(({ id }) => id)).size).toBe(site.history.length);
      for (const { id, name } of site.tenants) {
        const runs = site.history.filter(({ tenant }) => tenant === name);
        // Each run is due at the first occurrence after the previous one was queued.
        for (const [index, { dueTime }] of runs.slice(1).entries()) {
          const gap = dueTime - (runs[index]?.queueTime ?? 0);
          expect(gap > 0 && gap <= 10 * second).toBe(true);
        }
        expect(site.job('backup', id).nextTime).toBeGreaterThan(site.now);
      }
    }),
  );
});

test('the configuration sets the window of retention, and a stored schedule overrides it', () => {
  const retentionMs = 86_400_000;
  const now = wallMicros(start);
  const core = new ScheduleCore({ rows: [], lastRunId: 0, concurrency: 1, calendarOf, retentionMs }, now);
  const scheduleOf = (wanted: JobKind) => core.defaults().find(({ kind }) => kind === wanted)?.schedule;
  expect(scheduleOf('retention')).toMatchObject({ when: '1d', keepMs: 86_400_000 });
  expect(scheduleOf('restore-test')).toMatchObject({ when: '7d', keepMs: null });
  core.setSchedule(siteId, 'retention', { when: 'off', timeZone: 'UTC', jitterMs: 0, keepMs: null }, now);
  expect(scheduleOf('retention')).toMatchObject({ when: 'off' });
});
