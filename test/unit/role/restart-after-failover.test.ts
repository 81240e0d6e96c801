/**
 * The restart check of a site that was killed during or after its failover, and of a data directory older
 * than its archive.
 */
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { restartStep } from '../../../src/replica/leader/restart-step.ts';
import { checkAll } from '../../sim/role/invariants/all.ts';
import { command, freshCommand, primaries, refusalOf, restart, runUntil } from '../../sim/role/scenario.ts';
import { type Transport, World } from '../../sim/role/world.ts';

/** A was primary, so it lists the other sites. It switched over to B, which is now lost with them. */
function formerPrimary(sites: number, transport: Transport): World {
  const world = new World({ sites, transport, check: checkAll });
  command(world, 'B', 'switchover');
  for (const { name } of world.sites.slice(1)) world.crash(name);
  return world;
}

function killAfterDecision(world: World): void {
  world.command('A', freshCommand(world, 'activate'));
  runUntil(world, () => world.site('A').row.step === 'F6');
  world.crash('A');
}

const refusalAt = (world: World) => must(world.site('A').core?.view().writesRefused ?? null, 'a refusal');
const stepAt = (world: World) => restartStep('shop', world.site('A').row, refusalAt(world));

test.each([
  [2, 'network'],
  [2, 'both'],
  [3, 'network'],
] as const)(
  'a failover killed at any effect is finished by the same command (%i sites, %s)',
  (sites, transport) => {
    const killedAt = new Set<string>();
    for (let at = 1; ; at += 1) {
      const world = formerPrimary(sites, transport);
      world.crashPlan = { site: 'A', at: (world.performed.get('A') ?? 0) + at, when: 'after' };
      const first = command(world, 'A', 'activate');
      if (world.replies.has(first)) break;
      const { step, role } = world.site('A').row;
      killedAt.add(step ?? role);
      // Once the failover is complete, a third site that may have been promoted is waited for as after any
      // restart.
      if (sites === 3 && role === 'PRIMARY') continue;
      restart(world, 'A');
      const again = command(world, 'A', 'activate');
      expect(world.replies.get(again)?.kind, `killed at ${world.crashedAt}`).toBe('ok');
      expect(primaries(world), `killed at ${world.crashedAt}`).toEqual(['A']);
    }
    expect([...killedAt]).toEqual(['STANDBY', 'F2', 'F3', 'F4', 'F6', 'F7', 'PRIMARY']);
  },
);

test('the old primary is waited for again once it has acknowledged the failover', () => {
  const world = formerPrimary(2, 'network');
  command(world, 'A', 'activate');
  world.crash('A');
  restart(world, 'A');
  expect(primaries(world)).toEqual(['A']);

  restart(world, 'B');
  world.crash('A');
  command(world, 'B', 'activate');
  world.crash('B');
  restart(world, 'A');
  expect(primaries(world)).toEqual([]);
  expect(stepAt(world)).toContain('obstandby standby forget shop --site B.');
});

test('an interrupted failover does not pass an unreachable third site without the operator', () => {
  const world = formerPrimary(3, 'network');
  killAfterDecision(world);
  restart(world, 'A');
  expect(primaries(world)).toEqual([]);
  expect(stepAt(world)).toMatch(/obstandby failover shop$/);
  expect(refusalOf(world, command(world, 'A', 'rollback'))).toBe('OBS_ROLE_ROLLBACK_REFUSED');
  expect(refusalOf(world, command(world, 'A', 'switchover'))).toBe('OBS_ROLE_FENCE_PENDING');
  expect(primaries(world)).toEqual([]);
  command(world, 'A', 'resume');
  expect(primaries(world)).toEqual(['A']);
});

test('a repeated failover does not open beside a site that was promoted meanwhile, even if forced', () => {
  const world = formerPrimary(3, 'network');
  killAfterDecision(world);
  restart(world, 'C');
  command(world, 'C', 'activate', true);
  expect(primaries(world)).toEqual(['C']);
  world.start('A');
  expect(refusalOf(world, command(world, 'A', 'activate', true))).toBe('OBS_ROLE_EPOCH_STALE');
  expect(primaries(world)).toEqual(['C']);
});

test('an interrupted failover passes an unreadable archive only if forced', () => {
  const world = formerPrimary(2, 'both');
  killAfterDecision(world);
  world.chain.up = false;
  restart(world, 'A');
  expect(refusalOf(world, command(world, 'A', 'activate'))).toBe('OBS_ROLE_FENCE_PENDING');
  expect(stepAt(world)).toMatch(/obstandby failover shop --force$/);
  command(world, 'A', 'activate', true);
  expect(primaries(world)).toEqual(['A']);
});

function failOverWith(world: World, overrides): void {
  world.command('A', { ...freshCommand(world, 'activate'), overrides });
  world.wake();
  world.settle();
}

const denial = new ObError('OBS_PEER_ACCESS_DENIED');

test.for([
  ['archive', 'archive', ['primary', 'unapplied']],
  ['site', 'primary', ['archive', 'unapplied']],
])('an interrupted failover passes a failing %s only with the %s override', ([failing, own, others]) => {
  const world = formerPrimary(3, 'both');
  killAfterDecision(world);
  if (failing === 'archive') world.chain.up = false;
  else {
    world.refusals.set('C', denial);
    restart(world, 'C');
  }
  restart(world, 'A');
  failOverWith(world, others);
  expect(primaries(world)).toEqual([]);
  failOverWith(world, [own]);
  expect(primaries(world)).toEqual(['A']);
});

test.for([
  [['archive', 'unapplied'], []],
  [['primary'], ['A']],
])('after a failover with %j, a restart beside a refusing old primary opens %j', ([overrides, opened]) => {
  const world = formerPrimary(2, 'network');
  failOverWith(world, overrides);
  world.crash('A');
  world.refusals.set('B', denial);
  restart(world, 'B');
  restart(world, 'A');
  expect(primaries(world).filter(name => name === 'A')).toEqual(opened);
});

test('a restarted primary names the error of its archive', () => {
  const world = new World({ sites: 1, transport: 'archive' });
  world.crash('A');
  world.chain.up = false;
  restart(world, 'A');
  expect(refusalAt(world).message).toMatch(
    /archive file:\/\/\/archive: OBS_ARCHIVE_UNAVAILABLE: .*no answer/,
  );
  expect(stepAt(world)).toMatch(/OBS_ARCHIVE_UNAVAILABLE.*obstandby tenant open shop$/);
});

test.each([
  ['shorter than', 0],
  ['as long as, but different from', 3],
])('a primary whose log is %s its archive stays closed until the operator opens it', (_, others) => {
  const world = new World({ sites: 1, transport: 'archive' });
  const a = world.site('A');
  const copied = a.log.length;
  for (let count = 0; count < 3; count += 1) world.write();
  world.settle();
  world.crash('A');
  a.truncate(copied);
  for (let id = 0; id < others; id += 1) a.append({ kind: 'write', id: 100 + id, scn: a.end.scn + 1 });
  restart(world, 'A');
  expect(primaries(world)).toEqual([]);
  expect(refusalAt(world).code).toBe('OBS_ROLE_ARCHIVE_NEWER');
  expect(stepAt(world)).toContain("obstandby restore shop_restored --from 'file:///archive'");
  a.step({ kind: 'open-anyway' }, world.now);
  restart(world);
  expect(primaries(world)).toEqual(['A']);
});

test('an old primary that lost nothing can take the role back before it has reported to the new primary', () => {
  const world = new World({ sites: 2, transport: 'network', check: checkAll });
  world.write();
  world.settle();
  world.crash('A');
  command(world, 'B', 'activate');
  world.start('A');
  const a = world.site('A');
  const { epoch, site, openings } = world.site('B').row;
  world.epochSeen(a, { epoch, site, openings, address: world.site('B').address, certainty: 'opened' });
  const report = () => a.pending.find(({ effect }) => JSON.stringify(effect).includes('report-suffix'));
  runUntil(world, () => report() !== undefined);
  must(report(), 'the report').waiting = true;
  expect(a.row).toMatchObject({ role: 'STANDBY', fenced: null, epoch: 2 });

  expect(refusalOf(world, command(world, 'A', 'switchover'))).toBeNull();
  expect(primaries(world)).toEqual(['A']);
});
