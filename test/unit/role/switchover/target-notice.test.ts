/**
 * A primary that falls silent in a switchover has a target: a standby that takes no part must not be promoted
 * beside it.
 */
import { expect, test } from 'vitest';
import { ObError } from '../../../../src/base/errors.ts';
import { checkAll, checkAtRest } from '../../../sim/role/invariants/all.ts';
import {
  command,
  failOverConfirmed,
  freshCommand,
  primaries,
  refusalOf,
  restart,
  runUntil,
} from '../../../sim/role/scenario.ts';
import { World } from '../../../sim/role/world.ts';

const network = (sites = 3): World => new World({ sites, transport: 'network', check: checkAll });

/** A switchover to B, in which A dies when B is at that step. */
function primaryDeadAt(
  step: string,
  world = network(),
  kind: 'switchover' | 'switchover-to-primary' = 'switchover',
): World {
  world.command('B', freshCommand(world, kind));
  runUntil(world, () => world.site('B').row.step === step);
  world.crash('A');
  return world;
}

test.each(['O4', 'O6', 'O7', 'O8'])('a third site is refused when the primary died at %s', step => {
  const world = primaryDeadAt(step);
  const refusal = refusalOf(world, command(world, 'C', 'activate'));
  expect(primaries(world)).toEqual(['B']);
  expect(refusal).toBe('OBS_ROLE_HEIR_ALIVE');
  restart(world, 'A');
  command(world, 'B', 'resume');
  checkAtRest(world);
});

test('also where the halves are run by hand, and the third site has restarted since', () => {
  const world = network();
  command(world, 'A', 'switchover-to-standby');
  primaryDeadAt('O6', world, 'switchover-to-primary');
  world.crash('C');
  restart(world, 'C');
  command(world, 'C', 'activate');
  expect(primaries(world)).toEqual(['B']);
});

test('also a standby of a standby that died with the primary', () => {
  const world = network(4);
  world.site('D').restoreSource = 'C:2882';
  world.site('A').followers.delete('D:2882');
  primaryDeadAt('O6', world);
  world.crash('C');
  command(world, 'D', 'activate');
  expect(primaries(world)).toEqual(['B']);
});

test('a second site that tried for the seal does not make the first one forgotten', () => {
  const world = network(4);
  command(world, 'A', 'switchover-to-standby');
  world.command('B', freshCommand(world, 'switchover-to-primary'));
  runUntil(world, () => world.site('B').row.step === 'O3');
  const slow = world.site('B').pending.splice(0);
  world.command('D', freshCommand(world, 'switchover-to-primary'));
  runUntil(world, () => world.site('D').row.step === 'O3');
  world.crash('D');
  world.site('B').pending.push(...slow);
  runUntil(world, () => world.site('B').row.step === 'O6');
  world.crash('A');
  command(world, 'C', 'activate');
  expect(primaries(world)).toEqual(['B']);
});

test('a target that never got its seal is the place to fail over', () => {
  const world = primaryDeadAt('T1');
  expect(refusalOf(world, command(world, 'C', 'activate'))).toBe('OBS_ROLE_HEIR_ALIVE');
  command(world, 'B', 'activate');
  expect(primaries(world)).toEqual(['B']);
});

test('a target that refuses the question is not taken for dead', () => {
  const world = primaryDeadAt('O6');
  world.refusals.set('B', new ObError('OBS_ROLE_BUSY', { tenant: 'shop' }));
  expect(refusalOf(world, command(world, 'C', 'activate'))).toBe('OBS_ROLE_PRIMARY_UNCLEAR');
});

test("a target that is dead too is passed on the operator's word", () => {
  const world = primaryDeadAt('O6');
  world.crash('B');
  failOverConfirmed(world, 'C');
  expect(primaries(world)).toEqual(['C']);
});

test('nor does one that gave its switchover up', () => {
  const world = primaryDeadAt('T1');
  world.settle();
  restart(world, 'A');
  command(world, 'B', 'rollback');
  world.crash('A');
  command(world, 'C', 'activate');
  expect(primaries(world)).toEqual(['C']);
});

test('a standby that can not be told stops no switchover, and the journal names it', () => {
  const world = network();
  world.crash('C');
  command(world, 'B', 'switchover');
  expect(primaries(world)).toEqual(['B']);
  expect(world.site('B').journal.get('op-1/O1')?.detail).toContain('not notified: site C at C:2882');
});

test('of two switchover targets of a dead primary, one fails over when the other has begun to roll back', () => {
  const world = network();
  world.command('C', freshCommand(world, 'switchover'));
  runUntil(world, () => world.site('C').row.step === 'T1');
  world.cut.add('C>A');
  primaryDeadAt('T1', world).settle();
  expect(refusalOf(world, command(world, 'C', 'activate'))).toBe('OBS_ROLE_HEIR_ALIVE');
  command(world, 'B', 'rollback');
  command(world, 'C', 'activate');
  expect(primaries(world)).toEqual(['C']);
});

test('a target that follows a newer primary by now speaks for that one', () => {
  const world = network();
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => world.site('B').row.step === 'O3');
  world.cut.add('C>A');
  world.crash('B');
  restart(world, 'B');
  command(world, 'B', 'rollback');
  command(world, 'C', 'activate');
  expect(primaries(world)).toEqual(['A']);
});

/** The halves are run by hand, and the archive decides; C is not in that archive. */
function sealedInArchive(): World {
  const world = new World({ sites: 3, transport: 'both', check: checkAll });
  world.site('C').archiveName = null;
  command(world, 'A', 'switchover-to-standby');
  return world;
}

test.each(['switchover-to-primary', 'switchover'] as const)(
  'a target that waits for the answer to its notice is not taken for one that gave up: %s',
  kind => {
    const world = sealedInArchive();
    const b = world.site('B');
    world.command('B', freshCommand(world, kind));
    runUntil(world, () => world.site('C').row.heirs !== undefined);
    world.crash('A');
    const slow = b.pending.splice(0);
    expect(refusalOf(world, command(world, 'C', 'activate'))).toBe('OBS_ROLE_HEIR_ALIVE');
    b.pending.push(...slow);
    restart(world);
    expect(primaries(world)).toEqual(['B']);
  },
);

test('a target that died before its notice went out gives it when it is resumed', () => {
  const world = sealedInArchive();
  const b = world.site('B');
  world.command('B', freshCommand(world, 'switchover-to-primary'));
  runUntil(world, () => b.row.operation !== null);
  world.crash('B');
  expect(world.site('C').row.heirs).toBeUndefined();
  restart(world, 'B');
  world.command('B', freshCommand(world, 'resume'));
  runUntil(world, () => b.row.step === 'O6');
  world.crash('A');
  expect(refusalOf(world, command(world, 'C', 'activate'))).toBe('OBS_ROLE_HEIR_ALIVE');
  expect(primaries(world)).toEqual(['B']);
});

test('a target that rolled back before the seal does not block a failover by refusing the login', () => {
  const world = primaryDeadAt('T1');
  world.settle();
  restart(world, 'A');
  command(world, 'B', 'rollback');
  world.crash('A');
  world.refusals.set('B', new ObError('OBS_PEER_ACCESS_DENIED', { user: 'u', tenant: 'shop', address: 'B' }));
  command(world, 'C', 'activate');
  expect(primaries(world)).toEqual(['C']);
});
