/** Whose word a restarted primary needs before it takes writes. */
import { expect, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { wallMicros } from '../../../src/base/scalars.ts';
import { RoleCore, type RoleInput } from '../../../src/role/core.ts';
import { roleEffectsMax } from '../../../src/role/limits.ts';
import { newPrimaryRow } from '../../../src/role/row.ts';
import { checkAll, checkAtRest } from '../../sim/role/invariants/all.ts';
import { runRandom } from '../../sim/role/random-run.ts';
import { command, failOverConfirmed, primaries, restart } from '../../sim/role/scenario.ts';
import { World } from '../../sim/role/world.ts';

function writeAndShip(world: World, writes: number): void {
  for (let count = 0; count < writes; count += 1) world.write();
  world.settle();
}

test('the archive of a restarted primary does not speak for a standby that was promoted without it', () => {
  const world = new World({ sites: 2, transport: 'one archive', check: checkAll });
  world.crash('A');
  command(world, 'B', 'activate');
  expect(primaries(world)).toEqual(['B']);
  world.crash('B');

  restart(world, 'A');
  expect(primaries(world)).toEqual([]);
  const refusal = world.site('A').core?.view().writesRefused;
  expect(refusal?.code).toBe('OBS_ROLE_FENCE_PENDING');
  expect(refusal?.message).toContain('B:2882');
  expect(refusal?.hint).toMatch(/standby forget .* tenant open/);

  restart(world, 'B');
  expect(primaries(world)).toEqual(['B']);
  expect(world.site('A').row).toMatchObject({ role: 'STANDBY', epoch: 2 });
});

test('a standby that responds at the address of a promoted one does not speak for it', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  for (const name of ['A', 'C']) world.crash(name);
  command(world, 'B', 'activate');
  world.crash('B');
  world.misdirected.set('B:2882', 'C:2882');
  restart(world, 'C', 'A');
  expect(primaries(world)).toEqual([]);
  expect(world.site('A').core?.view().writesRefused?.message).toContain('leads to site C');

  world.misdirected.clear();
  restart(world, 'B');
  expect(primaries(world)).toEqual(['B']);
});

test('an old primary that hears of a failover from the archive alone follows the new one', () => {
  const world = new World({ sites: 2, transport: 'both', check: checkAll });
  const [a, b] = [world.site('A'), world.site('B')];
  command(world, 'B', 'switchover');
  writeAndShip(world, 1);
  world.crash('B');
  command(world, 'A', 'activate');
  expect(world.chain.head()).toMatchObject({ epoch: 3, site: 'A' });

  restart(world, 'B');
  writeAndShip(world, 1);
  expect(b.row).toMatchObject({ role: 'STANDBY', fenced: null, epoch: 3 });
  expect(b).toMatchObject({ pulling: true, restoreSource: a.address });
  expect(b.log).toEqual(a.log);
});

test('a standby that answers does not speak for one that reads the archive alone', () => {
  const world = new World({ sites: 3, transport: 'archive', check: checkAll });
  world.site('A').followers.add('B:2882');
  for (const name of ['A', 'B']) world.crash(name);
  failOverConfirmed(world, 'C');
  expect(primaries(world)).toEqual(['C']);

  world.chain.up = false;
  restart(world, 'A', 'B');
  expect(primaries(world)).toEqual(['C']);
  expect(world.site('A').core?.view().writesRefused?.message).toContain('file:///archive');

  world.chain.up = true;
  restart(world);
  expect(world.site('A').row).toMatchObject({ role: 'STANDBY', epoch: 2 });
});

test('a standby that refuses the old password is told from one that is silent, also by the site that it follows', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  const [a, b] = [world.site('A'), world.site('B')];
  a.followers.delete('C:2882');
  b.followers.add('C:2882');
  world.site('C').restoreSource = b.address;
  const denied = new ObError('OBS_PEER_ACCESS_DENIED', { user: 'root', tenant: 'shop', address: 'there' });
  const refusalAfterRestart = (): ObError | null | undefined => {
    world.crash('A');
    restart(world, 'A');
    expect(primaries(world)).toEqual([]);
    return a.core?.view().writesRefused;
  };

  for (const [name, told] of [
    ['B', 'site B at B:2882: access denied for user root'],
    ['C', 'site C at C:2882, which follows site B: access denied for user root'],
  ] as const) {
    world.refusals.set(name, denied);
    const refusal = refusalAfterRestart();
    expect(refusal?.code).toBe('OBS_ROLE_STANDBY_DENIES');
    expect(refusal?.message).toContain(told);
    expect(refusal?.hint).toContain('obstandby standby source TENANT');
    expect(refusal?.hint).not.toMatch(/standby forget|tenant open TENANT/);
    world.refusals.clear();
  }
  restart(world);
  expect(primaries(world)).toEqual(['A']);
});

test('a standby answers for those that follow it, and that the new primary does not know', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  world.cut.add('C>B');
  command(world, 'B', 'switchover');
  for (const name of ['A', 'B']) world.crash(name);
  command(world, 'C', 'activate');
  expect(primaries(world)).toEqual(['C']);
  world.crash('C');

  restart(world, 'A', 'B');
  expect(primaries(world)).toEqual([]);
  const refusal = world.site('B').core?.view().writesRefused;
  expect(refusal?.message).toContain('site C at C:2882, which follows site A');

  restart(world, 'C');
  expect(primaries(world)).toEqual(['C']);
  expect(world.site('B').row).toMatchObject({ role: 'STANDBY', epoch: 3 });
});

test('a standby that was promoted under the epoch of the last switchover, of which it had not heard, is noticed', () => {
  const world = new World({ sites: 3, transport: 'network' });
  world.cut.add('C>A');
  command(world, 'B', 'switchover');
  for (const name of ['A', 'B']) world.crash(name);
  failOverConfirmed(world, 'C');
  expect(world.sites.map(site => site.row.epoch)).toEqual([2, 2, 2]);

  world.cut.clear();
  restart(world, 'A', 'B');
  expect(primaries(world)).toEqual(['C']);
  expect(world.site('B').core?.view().writesRefused?.message).toContain('site C');
});

test('a returning primary takes the site that is primary for it, not the standby that tells of it', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  const [a, b] = [world.site('A'), world.site('B')];
  world.stalled.add('B').add('C');
  writeAndShip(world, 1);
  world.crash('A');
  world.stalled.clear();
  command(world, 'B', 'activate');
  restart(world);
  world.site('C').restoreSource = b.address;
  for (const name of ['C', 'B']) {
    restart(world);
    command(world, name, 'switchover');
    expect(primaries(world)).toEqual([name]);
  }
  // The standby is asked first.
  a.followers.delete(b.address);
  a.followers.add(b.address);
  restart(world, 'A');
  expect(primaries(world)).toEqual(['B']);
  expect(a.row.fenced?.by).toMatchObject({ site: 'B', address: b.address });
});

test('a primary that comes back with an older copy of its data does not write over what its standby has', () => {
  const world = new World({ sites: 2, transport: 'network' });
  const [a, b] = [world.site('A'), world.site('B')];
  const copied = a.log.length;
  writeAndShip(world, 3);
  world.crash('A');
  a.truncate(copied);

  restart(world, 'A');
  expect(primaries(world)).toEqual([]);
  const refusal = a.core?.view().writesRefused;
  expect(refusal?.code).toBe('OBS_ROLE_DATA_OLDER');
  expect(refusal?.message).toContain('site B at B:2882');

  command(world, 'B', 'activate', true);
  restart(world);
  expect(primaries(world)).toEqual(['B']);
  expect(b.log.filter(({ kind }) => kind === 'write')).toHaveLength(world.acknowledged.length);
  expect(a.row).toMatchObject({ role: 'STANDBY', fenced: null });
  expect(a.log).toEqual(b.log);
});

test('a primary that a failover left behind, and that takes the role back later, serves as any other', () => {
  const world = new World({ sites: 2, transport: 'network', check: checkAll });
  const a = world.site('A');
  writeAndShip(world, 3);
  world.crash('A');
  command(world, 'B', 'activate');
  restart(world, 'A');
  expect(a.row).toMatchObject({ role: 'STANDBY', fenced: null });

  command(world, 'A', 'switchover');
  expect(primaries(world)).toEqual(['A']);
  checkAtRest(world);
  command(world, 'B', 'switchover');
  expect(primaries(world)).toEqual(['B']);
});

test('an opening that was interrupted waits for a silent site for as long as it takes', () => {
  const row = newPrimaryRow({ tenant: 'shop', incarnation: 'i', site: 'A' }, wallMicros(1));
  const settings = {
    address: 'A:1',
    drainMs: 1,
    catchUpMs: 1,
    fenceRetryMs: 1_000,
    wasJustServed: false,
  } as const;
  const core = new RoleCore({ row, settings, now: wallMicros(1) });
  const silence = new ObError('OBS_PEER_UNREACHABLE', { address: 'B:1', why: 'it is off' });
  const answers: Readonly<Record<string, unknown>> = {
    'store.load': row,
    'archive.configured': null,
    'archives.promisedBy': [],
    'peers.followers': [{ site: 'B', address: 'B:1' }],
  };
  let outputs = core.step({ kind: 'boot' }, wallMicros(1));
  for (let effects = 0; effects < 3 * roleEffectsMax; effects += 1) {
    const { effectId, effect } = must(
      outputs.find(output => output.kind === 'effect'),
      'it goes on asking',
    );
    const value = answers[effect.kind];
    const outcome =
      effect.port === 'peers' && value === undefined
        ? { kind: 'failed', error: silence }
        : { kind: 'ok', value };
    outputs = core.step({ kind: 'done', effectId, outcome } as RoleInput, wallMicros(1));
  }
  expect(core.view().writesRefused?.message).toContain('B:1');
});

test.for(['store.load', 'archive.configured', 'peers.followers'])(
  'a restarted primary opens after %s has failed for a while',
  failing => {
    const { row } = new World({ sites: 2, transport: 'network' }).site('A');
    const settings = {
      address: 'A:1',
      drainMs: 1,
      catchUpMs: 1,
      fenceRetryMs: 1_000,
      wasJustServed: false,
    } as const;
    const core = new RoleCore({ row, settings, now: wallMicros(1) });
    const error = new ObError('OBS_CLUSTER_NO_LEADER');
    const answers = {
      'store.load': row,
      'archive.configured': null,
      'archives.promisedBy': [],
      'peers.followers': [],
    };
    const asked = [];
    let failures = 3;
    const outputs = [...core.step({ kind: 'boot' }, wallMicros(1))];
    for (const output of outputs) {
      if (output.kind !== 'effect') continue;
      const { effectId, effect } = output;
      asked.push(effect.kind);
      const fails = effect.kind === failing && failures > 0;
      if (fails) {
        failures -= 1;
        expect(core.view().writesRefused?.code).toBe('OBS_ROLE_FENCE_PENDING');
      }
      const outcome = fails ? { kind: 'failed', error } : { kind: 'ok', value: answers[effect.kind] };
      outputs.push(...core.step({ kind: 'done', effectId, outcome } as RoleInput, wallMicros(1)));
    }
    expect(failures).toBe(0);
    expect(asked.at(-1)).toBe('local.promote');
    expect(core.view().writesRefused).toBeNull();
  },
);

test('an operator can give up what a standby has more than an older copy of its primary', () => {
  const world = new World({ sites: 2, transport: 'network' });
  const a = world.site('A');
  const copied = a.log.length;
  writeAndShip(world, 3);
  world.crash('A');
  a.truncate(copied);
  restart(world, 'A');
  expect(primaries(world)).toEqual([]);
  a.step({ kind: 'open-anyway' }, world.now);
  restart(world);
  expect(primaries(world)).toEqual(['A']);
});

test('a new primary is not kept from its restart by sites whose log went on past the failover', () => {
  const world = new World({ sites: 3, transport: 'network', check: checkAll });
  world.cut.add('B>A');
  writeAndShip(world, 99);
  world.crash('A');
  command(world, 'B', 'activate');
  world.cut.clear();
  world.site('C').restoreSource = 'B:2882';
  restart(world, 'A');
  const [a, b, c] = [world.site('A'), world.site('B'), world.site('C')];
  expect(a.row.fenced).toMatchObject({ suffix: { transactions: 99 } });
  expect(c.row.epoch).toBe(2);
  b.followers.add(a.address);
  expect([...b.followers].sort()).toEqual([a.address, c.address]);
  expect(Math.min(a.log.length, c.log.length)).toBeGreaterThan(b.log.length);

  world.crash('B');
  restart(world, 'B');
  expect(primaries(world)).toEqual(['B']);
});

test('the random runs in which a restarted primary trusted its archive alone end with one primary', () => {
  for (const seed of [171, 226]) runRandom({ seed, failover: true });
});
