/** Many cold tenants that are asked for at once, on whole servers that are short of time. */
import { expect, onTestFinished, test } from 'vitest';
import { must } from '../../../src/base/assert.ts';
import { forEach } from '../../../src/lab/bench/fleet-sites.ts';
import { LoadShedder } from '../../../src/platform/load-shedder.ts';
import { TenantLeader } from '../../../src/replica/leader/tenant-leader.ts';
import { Wake } from '../../../src/replica/lifecycle/wake.ts';
import { takeoversAtOnceMax, wakeSlotsMax } from '../../../src/replica/limits.ts';
import { createTable, executeAt } from '../clusters/clients.ts';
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
  Object.assign(parts.host.pressure, { loop: load });
  return load;
}

test('N9: a crowd of cold tenants waits, and gets no error', () =>
  withSites(async sites => {
    const { a, scheduler } = sites;
    const servers = servingAt(a);
    const names = Array.from({ length: 2 * wakeSlotsMax }, (_, index) => `t${index}`);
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
  }));

test('a takeover waits while its server runs as many as it may', () =>
  withSites(async sites => {
    const { a, scheduler } = sites;
    await sites.call(a, 'tenant-create', { name: 't', rootPassword: 'secret' });
    must(await sites.write(a, 't', 10_000, createTable), 'the first commit');
    const others = Promise.withResolvers<void>();
    for (const { parts } of servingAt(a))
      for (let count = 0; count < takeoversAtOnceMax; count++)
        void parts.host.takeovers.run(() => others.promise);
    const leader = () => a.servers.find(({ serving }) => serving?.parts.registry.find('t')?.leadership);
    must(leader(), 'a leader').kill();
    expect(await scheduler.until(() => leader() !== undefined, 8_000)).toBe(false);
    others.resolve();
    expect(await scheduler.until(() => leader() !== undefined, 8_000)).toBe(true);
  }));

test('a proxy wakes a tenant at its listed leader alone, or elsewhere if that is down', () =>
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
          if (server.serving?.parts.registry.replica(name).wake?.demand === 'client') wakers.add(server.name);
        return proxy.watches[0].routing.primary?.answersWrites === true;
      };
      expect(await scheduler.until(isServed, 10_000)).toBe(true);
      proxy.stop();
      return [...wakers];
    };
    expect(await wakersOf(first)).toEqual([leader.name]);
    leader.kill();
    expect(await wakersOf(second)).not.toEqual([]);
  }));

test('a proxy sees a tenant as waking until its restart check has ended', () =>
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
  }));

/** Returns the tenants that have stayed cold through a switchover and a failover back. */
async function failBack(sites: ColdSites): Promise<string[]> {
  const { a, b } = sites;
  await sites.pair();
  await sites.populate(4);
  await sites.call(b, 'site-role-change', { kind: 'switchover' });
  await sites.untilCold();
  for (const server of b.servers) server.kill();
  await sites.call(a, 'site-role-change', { kind: 'failover', overrides: ['primary'] });
  return sites.names.filter(name => servingAt(a)[0].parts.registry.replica(name).kind === 'cold');
}

const hidesRoleChange = misreport(
  TenantLeader.prototype,
  it => it.isTakingRole,
  () => false,
);

test('N9: a tenant is reported as waking until its deferred role changes have ended', () =>
  withSites(async sites => {
    const cold = await failBack(sites);
    const servers = servingAt(sites.a);

    /** Whether there is a moment at which the tenant's leader neither accepts writes nor reports a wake. */
    const hasGap = async (name: string): Promise<boolean> => {
      // The messages of the replica that is asked open the others, one of which may win the election.
      servers[0].parts.registry.want(name, 'client');
      let isSilent = false;
      const isWritable = (): boolean => {
        const leader = servers.find(({ parts }) => parts.registry.find(name)?.replica.leads);
        if (leader === undefined) return false;
        if (leader.sql.find(name).writable()) return true;
        isSilent ||= leader.sql.waking(name) === undefined;
        return false;
      };
      expect(await sites.scheduler.until(isWritable, 30_000)).toBe(true);
      return isSilent;
    };
    expect(await hasGap(cold[0])).toBe(false);

    onTestFinished(applyPatches([hidesRoleChange]));
    expect(await hasGap(cold[1])).toBe(true);
  }));

test('a follower does not call a tenant a standby during its deferred promotion', () =>
  withSites(async sites => {
    const cold = await failBack(sites);
    const servers = servingAt(sites.a);
    const refusals = async (name: string): Promise<Set<string>> => {
      const codes = new Set<string>();
      const writes: Promise<unknown>[] = [];
      void servers[0].sql.wake(name);
      const follows = ({ parts }: Serving): boolean => {
        const replica = parts.registry.find(name)?.replica;
        return replica?.hasEngine === true && !replica.leads && replica.log.state().leader !== null;
      };
      const serves = (): boolean =>
        servers.some(({ parts }) => parts.registry.find(name)?.leadership?.serves);
      for (let round = 0; !serves(); round++) {
        expect(round).toBeLessThan(1_000);
        for (const serving of servers.filter(follows))
          writes.push(executeAt(serving, name, 'DELETE FROM list').catch(error => codes.add(error.code)));
        await sites.scheduler.sleep(2);
      }
      await Promise.all(writes);
      return codes;
    };
    expect([...(await refusals(cold[0]))]).toEqual(['OBS_TENANT_NOT_LEADER']);

    onTestFinished(applyPatches([hidesRoleChange]));
    expect(await refusals(cold[1])).toContain('OBS_TENANT_READ_ONLY');
  }));

test('a replica that another member has opened answers logins early, and names their limit', () =>
  withSites(async sites => {
    const [name] = await failBack(sites);
    const [first, second] = servingAt(sites.a);
    void first.sql.wake(name);
    expect(await sites.scheduler.until(() => second.parts.registry.find(name) !== undefined, 10_000)).toBe(
      true,
    );
    await sites.scheduler.sleep(0);
    void second.parts.registry.find(name).whenAwake();
    expect(answersEarly(second, name)).toBe(true);

    expect(second.sql.waking(name).waitMsMax).toBe(3_600_000);
  }));
