/** `tenant move` between two simulated pairs: crashes at each step, refusals, and what the old pair keeps. */
import { expect, test } from 'vitest';
import { Departures } from '../../../src/ops/move/departures.ts';
import { TenantArchive } from '../../../src/replica/leader/tenant-archive.ts';
import { EncryptedArchive } from '../clusters/encrypted-archive.ts';
import { filesIn } from '../clusters/footprint.ts';
import { mover, moveSeeds, TwoPairs } from '../clusters/move-runs.ts';
import { archivePath, findings, namesAt, run, show, succeed } from '../clusters/site-commands.ts';
import { applyPatches, wrap } from '../patch.ts';
import { runSeeds } from '../simulators.ts';
import { testMutants } from '../swarm-tests.ts';

const objectsOf = (path, incarnation) =>
  filesIn(path).filter(file => file.includes(incarnation) && !file.includes('/catalogue/'));
const refusalOf = work =>
  work.then(
    () => 'it was not refused',
    ({ message, hint }) => `${message}. ${hint}`,
  );

test('a tenant keeps its settings, can be erased at the pair that it has left, and can return', () =>
  new TwoPairs({}, async world => {
    const { a, b, c, d } = world;
    await world.protect(a, c);
    await succeed(a, `protection ${mover} maximum-availability --standby-timeout 7s`);
    await world.call(a, 'job-pause', { kind: 'restore-test', tenant: mover });
    const { incarnation } = await show(world, a, mover);
    world.keepWriting();
    expect(await world.move(a, c)).toEqual({ site: 'c' });
    expect(await world.untilSettled()).toBe(c);
    expect(world.longestPauseMs).toBeLessThan(1_000);
    const moved = await show(world, c, mover);
    expect(moved.protection).toMatchObject({
      level: 'maximum-availability',
      timeoutMs: 7_000,
      standby: d.id,
    });
    expect(moved.archive.dest).toBe(world.newArchive);
    expect(await succeed(c, `jobs list ${mover}`)).toMatch(/restore-test.*paused/);

    for (const site of [a, b]) {
      expect((await run(site, `tenant undrop ${mover}`)).output).toContain('it has moved to c');
      expect((await run(site, `tenant create ${mover}`)).output).toContain('It has moved to c');
    }
    expect(await succeed(a, `tenant move ${mover}`)).toContain('has moved to c');
    expect(objectsOf(archivePath(world), incarnation)).not.toEqual([]);
    await succeed(b, `tenant erase ${mover} --yes`);
    expect(objectsOf(archivePath(world), incarnation)).toEqual([]);
    await world.mustWrite(c, mover);
    await succeed(c, `archive verify ${mover}`);

    // The second return finds its earlier backups.
    for (const [from, to] of [
      [c, a],
      [a, c],
    ]) {
      await world.move(from, to);
      expect(await world.untilSettled()).toBe(to);
      await world.untilReady(to);
      await world.call(to, 'restore-test', { name: mover });
    }
    for (const site of world.all) expect(await findings(world, site)).toEqual([]);
  }).run());

test('a cold, encrypted tenant moves, and its old backups expire with their window', () =>
  new TwoPairs({ cools: true, hasArchive: false }, async world => {
    const { a, b, c, d, scheduler } = world;
    const old = new EncryptedArchive(world);
    for (const site of [a, b]) await world.call(site, 'archive-default', { dest: old.location });
    await world.untilAll(a, 'are archived', ({ archive }) => !!archive?.lastBackupTime);
    await succeed(a, `jobs schedule retention ${mover} --every 1h --keep 15s`);
    await world.untilCold();
    const { incarnation } = await show(world, a, mover);
    const secret = await world.invite(c);
    const move = () => world.call(a, 'tenant-move', { name: mover, secret });
    expect(await refusalOf(move())).toContain('its archive is encrypted');
    const dest = old.location.replace('-encrypted?', '-second?create=true&');
    for (const site of [c, d]) await world.call(site, 'archive-default', { dest });
    await move();
    expect(await world.untilSettled()).toBe(c);
    expect((await show(world, c, mover)).archive.dest).toContain('-second');
    const path = old.name.replace('file://', '');
    expect(objectsOf(path, incarnation)).not.toEqual([]);
    await scheduler.sleep(20_000);
    expect(objectsOf(path, incarnation)).toEqual([]);
    await world.mustWrite(c, mover);
  }).run());

test('what cannot move safely is refused, and a cancelled move leaves nothing behind', () =>
  new TwoPairs({ tenants: 4 }, async world => {
    const { a, b, c, d } = world;
    await world.call(d, 'tenant-create', { name: mover });
    await world.call(a, 'group-create', { name: 'both', members: ['t1', 't2'] });
    await world.call(a, 'token-create', { name: 'backend', scope: 'sign-up', template: 't3' });
    expect(await refusalOf(world.move(a, c, 't1'))).toContain('member of the group both');
    expect(await refusalOf(world.move(a, c, 't3'))).toContain('template of the sign-up token backend');
    expect(await refusalOf(world.move(b, c))).toContain('it is not primary here');
    expect(await refusalOf(world.move(a, b))).toContain('a and b are paired');
    expect((await run(a, `tenant move ${mover}`)).output).toContain('no move of it is in progress');
    const secret = await world.invite(c);
    const move = (name = mover) => world.call(a, 'tenant-move', { name, secret });
    expect(await refusalOf(move('t1'))).toContain(`the invitation is for the tenant ${mover}`);
    expect(await refusalOf(move())).toContain('has a tenant of this name');
    await succeed(d, `tenant erase ${mover} --yes`);
    const creationAt = site => refusalOf(world.call(site, 'tenant-create', { name: mover }));
    expect(await creationAt(c)).toContain('Another pair has it, and was invited to move it to this site');
    expect(await creationAt(d)).toContain('Another pair has it, and was invited to move it to c');
    await world.call(c, 'archive-default', { dest: world.archive.location });
    expect(await refusalOf(move())).toContain('both pairs archive to');
    await world.call(c, 'archive-default', { dest: world.newArchive });

    const { promise: copied, resolve } = Promise.withResolvers();
    world.onStep = step => {
      if (step !== 'copied') return;
      world.kill(b);
      resolve(null);
    };
    const moving = refusalOf(move());
    await copied;
    expect(await creationAt(d)).toContain('Another pair has it');
    expect((await run(c, `switchover ${mover}`)).output).toContain('OBS_PEER_NOT_PRIVILEGED');
    expect((await run(c, `failover ${mover} --primary-down`)).output).toContain('OBS_SITE_TENANT_DROPPED');
    expect(await succeed(a, `tenant move ${mover} --cancel`)).toContain('The move is cancelled');
    expect(await moving).toContain('an operator has cancelled it');
    expect(await refusalOf(world.move(a, c))).toContain('the paired site b does not respond');
    await world.start(b);
    expect(await world.untilSettled()).toBe(a);
    expect(await refusalOf(move())).toContain('already been used');
    await succeed(b, `switchover ${mover}`);
  }).run());

/** The stored row, which a role manager reads again before each command. */
function rowAt({ servers }) {
  const { host, registry } = servers[0].serving.parts;
  return host.store.roleStore(registry.find(mover).record.id, () => {}).load();
}

test('a new site that dies after its notice holds no standby back, and an erasure waits for its copy', () =>
  new TwoPairs({}, async world => {
    const { a, b, c } = world;
    world.onStep = step => step === 'T1' && world.kill(c);
    const moving = refusalOf(world.move(a, c));
    await world.eventually('b has the notice', async () => c.isDown && (await rowAt(b)).heirs?.length === 1);
    expect(await moving).toContain('was rolled back');
    await world.eventually('b is free', async () => {
      const { droppedIn, heirs } = await rowAt(b);
      return !droppedIn && heirs.length === 0;
    });
    expect((await run(a, `tenant erase ${mover} --yes`)).output).toContain('it has a copy from a move');
    await world.start(c);
    await world.eventually('c has no copy', async () => !(await namesAt(world, c)).includes(mover));
    await world.eventually('the erasure has ended', async () => (await findings(world, a)).length === 0);
  }).run());

test('a move that is cancelled while the primary checks its request for the seal leaves a primary', () =>
  new TwoPairs({}, async world => {
    const { a, c } = world;
    world.keepWriting();
    const isChecking = Promise.withResolvers();
    const slowArchive = wrap(
      TenantArchive.prototype,
      it => it.mustTakeSeal,
      async real => {
        isChecking.resolve();
        await world.scheduler.sleep(8_000);
        await real();
      },
    );
    const undo = applyPatches([slowArchive]);
    const moving = refusalOf(world.move(a, c));
    await isChecking.promise.finally(undo);
    await run(a, `tenant move ${mover} --cancel`);
    await moving;
    await world.scheduler.sleep(10_000);
    expect([a, c]).toContain(await world.untilSettled());
  }).run());

test('a switchover within the old pair overtakes a move that has held its standby back', () =>
  new TwoPairs({}, async world => {
    const { a, b, c } = world;
    await world.protect(a, c);
    world.keepWriting();
    const overtake = wrap(
      Departures.prototype,
      it => it.perform,
      async (real, move, step) => {
        await real(move, step);
        if (step.kind === 'mark') await succeed(b, `switchover ${mover}`);
      },
    );
    const undo = applyPatches([overtake]);
    expect(await refusalOf(world.move(a, c)).finally(undo)).toContain('it has changed roles');
    expect(await world.untilSettled()).toBe(b);
    await world.eventually(
      'no copy is marked',
      async () => !(await rowAt(a)).droppedIn && !(await rowAt(b)).droppedIn,
    );
  }).run());

test.for(moveSeeds)('a crash of either pair leaves one primary, with every commit: seed %i', async seed =>
  expect(await runSeeds('moves', [seed])).toHaveLength(1),
);

testMutants('moves');
