/** How much an operation, and an idle tenant, may ask of the SQLite workers. */
import { getCallSites } from 'node:util';
import { expect, test } from 'vitest';
import { proxyParameterDefaults } from '../../../src/api/proxy/proxy-parameters.ts';
import { ProbingProxy } from '../clusters/probing-proxy.ts';
import { SiteRoles } from '../clusters/site-roles.ts';
import { recordWorkerRequests, type WorkerRequest } from '../clusters/worker-requests.ts';

/** `holding` requests belong to a transaction that keeps the writer between them. */
function sysTrips(requests: readonly WorkerRequest[]): Record<'reads' | 'whole' | 'holding', number> {
  const ofSys = requests.filter(({ tenant }) => tenant === 'sys');
  const count = (kinds: RegExp) => ofSys.filter(({ kind }) => kinds.test(kind)).length;
  return {
    // Periodic queries name no tenants.
    reads: ofSys.filter(({ kind, sql }) => kind === 'read' && sql?.includes('json_each')).length,
    // Lone statements are left out, because background work of the site sends them at any time.
    whole: count(/^transaction$/),
    holding: count(/^(begin|step|commit|rollback)$/),
  };
}

function expectWithin(spent: Record<string, number>, budgets: Record<string, number>): void {
  for (const [kind, budget] of Object.entries(budgets)) {
    expect.soft(spent[kind], kind).toBeLessThanOrEqual(budget);
    expect.soft(spent[kind] > 0, `${kind} is counted`).toBe(budget > 0);
  }
}

test('a wake, and the first write after a failover, send their changes of the sys tenant whole', async () => {
  const during = recordWorkerRequests();
  await new SiteRoles({ tenants: 2, cools: true }, async world => {
    const { a, b } = world;
    await world.untilCold();
    const wake = sysTrips(await during(() => world.mustWrite(a, 't0')));
    await world.untilCold();
    world.kill(a);
    await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    const promotion = sysTrips(await during(() => world.mustWrite(b, 't1')));
    expectWithin(wake, { reads: 17, whole: 1, holding: 0 });
    expectWithin(promotion, { reads: 24, whole: 7, holding: 0 });
  }).run();
});

test('a crowd of wakes never holds the writer of the sys tenant', async () => {
  const during = recordWorkerRequests();
  await new SiteRoles({ tenants: 12, cools: true, hasArchive: false }, async world => {
    await world.untilCold();
    const wakeAll = () => Promise.all(world.names.map(name => world.mustWrite(world.a, name)));
    const { whole, holding } = sysTrips(await during(wakeAll));
    // Wakes begin a few at a time, so each may need its own transaction, at both sites.
    expectWithin({ whole, holding }, { whole: 2 * world.names.length, holding: 0 });
  }).run();
});

/** Counts the timers that the tenants' engines set while `work` runs. */
async function engineTimers({ servers }: SiteRoles, work: () => Promise<unknown>): Promise<number> {
  let count = 0;
  const undos = servers.map(({ serving }) => {
    const { clock } = serving.process;
    const { after } = clock;
    clock.after = function counted(...timer) {
      const [caller] = getCallSites(2).slice(1);
      if (/tenant\/main\/(idle|page-scrub)/.test(caller.scriptName)) count += 1;
      return after(...timer);
    };
    return () => Object.assign(clock, { after });
  });
  await work().finally(() => undos.forEach(undo => undo()));
  return count;
}

test('tenants behind a proxy cost little while they commit now and then, and nothing while idle', async () => {
  const during = recordWorkerRequests();
  await new SiteRoles({ tenants: 6, hasArchive: false }, async world => {
    const { a, b, names, scheduler } = world;
    const listed = (await world.call(a, 'tenant-list')).filter(({ name }) => names.includes(name));
    const proxy = new ProbingProxy(
      world,
      Object.fromEntries(listed.map(each => [each.name, each.incarnation])),
    );
    const measure = async (work: () => Promise<unknown>) => {
      const before = proxy.reports;
      let timers = 0;
      const all = await during(async () => (timers = await engineTimers(world, work)));
      const requests = all.filter(({ tenant }) => tenant !== 'sys');
      const count = (kind: string) => requests.filter(each => each.kind === kind).length;
      const [scrubs, checkpoints] = [count('verifyPages'), count('makeDurable')];
      return {
        reports: proxy.reports - before,
        requests: requests.length - scrubs,
        scrubs,
        checkpoints,
        timers,
      };
    };
    await scheduler.sleep(10_000);
    const committing = await measure(async () => {
      for (let round = 0; round < 4; round++) {
        for (const name of names) await world.mustWrite(a, name);
        await scheduler.sleep(10_000);
      }
    });
    const open = await measure(() => scheduler.sleep(40_000));
    await scheduler.sleep(200_000);
    const closed = await measure(() => scheduler.sleep(40_000));
    const engines = world.servers.flatMap(({ serving }) =>
      names.map(name => serving.sql.find(name, 'watch').engine),
    );
    // Each period has 12 replicas, and the first has 24 commits.
    // The scrubs and timers belong to the two servers, and do not grow with their tenants.
    expectWithin(committing, { reports: 0, requests: 72, scrubs: 40, checkpoints: 0, timers: 200 });
    expectWithin(open, { reports: 0, requests: 0, scrubs: 40, checkpoints: 0, timers: 200 });
    expectWithin(closed, { reports: 0, requests: 0, scrubs: 0, checkpoints: 0, timers: 0 });
    expect(engines.map(engine => engine.state().isSuspended)).not.toContain(false);

    const primaries = () => proxy.watches.map(({ routing }) => routing.primary?.member.cluster);
    expect(primaries()).toEqual(names.map(() => a.name));
    const { reports } = proxy;
    await world.changeRoles(b, { kind: 'switchover' });
    await scheduler.sleep(proxyParameterDefaults.probeIntervalMs + 10);
    expect(primaries()).toEqual(names.map(() => b.name));
    expect(proxy.reports).toBeGreaterThan(reports);
    proxy.stop();
  }).run();
});
