/** What `status` and a refused failover say at a standby site that gets its log from the archive. */
import { expect, test } from 'vitest';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { runCommand } from '../clusters/cli.ts';
import { createTable } from '../clusters/clients.ts';
import { ColdSites, servingAt } from '../clusters/cold-sites.ts';
import { run, untilFollowed } from '../clusters/site-commands.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const calm = /^b: SQL on /;

class World extends ColdSites {
  readonly #story: (world: World) => Promise<void>;

  constructor(isCold: boolean, story: (world: World) => Promise<void>) {
    super([1, 1], new SimRandom(1));
    this.scheduler.waitsForFiles = true;
    this.#story = story;
    if (!isCold) for (const server of this.servers) server.coolAfter(0);
  }

  protected override async play(): Promise<Record<string, number>> {
    await this.startServers();
    await this.call(this.a, 'archive-default', { dest: this.archive.location });
    for (const name of ['t0', 't1']) {
      await this.call(this.a, 'tenant-create', { name, rootPassword: 'secret' });
      await this.write(this.a, name, 10_000, createTable);
    }
    await this.scheduler.sleep(15_000);
    await this.call(this.b, 'standby-follow', { archive: this.archive.location });
    await this.scheduler.sleep(30_000);
    await this.#story(this);
    return {};
  }

  atStandby(line: string) {
    return runCommand(servingAt(this.b)[0], line.split(' '));
  }

  /** After `ms`, `status` has at most one cause, and begins with `line`. */
  async expectAfter(ms: number, line: RegExp): Promise<void> {
    await this.scheduler.sleep(ms);
    const { output, exitCode } = await this.atStandby('status');
    expect(output).toMatch(line);
    expect(output.match(/^(CRITICAL|WARNING): /gm) ?? [], output).toHaveLength(line === calm ? 0 : 1);
    expect(exitCode).toBe(line === calm ? 0 : 4);
  }
}

const silentSite =
  /^CRITICAL: a has written nothing to file:\S+ since .* no site takes writes for 2 tenants\. .* --plan\n/;

for (const isCold of [false, true]) {
  const primaries = isCold ? 'cold' : 'warm';

  test(`idle ${primaries} primaries raise no alarm, and their death is one cause`, () =>
    new World(isCold, async world => {
      for (let round = 0; round < 30; round++) {
        if (round % 15 === 0) await world.write(world.a, 't0');
        await world.expectAfter(7_000, calm);
      }
      world.a.servers[0].kill();
      await world.expectAfter(35_000, silentSite);
      await world.start(world.a);
      await world.expectAfter(30_000, calm);
    }).run());

  test(`an archive that one site has lost is one cause, with ${primaries} primaries`, () =>
    new World(isCold, async world => {
      for (const [site, line] of [
        [world.a, silentSite],
        [world.b, /^WARNING: This site cannot read the archive, .* Repair the archive's storage/],
      ] as const) {
        world.archive.cutOff = servingAt(site).map(({ process }) => process);
        await world.expectAfter(120_000, line);
        world.archive.cutOff = [];
        await world.expectAfter(120_000, calm);
      }
    }).run());
}

test('a refusal for the lag waits for no sign of life, and names a limit that passes', () =>
  new World(false, async world => {
    const { scheduler } = world;
    await world.write(world.a, 't0');
    await scheduler.sleep(60_000);
    const diedAt = servingAt(world.a)[0].parts.host.clock.wall();
    world.a.servers[0].kill();
    await scheduler.sleep(30_000);
    for (const tenants of ['t0', '--all']) {
      const startedAt = scheduler.now;
      const { output, exitCode } = await world.atStandby(`failover ${tenants} --max-lag 5s`);
      expect(scheduler.now - startedAt).toBeLessThan(2_000);
      expect(exitCode).not.toBe(0);
      expect(output).toMatch(/the limit is 5000 ms\. No log is known to be missing, .* is [34]\d\.\d s old/);
      expect(output).toContain('--max-lag 2m');
      expect(output).not.toContain('--force');
    }
    expect(await world.atStandby('failover --all --max-lag 2m --primary-down')).toMatchObject({
      exitCode: 0,
    });
    const { failover } = await world.call<TenantInfo>(world.b, 'tenant-show', { name: 't0' });
    expect(failover).toMatchObject({ epoch: 2, lostTransactions: null });
    expect(failover?.keptScn).toBeLessThan(diedAt);
    expect(failover?.keptScn).toBeGreaterThan(diedAt - 12_000_000);
  }).run());

test('a paired standby tells a cut link from a dead primary', () =>
  new SiteRoles({ tenants: 2 }, async world => {
    const { a, b, network, scheduler } = world;
    for (const name of ['t0', 't1']) await untilFollowed(world, a, b, name);
    const causesAfter = async (ms: number) => {
      await scheduler.sleep(ms);
      const { output, exitCode } = await run(b, 'status');
      expect(exitCode).toBe(4);
      return output.match(/^(CRITICAL|WARNING): .*/gm);
    };
    network.partition(a.hosts, b.hosts);
    for (const ms of [45_000, 7_000, 7_000, 60_000])
      expect(await causesAfter(ms)).toEqual([
        expect.stringMatching(/^WARNING: a wrote to its archive at .* Do not fail over/),
      ]);
    world.kill(a);
    for (const ms of [35_000, 60_000])
      expect(await causesAfter(ms)).toEqual([expect.stringMatching(/^CRITICAL: a has been unreachable /)]);
  }).run());
