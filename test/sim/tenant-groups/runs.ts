/** Random runs of a tenant group, runs with a crash at one step, and the operator who ends both. */
import { SimRandom } from '../../support/sim/random.ts';
import { InvariantBroken } from '../role/invariants/all.ts';
import { freshCommand } from '../role/scenario.ts';
import type { Transport } from '../role/world.ts';
import { checkCut } from './invariants.ts';
import { GroupWorld, otherThan, siteNames } from './world.ts';

export function newWorld(seed: number, members: number, transport: Transport): GroupWorld {
  const random = new SimRandom(seed);
  return new GroupWorld({ members, transport, random: () => random.fraction() });
}

const isAtRest = (world: GroupWorld): boolean =>
  world.primary !== undefined &&
  siteNames.every(site =>
    world.copiesAt(site).every(({ row }) => row.operation === null && row.sealed === null),
  );

/**
 * After faults heal, the group's commands end with one primary site, whose standbys apply everything (Y3).
 */
function recover(world: GroupWorld, steps: readonly (readonly [site: string, kind: string])[]): void {
  for (const member of world.members) member.stalled.clear();
  for (const site of siteNames) world.start(site);
  world.settle(100);
  for (const [site, kind] of [...steps, ...steps]) {
    if (isAtRest(world)) break;
    world.order(site, kind);
    world.settle(60);
  }
  // A failover that is rolled back after a claim in the archive leaves the group without a primary.
  const claimer = world.members.find(
    ({ chain, sites }) => chain.head().epoch > Math.max(...sites.map(({ row }) => row.opening?.epoch ?? 0)),
  );
  if (!isAtRest(world) && claimer !== undefined) {
    const { site } = claimer.chain.head();
    world.crash(otherThan(site));
    world.order(site, 'failover', { force: true });
    world.settle(60);
    world.start(otherThan(site));
  }
  world.isWriting = false;
  for (let round = 0; round < 20 && !(isAtRest(world) && isApplied(world)); round += 1) {
    for (const site of siteNames) world.reinstate(site);
    world.settle(100);
  }
  const states = () =>
    world.members.flatMap(({ sites }) =>
      sites.map(
        ({ name, row, unapplied }) =>
          `${row.tenant}@${name} ${row.role} ${row.step} e${row.epoch} ${unapplied}`,
      ),
    );
  if (!isAtRest(world) || !isApplied(world))
    throw new InvariantBroken(`Y3: the group does not come to rest: ${states().join(', ')}`);
  checkCut(world.commits, world.copiesAt(world.primary), null);
}

const isApplied = (world: GroupWorld): boolean =>
  world
    .copiesAt(otherThan(world.primary))
    .every(({ unapplied, row }) => unapplied === 0 && row.fenced === null);

const recoveries = {
  resume: [
    ['B', 'resume'],
    ['A', 'resume'],
    ['A', 'rollback'],
    ['B', 'rollback'],
  ],
  'rollback at A': [
    ['A', 'rollback'],
    ['B', 'rollback'],
    ['B', 'resume'],
    ['A', 'resume'],
  ],
  'rollback at B': [
    ['B', 'rollback'],
    ['A', 'rollback'],
    ['A', 'resume'],
    ['B', 'resume'],
  ],
} as const;

/**
 * A member's standby is lost or replaced by an older copy, and then the primary site is lost. A forced
 * failover must still open.
 */
function loseMember(world: GroupWorld): void {
  const standby = otherThan(world.primary);
  const member = world.pick(world.members);
  world.isWriting = true;
  world.settle(60);
  world.drop(member, standby);
  member.stalled.add(standby);
  if (world.pick([true, false])) world.recreate(member, standby);
  world.crash(otherThan(standby));
  // The model reports a new epoch at every event until it is stored, which can fill a member's queue.
  for (const each of world.members) each.settle();
  const run = world.order(standby, 'failover', { force: true });
  world.settle(60);
  if (!world.copiesAt(standby).every(copy => copy.writable || world.lost.has(copy)))
    throw new InvariantBroken(`Y3: a forced failover does not open: ${run.error?.message}`);
}

export function runRandom(seed: number): Record<string, number> {
  const world = newWorld(seed, 3, seed % 3 === 0 ? 'both' : 'network');
  for (let turn = 0; turn < 14; turn += 1) {
    const member = world.pick(world.members);
    const site = world.pick(siteNames);
    const standby = otherThan(world.primary ?? site);
    const alone = world.pick(['switchover', 'activate']);
    const failOver = () => {
      world.crash(otherThan(standby));
      world.order(standby, 'failover');
    };
    const heal = () => {
      for (const each of siteNames) world.reinstate(each);
    };
    world.pick([
      () => world.order(standby, 'switchover'),
      () => world.order(standby, 'switchover'),
      failOver,
      failOver,
      () => world.order(standby, 'failover'),
      () => world.order(site, 'rollback'),
      () => world.order(site, 'resume'),
      () => member.command(standby, freshCommand(member, alone)),
      () => member.stalled.add(standby),
      () => member.stalled.clear(),
      () => {
        world.crashMember(member, site);
        world.settle(world.pick([0, 20]));
        world.start(site);
      },
      () => world.crashRoot(site),
      () => world.crash(site),
      heal,
      heal,
      heal,
    ])();
    for (let event = world.pick([15, 60, 150, 300]); event > 0; event -= 1) world.event();
  }
  recover(world, world.pick(Object.values(recoveries)));
  loseMember(world);
  return world.counts;
}

export const victims = {
  'the standby site': (world: GroupWorld) => world.crash('B'),
  'one standby': (world: GroupWorld) => world.crashMember(world.members[1], 'B'),
  'the root service': (world: GroupWorld) => world.crashRoot('B'),
  /** During a failover, it returns instead. */
  'the primary site': (world: GroupWorld) =>
    world.copiesAt('A')[0].up ? world.crash('A') : world.start('A'),
};

export interface Crash {
  readonly kind: 'switchover' | 'failover';
  readonly transport: Transport;
  readonly victim: keyof typeof victims;
  readonly step: number;
}

/** False if the role change had ended before that step. The steps take turns with the ways to recover. */
export function runCrash({ kind, transport, victim, step }: Crash): boolean {
  const world = newWorld(1, 2, transport);
  world.settle(60);
  if (kind === 'failover') {
    world.members[0].stalled.add('B');
    world.settle(30);
    world.crash('A');
    world.members[0].stalled.clear();
  }
  const first = world.steps;
  world.order('B', kind);
  while (world.runs.length > 0 && world.steps < first + step) world.event();
  const isRunning = world.runs.length > 0;
  victims[victim](world);
  world.settle(10);
  recover(world, Object.values(recoveries)[step % 3]);
  return isRunning;
}
