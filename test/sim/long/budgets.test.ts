/**
 * What each operation on one small tenant may cost, at both sites together and with the work that follows it.
 */
import { expect, test, vi } from 'vitest';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { probeKeptMs } from '../../../src/archive/limits.ts';
import { isBeacon } from '../../../src/archive/watermark/beacon.ts';
import { QuietMarkers } from '../../../src/archive/watermark/quiet-markers.ts';
import { must } from '../../../src/base/assert.ts';
import { openHostStore } from '../../../src/replica/sites/host-store.ts';
import { runCommand } from '../clusters/cli.ts';
import { type CostKind, totals } from '../clusters/costs.ts';
import { MeasuredSites } from '../clusters/measured.ts';
import { SimObserver } from '../clusters/observer.ts';
import { type DayLoad, OrdinaryDay, type Work } from '../clusters/ordinary-day.ts';
import { enable, protect, untilArmed } from '../clusters/protected-runs.ts';
import type { Server } from '../clusters/server.ts';
import { SiteRoles } from '../clusters/site-roles.ts';

const name = 'shop';

const budgets = {
  // Once for each location, not for each tenant.
  location: { archive: 12, login: 0, flush: 0, sysCommit: 1 },
  adopt: { archive: 73, login: 0, flush: 36, sysCommit: 12 },
  standby: { archive: 16, login: 4, flush: 24, sysCommit: 11 },
  switchover: { archive: 98, login: 4, flush: 11, sysCommit: 23 },
  restart: { archive: 75, login: 3, flush: 19, sysCommit: 3 },
  failover: { archive: 93, login: 0, flush: 8, sysCommit: 8 },
  return: { archive: 34, login: 5, flush: 13, sysCommit: 9 },
};

test('each operation stays within its budget', async () => {
  await new MeasuredSites(async sites => {
    const { a, b } = sites;
    const check = async (operation: keyof typeof budgets, work: () => Promise<unknown>) => {
      const spent = totals(await sites.measure(work));
      for (const [kind, budget] of Object.entries(budgets[operation]) as [CostKind, number][]) {
        expect.soft(spent[kind], `${kind} of ${operation}`).toBeLessThanOrEqual(budget);
        // A counter that is no longer connected would pass every budget.
        expect.soft(spent[kind] > 0, `${kind} of ${operation} is counted`).toBe(budget > 0);
      }
    };
    const { host } = must(a.serving, 'a server').parts;
    // The commits of the servers' start belong to no operation.
    await sites.scheduler.sleep(15_000);
    await check('location', async () => (await openHostStore(host, sites.archive.location, 'begin')).close());
    // The tenant must not gain from the probe that this has made.
    await sites.scheduler.sleep(probeKeptMs);
    await check('adopt', () => sites.adopt(name));
    await check('standby', () => sites.createStandby(name).then(() => sites.startArchive(b, name)));
    await check('switchover', () => sites.call(b, 'switchover', { name }));
    await check('restart', () => {
      b.kill();
      b.start();
      return sites.untilWritten(b, name);
    });
    b.kill();
    await sites.scheduler.sleep(20_000);
    await check('failover', () => sites.call(a, 'failover', { name, overrides: ['primary'] }));
    await check('return', async () => b.start());
    expect([await sites.write(a, name), await sites.write(b, name)]).toEqual([true, false]);
  }).run();
});

/**
 * The work of all servers, with a little room for where a window cuts the background work. An idle tenant's
 * remainder is of that kind. The window at rest has each site's stamp of the archive, which takes two requests
 * and two commits of `sys` once a minute: one for its own stamp, and one for having found the other's.
 */
const dayBudgets: Record<keyof Work, Record<DayLoad, number>> = {
  entry: { rest: 0.34, idle: 0, commitEvery1s: 1.1, commitEvery10s: 1.1 },
  paxos: { rest: 1.3, idle: 0, commitEvery1s: 6.5, commitEvery10s: 6.5 },
  heartbeat: { rest: 15, idle: 0, commitEvery1s: 0, commitEvery10s: 0 },
  siteMessage: { rest: 10.5, idle: 0, commitEvery1s: 3.5, commitEvery10s: 3.5 },
  workerRequest: { rest: 4.5, idle: 0.1, commitEvery1s: 5, commitEvery10s: 5 },
  scrub: { rest: 0.5, idle: 0.3, commitEvery1s: 0.3, commitEvery10s: 3 },
  // Four are the commit's. Each server also saves its durable ends, which only the commits of one second share.
  flush: { rest: 0.7, idle: 0, commitEvery1s: 5, commitEvery10s: 8 },
  sysCommit: { rest: 0.34, idle: 0, commitEvery1s: 0.01, commitEvery10s: 0.05 },
  login: { rest: 0, idle: 0, commitEvery1s: 0, commitEvery10s: 0 },
  archive: { rest: 0.14, idle: 0, commitEvery1s: 0.2, commitEvery10s: 1.5 },
  watermark: { rest: 0.4, idle: 0.05, commitEvery1s: 0.21, commitEvery10s: 2.1 },
  call: { rest: 23, idle: 0.1, commitEvery1s: 0.35, commitEvery10s: 2.2 },
  timer: { rest: 80, idle: 1.5, commitEvery1s: 9.5, commitEvery10s: 33 },
};

/** The work in a second of each further server that leads warm tenants, however many. */
const leadingBudgets: Partial<Work> = { heartbeat: 13.5, watermark: 1.2, call: 1.7, timer: 9 };
const secondsOf: Record<DayLoad, number> = { rest: 0, idle: 1, commitEvery1s: 1, commitEvery10s: 10 };

test.for([
  ['zone1', 0],
  ['RANDOM', 2],
] as const)('an ordinary day stays within its budgets, with the primary zone %s', async ([zone, further]) => {
  const tenants = 6;
  const day = new OrdinaryDay(tenants, zone);
  await day.run();
  for (const [kind, budgets] of Object.entries(dayBudgets) as [keyof Work, Record<DayLoad, number>][]) {
    for (const [load, budget] of Object.entries(budgets) as [DayLoad, number][]) {
      const details = day.details[load].filter(line => line.startsWith(kind)).join(', ');
      const fixed = (further * (leadingBudgets[kind] ?? 0) * secondsOf[load]) / tenants;
      expect
        .soft(day.work[load][kind], `${kind} of ${load} (${details})`)
        .toBeLessThanOrEqual(budget + fixed);
    }
    const isCounted = day.work.rest[kind] + day.work.commitEvery1s[kind] + day.work.commitEvery10s[kind] > 0;
    expect.soft(isCounted, `${kind} is counted`).toBe(kind !== 'login');
  }
});

test('role changes stop writes for few round trips', async () => {
  await new MeasuredSites(async sites => {
    const { a, b, archive, network, scheduler } = sites;
    const tripMs = 500;
    const within = (trips: number, ms: number) => {
      expect.soft(Math.floor(ms / tripMs)).toBeLessThanOrEqual(trips);
    };
    await sites.adopt(name);
    await sites.createStandby(name);
    archive.latencyMs = tripMs;
    await sites.startArchive(b, name);
    within(12, await sites.switchoverPauseMs(name, a, b));

    archive.latencyMs = 0;
    await sites.measure(() => sites.call(b, 'tenant-protection', { name, mode: 'maximum-protection' }));
    network.siteLatencyMs = tripMs / 2;
    within(7, await sites.switchoverPauseMs(name, b, a));

    await sites.measure(() => sites.write(a, name));
    await sites.measure(async () => a.kill());
    archive.latencyMs = tripMs;
    const requests = await scheduler.costs.during(() =>
      sites.call(b, 'failover', { name, overrides: ['primary'] }),
    );
    const starts = requests.filter(({ kind }) => kind === 'archive').map(({ at }) => at);
    within(18, Math.max(...starts) - Math.min(...starts));
  }).run();
});

test('the switchovers of a busy tenant with automatic failover stay within their requests', async () => {
  await new SiteRoles({ tenants: 1 }, async world => {
    const { a, b, archive, scheduler } = world;
    void new SimObserver(scheduler);
    await protect(world, 'maximum-availability');
    await enable(world);
    archive.latencyMs = 20;
    /** Returns the longest time without a commit. */
    const write = async (): Promise<{ from: number; to: number }> => {
      let [lastAt, pause] = [scheduler.now, { from: 0, to: 0 }];
      for (const end = scheduler.now + 4_000; scheduler.now < end; await scheduler.sleep(20)) {
        if (!(await world.write(a, 't0')) && !(await world.write(b, 't0'))) continue;
        if (scheduler.now - lastAt > pause.to - pause.from) pause = { from: lastAt, to: scheduler.now };
        lastAt = scheduler.now;
      }
      return pause;
    };
    // The first target has no destination yet, and sets its archive up after the promotion.
    for (const [target, budget] of [
      [b, { all: 86, paused: 10 }],
      [a, { all: 70, paused: 19 }],
    ] as const) {
      await untilArmed(world, target);
      await write();
      const stop = scheduler.costs.record();
      const [{ from, to }] = await Promise.all([write(), world.call(target, 'switchover', { name: 't0' })]);
      const requests = stop().filter(({ kind }) => kind === 'archive');
      const paused = requests.filter(({ at }) => at > from && at < to);
      expect.soft(requests.length).toBeLessThanOrEqual(budget.all);
      expect.soft(paused.length).toBeLessThanOrEqual(budget.paused);
      expect.soft(paused).not.toEqual([]);
    }
  }).run();
});

test('status names a tenant whose mode is pending after a failover', async () => {
  await new MeasuredSites(async sites => {
    const { a, b } = sites;
    const status = async () => (await runCommand(must(b.serving, 'a server'), ['status'])).output;
    await sites.adopt(name);
    await sites.createStandby(name);
    await sites.measure(() => sites.call(a, 'tenant-protection', { name, mode: 'maximum-protection' }));
    expect(await status()).not.toContain('not in force');
    await sites.measure(async () => a.kill());
    await sites.call(b, 'failover', { name, overrides: ['primary'] });
    expect(await status()).toMatch(/not in force .*: shop/);
  }).run();
});

const tenantAt = (sites: MeasuredSites, server: Server) =>
  sites.call(server, 'tenant-show', { name }) as Promise<TenantInfo>;

/** Runs `script` while a busy primary holds its log back from its archive. */
async function whileHoldingBack(script: (sites: MeasuredSites) => Promise<void>): Promise<void> {
  const world = new MeasuredSites(async sites => {
    const { a, b, scheduler } = sites;
    await sites.adopt(name);
    await sites.createStandby(name);
    await sites.startArchive(b, name);
    await sites.call(b, 'standby-create', { name: 'far', source: `LOCATION=${sites.archive.location}` });
    const writing = async () => {
      while (await sites.write(a, name)) await scheduler.sleep(1_000);
    };
    void writing();
    await scheduler.sleep(5_000);
    expect((await tenantAt(sites, a)).archive).toMatchObject({ lagTargetMs: 60_000, holdsLogBack: true });
    await script(sites);
  });
  await world.run();
}

test('a backup at the standby obtains the log that the primary holds back', async () => {
  await whileHoldingBack(async sites => {
    const { log } = await tenantAt(sites, sites.b);
    await sites.call(sites.b, 'backup', { name });
    expect((await tenantAt(sites, sites.a)).archive?.archivedLsn).toBeGreaterThanOrEqual(log.endLsn);
  });
});

test.for([
  ['archive-stop', {}],
  ['archive-state', { state: 'DEFER' }],
] as const)('%s first archives the log that was held back', async ([operation, input]) => {
  await whileHoldingBack(async sites => {
    const { log } = await tenantAt(sites, sites.a);
    await sites.measure(() => sites.call(sites.a, operation, { name, ...input }));
    const far = (await sites.call(sites.b, 'tenant-show', { name: 'far' })) as TenantInfo;
    expect(far.log.endLsn).toBeGreaterThanOrEqual(log.endLsn);
  });
});

test('a primary that holds log back is not taken for dead, and its archive has no gap after it dies', async () => {
  await whileHoldingBack(async sites => {
    const { a, b } = sites;
    const plan = () => sites.call(b, 'failover', { name: 'far', verify: true });
    await expect(plan()).rejects.toMatchObject({
      code: 'OBS_ROLE_PRIMARY_ALIVE',
      details: { witnesses: 'archive' },
    });

    // A reader that ignores beacons would promote the standby.
    const { evidence } = QuietMarkers.prototype;
    const mutant = vi.spyOn(QuietMarkers.prototype, 'evidence').mockImplementation(async function (
      this: QuietMarkers,
    ) {
      return (await evidence.call(this)).filter(({ marker }) => !isBeacon(marker));
    });
    await expect(plan().finally(() => mutant.mockRestore())).resolves.toMatchObject({ certificate: null });

    const { archive: before } = await tenantAt(sites, a);
    a.kill();
    await sites.measure(() => sites.call(b, 'failover', { name, overrides: ['primary'] }));
    const { archive: after } = await tenantAt(sites, b);
    expect(after).toMatchObject({ state: 'DOING', roundId: before?.roundId, lagTargetMs: 1_000 });
    expect(await sites.call(b, 'archive-verify', { name })).toMatchObject({ problems: [], holes: [] });
  });
});
