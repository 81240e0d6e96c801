/** A primary that was sealed when it stopped has been away as any other: a failover may have gone past it. */
import { expect, test } from 'vitest';
import { ObError } from '../../src/base/errors.ts';
import { checkAll, checkAtRest } from '../sim/role/invariants/all.ts';
import { command, freshCommand, primaries, refusalOf, restart, runUntil } from '../sim/role/scenario.ts';
import { type Transport, World } from '../sim/role/world.ts';

function sealed(sites: number, transport: Transport = 'network'): World {
  const world = new World({ sites, transport, check: checkAll });
  command(world, 'A', 'switchover-to-standby');
  return world;
}

/** A dies, that site takes over, and A returns where the two do not hear each other. */
function failOverUnseen(world: World, promoted: string): void {
  world.crash('A');
  command(world, promoted, 'activate');
  world.cut.add(`A>${promoted}`).add(`${promoted}>A`);
  restart(world, 'A');
}

test('it does not roll back beside a standby that was promoted meanwhile', () => {
  const world = sealed(2);
  failOverUnseen(world, 'B');
  const before = world.site('A').row;
  expect(refusalOf(world, command(world, 'A', 'rollback'))).toBe('OBS_ROLE_SEAL_UNCONFIRMED');
  expect(world.site('A').row).toEqual(before);

  // It hears the answer to its own question, and no notice.
  world.cut.clear();
  world.refusals.set('A', new ObError('OBS_ROLE_BUSY', { tenant: 'shop' }));
  expect(refusalOf(world, command(world, 'A', 'rollback'))).toBe('OBS_ROLE_EPOCH_STALE');
  expect(world.site('A').row).toMatchObject({ epoch: 2, sealed: null });
  expect(primaries(world)).toEqual(['B']);
});

test('nor does it resume a rollback that it had begun', () => {
  const world = sealed(2);
  world.command('A', freshCommand(world, 'rollback'));
  runUntil(world, () => world.site('A').row.step === 'R2');
  failOverUnseen(world, 'B');
  expect(refusalOf(world, command(world, 'A', 'resume'))).toBe('OBS_ROLE_SEAL_UNCONFIRMED');
  world.cut.clear();
  restart(world);
  expect(primaries(world)).toEqual(['B']);
  checkAtRest(world);
});

test('nor does it let a third site open on its seal', () => {
  const world = sealed(3);
  failOverUnseen(world, 'C');
  expect(refusalOf(world, command(world, 'B', 'switchover-to-primary'))).toBe('OBS_ROLE_SEAL_UNCONFIRMED');
  expect(primaries(world)).toEqual(['C']);
});

test('nor the site that it was sealed for, and that has not got its answer', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => world.site('A').row.step === 'S6');
  failOverUnseen(world, 'C');
  expect(refusalOf(world, command(world, 'B', 'resume'))).toBe('OBS_ROLE_SEAL_UNCONFIRMED');
  expect(primaries(world)).toEqual(['C']);
});

test('its archive has to answer for standbys that are known there alone', () => {
  const world = sealed(2, 'archive');
  failOverUnseen(world, 'B');
  world.chain.up = false;
  expect(refusalOf(world, command(world, 'A', 'rollback'))).toBe('OBS_ROLE_SEAL_UNCONFIRMED');
  world.chain.up = true;
  expect(refusalOf(world, command(world, 'A', 'rollback'))).toBe('OBS_ROLE_CLAIM_LOST');
});

test.each([
  ['answers', (world: World) => restart(world, 'B')],
  ['is forgotten', (world: World) => world.site('A').followers.clear()],
])('it rolls back once the standby that was silent %s', (_, cure) => {
  const world = sealed(2);
  for (const name of ['A', 'B']) world.crash(name);
  restart(world, 'A');
  command(world, 'A', 'rollback');
  expect(primaries(world)).toEqual([]);
  cure(world);
  command(world, 'A', 'rollback');
  expect(primaries(world)).toEqual(['A']);
});

test('one that has not been away needs the word of nobody', () => {
  const world = sealed(2);
  world.crash('B');
  command(world, 'A', 'rollback');
  expect(primaries(world)).toEqual(['A']);
});

test('a rollback that it had begun is given up when the archive has the epoch of a failover', () => {
  const world = sealed(2, 'archive');
  world.command('A', freshCommand(world, 'rollback'));
  runUntil(world, () => world.site('A').row.step === 'R2');
  failOverUnseen(world, 'B');
  expect(refusalOf(world, command(world, 'A', 'resume'))).toBe('OBS_ROLE_CLAIM_LOST');
  checkAtRest(world);
});

test.each(['O3', 'O4', 'O6', 'O7', 'O8'])(
  'its heir, given up for dead at %s, does not open beside it on coming back',
  step => {
    const world = new World({ sites: 2, transport: 'network', check: checkAll });
    world.command('B', freshCommand(world, 'switchover'));
    runUntil(world, () => world.site('B').row.step === step);
    world.crash('B');
    command(world, 'A', 'activate', true);
    world.cut.add('A>B').add('B>A');
    restart(world, 'B');
    command(world, 'B', 'resume');
    expect(primaries(world)).toEqual(['A']);

    world.cut.clear();
    restart(world);
    command(world, 'B', 'resume');
    expect(primaries(world)).toEqual(['A']);
    checkAtRest(world);
  },
);
