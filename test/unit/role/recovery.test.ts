/**
 * Which way a site ends a role change by itself, and when it must not. The `stalls` simulator shows that it
 * ends.
 */
import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { checkAll } from '../../sim/role/invariants/all.ts';
import { command, freshCommand, primaries, refusalOf, restart, runUntil } from '../../sim/role/scenario.ts';
import { World, type WorldOptions } from '../../sim/role/world.ts';

const newWorld = (options: Partial<WorldOptions> = {}): World =>
  new World({ sites: 2, transport: 'network', check: checkAll, recovers: true, ...options });

/** The sites lose each other when one of them reaches the step, and the command gives up. */
function cutAt(step: string, world = newWorld()): World {
  const token = world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => world.sites.some(({ row }) => row.step === step));
  world.cut.add('A>B').add('B>A');
  world.settle();
  expect(refusalOf(world, token)).not.toBeNull();
  return world;
}

function heal(world: World): string[] {
  world.cut.clear();
  restart(world, 'A', 'B');
  restart(world);
  return primaries(world);
}

test.for([
  ['T1', 'A'],
  ['S3', 'B'],
  ['S6', 'B'],
])('a switchover that was cut off at %s ends with %s as primary', ([step, primary]) => {
  const world = cutAt(step);
  expect(heal(world)).toEqual([primary]);
  expect(world.sites.map(({ row }) => row.operation ?? row.sealed)).toEqual([null, null]);
});

test('a switchover waits for a command if recovery is off', () => {
  expect(heal(cutAt('S6', newWorld({ recovers: false })))).toEqual([]);
});

test('a switchover whose target cannot catch up is rolled back', () => {
  const world = cutAt('S3');
  world.stalled.add('B');
  expect(heal(world)).toEqual(['A']);
});

test('a switchover is left as it is while the primary is unreachable, so a failover can replace it', () => {
  const world = cutAt('S6');
  restart(world);
  expect(world.site('B').row.step).toBe('T1');
  command(world, 'B', 'activate');
  expect(primaries(world)).toEqual(['B']);
});

test('a command waits for a recovery instead of being refused', () => {
  const world = cutAt('S6');
  world.cut.clear();
  world.wake();
  runUntil(world, () => world.site('B').row.step === 'O3');
  expect(world.replies.get(command(world, 'B', 'resume'))?.kind).toBe('ok');
});

test('a target does not use its grant once the primary is being forced past its seal', () => {
  const world = newWorld();
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => world.site('A').row.step === 'S3');
  world.stalled.add('B');
  runUntil(world, () => world.site('B').core.view().running === null);
  world.stalled.clear();
  world.command('A', freshCommand(world, 'activate', true));
  runUntil(world, () => world.site('A').row.step === 'F3');
  world.crash('A');
  expect(heal(world)).toEqual([]);
  command(world, 'A', 'resume');
  expect(heal(world)).toEqual(['A']);
});

test.for([
  ['A', 'S4'],
  ['B', 'O4'],
])('a manual half that stopped at site %s, step %s, stays there', ([site, step]) => {
  const world = newWorld();
  world.command('A', freshCommand(world, 'switchover-to-standby'));
  if (site === 'B') {
    world.settle();
    world.command('B', freshCommand(world, 'switchover-to-primary'));
  }
  runUntil(world, () => world.site(site).row.step === step);
  world.crash(site);
  expect(heal(world)).toEqual([]);
  expect(world.site(site).row.step).toBe(step);
});

test.for([false, true])('a decided failover outlasts a failing engine (after a restart: %s)', restarts => {
  let isFailing = false;
  const outcome = { kind: 'failed', error: new ObError('OBS_LOG_BUSY') } as const;
  const world = newWorld({
    mutant: (_, { kind }) => (isFailing && kind === 'local.promote' ? { outcome } : undefined),
  });
  isFailing = true;
  world.crash('A');
  expect(refusalOf(world, command(world, 'B', 'activate'))).toBe('OBS_LOG_BUSY');
  if (restarts) world.crash('B');
  restart(world, 'B');
  isFailing = false;
  restart(world);
  expect(primaries(world)).toEqual(['B']);
});
