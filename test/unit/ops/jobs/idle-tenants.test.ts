import { expect, test } from 'vitest';
import type { JobKind } from '../../../../src/api/cluster/job-types.ts';
import type { TenantInfo } from '../../../../src/api/tenant-types.ts';
import { wallMicros } from '../../../../src/base/scalars.ts';
import { idleReason, isBackupCurrent } from '../../../../src/ops/jobs/idle-tenants.ts';

const dayMs = 86_400_000;
const daysAgo = (days: number) => wallMicros(Math.round((100 - days) * dayMs * 1_000));

/** Times are in days before now. Retention keeps 7 days. */
const idle = { wrote: 40, backedUp: 39, succeeded: 7, isBuiltIn: true, isManual: false, fault: undefined };

test.each<[JobKind, object, boolean]>([
  ['backup', {}, true],
  ['backup', { isBuiltIn: false, succeeded: null }, true],
  ['backup', { isManual: true }, false],
  ['backup', { wrote: 38 }, false],
  ['backup', { wrote: 0.02, backedUp: 0.01 }, false],
  ['backup', { fault: 'needs-backup' }, false],
  ['archive-verify', {}, true],
  ['archive-verify', { isBuiltIn: false }, false],
  ['archive-verify', { succeeded: null }, false],
  ['archive-verify', { succeeded: 28 }, false],
  ['archive-verify', { backedUp: 6 }, false],
  ['retention', { isBuiltIn: false }, true],
  ['retention', { backedUp: 13 }, false],
  ['restore-test', {}, false],
])('%s of an idle tenant with %o is skipped: %s', (kind, differences, isSkipped) => {
  const { wrote, backedUp, succeeded, isBuiltIn, isManual, fault } = { ...idle, ...differences };
  const tenant = {
    role: 'PRIMARY',
    log: { endScn: daysAgo(wrote) },
    archive: { lastBackupTime: daysAgo(backedUp), fault },
  };
  const scheduled = { isBuiltIn, lastSuccessTime: succeeded === null ? null : daysAgo(succeeded) };
  const reason = idleReason(tenant as unknown as TenantInfo, {
    tenant: 'shop',
    kind,
    attempt: 1,
    keepMs: 7 * dayMs,
    reuse: { since: daysAgo(0), standbySince: null },
    ...(isManual ? {} : { scheduled }),
  });
  expect(reason !== null).toBe(isSkipped);
});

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
