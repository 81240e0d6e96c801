/** Rare cases of automatic failover at one tenant. `test/sim/observer` has the rest. */
import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { PrimaryCore } from '../../../src/role/protection/primary-core.ts';
import { protectionOf } from '../../../src/role/protection/record.ts';
import { freshCommand } from '../../sim/role/scenario.ts';
import { World } from '../../sim/role/world.ts';

const standby = { site: 'B', tenant: 'shop' };
const setting = { mode: 'maximum-protection', maxLagMs: null, timeoutMs: 1_000, standby };
const promise = { enrolment: 'one', standby, maxLagMs: 0, epoch: 1, version: 2 };

/** B gets an order whose revocation has ended. The first confirmation gets no answer. */
function withLateOrder() {
  let asked = 0;
  const world = new World({
    sites: 2,
    transport: 'network',
    mutant: (_site, { kind }) => {
      if (kind !== 'lease.confirm') return undefined;
      asked += 1;
      const error = new ObError('OBS_CLUSTER_NO_LEADER', { what: 'sys', why: 'cut off' });
      return { outcome: asked === 1 ? { kind: 'failed', error } : { kind: 'ok', value: false } };
    },
  });
  world.command('B', { kind: 'protection', change: { kind: 'copy', setting, promise } });
  world.settle();
  const enrolment = { id: 'one', others: 'leave', observeOnly: false };
  const token = world.command('B', {
    ...freshCommand(world, 'activate'),
    overrides: ['primary', 'archive'],
    automatic: { enrolment, peer: 'A', generation: 0, waiver: null },
  });
  while (!world.replies.has(token)) world.event();
  expect(world.site('B').row.step).toBe('F2');
  return world;
}

test.for([false, true])('a late order is rolled back without a command (restart: %s)', restarts => {
  const world = withLateOrder();
  if (restarts) world.crash('B');
  world.start('B');
  world.wake();
  world.settle();
  const { row, pulling } = world.site('B');
  expect(row).toMatchObject({ role: 'STANDBY', operation: null });
  expect(pulling).toBe(true);
  expect(protectionOf(row).promise).toEqual(promise);
});

test('during a switchover, the lease ends before a promise does', () => {
  const { row, end } = new World({ sites: 2, transport: 'network' }).site('A');
  const protection = { ...setting, version: 2, degraded: [], lease: { standby, ms: 1_000 }, promise };
  const core = new PrimaryCore(
    { ...row, protection, switchoverStatus: 'PREPARE SWITCHING TO STANDBY' },
    end,
    0,
  );
  expect(core.plan(end, 0, 999, 0)).toBeNull();
  expect(core.plan(end, 0, 1_000, 0)).toMatchObject({ lease: null, promise });
});
