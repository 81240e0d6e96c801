import { expect, test } from 'vitest';
import type { JobKind } from '../../../../src/api/cluster/job-types.ts';
import { ObError } from '../../../../src/base/errors.ts';
import { wallMicros } from '../../../../src/base/scalars.ts';
import { executeJob, type JobOperations } from '../../../../src/ops/jobs/job-kinds.ts';

const primary = {
  name: 'shop',
  role: 'PRIMARY',
  roleEpoch: 1,
  logMode: 'ARCHIVELOG',
  failure: null,
  standby: null,
};
const standby = (state: object) => ({
  role: 'STANDBY',
  standby: {
    syncStatus: 'NORMAL',
    source: 'SERVICE=a:1',
    lag: { apply: { bytes: 0, seconds: 0 } },
    ...state,
  },
});

/** An operation that is not given must not be called. */
const execute = (kind: JobKind, info: object, operations: object = {}, keepMs: number | null = null) =>
  executeJob(
    { tenant: () => Promise.resolve({ ...primary, ...info }), ...operations } as unknown as JobOperations,
    {
      tenant: 'shop',
      kind,
      attempt: 1,
      keepMs,
      reuse: { since: wallMicros(0), standbySince: null },
    },
  );

test.each<[JobKind, object, number | null]>([
  ['backup', { logMode: 'NOARCHIVELOG' }, null],
  ['backup', { archive: { state: 'SUSPEND' } }, null],
  ['backup', standby({ syncStatus: 'RESTORE SUSPEND' }), null],
  ['backup', standby({ source: 'SERVICE=a:1 DELAY=600000ms' }), null],
  ['backup', standby({ lag: { apply: { bytes: 9_000, seconds: 7_200 } } }), null],
  ['retention', {}, null],
  ['retention', standby({}), 1_000],
  ['archive-verify', standby({}), null],
  ['verify', standby({ transport: 'network' }), null],
])('%s is skipped for %o with the window %s', async (kind, info, keepMs) => {
  expect(await execute(kind, info, {}, keepMs)).toMatchObject({ outcome: 'skipped' });
});

test('a tenant without a leader is retried, not skipped as one that does not archive', async () => {
  expect(await execute('backup', { roleEpoch: 0, logMode: 'NOARCHIVELOG' })).toMatchObject({
    outcome: 'failed',
    isTransient: true,
  });
});

test.each([
  ['OBS_ARCHIVE_UNAVAILABLE', 'failed', true],
  ['OBS_CLUSTER_OUTCOME_UNKNOWN', 'failed', true],
  ['OBS_ARCHIVE_CORRUPT', 'failed', false],
] as const)('%s is reported as %s', async (code, outcome, isTransient) => {
  const restoreTest = () => Promise.reject(new ObError(code));
  expect(await execute('restore-test', {}, { restoreTest })).toMatchObject({ outcome, isTransient });
});

test('an archive audit with too many problems for one message fails', async () => {
  const what = "the response to 'node.operate' is over 1048576 bytes";
  const verifyArchive = () => Promise.reject(new ObError('OBS_NODE_BAD_REQUEST', { what }));
  expect(await execute('archive-verify', {}, { verifyArchive })).toMatchObject({ outcome: 'failed' });
});

test.each([
  [['equal', 'equal', 'different'], { outcome: 'failed', error: { code: 'OBS_JOB_COPIES_DIFFER' } }],
  [
    ['equal', 'equal', 'not-compared'],
    { outcome: 'succeeded', detail: expect.stringContaining('1 not compared: behind') },
  ],
  [['not-compared'], { outcome: 'skipped' }],
])('content verification with the copies %o', async (states, report) => {
  const copies = states.map(state => ({ state, siteName: 'rome', server: 'a:1', reason: 'behind' }));
  expect(await execute('verify', {}, { verify: () => Promise.resolve({ pages: 9, copies }) })).toMatchObject(
    report,
  );
});

test('a job wakes a dormant tenant', async () => {
  let info = { ...primary, roleEpoch: 0, logMode: 'NOARCHIVELOG', dormant: 'unopened' };
  const operations = {
    tenant: async () => info,
    lossCertificate: async () => {
      info = primary;
    },
    backup: async () => ({ backupId: 'b1' }),
  };
  expect(await execute('backup', {}, operations)).toMatchObject({
    outcome: 'succeeded',
    detail: 'backup b1',
  });
});
