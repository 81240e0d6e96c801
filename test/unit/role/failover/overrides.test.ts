/** Each override of a failover skips its own guard and keeps the others. */
import { expect, test } from 'vitest';
import { command, freshCommand, primaries, restart, runUntil } from '../../../sim/role/scenario.ts';
import { World } from '../../../sim/role/world.ts';

function worldWith(transport) {
  const world = new World({ sites: 2, transport });
  world.write();
  world.settle();
  return world;
}

function failOver(world, options) {
  const token = world.command('B', { ...freshCommand(world, 'activate'), ...options });
  world.wake();
  world.settle();
  const outcome = world.replies.get(token);
  return outcome.kind === 'ok' ? 'ok' : outcome.error.code;
}

test('only force passes a primary that responds, which is then fenced', () => {
  const world = worldWith('network');
  expect(failOver(world, { overrides: ['primary', 'archive', 'unapplied'] })).toBe('OBS_ROLE_PRIMARY_ALIVE');
  expect(failOver(world, { force: true })).toBe('ok');
  expect(world.primaries().map(({ name }) => name)).toEqual(['B']);
  expect(world.site('B').row.certificate).toMatchObject({ forced: true });
});

test('a forced plan says that the primary is alive, unless it is not', () => {
  const world = worldWith('network');
  const planned = () => {
    const plan = world.command('B', { ...freshCommand(world, 'activate'), force: true, verify: true });
    world.settle();
    return world.replies.get(plan).value.steps[0].detail;
  };
  expect(planned()).toContain('the primary at site A is alive');
  world.crash('A');
  expect(planned()).not.toContain('alive');
});

test('a plan says that proof is missing, and only the failover itself is refused', () => {
  const world = new World({ sites: 2, transport: 'both', needsProof: true });
  world.cut.add('B>A');
  const plan = world.command('B', { ...freshCommand(world, 'activate'), verify: true });
  world.settle();
  expect(world.replies.get(plan).value.steps[0].detail).toContain('needs --primary-down');
  expect(failOver(world, { verify: true, needsProof: true })).toBe('OBS_ROLE_STOP_UNPROVEN');
  expect(failOver(world, {})).toBe('OBS_ROLE_STOP_UNPROVEN');
  expect(world.site('B')).toMatchObject({ pulling: true, row: { operation: null } });
});

test('the archive override does not say that the primary is down', () => {
  const world = new World({ sites: 2, transport: 'both', needsProof: true });
  world.crash('A');
  world.chain.up = false;
  expect(failOver(world, { overrides: ['archive'] })).toBe('OBS_ROLE_STOP_UNPROVEN');
  expect(failOver(world, { overrides: ['primary', 'archive'] })).toBe('ok');
});

test("the primary's ended lease proves nothing about the silent target of its switchover", () => {
  const world = new World({ sites: 3, transport: 'network' });
  world.write();
  world.settle();
  world.command('C', freshCommand(world, 'switchover'));
  runUntil(world, () => world.site('A').row.sealed !== null);
  for (const site of ['A', 'C']) world.cut.add(`${site}>B`).add(`B>${site}`);
  world.settle();
  world.crash('A');
  expect(failOver(world, {})).toBe('OBS_ROLE_STOP_UNPROVEN');
  expect(primaries(world)).toEqual(['C']);
});

test("the operator's word does not pass another standby that has become primary", () => {
  const world = new World({ sites: 3, transport: 'network' });
  for (const site of world.sites.slice(1)) world.standbySeen(site);
  world.settle();
  world.crash('A');
  command(world, 'C', 'activate');
  expect(failOver(world, { overrides: ['primary'] })).toBe('OBS_ROLE_HEIR_ALIVE');
  expect(primaries(world)).toEqual(['C']);
});

test('no override lifts the lag limit', () => {
  const world = worldWith('network');
  world.crash('A');
  world.now += 60_000_000;
  const overrides = ['primary', 'archive', 'unapplied'];
  expect(failOver(world, { overrides, maxLagMs: 1 })).toMatch(/^OBS_ROLE_LAG_/);
  expect(failOver(world, { force: true, maxLagMs: 1 })).toBe('ok');
});

test('only the archive override passes a dead archive, also for a failover that has begun', () => {
  const world = worldWith('both');
  world.crash('A');
  world.command('B', freshCommand(world, 'activate'));
  while (world.site('B').row.step !== 'F4') world.event();
  world.chain.up = false;
  world.settle();
  expect(failOver(world, { overrides: ['primary'] })).toBe('OBS_ARCHIVE_UNAVAILABLE');
  expect(failOver(world, { overrides: ['archive'] })).toBe('ok');
  expect(world.site('B').row.unfencedArchive).toBeDefined();
});

test('a resumed failover does not pass a primary that has returned, and its rollback loses nothing', () => {
  const world = worldWith('network');
  world.crash('A');
  world.command('B', freshCommand(world, 'activate', true));
  runUntil(world, () => world.site('B').row.step === 'F3');
  world.crash('B');
  restart(world, 'A', 'B');
  const { error } = world.replies.get(command(world, 'B', 'resume'));
  expect(error).toMatchObject({
    code: 'OBS_ROLE_PRIMARY_ALIVE',
    hint: expect.stringContaining('rollback shop'),
  });
  command(world, 'B', 'rollback');
  expect(primaries(world)).toEqual(['A']);
});

test('a cascaded standby that resumes a failover probes the primary behind its source', () => {
  for (const returns of [true, false]) {
    const world = new World({ sites: 3, transport: 'network' });
    world.site('C').restoreSource = world.site('B').address;
    world.write();
    world.settle();
    world.crash('A');
    world.command('C', { ...freshCommand(world, 'activate'), overrides: ['primary'] });
    runUntil(world, () => world.site('C').row.step === 'F3');
    world.crash('C');
    restart(world, 'C', ...(returns ? ['A'] : []));
    const outcome = world.replies.get(command(world, 'C', 'resume'));
    expect(outcome.error?.code).toBe(returns ? 'OBS_ROLE_PRIMARY_ALIVE' : undefined);
  }
});

test('a resumed failover does not pass a source that has come to follow a newer primary', () => {
  const world = new World({ sites: 3, transport: 'network' });
  world.write();
  world.settle();
  world.crash('A');
  world.command('C', { ...freshCommand(world, 'activate'), overrides: ['primary'] });
  runUntil(world, () => world.site('C').row.step === 'F3');
  world.crash('C');
  command(world, 'B', 'activate');
  world.cut.add('C>B').add('B>C');
  restart(world, 'A');
  restart(world, 'C');
  expect(world.replies.get(command(world, 'C', 'resume')).error?.code).toBe('OBS_ROLE_PRIMARY_ALIVE');
  expect(primaries(world)).toEqual(['B']);
});
