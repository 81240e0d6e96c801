/**
 * The main scenario, with one crash at a chosen step: a site is lost and replaced, returns, and is
 * readmitted.
 */
import type { ProtectionMode } from '../../../src/role/protection/record.ts';
import { Sim, simulate, type Trace } from './machines.ts';
import { mustFailOver, mustRecover } from './recovery.ts';
import { ObserverWorld, thresholdMs } from './world.ts';

export interface CrashRun {
  readonly mode: ProtectionMode;
  /** The number of the step, at any of the three parties, at which its process crashes. */
  readonly step: number;
  /** The process stays down until its lease and its grants have run out. */
  readonly isLong: boolean;
  readonly trace?: Trace;
}

/**
 * Resolves with the party that crashed, or with null if the scenario has fewer steps. Rejects when an
 * invariant breaks.
 */
export const runWithCrash = ({ mode, step, isLong, trace }: CrashRun): Promise<string | null> =>
  simulate(trace, () => {
    const sim = new Sim(1, trace);
    const world = new ObserverWorld(sim, { servers: [1, 1], tenants: 1 });
    const primary = world.site('A');
    sim.runFor(50);
    for (const tenant of world.tenants) world.protect(tenant, mode, 1_000);
    world.enable(primary, { others: 'promote', intervalMs: 0, reinstates: true, observeOnly: false });
    sim.runFor(thresholdMs);

    let steps = 0;
    let crashed: string | null = null;
    sim.onStep = ({ machine }) => {
      steps += 1;
      if (steps !== step) return;
      crashed = machine.party;
      sim.loop.after(0, () => sim.loop.after(isLong ? 2 * thresholdMs : 0, world.crash([machine])));
    };
    const reconnect = world.isolate(primary.name);
    mustFailOver(world, primary, world.tenants);
    reconnect();
    mustRecover(world);
    sim.onStep = () => {};
    mustRecover(world);
    return crashed;
  });
