/** A restart needs either the standby or the archive, and a failover needs the archive. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { untilBackedUp } from '../clusters/equal-sites-runs.ts';
import { filesIn } from '../clusters/footprint.ts';
import { signUp } from '../clusters/name-runs.ts';
import { run, succeed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { firstRoundSeeds } from '../clusters/two-of-three.ts';
import { reversedSeeds } from '../direction.ts';
import { runSeeds } from '../simulators.ts';
import { unreached } from '../situations.ts';
import { testMutants } from '../swarm-tests.ts';

test('two of three decide, for cold and for warm tenants', async () => {
  const seeds = Array.from({ length: firstRoundSeeds }, (_, index) => index + 1);
  const runs = await runSeeds('two-of-three', seeds);
  // The first round has only single servers.
  expect(
    unreached(
      'two-of-three',
      ...runs,
      ...(await runSeeds('two-of-three', [firstRoundSeeds + 2, ...reversedSeeds(3, 23, 26)])),
    ),
  ).toEqual([]);
});

const outputOf = async (site, line) => (await run(site, line)).output;

const afterAgreement = script =>
  new SiteRoles({ tenants: 1 }, async world => {
    await untilBackedUp(world, world.a, 't0');
    await world.scheduler.sleep(10_000);
    await script(world);
  }).run();

test('status reports a mirror, until both sites have the archive again', () =>
  afterAgreement(async ({ sites, b, archive, scheduler }) => {
    const stopReplication = await archive.mirror(scheduler, [b]);
    await scheduler.sleep(80_000);
    for (const site of sites) {
      const output = await outputOf(site, 'status');
      expect(output).toMatch(/After a restart, tenants need both .* a mirror or a copy/);
      expect(output).not.toContain('once either');
    }
    stopReplication();
    archive.heal();
    await scheduler.sleep(80_000);
    for (const site of sites) {
      const output = await outputOf(site, 'status');
      expect(output).toContain('once either');
      expect(output).not.toContain('a mirror');
    }
  }));

test('a site that leaves a mirror writes its catalogue to the real archive', () =>
  afterAgreement(async ({ a, archive, scheduler }) => {
    const isRecorded = () =>
      filesIn(fileURLToPath(archive.location)).some(
        path => path.includes('/catalogue/') && readFileSync(path, 'utf8').includes('late-token'),
      );
    const stopReplication = await archive.mirror(scheduler, [a]);
    await scheduler.sleep(80_000);
    await succeed(a, 'token create late-token --scope read');
    await scheduler.sleep(5_000);
    expect(isRecorded()).toBe(false);
    stopReplication();
    archive.heal();
    await scheduler.sleep(80_000);
    expect(isRecorded()).toBe(true);
  }));

test('status excepts a tenant that was created during an outage of the archive', () =>
  afterAgreement(async world => {
    const { a, b, archive, scheduler } = world;
    archive.fail('denied', world.sites);
    await signUp(world, a, 'acme');
    await scheduler.sleep(10_000);
    for (const site of [a, b]) world.kill(site);
    archive.heal();
    await scheduler.sleep(15_000);
    await world.start(a);
    await scheduler.sleep(20_000);
    expect([await world.write(a, 't0'), await world.write(a, 'acme')]).toEqual([true, false]);
    expect(await outputOf(a, 'status')).toContain(
      'archive responds, except 1 tenant for which only b can answer',
    );
  }));

test("a failover names archive accept if only the primary's site has run it", () =>
  afterAgreement(async world => {
    const { a, b, archive, network, scheduler } = world;
    network.partition(a.hosts, b.hosts);
    archive.fail('empty', world.sites);
    await outputOf(a, `archive accept ${archive.location} --yes`);
    await world.mustWrite(a, 't0');
    await untilBackedUp(world, a, 't0');
    world.kill(a);
    await scheduler.sleep(15_000);
    expect(await outputOf(b, 'failover t0')).toMatch(/archive accept URI.*--skip-archive/s);
    await outputOf(b, `archive accept ${archive.location} --yes`);
    expect(await outputOf(b, 'failover t0')).toContain('or was accepted in its place');
    await outputOf(b, 'failover t0 --skip-archive --primary-down');
    expect(await world.missing(b, 't0')).toEqual([]);
  }));

testMutants('two-of-three');
