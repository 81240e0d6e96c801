/**
 * One run with the shared archive as the observer. Half of the seeds are random runs. The others play a scene
 * that random faults rarely reach. X1 to X4 and X10 hold in all of them.
 */
import { must } from '../../../src/base/assert.ts';
import { archiveRestMs } from '../../../src/ops/auto-failover/limits.ts';
import { isDegraded, protectionOf } from '../../../src/role/protection/record.ts';
import { InvariantBroken } from '../role/invariants/all.ts';
import type { ModelArchive } from './archive.ts';
import { Sim, simulate, type Trace } from './machines.ts';
import { runRandom } from './random-run.ts';
import { mustFailOver, mustRecover } from './recovery.ts';
import type { Site } from './site.ts';
import type { Tenant } from './tenant.ts';
import { ObserverWorld, thresholdMs } from './world.ts';

interface Scene {
  readonly sim: Sim;
  readonly world: ObserverWorld;
  readonly archive: ModelArchive;
  readonly a: Site;
  readonly b: Site;
  /** Its primary is at A, in maximum availability. */
  readonly tenant: Tenant;
}

/** The threshold of an enrolment that names none, and the lease between the sites that comes with it. */
const defaults = { thresholdMs: 3_000, peerLeaseMs: 2_000 };
/** For the renewals, whose timers are late here, and the promotion. */
const slackMs = 800;

function mustServe({ sim, world, tenant }: Scene, site: string, why: string, invariant = 'X4'): void {
  const since = sim.now;
  const serves = (): boolean => {
    const last = world.invariants.lastWrite(tenant);
    return last?.site === site && last.beganAt > since;
  };
  if (!sim.runUntil(serves, 5 * thresholdMs))
    throw new InvariantBroken(`${invariant}: ${site} acknowledges nothing ${why}`);
}

/** The replaced site reaches the archive again, which has lost the revocation, but not the other site. */
function emptied({ sim, world, archive, a, tenant }: Scene): void {
  const rejoin = world.cut(['A>B', 'B>A']);
  const reconnect = sim.chance(0.5) ? world.cut(['A>observer']) : archive.reset('A');
  mustFailOver(world, a, [tenant]);
  archive.medium.objects.clear();
  reconnect();
  sim.runFor(3 * thresholdMs);
  rejoin();
}

/** The primary's site gets its responses late, and cannot show that it is alive. */
function slow({ sim, world, archive }: Scene): void {
  const rejoin = world.cut(['A>B', 'B>A']);
  // It has announced itself by then, or never does.
  sim.runFor(sim.random.pick([0, 0.4, 0.4]) * thresholdMs);
  const endings = [archive.slow('A', thresholdMs * (0.1 + sim.upTo(0.14))), archive.denyWrites('A')];
  sim.runFor(5 * thresholdMs);
  for (const end of [rejoin, ...endings]) end();
}

/** A cut link stops no lease, even if the signs of life are unreadable. A full archive moves nothing. */
function cutOff(scene: Scene): void {
  const { sim, world, archive, a } = scene;
  const free = sim.chance(0.3) ? archive.fill() : null;
  world.invariants[free === null ? 'mustNotStop' : 'mustNotReplace'] = true;
  archive.areSignsUnreadable = sim.chance(0.5);
  const rejoin = world.cut(sim.random.pick([['A>B'], ['B>A'], ['A>B', 'B>A']]));
  sim.runFor(4 * thresholdMs);
  if (free === null && a.servers.some(({ lease }) => !lease.isHeld))
    throw new InvariantBroken('X4: A has lost its lease');
  if (free === null) mustServe(scene, 'A', 'without its standby');
  rejoin();
  sim.runFor(thresholdMs);
  free?.();
  world.invariants.mustNotStop = false;
}

/** The standby's site reads a copy, in which a revocation would stop nothing. */
function copied(scene: Scene): void {
  const { sim, world, archive, b } = scene;
  const restore = archive.copyFor('B');
  b.stamp = 'missed';
  const rejoin = world.cut(['A>B', 'B>A']);
  sim.runFor(4 * thresholdMs);
  mustServe(scene, 'A', 'while the other site reads a copy');
  restore();
  rejoin();
  sim.runFor(thresholdMs);
  b.stamp = 'found';
}

/** X8: the primary's process and network live on, but its disk finishes no write. */
function hungDisk({ sim, world, a, tenant }: Scene): void {
  const release = a.hangDisk();
  const reconnect = world.cutTenant(tenant, 'B>A');
  const replaced = sim.runUntil(() => tenant.primary?.name === 'B', 5 * thresholdMs);
  if (!replaced) throw new InvariantBroken('X8: a site that cannot commit keeps its lease');
  release();
  reconnect();
}

/** Nothing is promoted until an operator asks, and then only after the lease has ended. */
function manual(scene: Scene): void {
  const { sim, world, tenant } = scene;
  const reconnect = world.isolate('A');
  sim.runFor(sim.upTo(5 * thresholdMs));
  if (tenant.roles.site('B').row.role !== 'STANDBY')
    throw new InvariantBroken('X2: promoted without an operator');
  const operationId = tenant.roles.newOperationId();
  const guards = { maxLagMs: null, force: false, overrides: [], verify: false };
  tenant.command('B', { kind: 'activate', operationId, ...guards });
  mustServe(scene, 'B', 'after a manual failover');
  reconnect();
}

/** A healthy pair writes nothing, and each site looks once in an interval. */
function rest({ sim }: Scene): void {
  sim.runFor(thresholdMs);
  const counted = (kind: string): number => sim.counts[`archive ${kind}`] ?? 0;
  const [reads, writes] = [counted('reads'), counted('writes')];
  sim.runFor(archiveRestMs / 4);
  if (counted('reads') > reads || counted('writes') > writes)
    throw new InvariantBroken('X9: a healthy pair uses the archive for its leases');
}

/**
 * Cuts the link until the tenant is degraded. The second tenant keeps its promise, so a revocation would
 * promote that one and strand the first.
 */
function whileDegraded(scene: Scene, play: () => (() => void) | void): void {
  const { sim, world, tenant } = scene;
  const rejoin = world.cut(['A>B', 'B>A']);
  world.invariants.mustNotReplace = true;
  sim.runUntil(() => isDegraded(protectionOf(tenant.roles.site('A').row)), 5 * thresholdMs);
  sim.runFor(sim.upTo(thresholdMs));
  const end = play();
  sim.runFor(3 * thresholdMs);
  mustServe(scene, 'A', 'although it and the archive are healthy', 'X10');
  end?.();
  rejoin();
}

/** X10: the archive is away for both sites while their link is cut, and returns for the standby first. */
function outage(scene: Scene): void {
  const { sim, world, archive } = scene;
  whileDegraded(scene, () => {
    const hangs = sim.chance(0.3);
    const fail = (site: string) => (hangs ? world.cut([`${site}>observer`]) : archive.reset(site));
    const [restoreA, restoreB] = [fail('A'), fail('B')];
    sim.runFor(thresholdMs * (0.5 + sim.upTo(6)));
    restoreB();
    // A request that hangs is given up only after a threshold.
    sim.runFor(thresholdMs * (hangs ? sim.upTo(0.4) : 1.6 - sim.upTo(1)));
    restoreA();
  });
}

/** X10: the primary answers a suspicion in time, even if the site that raised it has died since. */
function suspected(scene: Scene): void {
  const { sim, world, a, b } = scene;
  whileDegraded(scene, () => {
    const resume = world.pause(a.machines);
    sim.runFor(thresholdMs * (1.2 + sim.upTo(0.4)));
    const start = sim.chance(0.5) ? world.crash(b.machines) : undefined;
    resume();
    return start;
  });
}

/** X10: both machines stall, and the standby resumes a moment sooner. */
function stalledTogether({ sim, world, a, b }: Scene): void {
  sim.runFor(2 * thresholdMs);
  world.invariants.mustNotReplace = true;
  const [resumeA, resumeB] = [world.pause(a.machines), world.pause(b.machines)];
  sim.runFor(thresholdMs * (1 + sim.upTo(3)));
  resumeB();
  sim.runFor(thresholdMs * (0.1 + sim.upTo(0.2)));
  resumeA();
  sim.runFor(2 * thresholdMs);
}

/** X3: a site that was no reader is replaced after one threshold, or one lease if it refuses connections. */
function lost({ sim, world, a, tenant }: Scene): void {
  sim.runFor(2 * defaults.thresholdMs);
  const isStopped = sim.chance(0.5);
  const start = isStopped ? world.stop(a) : world.crash(a.machines);
  const limitMs = (isStopped ? defaults.peerLeaseMs : defaults.thresholdMs) + slackMs;
  if (!sim.runUntil(() => tenant.primary?.name === 'B', limitMs))
    throw new InvariantBroken(`X3: a lost site is not replaced within ${limitMs} ms`);
  start();
}

/** The primary runs on behind a firewall that refuses connections, and does not reach the archive. */
function firewall({ sim, world, a, tenant }: Scene): void {
  sim.runFor(2 * defaults.thresholdMs);
  const endings = [world.isolate('A'), world.refuse(a)];
  mustFailOver(world, a, [tenant]);
  for (const end of endings) end();
}

/** The primary stalls for about one of the timers, and is then lost within the minimum interval. */
function stalls({ sim, world, tenant }: Scene): void {
  const primary = (): Site => world.site(must(tenant.primary, 'a primary').name);
  const isProtected = (): boolean =>
    tenant.roles.sites.every(({ row }) => {
      const { promise } = protectionOf(row);
      return promise?.epoch === row.epoch && promise.isEnding !== true;
    });
  for (let count = 0; count < 2; count += 1) {
    sim.runFor(2 * defaults.thresholdMs);
    const timerMs = defaults.thresholdMs * sim.random.pick([1 / 4, 2 / 3, 1, 1, 1.2, 2, 3]);
    const resume = world.pause(primary().machines);
    sim.runFor(timerMs - 300 + sim.upTo(600));
    resume();
    sim.runFor(defaults.thresholdMs);
    if (!sim.runUntil(isProtected, 2 * defaults.thresholdMs))
      throw new InvariantBroken('X6: the pair is not protected again soon after a stall');
  }
  mustRecover(world);
  const site = primary();
  const start = world.crash(site.machines);
  if (!sim.runUntil(() => primary() !== site, 4 * defaults.thresholdMs + 2 * slackMs))
    throw new InvariantBroken('X10: the minimum interval leaves the tenant without a primary');
  start();
}

/** A site of release 0.8 keeps its lease through the archive, and is replaced only after that has run out. */
function oldPrimary(scene: Scene): void {
  const { sim, world, archive, a } = scene;
  sim.runFor(2 * thresholdMs);
  world.invariants.mustNotStop = true;
  const rejoin = world.cut(['A>B', 'B>A']);
  sim.runFor(3 * thresholdMs);
  mustServe(scene, 'A', 'with release 0.8');
  world.invariants.mustNotStop = false;
  const allow = archive.denyWrites('A');
  mustFailOver(world, a, world.tenants.slice(1));
  allow();
  rejoin();
}

/** X9: a link that flaps adds entries only at a bounded rate. */
function flapping({ sim, world, archive }: Scene): void {
  for (const tenant of world.tenants) world.protect(tenant, 'maximum-protection', 1_000);
  const flaps = 30;
  for (let count = 0; count < flaps; count += 1) {
    const rejoin = world.refuse(world.site('B'));
    sim.runFor(thresholdMs / 5);
    rejoin();
    sim.runFor(thresholdMs);
  }
  if (archive.medium.objects.size > 1.5 * flaps)
    throw new InvariantBroken(`X9: ${flaps} flaps left ${archive.medium.objects.size} objects`);
}

const withTwoTenants = [outage, suspected, oldPrimary];
const withDefaults = [lost, firewall, stalls];
const scenes = [
  emptied,
  slow,
  cutOff,
  copied,
  hungDisk,
  manual,
  rest,
  ...withTwoTenants,
  stalledTogether,
  flapping,
  ...withDefaults,
];

export function runWithArchive(seed: number, trace?: Trace): Promise<Record<string, number>> {
  if (seed % 2 === 0) return runRandom(seed, trace, true);
  return simulate(trace, () => {
    const sim = new Sim(seed, trace);
    const play = must(scenes[((seed - 1) / 2) % scenes.length], 'a scene');
    sim.grainMs = 100;
    const hasDefaults = withDefaults.includes(play);
    const most = play === hungDisk || hasDefaults ? 1 : 2;
    const servers = [sim.random.between(1, most), sim.random.between(1, most)];
    const tenants = withTwoTenants.includes(play) ? 2 : 1;
    const world = new ObserverWorld(sim, { servers, tenants, usesArchive: true });
    const [a, b, tenant] = [world.site('A'), world.site('B'), must(world.tenants[0], 'a tenant')];
    if (play === oldPrimary) world.downgrade(a);
    sim.runFor(thresholdMs);
    world.protect(tenant, 'maximum-availability', play === hungDisk ? 60_000 : 1_000);
    for (const other of world.tenants.slice(1)) world.protect(other, 'maximum-protection', 1_000);
    const settings = { others: 'leave', intervalMs: 0, reinstates: true, observeOnly: false } as const;
    const timers = hasDefaults && { thresholdMs: undefined, intervalMs: 600_000 };
    world.enable(sim.random.pick([a, b]), { ...settings, ...timers, manual: play === manual });
    sim.runFor(2 * thresholdMs);
    play({ sim, world, archive: must(world.archive, 'an archive'), a, b, tenant });
    mustRecover(world);
    sim.count(`scene ${play.name}`);
    return sim.counts;
  });
}
