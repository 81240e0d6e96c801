import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { roleEpoch, wallMicros } from '../../../src/base/scalars.ts';
import { TenantHandlers } from '../../../src/ops/tenant-handlers.ts';
import type { TenantHost } from '../../../src/replica/host.ts';
import type { TenantRegistry } from '../../../src/replica/lifecycle/tenant-registry.ts';
import { siteLeaseRetryMs } from '../../../src/replica/limits.ts';
import { SiteLease } from '../../../src/replica/sites/site-lease.ts';
import type { RoleCommand } from '../../../src/role/commands.ts';
import { newOperation, newPrimaryRow, newStandbyRow, type RoleRow } from '../../../src/role/row.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { hostDefaults } from '../../support/host-defaults.ts';

const identity = { tenant: 'orders', incarnation: 'i', site: 'here' };
const standby = newStandbyRow(identity, roleEpoch(1), []);

/** The verbs over one tenant that is led here, and the commands that its role manager is given. */
function planeOver(
  row: RoleRow,
  pull = {},
  ofHost = {},
): {
  readonly plane: TenantHandlers;
  readonly commands: RoleCommand['kind'][];
} {
  const commands: RoleCommand['kind'][] = [];
  const local = { writable: false };
  const view = { row, running: null, writesRefused: null };
  const role = {
    view: () => view,
    openAnyway: () => {},
    command: ({ kind }: RoleCommand) => {
      commands.push(kind);
      view.row = { ...row, role: 'PRIMARY', switchoverStatus: 'NORMAL' };
      local.writable = true;
      return Promise.resolve({ steps: [] });
    },
  };
  const leadership = {
    role,
    local,
    standbyProtection: { awaitedBy: null },
    markOpened: () => Promise.resolve(),
  };
  const waits = { next: () => Promise.resolve() };
  const userTenant = {
    role,
    pull,
    archive: { dest: null },
    leadership,
    lead: () => leadership,
    replica: { leads: true, waits },
  };
  const clock = new ManualClock();
  const host = {
    ...hostDefaults(clock, expect.unreachable),
    ...ofHost,
    dataDirectory: '/unused',
    clock: { now: () => clock.now(), after: (_: number, call: () => void) => call() },
  };
  const registry = { findFailed: () => undefined, get: () => userTenant };
  const options = { host: host as unknown as TenantHost, registry: registry as unknown as TenantRegistry };
  return { plane: new TenantHandlers(options), commands };
}

test.each([
  ['PRIMARY', 'SWITCHING TO STANDBY', 'to-standby', 'S4'],
  ['STANDBY', 'PREPARE SWITCHING TO PRIMARY', 'switchover', 'T1'],
  ['STANDBY', 'FLASHBACK', 'activate', 'F3'],
] as const)(
  'opening a %s that is %s does not go on with its role change',
  async (role, status, kind, step) => {
    const operation = newOperation('o', kind, wallMicros(0));
    const { plane, commands } = planeOver({ ...standby, role, switchoverStatus: status, operation, step });
    await expect(plane.openTenant('orders')).rejects.toMatchObject({
      code: 'OBS_ROLE_OPERATION_UNFINISHED',
      details: { operation: 'o', step },
    });
    expect(commands).toEqual([]);
  },
);

test('an opening that stopped after its decision is finished', async () => {
  const { plane, commands } = planeOver(newPrimaryRow(identity, wallMicros(0)));
  await plane.openTenant('orders');
  expect(commands).toEqual(['resume']);
});

test.each([
  ['a standby', null, 2],
  ['a fenced site that has not counted its loss', { suffix: null }, 0],
])(
  'a new source and RECOVER STANDBY start the pull only where it is safe: %s',
  async (_, fenced, expected) => {
    let starts = 0;
    const pull = { source: null, setSource: () => {}, recoverUntil: () => {}, start: () => (starts += 1) };
    const { plane } = planeOver({ ...standby, fenced }, pull);
    await plane.setLogRestoreSource('orders', '');
    await plane.recoverStandby('orders', { kind: 'unlimited' });
    expect(starts).toBe(expected);
  },
);

test.each([
  ['automatic failover has just been disabled', 'promoted'],
  ['the root service is away', 'OBS_FAILOVER_NO_LEASE'],
  ['the server stops', 'OBS_FAILOVER_NO_LEASE'],
])('a promotion without the lease waits for one renewal: %s', async (event, expected) => {
  const clock = new ManualClock();
  let askRoot = () => Promise.reject(new ObError('OBS_CLUSTER_NO_LEADER'));
  const siteLease = new SiteLease({ clock, askRoot: () => askRoot(), onFatal: expect.unreachable });
  siteLease.require();
  await new Promise(resolve => setImmediate(resolve));
  if (expected === 'promoted') askRoot = async () => ({ grant: null });
  const outcome = planeOver(standby, { archive: null, reportedArchive: null }, { siteLease })
    .plane.switchoverToPrimary('orders', { verify: false })
    .then(
      () => 'promoted',
      ({ code }) => code,
    );
  if (event === 'the server stops') siteLease.stop();
  clock.advance(siteLeaseRetryMs);
  expect(await outcome).toBe(expected);
});
