/** A switchover whose old primary's leadership ends while it seals the log. */
import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { command } from '../../../sim/role/scenario.ts';
import { World } from '../../../sim/role/world.ts';

test.for([
  ['local.appendRoleEntry', 'OBS_LOG_TRANSFERRING'],
  ['local.changeMode', 'OBS_LOG_TRANSFERRING'],
  ['local.appendRoleEntry', 'OBS_LOG_LEASE_LOST'],
] as const)('the standby asks again if %s fails with %s', ([call, code]) => {
  const refusals = [{ outcome: { kind: 'failed', error: new ObError(code, { stream: 1 }) } } as const];
  let isSwitching = false;
  const world = new World({
    sites: 2,
    transport: 'network',
    mutant: ({ name }, { kind }) =>
      isSwitching && name === 'A' && kind === call ? refusals.pop() : undefined,
  });
  world.write();
  world.settle();
  isSwitching = true;
  command(world, 'B', 'switchover');
  expect(refusals).toEqual([]);
  expect([world.site('A').writable, world.site('B').writable]).toEqual([false, true]);
});
