/** Many cold tenants that are asked for at once, on whole servers that are short of time. */
import { expect, onTestFinished, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { forEach } from '../../../src/lab/bench/fleet-sites.ts';
import { LoadShedder } from '../../../src/platform/load-shedder.ts';
import { TenantLeader } from '../../../src/replica/leader/tenant-leader.ts';
import { Wake } from '../../../src/replica/lifecycle/wake.ts';
import { clientWakesMax } from '../../../src/replica/limits.ts';
import { createTable } from '../clusters/clients.ts';
import { type ColdSites, servingAt } from '../clusters/cold-sites.ts';
import { ProbingProxy } from '../clusters/probing-proxy.ts';
import type { Serving } from '../clusters/server.ts';
import { answersEarly, logInAndWrite, withSites } from '../clusters/wakes.ts';
import { applyPatches, misreport } from '../patch.ts';

/**
 * Makes the server do one file or SQLite operation at a time. The backlog also delays the samples of its load
 * shedder, as a busy event loop would.
 */
function slowDown({ scheduler }: ColdSites, { process, parts }: Serving, operationMs: number): LoadShedder {
  let freeAt = 0;
  const backlogMs = (): number => Math.max(0, freeAt - scheduler.now);
  const io = process.io.bind(process);
  process.io = async start => {
    freeAt = scheduler.now + backlogMs() + operationMs;
    await scheduler.sleep(backlogMs());
    return io(start);
  };
  const { clock } = process;
  const load = new LoadShedder({ ...clock, after: (ms, run) => clock.after(ms + backlogMs(), run) }, 2_000);
  Object.assign(parts.host, { load });
  return load;
}

test('N9: a crowd of cold tenants waits, and gets no error', { tags: 'shard3' }, () =>
  withSites(async sites => {
    const { a, scheduler } = sites;
    const servers = servingAt(a);
    const names = Array.from({ length: 2 * clientWakesMax }, (_, index) => `t${index}`);
    await forEach(names, 4, async name => {
      await sites.call(a, 'tenant-create', { name, rootPassword: 'secret' });
      must(await sites.write(a, name, 10_000, createTable), 'the first commit');
    });
    const areCold = (): boolean =>
      servers.every(({ parts }) => parts.registry.replicas.every(({ kind }) => kind === 'cold'));
    let early: string[] = [];
    const crowd = async (): Promise<string[]> => {
      expect(await scheduler.until(areCold, 120_000)).toBe(true);
      const writes = names.map(name => logInAndWrite(sites, must(servers[0], 'a server'), name));
      early = names.filter(name => answersEarly(must(servers[0], 'a server'), name));
      const results = await Promise.allSettled(writes);
      return results.flatMap(result => (result.status === 'rejected' ? String(result.reason.code) : []));
    };
    const loads = servers.map(serving => slowDown(sites, serving, 10));
    let wasSaturated = false;
    void scheduler.until(() => (wasSaturated ||= loads[0]?.isSaturated === true), 180_000);
    expect(await crowd()).toEqual([]);
    expect(early).toEqual(names);
    expect(wasSaturated).toBe(true);

    // A wake that ends when it begins holds neither its slot nor its clients.
    const endsAtOnce = misreport(
      Wake.prototype,
      it => it.ended,
      () => Promise.resolve('leading' as const),
    );
    onTestFinished(applyPatches([endsAtOnce]));
    expect(await crowd()).toContain('OBS_TENANT_NOT_OPEN');
  }),
);

test(
  'a proxy wakes a tenant at its listed leader alone, or elsewhere if that is down',
  { tags: 'shard3' },
  () =>
    withSites(async sites => {
      const { a, scheduler } = sites;
      await sites.pair();
      await sites.populate(2);
      const [first, second] = await sites.list(a);
      const leader = a.servers.find(({ clusterAddress }) => clusterAddress === first.placement?.leader);
      const wakersOf = async ({ name, incarnation }) => {
        const proxy = new ProbingProxy(sites, { [name]: incarnation }, leader);
        const wakers = new Set();
        const isServed = () => {
          for (const server of sites.servers)
            if (server.serving?.parts.registry.replica(name).wake?.demand === 'client')
              wakers.add(server.name);
          return proxy.watches[0].routing.primary?.answersWrites === true;
        };
        expect(await scheduler.until(isServed, 10_000)).toBe(true);
        proxy.stop();
        return [...wakers];
      };
      expect(await wakersOf(first)).toEqual([leader.name]);
      leader.kill();
      expect(await wakersOf(second)).not.toEqual([]);
    }),
);

test('a proxy sees a tenant as waking until its restart check has ended', { tags: 'shard3' }, () =>
  withSites(async sites => {
    const { a, network, scheduler } = sites;
    await sites.pair();
    await sites.populate(1);
    await sites.call(a, 'tenant-protection', { name: 't0', mode: 'maximum-availability' });
    await sites.untilCold();
    network.siteLatencyMs = 100;
    const servers = servingAt(a);
    await Promise.all(servers.map(({ sql }) => sql.wake('t0')));
    const { sql } = servers.find(({ parts }) => parts.registry.find('t0').replica.leads);
    expect(sql.find('t0').writable()).toBe(false);
    expect(await scheduler.until(() => sql.waking('t0') === undefined, 10_000)).toBe(true);
    expect(sql.find('t0').writable()).toBe(true);
  }),
);

test(
  'N9: a tenant is reported as waking until its deferred role changes have ended',
  { tags: 'shard3' },
  () =>
    withSites(async sites => {
      const { a, b, scheduler } = sites;
      await sites.pair();
      await sites.populate(4);
      await sites.call(b, 'site-role-change', { kind: 'switchover' });
      await sites.untilCold();
      for (const server of b.servers) server.kill();
      await sites.call(a, 'site-role-change', { kind: 'failover' });
      const servers = servingAt(a);
      const cold = sites.names.filter(name => servers[0].parts.registry.replica(name).kind === 'cold');

      /** Whether there is a moment at which the tenant's leader neither accepts writes nor reports a wake. */
      const hasGap = async (name: string): Promise<boolean> => {
        // As when a follower has been asked, and its messages have opened the replica that wins the election.
        for (const { parts } of servers) parts.registry.want(name, 'client');
        for (const { parts } of servers) parts.registry.replica(name).wake.end('following');
        let isSilent = false;
        const isWritable = (): boolean => {
          const leader = servers.find(({ parts }) => parts.registry.find(name)?.replica.leads);
          if (leader === undefined) return false;
          if (leader.sql.find(name).writable()) return true;
          isSilent ||= leader.sql.waking(name) === undefined;
          return false;
        };
        expect(await scheduler.until(isWritable, 30_000)).toBe(true);
        return isSilent;
      };
      expect(await hasGap(cold[0])).toBe(false);

      onTestFinished(
        applyPatches([
          misreport(
            TenantLeader.prototype,
            it => it.isTakingRole,
            () => false,
          ),
        ]),
      );
      expect(await hasGap(cold[1])).toBe(true);
    }),
);
