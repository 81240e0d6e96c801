/** A primary that was sealed when it stopped has been away as any other: a failover may have gone past it. */
import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import type { RoleCommand } from '../../../src/role/commands.ts';
import { checkAll, checkAtRest } from '../../sim/role/invariants/all.ts';
import { integers } from '../../sim/role/random-run.ts';
import {
  command,
  failOverConfirmed,
  freshCommand,
  primaries,
  refusalOf,
  restart,
  runUntil,
} from '../../sim/role/scenario.ts';
import { type Transport, World } from '../../sim/role/world.ts';

function sealed(sites: number, transport: Transport = 'network'): World {
  const world = new World({ sites, transport, check: checkAll });
  command(world, 'A', 'switchover-to-standby');
  return world;
}

/** A dies, that site takes over, and A returns where the two do not hear each other. */
function failOverUnseen(world: World, promoted: string): void {
  world.crash('A');
  failOverConfirmed(world, promoted);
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
  world.cut.add('C>B');
  failOverUnseen(world, 'C');
  expect(refusalOf(world, command(world, 'B', 'resume'))).toBe('OBS_ROLE_SEAL_UNCONFIRMED');
  expect(primaries(world)).toEqual(['C']);
});

test('its archive has to answer for standbys that are known there alone', () => {
  const world = sealed(2, 'archive');
  world.crash('A');
  failOverConfirmed(world, 'B');
  world.cut.add('A>B').add('B>A');
  world.chain.up = false;
  restart(world, 'A');
  expect(refusalOf(world, command(world, 'A', 'rollback'))).toBe('OBS_ROLE_SEAL_UNCONFIRMED');
  world.chain.up = true;
  expect(refusalOf(world, command(world, 'A', 'rollback'))).toBe('OBS_ROLE_CLAIM_LOST');
});

test('without a standby or an archive to ask, only a forced failover opens it', () => {
  const world = sealed(2);
  for (const name of ['A', 'B']) world.crash(name);
  restart(world, 'A');
  world.site('A').followers.clear();
  expect(refusalOf(world, command(world, 'A', 'rollback'))).toBe('OBS_ROLE_ROLLBACK_REFUSED');
  command(world, 'A', 'activate', true);
  expect(primaries(world)).toEqual(['A']);
});

test('it rolls back once the standby that was silent answers', () => {
  const world = sealed(2);
  for (const name of ['A', 'B']) world.crash(name);
  restart(world, 'A');
  command(world, 'A', 'rollback');
  expect(primaries(world)).toEqual([]);
  restart(world, 'B');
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
  'its target, given up for dead at %s, does not open beside it on coming back',
  step => {
    const world = targetDeadAt(step);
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

/** A switchover to B, which dies at that step. */
function targetDeadAt(step: string, sites = 2, transport: Transport = 'network'): World {
  const world = new World({ sites, transport, check: checkAll });
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => world.site('B').row.step === step);
  world.crash('B');
  return world;
}

test.each(['S5', 'S6'])('stopped at %s, it is asked also where the archive decides who opens', step => {
  const world = new World({ sites: 3, transport: 'both', check: checkAll });
  world.site('C').archiveName = null;
  world.command('A', freshCommand(world, 'switchover-to-standby'));
  runUntil(world, () => world.site('A').row.step === step);
  failOverUnseen(world, 'C');
  command(world, 'A', 'resume');
  command(world, 'B', 'switchover-to-primary');
  expect(primaries(world)).toEqual(['C']);
  expect(world.chain.seal === null).toBe(step === 'S5');
});

test('a target that has restarted asks the standbys that follow it', () => {
  const world = targetDeadAt('O4', 3);
  world.site('C').restoreSource = 'B:2882';
  world.site('B').followers.add('C:2882');
  world.cut.add('C>A').add('C>B');
  failOverConfirmed(world, 'C');
  restart(world, 'B');
  expect(refusalOf(world, command(world, 'B', 'resume'))).toBe('OBS_ROLE_SEAL_UNCONFIRMED');
  expect(primaries(world)).toEqual(['C']);
});

test('a target that has restarted, and finds the old primary gone, is sent to a failover', () => {
  const world = targetDeadAt('O4');
  world.crash('A');
  restart(world, 'B');
  expect(refusalOf(world, command(world, 'B', 'resume'))).toBe('OBS_ROLE_GRANT_UNCONFIRMED');
  command(world, 'B', 'activate');
  expect(primaries(world)).toEqual(['B']);
});

test('a forced failover goes above the epoch that a target may have claimed in a silent archive', () => {
  const world = targetDeadAt('O8', 2, 'both');
  world.chain.up = false;
  command(world, 'A', 'activate', true);
  world.chain.up = true;
  restart(world, 'B');
  expect(primaries(world)).toEqual(['A']);
});

test('a forced failover that is rolled back leaves the seal as it was', () => {
  const world = targetDeadAt('O4');
  world.command('A', freshCommand(world, 'activate', true));
  runUntil(world, () => world.site('A').row.step === 'F3');
  world.crash('A');
  restart(world, 'A', 'B');
  command(world, 'A', 'rollback');
  command(world, 'B', 'resume');
  expect(primaries(world)).toEqual(['B']);
  checkAtRest(world);
});

test('a rollback that is refused for a silent site has not cancelled the target', () => {
  const world = targetDeadAt('O4', 3);
  for (const name of ['A', 'C']) world.crash(name);
  restart(world, 'A', 'B');
  expect(refusalOf(world, command(world, 'A', 'rollback'))).toBe('OBS_ROLE_SEAL_UNCONFIRMED');
  restart(world, 'C');
  command(world, 'B', 'resume');
  expect(primaries(world)).toEqual(['B']);
});

test('a failover past a seal whose target never opened certifies that nothing was lost', () => {
  const world = targetDeadAt('O4', 3);
  world.crash('A');
  failOverConfirmed(world, 'C');
  restart(world, 'A', 'B');
  expect(world.site('C').row.certificate?.lostTransactions).toBe(0);
});

test('a check that a rollback has overtaken does not take the new epoch of its own standby for a rival', () => {
  const world = sealed(3);
  const c = world.site('C');
  world.crash('A');
  restart(world, 'A');
  const token = world.command('B', freshCommand(world, 'switchover-to-primary'));
  runUntil(world, () => c.pending.some(({ effect }) => effect.kind === 'peers.followers'));
  // The answer of C is slow.
  const held = c.pending.splice(0);
  command(world, 'A', 'rollback');
  c.pending.push(...held);
  restart(world);
  expect(primaries(world)).toEqual(['A']);
  expect(refusalOf(world, token)).not.toBeNull();
});

test('where the archive decides, a sealed site that is electing a leader is waited for', () => {
  const world = new World({ sites: 3, transport: 'both', check: checkAll });
  const b = world.site('B');
  world.site('C').archiveName = null;
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => b.row.step === 'O4');
  const slow = b.pending.splice(0);
  world.cut.add('C>B');
  failOverUnseen(world, 'C');
  const leaderless = { tenant: 'shop', address: 'A', leader: 'not known' };
  world.refusals.set('A', new ObError('OBS_PEER_NOT_LEADER', leaderless));
  b.pending.push(...slow);
  runUntil(world, () => b.writable || b.pending.some(({ effect }) => effect.kind === 'timer.sleep'));
  world.refusals.clear();
  restart(world);
  expect(primaries(world)).toEqual(['C']);
});

test.each(['before', 'after'])(
  'a rollback from S3 ends when a failover has the archive, begun %s a restart',
  when => {
    const world = new World({ sites: 2, transport: 'archive', check: checkAll });
    const a = world.site('A');
    world.command('A', freshCommand(world, 'switchover-to-standby'));
    runUntil(world, () => a.row.step === 'S3');
    world.crash('A');
    restart(world, 'A');
    failOverConfirmed(world, 'B');
    world.command('A', freshCommand(world, 'rollback'));
    runUntil(world, () => a.row.step === 'R2');
    if (when === 'before') world.crash('A');
    restart(world, 'A');
    command(world, 'A', 'resume');
    expect(a.row).toMatchObject({ role: 'STANDBY', switchoverStatus: 'NORMAL', epoch: 2 });
    checkAtRest(world);
  },
);

/**
 * Writes reach B, `reach` runs, and that site is down with its row of then and its log from before the
 * writes.
 */
function backWithOlderLog(
  name: string,
  reach: (world: World) => void,
  transport: Transport = 'network',
): World {
  const world = new World({ sites: 2, transport });
  const site = world.site(name);
  const copied = site.log.length;
  for (let count = 0; count < 3; count += 1) world.write();
  world.settle();
  reach(world);
  world.crash(name);
  site.truncate(copied);
  return world;
}

const sealA = (world: World): void => void command(world, 'A', 'switchover-to-standby');

function runTo(world: World, name: string, kind: RoleCommand['kind'], step: string): void {
  world.command(name, freshCommand(world, kind));
  runUntil(world, () => world.site(name).row.step === step);
}

function expectAllWritesAt(world: World, name: string): void {
  expect(primaries(world)).toEqual([name]);
  const kept = world.site(name).log.flatMap(entry => (entry.kind === 'write' ? [entry.id] : []));
  expect(kept).toEqual(expect.arrayContaining(world.acknowledged.map(({ id }) => id)));
}

test.each(['network', 'both'] as const)(
  'back with an older log it does not roll back, and its standby still opens on the seal: %s',
  transport => {
    const world = backWithOlderLog('A', sealA, transport);
    restart(world, 'A');
    const before = world.site('A').row;
    expect(refusalOf(world, command(world, 'A', 'rollback'))).toBe('OBS_ROLE_LOG_SHORTER');
    expect(world.site('A').row).toEqual(before);
    command(world, 'B', 'switchover-to-primary');
    expectAllWritesAt(world, 'B');
    expect(world.site('A').log).toEqual(world.site('B').log);
  },
);

test.each([
  ['S4', 'R2', 'network'],
  ['S6', 'R2', 'network'],
  ['S6', 'R2', 'archive'],
  ['S6', 'R4', 'network'],
] as const)(
  'nor does a rollback from %s go on at %s with an older log, and a failover ends it: %s',
  (from, step, transport) => {
    const reach = (world: World): void => {
      runTo(world, 'A', 'switchover-to-standby', from);
      world.crash('A');
      restart(world, 'A');
      runTo(world, 'A', 'rollback', step);
    };
    const world = backWithOlderLog('A', reach, transport);
    restart(world, 'A');
    expect(refusalOf(world, command(world, 'A', 'resume'))).toBe('OBS_ROLE_LOG_SHORTER');
    command(world, 'B', 'activate', true);
    // A lost claim leads back into the first half, which the second resume ends.
    command(world, 'A', 'resume');
    command(world, 'A', 'resume');
    expectAllWritesAt(world, 'B');
    expect(world.site('A').row).toMatchObject({ role: 'STANDBY', switchoverStatus: 'NORMAL' });
  },
);

const targetAt = (step: string) => (world: World) => {
  sealA(world);
  runTo(world, 'B', 'switchover-to-primary', step);
};

test('a target that is back with an older log decides only when it has caught up again', () => {
  const world = backWithOlderLog('B', targetAt('O4'));
  const b = world.site('B');
  world.cut.add('B>A');
  restart(world, 'B');
  expect(refusalOf(world, command(world, 'B', 'resume'))).toBe('OBS_ROLE_LOG_SHORTER');
  expect(b.row.step).toBe('O4');
  world.cut.clear();
  restart(world);
  command(world, 'B', 'resume');
  expectAllWritesAt(world, 'B');
});

test('one that had decided does not open, and the sealed site fails over', () => {
  const world = backWithOlderLog('B', targetAt('O6'));
  restart(world, 'B');
  expect(refusalOf(world, command(world, 'B', 'resume'))).toBe('OBS_ROLE_LOG_SHORTER');
  command(world, 'A', 'activate', true);
  expectAllWritesAt(world, 'A');
});

test.for([
  ['A', sealA, 'B'],
  ['B', targetAt('O4'), 'A'],
] as const)('a forced failover opens an older log at %s if the other site is gone', ([site, step, other]) => {
  const world = backWithOlderLog(site, step);
  world.cut.add(`${site}>${other}`).add(`${other}>${site}`);
  restart(world, site);
  command(world, site, 'activate', true);
  expect(primaries(world)).toEqual([site]);
});

test('tenant open opens the older log of a target that had decided', () => {
  const world = backWithOlderLog('B', targetAt('O6'));
  restart(world, 'B');
  expect(primaries(world)).toEqual([]);
  world.site('B').step({ kind: 'open-anyway' }, world.now);
  command(world, 'B', 'resume');
  expect(primaries(world)).toEqual(['B']);
});

/**
 * B has its grant and has not decided; A comes back with its row from before it gave it. Returns what lets B
 * go on.
 */
function forgetGrant(world: World): () => void {
  const [a, b] = [world.site('A'), world.site('B')];
  const copy = a.row;
  world.command('B', freshCommand(world, 'switchover-to-primary'));
  runUntil(world, () => b.pending.some(({ effect }) => effect.kind === 'peers.expectFollower'));
  const slow = b.pending.splice(0);
  world.crash('A');
  a.row = copy;
  restart(world, 'A');
  return () => b.pending.push(...slow);
}

test.each([
  ['A', 'rollback'],
  ['C', 'switchover-to-primary'],
] as const)('a grant that its row has lost is taken back before site %s opens by %s', (name, kind) => {
  const world = sealed(3);
  const goOn = forgetGrant(world);
  world.site('B').pulling = false;
  command(world, name, kind);
  expect(world.site('B').row.cancelled).toContain('op-1');
  goOn();
  restart(world);
  expect(primaries(world)).toEqual([name]);
  checkAtRest(world);
});

test('a target that opens on such a grant while it is being asked keeps the rollback from opening', () => {
  const world = sealed(2);
  const [a, b] = [world.site('A'), world.site('B')];
  const goOn = forgetGrant(world);
  const token = world.command('A', freshCommand(world, 'rollback'));
  const asksAgain = ({ effect }: (typeof a.pending)[number]): boolean =>
    effect.kind === 'peers.control' && effect.parameters[1].op === 'describe';
  runUntil(world, () => a.pending.some(asksAgain));
  const slow = a.pending.splice(0);
  world.cut.add('B>A');
  goOn();
  runUntil(world, () => b.writable);
  world.cut.clear();
  a.pending.push(...slow);
  restart(world);
  expect(refusalOf(world, token)).not.toBeNull();
  expect(primaries(world)).toEqual(['B']);
});

test('the site that asks a restarted one for the grant is not cancelled for it', () => {
  const world = sealed(3);
  world.crash('A');
  restart(world, 'A');
  command(world, 'B', 'switchover-to-primary');
  expect(primaries(world)).toEqual(['B']);
});

test('of two standbys that ask a restarted site at once, one opens', () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const world = new World({ sites: 3, transport: 'network', check: checkAll, random: integers(seed) });
    sealA(world);
    world.crash('A');
    restart(world, 'A');
    for (const name of ['B', 'C']) world.command(name, freshCommand(world, 'switchover-to-primary'));
    restart(world);
    expect(primaries(world), `seed ${seed}`).toHaveLength(1);
  }
});

test.each(['network', 'both'] as const)(
  'a copy that never knew the target does not roll back: %s',
  transport => {
    const world = new World({ sites: 2, transport });
    const a = world.site('A');
    sealA(world);
    const [row, length] = [a.row, a.log.length];
    command(world, 'B', 'switchover-to-primary');
    world.crash('A');
    Object.assign(a, { row, restoreSource: null });
    a.truncate(length);
    a.followers.clear();
    restart(world, 'A');
    command(world, 'A', 'rollback');
    expect(primaries(world)).toEqual(['B']);
  },
);
