/** Unpaired sites that write to one archive, under virtual time. */
import { mkdirSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { strangerCheckMs, strangerRecheckMs } from '../../../src/ops/catalogue/limits.ts';
import { findings, namesAt, run, show, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const play = (script, isLone = true) =>
  new SiteRoles({ tenants: 2, isLone }, async world => {
    await world.scheduler.sleep(5_000);
    await script(world, world.archive.location);
  }).run();

/** Starts the site again with empty data directories, and so with another id. */
async function empty(world, site) {
  world.kill(site);
  await world.scheduler.sleep(1);
  for (const { config } of site.servers) {
    rmSync(config.dataDirectory, { recursive: true });
    mkdirSync(config.dataDirectory);
  }
  world.scheduler.block(site.bootstrap());
  await world.start(site);
  await world.scheduler.sleep(5_000);
}

/** How the site's status names a stranger: as a warning, as advice, or not at all. */
async function report(world, site) {
  const { findings, advice } = await world.call(site, 'site-status');
  const names = ({ problem }) => problem.includes('not paired');
  return findings.some(names) ? 'warning' : advice.some(names) ? 'advice' : 'none';
}

async function create(world, site, name) {
  await succeed(site, `tenant create ${name}`);
  await world.eventually(
    'it has a backup',
    async () => !!(await show(world, site, name)).archive?.lastBackupTime,
  );
  await world.scheduler.sleep(3_000);
}

const tokensAt = async site => (await succeed(site, 'token list')).match(/\w+-token/g) ?? [];

test('a server without its data names the tenants in its archive, until it has restored them', () =>
  play(async (world, location) => {
    const { a } = world;
    await world.scheduler.sleep(20_000);
    a.servers[0].config.archive.location = location;
    await empty(world, a);
    const { exitCode, output } = await run(a, 'status');
    expect(output).toMatch(/2 living tenants of another site.*t0, t1.*restore --all/s);
    expect(exitCode).toBe(4);
    for (const options of ['', ' --take-over --primary-down']) {
      await succeed(a, `restore --all --except t1 --from ${location}${options}`);
      await world.scheduler.sleep(2 * strangerRecheckMs);
      expect(await report(world, a)).toBe('none');
    }
    world.kill(a);
    await world.start(a);
    await world.scheduler.sleep(5_000);
    expect(await report(world, a)).toBe('none');
  }));

// The delays place the creation at different points between two updates of the catalogue.
test.for([200, 600])('a clean stop archives the record of a tenant that was created after %i ms', delayMs =>
  play(async (world, location) => {
    const { a } = world;
    await world.scheduler.sleep(delayMs);
    await succeed(a, 'tenant create late');
    while (!(await show(world, a, 'late')).archive?.lastBackupTime) await world.scheduler.sleep(10);
    await a.servers[0].stop();
    a.servers[0].config.archive.location = location;
    await empty(world, a);
    expect((await run(a, 'status')).output).toMatch(/3 living tenants of another site.*late, t0, t1/s);
  }),
);

test('both sites report a name that they share, until it is dropped or the other site is accepted', () =>
  play(async (world, location) => {
    const { a, b, scheduler } = world;
    await create(world, b, 'own');
    expect(await report(world, b)).toBe('advice');
    await create(world, b, 't0');
    expect(await report(world, b)).toBe('warning');
    await scheduler.sleep(strangerCheckMs);
    expect((await findings(world, a)).map(({ problem }) => problem).join()).toMatch(/own, t0.*named t0/);
    await succeed(b, 'tenant drop t0 --yes');
    await scheduler.sleep(strangerRecheckMs + 2_000);
    expect(await report(world, a)).toBe('advice');
    expect(await succeed(a, `archive accept ${location} --yes`)).toContain(b.id);
    expect([await report(world, a), await report(world, b)]).toEqual(['none', 'advice']);
  }));

test.for(['pairing', 'archive', 'one standby'])('a site that follows by %s reports no stranger', way =>
  play(async (world, location) => {
    const { a, b, scheduler } = world;
    if (way === 'archive') await succeed(b, `standby follow --archive ${location}`);
    if (way === 'one standby') await succeed(b, `standby create t0 --location ${location}?tenant=t0`);
    await scheduler.sleep(20_000);
    expect([await report(world, a), await report(world, b)]).toEqual(['none', 'none']);
    world.kill(a);
    await succeed(b, 'failover --all --primary-down');
    await create(world, b, 'new');
    await world.start(a);
    await scheduler.sleep(10_000);
    expect([await report(world, a), await report(world, b)]).toEqual(['none', 'none']);
  }, way !== 'pairing'),
);

/** Site a is production, and b a staging site with a tenant of the same name. Both are lost. */
async function loseBoth(world) {
  const { a, b } = world;
  const ids = { real: a.id, stray: b.id, tenant: (await show(world, a, 't0')).incarnation };
  await succeed(a, 'token create real-token --scope read');
  await succeed(b, 'token create stray-token --scope operate');
  await create(world, b, 't0');
  await world.scheduler.sleep(20_000);
  world.kill(a);
  await empty(world, b);
  return ids;
}

test('a restore chooses between rivals and their tokens only when it is told', () =>
  play(async (world, location) => {
    const { b } = world;
    const { real, stray, tenant } = await loseBoth(world);
    const restore = options => run(b, `restore --all --from ${location} ${options}`);
    expect((await run(b, `restore t0 --from ${location}?tenant=t0`)).output).toContain('TENANT_AMBIGUOUS');
    expect((await restore('--site nobody')).output).toMatch(new RegExp(`NO_SUCH_SITE.*${real}`));
    const { exitCode, output } = await restore('--take-over --primary-down');
    for (const id of [real, stray]) expect(output).toContain(`add --site ${id}`);
    expect([exitCode, await namesAt(world, b), await tokensAt(b)]).toEqual([4, ['t1'], []]);
    for (let repeats = 0; repeats < 2; repeats += 1) {
      expect(await restore('--take-over --primary-down --site a')).toMatchObject({ exitCode: 0 });
      await world.scheduler.sleep(10_000);
    }
    expect(await show(world, b, 't0')).toMatchObject({ incarnation: tenant, role: 'PRIMARY' });
    expect([await world.missing(b, 't0'), await tokensAt(b)]).toEqual([[], ['real-token']]);
  }));

test('a failover of a site that follows only the archive does not choose between rivals', () =>
  play(async (world, location) => {
    const { b } = world;
    const { tenant } = await loseBoth(world);
    await run(b, `standby follow --archive ${location}`);
    await world.scheduler.sleep(20_000);
    const { exitCode, output } = await run(b, 'failover --all --primary-down');
    expect([exitCode, await namesAt(world, b)], output).toEqual([4, ['t1']]);
    expect(output).toContain(`tenant=${tenant}`);
    await succeed(b, `standby create t0 --location ${location}?tenant=${tenant}`);
    await run(b, 'failover --all --primary-down');
    expect(await show(world, b, 't0')).toMatchObject({ incarnation: tenant, role: 'PRIMARY' });
  }));
