/**
 * Switchovers from A to B that lose a site (W44, W45). The tenant is in maximum availability, and with an
 * even seed the archive is the observer.
 */
import { must } from '../../../src/base/assert.ts';
import type { ObError } from '../../../src/base/errors.ts';
import type { RoleCommand } from '../../../src/role/commands.ts';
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
  (play: (scene: Scene, seed: number) => void, { servers = [1, 1], heals = true } = {}): Simulator =>
  (seed, { trace } = {}) =>
    simulate(trace, () => {
      const sim = new Sim(seed, trace);
      sim.grainMs = 100;
      const world = new ObserverWorld(sim, { servers, tenants: 1, usesArchive: seed % 2 === 0 });
      const tenant = must(world.tenants[0], 'a tenant');
      sim.runFor(thresholdMs);
      world.protect(tenant, 'maximum-availability', 1_000);
      world.enable(world.site('A'), { others: 'block', intervalMs: 0, reinstates: true, observeOnly: false });
      sim.runFor(2 * thresholdMs);
      play({ sim, world, tenant, a: tenant.roles.site('A'), b: tenant.roles.site('B') }, seed);
      if (heals) mustRecover(world);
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
  const { sim, world } = scene;
  const startPrimary = losePrimaryAt(scene, 'S6', 'crashes');
  const rejoin = world.cut(['A>B', 'B>A']);
  sim.runFor(sim.grainMs);
  overrideAndLoseTarget(scene, startPrimary);
  rejoin();
});

const overriddenFailover = ({ roles }: Tenant): RoleCommand => ({
  ...freshCommand(roles, 'activate'),
  overrides: ['primary', 'archive'],
});

function overrideAndLoseTarget({ sim, world, tenant }: Scene, startPrimary: () => void): void {
  const since = sim.now;
  const isWritten = (): boolean => (world.invariants.lastWrite(tenant)?.beganAt ?? 0) > since;
  tenant.command('B', overriddenFailover(tenant));
  if (!sim.runUntil(isWritten, thresholdMs))
    throw new InvariantBroken('W10: an override waited for the lease');
  const startTarget = world.crash(world.site('B').machines);
  startPrimary();
  sim.runFor(5 * thresholdMs);
  startTarget();
}

function runUntil({ sim }: Scene, what: string, isDue: () => boolean): void {
  if (!sim.runUntil(isDue, 10 * thresholdMs)) throw new Error(`the script has not reached ${what}`);
}

/** Runs `act` once, after the first step at which `isDue`, and waits for that. */
function atStep(scene: Scene, what: string, isDue: () => boolean, act: () => void): void {
  const { sim } = scene;
  let hasActed = false;
  sim.onStep = () => {
    if (!isDue()) return;
    sim.onStep = () => {};
    sim.loop.after(0, () => {
      act();
      hasActed = true;
    });
  };
  runUntil(scene, what, () => hasActed);
}

/** B records a switchover, and the fault keeps its request for the seal in the network. */
function delaySealRequest(scene: Scene, fault: () => () => void): { heal(): void; deliver(): void } {
  const { tenant, a, b } = scene;
  let heal = (): void => {};
  tenant.command('B', freshCommand(tenant.roles, 'switchover'));
  atStep(
    scene,
    'the request for a seal',
    () => b.row.step === 'T1',
    () => (heal = fault()),
  );
  const { id: operationId, promisedIn } = must(b.row.operation, 'a switchover');
  const target = { site: 'B', address: b.address };
  const request = { op: 'seal', operationId, epoch: b.row.epoch, target, archiveName: null } as const;
  const deliver = (): void => {
    tenant.roles.deliver(a, { ...request, promisedIn, promisedBy: tenant.name });
    tenant.kick();
    runUntil(scene, 'the late seal', () => a.row.sealed !== null && a.row.step === null);
  };
  return { heal, deliver };
}

const cutLink =
  ({ world }: Scene) =>
  (): (() => void) =>
    world.cut(['A>B', 'B>A']);

function untilPromised(scene: Scene, standby: ModelSite): void {
  scene.sim.runFor(2 * thresholdMs);
  const { tenant } = scene;
  const isHeld = (): boolean =>
    standby.row.operation === null &&
    standby.row.protection?.promise?.version === (tenant.primary?.row.protection?.promise?.version ?? null);
  runUntil(scene, `a promise to ${standby.name}`, isHeld);
}

/** An operator's failover at B loses its leader when `isDue`, and is rolled back. */
function abandonFailover(scene: Scene, isDue: () => boolean): void {
  const { sim, world, tenant, b } = scene;
  const site = world.site('B');
  tenant.command('B', overriddenFailover(tenant));
  atStep(scene, 'the failover', isDue, () => tenant.lead(site, must(site.servers[0], 'a server')));
  sim.runFor(sim.grainMs);
  tenant.command('B', { kind: 'rollback' });
  runUntil(scene, 'the rollback of the failover', () => b.row.operation === null);
}

/** A switchover is rolled back before its primary is sealed. */
function abandonSwitchover(scene: Scene): void {
  delaySealRequest(scene, cutLink(scene)).heal();
  scene.tenant.command('B', { kind: 'rollback' });
  untilPromised(scene, scene.b);
}

/** A is sealed by a late request and dies. Then an operator promotes B, which dies in turn. */
function overrideLateSeal(scene: Scene, deliver: () => void): void {
  const { world } = scene;
  deliver();
  const rejoin = cutLink(scene)();
  overrideAndLoseTarget(scene, world.crash(world.site('A').machines));
  rejoin();
}

/** The request arrives after a failover and a switchover back. */
export const requestOfOldEpoch = script(scene => {
  const { world, tenant, a, b } = scene;
  const { heal, deliver } = delaySealRequest(scene, () => world.isolate('A'));
  mustFailOver(world, world.site('A'), [tenant]);
  heal();
  mustRecover(world);
  world.protect(tenant, 'maximum-availability', 1_000);
  untilPromised(scene, a);
  tenant.command('A', freshCommand(tenant.roles, 'switchover'));
  untilPromised(scene, b);
  overrideLateSeal(scene, deliver);
});

/** The request arrives after a later switchover was rolled back. */
export const requestOfOldSwitchover = script(scene => {
  const { heal, deliver } = delaySealRequest(scene, cutLink(scene));
  abandonFailover(scene, () => scene.b.row.step === 'F2');
  heal();
  untilPromised(scene, scene.b);
  abandonSwitchover(scene);
  overrideLateSeal(scene, deliver);
});

/** The target's failover is rolled back when its waiver is stored. The primary was never sealed. */
export const abandonedOverride = script(scene => {
  const { world, b } = scene;
  const { heal } = delaySealRequest(scene, cutLink(scene));
  const enrolment = must(b.row.operation?.promisedIn, 'a promise');
  abandonFailover(scene, () => world.observed(enrolment)?.waivers.some(({ epoch }) => epoch === 2) === true);
  heal();
  untilPromised(scene, b);
  mustBeReplaced(scene, 'A', world.crash(world.site('A').machines));
});

/** Returns the refusal of a forced failover at B, which reaches neither A nor the observer. */
function forceAlone(scene: Scene): ObError | null {
  const { world, tenant } = scene;
  world.isolate('B');
  let refusal: ObError | null | undefined;
  must(tenant.leaders.get('B'), 'a leader')
    .command(freshCommand(tenant.roles, 'activate', true))
    .then(
      () => (refusal = null),
      (error: ObError) => (refusal = error),
    );
  runUntil(scene, 'the end of the failover', () => refusal !== undefined);
  return refusal ?? null;
}

export const forcedAfterRollback = script(
  scene => {
    abandonSwitchover(scene);
    scene.world.crash(scene.world.site('A').machines);
    const refusal = forceAlone(scene);
    if (refusal !== null) throw new InvariantBroken(`W8: a forced failover has stopped: ${refusal.message}`);
  },
  { heals: false },
);

/** The failover needs a waiver. The operator does what its refusal says. */
export const forcedDuringSwitchover = script(
  scene => {
    const { sim, world, tenant } = scene;
    losePrimaryAt(scene, 'S6', 'crashes');
    if (forceAlone(scene)?.hint.includes('auto-failover disable --force') !== true)
      throw new InvariantBroken('W8: a forced failover that needs a waiver names no way forward');
    world.disable(world.site('B'), true);
    runUntil(scene, 'the end of the enrolment', () => !world.hasCommand);
    tenant.command('B', { kind: 'resume' });
    if (!sim.runUntil(() => world.invariants.lastWrite(tenant)?.site === 'B', thresholdMs))
      throw new InvariantBroken('W8: a forced failover is stopped although automatic failover is off');
  },
  { heals: false },
);

/** The third model is a second copy at site B, which no longer hears of the primary's promises. */
function addCopy(scene: Scene, wasPromised: boolean): ModelSite {
  const { sim, world, tenant, b } = scene;
  const copy = tenant.roles.site('C');
  tenant.depose('C', 0);
  copy.row = { ...copy.row, site: 'B', tenant: 'copy' };
  tenant.lead(world.site('C'), must(world.site('B').servers[0], 'a server'));
  // A primary that degrades would waive every earlier promise.
  const timeoutMs = 20 * thresholdMs;
  world.protect(tenant, 'maximum-availability', timeoutMs, wasPromised ? 'C' : 'B');
  untilPromised(scene, wasPromised ? copy : b);
  const rejoin = world.cut(['C>A']);
  sim.runFor(3 * sim.grainMs);
  must(tenant.leaders.get('C'), 'a leader').follow = () => {};
  rejoin();
  world.protect(tenant, 'maximum-availability', timeoutMs);
  untilPromised(scene, b);
  return copy;
}

/** The tenant switches over to the copy, unseen by the holder of the promise. Then the old primary dies. */
export const switchoverToCopy = (wasPromised: boolean): Simulator =>
  script(
    scene => {
      const { sim, world, tenant } = scene;
      const copy = addCopy(scene, wasPromised);
      for (const link of ['A>B', 'B>A']) world.cutTenant(tenant, link);
      tenant.command('C', freshCommand(tenant.roles, 'switchover'));
      runUntil(scene, 'the switchover', () => copy.writable);
      world.crash(world.site('A').machines);
      sim.runFor(5 * thresholdMs);
    },
    { servers: [1, 1, 1], heals: false },
  );

/** After a manual first half, an operator runs the second at both copies of the target's site. */
export const twoCopiesOnOneSeal = script(
  scene => {
    const { sim, tenant, a, b } = scene;
    addCopy(scene, false);
    tenant.command('A', freshCommand(tenant.roles, 'switchover-to-standby'));
    runUntil(scene, 'the first half', () => a.row.sealed !== null && a.row.operation === null);
    for (const model of ['B', 'C'])
      tenant.command(model, freshCommand(tenant.roles, 'switchover-to-primary'));
    runUntil(scene, 'the second half', () => b.writable || tenant.roles.site('C').writable);
    sim.runFor(thresholdMs);
  },
  { servers: [1, 1, 1], heals: false },
);

/** The target is cut off once it has the seal. The sealed site's rollback then reaches the other copy. */
export const rollbackAtOtherCopy = script(
  scene => {
    const { sim, world, tenant, b } = scene;
    const copy = addCopy(scene, false);
    tenant.command('B', freshCommand(tenant.roles, 'switchover'));
    const cut = (): void => {
      for (const link of ['A>B', 'B>A']) world.cutTenant(tenant, link);
    };
    atStep(scene, 'the claim', () => b.row.step === 'O4', cut);
    runUntil(scene, 'the promotion', () => b.writable);
    tenant.roles.misdirected.set(b.address, copy.address);
    tenant.command('A', { kind: 'rollback' });
    sim.runFor(thresholdMs);
  },
  { servers: [1, 1, 1], heals: false },
);

/** The holder's switchover stops after the seal, and an operator tries the copy instead. */
export const copyOnHoldersSeal = script(
  scene => {
    const { sim, world, tenant } = scene;
    addCopy(scene, false);
    const cutHolder = (): (() => void) => world.cutTenant(tenant, 'B>A');
    delaySealRequest(scene, cutHolder).deliver();
    tenant.command('C', freshCommand(tenant.roles, 'switchover'));
    sim.runFor(thresholdMs);
    world.crash(world.site('A').machines);
    mustFailOver(world, world.site('A'), [tenant]);
  },
  { servers: [1, 1, 1], heals: false },
);
