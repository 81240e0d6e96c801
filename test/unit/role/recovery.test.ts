/**
 * Which way a site ends a role change by itself, and when it must not. The `stalls` simulator shows that it
 * ends.
 */
import { expect, test } from 'vitest';
import { ObError } from '../../../src/base/errors.ts';
import { epochWaiver, Waivers } from '../../../src/role/observer/waivers.ts';
import { initialProtection } from '../../../src/role/protection/record.ts';
import { epochShownBy } from '../../../src/role/switchover/archived-seal.ts';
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

test.for([
  { heldLease: { enrolment: 'one', peer: 'A' }, written: ['B'] },
  { heldLease: null, written: [] },
])(
  'a target that is cut off opens on the archived seal only under the site lease: %j',
  ({ heldLease, written }) => {
    const world = newWorld({ transport: 'both' });
    Object.assign(world.site('B').settings, { heldLease });
    world.write();
    cutAt('S3', world);
    restart(world);
    expect(primaries(world)).toEqual(written);
  },
);

test('a target takes no claim for its grant unless the archived log ends with its seal', () => {
  const world = newWorld({ transport: 'both' });
  const b = world.site('B');
  Object.assign(b.settings, { heldLease: { enrolment: 'one', peer: 'A' } });
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => b.row.step === 'T1');
  world.crash('A');
  world.chain.claim({ epoch: 2, site: 'B', operationId: b.row.operation.id }, b.end);
  world.settle();
  restart(world);
  expect(b.row).toMatchObject({ step: 'T1', epoch: 1 });
  expect(b.pulling).toBe(true);
});

test.for([
  ['its own switchover', { site: 'B', operationId: 'own' }, 0, 1],
  ['a switchover that it has cancelled', { site: 'B', operationId: 'cancelled' }, 0, 1],
  ['its own switchover, with log', { site: 'B', operationId: 'own' }, 1, 2],
  ['another copy', { site: 'B', operationId: 'other' }, 0, 2],
  ['another site', { site: 'C', operationId: 'own' }, 0, 2],
])('the epoch that a standby learns from the claim for %s', ([_what, claim, written, epoch]) => {
  const { row, end: cut } = newWorld().site('B');
  const log = { begin: 0, end: { ...cut, lsn: cut.lsn + written } };
  const head = { ...claim, epoch: 2, openings: [{ epoch: 2, site: claim.site, cut }], log };
  expect(epochShownBy(head, { ...row, operation: { id: 'own' }, cancelled: ['cancelled'] })).toBe(epoch);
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

test.for([
  { mode: 'maximum-availability', written: ['B'] },
  { mode: 'maximum-protection', written: [] },
])(
  'a target that is cut off opens only if it may then acknowledge commits alone: %j',
  ({ mode, written }) => {
    const world = newWorld({ transport: 'both' });
    const b = world.site('B');
    b.row = { ...b.row, protection: { ...initialProtection, mode } };
    restart(world, 'B');
    Object.assign(b.settings, { heldLease: { enrolment: 'one', peer: 'A' } });
    cutAt('S3', world);
    restart(world);
    expect(primaries(world)).toEqual(written);
  },
);

/** A is sealed for B on its promise, and B is down. A third standby has read B's claim in the archive. */
function withReportOfClaim(hasOpenings: boolean) {
  const world = newWorld({ recovers: false, check: undefined });
  const a = world.site('A');
  world.command('B', freshCommand(world, 'switchover'));
  runUntil(world, () => a.row.sealed !== null && a.row.step === null);
  for (const name of ['A', 'B']) world.crash(name);
  a.row = { ...a.row, promisedEpoch: 1, sealed: { ...a.row.sealed, promisedIn: 'one' } };
  world.start('A');
  world.settle();
  const claim = { epoch: 2, site: 'B', cut: a.row.sealed.position };
  const openings = hasOpenings ? [...a.row.openings, claim] : [];
  world.epochSeen(a, { epoch: 2, site: 'C', address: null, certainty: 'opened', openings, isReport: true });
  world.settle();
  return { world, a };
}

test('a report of the epoch that a sealed site has claimed for its target does not block that site', () => {
  const { world, a } = withReportOfClaim(false);
  const token = world.command('A', freshCommand(world, 'activate', true));
  world.wake();
  world.settle();
  expect(refusalOf(world, token)).toBeNull();
  expect(a.row).toMatchObject({ role: 'PRIMARY', epoch: 3 });
});

test("after such a report, the waiver of the target's promise still counts", () => {
  const { a } = withReportOfClaim(true);
  const waiver = epochWaiver(a.row.incarnation, 2, true);
  expect(a.row).toMatchObject({ epoch: 2, sealed: null });
  expect(new Waivers([waiver]).against(a.row)).toEqual(waiver);
});
