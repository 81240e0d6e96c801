/** Damages the files of a site's only replicas, and checks what their repair must keep (D9). */
import { readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { blockIdOfFileName } from '../../../src/codec/block-header.ts';
import { type TenantPaths, tenantPaths } from '../../../src/replica/storage/tenant-paths.ts';
import { Violation } from './history.ts';
import type { Site } from './server.ts';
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
