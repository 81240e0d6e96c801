/**
 * Role changes from which one party was absent: a member that a forced failover of its group left out (Y5), a
 * standby that missed a switchover (W15) or its rollback (W17), and a primary that was dropped (W16).
 */
import { withoutGroup } from '../../../src/role/group/membership.ts';
import { eligibilityOf } from '../../../src/role/observer/eligibility.ts';
import type { Counts } from '../simulators.ts';
import { GroupWorld } from '../tenant-groups/world.ts';
import { checkAll, InvariantBroken } from './invariants/all.ts';
import { integers } from './random-run.ts';
import {
  command,
  failOverConfirmed,
  freshCommand,
  primaries,
  refusalOf,
  restart,
  runUntil,
} from './scenario.ts';
import { type Transport, World } from './world.ts';

export const runAbsent = (seed: number): Counts => ({
  ...(seed % 2 === 0 ? leaveOut : missSwitchover)(integers(seed)),
  ...dropPrimary(integers(seed)),
  ...withdrawNotice(integers(seed)),
});

/**
 * B rolls a switchover back before its seal, and begins another. The first withdrawal may reach C only then.
 */
function withdrawNotice(random: () => number): Counts {
  const world = new World({ sites: 3, transport: 'network', random, check: checkAll });
  const [, b, c] = world.sites;
  const switchUntil = (step: string): void => {
    const token = world.command('B', freshCommand(world, 'switchover'));
    runUntil(world, () => b.row.step === step || refusalOf(world, token) === 'OBS_ROLE_NOT_SYNCED');
    // The standby was too slow to catch up, and the error says to repeat the command.
    if (b.row.step !== step) return switchUntil(step);
    world.crash('A');
    world.settle();
  };
  switchUntil('T1');
  const [{ operationId: withdraws, ...target }] = c.row.heirs;
  restart(world, 'A');
  const isMissed = random() < 0.5;
  if (isMissed) world.crash('C');
  command(world, 'B', 'rollback');
  if (isMissed) restart(world, 'C');
  else if (c.row.heirs.length > 0) throw new InvariantBroken('W17: a notice outlasts its withdrawal');
  switchUntil('O6');
  world.deliver(c, { op: 'heir-notice', heir: target, told: [], withdraws });
  world.settle();
  if (c.row.heirs.length === 0) throw new InvariantBroken('W17: a late withdrawal hides a new primary');
  return {};
}

/** The root service marks the standby's row at any moment before its failover is recorded. */
function dropPrimary(random: () => number): Counts {
  const world = new World({ sites: 2, transport: 'both', random, check: checkAll });
  const standby = world.site('B');
  world.settle();
  world.crash('A');
  world.command('B', { ...freshCommand(world, 'activate'), overrides: ['primary', 'archive', 'unapplied'] });
  for (let events = Math.floor(random() * 25); events > 0; events -= 1) world.event();
  const { row } = standby;
  if (row.operation !== null || row.role !== 'STANDBY') return {};
  standby.row = { ...row, droppedIn: row.epoch, revision: row.revision + 1 };
  world.wake();
  world.settle();
  const terms = { enrolment: { id: 'one', others: 'promote', observeOnly: false }, peer: 'A' } as const;
  if (standby.writable || eligibilityOf(standby.row, terms, null) !== null)
    throw new InvariantBroken('W16: a dropped history can be opened without force');
  command(world, 'B', 'activate', true);
  if (!standby.writable) throw new InvariantBroken('W16: force does not open a dropped history');
  return { 'refused after a drop': 1 };
}

function leaveOut(random: () => number): Counts {
  const transport = (['network', 'archive', 'both'] as const satisfies Transport[])[Math.floor(random() * 3)];
  const world = new GroupWorld({ members: 3, transport, random });
  const [lost, ...kept] = world.members;
  const left = lost.site('A');
  const hasCrashed = random() < 0.5;
  const run = (check = (): void => {}): void => {
    for (let event = 0; event < 400; event += 1) {
      // A sleep takes longer than any other effect.
      const busy = world.members.filter(({ sites }) =>
        sites.some(({ pending }) => pending.some(({ effect }) => effect.port !== 'timer')),
      );
      const member = world.pick(busy.length > 0 ? busy : world.members);
      member.wake();
      member.event();
      check();
    }
  };
  const mustBeClosed = (): void => {
    if (left.writable) throw new InvariantBroken('Y5: a member that was left out accepts writes');
  };

  world.settle(world.pick([20, 80]));
  world.isWriting = false;
  world.drop(lost, 'B');
  // Its restart check then has no standby to wait for.
  left.followers.clear();
  for (const member of world.members) member.cut.add('A>B').add('B>A');
  // A member whose log has diverged stays fenced, and the others become standbys.
  if (random() < 0.5) for (const member of kept) member.write();
  if (hasCrashed) world.crash('A');
  world.passesPrimary = !hasCrashed;
  world.order('B', 'failover', { force: true });
  world.settle(60);
  for (const member of world.members) member.cut.clear();
  if (hasCrashed && random() < 0.5) {
    // The members that can find the failover start much later.
    for (const member of kept) world.lost.add(member.site('A'));
    world.start('A');
    run(mustBeClosed);
    for (const member of kept) world.lost.delete(member.site('A'));
  }
  world.start('A');
  run(hasCrashed ? mustBeClosed : undefined);
  mustBeClosed();
  world.crashMember(lost, 'A');
  world.start('A');
  run(mustBeClosed);

  // The model does not tell a standby of a dropped group, so only fenced members learn of it.
  const asks = transport !== 'archive' && kept.every(member => member.site('A').row.fenced !== null);
  for (const copy of world.copiesAt(asks ? 'B' : 'A'))
    copy.row = { ...withoutGroup(copy.row), revision: copy.row.revision + 1 };
  run();
  if (!left.writable) throw new InvariantBroken('Y5: a member stays closed without its group');
  return { [asks ? 'dropped at the new site' : 'dropped at the old site']: 1 };
}

/** C follows A directly, through D, or through the archive that only A writes to. */
function missSwitchover(random: () => number): Counts {
  const source = ['A:2882', 'D:2882', 'archive'][Math.floor(random() * 3)];
  const transport = source === 'archive' ? 'one archive' : 'network';
  const world = new World({ sites: 4, transport, random, check: checkAll });
  const [a, b, c, d] = world.sites;
  c.restoreSource = source;
  a.followers.delete(c.address);
  if (source === 'archive') c.archiveName = a.archiveName;
  for (const standby of random() < 0.5 ? [b, c, d] : [d, c, b]) {
    if (standby.restoreSource !== 'archive') world.standbySeen(standby);
    world.settle(Math.floor(random() * 30));
  }
  world.settle();
  world.crash('C');
  world.crash('D');
  const switches = random() < 0.7;
  if (switches) command(world, 'B', 'switchover');
  world.crash('A');
  restart(world, 'C');
  failOverConfirmed(world, 'C');
  restart(world);
  if (primaries(world).join() !== (switches ? 'B' : 'C'))
    throw new InvariantBroken(`W15: writable are [${primaries(world).join()}]`);
  return { [switches ? `refused behind ${source}` : 'promoted']: 1 };
}
