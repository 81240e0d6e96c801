/**
 * A failover that stopped before its decision: forced after all, rolled back, or resumed when the primary is
 * back.
 */
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import type { RoleCommand } from '../../../src/role/commands.ts';
import { command, freshCommand } from '../../sim/role/scenario.ts';
import { type Transport, World } from '../../sim/role/world.ts';

/**
 * A failover of B that passed its checks and stands before the claim of its epoch; it lacks so many writes of
 * A.
 */
function stoppedAtClaim(transport: Transport, lacking = 0): World {
  const world = new World({ sites: 3, transport });
  world.write();
  world.settle();
  for (let count = 0; count < lacking; count += 1) world.write();
  world.crash('A');
  world.command('B', freshCommand(world, 'activate'));
  while (world.site('B').row.step !== 'F4') world.event();
  return world;
}

function withDeadArchive(): World {
  const world = stoppedAtClaim('both');
  world.chain.up = false;
  world.settle();
  expect(world.site('B').row).toMatchObject({ step: 'F4', operation: { forced: false } });
  return world;
}

const answer = (world: World, kind: RoleCommand['kind'], force = false): string => {
  const outcome = must(world.replies.get(command(world, 'B', kind, force)), 'reply to a command');
  return outcome.kind === 'ok' ? 'ok' : outcome.error.code;
};

const writable = (world: World): string[] => world.primaries().map(site => site.name);

test('a failover that waits for a dead archive goes on without it when it is given again with force', () => {
  const world = withDeadArchive();
  expect(answer(world, 'activate')).toBe('OBS_ARCHIVE_UNAVAILABLE');
  expect(answer(world, 'activate', true)).toBe('ok');
  expect(writable(world)).toEqual(['B']);
  expect(world.site('B').row.certificate).toMatchObject({ forced: true });
});

test('a failover that waits for a dead archive can be rolled back, and the standby follows its primary again', () => {
  const world = withDeadArchive();
  expect(answer(world, 'rollback')).toBe('ok');
  expect(world.site('B').row).toMatchObject({ switchoverStatus: 'NORMAL', operation: null });
  world.chain.up = true;
  world.start('A');
  world.wake();
  world.settle();
  expect(writable(world)).toEqual(['A']);
  world.write();
  world.settle();
  expect(world.site('B').end).toEqual(world.site('A').end);
});

for (const lacking of [0, 2]) {
  test(`a failover whose claim is in the archive has stopped the old primary, ${lacking} writes ahead: it goes on, and not back`, () => {
    const world = stoppedAtClaim('both', lacking);
    world.loseClaim = () => true;
    world.settle();
    world.loseClaim = null;
    world.start('A');
    world.wake();
    world.settle();
    const { row } = world.site('A');
    expect(row).toMatchObject({ role: 'STANDBY', epoch: 2 });
    expect(row.fenced?.suffix?.transactions ?? 0).toBe(lacking);
    expect(answer(world, 'rollback')).toBe('OBS_ROLE_ROLLBACK_REFUSED');
    expect(answer(world, 'resume')).toBe('ok');
    expect(writable(world)).toEqual(['B']);
    expect(world.site('B').row.certificate).toMatchObject({ lostTransactions: lacking });
  });
}

test('a failover given up while its claim could not be looked up is simply run again if that stopped the old primary', () => {
  const world = stoppedAtClaim('both');
  world.loseClaim = () => true;
  world.settle();
  world.loseClaim = null;
  world.chain.up = false;
  expect(answer(world, 'rollback')).toBe('ok');
  world.chain.up = true;
  world.start('A');
  world.wake();
  world.settle();
  expect(writable(world)).toEqual([]);
  expect(answer(world, 'activate')).toBe('ok');
  expect(writable(world)).toEqual(['B']);
  expect(world.site('B').row.certificate).toMatchObject({ forced: false });
});

for (const transport of ['network', 'both'] as const) {
  test(`a primary that returns over ${transport} while a standby is being promoted waits for how that ends`, () => {
    const world = stoppedAtClaim(transport);
    world.crash('B');
    world.start('B');
    world.start('A');
    world.settle();
    expect(writable(world)).toEqual([]);
    expect(answer(world, 'resume')).toBe('OBS_ROLE_PRIMARY_ALIVE');
    expect(answer(world, 'rollback')).toBe('ok');
    world.wake();
    world.settle();
    expect(writable(world)).toEqual(['A']);
  });
}

test('a failover that is resumed does not go past a primary that serves again, unless forced', () => {
  const world = stoppedAtClaim('both');
  world.crash('B');
  world.start('A');
  world.site('A').step({ kind: 'open-anyway' }, world.now);
  world.settle();
  expect(writable(world)).toEqual(['A']);
  world.start('B');
  world.settle();
  expect(answer(world, 'resume')).toBe('OBS_ROLE_PRIMARY_ALIVE');
  expect(writable(world)).toEqual(['A']);
  expect(answer(world, 'activate', true)).toBe('ok');
  expect(writable(world)).toEqual(['B']);
});

test('a failover waits for a log that cannot be truncated yet', () => {
  const outcome = { kind: 'failed', error: new ObError('OBS_LOG_BUSY', { stream: 1 }) } as const;
  const refusals = [{ outcome }, { outcome }];
  const world = new World({
    sites: 2,
    transport: 'network',
    mutant: (_, { kind }) => (kind === 'local.flashback' ? refusals.pop() : undefined),
  });
  world.crash('A');
  command(world, 'B', 'activate');
  expect(refusals).toEqual([]);
  expect(world.site('B').writable).toBe(true);
});
