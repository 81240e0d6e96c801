/** The states of a server's disk at either site: it is full, loses a write, or returns to a snapshot. */
import { execFileSync } from 'node:child_process';
import { renameSync, rmSync } from 'node:fs';
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { tenantPaths } from '../../../src/replica/storage/tenant-paths.ts';
import type { LossCertificate } from '../../../src/role/row.ts';
import { spoilLog } from '../clusters/damage-runs.ts';
import { fullDisks } from '../clusters/process.ts';
import { paceScratchWork } from '../clusters/scratch-pace.ts';
import type { Site } from '../clusters/server.ts';
import type { HalfWorld, State } from './world.ts';

let endPacing = (): void => {};

const directoryOf = ({ servers }: Site): string => servers[0].config.dataDirectory;

async function whileDown(world: HalfWorld, site: Site, change: () => void): Promise<void> {
  await world.kill(site);
  change();
  await world.start(site);
}

async function loseLastWrite(world: HalfWorld, site: Site): Promise<void> {
  // A write has no proof in its first second.
  world.hasClients = false;
  await world.scheduler.sleep(1_500);
  const { tenantId, log } = await world.call<TenantInfo>(site, 'tenant-show', { name: 'busy' });
  await whileDown(world, site, () => spoilLog(site, tenantPaths(directoryOf(site), tenantId), log.endLsn));
  world.hasClients = true;
}

/**
 * The first site has lost commits, which no repair can bring back. As the runbooks say, the other site takes
 * over the tenants that have stayed closed, and a damaged one becomes its new standby.
 */
async function takeOver(world: HalfWorld): Promise<void> {
  const { a, b } = world;
  world.network.heal();
  if (b.isDown) await world.start(b);
  await world.scheduler.sleep(20_000);
  // Each attempt at a repair closes a damaged tenant for a moment, and the list then shows no failure.
  let tenants = await world.list(a);
  const isSettled = (name: string): boolean => tenants.some(each => each.name === name && !each.settling);
  for (let tries = 0; tries < 5 && !world.names.every(isSettled); tries += 1) {
    await world.scheduler.sleep(1_000);
    tenants = await world.list(a);
  }
  const standbys = await world.list(b);
  for (const { name, role, failure, writesRefused } of tenants) {
    if (!world.names.includes(name) || (failure === null && (role !== 'PRIMARY' || writesRefused === null)))
      continue;
    if (standbys.some(each => each.name === name && each.role === 'STANDBY')) {
      await world.type(b, `failover ${name} --force`);
      world.ledgerOf(name).certified(await world.call<LossCertificate>(b, 'certificate', { name }));
    }
    if (failure !== null) await world.type(a, `tenant drop ${name} --force --yes`);
  }
}

export const diskStates: readonly State[] = (['primary', 'standby'] as const).flatMap(
  (place, index): State[] => {
    const siteOf = ({ sites }: HalfWorld): Site => sites[index];
    const [mayClose, heal] = place === 'primary' ? [true, takeOver] : [false, () => {}];
    return [
      {
        name: `full disk at ${place}`,
        mayClose,
        isInCi: false,
        begin: world => void fullDisks.add(directoryOf(siteOf(world))),
        heal: () => fullDisks.clear(),
      },
      {
        name: `lost write at ${place}`,
        mayClose,
        isInCi: false,
        begin(world) {
          endPacing = paceScratchWork(world);
          return loseLastWrite(world, siteOf(world));
        },
        async heal(world) {
          await heal(world);
          endPacing();
        },
      },
      {
        name: `disk snapshot at ${place}`,
        mayClose,
        isInCi: false,
        prepare(world) {
          const directory = directoryOf(siteOf(world));
          return whileDown(world, siteOf(world), () =>
            execFileSync('cp', ['-a', directory, `${directory}.old`]),
          );
        },
        begin(world) {
          const directory = directoryOf(siteOf(world));
          return whileDown(world, siteOf(world), () => {
            rmSync(directory, { recursive: true });
            renameSync(`${directory}.old`, directory);
          });
        },
        heal,
      },
    ];
  },
);
