/** What happens during a half-failure. A command may be refused, but exit code 0 must mean that it was done. */
import type { LossCertificate } from '../../../src/role/row.ts';
import { must } from '../../../src/base/assert.ts';
import { ObError } from '../../../src/base/errors.ts';
import { Violation } from '../clusters/history.ts';
import { fullDisks } from '../clusters/process.ts';
import type { Site } from '../clusters/server.ts';
import { heldBackMs } from './sites.ts';
import type { Event, HalfWorld } from './world.ts';

/** A restarted site has this long until its `status` must be right. It exceeds the timeout of a request. */
const startMs = 20_000;
/** A purge deletes its objects after ten minutes. */
const purgedMs = 660_000;

async function restart(world: HalfWorld, down: readonly Site[], up: readonly Site[] = down): Promise<void> {
  for (const site of down) await world.kill(site);
  // After a shorter outage, a primary may skip its restart check.
  await world.scheduler.sleep(11_000);
  for (const site of up) await world.start(site);
  await world.scheduler.sleep(startMs);
}

async function rewind(world: HalfWorld): Promise<void> {
  const { a, earlier } = world;
  world.hasClients = false;
  for (const name of world.names) {
    const { exitCode } = await world.type(a, `tenant rewind ${name} --until-scn ${earlier}`);
    const ledger = world.ledgerOf(name);
    const ids = await world.select(a, name);
    if (ids instanceof ObError) continue;
    const later = ledger.rows.filter(({ time }) => time > earlier);
    const isRewound = !later.some(({ id }) => ids.includes(id));
    if (exitCode === 0 && !isRewound)
      throw new Violation(`differs: the rewind of ${name} has left later rows`);
    // After exit code 4 or 5, the outcome may be either.
    if (isRewound && (exitCode === 0 || exitCode > 3))
      ledger.rows = ledger.rows.filter(row => !later.includes(row));
    ledger.mustBeIn(ids, `after exit code ${exitCode}, the rewind`);
  }
  world.hasClients = true;
}

/** Each kind of switchover to a full disk is refused, and leaves the primaries as they are. */
async function switchOverToFullDisk(world: HalfWorld): Promise<void> {
  for (const what of ['--all --plan', '--all', 'busy', 'idle', 'cold']) {
    const { exitCode, output } = await world.type(world.b, `switchover ${what}`);
    if (exitCode === 0 || !output.includes('OBS_LOG_DISK_FULL'))
      throw new Violation(`differs: switchover ${what} to a full disk exits with ${exitCode}: ${output}`);
  }
  await world.checkService(true);
}

async function switchOver(world: HalfWorld): Promise<void> {
  if (fullDisks.has(world.b.servers[0].config.dataDirectory)) return switchOverToFullDisk(world);
  if ((await world.type(world.b, 'switchover --all')).exitCode === 0) world.primary = world.b;
}

/** Follows the next step of a failover that a full disk holds up. It must then finish by itself. */
async function makeRoomForFailover(world: HalfWorld): Promise<void> {
  fullDisks.clear();
  await world.scheduler.sleep(startMs);
  for (const { name, role } of await world.list(world.b)) {
    if (role !== 'PRIMARY') throw new Violation(`no way forward: the failover of ${name} has not continued`);
    world.ledgerOf(name).certified(await world.call<LossCertificate>(world.b, 'certificate', { name }));
  }
}

/** The old primary returns where it cannot reach the other site, so only the archive can tell it. */
async function failOver(world: HalfWorld): Promise<void> {
  const { a, b, network, scheduler } = world;
  const lostAt = scheduler.now;
  await world.kill(a);
  await scheduler.sleep(3_000);
  const { exitCode, output, tenants = [] } = await world.type(b, 'failover --all --primary-down');
  for (const { tenant, certificate } of tenants as readonly {
    tenant: string;
    certificate?: LossCertificate;
  }[])
    if (certificate) world.ledgerOf(tenant).certified(certificate);
  const isHeldUp = output.includes('OBS_ROLE_WAITS_FOR_SPACE');
  if (isHeldUp) await makeRoomForFailover(world);
  if (exitCode === 0 || isHeldUp) {
    world.primary = b;
    await world.forgetUnpublished(lostAt);
    await world.checkService(false);
  }
  network.partition(a.hosts, b.hosts);
  await restart(world, [], [a]);
}

async function purge(world: HalfWorld): Promise<void> {
  const { a, scheduler } = world;
  await world.type(a, 'backup --all');
  await scheduler.sleep(2_000);
  await world.type(a, 'archive purge --all --keep 1s');
  scheduler.clocks.skewMicros += purgedMs * 1_000;
  await scheduler.sleep(2_000);
}

/** The primary's site exports the last commits from the archive, and the other site restores a copy. */
async function restore(world: HalfWorld): Promise<void> {
  const { a, b, archive } = world;
  for (const ledger of world.ledgers.values()) await world.exportFrom(a, ledger);
  const ledger = world.ledgerOf('idle');
  const { time } = must(ledger.last, 'a commit');
  const { exitCode } = await world.type(
    b,
    `restore copy --from ${archive.location}?tenant=idle --until-scn ${time}`,
  );
  if (exitCode === 0) {
    const ids = await world.select(b, 'copy');
    if (ids instanceof ObError)
      throw new Violation(`differs: a restored copy cannot be read: ${ids.message}`);
    ledger.mustBeIn(ids, 'a restored copy', time);
  }
  if ((await world.list(b)).some(({ name }) => name === 'copy'))
    await world.type(b, 'tenant drop copy --force --yes');
}

export const events: readonly Event[] = [
  { name: 'restart', happen: world => restart(world, world.sites) },
  { name: 'restart alone', mayClose: true, happen: world => restart(world, world.sites, [world.a]) },
  // The judge's clients wake the cold tenant. Only this event outlasts the time for which log is held back.
  { name: 'wake', happen: ({ scheduler }) => scheduler.sleep(heldBackMs) },
  { name: 'rewind', happen: rewind },
  { name: 'restore', happen: restore },
  { name: 'switchover', mayClose: true, happen: switchOver },
  { name: 'purge', happen: purge },
  { name: 'sign-up', happen: async world => void (await world.signUp('new')) },
  { name: 'failover', mayClose: true, happen: failOver },
];
