/** A store that has once accepted two writers stays distrusted (H10), on a whole site under virtual time. */
import { expect, test } from 'vitest';
import { probeKeptMs } from '../../../src/archive/limits.ts';
import { must } from '../../../src/base/assert.ts';
import { findings, run, show, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const code = 'OBS_ARCHIVE_NO_CONDITIONAL_WRITES';

function play(script, { servers = 1 } = {}) {
  const options = { tenants: 1, sizes: [servers, 1], hasArchive: false, isLone: true };
  return new SiteRoles(options, async world => {
    await world.scheduler.io(world.archive.useBucket());
    await script(world, world.archive.location);
  }).run();
}

/** The store loses the race for the Nth key that is tested from now on, and no other. */
function loseRace(world, nth) {
  const keys = new Set();
  must(world.archive.bucket, 'a bucket').losesRace = key =>
    key.startsWith('probe/') && [...keys.add(key)].indexOf(key) === nth - 1;
}

const isReported = async world =>
  (await findings(world, world.a)).some(({ problem }) => problem.includes('conditional writes'));
const isArchived = async (world, name) => (await show(world, world.a, name)).archive?.state === 'DOING';

test('a set-up finds a rare lost race, and every server refuses the store until it is accepted', () =>
  play(
    async (world, location) => {
      const { a } = world;
      loseRace(world, 12);
      const setUp = async () => (await run(a, `archive default ${location}`)).output;
      expect(await setUp()).toContain(code);
      // The site does not use the location.
      expect(await isReported(world)).toBe(false);
      const leader = a.servers.find(({ serving }) => serving?.parts.control.node.leadsRoot);
      leader.kill();
      await world.scheduler.sleep(20_000);
      expect(await setUp()).toContain(`archive accept ${location} --yes`);
      loseRace(world, 17);
      expect((await run(a, `archive accept ${location} --yes`)).output).toContain(code);
      expect(await setUp()).toContain(code);
      expect(await succeed(a, `archive accept ${location} --yes`)).toContain('failure is cleared');
      await succeed(a, `archive default ${location}`);
      await world.eventually('t0 is archived', () => isArchived(world, 't0'));
    },
    { servers: 3 },
  ));

test('a failure of a store in use is reported after a restart', () =>
  play(async (world, location) => {
    const { a, scheduler } = world;
    await succeed(a, `archive default ${location}`);
    await world.eventually('t0 is archived', () => isArchived(world, 't0'));
    await scheduler.sleep(probeKeptMs);
    loseRace(world, 1);
    await succeed(a, 'tenant create new');
    await world.eventually('status names it', () => isReported(world));
    world.kill(a);
    await world.start(a);
    await scheduler.sleep(90_000);
    await world.mustWrite(a, 't0');
    const { exitCode, output } = await run(a, 'status');
    expect(output).toContain(`archive accept ${location} --yes`);
    expect(exitCode).toBe(4);
    expect([await isArchived(world, 't0'), await isArchived(world, 'new')]).toEqual([false, false]);
    await succeed(a, `archive accept ${location} --yes`);
    expect(await isReported(world)).toBe(false);
    for (const name of ['t0', 'new']) await world.eventually('it is archived', () => isArchived(world, name));
  }));

test.for(['silent', 'read-only', 'full', 'denied'])('a store that is %s has failed no test', state =>
  play(async (world, location) => {
    world.archive.fail(state, [world.a]);
    expect((await run(world.a, `archive default ${location}`)).output).toMatch(/OBS_ARCHIVE_(?!NO_COND)/);
    world.archive.heal();
    await succeed(world.a, `archive default ${location}`);
    expect(await isReported(world)).toBe(false);
  }),
);
