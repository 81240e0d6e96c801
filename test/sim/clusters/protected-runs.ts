/**
 * Cold tenants under a protection policy. A seed chooses one script, the sizes of the sites, and the moments
 * of its faults.
 */
import type { SiteInfo } from '../../../src/api/site/site-types.ts';
import type { LossCertificate, TenantInfo } from '../../../src/api/tenant-types.ts';
import { ObError } from '../../../src/base/errors.ts';
import { ColdRoles } from '../../../src/ops/role-change/cold-roles.ts';
import type { ProtectionMode } from '../../../src/role/protection/record.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { applyPatches, wrap } from '../patch.ts';
import { totals } from './costs.ts';
import { Violation } from './history.ts';
import { SimObserver } from './observer.ts';
import type { Site } from './server.ts';
import { SiteRoles } from './site-roles.ts';

type Script = (world: SiteRoles, random: SimRandom, observer: SimObserver) => Promise<void>;

const timeoutMs = 20_000;

export function check(holds: boolean, what: string): void {
  if (!holds) throw new Violation(what);
}

export async function protect(world: SiteRoles, mode: ProtectionMode, ms = timeoutMs): Promise<void> {
  await world.call(world.a, 'protection-policy', { mode, timeoutMs: ms });
  for (const site of world.sites)
    await world.untilAll(site, `are in ${mode}`, ({ protection }) => protection?.level === mode);
}

export const enable = (world: SiteRoles, others = 'leave'): Promise<unknown> =>
  world.call(world.a, 'auto-failover-enable', {
    observer: 'observer:2889',
    secret: 'secret'.repeat(8),
    others,
    thresholdMs: 5_000,
    intervalMs: 0,
    reinstates: true,
  });

export const untilArmed = (world: SiteRoles, standby: Site): Promise<void> =>
  world.eventually(`X6: ${standby.name} could take every tenant over`, async () => {
    const { autoFailover } = await world.call<SiteInfo>(standby, 'site-status');
    const takeover = autoFailover?.takeovers.find(({ to }) => to === standby.name);
    return takeover?.synchronous === world.names.length && takeover.obstacles.length === 0;
  });

export async function mustKeep(world: SiteRoles, site: Site, name: string, invariant: string): Promise<void> {
  await world.mustWrite(site, name);
  const missing = await world.missing(site, name);
  check(missing.length === 0, `${invariant}: ${name} lacks row ${missing.join()} at ${site.name}`);
  const { protection } = await world.call<LossCertificate>(site, 'certificate', { name });
  check(protection?.verdict === 'certified', `${name} is not certified: ${protection?.why}`);
}

/**
 * A switchover and three automatic failovers. Each time one tenant wakes as its site is cut off, and two stay
 * cold.
 */
const disasters: Script = async (world, random, observer) => {
  const { a, b, scheduler, network, names } = world;
  await world.untilCold();
  await scheduler.sleep(30_000);
  await world.untilCold();
  const isUntouched = await world.concerns(names.slice(2));
  const costs = await scheduler.costs.during(async () => {
    await protect(world, random.pick(['maximum-protection', 'maximum-availability'] as const));
    await enable(world);
    await untilArmed(world, b);
    await world.changeRoles(b, { kind: 'switchover' });
    for (const [lost, survivor] of [
      [b, a],
      [a, b],
      [b, a],
    ]) {
      await untilArmed(world, survivor);
      await world.untilCold();
      const early = world.write(lost, 't1');
      await scheduler.sleep(random.between(0, 300));
      network.partition(a.hosts, b.hosts);
      observer.cutOff.add(lost.name);
      const late = world.write(lost, 't0');
      await world.untilAll(survivor, 'are promoted', ({ role }) => role === 'PRIMARY');
      if (random.chance(1, 2)) world.kill(lost);
      world.count(lost.isDown ? 'lost site killed' : 'lost site only cut off');
      for (const name of ['t0', 't1']) await mustKeep(world, survivor, name, 'X2');
      network.heal();
      observer.cutOff.clear();
      await Promise.all([early, late, world.start(lost)]);
      // A root service dies while the rows are handed over and armed.
      await scheduler.sleep(random.between(0, 5_000));
      world.kill(lost);
      await world.start(lost);
    }
    await untilArmed(world, b);
  });
  const cost = costs.find(isUntouched);
  check(cost === undefined, `Z8: an untouched tenant costs ${JSON.stringify(cost)}`);
  for (const name of names) await mustKeep(world, a, name, 'X2');
};

/**
 * A manual failover within the lease of the last site poll, past a primary that has woken behind a partition.
 */
const certified: Script = async (world, random) => {
  const { a, b, scheduler } = world;
  await protect(world, 'maximum-availability');
  await world.untilCold();
  await scheduler.sleep(2 * timeoutMs);
  world.network.partition(a.hosts, b.hosts);
  const writing = world.write(a, 't0');
  await scheduler.sleep(random.between(2_000, 5_000));
  world.kill(a);
  check(!(await writing), 'P1: a commit was acknowledged within the lease of a site poll');
  await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
  await scheduler.sleep(2 * timeoutMs);
  for (const name of world.names) await mustKeep(world, b, name, 'P1');
};

/**
 * The standby's site is away. A tenant that wakes degrades without a second timeout, and only the others fail
 * over.
 */
const outage: Script = async world => {
  const { a, b, scheduler } = world;
  await protect(world, 'maximum-availability');
  await enable(world);
  await untilArmed(world, b);
  await world.untilCold();
  const mustWriteSoon = async (name: string): Promise<void> => {
    const since = scheduler.now;
    await world.mustWrite(a, name);
    world.tell(`the first write took ${scheduler.now - since} ms`);
    check(scheduler.now - since < 3_000, `P3: ${name} waits as it wakes`);
  };
  await mustWriteSoon('t1');
  await world.untilCold();
  world.kill(b);
  await scheduler.sleep(timeoutMs + 3_000);
  await mustWriteSoon('t0');
  world.kill(a);
  await world.start(b);
  for (const name of world.names.slice(1)) await mustKeep(world, b, name, 'X2');
  const { role } = await world.call<TenantInfo>(b, 'tenant-show', { name: 't0' });
  check(role === 'STANDBY', 'X2: a degraded tenant was promoted');
};

/** Interrupts the next failover of cold tenants after it has stored their undecided orders. */
function interruptOrdersOnce(): () => void {
  let isFirst = true;
  const patch = wrap(
    ColdRoles.prototype,
    it => it.failOver,
    (real, standbys, termsOf, decide, isLast) => {
      const interrupt = () => {
        isFirst = false;
        return Promise.reject(new ObError('OBS_TENANT_OUTCOME_UNKNOWN', { tenant: 'sys' }));
      };
      return real(standbys, termsOf, isFirst ? interrupt : decide, isLast);
    },
  );
  return applyPatches([patch]);
}

/** The new primary site dies as soon as its switchover has ended, and the failover is interrupted once. */
const lostTaker: Script = async world => {
  const { a, b, scheduler } = world;
  await protect(world, 'maximum-availability');
  await enable(world);
  await untilArmed(world, b);
  await world.untilCold();
  await world.changeRoles(b, { kind: 'switchover' });
  world.kill(b);
  const costs = await scheduler.costs.during(() => scheduler.sleep(30_000).finally(interruptOrdersOnce()));
  for (const name of world.names) {
    const { role } = await world.call<TenantInfo>(a, 'tenant-show', { name });
    check(role === 'PRIMARY', `X7: ${name} has no primary`);
    await mustKeep(world, a, name, 'X2');
  }
  check(totals(costs).open === 0, 'Z17: an interrupted failover has woken cold tenants');
};

const scripts = [disasters, certified, outage, lostTaker];

/** The first seeds run each script once on single servers. */
export function runProtected(
  seed: number,
  trace?: (line: string) => void,
  isReversed = false,
): Promise<Record<string, number>> {
  const random = new SimRandom(seed);
  const script = scripts[(seed - 1) % scripts.length] ?? disasters;
  const size = (): number => (seed > scripts.length && random.chance(2, 5) ? 3 : 1);
  const options = { tenants: 4, sizes: [size(), size()] as const, cools: true, seed, trace };
  return new SiteRoles(options, world => script(world, random, new SimObserver(world.scheduler)))
    .reversed(isReversed)
    .run();
}
