/** Scripts about the warm set (Z14 to Z16, Z18). The seed chooses the script. Later seeds have a cluster. */
import type { TenantInfo } from '../../../src/api/tenant-types.ts';
import { ColdRoles } from '../../../src/ops/role-change/cold-roles.ts';
import { SiteCommand } from '../../../src/ops/role-change/site-command.ts';
import { SiteChange } from '../../../src/ops/role-change/site-change.ts';
import { UserTenant } from '../../../src/replica/user-tenant.ts';
import { SimRandom } from '../../support/sim/random.ts';
import type { Mutant } from '../mutation.ts';
import { applyPatches, misreport, wrap } from '../patch.ts';
import { totals } from './costs.ts';
import { Violation } from './history.ts';
import type { Site } from './server.ts';
import { SiteRoles, unlessRefused } from './site-roles.ts';

type Script = (world: SiteRoles, random: SimRandom) => Promise<void>;

const settleMs = 20_000;

async function mustBeWarm(world: SiteRoles, names: readonly string[], invariant: string): Promise<void> {
  await world.scheduler.sleep(settleMs);
  for (const site of world.sites) {
    const tenants = await world.call<TenantInfo[]>(site, 'tenant-list');
    const warm = tenants.flatMap(({ name, cold }) => (cold === true ? [] : name)).sort();
    if (warm.join() !== names.join())
      throw new Violation(`${invariant}: [${warm.join()}] are warm at ${site.name}, not [${names.join()}]`);
  }
}

async function mustServe(world: SiteRoles, site: Site, other: Site): Promise<void> {
  for (const name of world.names) {
    await world.mustWrite(site, name);
    if (await world.write(other, name)) throw new Violation(`Z2: ${name} takes writes at both sites`);
    if ((await world.missing(site, name)).length > 0) throw new Violation(`${name} has lost a commit`);
  }
}

const guests: Script = async world => {
  for (const name of ['t2', 't1', 't0', 't3']) {
    await world.call(world.a, 'backup', { name });
    await world.scheduler.sleep(1_500);
  }
  await mustBeWarm(world, ['t1', 't2'], 'Z14');
  await world.mustWrite(world.a, 't0');
  await mustBeWarm(world, ['t0', 't2'], 'Z14');
  await world.call(world.a, 'protection-policy', { mode: 'maximum-availability' });
  await mustBeWarm(world, ['t0'], 'a protection mode');
  world.count('visits of guests');
};

const switchover: Script = async world => {
  const { a, b, scheduler } = world;
  await world.changeRoles(b, { kind: 'switchover', planOnly: true });
  await mustBeWarm(world, ['t1', 't2'], 'a plan');
  const { open } = totals(await scheduler.costs.during(() => world.changeRoles(b, { kind: 'switchover' })));
  if (open > 0) throw new Violation(`Z15: the switchover has opened ${open} databases`);
  await mustServe(world, b, a);
  await switchBackBesideClient(world);
  world.count('calm switchovers');
};

async function switchBackBesideClient(world: SiteRoles): Promise<void> {
  const { a, b } = world;
  await world.scheduler.sleep(settleMs);
  await world.mustWrite(b, 't3');
  // The write does not wait for its standby, which would be planned as a cold one until it has woken.
  await world.eventually('the standby of t3 has woken', async () => {
    const { cold, waking } = await world.call<TenantInfo>(a, 'tenant-show', { name: 't3' });
    return cold !== true && waking !== true;
  });
  const rolesAtHandovers: string[] = [];
  const undo = applyPatches([
    wrap(
      ColdRoles.prototype,
      it => it.switchOver,
      async (real, ...request) => {
        rolesAtHandovers.push((await world.call<TenantInfo>(a, 'tenant-show', { name: 't3' })).role);
        return real(...request);
      },
    ),
  ]);
  await world.changeRoles(a, { kind: 'switchover' }).finally(undo);
  if (rolesAtHandovers.join() !== 'PRIMARY')
    throw new Violation(`Z16: at the handovers, the tenant in use was [${rolesAtHandovers.join()}]`);
  await mustServe(world, a, b);
}

/** While the switchover cools the warm set, a customer returns, and a site may restart. */
const disturbedSwitchover =
  (restarts: boolean): Script =>
  async (world, random) => {
    const { a, b, scheduler } = world;
    const change = () => unlessRefused(world.changeRoles(b, { kind: 'switchover' }));
    const first = change();
    await scheduler.sleep(random.between(0, 200));
    await world.write(a, 't1');
    if (restarts) {
      const site = random.chance(1, 2) ? a : b;
      world.kill(site);
      await world.start(site);
      await first;
      await world.eventually('the switchover has been finished', async () => {
        await world.changeRoles(b, { kind: 'resume' });
        return (await change())?.every(({ detail }) => detail.includes('primary here')) === true;
      });
    } else if ((await first)?.every(({ state }) => state === 'done') !== true)
      throw new Violation('a client has made the switchover fail');
    await mustServe(world, b, a);
    world.count(restarts ? 'restarts in a switchover' : 'returns in a switchover');
  };

const failover: Script = async world => {
  world.kill(world.a);
  const rolesAtOrders: string[] = [];
  const undo = applyPatches([
    wrap(
      ColdRoles.prototype,
      it => it.failOver,
      async (real, ...request) => {
        for (const name of ['t1', 't2'])
          rolesAtOrders.push((await world.call<TenantInfo>(world.b, 'tenant-show', { name })).role);
        return real(...request);
      },
    ),
  ]);
  await world.changeRoles(world.b, { kind: 'failover', overrides: ['primary'] }).finally(undo);
  if (rolesAtOrders.join() !== 'PRIMARY,PRIMARY')
    throw new Violation(`Z18: at the cold tenants' orders, the warm ones were [${rolesAtOrders.join()}]`);
  await world.start(world.a);
  await mustServe(world, world.b, world.a);
  world.count('failovers');
};

/** The disk still has the cold mark of a tenant that has woken since. */
const restart: Script = async world => {
  await world.mustWrite(world.a, 't0');
  await mustBeWarm(world, ['t0', 't2'], 'Z14');
  world.kill(world.a);
  await world.start(world.a);
  await world.scheduler.sleep(settleMs);
  await mustBeWarm(world, ['t0', 't2'], 'a restart');
  world.count('restarts with a warm set');
};

const scripts = [
  guests,
  switchover,
  disturbedSwitchover(false),
  disturbedSwitchover(true),
  failover,
  restart,
];

export function runWarmSet(
  seed: number,
  trace?: (line: string) => void,
  isReversed = false,
): Promise<Record<string, number>> {
  const isCluster = Math.floor((seed - 1) / scripts.length) % 2 === 1;
  return new SiteRoles(
    { tenants: 4, warmMax: 2, sizes: [isCluster ? 3 : 1, 1], seed, trace },
    async world => {
      const { a, names, scheduler } = world;
      await world.untilAll(a, 'are backed up', info => typeof info.archive?.lastBackupTime === 'number');
      for (const [index, name] of isCluster ? names.entries() : [])
        await world.call(a, 'tenant-alter', { name, primaryZone: `zone${(index % 3) + 1}` });
      await scheduler.sleep(settleMs);
      for (const name of ['t0', 't3', 't1', 't2']) {
        await world.mustWrite(a, name);
        await scheduler.sleep(2_000);
      }
      await mustBeWarm(world, ['t1', 't2'], 'the first visits');
      await scripts[(seed - 1) % scripts.length](world, new SimRandom(seed));
    },
  )
    .reversed(isReversed)
    .run();
}

export const warmSetMutants: readonly Mutant[] = [
  {
    mistake: 'a job counts as a use of the tenant',
    patches: [
      misreport(
        UserTenant.prototype,
        it => it.unvisitedMs,
        (_ms, tenant) => tenant.idleMs,
      ),
    ],
    caughtBy: /Z14/,
    seed: 1,
    seedsMax: 1,
  },
  {
    mistake: 'a switchover does not wait for the records of the tenants that it has cooled',
    patches: [
      wrap(
        ColdRoles.prototype,
        it => it.confirmRecords,
        async () => {},
      ),
    ],
    caughtBy: /Z15/,
    seed: 2,
    seedsMax: 1,
  },
  {
    mistake: 'a switchover hands cold tenants over while those in use are paused',
    patches: [
      misreport(
        SiteCommand.prototype,
        it => it.movesColdLast,
        () => false,
      ),
    ],
    caughtBy: /Z16/,
    seed: 2,
    seedsMax: 1,
  },
  {
    mistake: 'a failover stores the orders of cold tenants while those in use are paused',
    patches: [
      wrap(
        SiteChange.prototype,
        it => it.putFirst,
        () => {},
      ),
    ],
    caughtBy: /Z18/,
    seed: 5,
    seedsMax: 1,
  },
];
