/** How long a restarted member waits for the restart checks of the others. */
import { expect, test } from 'vitest';
import { integers } from '../../../sim/role/random-run.ts';
import { GroupWorld } from '../../../sim/tenant-groups/world.ts';

/** Site A is down and cut off. Its first member has no standby, so that member's own check passes at once. */
function stoppedGroup() {
  const world = new GroupWorld({ members: 2, transport: 'network', random: integers(1) });
  const [lone, other] = world.members;
  world.settle(20);
  world.isWriting = false;
  world.drop(lone, 'B');
  lone.site('A').followers.clear();
  world.crash('A');
  other.cut.add('A>B').add('B>A');
  const run = (): void => {
    world.start('A');
    for (let round = 0; round < 10; round += 1)
      for (const member of world.members) {
        member.wake();
        member.settle();
      }
  };
  return { world, other, run, member: lone.site('A') };
}

test.for([true, false])('it waits for as long as another member checks (failed over: %s)', hasFailedOver => {
  const { world, other, run, member } = stoppedGroup();
  if (hasFailedOver) world.order('B', 'failover', { force: true });
  world.settle(60);
  run();
  expect(member.writable).toBe(false);
  expect(member.core?.view().writesRefused?.message).toContain('member m1');
  other.cut.clear();
  run();
  expect(member.writable).toBe(!hasFailedOver);
});

test('an operator can open it without that wait', () => {
  const { world, run, member } = stoppedGroup();
  run();
  expect(member.writable).toBe(false);
  member.step({ kind: 'open-anyway' }, world.now);
  run();
  expect(member.writable).toBe(true);
});

test.for([true, false])('it waits for a member that cannot start (failed over: %s)', hasFailedOver => {
  const { world, other, run, member } = stoppedGroup();
  if (hasFailedOver) world.order('B', 'failover', { force: true });
  world.settle(60);
  expect(other.site('B').writable).toBe(hasFailedOver);
  world.lost.add(other.site('A'));
  run();
  expect(member.writable).toBe(false);
  expect(member.core?.view().writesRefused?.hint).toContain('obstandby tenant open m0');
  world.lost.clear();
  other.cut.clear();
  run();
  expect(member.writable).toBe(!hasFailedOver);
});
