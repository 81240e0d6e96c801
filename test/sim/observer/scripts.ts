/** Fixed sequences for the mutants that random storms rarely expose. In each, A is the primary and is lost. */
import { must } from '../../../src/base/assert.ts';
import { InvariantBroken } from '../role/invariants/all.ts';
import { freshCommand } from '../role/scenario.ts';
import type { Simulator } from '../simulators.ts';
import { Sim, simulate } from './machines.ts';
import { mustFailOver, mustRecover } from './recovery.ts';
import type { Site } from './site.ts';
import type { Tenant } from './tenant.ts';
import { ObserverWorld, thresholdMs } from './world.ts';

interface Scene {
  readonly sim: Sim;
  readonly world: ObserverWorld;
  readonly tenant: Tenant;
  readonly a: Site;
}

/** `servers` is the number at each site. The tenant is in maximum performance. */
const script =
  (servers: readonly number[], play: (scene: Scene) => void, usesArchive = false): Simulator =>
  (seed, { trace } = {}) =>
    simulate(trace, () => {
      const sim = new Sim(seed, trace);
      sim.grainMs = 50;
      const world = new ObserverWorld(sim, { servers, tenants: 1, usesArchive });
      sim.runFor(thresholdMs);
      play({ sim, world, tenant: must(world.tenants[0], 'a tenant'), a: world.site('A') });
      return sim.counts;
    });

function enable(world: ObserverWorld, intervalMs = 0): void {
  world.enable(world.site('A'), { others: 'promote', intervalMs, reinstates: true, observeOnly: false });
  world.sim.runFor(thresholdMs);
}

/** A has its lease only from the observer, which restarts and then hears only B. */
export const observerRestarts = script([1, 1], ({ sim, world, tenant, a }) => {
  enable(world);
  world.cut(['A>B', 'B>A']);
  sim.runFor(2 * thresholdMs);
  world.cut(['A>observer']);
  const start = world.crash([world.observer.machine]);
  start();
  mustFailOver(world, a, [tenant]);
});

/** A's server pauses between its last request for the lease and the answer, for less than the time limit. */
export const lateLease = script([1, 1], ({ sim, world, tenant, a }) => {
  enable(world);
  a.onLeaseRequest = () => {
    a.onLeaseRequest = () => {};
    world.isolate('A');
    sim.loop.after(thresholdMs / 5 - 10, world.pause(a.machines));
  };
  mustFailOver(world, a, [tenant]);
});

/** A's leader pauses before a reply, and resumes after its site was replaced and readmitted. */
export const leaderOversleeps = script([2, 1], ({ sim, world, tenant, a }) => {
  enable(world);
  const { process } = must(tenant.serverAt(a), "the tenant's leader");
  world.isStormy = true;
  tenant.tick(true);
  const resume = world.pause([process.machine]);
  world.isStormy = false;
  const reconnect = world.isolate('A');
  mustFailOver(world, a, [tenant]);
  reconnect();
  mustRecover(world);
  resume();
  sim.runFor(thresholdMs);
});

/** Before the pair is enrolled, the tenant moves to C without B hearing of it. */
export const unseenSwitchover = script([1, 1, 1], ({ sim, world, tenant }) => {
  for (const link of ['A>B', 'B>A']) world.cutTenant(tenant, link);
  tenant.command('C', freshCommand(tenant.roles, 'switchover'));
  sim.runFor(thresholdMs);
  enable(world);
  world.isolate('A');
  sim.runFor(3 * thresholdMs);
});

/** A returns, but only the observer's answers reach its root service. Then B is lost, within the interval. */
export const secondLoss = script([1, 1], ({ sim, world, tenant, a }) => {
  enable(world, 100 * thresholdMs);
  const reconnect = world.isolate('A');
  mustFailOver(world, a, [tenant]);
  world.cut(['B1>A1']);
  reconnect();
  mustRecover(world);
  sim.runFor(thresholdMs);
  world.isolate('B');
  sim.runFor(3 * thresholdMs);
});

/** X14: an operator's failover revokes A's lease, and is rolled back. Then A reaches only the archive. */
function abandonFailover({ sim, world, tenant, a }: Scene): void {
  const b = world.site('B');
  world.enable(a, { others: 'leave', intervalMs: 0, reinstates: true, observeOnly: false });
  sim.runFor(2 * thresholdMs);
  world.cut(['A>B', 'B>A']);
  const reconnect = world.cut(['A>observer']);
  // A new leader does not continue the failover.
  sim.onStep = () => {
    if (tenant.roles.site('B').row.step !== 'F2') return;
    sim.onStep = () => {};
    sim.loop.after(0, () => tenant.lead(b, must(b.servers[0], 'a server')));
  };
  tenant.command('B', freshCommand(tenant.roles, 'activate'));
  if (!sim.runUntil(() => b.stored?.state.revocation === 'promoting', 5 * thresholdMs))
    throw new InvariantBroken("X3: no lease is revoked for an operator's failover");
  tenant.command('B', { kind: 'rollback' });
  reconnect();
  const since = sim.now;
  if (!sim.runUntil(() => (world.invariants.lastWrite(tenant)?.beganAt ?? 0) > since, 5 * thresholdMs))
    throw new InvariantBroken('X14: a revocation that promoted nothing keeps the primary closed');
}

export const abandonedFailover = script([1, 1], abandonFailover, true);
