import { expect, test, vi } from 'vitest';
import {
  internalRoutes,
  operations,
  runOperation,
  type ServerOperations,
} from '../../../src/api/operations.ts';

/** What released servers send in `node.operate`, as method/arity. */
const released = {
  root: `createTenant/1 dropTenant/2 createStandbyTenant/1 restore/1 tenantJobs/0 addServer/2 removeServer/1
    stopServer/1 startServer/1 alterTenant/2 transferLeader/2 addArbiter/1 replaceArbiter/2
    removeArbiter/1 setParameter/3 arbitrationFacts/0 serverEvents/1`,
  'tenant-leader': `setLogRestoreSource/2 recoverStandby/2 forgetFollower/2 openTenant/1 setLogArchiveDest/2
    setLogArchiveDestState/2 archivelog/1 noarchivelog/1 backup/2 verifyArchive/1 purgeArchive/2
    switchoverToStandby/2 switchoverToPrimary/2 switchover/2 activateStandby/2 resume/1 rollback/1
    lossCertificate/1 checkpoint/1`,
};

const forwarded = [
  ...Object.values(operations).flatMap(({ method, route }) =>
    route.runsAt === 'here' ? [] : [{ method, ...route }],
  ),
  ...Object.entries(internalRoutes).map(([method, route]) => ({ method, ...route })),
];

test.each(Object.entries(released))(
  'released calls to the %s keep their method and arity',
  (place, calls) => {
    const current = forwarded
      .filter(({ runsAt }) => runsAt === place)
      .map(({ method, arity }) => `${method}/${arity}`);
    expect(current).toEqual(expect.arrayContaining(calls.split(/\s+/)));
  },
);

test('each forwarded method has one route', () => {
  expect(new Set(forwarded.map(({ method }) => method)).size).toBe(forwarded.length);
});

test('only changes that are safe to make twice are repeatable', () => {
  const repeatable = Object.values(operations).filter(({ changes, route }) => changes && route.repeatable);
  expect(repeatable.map(({ method }) => method).sort()).toEqual([
    'acceptArchive',
    'balance',
    'checkpoint',
    'createGroup',
    'disableAutoFailover',
    'drill',
    'enableAutoFailover',
    'expireCells',
    'follow',
    'inheritProtection',
    'issueCredential',
    'moveTenant',
    'openSite',
    'pauseJobs',
    'reinstate',
    'restoreTest',
    'resumeJobs',
    'revokeInCopies',
    'scheduleBalance',
    'scheduleJob',
    'setDefaultArchive',
    'setParameter',
    'setProtection',
    'setProtectionPolicy',
    'startServer',
    'stopServer',
    'transferLeader',
  ]);
});

test('a request body becomes positional parameters with defaults, followed by the progress callback', async () => {
  const activateStandby = vi.fn<ServerOperations['activateStandby']>();
  const progress = (): void => {};
  const input = operations.failover.input.parse({ name: 'shop', force: true });
  await runOperation({ activateStandby } as unknown as ServerOperations, 'failover', input, progress);
  expect(activateStandby.mock.calls).toEqual([
    ['shop', { maxLagMs: null, force: true, overrides: [], verify: false }, progress],
  ]);
});
