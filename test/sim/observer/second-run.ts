/**
 * X6: after a failover the mode is raised again without an operator, and a second automatic failover keeps X1
 * and X2.
 */
import { protectionOf } from '../../../src/role/protection/record.ts';
import { InvariantBroken } from '../role/invariants/all.ts';
import { type Machine, Sim, simulate, type Trace } from './machines.ts';
import { mustFailOver, mustRecover } from './recovery.ts';
import { ObserverWorld, thresholdMs } from './world.ts';

const modes = ['maximum-protection', 'maximum-availability', 'bounded-rpo'] as const;

export const runSecondDisaster = (seed: number, trace?: Trace): Promise<Record<string, number>> =>
  simulate(trace, () => {
    const sim = new Sim(seed, trace);
    const servers = [sim.random.between(1, 2), sim.random.between(1, 2)];
    const world = new ObserverWorld(sim, { servers, tenants: 2 });
    const [a, b] = [world.site('A'), world.site('B')];
    const wanted = new Map(world.tenants.map(tenant => [tenant, sim.random.pick(modes)]));
    sim.runFor(thresholdMs);
    for (const [tenant, mode] of wanted) world.protect(tenant, mode, 2_000);
    world.enable(a, { others: 'leave', intervalMs: 0, reinstates: true, observeOnly: false });
    const isArmed = (): boolean =>
      world.tenants.every(tenant =>
        tenant.roles.sites.every(({ row }) => {
          const { mode, promise } = protectionOf(row);
          return mode === wanted.get(tenant) && promise?.epoch === row.epoch && promise.isEnding !== true;
        }),
      );
    const restart = (machines: readonly Machine[]): void =>
      void sim.loop.after(0, () => sim.loop.after(0, world.crash(machines)));

    for (const lost of [a, b, a]) {
      if (!sim.runUntil(isArmed, 60_000))
        throw new InvariantBroken(`X6: ${lost.name} is not protected again`);
      sim.onStep = () => {};
      sim.runFor(3 * thresholdMs);
      sim.runUntil(isArmed, 60_000);
      const restore = sim.chance(0.5) ? world.isolate(lost.name) : world.crash(lost.machines);
      mustFailOver(world, lost, world.tenants);
      // One of the writes between the site's return and the raised mode is a crash.
      let steps = sim.random.between(1, 80);
      // A leader of sys that starts after the readmission never sees the revocation.
      let restartsWhenReadmitted = sim.chance(0.3);
      sim.onStep = ({ machine }) => {
        if (restartsWhenReadmitted && world.peerOf(lost).stored?.state.revocation === null) {
          restartsWhenReadmitted = false;
          sim.count('restarts at the readmission');
          restart(lost.machines);
        }
        steps -= 1;
        if (steps !== 0) return;
        sim.count('crashes while rearming');
        restart([machine]);
      };
      restore();
      mustRecover(world);
    }
    return sim.counts;
  });
