/**
 * Clean stops of two single servers with automatic failover, and switchovers that lose a site or their link.
 * Two tenants are busy and two are cold. A seed chooses one script and the moments of its events.
 */
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { ColdRoles } from '../../../src/ops/role-change/cold-roles.ts';
import type { ProtectionMode } from '../../../src/role/protection/record.ts';
import type { RoleRow } from '../../../src/role/row.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { applyPatches, type Patch, wrap } from '../patch.ts';
import { Violation } from './history.ts';
import { SimObserver } from './observer.ts';
import { enable, protect, untilArmed } from './protected-runs.ts';
import type { Site } from './server.ts';
import { SiteRoles, unlessRefused } from './site-roles.ts';

type Script = (pair: Pair, random: SimRandom) => Promise<void>;

const busy = ['t0', 't1'];
/** This is below every timeout, so waiting out any of them fails. */
const pauseMsMax = 500;
/** Two thresholds, which is less than the timeouts of a switchover. */
const failoverMsMax = 10_000;

function check(holds: boolean, what: string): void {
  if (!holds) throw new Violation(what);
}

class Pair {
  readonly world: SiteRoles;
  readonly #writtenAt = new Map<string, number>();
  #longestPauseMs = 0;
  #isWriting = true;

  constructor(world: SiteRoles) {
    this.world = world;
  }

  async setUp(): Promise<void> {
    const { world } = this;
    await protect(world, 'maximum-availability');
    await enable(world);
    await untilArmed(world, world.b);
    await world.untilCold();
    for (const name of busy) this.#write(name).catch(error => world.scheduler.fail(error));
    await this.pauseMs();
    await world.scheduler.sleep(2_000);
    await this.pauseMs();
  }

  async #write(name: string): Promise<void> {
    const { sites, scheduler } = this.world;
    for (; this.#isWriting; await scheduler.sleep(100))
      for (const site of sites) {
        if (!(await this.world.write(site, name))) continue;
        const pauseMs = scheduler.now - (this.#writtenAt.get(name) ?? scheduler.now);
        this.#longestPauseMs = Math.max(this.#longestPauseMs, pauseMs);
        this.#writtenAt.set(name, scheduler.now);
        break;
      }
  }

  /** Waits until the busy tenants are written to, and returns the longest pause since the last call. */
  async pauseMs(invariant = 'W43'): Promise<number> {
    const { now } = this.world.scheduler;
    await this.world.eventually(`${invariant}: the busy tenants are written to`, async () =>
      busy.every(name => (this.#writtenAt.get(name) ?? 0) > now + 300),
    );
    const ms = this.#longestPauseMs;
    this.#longestPauseMs = 0;
    this.world.tell(`the longest pause was ${ms} ms`);
    return ms;
  }

  async stop(site: Site, isHurried?: () => boolean): Promise<number> {
    const { scheduler } = this.world;
    const { now } = scheduler;
    this.world.tell(`${site.name} stops`);
    await site.servers[0].stop(isHurried);
    this.world.tell(`${site.name} has stopped after ${scheduler.now - now} ms`);
    return scheduler.now - now;
  }

  async tenants(site: Site): Promise<TenantInfo[]> {
    return (await this.world.call<TenantInfo[]>(site, 'tenant-list')).filter(({ name }) => name !== 'sys');
  }

  async mustServeAll(site: Site, invariant: string): Promise<void> {
    const { world } = this;
    for (const name of world.names) {
      await world.eventually(`${invariant}: ${site.name} serves ${name}`, () => world.write(site, name));
      const missing = await world.missing(site, name);
      check(missing.length === 0, `X2: ${name} lacks row ${missing.join()} at ${site.name}`);
    }
  }

  async mustNotHaveFailedOver(site: Site): Promise<void> {
    const { autoFailover } = await this.world.call(site, 'site-status');
    check(autoFailover.failedOverAt === null, 'W43: a clean stop has caused a failover');
  }

  end(): void {
    this.#isWriting = false;
  }
}

/** Each machine reboots, first as the primary and then as the standby. */
const reboots: Script = async pair => {
  const { world } = pair;
  const { a, b } = world;
  for (const [stopping, other] of [
    [a, b],
    [b, a],
    [b, a],
  ]) {
    await pair.stop(stopping);
    const left = (await pair.tenants(other)).find(({ role }) => role !== 'PRIMARY');
    check(left === undefined, `W43: ${left?.name} was not handed over`);
    const ms = await pair.pauseMs();
    check(ms <= pauseMsMax, `W43: a clean stop paused writes for ${ms} ms`);
    await world.scheduler.sleep(12_000);
    await pair.mustNotHaveFailedOver(other);
    await world.start(stopping);
    await untilArmed(world, stopping);
    await pair.pauseMs();
  }
  const awake = (await pair.tenants(a)).find(({ name, cold }) => !busy.includes(name) && cold !== true);
  check(awake === undefined, `W43: ${awake?.name} did not stay cold`);
  await pair.mustServeAll(a, 'W43');
};

/** The standby's machine is told to stop just before the primary's, or during its handover. */
const together: Script = async (pair, random) => {
  const { world } = pair;
  const { a, b, scheduler } = world;
  const first = pair.stop(a);
  if (random.chance(1, 2)) await scheduler.sleep(random.between(0, 150));
  await Promise.all([first, pair.stop(b)]);
  await Promise.all([world.start(a), world.start(b)]);
  for (const name of world.names)
    await world.eventually(`W43: ${name} has a primary again`, async () => {
      for (const site of world.sites)
        if (await world.write(site, name)) return (await world.missing(site, name)).length === 0;
      return false;
    });
};

/** A second signal comes during the handover. The rest fails over. */
const hurried: Script = async (pair, random) => {
  const { a, b, scheduler } = pair.world;
  const at = scheduler.now + random.between(0, 100);
  await pair.stop(a, () => scheduler.now >= at);
  await pair.mustServeAll(b, 'W43');
};

/** The standby is dead or cut off. The primary stops all the same, and serves again after its start. */
const alone: Script = async (pair, random) => {
  const { world } = pair;
  const { a, b, network } = world;
  if (random.chance(1, 2)) network.partition(a.hosts, b.hosts);
  world.kill(b);
  await pair.pauseMs();
  const ms = await pair.stop(a);
  check(ms < 10_000, `W43: a stop waited ${ms} ms for a site that is away`);
  network.heal();
  await world.start(a);
  await pair.mustServeAll(a, 'W43');
};

/** The target of a switchover dies when one site's row has reached a step. */
const lostTarget =
  (watched: 'a' | 'b', step: string): Script =>
  async pair => {
    const { world } = pair;
    const { a, b } = world;
    const { role } = world[watched].servers[0].serving.parts.registry.find('t0').leadership;
    void unlessRefused(world.call(b, 'switchover', { name: 't0' }));
    while (role.view().row.step !== step) await world.scheduler.sleep(0.25);
    world.kill(b);
    await pair.pauseMs('W44');
    await pair.mustServeAll(a, 'W44');
    await world.start(b);
    await untilArmed(world, b);
  };

/** The target opens without its old primary, and acknowledges commits before it dies. */
const degradedTarget: Script = async pair => {
  const { world } = pair;
  const { a, b, network, scheduler } = world;
  const { role } = b.servers[0].serving.parts.registry.find('t0').leadership;
  void unlessRefused(world.call(b, 'switchover', { name: 't0' }));
  while (role.view().row.step !== 'O6') await scheduler.sleep(0.25);
  network.partition(a.hosts, b.hosts);
  await world.mustWrite(b, 't0');
  world.kill(b);
  await scheduler.sleep(20_000);
  check(!(await world.write(a, 't0')), 'X2: a sealed primary has reopened without commits of its target');
};

/** The primary's machine falls silent when its row has reached a point of a switchover. */
const lostPrimary =
  (isDue: (row: RoleRow) => boolean): Script =>
  async pair => {
    const { world } = pair;
    const { a, b, network } = world;
    const { role } = a.servers[0].serving.parts.registry.find('t0').leadership;
    void unlessRefused(world.call(b, 'switchover', { name: 't0' }));
    while (!isDue(role.view().row)) await world.scheduler.sleep(0.25);
    network.partition(a.hosts, b.hosts);
    world.kill(a);
    const ms = await pair.pauseMs('W45');
    check(ms <= failoverMsMax, `W45: the lost primary paused writes for ${ms} ms`);
    await pair.mustServeAll(b, 'W45');
    const { epochs } = await (await world.fenceOf(b, 't0')).head();
    const isOpenToAll = epochs.some(({ epoch, sealed }) => epoch === world.firstEpoch && sealed !== null);
    check(!isOpenToAll, 'W45: a third site could have opened on the seal in the archive');
    network.heal();
    await world.start(a);
    await untilArmed(world, a);
  };

/** The primary dies when it has given its cold tenants up, and before it has said so. */
const lostGiver: Script = async pair => {
  const { world } = pair;
  const { a, b } = world;
  const undo = applyPatches([afterGiving(false, () => world.kill(a))]);
  await unlessRefused(world.changeRoles(b, { kind: 'switchover' })).finally(undo);
  check(a.isDown, 'no cold tenant was handed over');
  await pair.mustServeAll(b, 'W45');
  await world.start(a);
  await untilArmed(world, a);
};

/** The taker dies when its cold tenants have been given up, before or after it has stored that. */
const lostTaker =
  (hasTaken: boolean): Script =>
  async pair => {
    const { world } = pair;
    const { a, b } = world;
    const undo = applyPatches([afterGiving(hasTaken, () => world.kill(b))]);
    await unlessRefused(world.changeRoles(b, { kind: 'switchover' })).finally(undo);
    check(b.isDown, 'no cold tenant was handed over');
    await pair.mustServeAll(a, 'W44');
    await world.start(b);
    await untilArmed(world, b);
  };

/** Acts when the giver has stored a handover, or when the taker has too. */
const afterGiving = (isTaken: boolean, act: () => void): Patch =>
  isTaken
    ? wrap(
        ColdRoles.prototype,
        it => it.rearm,
        (real, peer) => {
          act();
          return real(peer);
        },
      )
    : wrap(
        ColdRoles.prototype,
        it => it.give,
        async (real, site, request) => {
          const tokens = await real(site, request);
          if (request.tenants.length > 0) act();
          return tokens;
        },
      );

/** The taker of cold tenants acknowledges a commit without their giver, and then dies. */
const degradedTaker: Script = async pair => {
  const { world } = pair;
  const { a, b, network, scheduler } = world;
  const undo = applyPatches([afterGiving(true, () => network.partition(a.hosts, b.hosts))]);
  await unlessRefused(world.changeRoles(b, { kind: 'switchover' })).finally(undo);
  await world.mustWrite(b, 't2');
  world.kill(b);
  await world.eventually('W44: the giver serves t3', () => world.write(a, 't3'));
  await scheduler.sleep(5_000);
  check(!(await world.write(a, 't2')), 'X2: a giver has taken a tenant back without commits of its taker');
};

/** The link is cut for good when one site's row has reached a step. Both sites keep their lease. */
const cutLink =
  (watched: 'a' | 'b', step: string, mode?: ProtectionMode): Script =>
  async pair => {
    const { world } = pair;
    const { a, b, network } = world;
    if (mode !== undefined) await protect(world, mode);
    const { role } = world[watched].servers[0].serving.parts.registry.find('t0').leadership;
    void unlessRefused(world.call(b, 'switchover', { name: 't0' }));
    while (role.view().row.step !== step) await world.scheduler.sleep(0.25);
    network.partition(a.hosts, b.hosts);
    await pair.pauseMs('W46');
    await world.mustWrite(b, 't0');
    const missing = await world.missing(b, 't0');
    check(missing.length === 0, `W46: t0 lacks row ${missing.join()}`);
    await pair.mustNotHaveFailedOver(b);
    network.heal();
    await world.eventually('W46: the sealed site follows', async () => {
      const rows = await Promise.all([a, b].map(site => pair.tenants(site)));
      return rows.flat().every(({ switchoverStatus }) => switchoverStatus === 'NORMAL') && isFollowing(a);
    });
  };

function isFollowing({ servers }: Site): boolean {
  const { sealed, epoch, opening } = servers[0].serving.parts.registry.find('t0').leadership.role.view().row;
  return sealed === null && epoch > opening.epoch;
}

const scripts = [
  reboots,
  together,
  hurried,
  alone,
  lostTarget('a', 'S4'),
  lostTarget('b', 'O8'),
  degradedTarget,
  lostPrimary(({ step }) => step === 'S4'),
  lostPrimary(({ sealed, step }) => sealed !== null && step === null),
  lostGiver,
  lostTaker(false),
  degradedTaker,
  cutLink('a', 'S3'),
  cutLink('a', 'S3', 'maximum-performance'),
  lostTaker(true),
  cutLink('b', 'O3'),
  lostTarget('b', 'O4'),
  lostTarget('b', 'O7'),
];

/** The first seeds run each script once. */
export function runStops(
  seed: number,
  trace?: (line: string) => void,
  isReversed = false,
): Promise<Record<string, number>> {
  const random = new SimRandom(seed);
  return new SiteRoles({ tenants: 4, cools: true, seed, trace }, async world => {
    void new SimObserver(world.scheduler);
    const pair = new Pair(world);
    await pair.setUp();
    await scripts[(seed - 1) % scripts.length](pair, random).finally(() => pair.end());
  })
    .reversed(isReversed)
    .run();
}
