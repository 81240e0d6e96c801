/**
 * One switchover command, of a tenant or a group, during which sites stall, crash and lose each other. Once
 * the faults end, one site accepts writes and nothing is unfinished, without another command (W12).
 */
import { ObError } from '../../../src/base/errors.ts';
import { abandonSwitchover } from '../../../src/role/group/role-change.ts';
import type { Counts } from '../simulators.ts';
import { checkCut } from '../tenant-groups/invariants.ts';
import { GroupWorld, siteNames } from '../tenant-groups/world.ts';
import { checkAll, checkAtRest, InvariantBroken } from './invariants/all.ts';
import { integers } from './random-run.ts';
import { command, freshCommand, primaries, restart } from './scenario.ts';
import { tracer } from './trace.ts';
import { type Mutant, type Transport, World } from './world.ts';

type Random = () => number;

const pick = <T>(random: Random, items: readonly T[]): T => items[Math.floor(random() * items.length)];

export function runStalls(seed: number, trace?: (line: string) => void): Counts {
  const random = integers(seed);
  const transport = pick<Transport>(random, ['network', 'both', 'one archive']);
  return seed % 4 === 0 ? stallGroup(random, transport) : stallTenant(random, transport, trace);
}

function injectFault(world: World, random: Random): void {
  const site = pick(random, world.sites);
  pick(random, [
    () => world.crash(site.name),
    () => (site.isPaused = () => true),
    () => world.cut.add('A>B').add('B>A'),
    () => world.cut.add(pick(random, ['A>B', 'B>A'])),
    () => world.stalled.add('B'),
    () => (world.chain.up = false),
    () => (world.loseReply = () => random() < 0.5),
    () => (world.loseClaim = () => true),
  ])();
}

function endFaults(world: World): void {
  world.cut.clear();
  world.stalled.clear();
  world.chain.up = true;
  world.loseReply = null;
  world.loseClaim = null;
  for (const site of world.sites) site.isPaused = () => false;
}

const hasEnded = (world: World): boolean =>
  world.primaries().length === 1 &&
  world.sites.every(({ row }) => row.operation === null && row.sealed === null);

function checkEnded(world: World): void {
  if (hasEnded(world)) return;
  const steps = world.sites.map(
    ({ name, row }) => `${name} ${row.step ?? (row.sealed ? 'sealed' : row.role)}`,
  );
  throw new InvariantBroken(`W12: the switchover does not end: ${steps.join(', ')}`);
}

function stallTenant(random: Random, transport: Transport, trace?: (line: string) => void): Counts {
  let failureRate = 0;
  const failLocally: Mutant = (_, { kind }) =>
    (kind === 'local.promote' || kind === 'store.compareAndSet') && random() < failureRate
      ? { outcome: { kind: 'failed', error: new ObError('OBS_LOG_BUSY') } }
      : undefined;
  const traced = trace && tracer(trace);
  const check = (each: World): void => {
    traced?.(each);
    checkAll(each);
  };
  const world = new World({ sites: 3, transport, random, check, mutant: failLocally, recovers: true });
  world.writeBudget = 40;
  const token = world.command('B', freshCommand(world, 'switchover'));
  for (let round = pick(random, [1, 1, 2, 4]); round > 0; round -= 1) {
    world.settle(Math.floor(random() * 100));
    if (random() < 0.2) failureRate = 0.5;
    else injectFault(world, random);
    // An operator's rollback may be interrupted too.
    if (random() < 0.15) world.command(pick(random, ['A', 'B']), { kind: 'rollback' });
    world.settle(pick(random, [10, 400]));
    failureRate = 0;
    endFaults(world);
    for (const { name } of world.sites) world.start(name);
    world.wake();
  }
  for (let round = 0; round < 6; round += 1) restart(world);
  checkEnded(world);
  checkAtRest(world);
  const isMoved = primaries(world).includes('B');
  checkManualHalves(world, isMoved ? 'B' : 'A');
  return world.replies.get(token)?.kind === 'ok' ? {} : { [isMoved ? 'finished' : 'undone']: 1 };
}

/** A seal that an operator made stays, also at a site that was sealed on request before. */
function checkManualHalves(world: World, primary: string): void {
  command(world, primary, 'switchover-to-standby');
  restart(world);
  if (world.primaries().length > 0) throw new InvariantBroken('W12: a manual first half was continued');
}

function stallGroup(random: Random, transport: Transport): Counts {
  const world = new GroupWorld({ members: 2, transport, random, recovers: true });
  world.settle(30);
  world.order('B', 'switchover');
  for (let event = random() * 260; event > 0; event -= 1) world.event();
  pick(random, [
    () => world.crash(pick(random, siteNames)),
    () => world.crashRoot('B'),
    () => injectFault(pick(random, world.members), random),
  ])();
  for (let event = 0; event < 200; event += 1) world.event();
  for (const member of world.members) endFaults(member);
  world.isWriting = false;
  for (let round = 0; round < 10 && (round === 0 || !world.members.every(hasEnded)); round += 1) {
    for (const site of siteNames) world.start(site);
    world.settle(200);
    // The root service does both whenever no command of the group runs.
    world.crashRoot('B');
    const rows = world.copiesAt('B').map(({ row }) => row);
    world.begin('B', abandonSwitchover('shop', rows));
  }
  for (const member of world.members) checkEnded(member);
  checkCut(world.commits, world.copiesAt(world.primary), null);
  return { [`group at ${world.primary}`]: 1 };
}
