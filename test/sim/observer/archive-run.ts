/**
 * One run with the shared archive as the observer. Half of the seeds are random runs. The others play a scene
 * that random faults rarely reach. X1 to X4 hold in all of them.
 */
import { must } from '../../../src/base/assert.ts';
import { archiveRestMs } from '../../../src/ops/auto-failover/limits.ts';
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

function mustServe({ sim, world, tenant }: Scene, site: string, why: string): void {
  const since = sim.now;
  const serves = (): boolean => {
    const last = world.invariants.lastWrite(tenant);
    return last?.site === site && last.beganAt > since;
  };
  if (!sim.runUntil(serves, 5 * thresholdMs))
    throw new InvariantBroken(`X4: ${site} acknowledges nothing ${why}`);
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
  const endings = [archive.slow('A', thresholdMs * (0.1 + sim.upTo(0.14))), archive.denyWrites('A')];
  sim.runFor(5 * thresholdMs);
  for (const end of [rejoin, ...endings]) end();
}

/** Neither a cut link nor a full archive stops the primary's lease, or replaces it. */
function cutOff(scene: Scene): void {
  const { sim, world, archive, a } = scene;
  world.invariants.mustNotStop = true;
  const free = sim.chance(0.5) ? archive.fill() : null;
  const rejoin = world.cut(sim.random.pick([['A>B'], ['B>A'], ['A>B', 'B>A']]));
  sim.runFor(4 * thresholdMs);
  if (a.servers.some(({ lease }) => !lease.isHeld)) throw new InvariantBroken('X4: A has lost its lease');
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
  const counted = (kind: string): number => sim.counts[`archive ${kind}`] ?? 0;
  const [reads, writes] = [counted('reads'), counted('writes')];
  sim.runFor(archiveRestMs / 4);
  if (counted('reads') > reads || counted('writes') > writes)
    throw new InvariantBroken('X9: a healthy pair uses the archive for its leases');
}

const scenes = [emptied, slow, cutOff, copied, hungDisk, manual, rest];

export function runWithArchive(seed: number, trace?: Trace): Promise<Record<string, number>> {
  if (seed % 2 === 0) return runRandom(seed, trace, true);
  return simulate(trace, () => {
    const sim = new Sim(seed, trace);
    const play = must(scenes[((seed - 1) / 2) % scenes.length], 'a scene');
    sim.grainMs = 100;
    const servers = [play === hungDisk ? 1 : sim.random.between(1, 2), sim.random.between(1, 2)];
    const world = new ObserverWorld(sim, { servers, tenants: 1, usesArchive: true });
    const [a, b, tenant] = [world.site('A'), world.site('B'), must(world.tenants[0], 'a tenant')];
    sim.runFor(thresholdMs);
    world.protect(tenant, 'maximum-availability', play === hungDisk ? 60_000 : 1_000);
    const settings = { others: 'leave', intervalMs: 0, reinstates: true, observeOnly: false } as const;
    world.enable(sim.random.pick([a, b]), { ...settings, manual: play === manual });
    sim.runFor(2 * thresholdMs);
    play({ sim, world, archive: must(world.archive, 'an archive'), a, b, tenant });
    mustRecover(world);
    sim.count(`scene ${play.name}`);
    return sim.counts;
  });
}
