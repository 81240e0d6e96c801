/** What becomes of retention windows and other settings after role changes and edits, under virtual time. */
import { mkdirSync, rmSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Finding } from '../../../src/api/status/findings.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import { TenantHandlers } from '../../../src/ops/tenant-handlers.ts';
import { runCommand } from '../clusters/cli.ts';
import type { Site } from '../clusters/server.ts';
import { SiteRoles, type SiteRolesOptions } from '../clusters/site-roles.ts';

const dayMs = 86_400_000;

function configure(site: Site, days: number): void {
  for (const { config } of site.servers) {
    Object.assign(config.jobs, { retentionMs: days * dayMs });
  }
}

/** `days` are the windows in the configurations of sites a and b. */
function play(
  days: [number, number],
  script: (world: SiteRoles) => Promise<void>,
  options: Partial<SiteRolesOptions> = {},
) {
  const sites = new SiteRoles({ tenants: 2, cools: true, ...options }, async world => {
    await world.untilCold();
    await script(world);
  });
  configure(sites.a, days[0]);
  configure(sites.b, days[1]);
  return sites.run();
}

const command = (site: Site, args: readonly string[]) =>
  runCommand(must(site.servers[0].serving, 'a server'), [...args]);

async function run(world: SiteRoles, site: Site, line: string | readonly string[]): Promise<void> {
  const { exitCode, output } = await command(site, typeof line === 'string' ? line.split(' ') : line);
  expect(exitCode, `${String(line)}\n${output}`).toBe(0);
  await world.scheduler.sleep(4_000);
}

async function restart(world: SiteRoles, site: Site): Promise<void> {
  world.kill(site);
  await world.start(site);
  await world.scheduler.sleep(5_000);
}

/** Runs the retention job, and returns the days that its purge kept, or null if it made none. */
async function purgedTo(world: SiteRoles, site: Site, tenant: string): Promise<number | null> {
  const purges = vi.spyOn(TenantHandlers.prototype, 'purgeArchive').mockClear();
  onTestFinished(() => purges.mockRestore());
  await world.call(site, 'job-run', { kind: 'retention', tenant });
  await world.scheduler.sleep(4_000);
  const keepMs = purges.mock.lastCall?.[1].keepMs;
  return keepMs === undefined ? null : keepMs / dayMs;
}

async function adviceAt(site: Site): Promise<Finding[]> {
  const { findings } = JSON.parse((await command(site, ['status', '--json'])).output) as {
    findings: Finding[];
  };
  return findings.filter(({ area, severity }) => area === 'site' && severity === 'advice');
}

/** Runs the next step of the advice that has this text, which must end that advice. */
async function follow(world: SiteRoles, site: Site, text: string): Promise<void> {
  const problems = async () => (await adviceAt(site)).map(({ problem }) => problem).join('\n');
  expect(await problems()).toContain(text);
  const advice = (await adviceAt(site)).find(({ problem }) => problem.includes(text));
  for (const { args } of advice?.commands ?? [])
    expect(await command(site, args)).toMatchObject({ exitCode: 0 });
  await world.scheduler.sleep(4_000);
  expect(await problems()).not.toContain(text);
}

test('a window follows a single tenant there and back, and only an operator shortens it', () =>
  play([365, 14], async world => {
    const { a, b } = world;
    expect(await adviceAt(b)).toMatchObject([
      { problem: 'a: its configuration differs in jobs.retentionMs (365d there, 14d here)' },
    ]);
    await run(world, b, 'switchover t0');
    await run(world, b, 'jobs schedule retention --default');
    expect(await purgedTo(world, b, 't0')).toBe(365);
    expect((await command(b, ['jobs', 'list'])).output).toMatch(/t0 +retention .*keep 365d/);
    for (const [edited, kept] of [
      [30, 365],
      [20, 20],
    ] as const) {
      configure(b, edited);
      await restart(world, b);
      expect(await purgedTo(world, b, 't0')).toBe(kept);
    }
    await run(world, b, 'jobs schedule retention t0 --every 1d --keep 2d');
    await run(world, a, 'switchover t0');
    expect(await purgedTo(world, a, 't0')).toBe(2);
    await run(world, b, 'switchover t1');
    await follow(world, b, 't1: retention keeps 365d');
  }));

test('a window is shortened only once every server of a cluster has the new value', () =>
  play(
    [365, 365],
    async world => {
      const { a } = world;
      const [edited] = a.servers;
      Object.assign(edited.config.jobs, { retentionMs: 14 * dayMs });
      await restart(world, a);
      await world.call(a, 'tenant-transfer-leader', { name: 'sys', server: `${a.hosts[0]}:2885` });
      await world.scheduler.sleep(4_000);
      expect(await purgedTo(world, a, 't0')).toBe(365);
      configure(a, 14);
      await restart(world, a);
      await world.eventually('the window is 14 days', async () => (await purgedTo(world, a, 't0')) === 14);
    },
    { tenants: 1, sizes: [3, 1] },
  ));

test('after a failover, a dropped tenant keeps its window, also once it is back', () =>
  play([365, 14], async world => {
    const { a, b } = world;
    await run(world, a, 'tenant drop t1 --yes');
    world.kill(a);
    await run(world, b, 'failover --all --primary-down');
    const [dropped] = await must(b.servers[0].serving, 'a server')
      .parts.site.control()
      .catalogue.operations.droppedTenants('t1');
    expect(dropped.expireTime - dropped.dropTime).toBe(365 * dayMs * 1_000);
    await run(world, b, 'tenant undrop t1');
    expect([await purgedTo(world, b, 't0'), await purgedTo(world, b, 't1')]).toEqual([365, 365]);
  }));

test('an archive without a window gets none by a role change', () =>
  play([0, 14], async world => {
    await run(world, world.b, 'switchover --all');
    expect(await purgedTo(world, world.b, 't0')).toBeNull();
    await run(world, world.b, 'jobs schedule retention --every 1d --keep 14d');
    expect(await purgedTo(world, world.b, 't0')).toBe(14);
  }));

test.each([
  ['a takeover', ['restore --all --from URI --take-over --primary-down'], 365],
  [
    'a takeover without a catalogue',
    ['restore --all --from URI --take-over --primary-down --include-uncertain'],
    null,
  ],
  [
    'a takeover of an earlier time',
    ['restore --all --from URI --take-over --primary-down --until-scn SCN'],
    365,
  ],
  [
    'an unpaired standby',
    ['archive default URI', 'standby create t0 --location URI?tenant=t0', 'failover t0 --force'],
    365,
  ],
])('%s does not shorten the window', (_, lines, kept) =>
  play(
    [365, 14],
    async world => {
      const { a, b, archive, scheduler } = world;
      await world.mustWrite(a, 't0');
      const { log } = await world.call<TenantInfo>(a, 'tenant-show', { name: 't0' });
      await scheduler.sleep(25_000);
      for (const site of world.sites) world.kill(site);
      await scheduler.sleep(1);
      rmSync(b.servers[0].config.dataDirectory, { recursive: true });
      mkdirSync(b.servers[0].config.dataDirectory);
      if (kept === null) rmSync(new URL(`${archive.location}/catalogue`), { recursive: true });
      scheduler.block(b.bootstrap());
      await world.start(b);
      await scheduler.sleep(5_000);
      for (const line of lines)
        await run(world, b, line.replace('SCN', String(log.endScn)).replace('URI', archive.location));
      expect(await purgedTo(world, b, 't0')).toBe(kept);
    },
    { tenants: 1 },
  ),
);

test("a restored copy gets the site's window", () =>
  play(
    [365, 14],
    async world => {
      await run(world, world.b, `restore copy --from ${world.archive.location}?tenant=t0`);
      await run(world, world.b, 'failover copy');
      expect(await purgedTo(world, world.b, 'copy')).toBe(14);
    },
    { tenants: 1 },
  ));

test('status leads to the schedules that a role change has left behind', () =>
  play([14, 14], async world => {
    const { a, b } = world;
    expect([await adviceAt(a), await adviceAt(b)]).toEqual([[], []]);
    for (const line of [
      ['jobs', 'schedule', 'backup', '--cron', '30 2 * * *', '--jitter', '5m'],
      'jobs pause retention',
      'jobs schedule verify t0 --every 3h',
      'token create deploy',
    ])
      await run(world, a, line);
    expect(await adviceAt(a)).toEqual([]);
    await run(world, b, 'jobs schedule verify t0 --off');
    await run(world, b, 'switchover t0');
    await world.mustWrite(b, 't0');
    await world.scheduler.sleep(4_000);
    for (const text of ['the backup job', 'job is paused', 't0: the verify job'])
      await follow(world, b, text);
    expect(await adviceAt(b)).toMatchObject([{ problem: expect.stringContaining('API tokens deploy') }]);
    await run(world, b, 'token create deploy');
    expect([await adviceAt(a), await adviceAt(b)]).toEqual([[], []]);
  }));

test('status leads to an edit of the configuration that has had no effect', () =>
  play([14, 14], async world => {
    const { a, archive } = world;
    await run(world, a, 'jobs schedule retention --every 1d --keep 14d');
    configure(a, 90);
    Object.assign(a.servers[0].config.archive, { location: `${archive.location}-new?create=true` });
    await restart(world, a);
    for (const text of [
      'schedule overrides it',
      'archive.location: it has no effect',
      'the archive is still',
    ])
      await follow(world, a, text);
    expect(await purgedTo(world, a, 't0')).toBe(90);
    await world.untilAll(a, 'have moved', each => each.archive?.dest.includes('-new') === true);
  }));
