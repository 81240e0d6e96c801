/** Tenants that cool while the other site or the archive is away (Z13). Each script needs four tenants. */
import { attention } from '../../../src/api/status/tenant-attention.ts';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { Violation } from './history.ts';
import type { Site } from './server.ts';
import type { SiteRoles } from './site-roles.ts';

function check(holds: boolean, what: string): void {
  if (!holds) throw new Violation(`Z13: ${what}`);
}

const show = (world: SiteRoles, site: Site, name: string): Promise<TenantInfo> =>
  world.call(site, 'tenant-show', { name });

async function mustStayCold(world: SiteRoles, site: Site): Promise<void> {
  const { scheduler } = world;
  await world.untilAll(site, 'cool during the outage', ({ cold }) => cold === true);
  const costs = await scheduler.costs.during(() => scheduler.sleep(12_000));
  check(!costs.some(({ kind }) => kind === 'open'), 'a tenant wakes before the outage has ended');
}

async function mustHaveAll(world: SiteRoles, site: Site): Promise<void> {
  for (const name of world.names)
    check((await world.missing(site, name)).length === 0, `${name} lacks a commit at ${site.name}`);
}

/** The standby's site is away twice. It returns to its primary first, and then finds that lost. */
export async function coldWithoutSite(world: SiteRoles): Promise<void> {
  const { a, b, scheduler } = world;
  const writeAlone = async (name: string): Promise<number> => {
    await world.untilCold();
    world.kill(b);
    await world.mustWrite(a, name);
    await mustStayCold(world, a);
    const { log, followers } = await show(world, a, name);
    check(
      followers.every(({ ackedLsn }) => ackedLsn < log.endLsn),
      'status takes an absent standby for level',
    );
    return log.endLsn;
  };
  const end = await writeAlone('t0');
  await world.start(b);
  await scheduler.sleep(10_000);
  check((await show(world, b, 't0')).log.endLsn >= end, 'a standby that has returned gets no log');

  await writeAlone('t3');
  world.kill(a);
  await world.start(b);
  await scheduler.sleep(5_000);
  await world.changeRoles(b, { kind: 'failover', overrides: ['primary'] });
  world.archive.state = 'silent';
  check((await world.missing(b, 't3')).length === 0, 'a failover takes a standby that lacks log for level');
  world.archive.state = 'available';
  await world.mustWrite(b, 't2');
  await mustStayCold(world, b);

  world.kill(b);
  await world.start(b);
  await world.untilAll(b, 'could open', info => info.cold === true && info.writesRefused === null);
  await world.start(a);
  await world.untilAll(a, 'are replaced', ({ role }) => role === 'STANDBY');
  await mustHaveAll(world, b);
}

/** The archive is away twice. It returns by itself first, and then just before a switchover. */
export async function coldWithoutArchive(world: SiteRoles): Promise<void> {
  const { a, b, scheduler, archive } = world;
  const isArchived = (info: TenantInfo): boolean =>
    info.archive?.archivedLsn === info.log.endLsn && attention(info) === '';
  const writeUnarchived = async (name: string, outage: 'unmounted' | 'silent'): Promise<void> => {
    await world.untilCold();
    await scheduler.io(archive.become(outage));
    await world.mustWrite(a, name);
    for (const site of world.sites) await mustStayCold(world, site);
    const info = await show(world, a, name);
    check(
      !isArchived(info) && (info.archive?.checkpointScn ?? 0) < info.log.endScn,
      'status hides unarchived log',
    );
    await scheduler.io(archive.become('available'));
  };
  await writeUnarchived('t0', 'unmounted');
  await scheduler.sleep(25_000);
  check(isArchived(await show(world, a, 't0')), 'an archive that has returned gets no log');

  await writeUnarchived('t1', 'silent');
  await world.changeRoles(b, { kind: 'switchover' });
  check((await show(world, b, 't1')).cold !== true, 'a tenant with unarchived log is handed over cold');
  await world.untilAll(b, 'are archived', info => info.role === 'PRIMARY' && isArchived(info));
  await mustHaveAll(world, b);
}
