/** Standbys that missed a switchover, rollbacks that come too late, and elections during a switchover. */
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { exitCodeOf, exitCodes } from '../../../src/cli/exit-codes.ts';
import { checkAll } from '../../sim/role/invariants/all.ts';
import { command, freshCommand, primaries, refusalOf, restart, runUntil } from '../../sim/role/scenario.ts';
import { World } from '../../sim/role/world.ts';

/** C pulls from A, but A cannot reach C. */
function withUnnotified(): World {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  world.cut.add('A>C');
  world.command('B', freshCommand(world, 'switchover'));
  return world;
}

test.each([
  ['the seal', (world: World) => world.site('B').row.step === 'O4'],
  ['the new epoch', (world: World) => world.site('C').row.epoch === 2],
])('a standby that missed the notice but has seen %s fails over only if forced', (_, isReached) => {
  const world = withUnnotified();
  runUntil(world, () => isReached(world));
  world.crash('A');
  world.settle();
  expect(refusalOf(world, command(world, 'C', 'activate'))).toBe('OBS_ROLE_PRIMARY_UNKNOWN');
  expect(primaries(world)).toEqual(['B']);
  world.crash('B');
  expect(refusalOf(world, command(world, 'C', 'activate', true))).toBeNull();
});

test('a fence names the primary, also when only its standby responds', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  world.write();
  world.crash('A');
  command(world, 'B', 'activate');
  world.site('C').restoreSource = world.site('B').address;
  restart(world);
  world.cut.add('A>B').add('B>A');
  restart(world, 'A');
  expect(world.site('A').row.fenced?.by).toEqual({ epoch: 2, site: 'B', address: 'B:2882' });
});

test.each([
  ['switchover', 'O6', 'local.appendRoleEntry'],
  ['switchover', 'O7', 'local.promote'],
  ['switchover', 'O8', 'peers.control'],
  ['activate', 'F6', 'local.appendRoleEntry'],
  ['activate', 'F7', 'local.promote'],
] as const)('the rollback of %s at %s is refused, and points to resume', (kind, step, failing) => {
  const world = new World({
    sites: 2,
    transport: 'network',
    mutant: (site, effect) =>
      site.row.step === step && effect.kind === failing
        ? { outcome: { kind: 'failed', error: new ObError('OBS_ROLE_BUSY', { tenant: 'shop' }) } }
        : undefined,
  });
  if (kind === 'activate') world.crash('A');
  command(world, 'B', kind);
  const outcome = must(world.replies.get(command(world, 'B', 'rollback')), 'reply');
  const error = must(outcome.kind === 'failed' ? outcome.error : null, 'refusal');
  expect(error.code).toBe('OBS_ROLE_ROLLBACK_REFUSED');
  expect(error.hint).toContain('obstandby resume shop');
  expect(error.details['stoppedAt']).toBeUndefined();
  expect(exitCodeOf(error)).toBe(exitCodes.refused);
});

test('a switchover waits for an election at the primary, whichever request meets it', () => {
  for (let at = 0, isOver = false; !isOver; at += 1) {
    const world = new World({ sites: 2, transport: 'network', check: checkAll });
    const token = world.command('B', freshCommand(world, 'switchover'));
    for (let event = 0; event < at; event += 1) world.event();
    isOver = world.replies.has(token);
    world.elections.set('A', 2);
    restart(world);
    expect(world.replies.get(token)?.kind).toBe('ok');
    expect(world.site('B').row).toMatchObject({ role: 'PRIMARY', operation: null });
  }
});

test('a standby that reads only the archive cannot see a failover that was made without it', () => {
  const world = new World({ sites: 3, transport: 'both' });
  world.site('B').archiveName = null;
  world.site('C').restoreSource = 'archive';
  world.site('A').followers.delete('C:2882');
  world.crash('A');
  command(world, 'B', 'activate');
  command(world, 'C', 'activate');
  restart(world);
  expect(primaries(world)).toEqual(['B', 'C']);
});
