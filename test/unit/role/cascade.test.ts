/**
 * After a switchover the third site still follows the old primary. A failover there must end with one
 * primary.
 */
import { expect, test } from 'vitest';
import { checkAll, checkAtRest } from '../../sim/role/invariants/all.ts';
import { runRandom } from '../../sim/role/random-run.ts';
import { command, freshCommand, primaries, refusalOf, restart, runUntil } from '../../sim/role/scenario.ts';
import { World } from '../../sim/role/world.ts';

function joined(world: World): void {
  world.cut.clear();
  world.wake();
  world.settle();
}

/** `late` does not hear of the switchover to `next`, and fails over beside it; both take writes. */
function twoPrimaries(next: string, late: string): World {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  world.write();
  world.settle();
  world.cut.add(`${late}>A`).add(`A>${late}`);
  world.write();
  command(world, next, 'switchover');
  world.cut.delete(`A>${late}`);
  world.write();
  command(world, late, 'activate');
  expect(primaries(world)).toEqual(['B', 'C']);
  expect(world.sites.map(site => site.row.epoch)).toEqual([2, 2, 2]);
  world.write();
  return world;
}

test('a failover beside a new primary, under its epoch, fences it when the links are back, and counts what it has', () => {
  const world = twoPrimaries('B', 'C');
  joined(world);
  expect(primaries(world)).toEqual(['C']);
  checkAtRest(world);
  const { certificate } = world.site('C').row;
  const lost = world.acknowledged.filter(({ site, id }) => site !== 'C' && id > 1);
  expect(certificate?.lostTransactions).toBe(lost.length);
  expect(world.site('B').row.fenced?.suffix?.transactions).toBe(lost.length);
});

test('a failover that loses the tie against the new primary stops, and knows what it wrote alone', () => {
  const world = twoPrimaries('C', 'B');
  const written = world.acknowledged.filter(({ site }) => site === 'B').length;
  joined(world);
  expect(primaries(world)).toEqual(['C']);
  checkAtRest(world);
  expect(world.site('B').row.fenced?.suffix?.transactions).toBe(written);
});

test('after a switchover the other standbys follow the new primary, as soon as they reach it', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  world.cut.add('C>B');
  command(world, 'B', 'switchover');
  expect(world.site('C').row.primary?.site).toBe('B');
  expect(world.site('C').restoreSource).toBe('A:2882');
  joined(world);
  expect(world.site('C').restoreSource).toBe('B:2882');
  expect(refusalOf(world, command(world, 'C', 'switchover'))).toBeNull();
  expect(primaries(world)).toEqual(['C']);
  expect(world.site('A').restoreSource).toBe('C:2882');
});

test('a standby that follows a primary left behind by a failover takes none of its log, and moves to the new one', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  world.write();
  world.settle();
  for (const name of ['B', 'C']) world.cut.add(`${name}>A`);
  world.write();
  world.settle();
  world.crash('A');
  command(world, 'B', 'activate');
  world.write();
  world.cut.add('C>B');
  world.start('A');
  joined(world);
  const [a, b, c] = [world.site('A'), world.site('B'), world.site('C')];
  expect(a.row.fenced?.suffix?.transactions).toBe(1);
  expect(c.restoreSource).toBe('B:2882');
  expect(c.log).toEqual(b.log);
});

test('a standby that was made to follow a standby goes on doing so', () => {
  const world = new World({ sites: 4, transport: 'network', check: checkAll });
  world.site('D').restoreSource = 'C:2882';
  joined(world);
  command(world, 'B', 'switchover');
  joined(world);
  expect(world.sites.map(site => site.restoreSource)).toEqual(['B:2882', 'A:2882', 'B:2882', 'C:2882']);
  expect(world.site('D').row.primary?.site).toBe('B');
});

test('a standby of a standby is not promoted beside the primary it has heard of, nor does it forget that', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  world.site('C').restoreSource = 'B:2882';
  joined(world);
  expect(world.site('C').row.primary).toEqual({ epoch: 1, site: 'A', address: 'A:2882' });
  world.crash('B');
  world.crash('C');
  world.start('C');
  expect(refusalOf(world, command(world, 'C', 'activate'))).toBe('OBS_ROLE_PRIMARY_ALIVE');
  expect(primaries(world)).toEqual(['A']);

  world.crash('A');
  command(world, 'C', 'activate');
  expect(primaries(world)).toEqual(['C']);
  // The site that it followed stays away: the primary itself is told.
  world.start('A');
  joined(world);
  expect(primaries(world)).toEqual(['C']);
  expect(world.site('C').row.certificate?.lostTransactions).not.toBeNull();
});

test('the random runs in which the third site was promoted beside the new primary end with one', () => {
  for (const seed of [224, 232, 236, 912, 1408, 2348]) runRandom({ seed, failover: true });
});

test('a notice that is sent again still counts what the successor of the old primary wrote', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => world.site('B').row.step === 'O4');
  world.crash('A');
  command(world, 'C', 'activate', true);
  // Neither the answer to the first notice arrives, nor the report of the target.
  world.cut.add('A>C').add('B>C');
  restart(world, 'A');
  expect(world.site('A').row.sealed).toBeNull();
  joined(world);
  const lost = world.acknowledged.filter(({ site }) => site === 'B');
  expect(lost).not.toEqual([]);
  expect(world.site('C').row.certificate?.lostTransactions).toBe(lost.length);
});

test('a standby that restarts before it has reached the new primary moves there all the same, once', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  const c = world.site('C');
  world.cut.add('C>B');
  command(world, 'B', 'switchover');
  world.crash('C');
  world.cut.clear();
  restart(world, 'C');
  expect(c.restoreSource).toBe('B:2882');

  c.restoreSource = 'A:2882';
  world.crash('C');
  restart(world, 'C');
  expect(c.restoreSource).toBe('A:2882');
});

test.each([
  ['B', 'C'],
  ['C', 'B'],
])(
  'the tie between %s, which is sealed by now, and the failover of %s is settled as any other',
  (next, late) => {
    const world = twoPrimaries(next, late);
    command(world, next, 'switchover-to-standby');
    joined(world);
    command(world, next, 'rollback');
    expect(primaries(world)).toEqual(['C']);
    checkAtRest(world);
  },
);

/** The target B decides to open while the notice of a failover at C waits there for that effect. */
function decidedOverNotice(waitsFor: string) {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  const b = world.site('B');
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => b.row.step === 'O4');
  const switchover = b.pending.splice(0);
  world.command('C', freshCommand(world, 'activate', true));
  runUntil(world, () => b.pending.some(({ effect }) => effect.kind === waitsFor));
  const notice = b.pending.splice(0, Infinity, ...switchover);
  world.settle();
  expect(b.row.epoch).toBe(2);
  return { world, b, notice };
}

test('a target that decides while it reads the notice of a failover does not open', () => {
  const { world, b, notice } = decidedOverNotice('local.observe');
  expect(primaries(world)).toEqual(['C']);
  b.pending.push(...notice);
  joined(world);
  checkAtRest(world);
});

test('a target whose decision overtook a notice stores its fence though no other notice comes', () => {
  const { world, b, notice } = decidedOverNotice('store.compareAndSet');
  world.crash('C');
  world.crash('A');
  b.pending.push(...notice);
  joined(world);
  expect(b.row).toMatchObject({ role: 'STANDBY', switchoverStatus: 'NORMAL' });
});
