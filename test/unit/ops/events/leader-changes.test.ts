import { expect, test } from 'vitest';
import { type NodeId, nodeId, type TenantId, tenantId } from '../../../../src/base/scalars.ts';
import type { Topology } from '../../../../src/cluster/topology.ts';
import type { NewEvent } from '../../../../src/ops/events/event-log.ts';
import { watchLeaderChanges } from '../../../../src/ops/events/leader-changes.ts';
import { leaderBatchMs } from '../../../../src/ops/events/limits.ts';
import { tickMs } from '../../../../src/platform/tick.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const [a, b, c] = [nodeId('a'), nodeId('b'), nodeId('c')];
const ids = Array.from({ length: 1_000 }, (_, index) => tenantId(1_002 + index));

/** The events of server a, whose replicas see these leaders in successive polls. */
function eventsOf(...polls: (readonly (NodeId | null)[])[]): NewEvent[] {
  const clock = new ManualClock();
  const events: NewEvent[] = [];
  let poll = -1;
  watchLeaderChanges({
    self: a,
    leaders: () => {
      poll = Math.min(poll + 1, polls.length - 1);
      return (polls[poll] ?? []).map((leader, index) => [ids[index] as TenantId, leader]);
    },
    topology: () =>
      ({
        servers: [{ nodeId: b, address: 'b:2885' }],
        tenants: ids.map(id => ({ tenantId: id, name: `t${id}` })),
      }) as Topology,
    record: event => events.push(event),
    clock,
  });
  clock.advance(polls.length * tickMs + leaderBatchMs);
  return events;
}

test('only the new leader reports a change, also after a time without a leader', () => {
  expect(eventsOf([b, b], [null, null], [a, c])).toEqual([
    { module: 'ELECTION', event: 'LEADER_CHANGE', tenant: 't1002', detail: { previous: 'b:2885' } },
  ]);
});

test('a first election and a re-election are not changes', () => {
  expect(eventsOf([null], [a], [null], [a])).toEqual([]);
});

test('1,000 tenants that move within a few seconds are one event', () => {
  const moved = (count: number) => ids.map((_, index) => (index < count ? a : b));
  expect(eventsOf(...[0, 100, 400, 900, 1_000].map(moved))).toMatchObject([
    { tenant: null, detail: { previous: 'b:2885', tenants: 1_000 } },
  ]);
});
