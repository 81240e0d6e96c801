/** Single cases of a group's role changes, on the simulated sites. */
import { describe, expect, test } from 'vitest';
import { withoutGroup } from '../../../../src/role/group/membership.ts';
import { planFailover } from '../../../../src/role/observer/eligibility.ts';
import { freshCommand, refusalOf } from '../../../sim/role/scenario.ts';
import { newWorld } from '../../../sim/tenant-groups/runs.ts';

function running(transport = 'network') {
  const world = newWorld(1, 3, transport);
  world.settle(150);
  return world;
}

function run(world, site, kind, more = {}) {
  const order = world.order(site, kind, more);
  world.settle(200);
  return order;
}

function alone(world, member, site, kind) {
  const token = member.command(site, freshCommand(member, kind));
  world.settle(400);
  return refusalOf(member, token);
}

function dropAt(world, site) {
  for (const copy of world.copiesAt(site))
    copy.row = { ...withoutGroup(copy.row), revision: copy.row.revision + 1 };
}

test('the primary refuses the switchover of one member to a site that has dropped the group', () => {
  const world = running();
  dropAt(world, 'B');
  expect(alone(world, world.members[0], 'B', 'switchover')).toBe('OBS_GROUP_MEMBER');
  expect(world.primary).toBe('A');
});

test('copies under other names are told to drop the group before they fail over', () => {
  const world = running();
  world.crash('A');
  for (const copy of world.copiesAt('B'))
    copy.row = { ...copy.row, tenant: `${copy.row.tenant}_copy`, revision: copy.row.revision + 1 };
  const [member] = world.members;
  const token = member.command('B', freshCommand(member, 'activate'));
  member.settle();
  for (const { error } of [member.replies.get(token), run(world, 'B', 'failover')])
    expect(error.hint).toContain('obstandby group drop shop --force');
  dropAt(world, 'B');
  expect(alone(world, member, 'B', 'activate')).toBeNull();
  expect(member.site('B').writable).toBe(true);
});

test('one member that refuses keeps all from beginning', () => {
  const world = running();
  world.crashMember(world.members[0], 'A');
  expect(run(world, 'B', 'failover').error).toMatchObject({
    code: 'OBS_ROLE_PRIMARY_ALIVE',
    details: { member: 'm1' },
  });
  expect(world.copiesAt('B').map(({ row, pulling }) => [row.operation, pulling])).toEqual(
    Array(3).fill([null, true]),
  );
});

test('sites that share only an archive switch over in two halves', () => {
  const world = running('archive');
  expect(run(world, 'A', 'to-standby').error).toBeUndefined();
  expect(run(world, 'B', 'to-primary').error).toBeUndefined();
  expect(world.primary).toBe('B');
});

describe.for(['network', 'both'])('a member that is lost during a failover over %s', transport => {
  function losing(step) {
    const world = running(transport);
    world.crash('A');
    const order = world.order('B', 'failover');
    const [first, second, lost] = world.copiesAt('B');
    while (lost.row.step !== step) world.event();
    world.lost.add(lost);
    world.crashMember(world.members[2], 'B');
    world.settle(300);
    return { world, order, others: [first, second] };
  }

  test.for(['F2', 'F3', 'F4'])('at %s lets the others roll back', step => {
    const { world, order, others } = losing(step);
    expect(order.error.hint).toContain('obstandby group drop shop --force');
    const { members } = run(world, 'B', 'rollback').next.value;
    expect(members.map(({ error }) => error?.code)).toEqual([undefined, undefined, 'OBS_CLUSTER_NO_LEADER']);
    expect(others.map(({ row }) => row.switchoverStatus)).toEqual(['NORMAL', 'NORMAL']);
  });

  test.for(['F2', 'F3', 'F4'])('at %s lets the others finish after the group is dropped', step => {
    const { world, others } = losing(step);
    dropAt(world, 'B');
    for (const member of world.members.slice(0, 2)) expect(alone(world, member, 'B', 'resume')).toBeNull();
    expect(others.map(({ writable }) => writable)).toEqual([true, true]);
  });

  test('lets the others fail over by force once it is dropped', () => {
    const { world, others } = losing('F3');
    const [lost] = world.lost;
    lost.row = withoutGroup(lost.row);
    expect(run(world, 'B', 'failover').error.message).toContain('lacks its member m2');
    expect(run(world, 'B', 'failover', { force: true }).error).toBeUndefined();
    expect(others.map(({ writable, row }) => [writable, row.certificate.groupCut.flaw])).toEqual(
      Array(2).fill([true, 'it was promoted without m2']),
    );
  });

  test('after the decision does not keep the others closed', () => {
    const { world, others } = losing('F6');
    expect(others.map(({ writable }) => writable)).toEqual([true, true]);
    expect(run(world, 'B', 'rollback').error.message).toContain('decided');
  });
});

describe('an automatic failover', () => {
  function planned(others, ...maxLags) {
    const rows = running()
      .copiesAt('B')
      .slice(0, maxLags.length)
      .map(({ row }, index) => {
        const maxLagMs = maxLags[index];
        const promise = {
          enrolment: 'e',
          epoch: 1,
          version: 1,
          maxLagMs,
          standby: { site: 'B', tenant: row.tenant },
        };
        const mode = maxLagMs === null ? 'maximum-availability' : 'maximum-protection';
        return { ...row, protection: { mode, ...(maxLagMs !== null && { promise }) } };
      });
    const { promote } = planFailover(rows, { enrolment: { id: 'e', others }, peer: 'A' }, () => null);
    return promote.map(({ maxLossMs }) => maxLossMs);
  }

  test('promotes a synchronous group', () => expect(planned('leave', 0, 0, 0)).toEqual([0, 0, 0]));
  test('leaves a group with a degraded member', () => expect(planned('promote', 0, 0, null)).toEqual([]));
  test('leaves a group that lacks a member', () => expect(planned('promote', 0, 0)).toEqual([]));
  test('gives no bound for a group with a bounded member', () => {
    expect([planned('leave', 0, 0, 500), planned('promote', 0, 0, 500)]).toEqual([[], [null, null, null]]);
  });
});
