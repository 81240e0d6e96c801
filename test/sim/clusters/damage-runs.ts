/** Damages the files of a site's only replicas, and checks what their repair must keep (D9, D10). */
import { readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { LossCertificate, TenantInfo } from '../../../src/api/tenant-types.ts';
import { must } from '../../../src/base/assert.ts';
import { lsn } from '../../../src/base/scalars.ts';
import {
  blockFileName,
  blockIdOf,
  blockIdOfFileName,
  positionInBlock,
} from '../../../src/codec/block-header.ts';
import { type TenantPaths, tenantPaths } from '../../../src/replica/storage/tenant-paths.ts';
import { Violation } from './history.ts';
import type { Site } from './server.ts';
import { runCommand } from './cli.ts';
import type { SiteRoles } from './site-roles.ts';

type Damage = (paths: TenantPaths) => void;

export const changePage: Damage = ({ databaseFile }) => {
  const { atime, mtime } = statSync(databaseFile);
  const bytes = readFileSync(databaseFile);
  writeFileSync(databaseFile, bytes.fill(7, bytes.length - 2));
  utimesSync(databaseFile, atime, mtime);
};

const changeLog: Damage = ({ log }) => {
  for (const name of readdirSync(log).filter(each => blockIdOfFileName(each) !== undefined))
    writeFileSync(join(log, name), readFileSync(join(log, name)).fill(7, 4_200, 4_300));
};

/** The damage of t0, t1 and so on. */
const damages: readonly Damage[] = [
  changePage,
  ({ databaseFile }) => rmSync(databaseFile),
  ({ log }) => rmSync(log, { recursive: true }),
  ({ directory }) => rmSync(directory, { recursive: true }),
  changeLog,
];

export async function pathsAt(world: SiteRoles, site: Site, name: string): Promise<TenantPaths> {
  const { tenantId } = await world.call<TenantInfo>(site, 'tenant-show', { name });
  return tenantPaths(site.servers[0].config.dataDirectory, tenantId);
}

/** Stops the site, damages each tenant in its own way, and starts it again. */
export async function damageAll(world: SiteRoles, site: Site, whileDown = (): void => {}): Promise<void> {
  const paths = await Promise.all(world.names.map(name => pathsAt(world, site, name)));
  world.kill(site);
  await world.scheduler.sleep(1_000);
  for (const [index, each] of paths.entries()) damages[index](each);
  whileDown();
  await world.start(site);
}

export async function mustServeAll(world: SiteRoles, primary: Site, name: string): Promise<void> {
  await world.mustWrite(primary, name);
  const missing = await world.missing(primary, name);
  if (missing.length > 0)
    throw new Violation(`D9: ${name} lacks the rows ${missing.join()} after its repair`);
}

export async function mustBeWhole(
  world: SiteRoles,
  primary: Site,
  standby: Site,
  name: string,
): Promise<void> {
  await mustServeAll(world, primary, name);
  await world.eventually(
    `${name} has a standby`,
    async () => (await world.missing(standby, name)).length === 0,
  );
  if (await world.write(standby, name)) throw new Violation(`W1: both sites write ${name}`);
}

/** Primaries have commits that no copy has. Those with a log are repaired, and the others stay closed. */
export async function damagedPrimaries(world: SiteRoles): Promise<void> {
  const { a, b, network, scheduler } = world;
  await world.untilCold();
  network.partition(a.hosts, b.hosts);
  for (const name of world.names) await world.mustWrite(a, name);
  // Otherwise recovery would write the changed page again.
  await world.call(a, 'tenant-checkpoint', { name: 't0' });
  await damageAll(world, a, () => network.heal());
  for (const name of ['t0', 't1']) await mustBeWhole(world, a, b, name);
  await scheduler.sleep(60_000);
  for (const name of ['t2', 't3']) {
    if (await world.write(a, name)) throw new Violation(`D9: ${name} serves without its last commits`);
    const { failure } = await world.call<TenantInfo>(a, 'tenant-show', { name });
    if (failure?.hint.includes(`obstandby failover ${name} --force`) !== true)
      throw new Violation(`the status of ${name} names no next step`);
  }
}

/** Writes a row, and waits until `site` has it. Returns where the log then ends there. */
export async function writeTo(world: SiteRoles, site: Site, name: string): Promise<number> {
  await world.mustWrite(world.a, name);
  await world.eventually(`${name} has the row`, async () => (await world.missing(site, name)).length === 0);
  return (await world.call<TenantInfo>(site, 'tenant-show', { name })).log.endLsn;
}

export const untilOpen = (world: SiteRoles, site: Site, name: string): Promise<void> =>
  world.eventually(`${name} is repaired`, async () => {
    const { failure } = await world.call<TenantInfo>(site, 'tenant-show', { name });
    return failure === null && site.servers[0].serving?.parts.registry.find(name) !== undefined;
  });

/** Inverts the bytes before `end` in the log of a stopped replica, or its block's header. */
export function spoilLog(
  site: Site,
  { log }: TenantPaths,
  end: number,
  what: 'group' | 'header' = 'group',
): void {
  const { blockBytes } = site.servers[0].config.log;
  const path = join(log, blockFileName(blockIdOf(lsn(end), blockBytes)));
  const to = what === 'group' ? positionInBlock(lsn(end), blockBytes) : 40;
  const bytes = readFileSync(path);
  for (let at = to - 20; at < to; at++) bytes[at] ^= 0xff;
  writeFileSync(path, bytes);
}

/**
 * The primary is destroyed, and only the standby has the last five commits of each tenant. Its logs are then
 * damaged: in the last write (t0, and the synchronous t1), in archived log (t2), and in a header (t3).
 */
export async function damagedStandbys(world: SiteRoles): Promise<void> {
  const { a, b, archive, names, scheduler } = world;
  await runCommand(must(a.servers[0].serving, 'a server'), ['protection', 't1', 'maximum-protection']);
  const archived = await writeTo(world, b, 't2');
  await world.eventually('t2 is archived', async () => {
    const info = await world.call<TenantInfo>(a, 'tenant-show', { name: 't2' });
    return (info.archive?.archivedLsn ?? 0) >= archived;
  });
  archive.cutOff = [must(a.servers[0].serving, 'a server').process];
  const ends = new Map<string, number>();
  for (let row = 0; row < 5; row++) for (const name of names) ends.set(name, await writeTo(world, b, name));
  world.kill(a);
  const paths = await Promise.all(names.map(name => pathsAt(world, b, name)));
  await scheduler.sleep(2_000);
  world.kill(b);
  await scheduler.sleep(1_000);
  for (const [index, name] of names.entries())
    spoilLog(
      b,
      paths[index],
      name === 't2' ? archived : must(ends.get(name), 'an end'),
      name === 't3' ? 'header' : 'group',
    );
  await world.start(b);
  await scheduler.sleep(10_000);
  for (const [index, name] of names.entries()) {
    await untilOpen(world, b, name);
    await world.call(b, 'failover', { name, overrides: ['primary'] });
    await world.mustWrite(b, name);
    const missing = await world.missing(b, name);
    if (missing.length !== (index < 2 ? 1 : 0))
      throw new Violation(`D10: ${name} lacks the rows ${missing.join()} after its repair`);
  }
  const { protection } = await world.call<LossCertificate>(b, 'certificate', { name: 't1' });
  if (protection?.verdict !== 'uncertified')
    throw new Violation(`P1: t1 has lost a confirmed commit, but its verdict is ${protection?.verdict}`);
}
