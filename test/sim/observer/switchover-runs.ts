/**
 * Switchovers from A to B that lose a site (W44, W45). The tenant is in maximum availability, and with an
 * even seed the archive is the observer.
 */
import { must } from '../../../src/base/assert.ts';
import type { StepId } from '../../../src/role/steps.ts';
import { InvariantBroken } from '../role/invariants/all.ts';
import { freshCommand } from '../role/scenario.ts';
import type { ModelSite } from '../role/site.ts';
import type { Simulator } from '../simulators.ts';
import { type Process, Sim, simulate } from './machines.ts';
import { mustFailOver, mustRecover } from './recovery.ts';
import type { Site } from './site.ts';
import type { Tenant } from './tenant.ts';
import { ObserverWorld, thresholdMs } from './world.ts';

interface Scene {
  readonly sim: Sim;
  readonly world: ObserverWorld;
  readonly tenant: Tenant;
  readonly a: ModelSite;
  readonly b: ModelSite;
}

/** Each returns the function that ends it. */
export const faults = {
  crashes: (world: ObserverWorld, site: Site) => world.crash(site.machines),
  freezes: (world: ObserverWorld, site: Site) => world.pause(site.machines),
  'is isolated': (world: ObserverWorld, site: Site) => world.isolate(site.name),
};
export type Fault = keyof typeof faults;

const script =
  (play: (scene: Scene, seed: number) => void): Simulator =>
  (seed, { trace } = {}) =>
    simulate(trace, () => {
      const sim = new Sim(seed, trace);
      sim.grainMs = 100;
      const world = new ObserverWorld(sim, { servers: [1, 1], tenants: 1, usesArchive: seed % 2 === 0 });
      const tenant = must(world.tenants[0], 'a tenant');
      sim.runFor(thresholdMs);
      world.protect(tenant, 'maximum-availability', 1_000);
      world.enable(world.site('A'), { others: 'block', intervalMs: 0, reinstates: true, observeOnly: false });
      sim.runFor(2 * thresholdMs);
      play({ sim, world, tenant, a: tenant.roles.site('A'), b: tenant.roles.site('B') }, seed);
      mustRecover(world);
      return sim.counts;
    });

/**
 * Begins the switchover, and starts the fault after the first step at which `isDue`. Returns the function
 * that ends the fault, or null if the switchover has ended first.
 */
function switchOverUntil(
  { sim, world, tenant, b }: Scene,
  isDue: (process: Process) => boolean,
  site: string,
  fault: Fault,
): (() => void) | null {
  let end: (() => void) | null = null;
  sim.onStep = process => {
    if (!isDue(process)) return;
    sim.onStep = () => {};
    sim.loop.after(0, () => {
      end = faults[fault](world, world.site(site));
    });
  };
  tenant.command('B', freshCommand(tenant.roles, 'switchover'));
  sim.runUntil(() => end !== null || (b.writable && b.row.operation === null), thresholdMs);
  sim.onStep = () => {};
  return end;
}

const losePrimaryAt = (scene: Scene, step: StepId, fault: Fault): (() => void) =>
  must(
    switchOverUntil(scene, () => scene.a.row.step === step, 'A', fault),
    `a switchover that reaches step ${step}`,
  );

/** The other site takes over. A replaced primary follows it on its return, without a command. */
function mustBeReplaced({ sim, world, tenant, a, b }: Scene, lost: string, end: () => void): void {
  mustFailOver(world, world.site(lost), [tenant]);
  const hasFailedOver = tenant.primary?.row.opening?.kind === 'activate';
  sim.count(hasFailedOver ? 'failovers' : 'losses without a failover');
  end();
  const follows = (): boolean => a.pulling && a.restoreSource === b.address && a.row.fenced === null;
  if (lost === 'A' && hasFailedOver && !sim.runUntil(follows, 10 * thresholdMs))
    throw new InvariantBroken('W45: the replaced primary does not follow');
}

/** The seed is the number of the site's step after which it is lost. */
export const lostAtAnyStep = (site: string, fault: Fault): Simulator =>
  script((scene, seed) => {
    let steps = 0;
    const isDue = ({ machine }: Process): boolean => machine.party === site && ++steps === seed;
    const end = switchOverUntil(scene, isDue, site, fault);
    if (end !== null) mustBeReplaced(scene, site, end);
  });

export const lostPrimary = (step: StepId, fault: Fault): Simulator =>
  script(scene => mustBeReplaced(scene, 'A', losePrimaryAt(scene, step, fault)));

/** The replaced primary returns without a link to its target, and an operator rolls its half back. */
export const lateRollback = script(scene => {
  const { sim, world, tenant } = scene;
  const start = losePrimaryAt(scene, 'S3', 'crashes');
  mustFailOver(world, world.site('A'), [tenant]);
  const rejoin = world.cut(['A>B', 'B>A']);
  world.uncheckedStarts = 1;
  start();
  sim.runFor(thresholdMs);
  tenant.command('A', { kind: 'rollback' });
  sim.runFor(2 * thresholdMs);
  rejoin();
});

/** An operator promotes the target without waiting for the lease. It dies, and the sealed site returns. */
export const overriddenTarget = script(scene => {
  const { sim, world, tenant } = scene;
  const startPrimary = losePrimaryAt(scene, 'S6', 'crashes');
  const rejoin = world.cut(['A>B', 'B>A']);
  sim.runFor(sim.grainMs);
  const guards = { maxLagMs: null, force: false, overrides: ['primary', 'archive'], verify: false } as const;
  tenant.command('B', { kind: 'activate', operationId: tenant.roles.newOperationId(), ...guards });
  if (!sim.runUntil(() => world.invariants.lastWrite(tenant)?.site === 'B', thresholdMs))
    throw new InvariantBroken('W10: an override waited for the lease');
  const startTarget = world.crash(world.site('B').machines);
  startPrimary();
  sim.runFor(5 * thresholdMs);
  startTarget();
  rejoin();
});
