import { expect, test } from 'vitest';
import { lsn, scn } from '../../../../src/base/scalars.ts';
import {
  gradeArchives,
  gradeClock,
  gradeDescriptors,
  gradeFsync,
  gradeMemory,
  gradeTasks,
  gradePermissions,
  gradeSpace,
} from '../../../../src/server/doctor/grades.ts';
import { tenantInfo } from '../../../support/tenant-info.ts';

const mebibyte = 2 ** 20;

test.each([
  [31, 8192, 'failed'],
  [1023, 64, 'warning'],
  [8191, 8192, 'warning'],
  [1024, 64, 'ok'],
])('%i MiB free with a log limit of %i MiB is %s', (free, limit, grade) => {
  expect(gradeSpace(free * mebibyte, limit * mebibyte).grade).toBe(grade);
});

test.each([
  ['a fast disk', {}, 'ok'],
  ['a slow disk', { perSecond: 199 }, 'warning'],
  ['a write that outlasts the lease', { slowestMs: 1200 }, 'failed'],
  ['tmpfs, however fast', { fileSystem: 0x0102_1994 }, 'failed'],
  ['NFS', { fileSystem: 0x6969 }, 'warning'],
])('fsync: %s', (_what, differences, grade) => {
  expect(gradeFsync({ perSecond: 3000, slowestMs: 2, fileSystem: 0xef53, ...differences }, 1200).grade).toBe(
    grade,
  );
});

test('a clock is ok only if it is known to be synchronized and no log is ahead of it', () => {
  const tenants = [tenantInfo({ name: 'old', syncScn: scn(5) }), tenantInfo({ name: 'shop' })];
  const now = tenants[1].syncScn;
  expect([true, false, null].map(known => gradeClock(known, tenants, now).grade)).toEqual([
    'ok',
    'warning',
    'skipped',
  ]);
  expect(gradeClock(true, tenants, now - 3e6)).toMatchObject({
    grade: 'warning',
    detail: 'the log of shop is 3.0 s ahead of this clock',
  });
});

test('permissions: files of another owner fail; an open key and a check by another user warn', () => {
  const file = (path: string, uid = 900, mode = 0o600) => ({ path, uid, mode });
  const healthy = {
    uid: 900,
    directory: file('/d', 900, 0o700),
    entries: [file('/d/site.json'), file('/d/lost+found', 0)],
    secrets: [file('/key.pem', 0, 0o640)],
  };
  expect(gradePermissions(healthy)).toMatchObject([{ grade: 'ok' }]);
  expect(
    gradePermissions({
      ...healthy,
      uid: 0,
      entries: [file('/d/tenants', 0)],
      secrets: [file('/key.pem', 0, 0o644)],
    }),
  ).toMatchObject([
    { grade: 'warning', detail: expect.stringContaining('runs as user 0') },
    { grade: 'failed', fix: 'Run chown -R 900 /d' },
    { grade: 'warning', fix: 'Run chmod o-rwx /key.pem' },
  ]);
});

test.each([
  [{}, 'ok'],
  [{ comment: 'access denied' }, 'failed'],
  [{ state: 'INTERRUPTED', archivedLsn: null }, 'failed'],
  [{ fault: 'needs-backup' }, 'failed'],
  [{ state: 'PREPARE', archivedLsn: null, comment: 'archives while this site is primary' }, 'skipped'],
])('an archive with %o is %s', (differences, grade) => {
  const archive = { dest: 'file:///a', state: 'DOING', archivedLsn: lsn(1), comment: '', ...differences };
  expect(gradeArchives([tenantInfo({ archive }), tenantInfo()])).toMatchObject([{ grade }]);
});

test.each([
  [60, 128, 'failed'],
  [60, 1_024, 'warning'],
  [60_000, 65_536, 'warning'],
  [60, 65_536, 'ok'],
])('%i of %i descriptors: %s', (used, limit, grade) => {
  expect(gradeDescriptors({ used, limit }, 'the server').grade).toBe(grade);
});

test.each([
  [950, 0, 'failed'],
  [850, 0, 'warning'],
  [200, 5_000, 'warning'],
  [200, 100, 'ok'],
])('%i of 1000 MiB with %i tenants: %s', (used, tenants, grade) => {
  expect(
    gradeMemory({ used: used * mebibyte, limit: 1_000 * mebibyte }, { tenants, workers: 2 }, 'the server')
      .grade,
  ).toBe(grade);
});

test('each worker process needs memory', () => {
  const usage = { used: 200 * mebibyte, limit: 1_000 * mebibyte };
  expect(gradeMemory(usage, { tenants: 0, workers: 16 }, 'the server').grade).toBe('warning');
});

test.each([
  [undefined, 'skipped'],
  [null, 'ok'],
  [{ used: 60, limit: 4_915 }, 'ok'],
  [{ used: 60, limit: 128 }, 'warning'],
  [{ used: 4_910, limit: 4_915 }, 'failed'],
])('processes and threads of %j: %s', (usage, grade) => {
  expect(gradeTasks(usage, 24, 'the server').grade).toBe(grade);
});
