import { expect, test } from 'vitest';
import type { JobKind } from '../../../../src/api/cluster/job-types.ts';
import type { TenantInfo } from '../../../../src/api/tenant-types.ts';
import { wallMicros } from '../../../../src/base/scalars.ts';
import { isBackupCurrent, reportAtRest } from '../../../../src/ops/jobs/idle-tenants.ts';

const dayMs = 86_400_000;
const daysAgo = (days: number) => wallMicros(Math.round((100 - days) * dayMs * 1_000));

const error = { code: 'OBS_ARCHIVE_CORRUPT', message: 'm', hint: 'h' };

/** Times are in days before now. Retention keeps 7 days. */
const idle = {
  name: 'shop',
  now: 0,
  wrote: 40,
  backedUp: 39,
  succeeded: 7 as number | null,
  purgeable: null as number | null | undefined,
  isBuiltIn: true,
  isManual: false,
  cold: true,
  fault: undefined,
  errorCode: undefined,
  followers: [],
  job: {},
};

/** The outcome of a run that leaves the tenant alone, or `runs`. */
function outcomeOf(kind: JobKind, differences: object): string {
  const given = { ...idle, ...differences };
  const { name, now, wrote, backedUp, succeeded, purgeable, isBuiltIn, cold, fault, followers } = given;
  const purgeableFromScn = typeof purgeable === 'number' ? daysAgo(purgeable) : purgeable;
  const archive = { lastBackupTime: daysAgo(backedUp), purgeableFromScn, fault, errorCode: given.errorCode };
  const tenant = {
    name,
    role: 'PRIMARY',
    log: { endScn: daysAgo(wrote) },
    archive,
    cold,
    followers,
    standby: null,
  };
  const scheduled = {
    isBuiltIn,
    lastSuccessTime: succeeded === null ? null : daysAgo(succeeded),
    ...given.job,
  };
  const report = reportAtRest(tenant as unknown as TenantInfo, {
    tenant: name,
    kind,
    attempt: 1,
    keepMs: 7 * dayMs,
    reuse: { since: daysAgo(now), standbySince: null },
    ...(given.isManual ? {} : { scheduled }),
  });
  return report?.outcome ?? 'runs';
}

const silentFor = (days: number) => ({ followers: [{ connected: false, ackedTime: daysAgo(days) }] });
const failedRuns = (count: number) => ({ succeeded: null, job: { failures: { count, error } } });

test.each<[JobKind, object, string]>([
  ['backup', {}, 'skipped'],
  ['backup', { isBuiltIn: false, succeeded: null }, 'skipped'],
  ['backup', { isManual: true }, 'runs'],
  ['backup', { wrote: 38 }, 'runs'],
  ['backup', { wrote: 0.02, backedUp: 0.01 }, 'runs'],
  ['backup', { fault: 'needs-backup', cold: false }, 'runs'],
  ['backup', { fault: 'unavailable', isBuiltIn: false }, 'skipped'],
  ['backup', { wrote: 38, fault: 'unavailable' }, 'skipped'],
  ['backup', { wrote: 38, ...silentFor(13) }, 'skipped'],
  ['backup', { wrote: 38, ...silentFor(15) }, 'runs'],
  ['backup', { wrote: 38, ...silentFor(1), isBuiltIn: false }, 'runs'],
  ['backup', { wrote: 38, ...silentFor(1), cold: false }, 'runs'],
  ['backup', { wrote: 38, job: { attemptError: error } }, 'failed'],
  ['backup', { wrote: 38, job: { attemptError: error }, cold: false }, 'runs'],
  ['backup', { wrote: 38, job: { attemptError: { ...error, code: 'OBS_CLUSTER_NO_LEADER' } } }, 'runs'],
  ['retention', { isBuiltIn: false }, 'skipped'],
  ['retention', { purgeable: 6 }, 'skipped'],
  ['retention', { purgeable: 7 }, 'runs'],
  ['retention', { purgeable: undefined }, 'skipped'],
  ['retention', { purgeable: undefined, backedUp: 13 }, 'runs'],
  ['archive-verify', { isBuiltIn: false }, 'runs'],
  ['archive-verify', { succeeded: null }, 'runs'],
  ['archive-verify', { backedUp: 6 }, 'runs'],
  ['verify', { wrote: 6 }, 'runs'],
  ['verify', { wrote: 6, ...silentFor(15) }, 'skipped'],
  ['restore-test', failedRuns(1), 'runs'],
  ['restore-test', { ...failedRuns(1), ...silentFor(1) }, 'failed'],
  ['expire-cells', {}, 'runs'],
  ['expire-cells', { job: { vainTime: daysAgo(39) } }, 'skipped'],
  ['expire-cells', { job: { vainTime: daysAgo(41) } }, 'runs'],
])('%s of an idle tenant with %o: %s', (kind, differences, outcome) => {
  expect(outcomeOf(kind, differences)).toBe(outcome);
});

test('a job that keeps failing stays failed, and wakes its tenant ever more rarely', () => {
  const outcomes = Array.from({ length: 25 }, (_, at) =>
    outcomeOf('retention', { purgeable: 9, ...failedRuns(at + 1) }),
  );
  expect(outcomes.flatMap((outcome, at) => (outcome === 'failed' ? [] : at + 1))).toEqual([
    1, 2, 4, 8, 16, 24,
  ]);
});

test.each([
  [2_600, 7, 4, 1_400],
  [20_000, null, 6, 7_000],
])(
  '%i unchanged tenants last checked %s days ago all get a turn in %i weeks',
  (tenants, first, weeks, weeklyMax) => {
    const checked = Array.from({ length: tenants }, () => first);
    const counts = Array.from({ length: weeks }, (_, week) => {
      const now = -7 * week;
      const runs = (succeeded: number | null, at: number) =>
        outcomeOf('restore-test', { name: `t${at}`, now, succeeded, job: { tenants } }) === 'runs';
      const due = checked.flatMap((succeeded, at) => (runs(succeeded, at) ? at : []));
      for (const at of due) checked[at] = now;
      return due.length;
    });
    expect(checked).not.toContain(first);
    expect(Math.max(...counts)).toBeLessThanOrEqual(weeklyMax);
  },
);

test.each([
  ['NORMAL', 0, 0, true],
  ['NORMAL', 4_096, 0.5, false],
  ['NORMAL', 0, 7_200, false],
  ['NORMAL', null, null, false],
  ['CHECK NETWORK', 0, 0, false],
])(
  'at a standby in %s that lacks %s bytes and %s s, a later backup is current: %s',
  (syncStatus, bytes, seconds, isCurrent) => {
    const tenant = {
      role: 'STANDBY',
      standby: { syncStatus, lag: { flush: { bytes, seconds } } },
      log: { endScn: daysAgo(40) },
      archive: { lastBackupTime: daysAgo(39) },
    };
    expect(isBackupCurrent(tenant as unknown as TenantInfo)).toBe(isCurrent);
  },
);

test('a full archive puts off every job of a cold tenant but its retention', () => {
  const errorCode = 'OBS_ARCHIVE_FULL';
  const due = { fault: 'unavailable', purgeable: 30, wrote: 20 };
  expect(outcomeOf('retention', { ...due, errorCode })).toBe('runs');
  expect(outcomeOf('backup', { ...due, errorCode })).toBe('skipped');
  expect(outcomeOf('retention', due)).toBe('skipped');
});
