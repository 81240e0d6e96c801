/**
 * Role changes of a whole site. A seed chooses one script, the sizes of the sites, and the moments of its
 * faults.
 */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import type { RoleChangeOutcome, SiteRoleChange } from '../../../src/api/site/site-types.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { watermarkRoundMs } from '../../../src/archive/limits.ts';
import { type TenantPaths, tenantPaths } from '../../../src/replica/storage/tenant-paths.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { applyPatches } from '../patch.ts';
import { type Cost, totals } from './costs.ts';
import { damagedPrimaries, damagedStandbys } from './damage-runs.ts';
import { Violation } from './history.ts';
import { repeatedSignUps, signUpsDuringSwitchover } from './name-runs.ts';
import { noPromise } from './no-promise.ts';
import { coldWithoutArchive, coldWithoutSite } from './outage-runs.ts';
import { paceScratchWork } from './scratch-pace.ts';
import { absentStandby } from './recycling-runs.ts';
import type { Site } from './server.ts';
import { SiteRoles, unlessRefused } from './site-roles.ts';

type Script = (world: SiteRoles, random: SimRandom) => Promise<void>;

function check(holds: boolean, what: string): void {
  if (!holds) throw new Violation(what);
}

const succeeded = (outcomes: readonly RoleChangeOutcome[]): boolean =>
  outcomes.every(({ state }) => state === 'done' || state === 'skipped');

async function mustChange(world: SiteRoles, site: Site, request: Partial<SiteRoleChange>): Promise<void> {
  check(succeeded(await world.changeRoles(site, request)), `the ${request.kind} at ${site.name} failed`);
}

const declaredFailover: Partial<SiteRoleChange> = { kind: 'failover', overrides: ['primary'] };

async function mustServeAll(world: SiteRoles, site: Site, invariant: string): Promise<void> {
  for (const name of world.names) {
    await world.mustWrite(site, name);
    const missing = await world.missing(site, name);
    check(missing.length === 0, `${invariant}: ${name} lacks row ${missing.join()} at ${site.name}`);
  }
}

async function mustFollowAll(world: SiteRoles, site: Site): Promise<void> {
  for (const name of world.names)
    await world.eventually(
      `${name} follows at ${site.name}`,
      async () => (await world.missing(site, name)).length === 0,
    );
}

/** From now on, no tenant may accept writes at both sites. */
function forbidTwoPrimaries({ scheduler, names, sites }: SiteRoles): void {
  const isOpen = (name: string, { servers }: Site): boolean =>
    servers.some(({ serving }) => serving?.parts.registry.find(name)?.leadership?.serves === true);
  const watch = async (): Promise<never> => {
    for (; ; await scheduler.sleep(20))
      for (const name of names)
        check(!sites.every(site => isOpen(name, site)), `Z2: both sites have opened ${name}`);
  };
  watch().catch((error: unknown) => scheduler.fail(error));
}

/** The queue outlasts the lag limit and every lease. */
const longQueue: Script = async world => {
  const { a, b, names, scheduler } = world;
  for (const name of names) await world.call(a, 'tenant-protection', { name, mode: 'maximum-availability' });
  await world.untilAll(a, 'are protected', ({ protection }) => protection?.level === 'maximum-availability');
  await scheduler.sleep(2_000);
  await world.call(a, 'tenant-protection', { name: 't0', mode: 'maximum-performance' });
  world.kill(a);
  world.archive.latencyMs = 500;
  const outcomes = await world.changeRoles(b, {
    kind: 'failover',
    overrides: ['primary'],
    parallel: 1,
    maxLagMs: 4_000,
  });
  const isCertified = outcomes
    .slice(1)
    .every(({ certificate }) => certificate?.protection?.verdict === 'certified');
  check(succeeded(outcomes) && isCertified, 'Z6: the queue has changed a lag or a verdict');
};

/** Switchovers race clients at both sites, and a crash or a partition. */
const handovers: Script = async (world, random) => {
  const { scheduler, network } = world;
  forbidTwoPrimaries(world);
  let [from, to] = world.sites;
  await world.untilCold();
  // The request arrives after a commit of which the standby has not heard.
  network.siteLatencyMs = 200;
  await Promise.all([
    world.changeRoles(to, { kind: 'switchover' }),
    scheduler.sleep(450).then(() => world.write(from, 't0')),
  ]);
  await world.mustWrite(to, 't0');
  check((await world.missing(to, 't0')).length === 0, 'Z2: t0 has lost the commit that raced its handover');
  network.siteLatencyMs = 1;
  [from, to] = [to, from];
  for (let round = 0; round < 3; round += 1, [from, to] = [to, from]) {
    await world.untilCold();
    const soon = (): Promise<void> => scheduler.sleep(random.between(0, 60));
    const victim = [from, to, null][random.between(0, 2)] ?? null;
    await Promise.all([
      soon().then(() => (to.isDown ? null : unlessRefused(world.changeRoles(to, { kind: 'switchover' })))),
      world.write(from, 't0'),
      soon().then(() => world.write(to, 't1')),
      soon()
        .then(soon)
        .then(async () => {
          if (victim === null) network.partition(from.hosts, to.hosts);
          else world.kill(victim);
          await scheduler.sleep(random.between(100, 15_000));
          network.heal();
          if (victim !== null) await world.start(victim);
        }),
    ]);
    for (const site of [from, to]) await world.write(site, `t${random.between(0, 2)}`);
    await world.eventually('the switchover succeeds', async () =>
      succeeded(await world.changeRoles(to, { kind: 'switchover' })),
    );
  }
  await mustServeAll(world, from, 'Z2');
  await mustFollowAll(world, to);
};

/** The old site returns to standing orders, one of which cannot be carried out for a while. */
const earlyReturn: Script = async (world, random) => {
  const { a, b, scheduler } = world;
  await world.untilCold();
  world.kill(a);
  await mustChange(world, b, declaredFailover);
  // Nothing is claimed while the archive stalls, so only the orders keep the old primaries closed.
  await scheduler.sleep(2_000);
  world.archive.cutOff = b.servers.map(({ serving }) => serving?.process);
  const waking = world.write(b, 't0');
  await world.start(a);
  const retry = async (name: string): Promise<void> => {
    for (const until = scheduler.now + 30_000; scheduler.now < until; await scheduler.sleep(200))
      check(!(await world.write(a, name)), `Z3: ${name} has opened against a standing order`);
  };
  await Promise.all([waking, retry('t0'), scheduler.sleep(random.between(0, 3_000)).then(() => retry('t1'))]);
  world.archive.cutOff = [];
  await mustServeAll(world, b, 'Z3');
  await mustFollowAll(world, a);
};

/**
 * The primary wakes behind a partition, and only its archive gets the commits. The new site crashes as it
 * promotes.
 */
const archiveAhead: Script = async (world, random) => {
  const { a, b, scheduler } = world;
  await world.untilCold();
  world.network.partition(a.hosts, b.hosts);
  for (const name of ['t0', 't1']) {
    await world.mustWrite(a, name);
    await world.call(a, 'backup', { name });
  }
  world.kill(a);
  await mustChange(world, b, { kind: 'failover', overrides: ['primary'] });
  await Promise.all([
    world.write(b, 't0'),
    scheduler.sleep(random.between(0, 250)).then(() => world.kill(b)),
  ]);
  await world.start(b);
  await mustServeAll(world, b, 'Z4');
};

/**
 * The giver takes the tenants back behind a partition. The taker has opened one of them, and must not open
 * another.
 */
const takenBack: Script = async world => {
  const { a, b, network } = world;
  await world.untilCold();
  await mustChange(world, b, { kind: 'switchover' });
  network.partition(a.hosts, b.hosts);
  check(!(await world.write(a, 't2')), 'Z2: t2 has opened at the site that gave it away');
  await world.mustWrite(b, 't0');
  await world.call(b, 'backup', { name: 't0', dest: world.archive.location });
  await world.eventually('t0 is archived', async () => {
    const { archive, log } = await world.call<TenantInfo>(b, 'tenant-show', { name: 't0' });
    return (archive?.checkpointScn ?? 0) >= log.endScn;
  });
  await mustChange(world, a, { kind: 'failover', force: true });
  await world.mustWrite(a, 't1');
  check(!(await world.write(b, 't1')), 'Z4: t1 has opened over a later claim');
  network.heal();
  await mustServeAll(world, a, 'Z4');
  await mustFollowAll(world, b);
};

/** Two switchovers, a failover, the return, a switchover back, and the loss of the site that it left. */
const untouched: Script = async world => {
  const { a, b, scheduler } = world;
  await world.untilCold();
  // The next round settles the tickets that the tenants had while they were warm.
  await scheduler.sleep(watermarkRoundMs);
  // A failover wakes the tenant with the latest write, to check the primary's site.
  const isOfUntouched = await world.concerns(world.names.slice(0, -1));
  const ofTenants = async (work: () => Promise<unknown>): Promise<Cost[]> => {
    const costs = await scheduler.costs.during(() => work().then(() => scheduler.sleep(15_000)));
    return costs.filter(isOfUntouched);
  };
  const events = {
    switchover: () => mustChange(world, b, { kind: 'switchover' }),
    'switchover back': () => mustChange(world, a, { kind: 'switchover' }),
    'refused failover': async () => check(!succeeded(await world.changeRoles(b, { kind: 'failover' })), 'W1'),
    loss: () => world.untilCold().then(() => world.kill(a)),
    failover: () => mustChange(world, b, { kind: 'failover', overrides: ['primary'], maxLagMs: 20_000 }),
    'resume and rollback': async () => {
      for (const kind of ['resume', 'rollback'] as const) await mustChange(world, b, { kind });
    },
    return: () => world.start(a),
    'last switchover': () => mustChange(world, a, { kind: 'switchover' }).then(() => world.kill(b)),
  };
  for (const [event, work] of Object.entries(events)) {
    const spent = totals(await ofTenants(work));
    check(isDeepStrictEqual(spent, totals([])), `Z8: the ${event} cost ${JSON.stringify(spent)}`);
  }
  if (a.servers.length === 1) check(await world.write(a, 't0'), 'the first write was refused');
  await mustServeAll(world, a, 'Z2');
};

/** The failover itself is interrupted, and the old site may return before it is repeated. */
const interruptedOrder: Script = async (world, random) => {
  const { a, b, scheduler } = world;
  forbidTwoPrimaries(world);
  await world.untilCold();
  world.kill(a);
  await scheduler.sleep(10_000);
  const crash = scheduler.sleep(random.between(0, 300)).then(() => world.kill(b));
  await Promise.all([unlessRefused(world.changeRoles(b, declaredFailover)), crash]);
  await world.start(b);
  if (b.servers.length > 1) world.count('clusters that take over');
  if (random.chance(1, 2)) {
    world.count('returns during an interrupted order');
    await world.start(a);
    await world.eventually(
      't0 has a primary',
      async () => (await world.write(a, 't0')) || world.write(b, 't0'),
    );
    await scheduler.sleep(5_000);
    world.kill(a);
  }
  await world.eventually('the failover succeeds', async () =>
    succeeded(await world.changeRoles(b, declaredFailover)),
  );
  await mustServeAll(world, b, 'Z2');
};

/**
 * The old site gives its tenants for the orders, and takes them back because the new site dies before it
 * hears that.
 */
const staleOrder: Script = async world => {
  const { a, b, network } = world;
  await world.untilCold();
  world.kill(a);
  await mustChange(world, b, { kind: 'failover', overrides: ['primary'] });
  network.siteLatencyMs = 400;
  await world.start(a);
  await world.eventually(
    't0 is given',
    async () => (await world.call<TenantInfo>(a, 'tenant-show', { name: 't0' })).role === 'STANDBY',
  );
  world.kill(b);
  await mustChange(world, a, { kind: 'failover', overrides: ['primary'], pattern: 't0' });
  await world.mustWrite(a, 't0');
  forbidTwoPrimaries(world);
  await world.start(b);
  check(!(await world.write(b, 't0')), 'Z2: t0 has opened on an order that was overtaken');
  network.siteLatencyMs = 1;
  await world.mustWrite(b, 't1');
  await mustFollowAll(world, b);
};

/** After a handover, only the archive shows the giver that the taker is alive. */
const cutOffTaker: Script = async world => {
  const { a, b, scheduler } = world;
  await world.untilCold();
  await mustChange(world, b, { kind: 'switchover' });
  await scheduler.sleep(2_000);
  world.network.partition(a.hosts, b.hosts);
  await scheduler.sleep(30_000);
  const outcomes = await world.changeRoles(a, { kind: 'failover' });
  check(
    outcomes.every(({ error }) => error?.code === 'OBS_ROLE_PRIMARY_ALIVE'),
    'W13: a failover has passed a site that still writes to the archive',
  );
  world.kill(b);
  await mustChange(world, a, { kind: 'failover', overrides: ['primary'] });
  await mustServeAll(world, a, 'Z2');
};

/**
 * A third site takes tenants from a site that is down. That returns without its archive, and loses it again.
 */
const archiveOutage =
  (isHandedOver: boolean): Script =>
  async world => {
    const { a, b, scheduler, archive } = world;
    const [site, other] = isHandedOver ? [b, a] : [a, b];
    await world.untilCold();
    if (isHandedOver) await mustChange(world, site, { kind: 'switchover' });
    await scheduler.sleep(12_000);
    world.kill(site);
    for (const name of ['t0', 't1']) await world.claimAsThirdSite(other, name);
    const mustStayClosed = async (name: string): Promise<void> => {
      for (let attempt = 0; attempt < 3; attempt += 1, await scheduler.sleep(1_000))
        check(!(await world.write(site, name)), `W1: ${name} has opened beside a third site`);
    };
    scheduler.block(archive.become('unmounted'));
    await world.start(site);
    await scheduler.sleep(5_000);
    await mustStayClosed('t0');
    scheduler.block(archive.become('available'));
    await scheduler.sleep(20_000);
    scheduler.block(archive.become('unmounted'));
    await mustStayClosed('t1');
    check(await world.write(site, 't2'), 'Z7: t2 needs an archive that its site has read since the restart');
  };

/**
 * A standby that follows only the archive claims it while notices cannot be stored: in its failover, or after
 * one that skipped the archive. The old site returns.
 */
const lostNotice =
  (isLate: boolean): Script =>
  async world => {
    const { a, b, scheduler, archive } = world;
    await world.untilCold();
    await scheduler.sleep(watermarkRoundMs);
    await world.call(b, 'standby-create', { name: 'copy', source: `LOCATION=${archive.location}?tenant=t0` });
    world.kill(a);
    archive.failingKeys = /notice-/;
    const request = {
      kind: 'failover',
      pattern: 'copy',
      overrides: ['primary'],
    } satisfies Partial<SiteRoleChange>;
    // A new primary that becomes idle sends the notices too.
    const keepBusy = async (seconds: number): Promise<void> => {
      for (let n = 0; n < 2 * seconds; n += 1) {
        await world.mustWrite(b, 'copy');
        await scheduler.sleep(500);
      }
    };
    if (isLate) {
      scheduler.block(archive.become('unmounted'));
      await world.changeRoles(b, { ...request, overrides: ['primary', 'archive'] });
      scheduler.block(archive.become('available'));
      await keepBusy(40);
      archive.failingKeys = null;
      await keepBusy(25);
    } else if (!succeeded(await world.changeRoles(b, request))) {
      archive.failingKeys = null;
      await mustChange(world, b, request);
    }
    await Promise.all([world.start(a), keepBusy(22)]);
    scheduler.block(archive.become('unmounted'));
    check(!(await world.write(a, 't0')), 'W1: t0 has opened beside its promoted copy');
    check(await world.write(a, 't1'), 'Z7: t1 needs an archive that its site has read since the restart');
  };

/** A single client's first attempt must succeed, however the archive fails. */
async function mustWriteAtOnce(world: SiteRoles, site: Site, name: string): Promise<void> {
  check(await world.write(site, name), `Z7: ${name} needs its archive to wake`);
}

/** The primary dies just after it has archived commits behind a partition. The archive is lost later. */
const archiveLostLater: Script = async world => {
  const { a, b, scheduler, archive } = world;
  await world.untilCold();
  world.network.partition(a.hosts, b.hosts);
  // The marker that t0 stores when it is idle again would also show that it has woken.
  archive.failingKeys = /quiet\/[^/]+\/\d+-\d+\./;
  await world.mustWrite(a, 't0');
  await world.eventually('t0 is archived', async () => {
    const { archive, log } = await world.call<TenantInfo>(a, 'tenant-show', { name: 't0' });
    return archive?.archivedLsn === log.endLsn;
  });
  world.kill(a);
  archive.failingKeys = null;
  await mustChange(world, b, { kind: 'failover', overrides: ['primary'] });
  const { cold } = await world.call<TenantInfo>(b, 'tenant-show', { name: 't1' });
  check(cold === true, 'Z8: t1 has woken although it has caught up');
  for (const [state, name] of [
    ['unmounted', 't1'],
    ['silent', 't2'],
  ] as const) {
    scheduler.block(archive.become(state));
    await mustWriteAtOnce(world, b, name);
  }
  await mustServeAll(world, b, 'Z9');
  scheduler.block(archive.become('available'));
  await world.untilAll(
    b,
    'archive again',
    ({ archive, log, unfencedArchive }) =>
      unfencedArchive === undefined && archive?.archivedLsn === log.endLsn,
  );
};

/** The old site lives on and reaches only the archive. One of its tenants wakes before it looks there. */
const passedSite: Script = async world => {
  const { a, b, scheduler, archive, network } = world;
  await world.untilCold();
  network.partition(a.hosts, b.hosts);
  archive.cutOff = a.servers.map(({ serving }) => serving?.process);
  await mustChange(world, b, { kind: 'failover', overrides: ['primary'] });
  check((await world.missing(a, 't0')).length === 0, 't0 does not wake at the old site');
  archive.cutOff = [];
  // Requests that began in the outage must time out first.
  await scheduler.sleep(60_000 + 2 * watermarkRoundMs);
  for (const name of world.names)
    check(!(await world.write(a, name)), `Z10: the old site still writes ${name}`);
  network.heal();
  await mustServeAll(world, b, 'Z4');
  await mustFollowAll(world, a);
};

/** The archive falls silent after a restart, and after a handover. */
const silentArchive: Script = async world => {
  const { a, b, scheduler, archive } = world;
  await world.untilCold();
  await scheduler.sleep(12_000);
  world.kill(a);
  await world.start(a);
  await scheduler.sleep(20_000);
  await mustChange(world, b, { kind: 'switchover', pattern: 't1' });
  scheduler.block(archive.become('silent'));
  await mustWriteAtOnce(world, a, 't0');
  await mustWriteAtOnce(world, b, 't1');
};

/** Cold standbys lose their files while their servers run, and a switchover follows. */
const damagedTakers: Script = async world => {
  const { a, b } = world;
  await world.untilCold();
  const damages: Record<string, (paths: TenantPaths) => void> = {
    t0: ({ log }) => rmSync(log, { recursive: true }),
    t1: ({ databaseFile }) => rmSync(databaseFile),
    t2: ({ databaseFile }) => {
      const bytes = readFileSync(databaseFile);
      writeFileSync(databaseFile, bytes.fill(7, bytes.length - 2));
    },
  };
  for (const [name, damage] of Object.entries(damages)) {
    const { tenantId } = await world.call<TenantInfo>(b, 'tenant-show', { name });
    for (const { config } of b.servers) damage(tenantPaths(config.dataDirectory, tenantId));
  }
  for (const { tenant, state } of await world.changeRoles(b, { kind: 'switchover' })) {
    check((state === 'done') !== tenant in damages, `Z11: the switchover of ${tenant} is ${state}`);
    await world.mustWrite(state === 'done' ? b : a, tenant);
  }
};

/**
 * As `passedSite`, but all the old site's tenants wake, and its root service moves before it can read the
 * archive again.
 */
const passedCluster: Script = async world => {
  const { a, b, scheduler, archive, network } = world;
  await world.untilCold();
  network.partition(a.hosts, b.hosts);
  archive.cutOff = a.servers.map(({ serving }) => serving?.process);
  await mustChange(world, b, { kind: 'failover', overrides: ['primary'] });
  for (const name of world.names)
    await world.eventually(`${name} wakes`, async () => (await world.missing(a, name)).length === 0);
  await scheduler.sleep(3_000);
  a.servers.find(({ serving }) => serving?.parts.cold.roles !== null)?.kill();
  await scheduler.sleep(15_000);
  archive.cutOff = [];
  await scheduler.sleep(60_000 + 2 * watermarkRoundMs);
  for (const name of world.names)
    check(!(await world.write(a, name)), `Z10: the old site still writes ${name} under a new root service`);
};

/** The standby's site restarts at the address of its dead partner, as a container may. */
const ownAddress: Script = async world => {
  const { a, b, scheduler, network } = world;
  await world.untilCold();
  for (const site of world.sites) world.kill(site);
  for (const host of a.hosts) network.misdirected.set(host, b.hosts[0]);
  await world.start(b);
  await scheduler.sleep(12_000);
  const outcomes = await world.changeRoles(b, { kind: 'failover' });
  check(
    outcomes.every(({ error }) => error?.code === 'OBS_ROLE_STOP_UNPROVEN'),
    'W18: a site has taken its own response for that of its partner',
  );
  await mustChange(world, b, { kind: 'failover', overrides: ['primary'] });
  await mustServeAll(world, b, 'Z2');
};

const lateSignUps: Script = async world => void (await signUpsDuringSwitchover(world));

/**
 * These run without a promise. Where two of three decide, the standby's word opens the tenant, which is the
 * second case of two primaries in the guarantees.
 */
const archiveOutages = [archiveOutage(false), archiveOutage(true)];

const scripts = [
  untouched,
  handovers,
  earlyReturn,
  archiveAhead,
  takenBack,
  interruptedOrder,
  longQueue,
  staleOrder,
  cutOffTaker,
  ...archiveOutages,
  lostNotice(false),
  lostNotice(true),
  archiveLostLater,
  passedSite,
  silentArchive,
  damagedTakers,
  damagedPrimaries,
  passedCluster,
  ownAddress,
  absentStandby,
  coldWithoutSite,
  coldWithoutArchive,
  damagedStandbys,
  repeatedSignUps,
  lateSignUps,
];

/** The first seeds run each script once on the fewest servers. Later ones give every second run a cluster. */
export function runSiteRoles(
  seed: number,
  trace?: (line: string) => void,
  isReversed = false,
): Promise<Record<string, number>> {
  const random = new SimRandom(seed);
  const script = scripts[(seed - 1) % scripts.length] ?? untouched;
  const size = (): number =>
    seed > scripts.length && ![damagedPrimaries, damagedStandbys].includes(script) && random.chance(3, 10)
      ? 3
      : 1;
  // Without an archive, nothing but the two sites keeps a second primary out.
  const mayLackArchive = [handovers, earlyReturn, interruptedOrder].includes(script) && seed > scripts.length;
  const hasArchive =
    ![staleOrder, damagedPrimaries, absentStandby].includes(script) &&
    !(mayLackArchive && random.chance(1, 2));
  const options = {
    hasArchive,
    tenants: 4,
    sizes: [script === passedCluster ? 3 : size(), size()] as const,
    cools: script !== longQueue && script !== lateSignUps && script !== damagedStandbys,
    seed,
    trace,
  };
  const sites = new SiteRoles(options, world => script(world, random));
  const undo = applyPatches(archiveOutages.includes(script) ? [noPromise] : []);
  if (script === interruptedOrder && !hasArchive) sites.count('interrupted orders without an archive');
  return sites.reversed(isReversed).run().finally(paceScratchWork(sites)).finally(undo);
}
