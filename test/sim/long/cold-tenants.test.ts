/** What operators, proxies and archives see of cold tenants, on whole servers under virtual time. */
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import type { ClusterInfo } from '../../../src/api/cluster/cluster-types.ts';
import { attention } from '../../../src/api/status/tenant-attention.ts';
import { must } from '../../../src/base/assert.ts';
import { unlessFailed } from '../../../src/base/errors.ts';
import { ServerWatch } from '../../../src/cluster/root/server-watch.ts';
import { replicasBehind } from '../../../src/ops/caught-up.ts';
import { nextSteps } from '../../../src/ops/cluster-steps.ts';
import { createMetrics } from '../../../src/ops/metrics.ts';
import { servingRole } from '../../../src/ops/probes.ts';
import { auditAfterMs } from '../../../src/replica/cold/limits.ts';
import { UserTenant } from '../../../src/replica/user-tenant.ts';
import { ColdTable } from '../../../src/sys/cold-table.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { runCommand } from '../clusters/cli.ts';
import { executeAt } from '../clusters/clients.ts';
import { ColdSites, coolAfterMs, ofTenants, servingAt } from '../clusters/cold-sites.ts';
import type { Site } from '../clusters/server.ts';
import { applyPatches, skip, wrap } from '../patch.ts';

/** Without tenants, the sites are not paired either. */
async function withCold(
  size: number,
  tenants: number,
  script: (sites: ColdSites) => Promise<void>,
): Promise<void> {
  class Scripted extends ColdSites {
    protected override async play(): Promise<Record<string, number>> {
      await (tenants === 0 ? this.startServers() : this.pair().then(() => this.populate(tenants)));
      await script(this);
      return {};
    }
  }
  await new Scripted(
    [size, 1],
    new SimRandom(1),
    process.env['OBSTANDBY_SIM_TRACE'] ? console.log : undefined,
  ).run();
}

const first = (site: Site) => must(servingAt(site)[0], 'a server');

test('after a restart, status, metrics and routes are current, and wake nothing', () =>
  withCold(3, 2, async sites => {
    const { a, b, scheduler } = sites;
    let leader: string | null | undefined;
    const costs = await scheduler.costs.during(async () => {
      await Promise.all([sites.restart(a), sites.restart(b)]);
      const since = first(a).process.clock.wall();
      await scheduler.sleep(30_000);
      const [[primary], [standby]] = [await sites.list(a), await sites.list(b)];
      expect(primary).toMatchObject({ cold: true, role: 'PRIMARY', followers: [{ connected: true }] });
      for (const scn of [primary.syncScn, primary.archive?.checkpointScn, standby.readableScn])
        expect(scn).toBeGreaterThan(since);
      expect(standby.standby?.lag.apply.seconds).toBeLessThan(2);
      leader = primary.placement?.leader;
      const cluster = await sites.call<ClusterInfo>(a, 'cluster-status');
      expect([nextSteps(cluster), replicasBehind(cluster)]).toEqual([[], 0]);
      const metrics = await Promise.all(
        servingAt(a).map(({ parts }) => createMetrics(() => parts.local.tenants())()),
      );
      expect(metrics.join().match(/obstandby_tenant_writable\{tenant="t0"\} 1/g)).toHaveLength(1);
      const { routes } = must(first(a).routes, 'a config server').feed;
      expect(routes.route(primary.tenantId)).toMatchObject({ role: 'PRIMARY', writable: true, epoch: 1 });
      expect(routes.linksOf(primary.tenantId)).toMatchObject([{ route: { role: 'STANDBY', site: b.id } }]);
      for (const site of [a, b])
        expect(await runCommand(first(site), ['status'])).toMatchObject({ exitCode: 0 });
    });
    expect(ofTenants(costs)).toEqual([]);
    const primaries = servingAt(a).filter(
      ({ parts }) => servingRole(parts.registry, 't0', parts.cold.local) === 'primary',
    );
    expect(primaries).toHaveLength(1);
    await primaries[0].parts.registry.whenAwake('t0');
    await executeAt(primaries[0], 't0', 'DELETE FROM list');
    expect((await sites.list(a)).find(({ name }) => name === 't0')?.placement?.leader).toBe(leader);
  }));

test('status shows a lost primary, a lost archive and an unanswered restart check', () =>
  withCold(1, 1, async sites => {
    const { a, b, scheduler } = sites;
    const problem = async (site: Site): Promise<string> => attention((await sites.list(site))[0]);
    sites.network.partition(a.hosts, b.hosts);
    sites.archive.state = 'silent';
    await scheduler.sleep(90_000);
    expect(await problem(b)).toMatch(/^CHECK NETWORK/);
    expect((await sites.list(b))[0].standby?.lag.flush.seconds).toBeGreaterThanOrEqual(90);
    expect(await problem(a)).toMatch(/^archive INTERRUPTED/);
    await sites.restart(a);
    expect(await problem(a)).toMatch(/restart check/);
    expect(await sites.write(a, 't0')).toBeNull();
    sites.network.heal();
    expect(await sites.write(a, 't0')).not.toBeNull();
  }));

test('commands work on cold tenants', () =>
  withCold(3, 1, async sites => {
    const { a, b } = sites;
    const leader = (await sites.list(a))[0].placement?.leader;
    for (const [site, words] of [
      [a, `cluster stop-server ${leader}`],
      [a, `cluster start-server ${leader}`],
      [a, 'backup t0'],
      [a, 'verify t0'],
      [a, 'archive status t0'],
      [a, 'tenant alter t0 --primary-zone zone2'],
      [b, 'switchover t0'],
      [a, 'switchover t0'],
      [b, 'tenant drop t0 --yes'],
      [a, 'tenant alter t0 --locality F@zone1,F@zone2'],
    ] as const) {
      await sites.untilCold();
      const { exitCode, output } = await runCommand(first(site), words.split(' '));
      expect(exitCode, `${words}: ${output}`).toBe(0);
      expect(output).not.toMatch(/not compared/);
    }
  }));

test('a session keeps its tenant warm, and an audit, an emptied archive and the setting 0 wake it', () =>
  withCold(1, 1, async sites => {
    const { a, b, scheduler } = sites;
    const opens = async (): Promise<string[]> =>
      (await scheduler.costs.during(() => scheduler.sleep(30_000))).flatMap(({ kind, server }) =>
        kind === 'open' ? server : [],
      );
    await sites.write(b, 't0', 10_000, 'SELECT 1');
    const session = first(b).parts.registry.get('t0').engine.openSession();
    await scheduler.sleep(10 * coolAfterMs);
    expect([...(await sites.list(a)), ...(await sites.list(b))].filter(({ cold }) => cold)).toEqual([]);
    await session.close();
    await sites.untilCold();

    expect(await opens()).toEqual([]);
    const path = fileURLToPath(sites.archive.location);
    for (const entry of readdirSync(path, { withFileTypes: true }))
      if (/^(tenant|quiet|watermarks)/.test(entry.name)) rmSync(join(path, entry.name), { recursive: true });
    expect(await opens()).toContain('a1');
    expect(await sites.call(a, 'archive-verify', { name: 't0' })).toMatchObject({ problems: [] });
    await sites.untilCold();

    const cooledBy = first(a).process.clock.wall();
    const aged = wrap(
      ColdTable.prototype,
      it => it.changes,
      async (real, ...request) => {
        const page = await real(...request);
        for (const entry of page.entries)
          if (entry.time <= cooledBy) Object.assign(entry, { time: entry.time - auditAfterMs * 1_000 });
        return page;
      },
    );
    onTestFinished(applyPatches([aged]));
    await sites.restart(a);
    expect(new Set(await opens())).toEqual(new Set(['a1', 'b1']));
    await sites.untilCold();

    Object.assign(a.servers[0].config.tenant, { coolAfterMs: 0 });
    await sites.restart(a);
    await scheduler.sleep(10 * coolAfterMs);
    for (const site of [a, b])
      expect((await first(site).parts.replicas.sys?.store?.cold.changes(0))?.entries).toEqual([]);
  }));

test('W1: a primary that keeps a probe waiting runs the whole restart check when it wakes', () =>
  withCold(1, 1, async sites => {
    const { a, b, scheduler } = sites;
    const slow = wrap(
      UserTenant,
      it => it.open,
      async (real, host, ...rest) => {
        if (host.siteId === a.id) await scheduler.sleep(20_000);
        return real(host, ...rest);
      },
    );
    onTestFinished(applyPatches([slow]));
    const failover = unlessFailed(sites.call(b, 'failover', { name: 't0', overrides: ['primary'] }));
    await scheduler.sleep(14_000);
    sites.network.partition(a.hosts, b.hosts);
    // The archive may answer the check, because a failover must claim it.
    const isOpen = (await sites.write(a, 't0', 20_000)) !== null;
    await failover;
    expect(isOpen).toBe((await sites.write(b, 't0')) === null);
  }));

test('H7: an archive-only standby sees a cold primary alive, follows its wake, and fences it', () =>
  withCold(1, 0, async sites => {
    const { a, b, scheduler, archive } = sites;
    const name = 'solo';
    await sites.call(a, 'archive-default', { dest: archive.location });
    await sites.call(a, 'tenant-create', { name, rootPassword: 'secret' });
    await scheduler.sleep(30_000);
    await sites.call(b, 'standby-create', { name, source: `LOCATION=${archive.location}` });
    const end = must(await sites.write(a, name, 10_000, 'CREATE TABLE list (id INT)'), 'a commit');
    await scheduler.sleep(40_000);
    const [{ log, standby }] = await sites.list(b);
    expect(log.endLsn).toBeGreaterThanOrEqual(end.lsn);
    expect(standby?.lag.apply.seconds).toBeLessThan(15);
    await expect(sites.call(b, 'failover', { name })).rejects.toMatchObject({
      code: expect.stringMatching(/^OBS_ROLE_PRIMARY/),
    });
    expect(await sites.list(a)).toMatchObject([{ cold: true, role: 'PRIMARY' }]);
    await sites.call(b, 'failover', { name, force: true });
    await scheduler.sleep(12_000);
    expect(await sites.list(a)).toMatchObject([{ role: 'STANDBY' }]);
  }));

test('Z8: late heartbeats of servers that still serve the sys tenant wake nothing', () =>
  withCold(3, 1, async sites => {
    const { a, scheduler } = sites;
    const costs = await scheduler.costs.during(async () => {
      const undo = applyPatches([skip(ServerWatch.prototype, it => it.hear)]);
      await scheduler.sleep(5_000);
      undo();
      const statuses = first(a).parts.control.node.topology?.servers.map(({ status }) => status);
      expect(statuses).not.toContain('ACTIVE');
      await sites.untilCold();
    });
    expect(ofTenants(costs)).toEqual([]);
  }));
