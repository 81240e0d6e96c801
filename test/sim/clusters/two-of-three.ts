/**
 * Restarts and failovers of two paired sites, of which each reaches only some of the other two parties. A seed
 * chooses the script and the tenants' temperature, and from the second round of scripts on also the faults.
 */
import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { SiteInfo } from '../../../src/api/site/site-types.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { storeSilenceMs } from '../../../src/archive/limits.ts';
import { must } from '../../../src/base/assert.ts';
import { stampMs } from '../../../src/ops/site/limits.ts';
import { optionalArchiveMs } from '../../../src/replica/cold/limits.ts';
import { SimRandom } from '../../support/sim/random.ts';
import { filesIn } from './footprint.ts';
import { Violation } from './history.ts';
import { SimObserver } from './observer.ts';
import { enable, protect, untilArmed } from './protected-runs.ts';
import type { Site } from './server.ts';
import { succeed } from './site-commands.ts';
import { SiteRoles } from './site-roles.ts';
import type { HalfFailure } from './store-views.ts';

interface Run {
  readonly world: SiteRoles;
  readonly isCold: boolean;
  /** The first choice in the first round of seeds, and any of them later. */
  readonly choose: <Choice>(choices: readonly Choice[]) => Choice;
}

type Script = (run: Run) => Promise<void>;

const unreadable: readonly HalfFailure[] = ['silent', 'empty', 'denied'];
/** Longer than a primary may be without a leader before it owes the restart check. */
const outageMs = 15_000;

function check(holds: boolean, what: string): void {
  if (!holds) throw new Violation(what);
}

const pairingAt = async (world: SiteRoles, site: Site) =>
  (await world.call<SiteInfo>(site, 'site-status')).pairings[0];

async function settle({ world, isCold }: Run, primary: Site): Promise<void> {
  for (const name of world.names) await world.mustWrite(primary, name);
  await world.untilAll(primary, 'are archived', info => info.archive?.archivedLsn === info.log.endLsn);
  if (!isCold) return;
  await world.scheduler.sleep(15_000);
  await world.untilCold();
}

async function restart(world: SiteRoles, site: Site): Promise<void> {
  world.kill(site);
  await world.scheduler.sleep(outageMs);
  await world.start(site);
}

async function mustServe(world: SiteRoles, site: Site, without: string): Promise<void> {
  const { scheduler } = world;
  await scheduler.sleep(12_000);
  for (const { name, writesRefused } of await world.call<TenantInfo[]>(site, 'tenant-list'))
    check(name === 'sys' || writesRefused === null, `W20: without ${without}, ${name}: ${writesRefused}`);
  for (const name of world.names) {
    check(await world.write(site, name), `W20: ${name} stays closed without ${without}`);
    check((await world.missing(site, name)).length === 0, `${name} lacks a commit at ${site.name}`);
  }
}

/** The first attempts race with the root service's first look at the archive. */
async function mustStayClosed(world: SiteRoles, site: Site, names: readonly string[], why: string) {
  for (const deadline = world.scheduler.now + 20_000; world.scheduler.now < deadline;) {
    for (const name of names) check(!(await world.write(site, name)), `${why}: ${name} accepts a write`);
    await world.scheduler.sleep(1_000);
  }
}

/** The primary restarts without the archive, without the standby's site, and without both. */
async function restartsAt(run: Run, primary: Site, standby: Site): Promise<void> {
  const { world, choose } = run;
  const { archive, network } = world;
  archive.fail(choose(unreadable), choose([world.sites, [primary]]));
  await restart(world, primary);
  await mustServe(world, primary, 'the archive');
  archive.heal();
  await settle(run, primary);

  network.partition(primary.hosts, standby.hosts);
  await restart(world, primary);
  await mustServe(world, primary, 'the standby');

  archive.fail(choose(unreadable), [primary]);
  await restart(world, primary);
  await mustStayClosed(world, primary, world.names, 'W19: no other party has answered');
  if (choose([true, false])) network.heal();
  else archive.heal();
  for (const name of world.names) await world.mustWrite(primary, name);
}

const restarts: Script = run => restartsAt(run, run.world.a, run.world.b);

/** The promise holds in both directions, also for tenants that were handed over while cold. */
const restartsAfterSwitchover: Script = async run => {
  const { world } = run;
  await world.changeRoles(world.b, { kind: 'switchover' });
  await world.scheduler.sleep(5_000);
  await restartsAt(run, world.b, world.a);
};

/** The old site returns where it reaches the archive, but not the site that has replaced it. */
async function returnAfterFailover({ world }: Run): Promise<string[]> {
  const { a, b, archive, network } = world;
  const outcomes = await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
  const promoted = world.names.filter(name =>
    outcomes.some(({ tenant, state }) => tenant === name && state !== 'failed'),
  );
  archive.heal();
  network.partition(a.hosts, b.hosts);
  // Its root service cannot read its own watermark, and so does not get as far as the notices beside it.
  if (promoted.length > 0) archive.failingKeys = /^watermarks\/[^.]+$/;
  await world.start(a);
  await mustStayClosed(world, a, promoted, 'W19: two primaries');
  archive.failingKeys = null;
  return promoted;
}

const failover: Script = async run => {
  const { world } = run;
  world.kill(world.a);
  await world.scheduler.sleep(outageMs);
  const promoted = await returnAfterFailover(run);
  check(promoted.length === world.names.length, 'a failover that has the archive is refused');
  await mustServe(world, world.b, 'the old primary');
};

/** The failover is refused and changes nothing, so the primary may return. Its override still works. */
const failoverWithoutArchive: Script = async run => {
  const { world, choose } = run;
  const { a, b, archive, scheduler } = world;
  world.kill(a);
  const fault = choose([...unreadable, 'read-only', 'full'] as const);
  archive.fail(fault, [b]);
  await scheduler.sleep(outageMs);
  // The operator's word stands in for the archive's silence, and not for the claim there.
  await returnAfterFailover(run);
  await mustServe(world, a, 'the standby');
  world.network.heal();
  await settle(run, a);
  await world.untilAll(b, 'follow', ({ standby }) => standby?.syncStatus === 'NORMAL');
  await scheduler.sleep(10_000);

  world.kill(a);
  archive.fail(fault, [b]);
  await scheduler.sleep(outageMs);
  await world.changeRoles(b, { kind: 'failover', overrides: ['primary', 'archive'] });
  for (const name of world.names) {
    await world.mustWrite(b, name);
    check((await world.missing(b, name)).length === 0, `${name} lacks a commit after the failover`);
  }
};

/** Whichever party answers shows that the primary's disks have returned to a snapshot, and once is enough. */
const olderCopy: Script = async run => {
  const { world } = run;
  const { a, b, archive, network, scheduler } = world;
  const directories = a.servers.map(({ config }) => config.dataDirectory);
  const whileDown = async (work: (directory: string) => void): Promise<void> => {
    world.kill(a);
    await scheduler.sleep(outageMs);
    directories.forEach(work);
    await world.start(a);
  };
  const goBack = (directory: string): void => {
    rmSync(directory, { recursive: true });
    cpSync(`${directory}.snapshot`, directory, { recursive: true, preserveTimestamps: true });
  };
  await whileDown(each => cpSync(each, `${each}.snapshot`, { recursive: true, preserveTimestamps: true }));
  await scheduler.sleep(5_000);
  await scheduler.io(archive.keepCopy());
  await settle(run, a);
  await settle(run, a);

  archive.fail('silent', [a]);
  await whileDown(goBack);
  await mustStayClosed(world, a, world.names, 'W19: the standby has more log');
  // The archive lacks the newer commits too, as it does while the primary holds log back.
  network.partition(a.hosts, b.hosts);
  await whileDown(() => archive.fail('older', [a]));
  await mustStayClosed(world, a, world.names, 'W19: the standby had more log before this restart');
  world.kill(a);
  archive.heal();
  await whileDown(goBack);
  await mustStayClosed(world, a, world.names, 'W19: the archive has more log');

  // The override ends the objection for good, so the next restart again needs only one party.
  await whileDown(() => archive.fail('older', [a]));
  await scheduler.sleep(12_000);
  await world.call(a, 'tenant-open', { name: 't0' });
  await restart(world, a);
  await world.mustWrite(a, 't0');
};

/** A third site that follows the standby can be asked only through it, so the standby withdraws its promise. */
const cascade: Script = async ({ world }) => {
  const { a, b } = world;
  const c = world.addSite('c');
  await world.scheduler.io(c.bootstrap());
  await world.start(c);
  const source = `SERVICE=${b.peerAddresses} USER=root@t0 PASSWORD=secret`;
  await world.eventually('a third site follows', async () => {
    await world.call(c, 'standby-create', { name: 't0', source, ifNotExists: true });
    return true;
  });
  await world.scheduler.sleep(40_000);
  world.kill(b);
  await restart(world, a);
  await mustStayClosed(world, a, ['t0'], 'W19: a third site may have been promoted');
};

/** It needs no archive, so an old site that reaches only the archive is stopped by its lease. */
const automaticFailover: Script = async ({ world, choose }) => {
  const { a, b, archive, network, scheduler } = world;
  void new SimObserver(scheduler);
  await protect(world, 'maximum-availability');
  await enable(world);
  await untilArmed(world, b);
  archive.fail(choose(unreadable), [b]);
  world.kill(a);
  for (const name of world.names) await world.mustWrite(b, name);
  network.partition(a.hosts, b.hosts);
  await world.start(a);
  await mustStayClosed(world, a, world.names, 'X1: two primaries');
};

/**
 * One site sees an older copy of the archive, and the other the archive itself. The copy has the latest stamp of
 * one site, as if it had been taken between the two.
 */
const olderArchive: Script = async run => {
  const { world, isCold } = run;
  const { a, b, archive, network, scheduler } = world;
  const writer = (await pairingAt(world, isCold ? a : b))?.id;
  await scheduler.io(archive.keepCopy());
  await scheduler.sleep(stampMs + 15_000);
  world.kill(a);
  archive.fail('older', [b]);
  await scheduler.sleep(outageMs);
  const root = fileURLToPath(archive.location);
  const [stamp] = filesIn(root).filter(path => path.includes(`/stamps/${writer}.`));
  cpSync(must(stamp, 'a stamp'), stamp.replace(root, `${root}.older`));
  const refusals = await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
  check(
    refusals.every(({ state }) => state === 'failed'),
    'W19: a failover claims its epoch in a copy',
  );

  archive.heal();
  await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
  await mustServe(world, b, 'the old primary');
  archive.fail('older', [a]);
  network.partition(a.hosts, b.hosts);
  await world.start(a);
  await scheduler.sleep(12_000);
  for (const { name, writesRefused } of await world.call<TenantInfo[]>(a, 'tenant-list'))
    check(name === 'sys' || writesRefused !== null, `W19: ${name} is open on the word of a copy`);
  await mustStayClosed(world, a, world.names, 'W19: two primaries');
};

/** A slow archive must not lead to a refusal. */
const slowArchive: Script = async ({ world }) => {
  const { a, b, archive, scheduler } = world;
  world.kill(b);
  archive.latencyMs = optionalArchiveMs / 2;
  await restart(world, a);
  const writes = Promise.all(world.names.map(name => world.mustWrite(a, name)));
  for (const deadline = scheduler.now + 20_000; scheduler.now < deadline; await scheduler.sleep(250))
    for (const { name, writesRefused } of await world.call<TenantInfo[]>(a, 'tenant-list'))
      check(!writesRefused?.includes('answered no request'), `W20: ${name} gives up a slow archive`);
  await writes;
};

/** An operator opens the site without both parties. That holds for this outage, and not for the next. */
const decision: Script = async ({ world, choose }) => {
  const { a, b, archive, network, scheduler } = world;
  const restartAlone = (): Promise<void> => {
    network.partition(a.hosts, b.hosts);
    archive.fail(choose(unreadable), [a]);
    return restart(world, a);
  };
  await restartAlone();
  await scheduler.sleep(12_000);
  await world.call(a, 'site-open');
  await restart(world, a);
  for (const name of world.names) await world.mustWrite(a, name);
  network.heal();
  archive.heal();
  await scheduler.sleep(outageMs);
  await restartAlone();
  await scheduler.sleep(outageMs);
  await mustStayClosed(world, a, world.names, 'W19: the decision was for an earlier outage');
};

/** The notice is the archive's only record that cold tenants were taken over. */
const damagedNotice: Script = async ({ world, isCold }) => {
  const { a, b, archive, network, scheduler } = world;
  world.kill(a);
  await scheduler.sleep(outageMs);
  await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
  const notices = filesIn(fileURLToPath(archive.location)).filter(path => path.includes('failover-'));
  check(!isCold || notices.length > 0, 'the failover of cold tenants has left no notice');
  for (const path of notices) writeFileSync(path, 'damaged');
  network.partition(a.hosts, b.hosts);
  await world.start(a);
  await mustStayClosed(world, a, world.names, 'W19: two primaries after a damaged notice');
  network.heal();
  await world.untilAll(a, 'are standbys', ({ role }) => role === 'STANDBY');
};

/**
 * One site's archive is a one-way mirror of the other's. The replication stops when the primary's site fails,
 * and that site returns where it reaches only its own archive.
 */
const mirrorAt =
  (place: 'a' | 'b'): Script =>
  async run => {
    const { world } = run;
    const { a, b, archive, network, scheduler } = world;
    const stopReplication = await archive.mirror(scheduler, [world[place]]);
    await scheduler.sleep(stampMs + 20_000);
    const pairings = [await pairingAt(world, a), await pairingAt(world, b)];
    world.kill(a);
    stopReplication();
    await scheduler.sleep(outageMs);
    await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
    await mustServe(world, b, 'the old primary');
    network.partition(a.hosts, b.hosts);
    await world.start(a);
    await mustStayClosed(world, a, world.names, 'W30: two primaries on the word of a mirror');
    for (const pairing of pairings)
      check(
        pairing?.unsharedArchive !== undefined &&
          (pairing.restartArchive ?? pairing.failoverArchive) === undefined,
        `W30: a site reports ${JSON.stringify(pairing)}`,
      );
  };

/** A third site has taken over from the archive, and the pair returns while each request takes long. */
const slowTakeover: Script = async ({ world, choose }) => {
  const { a, b, archive, scheduler } = world;
  const taken = ['t0', 't1'];
  world.kill(a);
  for (const name of taken) await world.claimAsThirdSite(b, name);
  archive.latencyMs = choose([900, 300, 2_500, storeSilenceMs - 500]);
  await scheduler.sleep(outageMs);
  await world.start(a);
  await mustStayClosed(world, a, taken, 'W31: two primaries, although the archive responds');
  await world.mustWrite(a, 't2');
};

/**
 * The standby misses an undrop, and reads the new epoch from the archive. It then does not know which site has
 * opened that epoch, and must still keep its promise to claim in the archive.
 */
const missedUndrop: Script = async ({ world, choose }) => {
  const { a, b, archive, network, scheduler } = world;
  await scheduler.sleep(30_000);
  world.kill(b);
  await succeed(a, 'tenant drop t0 --yes');
  await succeed(a, 'tenant undrop t0');
  await world.mustWrite(a, 't0');
  await scheduler.sleep(outageMs);
  world.kill(a);
  archive.fail(choose(['read-only', 'full']), [b]);
  await world.start(b);
  await scheduler.sleep(60_000);
  await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
  network.partition(a.hosts, b.hosts);
  await world.start(a);
  await world.mustWrite(a, 't0');
  await mustStayClosed(world, b, ['t0'], 'W19: two primaries after an undrop');
};

const scripts = [
  restarts,
  failover,
  failoverWithoutArchive,
  olderCopy,
  restartsAfterSwitchover,
  cascade,
  automaticFailover,
  olderArchive,
  slowArchive,
  decision,
  damagedNotice,
  mirrorAt('a'),
  mirrorAt('b'),
  slowTakeover,
  missedUndrop,
];

/** The seeds from 1 to this run each script once with cold tenants, and once with warm ones. */
export const firstRoundSeeds = 2 * scripts.length;

export function runTwoOfThree(
  seed: number,
  trace?: (line: string) => void,
  isReversed = false,
): Promise<Record<string, number>> {
  const random = new SimRandom(seed);
  const choose: Run['choose'] = choices =>
    random.pick(seed <= firstRoundSeeds ? choices.slice(0, 1) : choices);
  const script = scripts[Math.floor((seed - 1) / 2) % scripts.length] as Script;
  const isCold = seed % 2 === 1;
  const sizes = choose<[number, number]>([
    [1, 1],
    [3, 1],
  ]);
  const sites = new SiteRoles({ tenants: 3, cools: isCold, sizes, seed, trace }, async world => {
    for (const site of world.sites)
      await world.eventually(`${site.name} has the promise`, async () => {
        const pairing = await pairingAt(world, site);
        return pairing?.restartArchive !== undefined && pairing.failoverArchive !== undefined;
      });
    const run = { world, isCold, choose };
    await settle(run, world.a);
    await script(run);
    world.count(isCold ? 'cold tenants' : 'warm tenants');
  });
  return sites.reversed(isReversed).run();
}
